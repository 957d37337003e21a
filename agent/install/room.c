#include "agent/install/room.h"

#include <fts.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/install/unit_internal.h"
#include "agent/worker/processes.h"
#include "base/amount.h"
#include "base/archive/tarball.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/logger.h"

/* For space that an archive's size doesn't show, such as folders and the seal. */
#define MARGIN_BYTES     (1024u * 1024u)
#define KEPT_INODES_MAX  1024u
#define KEPT_INODES_PART 20u    /* a small disk keeps a twentieth of its inodes free */
#define ANSWER_MS        15000u /* how long a unit may be too busy to begin a removal */
#define ANSWER_POLL_MS   10u

struct room {
    const struct edge_settings *settings;
    pthread_mutex_t lock; /* guards the list of units; taken before a unit's lock */
    struct unit *units[AGENT_ARTIFACTS_MAX + 1];
    uint32_t unit_count;
};

struct candidate {
    char artifact[NAME_BYTES_MAX + 1], path[PATH_TEXT_BYTES];
    struct spare spare;
};

/** The spare files that may be removed to meet one room_need. */
struct choice {
    struct bytes list; /* struct candidate items, in order of removal */
    struct candidate *all;
    size_t count;
    struct bytes open_paths; /* empty until a version is looked at; then it ends with a NUL */
};

struct room *room_new(const struct edge_settings *settings)
{
    struct room *self = memory_zero(1, sizeof *self);
    self->settings = settings;
    pthread_mutex_init(&self->lock, NULL);
    return self;
}

void room_free(struct room *self)
{
    pthread_mutex_destroy(&self->lock);
    free(self);
}

void room_add_unit(struct room *self, struct unit *unit)
{
    pthread_mutex_lock(&self->lock);
    CHECK(self->unit_count <= AGENT_ARTIFACTS_MAX, "%" PRIu32 " units", self->unit_count);
    self->units[self->unit_count++] = unit;
    pthread_mutex_unlock(&self->lock);
}

void room_remove_unit(struct room *self, const struct unit *unit)
{
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < self->unit_count; i++)
        if (self->units[i] == unit)
            self->units[i] = self->units[--self->unit_count];
    pthread_mutex_unlock(&self->lock);
}

/* --- sizes --- */

struct room_size room_measure(const char *path)
{
    char *const paths[] = {(char *)(uintptr_t)path, NULL};
    struct room_size size = {0};
    FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
    if (!walk)
        return size;
    for (const FTSENT *entry; (entry = fts_read(walk));)
        if (entry->fts_info == FTS_F || entry->fts_info == FTS_D || entry->fts_info == FTS_SL) {
            size.bytes += (uint64_t)entry->fts_statp->st_blocks * S_BLKSIZE;
            size.inodes++;
        }
    fts_close(walk);
    return size;
}

/** Some file systems, such as Btrfs, have no limit, and report 0. */
static uint64_t count_lacking_inodes(const struct statvfs *disk, uint64_t inodes)
{
    const uint64_t kept = amount_min(KEPT_INODES_MAX, disk->f_files / KEPT_INODES_PART);
    return disk->f_files == 0 ? 0 : amount_above(inodes + kept, disk->f_favail);
}

enum error_code room_check_inodes(const char *folder, uint64_t inodes, struct error *error)
{
    struct statvfs disk;
    if (statvfs(folder, &disk) != 0 || count_lacking_inodes(&disk, inodes) == 0)
        return ERROR_OK;
    return error_set(
        error, ERROR_NO_SPACE,
        "the disk is full: it has too few free inodes; remove files there, " TARBALL_URGENT_ADVICE);
}

static struct room_size find_lack(const struct room *self, const struct room_need *need)
{
    const uint64_t kept_bytes =
        need->is_urgent ? 0 : self->settings->limits.free_bytes * (need->is_prefetch ? 2 : 1);
    struct statvfs disk;
    if (statvfs(need->folder, &disk) != 0)
        return (struct room_size){0};
    return (struct room_size){
        amount_above(need->size.bytes + kept_bytes + MARGIN_BYTES, (uint64_t)disk.f_bavail * disk.f_frsize),
        need->is_urgent ? disk.f_files > 0 && disk.f_favail == 0
                        : count_lacking_inodes(&disk, need->size.inodes)};
}

