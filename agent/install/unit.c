#include "agent/install/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "agent/flags/flags.h"
#include "agent/install/hooks.h"
#include "agent/install/unit_internal.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define DATA          "data"
#define HELD_PAUSE_MS 100u
#define ROOM_MS       5000u /* how long somebody waits for room */
#define DISK_PAUSE_MS 5000u /* after the disk refused the journal */

const char *const unit_doing_names[] = {"resting",  "fetching",  "unpacking",
                                        "checking", "switching", "returning"};

/* --- what both sides read --- */

void unit_publish(struct unit *self, enum unit_doing doing)
{
    const struct journal *journal = &self->journal;
    struct unit_report *report = &self->report;
    edge_flags_note_versions(self->owner.flags, self->name, journal->now.version,
                             journal->step == STEP_RESTING ? journal->now.version : journal->next.version);
    pthread_mutex_lock(&self->lock);
    const bool other = strcmp(report->now.sha256, journal->now.sha256) != 0,
               news = other || (report->well && journal->step != STEP_RESTING) ||
                      report->failed != journal->failed || strcmp(report->offer_id, journal->offer_id) != 0 ||
                      strcmp(report->detail, journal->detail) != 0 ||
                      report->changed_ms != journal->changed_ms || report->by_hand != journal->by_hand;
    report->well = report->well && !other && journal->step == STEP_RESTING;
    report->doing = doing;
    report->now = journal->now;
    memcpy(report->offer_id, journal->offer_id, sizeof report->offer_id);
    memcpy(report->detail, journal->detail, sizeof report->detail);
    memcpy(report->kept, journal->kept, sizeof report->kept);
    report->failed = journal->failed;
    report->activated_ms = journal->activated_ms;
    report->unlocked_ms = journal->unlocked_ms;
    report->changed_ms = journal->changed_ms;
    report->by_hand = journal->by_hand;
    report->is_one_way = journal->is_one_way && journal->step == STEP_RESTING;
    report->is_removed = journal->is_removed && !journal->now.version[0] && journal->step == STEP_RESTING;
    pthread_mutex_unlock(&self->lock);
    if (news)
        self->owner.changed(self->owner.context);
}

void unit_say(struct unit *self, enum unit_doing doing)
{
    pthread_mutex_lock(&self->lock);
    self->report.doing = doing;
    pthread_mutex_unlock(&self->lock);
}

bool unit_record(struct unit *self)
{
    struct error error = {0};
    self->recorded = journal_write(self->journal_path, &self->journal, &error) == ERROR_OK;
    if (self->recorded)
        return true;
    log_error("unit", "the journal can't be written", "artifact=%s why=\"%s\"", self->name, error.message);
    return false;
}

bool unit_is_stopping(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const bool stopping = self->stopping;
    pthread_mutex_unlock(&self->lock);
    return stopping;
}

static bool same_offer(const struct offer *a, const struct offer *b)
{
    return strcmp(a->name, b->name) == 0 && strcmp(a->offer_id, b->offer_id) == 0 &&
           strcmp(a->release.version, b->release.version) == 0;
}

static enum wish wish_of(const char *offer_id)
{
    return offer_id[0] ? WISH_CONTROL_PLANE : WISH_HERE;
}

bool unit_still_wants(void *context)
{
    struct unit *self = context;
    const uint64_t now = clock_monotonic_ms();
    pthread_mutex_lock(&self->lock);
    const bool here = self->wanted[WISH_HERE].name[0] && self->offer.offer_id[0]; /* it comes first */
    const bool wants =
        !self->stopping && !here && same_offer(&self->wanted[wish_of(self->offer.offer_id)], &self->offer);
    pthread_mutex_unlock(&self->lock);
    if (wants && now >= self->look_at_ms) {
        activate_look(self);
        drift_look(self);
        self->look_at_ms = now + UNIT_LOOK_MS;
    }
    return wants;
}

