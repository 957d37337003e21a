/* The version in use stays as it was unpacked: a file that somebody changed is put back from the archive, and told. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/install/seal.h"
#include "agent/install/unit_internal.h"
#include "agent/retired/retired.h"
#include "base/archive/tarball.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define FRESH     ".mending" /* no digest, so it is no version */
#define SERIES_MS 3600000u   /* what is changed again within this time is told as one change */

/** Makes the folders on the way to a file again. A link or a file in the place of one is removed: behind a link the
 * file would be put into somebody else's folder. */
static bool make_way(const char *version, const char *name)
{
    char folder[PATH_TEXT_BYTES];
    struct error error = {0};
    struct stat status;
    path_join(folder, version, name);
    for (char *at = folder + strlen(version); at; at = strchr(at + 1, '/')) {
        *at = '\0';
        const bool there = lstat(folder, &status) == 0 && S_ISDIR(status.st_mode);
        if (!there && (disk_remove(folder, &error) != ERROR_OK || mkdir(folder, 0755) != 0))
            return false;
        *at = '/';
    }
    return true;
}

/** Puts one file in the place of another, in one rename. */
static bool put_back(const char *fresh, const char *version, const char *name)
{
    char from[PATH_TEXT_BYTES], to[PATH_TEXT_BYTES];
    struct error error = {0};
    path_join(from, fresh, name);
    path_join(to, version, name);
    if (!make_way(version, name))
        return false;
    if (rename(from, to) == 0)
        return true;
    return disk_remove(to, &error) == ERROR_OK && rename(from, to) == 0; /* a folder stood there */
}

static struct tarball_bounds find_bounds(const struct unit *self)
{
    const struct edge_limits *limits = &self->owner.settings->limits;
    return (struct tarball_bounds){.bytes = limits->unpacked_bytes,
                                   .files = limits->files,
                                   .free_bytes = limits->free_bytes,
                                   .links_to = self->owner.settings->links_to,
                                   .links_to_count = self->owner.settings->links_to_count,
                                   .name = self->name,
                                   .version = self->core.journal.now.version};
}

static enum error_code unpack_again(const struct unit *self, const char *fresh,
                                    const struct tarball_bounds *bounds, struct error *error)
{
    char archive[PATH_TEXT_BYTES];
    path_join(archive, self->archives, self->core.journal.now.sha256);
    if (disk_remove(fresh, error) == ERROR_OK && disk_folder_make(fresh, error) == ERROR_OK &&
        tarball_unpack(archive, fresh, bounds, error) == ERROR_OK)
        return ERROR_OK;
    return error_prefix(error, "%s", archive); /* for the log */
}

static void note_fault(void *context, const struct seal_entry *entry)
{
    bool *differs = context;
    *differs = *differs || entry->fault;
}

/** Unpacks the archive once more, and takes from it what was changed. @return how many are as they were again */
static uint32_t mend(struct unit *self, const char *version, const char *seal, char *changed,
                     struct error *error)
{
    char fresh[PATH_TEXT_BYTES], *rest = NULL;
    struct error ignored = {0};
    uint32_t count = 0;
    struct tarball_bounds bounds = find_bounds(self);
    enum error_code code;
    bool differs;
    path_join(fresh, self->versions, FRESH);
    do { /* the agent that sealed it may have unpacked it differently */
        differs = false;
        code = unpack_again(self, fresh, &bounds, error);
        if (code == ERROR_OK)
            (void)!seal_look(fresh, seal, note_fault, &differs, &ignored);
    } while (differs && retired_choose_older_unpacker(&bounds));
    if (code == ERROR_OK)
        for (const char *name = strtok_r(changed, "\n", &rest); name; name = strtok_r(NULL, "\n", &rest))
            count += put_back(fresh, version, name);
    (void)!disk_remove(fresh, &ignored);
    return count;
}

static void tell(struct unit *self, char *changed, uint32_t count, uint32_t restored,
                 const struct error *error)
{
    struct journal *journal = &self->core.journal;
    const int shown = (int)strcspn(changed, "\n");
    log_warn("drift", "files were changed on the host",
             "artifact=%s count=%u put_back=%u first=%.*s why=\"%s\"", self->name, count, restored, shown,
             changed, error->message);
    const uint64_t now_ms = clock_utc_ms();
    const uint64_t look_ms = self->owner.settings->limits.verify_seconds * 1000;
    const bool allowed = now_ms < journal->unlocked_ms + 2 * look_ms; /* it was unlocked a moment ago */
    if (!allowed && now_ms > self->changed_last_ms + SERIES_MS && now_ms > journal->changed_ms + SERIES_MS)
        journal->changed_ms = now_ms;
    self->changed_last_ms = now_ms;
    if (!journal->failed) /* what is said there matters more */
        snprintf(journal->detail, sizeof journal->detail,
                 "%u files of %s were changed on the host, %u are put back: %.*s%s", count,
                 journal->now.version, restored, shown > 300 ? 300 : shown, changed,
                 count > 1 ? ", ..." : "");
    utf8_mend(journal->detail); /* names have any bytes, and one may be cut off */
    unit_amend(self);
}

static void look(struct unit *self)
{
    const struct journal *journal = &self->core.journal;
    char version[PATH_TEXT_BYTES], seal[PATH_TEXT_BYTES];
    struct error error = {0};
    if (!journal->now.version[0] || clock_utc_ms() < journal->unlocked_ms)
        return;
    self->drift_at_ms = clock_monotonic_ms() + self->owner.settings->limits.verify_seconds * 1000;
    activate_relink(self);
    path_join(version, self->versions, journal->now.sha256);
    path_join(seal, self->seals, journal->now.sha256);
    SCOPED_BYTES(changed, 0); /* limits.files bounds it */
    if (seal_check(version, seal, &changed, &error) == ERROR_OK && changed.length > 0) {
        uint32_t count = 0;
        bytes_append(&changed, "", 1);
        char *names = (char *)changed.data, *copy = strdup(names);
        for (const char *at = names; (at = strchr(at, '\n')); at++)
            count++;
        const uint32_t restored = mend(self, version, seal, names, &error);
        tell(self, copy, count, restored, &error);
        free(copy);
    } else if (error.code != ERROR_OK && error.code != ERROR_NOT_FOUND) {
        log_warn("drift", "files can't be compared", "artifact=%s why=\"%s\"", self->name, error.message);
    }
}

void drift_look(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const uint32_t asked = self->repairs_asked;
    pthread_mutex_unlock(&self->lock);
    if (clock_utc_ms() < self->core.journal.unlocked_ms)
        self->drift_at_ms = 0; /* looked at as soon as that ends */
    if (clock_monotonic_ms() < self->drift_at_ms && asked == self->repairs_done)
        return;
    look(self);
    pthread_mutex_lock(&self->lock);
    self->repairs_done = asked;
    pthread_mutex_unlock(&self->lock);
}
