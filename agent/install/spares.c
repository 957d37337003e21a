/* What one artifact can give up when the disk is full (room.h), and whether its next version would fit. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/install/unit_internal.h"
#include "base/amount.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define GONE        ".gone" /* the name isn't a digest, so it is never taken for a version */
#define LOOK_MIN_MS 1000u

/* --- listing the spare files --- */

static bool is_named_by(const struct offer *offer, const struct release *release)
{
    return offer->name[0] && strcmp(offer->release.version, release->version) == 0;
}

/** The caller holds the lock. */
static bool is_in_use(const struct unit *self, const struct release *release)
{
    const struct journal *journal = &self->core.journal;
    const bool has_next = journal->step != STEP_RESTING || journal->owes_apply;
    return text_same(release->sha256, journal->now.sha256) ||
           text_same(release->sha256, journal->drainer.sha256) ||
           text_same(release->sha256, self->core.sides.spare.sha256) ||
           (has_next && text_same(release->sha256, journal->next.sha256)) ||
           is_named_by(&self->wishes.offer, release) || is_named_by(&self->wishes.command, release) ||
           (self->core.report.doing != UNIT_RESTING && is_named_by(&self->core.offer, release));
}

/** The agent goes back to kept[1] on its own. */
static bool is_way_back(const struct journal *journal, uint32_t place)
{
    const bool may_return =
        journal->step != STEP_RESTING || journal->on_trial || journal->is_canary || journal->is_one_way;
    return &journal->kept[place] == room_find_previous(journal->kept) || (place == 1 && may_return);
}

/** Only a rollback may remove the previous version: a forward release may fail before it ever runs. */
static bool is_fetching_rollback(const struct unit_core *core)
{
    const bool is_fetching = core->report.doing == UNIT_FETCHING || core->report.doing == UNIT_UNPACKING;
    return is_fetching && core->offer.direction == DIRECTION_ROLLBACK;
}

static void add_spare(struct spares *list, enum spare_kind kind, uint32_t place,
                      const struct release *release)
{
    struct spare *spare = &list->all[list->count++];
    *spare = (struct spare){.kind = kind, .place = place};
    memcpy(spare->sha256, release->sha256, sizeof spare->sha256);
}

void spares_publish(struct unit *self)
{
    const struct journal *journal = &self->core.journal;
    struct spares *list = &self->spares;
    list->count = 0;
    for (uint32_t i = 0; i < JOURNAL_KEPT_MAX && journal->kept[i].version[0]; i++) {
        const struct release *release = &journal->kept[i];
        const bool is_needed = i == 0 || is_in_use(self, release);
        add_spare(list, is_needed ? SPARE_CURRENT_ARCHIVE : SPARE_ARCHIVE, i, release);
        if (is_needed || !self->core.is_recorded || own_copy_is_needed(release->sha256))
            continue;
        if (!is_way_back(journal, i))
            add_spare(list, SPARE_VERSION, i, release);
        else if (is_fetching_rollback(&self->core))
            add_spare(list, SPARE_PREVIOUS_VERSION, i, release);
    }
}

/* --- removing a spare --- */

static bool is_same(const struct spare *a, const struct spare *b)
{
    return a->kind == b->kind && strcmp(a->sha256, b->sha256) == 0;
}

static bool is_listed(const struct spares *list, const struct spare *spare)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (is_same(&list->all[i], spare))
            return true;
    return false;
}

enum spare_answer spares_ask(struct unit *self, const struct spare *spare, bool wants_it)
{
    struct spares *list = &self->spares;
    pthread_mutex_lock(&self->lock);
    const bool has_failed = is_same(&list->failed, spare);
    const enum spare_answer answer = list->is_removing                       ? SPARE_IS_GOING
                                     : is_listed(list, spare) && !has_failed ? SPARE_IS_LISTED
                                                                             : SPARE_IS_UNLISTED;
    if (has_failed)
        list->failed = (struct spare){0};
    if (answer == SPARE_IS_LISTED && wants_it && !list->asked.sha256[0]) {
        list->asked = *spare;
        unit_wake(self);
    } else if (!wants_it && is_same(&list->asked, spare)) {
        list->asked = (struct spare){0};
    }
    pthread_mutex_unlock(&self->lock);
    return answer;
}

static void leave_out(struct release kept[JOURNAL_KEPT_MAX], const char *sha256)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < JOURNAL_KEPT_MAX; i++)
        if (strcmp(kept[i].sha256, sha256) != 0)
            kept[count++] = kept[i];
    while (count < JOURNAL_KEPT_MAX)
        kept[count++] = (struct release){0};
}

/** Changes the record on disk, since the core may be between two steps, with changes that it mustn't write yet. */
static bool forget_version(struct unit *self, const char *sha256)
{
    struct journal stored;
    struct error error = {0};
    if (journal_read(self->journal_path, &stored, &error) == ERROR_OK) {
        leave_out(stored.kept, sha256);
        error.code = journal_write(self->journal_path, &stored, &error);
    }
    if (error.code != ERROR_OK) {
        log_error("unit", "the journal can't be written", "artifact=%s why=\"%s\"", self->name,
                  error.message);
        return false;
    }
    leave_out(self->core.journal.kept, sha256);
    memcpy(self->core.report.kept, self->core.journal.kept, sizeof self->core.report.kept);
    return true;
}