bool unit_is_pressed(struct unit *self, const struct release *coming)
{
    const char *offer_id = self->journal.next_offer;
    const struct restart_record *restart = &self->restart.record;
    const bool is_ordered = offer_id[0] || (self->journal.step == STEP_RESTING && restart->order.id[0] &&
                                            restart->step == RESTART_BEGUN && self->restart.watched_ms == 0);
    pthread_mutex_lock(&self->lock);
    const struct offer *here = &self->wanted[WISH_HERE], *there = &self->wanted[WISH_CONTROL_PLANE];
    const bool person = here->name[0] && here->unlock_seconds == 0 && !here->restart && is_ordered &&
                        strcmp(here->release.sha256, coming->sha256) != 0,
               way_back = there->name[0] && there->revert && strcmp(there->offer_id, offer_id) != 0 &&
                          strcmp(there->release.version, coming->version) != 0,
               pressed = person || way_back;
    pthread_mutex_unlock(&self->lock);
    return pressed;
}

/* --- the thread --- */

static bool is_waiting(const struct unit *self, const struct offer *offer)
{
    return offer->offer_id[0] && strcmp(offer->offer_id, self->report.hold.id) == 0;
}

/** Takes what is wanted next. @return false: nothing new */
static bool take_offer(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    self->offer = self->wanted[self->wanted[WISH_HERE].name[0] ? WISH_HERE : WISH_CONTROL_PLANE];
    pthread_mutex_unlock(&self->lock);
    return self->offer.name[0] != '\0';
}

/** It is dealt with; what came meanwhile stays. */
static void drop_offer(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    struct offer *wanted = &self->wanted[wish_of(self->offer.offer_id)];
    if (same_offer(wanted, &self->offer))
        *wanted = (struct offer){0};
    pthread_mutex_unlock(&self->lock);
}

/** A node without contact to its leader can't know whether this version was rolled back meanwhile.
 * @return false: it isn't wanted any more */
static bool wait_while_held(struct unit *self)
{
    for (;;) {
        pthread_mutex_lock(&self->lock);
        const bool held = self->held && self->offer.offer_id[0] && !self->offer.revert;
        pthread_mutex_unlock(&self->lock);
        if (!unit_still_wants(self)) /* asked last: what ends the wait may withdraw the offer, too */
            return false;
        if (!held)
            return true;
        clock_sleep(HELD_PAUSE_MS);
    }
}

/** Somebody may change files for a while, on record. */
static void unlock(struct unit *self)
{
    struct journal *journal = &self->journal;
    journal->unlocked_ms = clock_utc_ms() + self->offer.unlock_seconds * 1000;
    self->drift_at_ms = 0; /* looked at as soon as it ends */
    log_warn("unit", "files may be changed by hand", "artifact=%s seconds=%llu reason=\"%s\"", self->name,
             (unsigned long long)self->offer.unlock_seconds, self->offer.reason);
    if (!journal->failed)
        snprintf(journal->detail, sizeof journal->detail, "unlocked for %llu s on the host: %s",
                 (unsigned long long)self->offer.unlock_seconds, self->offer.reason);
    (void)unit_record(self);
    activate_dealt(self, "", NULL);
    unit_publish(self, UNIT_RESTING);
    drop_offer(self);
}

/** What is offered from afar ends no worker that couldn't be started again. Somebody on this host may. */
static enum error_code check_way_back(struct unit *self, struct error *error)
{
    const struct offer *offer = &self->offer;
    const struct release *now = &self->journal.now;
    if (offer->revert || !offer->offer_id[0] || keeper_pid(self->keepers.worker) == 0 ||
        activate_load(self, now, error) == ERROR_OK)
        return ERROR_OK;
    return error_prefix(error, "%s runs, and couldn't be started again if the new version failed",
                        now->version);
}

static void pause_until(struct unit *self, uint64_t ms)
{
    const uint64_t until_ms = clock_monotonic_ms() + ms;
    const bool resting = self->journal.step == STEP_RESTING; /* else no wish can be followed yet */
    bool is_early = true;
    pthread_mutex_lock(&self->lock);
    const struct offer *offered = &self->wanted[WISH_CONTROL_PLANE];
    const bool wanted = self->wanted[WISH_HERE].name[0] || (offered->name[0] && !is_waiting(self, offered));
    while (!self->stopping && is_early && !(resting && wanted)) {
        is_early = clock_wait(&self->wake, &self->lock, until_ms);
        if (resting)
            break;
    }
    pthread_mutex_unlock(&self->lock);
}

