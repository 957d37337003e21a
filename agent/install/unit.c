#include "agent/install/unit.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "agent/confine/shared.h"
#include "agent/flags/flags.h"
#include "agent/install/masking.h"
#include "agent/install/unit_internal.h"
#include "agent/launch/launched.h"
#include "agent/retired/retired.h"
#include "agent/worker/given.h"
#include "base/amount.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"

#define DATA "data"

/* --- what both sides read --- */

static json_t *list_readers(const struct unit_report *report)
{
    json_t *readers = json_array();
    for (size_t i = 0; i < AGENT_READERS_MAX && report->named[i][0]; i++)
        (void)json_array_append_new(readers, json_string(report->named[i]));
    return readers;
}

/** Files can leave their readers stuck, as a flag can (core/stuck_reader.h). */
static void follow_switch(struct unit *self)
{
    const struct unit_report *before = &self->report, *after = &self->core.report;
    if (after->is_switching && !before->is_switching)
        self->switch_ms = clock_monotonic_ms();
    if (strcmp(before->now.sha256, after->now.sha256) == 0)
        return;
    if (before->files && (self->core.journal.goes_back || self->core.journal.is_rollback))
        edge_flags_note_withdrawn_files(self->owner.flags, list_readers(before),
                                        (struct flag_exposure){self->arrived_ms, clock_monotonic_ms()});
    self->arrived_ms = self->switch_ms;
}

/** The flags come first: they must be right for a version before it starts, or is reported. */
void unit_publish(struct unit *self)
{
    struct unit_core *core = &self->core;
    const struct offer *dealt = self->action.dealt;
    edge_flags_note_versions(self->owner.flags, self->name, core->report.now.version,
                             core->report.next_version);
    follow_switch(self);
    if (dealt && dealt->archive[0])
        (void)unlink(dealt->archive); /* it was refused before it was taken over */
    pthread_mutex_lock(&self->lock);
    self->report = core->report;
    if (dealt)
        wishes_drop(&self->wishes, dealt);
    spares_publish(self);
    pthread_mutex_unlock(&self->lock);
    self->action.dealt = NULL;
    if (core->has_news)
        self->owner.changed(self->owner.context);
    core->has_news = false;
}

bool unit_record(struct unit *self)
{
    struct error error = {0};
    self->core.is_recorded = journal_write(self->journal_path, &self->core.journal, &error) == ERROR_OK;
    self->owes_journal = !self->core.is_recorded;
    if (self->core.is_recorded)
        return true;
    log_error("unit", "the journal can't be written", "artifact=%s why=\"%s\"", self->name, error.message);
    return false;
}

void unit_amend(struct unit *self)
{
    if (self->core.state == STATE_STALLED_REFUSING) /* that state writes it, and reports nothing before */
        return;
    (void)unit_record(self);
    unit_note_journal(&self->core, self->core.report.doing);
    unit_publish(self);
}

bool unit_may_continue(void *context)
{
    struct unit *self = context;
    spares_give(self);
    if (one_offs_tend(self))
        unit_publish(self);
    const uint64_t now_ms = clock_monotonic_ms();
    pthread_mutex_lock(&self->lock);
    const bool continues = !unit_must_cancel(&self->core, &self->wishes);
    pthread_mutex_unlock(&self->lock);
    if (continues && self->action.keeps_watch && now_ms >= self->look_at_ms &&
        unit_may_look(&self->core, now_ms)) {
        struct unit_event look = {.now_ms = now_ms};
        look_at_version(self, &look);
        masking_clean_look(self, &look);
        unit_note_look(&self->core, &look);
        unit_publish(self);
        drift_look(self);
        const uint64_t ended_ms =
            clock_monotonic_ms(); /* looks at a hung worker must leave time for its fix */
        self->look_at_ms = ended_ms + amount_max(UNIT_LOOK_MS, ended_ms - now_ms);
    }
    return continues;
}

