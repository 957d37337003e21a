#include "tools/autonomy/fleet/settings_file.h"

#include <string.h>

#include "base/archive/artifact.h"

#define BLANKS          " \t"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define FAULTS_MAX      10u

#define DIFFERS         "is read differently by systemd, dotenv, Compose and shells: "
#define USE_SECRET_FILE "delete it, and give its value with --secret NAME=@FILE"
#define USE_LF          DIFFERS "save the file with LF line endings"

struct parser {
    const char *at;
    struct arena *arena;
    struct variable *variables;
};

static bool is_line_end(const char *text)
{
    text += text[0] == '\r';
    return text[0] == '\n' || text[0] == '\0';
}

/** Moves to the end of the line. @return the text up to there, without blanks at its end */
static const char *take_rest(struct parser *self)
{
    const char *begin = self->at;
    while (!is_line_end(self->at))
        self->at++;
    size_t length = (size_t)(self->at - begin);
    while (length > 0 && strchr(BLANKS, begin[length - 1]) != NULL)
        length--;
    return arena_text(self->arena, begin, length);
}

static bool ends_with_backslash(const char *text)
{
    return text[0] != '\0' && text[strlen(text) - 1] == '\\';
}

/* --- the three ways to write a value --- */

/** Shells expand ~ after = and :, and braces after `export`. dotenv drops the blanks of every script. */
static bool fits_bare(const char *value, bool is_exported)
{
    for (const char *at = value; *at != '\0'; at++)
        if (strchr("#\\$'\"`;&|<>()", *at) != NULL || text_unseen(at) > 0 || (*at == '{' && is_exported) ||
            (*at == '~' && (at == value || at[-1] == ':' || at[-1] == '=')))
            return false;
    return true;
}

/** Python's dotenv unescapes \\ and expands ${NAME} even in single quotes. For dotenv and Compose, \'
 * doesn't close the quote. */
static bool fits_single_quotes(const char *value)
{
    return strpbrk(value, "'\r") == NULL && strstr(value, "\\\\") == NULL && strstr(value, "${") == NULL &&
           !ends_with_backslash(value);
}

static bool fits_double_quotes(const char *value)
{
    return strpbrk(value, "\"\\$`\r") == NULL;
}

/** @return how to write the value so that it arrives as it stands */
static const char *advise_quoting(const char *value)
{
    return fits_single_quotes(value)   ? "put the value in single quotes"
           : fits_double_quotes(value) ? "put the value in double quotes"
                                       : USE_SECRET_FILE;
}

/* --- lines; each function returns the fault, or NULL --- */

static const char *parse_bare(struct parser *self, bool is_exported, const char **value)
{
    *value = take_rest(self);
    if (fits_bare(*value, is_exported))
        return NULL;
    if (strchr(*value, '\r') != NULL)
        return USE_LF;
    const bool may_have_comment = **value == '#' || strstr(*value, " #") || strstr(*value, "\t#");
    return arena_printf(self->arena, DIFFERS "%s%s",
                        may_have_comment              ? "move a comment to a line of its own; if it is none, "
                        : ends_with_backslash(*value) ? "join a line that continues; if it doesn't, "
                                                      : "",
                        advise_quoting(*value));
}

static const char *parse_quoted(struct parser *self, const char **value)
{
    const char quote = *self->at, *begin = self->at + 1, *end = begin;
    while (*end != '\0' && *end != quote)
        end += quote == '"' && end[0] == '\\' && end[1] != '\0' ? 2 : 1;
    self->at = end + (*end != '\0');
    if (*end == '\0')
        return "has a quote that isn't closed";
    *value = arena_text(self->arena, begin, (size_t)(end - begin));
    const char *rest = take_rest(self);
    if (rest[strspn(rest, BLANKS)] == '#')
        return DIFFERS "move the comment to a line of its own";
    if (rest[0] != '\0')
        return "has text after its closing quote: put the whole value in one pair of quotes of a kind that "
               "it "
               "doesn't contain, or " USE_SECRET_FILE;
    if (quote == '"' ? fits_double_quotes(*value) : fits_single_quotes(*value))
        return NULL;
    if (strchr(*value, '\r') != NULL)
        return USE_LF;
    if (quote == '"' && strchr(*value, '\\') != NULL && strchr(*value, '\'') == NULL)
        return DIFFERS
            "put the value in single quotes, where nothing is an escape: for \\n, begin a new line";
    return arena_printf(self->arena, DIFFERS "%s", advise_quoting(*value));
}

