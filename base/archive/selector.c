#include "base/archive/selector.h"

#include <ctype.h>
#include <string.h>

#include "base/archive/regexp.h"
#include "base/bytes.h"
#include "base/check.h"

#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define ARENA_BYTES      (16u * 1024u)

static size_t name_length(const char *text, const char *characters)
{
    return isdigit((unsigned char)text[0]) ? 0 : strspn(text, characters);
}

size_t selector_label_length(const char *text)
{
    return name_length(text, LABEL_CHARACTERS);
}

static const char *skip_space(const char *text)
{
    return text + strspn(text, " \t\r\n");
}

static enum error_code refuse_syntax(const char *expected, const char *at, struct error *error)
{
    if (*at == '\0')
        return error_set(error, ERROR_INVALID, "expected %s at the end", expected);
    return error_set(error, ERROR_INVALID, "expected %s at `%.*s`", expected, (int)utf8_fit(at, 24), at);
}

/* A PromQL string: in "" or '' with escapes, or in `` without. */
static enum error_code read_string(struct selector *self, const char **cursor, const char **out,
                                   struct error *error)
{
    static const char letters[] = "abfnrtv\\", meanings[] = "\a\b\f\n\r\t\v\\";
    const char *at = *cursor, quote = *at;
    char value[SELECTOR_BYTES_MAX];
    size_t length = 0;
    if (quote != '"' && quote != '\'' && quote != '`')
        return refuse_syntax("a value in quotes", at, error);
    for (at++; *at != quote; at++) {
        if (*at == '\0' || (*at == '\n' && quote != '`'))
            return refuse_syntax("a closing quote", at, error);
        if (*at != '\\' || quote == '`') {
            value[length++] = *at;
            continue;
        }
        const char *letter = memchr(letters, at[1], sizeof letters - 1);
        if (letter == NULL && at[1] != quote)
            return refuse_syntax("a doubled backslash, or an escape such as \\n or \\\"", at, error);
        value[length++] = *(letter == NULL ? &quote : &meanings[letter - letters]);
        at++;
    }
    *out = arena_text(&self->arena, value, length);
    *cursor = at + 1;
    return ERROR_OK;
}

static enum error_code read_matcher(struct selector *self, const char **cursor, struct error *error)
{
    const size_t length = selector_label_length(*cursor);
    if (length == 0)
        return refuse_syntax("a label name or }", *cursor, error);
    struct matcher matcher = {.label = arena_text(&self->arena, *cursor, length)};
    const char *at = skip_space(*cursor + length);
    if (strcmp(matcher.label, "__name__") == 0)
        return error_set(error, ERROR_INVALID, "__name__ can't be matched; put the name before the braces");
    if (at[0] != '=' && (at[0] != '!' || (at[1] != '=' && at[1] != '~')))
        return refuse_syntax("=, !=, =~ or !~", at, error);
    const bool regular = at[1] == '~';
    matcher.negated = at[0] == '!';
    *cursor = skip_space(at + (regular || matcher.negated ? 2 : 1));
    if (read_string(self, cursor, &matcher.value, error) != ERROR_OK ||
        (regular && regexp_new(matcher.value, &matcher.regexp, error) != ERROR_OK))
        return error->code;
    CHECK(self->matcher_count < SELECTOR_MATCHERS_MAX, "%zu matchers", self->matcher_count);
    self->matchers[self->matcher_count++] = matcher;
    return ERROR_OK;
}

static enum error_code read_selector(struct selector *self, const char *at, struct error *error)
{
    const size_t length = name_length(at, LABEL_CHARACTERS ":");
    if (length == 0)
        return refuse_syntax("a metric name", at, error);
    self->name = arena_text(&self->arena, at, length);
    at = skip_space(at + length);
    if (*at == '{') {
        for (at = skip_space(at + 1); *at != '}'; at = skip_space(at + (*at == ','))) {
            if (read_matcher(self, &at, error) != ERROR_OK)
                return error->code;
            at = skip_space(at);
            if (*at != ',' && *at != '}')
                return refuse_syntax("a comma or }", at, error);
        }
        at = skip_space(at + 1);
    }
    return *at == '\0' ? ERROR_OK
                       : refuse_syntax("only a name and labels, as in name{code=\"500\"},", at, error);
}

enum error_code selector_init(struct selector *self, const char *text, struct error *error)
{
    const size_t length = strlen(text);
    if (length > SELECTOR_BYTES_MAX || !utf8_valid(text, length))
        return error_set(error, ERROR_INVALID, "expected at most %u bytes of UTF-8", SELECTOR_BYTES_MAX);
    *self = (struct selector){0};
    arena_init(&self->arena, ARENA_BYTES);
    const enum error_code code = read_selector(self, skip_space(text), error);
    if (code != ERROR_OK)
        selector_done(self);
    return code;
}

enum error_code selector_init_histogram(struct selector *self, const char *text, struct error *error)
{
    if (selector_init(self, text, error) != ERROR_OK)
        return error->code;
    for (size_t i = 0; i < self->matcher_count; i++)
        if (strcmp(self->matchers[i].label, "le") == 0) {
            selector_done(self);
            return error_set(error, ERROR_INVALID, "remove the label le; slow_after chooses the bucket");
        }
    return ERROR_OK;
}

void selector_done(struct selector *self)
{
    for (size_t i = 0; i < self->matcher_count; i++)
        regexp_free(self->matchers[i].regexp);
    arena_done(&self->arena);
}

bool matcher_accepts(const struct matcher *self, const char *value)
{
    const bool matches =
        self->regexp != NULL ? regexp_matches(self->regexp, value) : strcmp(self->value, value) == 0;
    return matches != self->negated;
}

struct matcher *selector_find_status(struct selector *self)
{
    static const char *const spellings[][3] = {
        {"500", "200", "401"}, {"503", "200", "401"}, {"5xx", "2xx", "4xx"}, {"5XX", "2XX", "4XX"}};
    for (struct matcher *matcher = self->matchers; matcher < self->matchers + self->matcher_count; matcher++)
        for (size_t i = 0; i < sizeof spellings / sizeof spellings[0]; i++)
            if (matcher_accepts(matcher, spellings[i][0]) && !matcher_accepts(matcher, spellings[i][1]) &&
                !matcher_accepts(matcher, spellings[i][2]))
                return matcher;
    return NULL;
}

/* OpenTelemetry sets error.type only on requests that have failed. */
bool matcher_label_is_optional(const struct matcher *self)
{
    return strcmp(self->label, "error_type") == 0;
}