static bool is_nothing(struct room_size size)
{
    return size.bytes == 0 && size.inodes == 0;
}

static bool fits_now(const struct room *self, const struct room_need *need)
{
    return is_nothing(find_lack(self, need));
}

/* --- choosing the files to remove --- */

static bool is_version(const struct spare *spare)
{
    return spare->kind == SPARE_VERSION || spare->kind == SPARE_PREVIOUS_VERSION;
}

static void add_prefetch(void *candidates, const char *path)
{
    struct candidate candidate = {.spare.kind = SPARE_PREFETCH};
    (void)text_print(candidate.path, sizeof candidate.path, "%s", path);
    bytes_append(candidates, &candidate, sizeof candidate);
}

const struct release *room_find_previous(const struct release kept[JOURNAL_KEPT_MAX])
{
    for (uint32_t i = 1; i < JOURNAL_KEPT_MAX && kept[i].version[0]; i++)
        if (!kept[i].was_rolled_back)
            return &kept[i];
    return NULL;
}

/** A unit lists its previous version only while its own thread fetches a rollback. */
static bool may_take(const struct room_need *need, const struct unit *unit, const struct spare *spare)
{
    if (need->is_guess && is_version(spare))
        return false;
    return spare->kind <= SPARE_VERSION || (text_same(need->artifact, unit->name) &&
                                            (spare->kind == SPARE_CURRENT_ARCHIVE || need->asker == unit));
}

static void add_spares(struct unit *unit, const struct room_need *need, struct bytes *candidates)
{
    pthread_mutex_lock(&unit->lock);
    for (const struct spare *spare = unit->spares.all; spare < unit->spares.all + unit->spares.count;
         spare++) {
        struct candidate candidate = {.spare = *spare};
        memcpy(candidate.artifact, unit->name, sizeof candidate.artifact);
        path_join(candidate.path, is_version(spare) ? unit->versions : unit->archives, spare->sha256);
        if (may_take(need, unit, spare))
            bytes_append(candidates, &candidate, sizeof candidate);
    }
    pthread_mutex_unlock(&unit->lock);
}

/** Within a kind of spare, the candidate that is more versions back is removed first. */
static int compare_candidates(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return a->spare.kind != b->spare.kind     ? (int)a->spare.kind - (int)b->spare.kind
           : a->spare.place != b->spare.place ? (int)b->spare.place - (int)a->spare.place
                                              : strcmp(a->path, b->path);
}

/** An artifact's folder may be a link to another disk. */
static bool frees_room(const struct candidate *candidate, const struct room_need *need)
{
    struct stat own, wanted;
    return lstat(candidate->path, &own) == 0 && stat(need->folder, &wanted) == 0 &&
           own.st_dev == wanted.st_dev;
}

static void choice_init(struct choice *out, struct room *self, const struct room_need *need)
{
    *out = (struct choice){0};
    bytes_init(&out->list, 0);
    bytes_init(&out->open_paths, 0);
    if (!need->is_prefetch)
        prefetch_each(self->settings, add_prefetch, &out->list);
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < self->unit_count; i++)
        add_spares(self->units[i], need, &out->list);
    pthread_mutex_unlock(&self->lock);
    out->all = (void *)out->list.data;
    for (size_t i = 0; i < out->list.length / sizeof *out->all; i++)
        if (frees_room(&out->all[i], need))
            out->all[out->count++] = out->all[i];
    if (out->count > 0)
        qsort(out->all, out->count, sizeof *out->all, compare_candidates);
}

static void choice_done(struct choice *self)
{
    bytes_done(&self->list);
    bytes_done(&self->open_paths);
}

/** A worker may still read another artifact's files from where `current` led at its start. */
static bool is_open(struct choice *choice, const struct candidate *candidate)
{
    char real[PATH_MAX];
    if (!is_version(&candidate->spare) || !realpath(candidate->path, real))
        return false;
    if (choice->open_paths.length == 0) {
        processes_list_paths("/versions", &choice->open_paths);
        bytes_append(&choice->open_paths, "", 1);
    }
    return strstr((const char *)choice->open_paths.data, real) != NULL;
}