/** Until the switch has an end: a disk that takes no word, or a worker that can't be ended, is tried again. */
static void finish(struct unit *self)
{
    activate_finish(self);
    while (self->journal.step != STEP_RESTING) {
        pause_until(self, DISK_PAUSE_MS);
        if (unit_is_stopping(self))
            return;
        activate_finish(self);
    }
}

/** Somebody on this host wants what is in use. That is a change when something else was offered, and waits or has failed. */
static void keep_version(struct unit *self)
{
    struct journal *journal = &self->journal;
    pthread_mutex_lock(&self->lock);
    const struct offer *waiting = &self->wanted[WISH_CONTROL_PLANE];
    const bool waits = waiting->name[0] && strcmp(waiting->release.version, journal->now.version) != 0;
    pthread_mutex_unlock(&self->lock);
    if (!waits && !journal->failed)
        return;
    journal->by_hand = true;
    activate_leave_offer(self, journal->now.version);
}

static void restart(struct unit *self)
{
    char reason[DETAIL_BYTES];
    unit_publish(self, UNIT_SWITCHING);
    const bool restarted = activate_restart(self, reason);
    if (unit_is_stopping(self))
        return;
    activate_dealt(self, "", restarted ? NULL : reason);
    unit_publish(self, UNIT_RESTING);
    drop_offer(self);
}

static void note_download(void *context, const char *name)
{
    const char *end = strrchr(name, '.');
    bool *found = context;
    *found = *found || (end && strcmp(end, DOWNLOAD) == 0);
}

static bool may_have_download(const struct unit *self)
{
    struct error error = {0};
    bool found = false;
    return disk_list(self->folder, note_download, &found, &error) != ERROR_OK || found;
}

/** What was unpacked for an offer that waited, also before the agent's start, is of use to one that names its digest. */
static void drop_waiting(struct unit *self)
{
    const struct offer *offer = &self->offer;
    const bool has_waited = self->report.hold.id[0] != '\0';
    hold_end(self);
    if (offer->release.sha256[0] ? has_waited && strcmp(offer->release.sha256, self->prepared.sha256) != 0
                                 : self->unswept && !may_have_download(self))
        prepare_sweep(self);
}

/** An offer that waits was prepared before, unless its version has been swept away since. */
static enum error_code prepare_once(struct unit *self, struct release *out, struct error *error)
{
    const struct offer *offer = &self->offer;
    char version[PATH_TEXT_BYTES];
    path_join(version, self->versions, self->prepared.sha256);
    if (is_waiting(self, offer) && self->prepared.sha256[0] && disk_exists(version)) {
        *out = self->prepared;
        return ERROR_OK;
    }
    log_info("unit", "an offer", "artifact=%s version=%s offer=%s action=%s", self->name,
             offer->release.version, offer->offer_id,
             offer->remove   ? "remove"
             : offer->revert ? "revert"
                             : "activate");
    if (offer->offer_id[0] && !is_waiting(self, offer))
        drop_waiting(self);
    return offer->remove ? ERROR_OK : prepare(self, offer, out, error);
}

/** Neither a rollback nor somebody on this host waits, and a first version disturbs nothing. */
static bool must_wait(struct unit *self, const struct release *release)
{
    const struct offer *offer = &self->offer;
    const struct release *now = &self->journal.now;
    if (!offer->offer_id[0] || offer->revert || offer->at_once || !now->version[0] ||
        strcmp(release->sha256, now->sha256) == 0)
        return false;
    self->prepared = *release;
    return !hold_is_over(self, offer->offer_id, unit_still_wants) || !unit_still_wants(self);
}

