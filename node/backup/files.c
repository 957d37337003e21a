#include "node/backup/files.h"

#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/disk/file.h"
#include "base/hash.h"
#include "base/logger.h"
#include "fsm/cluster/backup.h"
#include "fsm/fsm.h"
#include "node/state/manifest.h"

/* Fuzzed by: answer */

#define FORM (JSON_INDENT(2) | JSON_SORT_KEYS) /* the one way in which a manifest is written */

/* --- the manifest --- */

char *backup_manifest_text(const json_t *manifest)
{
    char *text = json_dumps(manifest, FORM);
    CHECK(text != NULL, "a manifest prints");
    return text;
}

static void manifest_seal(json_t *manifest)
{
    uint8_t digest[DIGEST_BYTES];
    char hex[2 * DIGEST_BYTES + 1];
    (void)json_object_del(manifest, "checksum");
    char *text = backup_manifest_text(manifest);
    hash_once(text, strlen(text), digest);
    free(text);
    hex_encode(digest, DIGEST_BYTES, hex);
    json_object_set_new(manifest, "checksum", json_string(hex));
}

static enum error_code manifest_write(const char *path, const json_t *manifest, struct error *error)
{
    char *text = backup_manifest_text(manifest);
    int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    bool good = file >= 0 && file_write(file, text, strlen(text)) && fsync(file) == 0;
    enum error_code code = good ? ERROR_OK : path_error(error, path);
    if (file >= 0)
        close(file);
    free(text);
    return code;
}

/** Byte for byte what manifest_write() wrote, and sealed by its checksum. */
static bool is_sealed(json_t *manifest, struct span text)
{
    char said[2 * DIGEST_BYTES + 1];
    const char *checksum = json_string_value(json_object_get(manifest, "checksum"));
    snprintf(said, sizeof said, "%s", checksum ? checksum : "");
    manifest_seal(manifest);
    char *again = backup_manifest_text(manifest);
    bool same = strcmp(said, json_string_value(json_object_get(manifest, "checksum"))) == 0 &&
                strlen(again) == text.bytes && memcmp(again, text.data, text.bytes) == 0;
    free(again);
    return same;
}

enum error_code backup_manifest_parse(struct span text, const char *name, json_t **out, struct error *error)
{
    json_t *manifest = NULL;
    const enum error_code code =
        json_parse(text, &manifest, error) != ERROR_OK || !json_is_object(manifest) ||
                !is_sealed(manifest, text)
            ? error_set(error, ERROR_CORRUPT, "%s is damaged: its content has changed", name)
            : manifest_check(manifest, error);
    if (code == ERROR_OK)
        *out = manifest;
    else
        json_decref(manifest);
    return code;
}

enum error_code backup_read(const char *path, json_t **out, struct error *error)
{
    char name[PATH_TEXT_BYTES];
    SCOPED_BYTES(text, 0);
    path_join(name, path, BACKUP_MANIFEST);
    enum error_code code = file_read_up_to(name, MANIFEST_BYTES_MAX, &text, error);
    if (code == ERROR_NOT_FOUND)
        code = error_set(error, code, "%s is missing, so this isn't a backup", name);
    if (code == ERROR_TOO_BIG)
        code = error_set(error, ERROR_CORRUPT, "%s has more than %u bytes", name, MANIFEST_BYTES_MAX);
    if (code == ERROR_OK)
        code = backup_manifest_parse(bytes_span(&text), name, out, error);
    return code;
}

/* --- verifying --- */

static enum error_code store_verify(const json_t *manifest, const char *folder, struct error *error)
{
    struct fsm *fsm = NULL;
    struct fsm_state state;
    if (fsm_open_read(folder, &fsm, error) != ERROR_OK)
        return error->code;
    fsm_describe(fsm, &state);
    enum error_code code = manifest_fits(manifest, &state, error);
    if (code == ERROR_OK)
        code = fsm_verify(fsm, error);
    fsm_close(fsm);
    return code;
}

enum error_code backup_verify(const char *path, const _Atomic bool *stop, json_t **out, struct error *error)
{
    char folder[PATH_TEXT_BYTES];
    json_t *manifest = NULL;
    if (backup_read(path, &manifest, error) != ERROR_OK)
        return error->code;
    path_join(folder, path, BACKUP_STATE);
    enum error_code code = manifest_files_check(manifest, folder, stop, error);
    if (code == ERROR_OK)
        code = store_verify(manifest, folder, error);
    if (code == ERROR_OK)
        *out = manifest;
    else
        json_decref(manifest);
    return code;
}

/* --- making --- */

static void hidden_path(char out[PATH_TEXT_BYTES], const char *folder, const char *what, const char *node)
{
    char name[NAME_BYTES_MAX + 32];
    snprintf(name, sizeof name, ".%s-%.128s", what, node);
    path_join(out, folder, name);
}