bool unit_is_canary(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const bool found = self->wishes.is_canary;
    pthread_mutex_unlock(&self->lock);
    return found;
}

struct keepers *unit_spare(struct unit *self)
{
    return &self->sides[!self->core.journal.is_second];
}

/* --- the thread --- */

static void write_journal(struct unit *self, struct unit_event *result)
{
    struct journal there;
    struct error error = {0};
    if (unit_record(self))
        return;
    const enum error_code code = journal_read(self->journal_path, &there, &error);
    result->may_be_switching = code == ERROR_OK ? there.step == STEP_SWITCHING : code == ERROR_IO;
    result->error.code = ERROR_IO;
}

/** An outcome is reported even if the disk can't take it. The next agent must neither accept a refused offer, nor resume a switch
 * that is over, which would start a stopped worker. */
static void catch_up_journal(struct unit *self)
{
    struct unit_core *core = &self->core;
    struct error logged_before = {0};
    if (!core->is_recorded && (core->journal.failed || self->owes_journal) &&
        core->journal.step == STEP_RESTING)
        core->is_recorded = journal_write(self->journal_path, &core->journal, &logged_before) == ERROR_OK;
}

static void rest(struct unit *self, struct unit_event *result)
{
    (void)result;
    drift_look(self);
    spares_look_ahead(self);
    catch_up_journal(self);
    if (self->core.state == STATE_AWAY)
        self->opened_ms = clock_monotonic_ms(); /* `start_after` applies as after a boot */
    else
        compare_after_switch(self);
    const uint64_t pause_ms = self->action.is_idle ? rest_until_due(self) : UNIT_LOOK_MS;
    pthread_mutex_lock(&self->lock);
    if (pause_ms > 0 && !self->spares.asked.sha256[0] && !unit_has_work(&self->core, &self->wishes))
        (void)clock_wait(&self->wake, &self->lock, clock_monotonic_ms() + pause_ms);
    pthread_mutex_unlock(&self->lock);
}

static void check_version(struct unit *self, struct unit_event *result)
{
    prepare_check(self, result);
    if (result->error.code == ERROR_OK)
        compare_before_switch(self, result);
}

static action_fn *const actions[UNIT_ACTION_COUNT] = {
    [ACTION_REST] = rest,
    [ACTION_LOOK] = look_at_version,
    [ACTION_WRITE_JOURNAL] = write_journal,
    [ACTION_WRITE_RESTART] = restart_file_write,
    [ACTION_WRITE_SETTINGS] = revision_write,
    [ACTION_SWEEP] = prepare_sweep,
    [ACTION_FETCH] = prepare_fetch,
    [ACTION_PREFETCH] = prefetch_version,
    [ACTION_CHECK] = check_version,
    [ACTION_HOLD] = activate_ask_hold,
    [ACTION_HOOK] = activate_run_hook,
    [ACTION_LOAD] = activate_read,
    [ACTION_CLAIM] = activate_claim,
    [ACTION_STOP] = activate_stop,
    [ACTION_LINK] = activate_link,
    [ACTION_READ_LINK] = activate_read_link,
    [ACTION_START] = look_at_start,
    [ACTION_COMPARE] = compare_sides,
};

static bool is_needed_by(const struct unit *self, const char *name)
{
    char folder[PATH_TEXT_BYTES];
    struct artifact other = {0};
    struct error error = {0};
    bool is_needed = false;
    SCOPED_ARENA(arena, ARTIFACT_MEMORY);
    (void)text_print(folder, sizeof folder, "%s/artifacts/%s/current", self->owner.settings->state_dir, name);
    if (artifact_read(folder, &arena, &other, &error) == ERROR_OK)
        for (size_t i = 0; i < other.worker.start_after_count; i++)
            is_needed |= strcmp(other.worker.start_after[i], self->name) == 0;
    return is_needed;
}