static void follow_offer(struct unit *self)
{
    const struct offer *offer = &self->offer;
    struct journal *journal = &self->journal;
    struct release release = {0};
    struct error error = {0};
    char detail[DETAIL_BYTES];
    enum error_code code = prepare_once(self, &release, &error);
    if (code == ERROR_CLOSED || (code == ERROR_OK && (!wait_while_held(self) || must_wait(self, &release)))) {
        self->unswept = true;
        if (!is_waiting(self, offer))
            clock_sleep(HELD_PAUSE_MS); /* it may be wanted again already */
        return;
    }
    hold_end(self);
    if (code == ERROR_OK)
        code = check_way_back(self, &error);
    if (offer->remove)
        journal->is_removed = offer->offer_id[0] && !offer->revert;
    if (code != ERROR_OK) {
        activate_describe(detail, error.message, code == ERROR_CONFLICT ? self->keepers.check : NULL);
        activate_dealt(self, offer->offer_id, detail);
        (void)unit_record(self);
        prepare_sweep(self);
    } else if (strcmp(release.sha256, journal->now.sha256) == 0) {
        activate_dealt(self, offer->offer_id, NULL);
        if (offer->offer_id[0])
            journal->by_hand = false;
        else
            keep_version(self);
        (void)unit_record(self);
    } else {
        const bool ran = journal_find(journal, release.version, release.sha256) != NULL;
        journal->kept[0].was_rolled_back |= offer->offer_id[0] && (offer->revert || offer->at_once);
        hooks_plan(self, &release);
        canary_begin(self);
        activate_begin(self, &release, offer->offer_id, offer->revert && ran);
        finish(self);
    }
    unit_publish(self, UNIT_RESTING); /* before the same offer can come again */
    if (wish_of(offer->offer_id) == WISH_HERE && journal->step == STEP_RESTING)
        activate_look(self); /* whoever waits for the end may ask next how it does */
    if (offer->archive[0])
        (void)unlink(offer->archive); /* it was refused before anybody took it over */
    drop_offer(self);
}

static void deal(struct unit *self)
{
    const struct offer *offer = &self->offer;
    if (offer->unlock_seconds > 0)
        unlock(self);
    else if (offer->restart)
        restart(self);
    else if (offer->offer_id[0] && strcmp(offer->offer_id, self->journal.offer_id) == 0)
        drop_offer(self); /* the control plane hadn't heard yet */
    else
        follow_offer(self);
}

/** Nothing is offered: what lies there of an offer that was begun isn't gone on with. */
static void sweep(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const bool known = self->heard || self->owner.settings->url_count == 0;
    pthread_mutex_unlock(&self->lock);
    if (!self->unswept || !known)
        return;
    prepare_sweep(self);
    self->unswept = false;
}

/** Somebody brings an archive, and the disk is full. */
static void give_room(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const enum room kind = self->room_asked;
    pthread_mutex_unlock(&self->lock);
    if (kind == ROOM_NONE)
        return;
    const uint64_t bytes = kind == ROOM_SPARE ? prepare_spare_bytes(self) : prepare_room(self, kind);
    unit_publish(self, UNIT_RESTING);
    pthread_mutex_lock(&self->lock);
    self->room_bytes = bytes;
    self->room_asked = ROOM_NONE;
    pthread_cond_broadcast(&self->wake);
    pthread_mutex_unlock(&self->lock);
}

/** @return whether a restart is ordered that has yet to begin, or has just begun */
static bool follow_restart(struct unit *self)
{
    const bool is_ordered = restart_follow(self);
    if (!is_ordered)
        hold_end(self);
    sweep(self);
    return is_ordered;
}

static void *run(void *context)
{
    struct unit *self = context;
    (void)keepers_end_check(&self->keepers); /* of an agent that was killed */
    while (!unit_is_stopping(self)) {
        bool is_idle = false;
        if (self->journal.step != STEP_RESTING)
            activate_finish(self);
        else if (take_offer(self))
            deal(self);
        else
            is_idle = !follow_restart(self);
        unit_publish(self, UNIT_RESTING);
        if (self->journal.step == STEP_RESTING)
            activate_watch(self);
        if (self->journal.step == STEP_RESTING)
            canary_watch(self);
        if (self->journal.step == STEP_RESTING)
            restart_watch(self);
        if (self->journal.step == STEP_RESTING)
            drift_look(self);
        if (self->journal.step == STEP_RESTING)
            give_room(self);
        const uint64_t pause_ms = self->journal.step != STEP_RESTING ? DISK_PAUSE_MS
                                  : is_idle                          ? rest_until_due(self)
                                                                     : UNIT_LOOK_MS;
        if (pause_ms > 0)
            pause_until(self, pause_ms);
    }
    return NULL;
}

