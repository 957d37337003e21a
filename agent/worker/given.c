#include "agent/worker/given.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "agent/worker/keeper.h"
#include "agent/worker/mask.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/logger.h"

#define FULL_BYTES      (256u * 1024u)
#define FILE_BYTES_MAX  (8u * 1024u * 1024u)    /* more than a full file and the largest environment */
#define FIRST_MEMORY_FD (KEEPER_FOLDERS_FD + 1) /* above the descriptors that a worker's sockets replace */
#define BEFORE          ".before"
#define MOVED           ".moved"

static const char *const kind_names[ARTIFACT_SIDES][GIVEN_KIND_COUNT] = {
    {"worker", "probe", "check", KEEPER_ONE_OFF},
    {"worker" KEEPER_SECOND, "probe" KEEPER_SECOND, "check" KEEPER_SECOND, KEEPER_ONE_OFF KEEPER_SECOND}};

/** Derives the path from the text of `folder` alone, since the artifact's folder may be a link to another
 * disk. */
static void make_path(char out[PATH_TEXT_BYTES], const char *folder, const char *name, const char *ending)
{
    const char *artifact = strrchr(folder, '/');
    const char *artifacts = artifact != NULL ? memrchr(folder, '/', (size_t)(artifact - folder)) : NULL;
    const int state_bytes = artifacts != NULL ? (int)(artifacts + 1 - folder) : 0;
    (void)text_print(out, PATH_TEXT_BYTES, "%.*smasks/%s/%s%s", state_bytes, folder,
                     artifact != NULL ? artifact + 1 : folder, name, ending);
}

/** A file that is missing is empty. A NUL comes before the first record and after the last. */
static enum error_code read_records(const char *path, struct bytes *out, struct error *error)
{
    struct error fault = {0};
    bytes_init(out, 0);
    bytes_append(out, "", 1);
    if (file_read_up_to(path, FILE_BYTES_MAX, out, &fault) != ERROR_OK && fault.code != ERROR_NOT_FOUND)
        return error_set(error, fault.code, "%s", fault.message);
    const uint8_t *end = memrchr(out->data, '\0', out->length);
    out->length = (size_t)(end + 1 - out->data); /* the child may still be writing */
    return ERROR_OK;
}

/* --- in a keeper --- */

void given_open(struct given *self, const char *folder, enum given_kind kind, bool is_second)
{
    const int memory = memfd_create("edged-given", MFD_CLOEXEC);
    *self = (struct given){.memory = memory < 0 ? -1 : fcntl(memory, F_DUPFD_CLOEXEC, FIRST_MEMORY_FD)};
    make_path(self->path, folder, kind_names[is_second][kind], "");
    if (memory >= 0)
        close(memory);
    (void)fcntl(self->memory, F_SETFL, O_APPEND);
}

void given_add(const struct given *self, const char *name, const char *value)
{
    const struct iovec parts[] = {{(void *)(uintptr_t)name, strlen(name)},
                                  {(char[]){"="}, 1},
                                  {(void *)(uintptr_t)value, strlen(value) + 1}};
    if (strlen(value) >= MASK_BYTES_MIN)
        (void)!writev(self->memory, parts, sizeof parts / sizeof parts[0]);
}

static enum error_code write_records(const char *path, const struct bytes *records, struct error *error)
{
    char folder[PATH_TEXT_BYTES];
    (void)text_print(folder, sizeof folder, "%.*s", (int)(strrchr(path, '/') - path), path);
    return disk_folders_make(folder, error) == ERROR_OK
               ? file_make(path, span_of(records->data + 1, records->length - 1), 0600, true, error)
               : error->code;
}

static enum error_code merge_records(const char *path, const struct bytes *added, struct error *error)
{
    struct bytes stored;
    enum error_code code = read_records(path, &stored, error);
    const size_t before = stored.length;
    for (size_t at = 1, length; code == ERROR_OK && at < added->length; at += length) {
        const char *record = (const char *)added->data + at;
        length = strlen(record) + 1;
        if (memmem(stored.data, before, record - 1, length + 1) == NULL)
            bytes_append(&stored, record, length);
    }
    if (stored.length > before)
        code = write_records(path, &stored, error);
    bytes_forget(&stored);
    return code;
}