static bool must_stop_later(const struct unit *self, uint64_t now_ms)
{
    struct unit_absence all[AGENT_ARTIFACTS_MAX];
    const uint32_t count = self->owner.list_absences(self->owner.context, self->name, all);
    for (const struct unit_absence *other = all; other < all + count; other++)
        if (strcmp(other->name, self->name) != 0 && other->absence != ABSENCE_OUT && !other->stays &&
            leave_awaits_neighbour(&self->core, other->absence, is_needed_by(self, other->name), now_ms))
            return true;
    return false;
}

static bool must_start_later(const struct unit *self)
{
    const struct artifact_worker *worker = &self->artifact.worker;
    struct unit_absence all[AGENT_ARTIFACTS_MAX];
    const uint32_t count = self->owner.list_absences(self->owner.context, self->name, all);
    bool waits = false;
    for (const struct unit_absence *other = all; other < all + count; other++) {
        waits |= other->changes_my_files && worker->command_count > 0;
        for (size_t i = 0; i < worker->start_after_count; i++)
            waits |= other->is_starting && strcmp(worker->start_after[i], other->name) == 0;
    }
    return waits;
}

/** The core works on a copy of the wishes, so that no lock is held while it logs. */
static void take_step(struct unit *self, struct unit_event *event, struct unit_wishes *wishes)
{
    const struct edge_settings *settings = self->owner.settings;
    (void)one_offs_tend(self);
    pthread_mutex_lock(&self->lock);
    *wishes = self->wishes;
    pthread_mutex_unlock(&self->lock);
    event->wishes = wishes;
    event->now_ms = clock_monotonic_ms();
    event->wall_ms = clock_utc_ms();
    event->lost_ms = *self->owner.lost_ms;
    event->has_staged_flags = (self->core.journal.on_trial || self->core.revisions.on_trial) &&
                              edge_flags_were_staged_since(self->owner.flags, self->core.up_ms);
    if (self->core.stuck_reader.failed_ms != 0) {
        const struct flag_exposure exposure = edge_flags_find_withdrawn(self->owner.flags, self->name);
        event->flag_staged_ms = exposure.from_ms;
        event->flag_withdrawn_ms = exposure.until_ms;
    }
    if (wishes->offer.name[0] || wishes->restart.id[0]) {
        struct hours_time opens = hours_time_at(event->wall_ms);
        event->is_window_closed = hold_waits_for_window(settings->window, settings->window_count, &opens);
        event->window_opens_minute = opens.minute;
    }
    event->awaits_neighbour =
        self->core.state == STATE_WATCHING && self->core.lease.granted_ms != 0 &&
        self->owner.awaits_neighbour(self->owner.context, self->name, &self->core.lease);
    if (self->core.state == STATE_LEAVE_WAITING)
        event->awaits_neighbour = must_stop_later(self, event->now_ms);
    if (self->core.state == STATE_AWAY && wishes->leave == LEAVE_NONE)
        event->awaits_neighbour = must_start_later(self);
    (void)keepers_glance(unit_spare(self), &event->spare);
    self->action = unit_step(&self->core, event);
    self->keepers = &self->sides[self->action.is_second];
    (void)one_offs_tend(self); /* the step may have begun a rollback */
    unit_publish(self);
}

static void *run(void *context)
{
    struct unit *self = context;
    struct unit_event event = {0};
    struct unit_wishes wishes;
    for (size_t i = 0; i < ARTIFACT_SIDES; i++)
        (void)keepers_end_check(&self->sides[i]); /* of an agent that was killed */
    retired_convert_syntax(self->folder, self->name, &self->core.journal);
    for (;;) {
        take_step(self, &event, &wishes);
        if (self->action.kind == ACTION_EXIT) {
            catch_up_journal(self);
            return NULL;
        }
        for (uint64_t slept_ms = 0; slept_ms < self->action.delay_ms && unit_may_continue(self);
             slept_ms += UNIT_POLL_MS)
            clock_sleep(UNIT_POLL_MS);
        event = (struct unit_event){0};
        if (self->action.kind != ACTION_PAUSE)
            actions[self->action.kind](self, &event);
        if (self->action.kind == ACTION_REST)
            spares_give(self);
        masking_clean_event(self, &event);
    }
}