static bool is_enough(struct choice *choice, struct room_size lack)
{
    for (size_t i = 0; i < choice->count && !is_nothing(lack); i++) {
        const struct candidate *candidate = &choice->all[i];
        if (is_open(choice, candidate))
            continue;
        const struct room_size size = room_measure(candidate->path);
        lack =
            (struct room_size){amount_above(lack.bytes, size.bytes), amount_above(lack.inodes, size.inodes)};
    }
    return is_nothing(lack);
}

bool room_can_be_made(struct room *self, const struct room_need *need)
{
    const struct room_size lack = find_lack(self, need);
    struct choice choice;
    if (is_nothing(lack))
        return true;
    choice_init(&choice, self, need);
    const bool can = is_enough(&choice, lack);
    choice_done(&choice);
    return can;
}

/* --- removing --- */

/** Looks the unit up by name, since a unit may be forgotten at any time. */
static enum spare_answer ask_unit(struct room *self, const struct candidate *candidate, bool wants_it)
{
    enum spare_answer answer = SPARE_IS_UNLISTED;
    pthread_mutex_lock(&self->lock);
    for (uint32_t i = 0; i < self->unit_count; i++)
        if (strcmp(self->units[i]->name, candidate->artifact) == 0)
            answer = spares_ask(self->units[i], &candidate->spare, wants_it);
    pthread_mutex_unlock(&self->lock);
    return answer;
}

static enum error_code remove_version(struct room *self, const struct candidate *candidate,
                                      struct unit *asker)
{
    const uint64_t end_ms = clock_monotonic_ms() + ANSWER_MS;
    for (;;) {
        const bool is_cancelled = asker != NULL && !unit_may_continue(asker),
                   wants_it = !is_cancelled && clock_monotonic_ms() < end_ms;
        const enum spare_answer answer = ask_unit(self, candidate, wants_it);
        if (is_cancelled)
            return ERROR_CLOSED;
        if (answer == SPARE_IS_UNLISTED || (answer == SPARE_IS_LISTED && !wants_it))
            return access(candidate->path, F_OK) != 0 ? ERROR_OK : ERROR_NO_SPACE;
        clock_sleep(ANSWER_POLL_MS);
    }
}

static enum error_code remove_candidate(struct room *self, const struct candidate *candidate,
                                        struct unit *asker)
{
    if (candidate->spare.kind == SPARE_PREFETCH)
        return prefetch_remove(candidate->path) ? ERROR_OK : ERROR_NO_SPACE;
    if (is_version(&candidate->spare))
        return remove_version(self, candidate, asker);
    if (unlink(candidate->path) == 0)
        log_info("unit", "an archive makes room", "path=%s", candidate->path);
    /* Another thread may have asked for the same spare first. */
    return access(candidate->path, F_OK) != 0 ? ERROR_OK : ERROR_NO_SPACE;
}

/** An archive frees a single inode, so when inodes are short, archives are removed only in a second round. */
static enum error_code remove_first(struct room *self, struct choice *choice, size_t *next, bool is_worth_it,
                                    const struct room_need *need)
{
    const struct room_size lack = find_lack(self, need);
    const bool lacks_only_inodes = lack.bytes == 0 && lack.inodes > 0;
    const size_t end = (lacks_only_inodes ? 2 : 1) * choice->count;
    enum error_code code = ERROR_NO_SPACE;
    for (; *next < end && code == ERROR_NO_SPACE; ++*next) {
        const struct candidate *candidate = &choice->all[*next % choice->count];
        const bool is_prefetch = candidate->spare.kind == SPARE_PREFETCH,
                   waits = lacks_only_inodes && !is_version(&candidate->spare);
        if (is_prefetch || (is_worth_it && waits == (*next >= choice->count) && !is_open(choice, candidate)))
            code = remove_candidate(self, candidate, need->asker);
    }
    return code;
}

enum error_code room_make(struct room *self, const struct room_need *need)
{
    struct choice choice;
    size_t next = 0;
    choice_init(&choice, self, need);
    const bool is_worth_it = is_enough(&choice, find_lack(self, need));
    const enum error_code code = remove_first(self, &choice, &next, is_worth_it, need);
    for (enum error_code more = code; more == ERROR_OK && need->is_exact && !fits_now(self, need);)
        more = remove_first(self, &choice, &next, is_worth_it, need);
    choice_done(&choice);
    return code;
}
