/* Downloads and unpacks a version ahead of its offer (agent/core/prefetch.c).
 *
 * Its folder and its archive have AHEAD in their names, so nothing takes it for a version, not even a journal that is rebuilt. The
 * offer renames both, and resumes the download if need be. Whoever needs the room renames them too, and then removes them. Only one
 * of these renames succeeds, so no lock is needed. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/install/fetch.h"
#include "agent/install/seal.h"
#include "agent/install/unit_internal.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define NAME_BYTES (SHA256_TEXT_BYTES + sizeof AHEAD DOWNLOAD)

struct attempt {
    struct unit *unit;
    struct error failure; /* of the first try, which is the only one */
};

static void make_path(const char *folder, const struct release *release, const char *ending,
                      char out[PATH_TEXT_BYTES])
{
    char name[NAME_BYTES];
    (void)text_print(name, sizeof name, "%s%s", release->sha256, ending);
    path_join(out, folder, name);
}

static void note_failure(void *context, const char *why)
{
    struct attempt *self = context;
    (void)error_set(&self->failure, ERROR_UNAVAILABLE, "%s", why);
}

static bool may_continue(void *context)
{
    struct attempt *self = context;
    return self->failure.code == ERROR_OK && unit_may_continue(self->unit);
}

static enum error_code download(struct unit *self, const char *archive, uint64_t *whole_bytes,
                                struct error *error)
{
    const struct prefetch_wish *wish = &self->core.prefetch.wish;
    const struct edge_settings *settings = self->owner.settings;
    struct attempt attempt = {.unit = self};
    char sha256[SHA256_TEXT_BYTES];
    const struct fetch wanted = {
        .url = wish->url,
        .path = archive,
        .nodes = {settings, self->name, self->owner.find_access, self->owner.context, true},
        .sha256 = wish->release.sha256,
        .bytes_max = settings->limits.archive_bytes,
        .free_bytes = 2 * settings->limits.free_bytes,
        .seconds = settings->limits.fetch_seconds,
        .retries = note_failure,
        .go_on = may_continue,
        .context = &attempt};
    const enum error_code code = fetch_file(&wanted, sha256, whole_bytes, error);
    if (attempt.failure.code == ERROR_OK)
        return code;
    *error = attempt.failure;
    return error->code;
}

/* Twice the usual reserve stays free, so that another artifact's offer needn't make room because of this. */
static enum error_code bring_ahead(struct unit *self, const char *archive, struct error *error)
{
    const struct release *release = &self->core.prefetch.wish.release;
    const struct room_need need = {.folder = self->versions, .is_prefetch = true, .asker = self};
    uint64_t whole_bytes = 0;
    enum error_code code;
    char ahead[PATH_TEXT_BYTES], version[PATH_TEXT_BYTES];
    make_path(self->versions, release, AHEAD, ahead);
    make_path(self->versions, release, "", version);
    if (disk_exists(ahead) || disk_exists(version))
        return ERROR_OK;
    if (prepare_check_signature(self, release, error) != ERROR_OK ||
        unit_make_folders(self, error) != ERROR_OK)
        return error->code;
    while ((code = download(self, archive, &whole_bytes, error)) == ERROR_NO_SPACE)
        if (prepare_room_for_download(self, archive, whole_bytes, need, error) != ERROR_OK)
            return error->code;
    return code != ERROR_OK
               ? code
               : prepare_unpack_with_room(self, archive, release, strrchr(ahead, '/') + 1, need, error);
}

void prefetch_version(struct unit *self, struct unit_event *result)
{
    char archive[PATH_TEXT_BYTES];
    struct error error = {0};
    make_path(self->folder, &self->core.prefetch.wish.release, AHEAD DOWNLOAD, archive);
    if (bring_ahead(self, archive, &error) == ERROR_OK)
        return;
    result->error = error;
    if (error.code != ERROR_CLOSED && error.code != ERROR_UNAVAILABLE)
        (void)unlink(archive);
}

/* If the rename fails, the offer fetches or unpacks it again. */
static void adopt_in(const char *folder, const struct release *release, const char *ahead_ending,
                     const char *ending)
{
    char ahead[PATH_TEXT_BYTES], adopted[PATH_TEXT_BYTES];
    struct error ignored = {0};
    make_path(folder, release, ahead_ending, ahead);
    make_path(folder, release, ending, adopted);
    if (disk_exists(ahead))
        (void)!disk_move(ahead, adopted, &ignored);
}

/* It may have waited for days, and drift.c watches only the version in use. */
static bool is_as_unpacked(const struct unit *self, const struct release *release)
{
    char ahead[PATH_TEXT_BYTES], seal[PATH_TEXT_BYTES];
    struct error ignored = {0};
    make_path(self->versions, release, AHEAD, ahead);
    make_path(self->seals, release, "", seal);
    SCOPED_BYTES(changed, 0);
    return disk_exists(ahead) && seal_check(ahead, seal, &changed, &ignored) == ERROR_OK &&
           changed.length == 0;
}

void prefetch_adopt(const struct unit *self, const struct release *release)
{
    if (is_as_unpacked(self, release))
        adopt_in(self->versions, release, AHEAD, "");
    adopt_in(self->folder, release, AHEAD DOWNLOAD, DOWNLOAD);
}

bool prefetch_owns(const struct unit *self, const char *name)
{
    const char *sha256 = self->core.prefetch.wish.release.sha256;
    return sha256[0] && strncmp(name, sha256, strlen(sha256)) == 0;
}

/* --- giving up its room --- */

bool prefetch_remove(const char *path)
{
    char gone[PATH_TEXT_BYTES];
    struct error ignored = {0};
    (void)text_print(gone, sizeof gone, "%s" DOWNLOAD, path);
    if (rename(path, gone) != 0 || disk_remove(gone, &ignored) != ERROR_OK)
        return false;
    log_info("unit", "a download ahead of its turn makes room", "path=%s", path);
    return true;
}

struct search {
    char folder[PATH_TEXT_BYTES];
    void (*visit)(void *context, const char *path);
    void *context;
};

static void visit_if_ahead(void *context, const char *name)
{
    const struct search *self = context;
    char path[PATH_TEXT_BYTES];
    path_join(path, self->folder, name);
    if (strstr(name, AHEAD))
        self->visit(self->context, path);
}

static void search_artifact(void *context, const char *name)
{
    const struct search *self = context;
    struct search own = *self, versions = *self;
    struct error ignored = {0};
    path_join(own.folder, self->folder, name);
    path_join(versions.folder, own.folder, "versions");
    (void)!disk_list(own.folder, visit_if_ahead, &own, &ignored);
    (void)!disk_list(versions.folder, visit_if_ahead, &versions, &ignored);
}

void prefetch_each(const struct edge_settings *settings, void (*visit)(void *context, const char *path),
                   void *context)
{
    struct search search = {.visit = visit, .context = context};
    struct error ignored = {0};
    path_join(search.folder, settings->state_dir, "artifacts");
    (void)!disk_list(search.folder, search_artifact, &search, &ignored);
}