enum error_code backup_sweep(const char *folder, const char *node, struct error *error)
{
    char path[PATH_TEXT_BYTES];
    hidden_path(path, folder, "making", node);
    if (disk_remove(path, error) != ERROR_OK)
        return error->code;
    hidden_path(path, folder, "removing", node);
    return disk_remove(path, error);
}

uint64_t backup_needed_bytes(uint64_t bytes)
{
    return bytes + bytes / 8;
}

enum error_code backup_space(const char *folder, uint64_t bytes, uint64_t spare_bytes, struct error *error)
{
    uint64_t free_bytes = 0, wanted = backup_needed_bytes(bytes) + spare_bytes;
    if (!disk_free_bytes(folder, &free_bytes) || free_bytes >= wanted)
        return ERROR_OK;
    return error_set(error, ERROR_NO_SPACE,
                     "%s has %" PRIu64 " MiB free, %" PRIu64 " are needed: make space, or use another disk",
                     folder, free_bytes >> 20, (wanted >> 20) + 1);
}

/** "20260102T030405Z-4711": sorts by time. The index tells apart what one second brings, and a further number
 * what two clusters with one folder bring. */
static void backup_name(char *out, size_t out_bytes, const struct backup_request *request, uint64_t index)
{
    time_t seconds = (time_t)(request->wall_ms / 1000);
    struct tm utc;
    char text[32], path[PATH_TEXT_BYTES], more[16] = "";
    CHECK(gmtime_r(&seconds, &utc) != NULL, "a clock that says a year");
    (void)strftime(text, sizeof text, "%Y%m%dT%H%M%SZ", &utc);
    for (unsigned again = 2;; again++) {
        snprintf(out, out_bytes, "%s-%" PRIu64 "%s%s", text, index, request->suffix ? request->suffix : "",
                 more);
        path_join(path, request->folder, out);
        if (!disk_exists(path))
            return;
        snprintf(more, sizeof more, "-%u", again);
    }
}

static json_t *label(json_t *manifest, const struct backup_request *request)
{
    char backup_id[NAME_BYTES_MAX], created_at[TIME_TEXT_BYTES];
    backup_name(backup_id, sizeof backup_id, request, manifest_u64(manifest, "index"));
    time_format(request->wall_ms, created_at);
    json_object_set_new(manifest, "backup_id", json_string(backup_id));
    json_object_set_new(manifest, "created_at", json_string(created_at));
    json_object_set_new(manifest, "node", json_string(request->node));
    json_object_set_new(manifest, "scheduled", json_boolean(request->scheduled));
    manifest_seal(manifest);
    return manifest;
}

enum error_code backup_describe(const struct backup_request *request, json_t *more, json_t **out,
                                struct error *error)
{
    json_t *manifest = NULL;
    if (manifest_make(request->checkpoint, "backup", &manifest, error) != ERROR_OK)
        return error->code;
    (void)json_object_update(manifest, more);
    const enum error_code code = store_verify(label(manifest, request), request->checkpoint, error);
    if (code == ERROR_OK)
        *out = manifest;
    else
        json_decref(manifest);
    return code;
}

/** Everything but the name. */
static enum error_code fill(const char *making, const struct backup_request *request, const json_t *manifest,
                            struct error *error)
{
    char path[PATH_TEXT_BYTES];
    path_join(path, making, BACKUP_STATE);
    if (disk_folder_make(making, error) != ERROR_OK || disk_folder_make(path, error) != ERROR_OK ||
        manifest_files_copy(manifest, request->checkpoint, path, request->stop, error) != ERROR_OK ||
        store_verify(manifest, path, error) != ERROR_OK)
        return error->code;
    path_join(path, making, BACKUP_MANIFEST);
    if (manifest_write(path, manifest, error) != ERROR_OK)
        return error->code;
    return path_sync(making, error);
}

enum error_code backup_make(const struct backup_request *request, json_t **out, struct error *error)
{
    char making[PATH_TEXT_BYTES], path[PATH_TEXT_BYTES];
    json_t *manifest = NULL;
    struct error ignored = {0};
    hidden_path(making, request->folder, "making", request->node);
    if (disk_folder_make(request->folder, error) != ERROR_OK ||
        backup_sweep(request->folder, request->node, error) != ERROR_OK ||
        backup_space(request->folder, disk_folder_bytes(request->checkpoint), request->spare_bytes, error) !=
            ERROR_OK ||
        manifest_make(request->checkpoint, "backup", &manifest, error) != ERROR_OK)
        return error->code;
    label(manifest, request);
    enum error_code code = fill(making, request, manifest, error);
    path_join(path, request->folder, json_string_value(json_object_get(manifest, "backup_id")));
    if (code == ERROR_OK)
        code = disk_move(making, path, error);
    if (code == ERROR_OK) {
        *out = manifest;
        return code;
    }
    json_decref(manifest);
    (void)!disk_remove(making, &ignored); /* else the next one sweeps it */
    return code;
}

/* --- what there is --- */

struct names {
    char (*list)[NAME_BYTES_MAX + 1];
    size_t count, capacity;
    const char *folder;
};

