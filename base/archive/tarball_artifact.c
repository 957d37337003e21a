#include "base/archive/tarball_artifact.h"

#include <stdio.h>
#include <string.h>

bool tarball_is_program(struct span head)
{
    return (head.bytes >= 4 && memcmp(head.data, "\177ELF", 4) == 0) ||
           (head.bytes >= 2 && memcmp(head.data, "#!", 2) == 0);
}

void tarball_program_path(const char *name, char out[TARBALL_PATH_BYTES])
{
    snprintf(out, TARBALL_PATH_BYTES, "bin/%s", name);
}

/** Not by libyaml, whose next version may write it in another way. */
static void append_quoted(struct bytes *out, const char *before, const char *text)
{
    bytes_printf(out, "%s\"", before);
    for (const unsigned char *at = (const unsigned char *)text; *at; at++) {
        if (*at < 0x20 || *at == 0x7f)
            bytes_printf(out, "\\x%02x", *at);
        else
            bytes_printf(out, "%s%c", *at == '"' || *at == '\\' ? "\\" : "", *at);
    }
    bytes_append_text(out, "\"");
}

void tarball_program_manifest(const struct tarball_program *program, struct bytes *out)
{
    char path[TARBALL_PATH_BYTES];
    tarball_program_path(program->name, path);
    append_quoted(out, "name: ", program->name);
    append_quoted(out, "\nversion: ", program->version);
    append_quoted(out, "\nworker:\n  command: [", path);
    for (size_t i = 0; i < program->argument_count; i++)
        append_quoted(out, ", ", program->arguments[i]);
    bytes_append_text(out, "]");
    if (program->probe)
        append_quoted(out, "\n  probe:\n    http: ", program->probe);
    bytes_append_text(out, "\n");
}

enum error_code tarball_lacks(const char *name, struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND,
                     "the archive has no %s at its root, nor in a top folder that holds everything", name);
}

enum error_code tarball_manifest(const char *folder, struct arena *arena, struct artifact *out,
                                 struct error *error)
{
    const size_t length = strlen(folder);
    char size[SIZE_TEXT_BYTES];
    const enum error_code code = artifact_read(folder, arena, out, error);
    if (code == ERROR_NOT_FOUND)
        return tarball_lacks(ARTIFACT_FILE, error);
    if (code == ERROR_OK || strncmp(error->message, folder, length) != 0)
        return code;
    return code == ERROR_TOO_BIG ? error_set(error, code, ARTIFACT_FILE " is larger than %s",
                                             size_format(ARTIFACT_FILE_BYTES_MAX, size))
                                 : error_set(error, code, "%s", error->message + length + 1);
}