/* --- from any thread --- */

/** The lock is held. */
static void wake_thread(struct unit *self)
{
    pthread_cond_broadcast(&self->wake);
    (void)eventfd_write(self->wake_fd, 1);
}

static enum error_code open_folders(struct unit *self, struct error *error)
{
    char artifacts[PATH_TEXT_BYTES], data[PATH_TEXT_BYTES];
    path_join(artifacts, self->owner.settings->state_dir, "artifacts");
    path_join(self->folder, artifacts, self->name);
    path_join(self->versions, self->folder, "versions");
    path_join(self->archives, self->folder, "archives");
    path_join(self->seals, self->folder, "seals");
    path_join(self->journal_path, self->folder, "journal");
    path_join(data, self->folder, DATA);
    const bool known = disk_exists(self->folder);
    if (disk_folder_make(artifacts, error) == ERROR_OK && disk_folder_make(self->folder, error) == ERROR_OK &&
        disk_folder_make(self->versions, error) == ERROR_OK && disk_folder_make(data, error) == ERROR_OK &&
        disk_folder_make(self->archives, error) == ERROR_OK &&
        disk_folder_make(self->seals, error) == ERROR_OK)
        return ERROR_OK;
    if (!known)
        return error->code;
    log_error("unit", "its folder isn't whole", "artifact=%s why=\"%s\"", self->name, error->message);
    return ERROR_OK; /* what runs there has to be looked after */
}

enum error_code unit_open(const struct unit_owner *owner, const char *name, struct unit **out,
                          struct error *error)
{
    struct unit *self = memory_zero(1, sizeof *self);
    struct error fault = {0};
    self->owner = *owner;
    snprintf(self->name, sizeof self->name, "%s", name);
    snprintf(self->report.name, sizeof self->report.name, "%s", name);
    if (open_folders(self, error) != ERROR_OK) {
        free(self);
        return error->code;
    }
    keepers_init(&self->keepers, self->folder);
    self->opened_ms = clock_monotonic_ms();
    self->unswept = true;
    self->recorded = journal_read(self->journal_path, &self->journal, &fault) == ERROR_OK;
    if (!self->recorded)
        rebuild_journal(self, &fault);
    arena_init(&self->arena, ARTIFACT_MEMORY);
    pthread_mutex_init(&self->lock, NULL);
    pthread_cond_init(&self->wake, NULL);
    self->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    unit_publish(self, UNIT_RESTING);
    restart_recall(self);
    const int failed = pthread_create(&self->thread, NULL, run, self);
    CHECK(failed == 0, "no thread for %s: %s", name, strerror(failed));
    *out = self;
    return ERROR_OK;
}

void unit_stop(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    self->stopping = true;
    wake_thread(self);
    pthread_mutex_unlock(&self->lock);
}

void unit_join(struct unit *self)
{
    pthread_join(self->thread, NULL);
}

void unit_free(struct unit *self)
{
    if (self->wake_fd >= 0)
        close(self->wake_fd);
    pthread_cond_destroy(&self->wake);
    pthread_mutex_destroy(&self->lock);
    arena_done(&self->arena);
    free(self);
}

bool unit_is_unused(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const struct unit_report *report = &self->report;
    const bool has_offer = self->wanted[WISH_HERE].name[0] || self->wanted[WISH_CONTROL_PLANE].name[0],
               has_version = report->now.version[0] || report->kept[0].version[0];
    const bool unused = !has_offer && !has_version && report->doing == UNIT_RESTING;
    pthread_mutex_unlock(&self->lock);
    return unused && keeper_pid(self->keepers.worker) == 0 && !may_have_download(self);
}

