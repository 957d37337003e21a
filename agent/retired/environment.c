#include "agent/retired/environment.h"

#include <string.h>

#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/disk/path.h"

#define MARK            "systemd-syntax"
#define NAMES_BYTES_MAX 200u /* the longest list of variable names in a message */

/* --- the literal syntax, which must never change --- */

/** @return false if the line isn't an assignment, a comment or empty */
static bool parse_line(const char *line, const char *end, struct arena *arena, struct environment_file *out)
{
    const char *name = line + strspn(line, " \t");
    const size_t name_length = strcspn(name, "=\n");
    if (name == end || name[0] == '#')
        return true;
    if (name[name_length] != '=')
        return false;
    const char *value = name + name_length + 1;
    const bool is_quoted = end - value > 1 && (value[0] == '"' || value[0] == '\'') && end[-1] == value[0];
    return environment_file_assign(out, span_of(name, name_length),
                                   span_of(value + is_quoted, (size_t)(end - value) - (is_quoted ? 2 : 0)),
                                   arena);
}

static void parse_literally(const char *path, struct span text, struct arena *arena,
                            struct environment_file *out)
{
    const char *line = text.bytes > 0 ? arena_text(arena, text.data, text.bytes) : "";
    *out = (struct environment_file){0};
    for (unsigned number = 1; *line; number++) {
        const char *end = line + strcspn(line, "\n");
        if (!parse_line(line, end, arena, out)) {
            (void)error_set(&out->fault, ERROR_INVALID, "%s: line %u isn't NAME=VALUE", path, number);
            return;
        }
        line = end + (*end != '\0');
    }
}

/* --- reading a file in both syntaxes --- */

void retired_environment_parse(const char *path, struct span text, struct arena *arena,
                               struct environment_readings *out)
{
    parse_literally(path, text, arena, &out->literal);
    environment_file_parse(path, text, arena, &out->systemd);
}

static const struct variable *find_variable(const struct variable *list, const char *name)
{
    while (list && strcmp(list->name, name) != 0)
        list = list->next;
    return list;
}

/* A name that only one syntax finds is part of a value in the other, so it isn't shown. */
const char *retired_environment_compare(const struct environment_readings *self, struct arena *arena)
{
    const char *names = NULL;
    bool has_extra = false;
    if (self->literal.fault.code != ERROR_OK)
        return self->literal.fault.message;
    if (self->systemd.fault.code != ERROR_OK)
        return self->systemd.fault.message;
    for (const struct variable *one = self->systemd.variables; one; one = one->next) {
        const struct variable *other = find_variable(self->literal.variables, one->name);
        has_extra |= !other;
        if (!other || strcmp(one->value, other->value) == 0)
            continue;
        if (names && strlen(names) > NAMES_BYTES_MAX)
            return arena_printf(arena, "%s, ...", names);
        names = names ? arena_printf(arena, "%s, %s", names, one->name) : one->name;
    }
    for (const struct variable *one = self->literal.variables; one; one = one->next)
        has_extra |= !find_variable(self->systemd.variables, one->name);
    return !names && has_extra ? "where its lines end" : names;
}

void retired_environment_read_both(const char *path, struct arena *arena, struct environment_readings *out)
{
    struct error error = {0};
    SCOPED_BYTES(text, 0);
    if (file_read(path, &text, &error) == ERROR_OK)
        retired_environment_parse(path, bytes_span(&text), arena, out);
    else
        *out = (struct environment_readings){.literal.fault = error, .systemd.fault = error};
}

const char *retired_environment_read(const char *folder, const char *path, struct arena *arena,
                                     struct environment_file *out)
{
    const bool is_literal = retired_environment_is_literal(folder);
    struct environment_readings both;
    retired_environment_read_both(path, arena, &both);
    *out = is_literal ? both.literal : both.systemd;
    const char *difference = retired_environment_compare(&both, arena);
    if (difference == NULL || both.literal.fault.code != ERROR_OK)
        return NULL;
    return arena_printf(arena,
                        "systemd and edged 0.4.0 read %s differently (%s), and this host follows %s; "
                        "write NAME='VALUE' with Unix line endings",
                        path, difference, is_literal ? "0.4.0" : "systemd");
}

/* --- the marker file `systemd-syntax` --- */

bool retired_environment_is_literal(const char *folder)
{
    char mark[PATH_TEXT_BYTES];
    path_join(mark, folder, MARK);
    return !disk_exists(mark);
}

enum error_code retired_environment_mark(const char *folder, struct error *error)
{
    char mark[PATH_TEXT_BYTES];
    path_join(mark, folder, MARK);
    return disk_exists(mark) ? ERROR_OK : disk_small_write(mark, span_text(""), error);
}