static void add_name(void *context, const char *name)
{
    struct names *names = context;
    char path[PATH_TEXT_BYTES], manifest[PATH_TEXT_BYTES];
    path_join(path, names->folder, name);
    path_join(manifest, path, BACKUP_MANIFEST);
    if (!name_valid(name) || !disk_exists(manifest))
        return;
    if (names->count == names->capacity) {
        names->capacity = names->capacity ? 2 * names->capacity : 16;
        names->list = memory_resize(names->list, names->capacity * sizeof names->list[0]);
    }
    snprintf(names->list[names->count++], sizeof names->list[0], "%s", name);
}

static int newest_first(const void *a, const void *b)
{
    return strcmp(b, a);
}

static bool is_daily(const json_t *manifest)
{
    return backup_is_daily(json_string_value(json_object_get(manifest, "backup_id")));
}

bool backup_counts_with(const json_t *manifest, const json_t *other)
{
    static const char *const whose[] = {"scheduled", "node", "cluster_id"};
    bool same =
        json_is_true(json_object_get(manifest, "scheduled")) && (is_daily(manifest) || !is_daily(other));
    for (size_t i = 0; i < sizeof whose / sizeof whose[0]; i++)
        same = same && json_equal(json_object_get(manifest, whose[i]), json_object_get(other, whose[i]));
    return same;
}

enum error_code backup_list(const char *folder, void (*visit)(void *context, const char *backup_id),
                            void *context, struct error *error)
{
    struct names names = {.folder = folder};
    enum error_code code = disk_list(folder, add_name, &names, error);
    if (names.count > 1)
        qsort(names.list, names.count, sizeof names.list[0], newest_first);
    for (size_t i = 0; code == ERROR_OK && i < names.count; i++)
        visit(context, names.list[i]);
    free(names.list);
    return code;
}

enum error_code backup_remove(const char *folder, const char *backup_id, const char *node,
                              struct error *error)
{
    char path[PATH_TEXT_BYTES], removing[PATH_TEXT_BYTES];
    path_join(path, folder, backup_id);
    hidden_path(removing, folder, "removing", node);
    if (disk_remove(removing, error) != ERROR_OK)
        return error->code;
    const enum error_code code = disk_move(path, removing, error);
    return code == ERROR_OK || code == ERROR_NOT_FOUND ? disk_remove(removing, error) : code;
}

/* --- retiring --- */

bool backup_is_renamed(const json_t *manifest, const char *name)
{
    const char *backup_id = json_string_value(json_object_get(manifest, "backup_id"));
    return !backup_id || strcmp(backup_id, name) != 0;
}

struct retiring {
    const char *folder;
    const json_t *made;
    json_t *own; /* manifests of what the schedule may remove */
};

/** What somebody asked for is never removed: it was made for a reason that we don't know. Neither is what
 * can't be read: nothing says whose it is. */
static void add_own(void *context, const char *backup_id)
{
    struct retiring *retiring = context;
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    json_t *manifest = NULL;
    path_join(path, retiring->folder, backup_id);
    if (backup_read(path, &manifest, &error) != ERROR_OK)
        log_warn("backup", "damaged, but kept", "path=%s error=\"%s\"", path, error.message);
    if (backup_counts_with(manifest, retiring->made) && !backup_is_renamed(manifest, backup_id))
        json_array_append(retiring->own, manifest);
    json_decref(manifest);
}

/** By the log, which knows better than clocks which one is older. A forced quorum begins a generation, whose
 * log may be shorter than what was lost. */
static bool is_newer(const json_t *manifest, const json_t *other)
{
    const uint64_t generation = manifest_u64(manifest, "generation"),
                   others = manifest_u64(other, "generation");
    return generation != others ? generation > others
                                : manifest_u64(manifest, "index") > manifest_u64(other, "index");
}

static uint64_t newer_than(const json_t *own, const json_t *manifest)
{
    uint64_t count = 0;
    size_t i;
    const json_t *other;
    json_array_foreach(own, i, other)
    {
        count += is_newer(other, manifest);
    }
    return count;
}

void backup_retire(const char *folder, const json_t *made, uint64_t keep, json_t *removed)
{
    struct retiring retiring = {.folder = folder, .made = made, .own = json_array()};
    const char *node = json_string_value(json_object_get(made, "node"));
    struct error error = {0};
    size_t i;
    const json_t *manifest;
    if (backup_list(folder, add_own, &retiring, &error) != ERROR_OK)
        log_warn("backup", "can't look for old ones", "error=\"%s\"", error.message);
    json_array_foreach(retiring.own, i, manifest)
    {
        json_t *id = json_object_get(manifest, "backup_id");
        if (newer_than(retiring.own, manifest) < keep)
            continue;
        if (backup_remove(folder, json_string_value(id), node, &error) == ERROR_OK)
            json_array_append(removed, id);
        else
            log_warn("backup", "can't remove an old one", "backup=%s error=\"%s\"", json_string_value(id),
                     error.message);
    }
    json_decref(retiring.own);
}