static const char *add_variable(struct parser *self, const char *name, const char *value)
{
    struct variable **place = &self->variables;
    while (*place != NULL && strcmp((*place)->name, name) != 0)
        place = &(*place)->next;
    if (*place != NULL)
        return strcmp((*place)->value, value) == 0
                   ? NULL
                   : "gives another value to a name that an earlier line has: delete one of them";
    *place = arena_new(self->arena, sizeof **place);
    **place = (struct variable){.name = name, .value = value};
    return NULL;
}

static const char *parse_comment(struct parser *self)
{
    const char *comment = take_rest(self);
    if (strchr(comment, '\r') != NULL)
        return USE_LF;
    /* Before version 254, systemd continues such a comment on the next line. */
    return ends_with_backslash(comment) ? DIFFERS "remove the backslash at the end of the comment" : NULL;
}

/** A shell takes no value from `A = 1`, and systemd none from `export A=1`, so neither has a second reading. */
static const char *parse_line(struct parser *self)
{
    self->at += strspn(self->at, BLANKS);
    if (is_line_end(self->at) || *self->at == '#')
        return parse_comment(self);
    if (*self->at == ';')
        return DIFFERS "begin a comment with #";
    const size_t gap = strncmp(self->at, "export", 6) == 0 ? strspn(self->at + 6, BLANKS) : 0;
    const bool is_exported = gap > 0 && self->at[6 + gap] != '=';
    self->at += is_exported ? 6 + gap : 0;
    const char *name = arena_text(self->arena, self->at, strcspn(self->at, "=\r\n" BLANKS)), *value = "";
    const char *after_name = self->at + strlen(name), *sign = after_name + strspn(after_name, BLANKS);
    if (*sign != '=')
        return "isn't NAME=VALUE; put a value of several lines in single quotes";
    if (!artifact_variable_valid(name))
        return "has no name for a setting: use letters, digits and _, and begin with neither a digit nor "
               "EDGED_";
    self->at = sign + 1 + strspn(sign + 1, BLANKS);
    const bool is_split = sign == after_name && self->at > sign + 1 && !is_line_end(self->at);
    const char *fault = *self->at == '"' || *self->at == '\'' ? parse_quoted(self, &value)
                                                              : parse_bare(self, is_exported, &value);
    if (fault == NULL && is_split)
        fault = DIFFERS "remove the blank after =, or put it inside single quotes with the value";
    return fault != NULL ? fault : add_variable(self, name, value);
}

const char *settings_file_parse(const char *path, struct span text, struct arena *arena,
                                struct variable **out)
{
    struct parser self = {.at = text.bytes > 0 ? arena_text(arena, text.data, text.bytes) : "",
                          .arena = arena};
    const char *faults = NULL;
    if (strlen(self.at) < text.bytes || !utf8_valid(self.at, text.bytes))
        return arena_printf(arena, "%s isn't text in UTF-8; save it as that", path);
    self.at += strncmp(self.at, BYTE_ORDER_MARK, 3) == 0 ? 3 : 0;
    for (uint32_t number = 1, count = 0; *self.at != '\0' && count < FAULTS_MAX;) {
        const char *line = self.at, *fault = parse_line(&self);
        if (fault != NULL)
            faults = arena_printf(arena, "%s%s%s: line %u %s", count > 0 ? faults : "", count > 0 ? "\n" : "",
                                  path, number, fault);
        count += fault != NULL;
        self.at += strcspn(self.at, "\n");
        self.at += *self.at != '\0';
        while (line < self.at)
            number += *line++ == '\n';
    }
    if (faults == NULL)
        *out = self.variables;
    return faults;
}
