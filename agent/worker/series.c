#include "agent/worker/series.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Fuzzed by: edge */

struct scan {
    const struct selector *selector;
    bool known[SELECTOR_MATCHERS_MAX]; /* some series has the matcher's label */
    struct bytes value;                /* of the current label, unescaped */

    /* the current line */
    struct series series;
    bool present[SELECTOR_MATCHERS_MAX];
    bool matches;
};

static const char *skip_blanks(const char *text)
{
    return text + strspn(text, " \t");
}

static const char *next_line(const char *line)
{
    const char *end = strchr(line, '\n');
    return end == NULL ? NULL : end + 1;
}

/* @return the text after the word, or NULL if `text` doesn't begin with it */
static const char *skip_word(const char *text, const char *word)
{
    const size_t length = strlen(word);
    text = skip_blanks(text);
    if (strncmp(text, word, length) != 0 || strchr(" \t\r\n{", text[length]) == NULL)
        return NULL;
    return skip_blanks(text + length);
}

/* @return the text after the closing quote, or NULL */
static const char *read_value(const char *at, struct bytes *value)
{
    bytes_clear(value);
    if (*at++ != '"')
        return NULL;
    for (; *at != '"'; at++) {
        if (*at == '\0' || *at == '\n')
            return NULL;
        const bool escape = at[0] == '\\' && (at[1] == '\\' || at[1] == '"' || at[1] == 'n');
        at += escape;
        bytes_append(value, escape && *at == 'n' ? "\n" : at, 1);
    }
    bytes_append(value, "", 1);
    return at + 1;
}

/* @return NAN unless the text up to the next blank is a number */
static double read_number(const char *text)
{
    char *end;
    const size_t length = strcspn(text, " \t\r\n");
    const double number = strtod(text, &end);
    return length > 0 && end == text + length ? number : NAN;
}

static void match_label(struct scan *self, struct span label)
{
    const char *value = (const char *)self->value.data;
    if (span_equal(label, span_text("le")))
        self->series.le = read_number(value);
    for (size_t i = 0; i < self->selector->matcher_count; i++) {
        const struct matcher *matcher = &self->selector->matchers[i];
        if (!span_equal(label, span_text(matcher->label)))
            continue;
        self->present[i] = self->known[i] = true;
        self->matches = self->matches && matcher_accepts(matcher, value);
    }
}

/* @return the text after the closing brace, or NULL */
static const char *read_labels(struct scan *self, const char *at)
{
    for (at = skip_blanks(at + 1); *at != '}'; at = skip_blanks(at + (*at == ','))) {
        const struct span label = span_of(at, selector_label_length(at));
        at = skip_blanks(at + label.bytes);
        if (label.bytes == 0 || *at != '=')
            return NULL;
        at = read_value(skip_blanks(at + 1), &self->value);
        if (at == NULL)
            return NULL;
        match_label(self, label);
        at = skip_blanks(at);
    }
    return at + 1;
}

/* Reads a line from the end of its name. A timestamp or an exemplar after the value is ignored. */
static bool read_series(struct scan *self, const char *at)
{
    self->series = (struct series){.le = NAN};
    self->matches = true;
    memset(self->present, 0, sizeof self->present);
    const char *end = *at == '{' ? read_labels(self, at) : at;
    if (end == NULL)
        return false;
    for (size_t i = 0; i < self->selector->matcher_count; i++)
        self->matches =
            self->matches && (self->present[i] || matcher_accepts(&self->selector->matchers[i], ""));
    self->series.labels = span_of(at, (size_t)(end - at));
    self->series.value = read_number(skip_blanks(end));
    return true;
}

enum error_code series_select(const char *page, const char *name, const struct selector *selector,
                              series_visit_fn *visit, void *context, size_t *existing, struct error *error)
{
    struct scan scan = {.selector = selector};
    enum error_code code = ERROR_OK;
    size_t count = 0, number = 1;
    bytes_init(&scan.value, 0);
    for (const char *line = page; code == ERROR_OK && line != NULL; line = next_line(line), number++) {
        const char *rest = skip_word(line, name);
        if (rest == NULL)
            continue;
        count++;
        if (!read_series(&scan, rest))
            code = error_set(error, ERROR_INVALID, "malformed labels in line %zu, of %s", number, name);
        else if (scan.matches && !(isfinite(scan.series.value) && scan.series.value >= 0))
            code = error_set(error, ERROR_INVALID, "no number for %s in line %zu", name, number);
        else if (scan.matches)
            visit(context, &scan.series);
    }
    bytes_done(&scan.value);
    for (size_t i = 0; code == ERROR_OK && count > 0 && i < selector->matcher_count; i++)
        if (!scan.known[i] && !matcher_label_is_optional(&selector->matchers[i]))
            code = error_set(error, ERROR_INVALID, "no series of %.64s has the label %s", name,
                             selector->matchers[i].label);
    if (code == ERROR_OK)
        *existing = count;
    return code;
}

bool series_exist(const char *page, const char *name)
{
    for (const char *line = page; line != NULL; line = next_line(line))
        if (skip_word(line, name) != NULL)
            return true;
    return false;
}

/* @return the rest of a line "# KEYWORD name ...", or NULL for other lines */
static const char *skip_declaration(const char *line, const char *keyword, const char *name)
{
    line = skip_blanks(line);
    const char *rest = *line == '#' ? skip_word(line + 1, keyword) : NULL;
    return rest == NULL ? NULL : skip_word(rest, name);
}

void series_find_unit(const char *page, const char *name, char unit[SERIES_TYPE_BYTES])
{
    const char *rest = NULL;
    for (const char *line = page; line != NULL && rest == NULL; line = next_line(line))
        rest = skip_declaration(line, "UNIT", name);
    snprintf(unit, SERIES_TYPE_BYTES, "%.*s", rest != NULL ? (int)selector_label_length(rest) : 0,
             rest != NULL ? rest : "");
}

void series_find_type(const char *page, const char *name, char type[SERIES_TYPE_BYTES])
{
    type[0] = '\0';
    for (const char *line = page; line != NULL; line = next_line(line)) {
        const char *rest = skip_declaration(line, "TYPE", name);
        if (rest != NULL) {
            snprintf(type, SERIES_TYPE_BYTES, "%.*s", (int)selector_label_length(rest), rest);
            return;
        }
        if (skip_declaration(line, "HELP", name) != NULL)
            snprintf(type, SERIES_TYPE_BYTES, "untyped");
    }
}