/* --- from any thread --- */

void unit_wake(struct unit *self)
{
    pthread_cond_broadcast(&self->wake);
    (void)eventfd_write(self->wake_fd, 1);
}

enum error_code unit_make_folders(const struct unit *self, struct error *error)
{
    const char *state_dir = self->owner.settings->state_dir;
    char artifacts[PATH_TEXT_BYTES], data[PATH_TEXT_BYTES];
    path_join(artifacts, state_dir, "artifacts");
    path_join(data, self->folder, DATA);
    const bool are_made =
        disk_folder_make(artifacts, error) == ERROR_OK && disk_folder_make(self->folder, error) == ERROR_OK &&
        shared_make_versions(state_dir, self->name, self->versions, error) == ERROR_OK &&
        disk_folder_make(data, error) == ERROR_OK && disk_folder_make(self->archives, error) == ERROR_OK &&
        disk_folder_make(self->seals, error) == ERROR_OK;
    return are_made ? ERROR_OK : error->code;
}

static enum error_code open_folders(struct unit *self, struct error *error)
{
    char artifacts[PATH_TEXT_BYTES];
    path_join(artifacts, self->owner.settings->state_dir, "artifacts");
    path_join(self->folder, artifacts, self->name);
    path_join(self->versions, self->folder, "versions");
    path_join(self->archives, self->folder, "archives");
    path_join(self->seals, self->folder, "seals");
    path_join(self->journal_path, self->folder, "journal");
    const bool known = disk_exists(self->folder);
    if (unit_make_folders(self, error) == ERROR_OK)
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
    if (open_folders(self, error) != ERROR_OK) {
        free(self);
        return error->code;
    }
    stopped_recall(self);
    keepers_init(&self->sides[0], self->folder, false);
    keepers_init(&self->sides[1], self->folder, true);
    self->opened_ms = clock_monotonic_ms();
    self->core.settings = owner->settings;
    self->core.is_recorded = journal_read(self->journal_path, &self->core.journal, &fault) == ERROR_OK;
    if (!self->core.is_recorded)
        rebuild_journal(self, &fault);
    self->keepers = &self->sides[self->core.journal.is_second];
    if (launched_owns(name))
        own_copy_record_installed(self);
    arena_init(&self->arena, ARTIFACT_MEMORY);
    pthread_mutex_init(&self->lock, NULL);
    pthread_cond_init(&self->wake, NULL);
    self->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    restart_file_read(self);
    bytes_init(&self->given, 0);
    revision_recall(self);
    unit_core_start(&self->core, name);
    one_offs_recall(self);
    unit_publish(self);
    room_add_unit(owner->room, self);
    const int failed = pthread_create(&self->thread, NULL, run, self);
    CHECK(failed == 0, "no thread for %s: %s", name, strerror(failed));
    *out = self;
    return ERROR_OK;
}

void unit_stop(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    self->wishes.is_stopping = true;
    unit_wake(self);
    pthread_mutex_unlock(&self->lock);
}

void unit_join(struct unit *self)
{
    pthread_join(self->thread, NULL);
}

void unit_free(struct unit *self)
{
    room_remove_unit(self->owner.room, self);
    if (self->wake_fd >= 0)
        close(self->wake_fd);
    pthread_cond_destroy(&self->wake);
    pthread_mutex_destroy(&self->lock);
    compare_forget(self);
    bytes_forget(&self->given);
    arena_done(&self->arena);
    free(self);
}

