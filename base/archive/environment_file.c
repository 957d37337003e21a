#include "base/archive/environment_file.h"

#include <string.h>

#include "base/archive/artifact.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

#define BLANKS          " \t"
#define LINE_ENDS       "\r\n"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define NAMES_BYTES_MAX 200u /* of a list in a message */

static const char no_assignment[] = "isn't NAME=VALUE";

struct parser {
    const char *at;
    char *value; /* has room for the whole file */
    size_t length;
    struct variable **variables;
    struct arena *arena;
};

/** Reads up to the end of one assignment, comment or empty line. @return its fault, or NULL */
typedef const char *parse_line_fn(struct parser *self);

static const char *assign_value(struct parser *self, const char *name, size_t name_length)
{
    name = arena_text(self->arena, name, name_length);
    if (!artifact_variable_valid(name))
        return no_assignment;
    struct variable **place = self->variables;
    while (*place && strcmp((*place)->name, name) != 0)
        place = &(*place)->next;
    if (!*place)
        *place = arena_new(self->arena, sizeof **place);
    (*place)->name = name;
    (*place)->value = arena_text(self->arena, self->value, self->length);
    return NULL;
}

/* --- the literal syntax, which must never change --- */

static const char *parse_literal_line(struct parser *self)
{
    const char *name = self->at + strspn(self->at, BLANKS), *end = name + strcspn(name, "\n");
    const size_t name_length = strcspn(name, "=\n");
    self->at = end;
    if (name == end || name[0] == '#')
        return NULL;
    if (name[name_length] != '=')
        return no_assignment;
    const char *value = name + name_length + 1;
    const bool is_quoted = end - value > 1 && (value[0] == '"' || value[0] == '\'') && end[-1] == value[0];
    self->length = (size_t)(end - value) - (is_quoted ? 2 : 0);
    memcpy(self->value, value + is_quoted, self->length);
    return assign_value(self, name, name_length);
}

/* --- systemd's syntax: EnvironmentFile= in systemd.exec(5) --- */

static bool is_among(char letter, const char *set)
{
    return letter != '\0' && strchr(set, letter);
}

/** Skips blanks. @return the character after them */
static char peek_letter(struct parser *self)
{
    self->at += strspn(self->at, BLANKS);
    return *self->at;
}

/** @return false: the quote isn't closed */
static bool parse_quoted(struct parser *self)
{
    const char quote = *self->at++;
    for (; *self->at != quote; self->at++) {
        if (*self->at == '\0')
            return false;
        const bool is_escaped = quote == '"' && *self->at == '\\' && is_among(self->at[1], "\"\\`$\n");
        self->at += is_escaped;
        if (!is_escaped || *self->at != '\n')
            self->value[self->length++] = *self->at;
    }
    self->at++;
    return true;
}

static void parse_unquoted(struct parser *self)
{
    size_t trimmed = self->length;
    while (*self->at && !is_among(*self->at, LINE_ENDS)) {
        const char first = *self->at++;
        if (first != '\\')
            self->value[self->length++] = first;
        else if (is_among(*self->at, LINE_ENDS))
            self->at++;
        else if (*self->at)
            self->value[self->length++] = *self->at++;
        if (!is_among(first, BLANKS))
            trimmed = self->length;
    }
    self->length = trimmed;
}

static const char *parse_systemd_line(struct parser *self)
{
    if (peek_letter(self) == '\0' || is_among(*self->at, "#;" LINE_ENDS)) {
        self->at += strcspn(self->at, LINE_ENDS);
        return NULL;
    }
    const char *name = self->at;
    const size_t name_length = strcspn(name, "=" BLANKS LINE_ENDS);
    self->at += name_length;
    if (peek_letter(self) != '=')
        return no_assignment;
    self->at++;
    self->length = 0;
    while (is_among(peek_letter(self), "'\""))
        if (!parse_quoted(self))
            return "has a quote that isn't closed";
    parse_unquoted(self);
    return assign_value(self, name, name_length);
}

/* --- both --- */

static void parse_lines(struct parser *self, parse_line_fn *parse_line, const char *path, struct error *error)
{
    for (unsigned number = 1; *self->at;) {
        const char *line = self->at, *fault = parse_line(self);
        if (fault) {
            (void)error_set(error, ERROR_INVALID, "%s: line %u %s", path, number, fault);
            return;
        }
        self->at += *self->at != '\0';
        while (line < self->at)
            number += *line++ == '\n';
    }
}

void environment_file_parse(const char *path, struct span text, struct arena *arena,
                            struct environment_file *out)
{
    const char *copy = text.bytes > 0 ? arena_text(arena, text.data, text.bytes) : "";
    struct parser parser = {.at = copy,
                            .value = arena_new(arena, text.bytes + 1),
                            .variables = &out->variables[SYNTAX_LITERAL],
                            .arena = arena};
    *out = (struct environment_file){0};
    parse_lines(&parser, parse_literal_line, path, &out->faults[SYNTAX_LITERAL]);

    parser.at = strncmp(copy, BYTE_ORDER_MARK, 3) == 0 ? copy + 3 : copy;
    parser.variables = &out->variables[SYNTAX_SYSTEMD];
    if (strlen(copy) < text.bytes)
        (void)error_set(&out->faults[SYNTAX_SYSTEMD], ERROR_INVALID, "%s has a NUL byte; save it as UTF-8",
                        path);
    else
        parse_lines(&parser, parse_systemd_line, path, &out->faults[SYNTAX_SYSTEMD]);
}

void environment_file_read(const char *path, struct arena *arena, struct environment_file *out)
{
    struct bytes text;
    struct error error = {0};
    bytes_init(&text, 0);
    if (file_read(path, &text, &error) == ERROR_OK)
        environment_file_parse(path, bytes_span(&text), arena, out);
    else
        *out = (struct environment_file){.faults = {error, error}};
    bytes_done(&text);
}

static const struct variable *find_variable(const struct variable *list, const char *name)
{
    while (list && strcmp(list->name, name) != 0)
        list = list->next;
    return list;
}

/* A name that only one syntax finds is part of a value in the other, so it isn't shown. */
const char *environment_file_difference(const struct environment_file *self, struct arena *arena)
{
    const char *names = NULL;
    bool has_extra = false;
    for (enum environment_syntax syntax = 0; syntax < SYNTAXES; syntax++)
        if (self->faults[syntax].code != ERROR_OK)
            return self->faults[syntax].message;
    for (const struct variable *one = self->variables[SYNTAX_SYSTEMD]; one; one = one->next) {
        const struct variable *other = find_variable(self->variables[SYNTAX_LITERAL], one->name);
        has_extra |= !other;
        if (!other || strcmp(one->value, other->value) == 0)
            continue;
        if (names && strlen(names) > NAMES_BYTES_MAX)
            return arena_printf(arena, "%s, ...", names);
        names = names ? arena_printf(arena, "%s, %s", names, one->name) : one->name;
    }
    for (const struct variable *one = self->variables[SYNTAX_LITERAL]; one; one = one->next)
        has_extra |= !find_variable(self->variables[SYNTAX_SYSTEMD], one->name);
    return !names && has_extra ? "where its lines end" : names;
}

enum environment_syntax environment_syntax_of(const char *folder)
{
    char mark[PATH_TEXT_BYTES];
    path_join(mark, folder, ENVIRONMENT_MARK);
    return disk_exists(mark) ? SYNTAX_SYSTEMD : SYNTAX_LITERAL;
}
