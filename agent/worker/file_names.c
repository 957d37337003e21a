#include "agent/worker/file_names.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/disk/file.h"
#include "base/disk/path.h"
#include "base/hash.h"

#define RECORD_BYTES_MAX  (64u * 1024u + 8u) /* more than the names of the largest file */
#define NAME_DIGEST_BYTES 16u
#define END               ".\n"

int file_names_open(const char *folder, const char *path, bool writes)
{
    char records[PATH_TEXT_BYTES], record[PATH_TEXT_BYTES], name[2 * NAME_DIGEST_BYTES + 1];
    uint8_t digest[DIGEST_BYTES];
    hash_once(path, strlen(path), digest);
    hex_encode(digest, NAME_DIGEST_BYTES, name);
    path_join(records, folder, "environment-names");
    path_join(record, records, name);
    if (writes)
        (void)mkdir(records, 0750);
    return open(record, (writes ? O_RDWR | O_CREAT : O_RDONLY) | O_CLOEXEC | O_NOFOLLOW, 0640);
}

/** @return false: the names are unknown */
static bool read_names(int record, char text[RECORD_BYTES_MAX + 1])
{
    const ssize_t length = record < 0 ? -1 : file_read_at(record, text, RECORD_BYTES_MAX, 0);
    text[length > 0 ? length : 0] = '\0';
    const size_t kept = strlen(text), names = kept - strlen(END);
    if (kept < strlen(END) || strcmp(text + names, END) != 0 || (names > 0 && text[names - 1] != '\n'))
        return false;
    text[names] = '\0';
    return true;
}

void file_names_write(int record, const struct variable *variables)
{
    char stored[RECORD_BYTES_MAX + 1];
    SCOPED_BYTES(text, 0);
    for (const struct variable *one = variables; one; one = one->next)
        bytes_printf(&text, "%s\n", one->name);
    const bool is_stored = read_names(record, stored) && span_equal(span_text(stored), bytes_span(&text));
    bytes_append_text(&text, END);
    if (!is_stored && ftruncate(record, 0) == 0 && file_write_at(record, text.data, text.length, 0))
        (void)fsync(record);
}

bool file_names_are_known(const char *folder, const char *path)
{
    char text[RECORD_BYTES_MAX + 1];
    const int record = file_names_open(folder, path, false);
    const bool are_known = read_names(record, text);
    if (record >= 0)
        close(record);
    return are_known;
}

static bool has_setting(const struct revision *settings, const char *name)
{
    for (size_t i = 0; i < settings->count; i++)
        if (strcmp(settings->values[i].name, name) == 0)
            return true;
    return false;
}

enum error_code file_names_check(int record, const struct revision *settings, struct error *missing)
{
    char text[RECORD_BYTES_MAX + 1], *rest;
    const struct error cause = *missing;
    if (!read_names(record, text))
        return cause.code;
    for (const char *name = strtok_r(text, "\n", &rest); name; name = strtok_r(NULL, "\n", &rest))
        if (!has_setting(settings, name))
            return error_set(
                missing, cause.code,
                "%.200s; it gave %.64s, which the settings lack. Set that, or create an empty file",
                cause.message, name);
    *missing = (struct error){0};
    return ERROR_OK;
}