bool unit_is_unused(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    const struct unit_report *report = &self->report;
    const bool has_offer = wishes_first(&self->wishes) != NULL,
               has_version = report->now.version[0] || report->kept[0].version[0] || report->is_drained;
    const bool unused = !has_offer && !has_version && report->doing == UNIT_RESTING &&
                        !one_off_is_open(report->one_off.state);
    pthread_mutex_unlock(&self->lock);
    return unused && keeper_pid(self->sides[0].worker) == 0 && keeper_pid(self->sides[1].worker) == 0 &&
           !prepare_may_have_download(self);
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
    if (self->core.is_recorded && !self->core.journal.offer_id[0] &&
        disk_list(self->folder, remove_all_but_data, self->folder, &error) == ERROR_OK &&
        rmdir(data) == 0) /* it was empty */
        (void)rmdir(self->folder);
    if (!disk_exists(self->sides[0].worker) && !disk_exists(self->sides[0].check)) /* they have the logs */
        given_forget(self->folder);
    shared_forget_versions(self->owner.settings->state_dir, self->name, self->versions);
    unit_free(self);
}

void unit_want(struct unit *self, const struct offer *offer, bool held)
{
    pthread_mutex_lock(&self->lock);
    wishes_take_answer(&self->wishes, offer, held, self->report.offer_id, clock_monotonic_ms());
    unit_wake(self);
    pthread_mutex_unlock(&self->lock);
}

void unit_order_restart(struct unit *self, const struct restart_order *order, const struct revision *revision)
{
    pthread_mutex_lock(&self->lock);
    revision_keep_given(self, revision);
    self->wishes.restart = order ? *order : (struct restart_order){0};
    pthread_mutex_unlock(&self->lock);
}

void unit_order_one_off(struct unit *self, const struct one_off_order *orders, size_t count)
{
    pthread_mutex_lock(&self->lock);
    one_off_take_answer(&self->wishes.one_off, self->name, orders, count);
    pthread_mutex_unlock(&self->lock);
}

void unit_note_canary(struct unit *self, bool is_canary, bool is_settings_canary)
{
    pthread_mutex_lock(&self->lock);
    self->wishes.is_canary = is_canary;
    self->wishes.is_settings_canary = is_settings_canary;
    pthread_mutex_unlock(&self->lock);
}

void unit_bar_way_back(struct unit *self, bool is_barred)
{
    pthread_mutex_lock(&self->lock);
    self->wishes.has_no_way_back = is_barred;
    pthread_mutex_unlock(&self->lock);
}

void unit_leave(struct unit *self, enum leave_wish leave)
{
    pthread_mutex_lock(&self->lock);
    wishes_set_leave(&self->wishes, leave, self->wishes.stop);
    unit_wake(self);
    pthread_mutex_unlock(&self->lock);
}

enum error_code unit_command(struct unit *self, const struct offer *offer, struct error *error)
{
    enum error_code code = ERROR_OK;
    pthread_mutex_lock(&self->lock);
    struct offer *wanted = &self->wishes.command;
    if (self->wishes.stop != LEAVE_NONE)
        code =
            error_set(error, ERROR_CONFLICT,
                      "%s is stopped; end that with: autonomy start %s --host %s. Without a cluster, remove "
                      "%s/stopped and restart the agent",
                      self->name, self->name, self->owner.settings->name, self->folder);
    else if (wanted->name[0])
        code = error_set(error, ERROR_BUSY, "%s is being brought to %s; wait for that, see `edgectl status`",
                         self->name, wanted->release.version);
    else
        *wanted = *offer;
    unit_wake(self);
    pthread_mutex_unlock(&self->lock);
    return code;
}

void unit_repair(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    self->repairs_asked++;
    unit_wake(self);
    pthread_mutex_unlock(&self->lock);
}

bool unit_report(struct unit *self, struct unit_report *out)
{
    pthread_mutex_lock(&self->lock);
    *out = self->report;
    report_add_wishes(out, &self->wishes);
    out->repairing = self->repairs_asked != self->repairs_done;
    pthread_mutex_unlock(&self->lock);
    return out->was_looked_at ||
           (out->is_switching && launched_owns(self->name)); /* that switch awaits the first sync */
}
