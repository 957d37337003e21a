/* A journal that is missing or damaged says nothing about the host: what runs and what is on disk does. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/install/current.h"
#include "agent/install/unit_internal.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define UNNAMED_BYTES 12 /* of the digest, while artifact.yaml can't be read: see learn() in look.c */

#define OTHERS_MAX (JOURNAL_KEPT_MAX - 1u)

struct found {
    char sha256[SHA256_TEXT_BYTES];
    time_t unpacked;
};
struct search {
    const struct unit *unit;
    struct found newest[OTHERS_MAX + 1]; /* besides the one in use; ends with an empty one */
};

static void name_release(const struct unit *self, const char *sha256, struct release *out)
{
    char version[PATH_TEXT_BYTES];
    struct artifact artifact;
    struct error error = {0};
    path_join(version, self->versions, sha256);
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    const bool read = artifact_read(version, &arena, &artifact, &error) == ERROR_OK;
    snprintf(out->version, sizeof out->version, "%.*s",
             read ? (int)ARTIFACT_VERSION_BYTES_MAX : UNNAMED_BYTES, read ? artifact.version : sha256);
    snprintf(out->sha256, sizeof out->sha256, "%s", sha256);
}

static void note_version(void *context, const char *name)
{
    struct search *self = context;
    struct stat status;
    char path[PATH_TEXT_BYTES];
    size_t place = 0;
    path_join(path, self->unit->versions, name);
    if (strlen(name) != SHA256_TEXT_BYTES - 1 || strcmp(name, self->unit->core.journal.now.sha256) == 0 ||
        stat(path, &status) != 0)
        return;
    while (place < OTHERS_MAX && self->newest[place].sha256[0] &&
           self->newest[place].unpacked >= status.st_mtime)
        place++;
    if (place == OTHERS_MAX)
        return;
    memmove(&self->newest[place + 1], &self->newest[place],
            (OTHERS_MAX - place - 1) * sizeof self->newest[0]);
    self->newest[place].unpacked = status.st_mtime;
    snprintf(self->newest[place].sha256, sizeof self->newest[place].sha256, "%s", name);
}

/** Of two workers, it takes the one that `current` leads to, or else the newer one. `undrain` then sends the users there. */
static void find_running(struct unit *self, char out[SHA256_TEXT_BYTES])
{
    struct keeper_status first, second;
    char linked[SHA256_TEXT_BYTES] = "";
    (void)current_read(self->folder, linked);
    const bool has_first = keepers_glance(&self->sides[0], &first),
               has_second = keepers_glance(&self->sides[1], &second);
    const bool is_second_better = strcmp(first.sha256, second.sha256) != 0
                                      ? strcmp(second.sha256, linked) == 0
                                      : second.started_ms > first.started_ms;
    self->core.journal.is_second = has_second && (!has_first || is_second_better);
    memcpy(out, self->core.journal.is_second ? second.sha256 : first.sha256, SHA256_TEXT_BYTES);
}

void rebuild_journal(struct unit *self, const struct error *fault)
{
    struct journal *journal = &self->core.journal;
    struct search search = {.unit = self};
    struct error error = {0};
    char now[SHA256_TEXT_BYTES] = "";
    size_t count = 0;
    *journal = (struct journal){0};
    find_running(self, now);
    if (now[0] || current_read(self->folder, now)) {
        name_release(self, now, &journal->now);
        journal->kept[count++] = journal->now;
    }
    if (disk_list(self->versions, note_version, &search, &error) != ERROR_OK)
        log_error("unit", "versions can't be listed", "artifact=%s why=\"%s\"", self->name, error.message);
    for (size_t i = 0; count < JOURNAL_KEPT_MAX && search.newest[i].sha256[0]; i++)
        name_release(self, search.newest[i].sha256, &journal->kept[count++]);
    if (count == 0) { /* it is new, as far as the disk can tell */
        self->core.is_recorded = error.code == ERROR_OK && fault->code == ERROR_NOT_FOUND;
        return;
    }
    log_error("unit", "the journal is rebuilt from the files on disk", "artifact=%s version=%s why=\"%s\"",
              self->name, journal->now.version, fault->message);
    (void)unit_record(self);
}