bool given_store(struct given *self)
{
    char path[32];
    struct stat status;
    struct bytes added;
    struct error error = {0};
    if (fstat(self->memory, &status) != 0 || (size_t)status.st_size == self->stored_bytes)
        return self->memory >= 0;
    snprintf(path, sizeof path, "/proc/self/fd/%d", self->memory);
    const bool is_stored = read_records(path, &added, &error) == ERROR_OK &&
                           merge_records(self->path, &added, &error) == ERROR_OK;
    if (is_stored)
        self->stored_bytes = added.length - 1;
    else if (!self->has_warned)
        log_warn("keeper", "output isn't kept, because its secrets can't be stored for masking", "why=\"%s\"",
                 error.message);
    self->has_warned = !is_stored;
    bytes_forget(&added);
    return is_stored;
}

void given_reset(struct given *self)
{
    if (ftruncate(self->memory, 0) == 0)
        self->stored_bytes = 0;
}

bool given_is_full(const struct given *self)
{
    struct stat status;
    return stat(self->path, &status) == 0 && status.st_size > FULL_BYTES;
}

void given_begin_again(const struct given *self)
{
    char before[PATH_TEXT_BYTES];
    (void)text_print(before, sizeof before, "%s" BEFORE, self->path);
    (void)unlink(before);
    (void)rename(self->path, before);
}

bool given_has_moved(const struct given *self)
{
    char moved[PATH_TEXT_BYTES];
    (void)text_print(moved, sizeof moved, "%s" MOVED, self->path);
    return disk_exists(moved);
}

/* --- in the agent --- */

void given_store_for_keeper(const char *folder, const struct variable *list)
{
    struct given given;
    given_open(&given, folder, GIVEN_WORKER, false);
    given.has_warned = true; /* today's values are masked anyway, and the next look tries again */
    if (given_is_full(&given))
        given_begin_again(&given);
    for (; list != NULL; list = list->next)
        given_add(&given, list->name, list->value);
    (void)given_store(&given);
    if (given.memory >= 0)
        close(given.memory);
}

static void remove_file(const char *folder, const char *name, const char *ending)
{
    char path[PATH_TEXT_BYTES];
    make_path(path, folder, name, ending);
    (void)unlink(path);
}

void given_forget_side(const char *folder, bool is_second)
{
    for (size_t kind = 0; kind < GIVEN_KIND_COUNT; kind++) {
        remove_file(folder, kind_names[is_second][kind], BEFORE);
        remove_file(folder, kind_names[is_second][kind], "");
    }
    remove_file(folder, kind_names[is_second][GIVEN_WORKER], MOVED);
}

void given_note_move(const char *folder, bool is_second)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    for (size_t kind = 0; kind < GIVEN_KIND_COUNT; kind++)
        remove_file(folder, kind_names[is_second][kind], BEFORE);
    remove_file(folder, kind_names[is_second][GIVEN_CHECK], "");
    remove_file(folder, kind_names[is_second][GIVEN_ONE_OFF], "");
    make_path(path, folder, "", "");
    if (!disk_exists(path))
        return;
    make_path(path, folder, kind_names[is_second][GIVEN_WORKER], MOVED);
    if (file_make(path, span_text(""), 0600, true, &error) != ERROR_OK)
        log_warn("unit", "its secrets can't be marked for removal", "why=\"%s\"", error.message);
}

static bool add_records(const char *path, struct arena *arena, struct variable **list)
{
    struct bytes records;
    struct error error = {0};
    const bool is_read = read_records(path, &records, &error) == ERROR_OK;
    for (size_t at = 1, length; is_read && at < records.length; at += length + 1) {
        const char *record = (const char *)records.data + at;
        const size_t name_bytes = strcspn(record, "=");
        struct variable *one = arena_new(arena, sizeof *one);
        length = strlen(record);
        char *copy = memcpy(arena_new(arena, length + 2), record, length);
        copy[name_bytes] = '\0';
        *one = (struct variable){copy, copy + name_bytes + 1, *list};
        *list = one;
    }
    bytes_forget(&records);
    return is_read;
}

/* Each file is read before the one that it is renamed to. */
bool given_read(const char *folder, struct arena *arena, struct variable **list)
{
    char path[PATH_TEXT_BYTES];
    bool is_whole = true;
    for (size_t side = 0; side < ARTIFACT_SIDES; side++)
        for (size_t i = 0; i < 2 * GIVEN_KIND_COUNT; i++) {
            make_path(path, folder, kind_names[side][i / 2], i % 2 ? BEFORE : "");
            is_whole &= add_records(path, arena, list);
        }
    return is_whole;
}

void given_forget(const char *folder)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    make_path(path, folder, "", "");
    path[strlen(path) - 1] = '\0';
    if (disk_remove(path, &error) != ERROR_OK)
        log_warn("unit", "its secrets can't be removed", "why=\"%s\"", error.message);
}