static void remove_all_but_data(void *context, const char *name)
{
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    path_join(path, context, name);
    if (strcmp(name, DATA) != 0 && disk_remove(path, &error) != ERROR_OK)
        log_warn("unit", "it can't be forgotten", "why=\"%s\"", error.message);
}

void unit_forget(struct unit *self)
{
    char data[PATH_TEXT_BYTES];
    struct error error = {0};
    unit_stop(self);
    unit_join(self);
    path_join(data, self->folder, DATA);
    if (self->recorded && !self->journal.offer_id[0] &&
        disk_list(self->folder, remove_all_but_data, self->folder, &error) == ERROR_OK &&
        rmdir(data) == 0) /* it was empty */
        (void)rmdir(self->folder);
    unit_free(self);
}

void unit_want(struct unit *self, const struct offer *offer, bool held)
{
    pthread_mutex_lock(&self->lock);
    self->heard = self->heard || !held;
    struct offer *wanted = &self->wanted[WISH_CONTROL_PLANE];
    self->held = held;
    if (!held)
        self->heard_ms = clock_monotonic_ms();
    if (offer && strcmp(offer->offer_id, self->report.offer_id) != 0)
        *wanted = *offer;
    else if (offer || !held)
        *wanted = (struct offer){0};
    wake_thread(self);
    pthread_mutex_unlock(&self->lock);
}

void unit_order_restart(struct unit *self, const struct restart_order *order)
{
    pthread_mutex_lock(&self->lock);
    self->ordered = order ? *order : (struct restart_order){0};
    pthread_mutex_unlock(&self->lock);
}

enum error_code unit_command(struct unit *self, const struct offer *offer, struct error *error)
{
    enum error_code code = ERROR_OK;
    pthread_mutex_lock(&self->lock);
    struct offer *wanted = &self->wanted[WISH_HERE];
    if (wanted->name[0])
        code = error_set(error, ERROR_BUSY, "%s is being brought to %s; wait for that, see `edgectl status`",
                         self->name, wanted->release.version);
    else
        *wanted = *offer;
    wake_thread(self);
    pthread_mutex_unlock(&self->lock);
    return code;
}

void unit_ask_room(struct unit *self, enum room kind)
{
    pthread_mutex_lock(&self->lock);
    self->room_bytes = 0;
    self->room_asked = self->report.doing == UNIT_RESTING ? kind : ROOM_NONE;
    self->room_until_ms = clock_monotonic_ms() + ROOM_MS;
    wake_thread(self);
    pthread_mutex_unlock(&self->lock);
}

uint64_t unit_take_room(struct unit *self)
{
    bool is_early = true;
    pthread_mutex_lock(&self->lock);
    while (self->room_asked != ROOM_NONE && is_early)
        is_early = clock_wait(&self->wake, &self->lock, self->room_until_ms);
    self->room_asked = ROOM_NONE;
    const uint64_t bytes = self->room_bytes;
    pthread_mutex_unlock(&self->lock);
    return bytes;
}

void unit_repair(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    self->repairs_asked++;
    wake_thread(self);
    pthread_mutex_unlock(&self->lock);
}

bool unit_report(struct unit *self, struct unit_report *out)
{
    pthread_mutex_lock(&self->lock);
    const bool looked = self->looked;
    *out = self->report;
    out->commanded = self->wanted[WISH_HERE].name[0] != '\0';
    const struct offer *offered = &self->wanted[WISH_CONTROL_PLANE];
    const bool is_restarting = out->restart.order.id[0] && out->restart.step == RESTART_BEGUN;
    const bool is_open =
        offered->name[0] && strcmp(offered->offer_id, out->offer_id) != 0; /* not dealt with */
    out->offered = (out->doing != UNIT_RESTING && !is_restarting) || (is_open && !is_waiting(self, offered));
    if (is_waiting(self, offered))
        memcpy(out->waiting_version, offered->release.version, sizeof out->waiting_version);
    out->repairing = self->repairs_asked != self->repairs_done;
    pthread_mutex_unlock(&self->lock);
    return looked;
}