/** Renames the version's folder first, so that no later offer uses a half-deleted version. */
static bool remove_version(struct unit *self, const struct spare *spare)
{
    char version[PATH_TEXT_BYTES], gone[PATH_TEXT_BYTES], seal[PATH_TEXT_BYTES], archive[PATH_TEXT_BYTES];
    const struct release release = self->core.journal.kept[spare->place];
    struct error ignored = {0}; /* the next sweep tries again */
    if (!forget_version(self, spare->sha256))
        return false;
    log_info("unit", "an old version makes room", "artifact=%s version=%s", self->name, release.version);
    path_join(version, self->versions, spare->sha256);
    path_join(gone, self->versions, GONE);
    path_join(archive, self->archives, spare->sha256);
    path_join(seal, self->seals, spare->sha256);
    (void)!disk_remove(gone, &ignored);
    (void)!disk_remove(rename(version, gone) == 0 ? gone : version, &ignored);
    (void)!disk_remove(seal, &ignored);
    (void)!disk_remove(archive, &ignored);
    return true;
}

void spares_give(struct unit *self)
{
    struct spares *list = &self->spares;
    struct spare spare = {0};
    pthread_mutex_lock(&self->lock);
    if (list->asked.sha256[0])
        spares_publish(self); /* a rollback may have come since */
    for (uint32_t i = 0; i < list->count; i++)
        if (is_same(&list->all[i], &list->asked))
            spare = list->all[i];
    list->asked = (struct spare){0};
    list->is_removing = spare.sha256[0] != '\0';
    pthread_mutex_unlock(&self->lock);
    if (!spare.sha256[0])
        return;
    const bool is_removed = remove_version(self, &spare);
    unit_publish(self);
    pthread_mutex_lock(&self->lock);
    list->is_removing = false;
    if (!is_removed)
        list->failed = spare;
    pthread_mutex_unlock(&self->lock);
}

/* --- looking ahead --- */

static bool is_deleted(const struct unit *self, const struct release *release)
{
    char version[PATH_TEXT_BYTES];
    path_join(version, self->versions, release->sha256);
    return access(version, F_OK) != 0 && errno == ENOENT;
}

/** An operator may delete an old version to make room for a fix. If the version in use is gone too, the
 * disk with the versions may only be unmounted. */
static void forget_deleted_versions(struct unit *self)
{
    const struct journal *journal = &self->core.journal;
    for (uint32_t i = JOURNAL_KEPT_MAX - 1; i > 0 && self->core.is_recorded; i--) {
        const struct release *release = &journal->kept[i];
        struct spare rest = {.place = i}; /* the deleted version's archive and seal */
        memcpy(rest.sha256, release->sha256, sizeof rest.sha256);
        if (release->version[0] && is_deleted(self, release) && !is_deleted(self, &journal->now) &&
            remove_version(self, &rest))
            unit_publish(self);
    }
}

/** An archive that was removed to make room is assumed to be as large as its unpacked version. */
static struct room_size measure_current(const struct unit *self)
{
    char version[PATH_TEXT_BYTES], archive[PATH_TEXT_BYTES];
    path_join(version, self->versions, self->core.journal.now.sha256);
    path_join(archive, self->archives, self->core.journal.now.sha256);
    const struct room_size unpacked = room_measure(version), packed = room_measure(archive);
    return (struct room_size){unpacked.bytes + (packed.inodes > 0 ? packed.bytes : unpacked.bytes),
                              unpacked.inodes + 1};
}

void spares_look_ahead(struct unit *self)
{
    struct unit_core *core = &self->core;
    struct room_outlook *outlook = &self->outlook;
    const uint64_t now_ms = clock_monotonic_ms();
    const bool is_new = strcmp(outlook->sha256, core->journal.now.sha256) != 0;
    bool lacks_room = core->report.lacks_room && !is_new;
    if (core->journal.step == STEP_RESTING && core->journal.now.sha256[0] &&
        (is_new || now_ms >= outlook->look_at_ms)) {
        forget_deleted_versions(self);
        if (is_new)
            outlook->size = measure_current(self);
        memcpy(outlook->sha256, core->journal.now.sha256, sizeof outlook->sha256);
        /* One wake-up serves this check and the check for drift. */
        outlook->look_at_ms = amount_max(self->drift_at_ms, now_ms + LOOK_MIN_MS);
        const struct room_need need = {
            .folder = self->versions, .size = outlook->size, .artifact = self->name};
        lacks_room = !room_can_be_made(self->owner.room, &need);
    }
    if (lacks_room == core->report.lacks_room)
        return;
    if (lacks_room)
        log_warn("unit", "another version of this size wouldn't fit on the disk", "artifact=%s", self->name);
    core->report.lacks_room = lacks_room;
    core->has_news = true;
    unit_publish(self);
}
