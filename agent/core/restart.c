#include "agent/core/restart.h"

#include "agent/core/older/older.h"
#include "agent/core/steps.h"

const char *const restart_step_names[RESTART_STEP_COUNT] = {"begun", "restarted", "failed", "skipped"};

bool restart_is_ordered(const struct unit_core *self, const struct unit_wishes *wishes)
{
    return wishes->restart.id[0] && strcmp(wishes->restart.id, self->restart.record.order.id) != 0;
}

bool restart_is_corrected(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const char *revision = wishes->restart.revision;
    return revision_has_turn(self) && restart_is_ordered(self, wishes) && revision[0] &&
           !revisions_are_same(revision, self->revisions.current);
}

bool restart_is_open(const struct restart_record *record)
{
    return record->order.id[0] && record->step == RESTART_BEGUN;
}

bool restart_has_other_version(const struct unit_core *self)
{
    return strcmp(self->restart.record.sha256, self->journal.now.sha256) != 0;
}

static bool has_own_worker(const struct unit_core *self)
{
    return self->loaded.has_worker && !self->loaded.is_external;
}

/* --- the end of an order --- */

enum unit_state restart_end(struct unit_core *self, enum restart_step step, const char *detail)
{
    struct restart_record *record = &self->restart.record;
    record->step = step;
    SET_TEXT(record->detail, "%s", detail);
    utf8_mend(record->detail);
    return STATE_RESTART_ENDING;
}

enum unit_state restart_fail(struct unit_core *self, const char *detail)
{
    return revision_return(self, detail) ? STATE_RESTART_RETURNING
                                         : restart_end(self, RESTART_FAILED, detail);
}

static bool is_returning(const struct unit_core *self)
{
    return revision_has_turn(self) && self->revisions.failure[0];
}

/** A worker that was down before and after says nothing about the settings, and must not keep them from other hosts. Nor does one that
 * still serves, on a host where no new one starts.
 * @param trouble  of the return; NULL: none */
static enum unit_state end_return(struct unit_core *self, const char *trouble)
{
    char detail[DETAIL_BYTES + RESTART_DETAIL_BYTES];
    SET_TEXT(detail, "%s%s",
             trouble != NULL ? "it doesn't run with its earlier settings either. With the new ones, " : "",
             self->revisions.failure);
    if (trouble != NULL)
        log_error("unit", "the return has failed too", "artifact=%s why=\"%s\"", self->report.name, trouble);
    const bool says_nothing = trouble != NULL && (self->revisions.was_down || self->sides.was_beside);
    return restart_end(self, says_nothing ? RESTART_SKIPPED : RESTART_FAILED, detail);
}

enum unit_state after_restart_returning(struct unit_core *self, const struct unit_event *event)
{
    char detail[ERROR_MESSAGE_BYTES + 64];
    if (!restart_is_open(&self->restart.record))
        return revision_follow_move(self, event);
    SET_TEXT(detail, "it has failed with the new settings, and can't take them back: %s",
             event->error.message);
    if (!is_returning(self))
        return restart_end(self, RESTART_FAILED, detail);
    return older_spares_worker(self) ? end_return(self, NULL) : restart_begin(self, event);
}

/** An end that the disk doesn't take is found again after a crash: the worker is watched once more. */
enum unit_state after_restart_ending(struct unit_core *self, const struct unit_event *event)
{
    const struct restart_record *record = &self->restart.record;
    if (has_failed(event))
        log_error("unit", "the end of a restart can't be written", "artifact=%s why=\"%s\"",
                  self->report.name, event->error.message);
    log_info("unit", "a restart has ended", "artifact=%s restart=%s outcome=%s why=\"%s\"", self->report.name,
             record->order.id, restart_step_names[record->step], record->detail);
    return watch_begin(self, event);
}

void restart_note_report(struct unit_core *self)
{
    const struct restart_record *record = &self->restart.record, *told = &self->report.restart;
    if (record->step == told->step && strcmp(record->order.id, told->order.id) == 0)
        return;
    self->report.restart = *record;
    self->has_news = true;
}

/* --- its beginning --- */

static void take_order(struct unit_core *self)
{
    self->restart = (struct restart){
        .record = {.order = self->restart.asked, .worker_ms = self->report.worker.started_ms}};
    self->restart.record.order.awaits_rate &= self->report.sample.counted.requests > 0;
    SET_TEXT(self->restart.record.sha256, "%s", self->journal.now.sha256);
    hold_end(self);
}

static enum unit_state follow_hold(struct unit_core *self, const struct unit_event *event,
                                   enum hold_verdict verdict)
{
    if (verdict != HOLD_IS_OVER)
        return verdict == HOLD_MUST_ASK ? STATE_RESTART_ASKING : watch_begin(self, event);
    return lease_begin(self, event);
}

enum unit_state restart_take_turn(struct unit_core *self, const struct unit_event *event)
{
    const bool has_settings = revision_plan_turn(self, event->wishes);
    take_order(self);
    return has_settings ? STATE_RESTART_PREPARING : STATE_RESTART_BEGINNING;
}

enum unit_state restart_follow(struct unit_core *self, const struct unit_event *event)
{
    self->restart.asked = event->wishes->restart;
    if (!core_is_wanted(self, event->wishes))
        return watch_begin(self, event);
    if (self->loaded.is_readable && !has_own_worker(self)) {
        take_order(self);
        return restart_end(self, RESTART_SKIPPED, "it has no worker");
    }
    if (self->restart.asked.is_urgent)
        return follow_hold(self, event, HOLD_IS_OVER);
    const bool may_be_repair = self->restart.asked.revision[0] && self->report.failing == FAILS_NEARLY_ALL &&
                               !self->journal.is_canary;
    if (!self->journal.on_trial || may_be_repair)
        return follow_hold(self, event, hold_judge(self, event));
    (void)hold_wait(self, HOLD_TRIAL, "its version is new, and has yet to run for limits.crash_seconds",
                    event->now_ms);
    return watch_begin(self, event);
}

enum unit_state after_restart_asking(struct unit_core *self, const struct unit_event *event)
{
    return follow_hold(self, event, hold_take_answer(self, event));
}

static enum unit_state fail_untouched(struct unit_core *self, const struct unit_event *event)
{
    char reason[RESTART_DETAIL_BYTES];
    SET_TEXT(reason, "nothing was touched: %s", event->error.message);
    return restart_end(self, RESTART_FAILED, reason);
}

enum unit_state after_restart_preparing(struct unit_core *self, const struct unit_event *event)
{
    return has_failed(event) ? fail_untouched(self, event) : STATE_RESTART_BEGINNING;
}

enum unit_state after_restart_beginning(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        return fail_untouched(self, event);
    log_info("unit", "a restart begins", "artifact=%s restart=%s", self->report.name,
             self->restart.record.order.id);
    self->report.restart = self->restart.record;
    return restart_begin(self, event);
}

/* --- the worker, for an order or for a command on this host --- */

enum unit_state restart_begin(struct unit_core *self, const struct unit_event *event)
{
    (void)event;
    unit_note_journal(self, UNIT_SWITCHING);
    return STATE_RESTART_LOADING;
}

/** @param reason  NULL: the worker is up */
static enum unit_state finish_restart(struct unit_core *self, const struct unit_event *event,
                                      const char *reason)
{
    char detail[DETAIL_BYTES];
    if (reason == NULL && self->journal.is_beside)
        sides_flip(self, &self->journal.now);
    self->journal.is_beside = self->sides.is_reusing = false;
    if (event->wishes->is_stopping)
        return STATE_EXITED;
    report_describe(detail, reason ? reason : "", event->output);
    if (self->is_offer_dealt) { /* it was a command */
        report_outcome(self, "", reason ? detail : NULL);
        return watch_begin(self, event);
    }
    if (reason == NULL && revision_needs_watch(&self->revisions))
        self->up_ms = event->now_ms;
    if (!restart_is_open(&self->restart.record)) /* a stuck reader's health tells the result */
        return self->revisions.owes_restart && self->interrupts == 0
                   ? revision_take_start(self, event, reason == NULL)
                   : watch_begin(self, event);
    self->restart.watched_ms = event->now_ms;
    self->restart.is_up = reason == NULL;
    if (is_returning(self))
        return end_return(self, reason);
    if (reason == NULL && revision_has_turn(self) && self->revisions.is_pending)
        return restart_end(self, RESTART_FAILED,
                           "the new settings can't be written, so it has kept the old ones");
    const bool is_overruled = self->state == STATE_RESTART_STARTING && self->interrupts != 0 &&
                              !older_gave_order(&self->restart.record.order);
    return reason && !is_overruled ? restart_fail(self, detail) : watch_begin(self, event);
}

/** Only a way back to other settings. A plain restart needs a fresh worker. */
static bool is_held_by_spare(const struct unit_core *self)
{
    const struct revisions *own = &self->revisions;
    const char *coming = revision_has_turn(self) && own->is_pending ? own->next : own->current;
    return !revisions_are_same(coming, self->report.worker.revision) &&
           sides_hold(self, &self->journal.now, coming);
}

static enum unit_state start_worker(struct unit_core *self)
{
    log_info("unit", "the worker is restarted", "artifact=%s version=%s", self->report.name,
             self->journal.now.version);
    return revision_swap(self) ? STATE_RESTART_SWAPPING : STATE_RESTART_STARTING;
}

/** A worker that couldn't be started again isn't stopped. */
enum unit_state after_restart_loading(struct unit_core *self, const struct unit_event *event)
{
    struct unit_report *report = &self->report;
    char reason[ERROR_MESSAGE_BYTES];
    if (has_failed(event) || !has_own_worker(self)) {
        SET_TEXT(reason, "%s %s has no worker", report->name, self->journal.now.version);
        return finish_restart(self, event, has_failed(event) ? event->error.message : reason);
    }
    const struct restart_order *order = &event->wishes->restart;
    self->drain_must_pass = report->well && report->failing != FAILS_NEARLY_ALL && !self->is_offer_dealt &&
                            !is_returning(self) && !self->revisions.owes_restart && !order->is_urgent &&
                            !order->despite_drain;
    const bool may_have_users = report->well || sides_may_have_users(self, event->now_ms) ||
                                (is_returning(self) && self->sides.was_beside);
    undrain_forget_failures(self);
    sides_choose(self, event, may_have_users, is_held_by_spare(self));
    report->well = false; /* also beside: nobody looks at the old worker meanwhile */
    report->worker = (struct keeper_status){0};
    SET_TEXT(report->why, "it is being restarted");
    self->has_news = true;
    if (self->journal.is_beside)
        return self->sides.is_reusing ? start_worker(self) : STATE_RESTART_STOPPING;
    return drain_begin(self, event) ? STATE_RESTART_NOTING_DRAIN : STATE_RESTART_STOPPING;
}

enum unit_state after_restart_noting_drain(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event) && self->drain_must_pass)
        return finish_restart(self, event, "nothing was touched: the journal can't be written");
    drain_log_failure(self, event);
    return has_failed(event) ? STATE_RESTART_STOPPING : STATE_RESTART_DRAINING;
}

enum unit_state after_restart_draining(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event) && (self->drain_must_pass || self->interrupts != 0))
        return finish_restart(self, event, event->error.message);
    drain_log_failure(self, event);
    return STATE_RESTART_STOPPING;
}

enum unit_state after_restart_stopping(struct unit_core *self, const struct unit_event *event)
{
    return has_failed(event) ? finish_restart(self, event, event->error.message) : start_worker(self);
}

/** The worker starts with what is on disk. */
enum unit_state after_restart_swapping(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        log_error("unit", "settings can't be written", "artifact=%s why=\"%s\"", self->report.name,
                  event->error.message);
    return STATE_RESTART_STARTING;
}

enum unit_state after_restart_starting(struct unit_core *self, const struct unit_event *event)
{
    char why[KEEPER_REASON_BYTES] = "", reason[ERROR_MESSAGE_BYTES];
    if (sides_find_it_stale(self, event))
        return STATE_RESTART_STOPPING;
    const enum start_verdict verdict = switch_judge_start(self, event, why);
    if (verdict == START_PENDING)
        return STATE_RESTART_STARTING;
    SET_TEXT(reason, "version %.100s failed to restart: %s", self->journal.now.version, why);
    return finish_restart(self, event, verdict == START_UP ? NULL : reason);
}

/* --- between the steps of an order --- */

static enum unit_state watch_reader(struct unit_core *self, const struct unit_event *event)
{
    if (!stuck_reader_needs_restart(&self->stuck_reader, event, self->settings->name))
        return STATE_RESTING;
    log_warn("unit", "the worker is still unhealthy after a change of flags or files was taken back",
             "artifact=%s why=\"%s\"", self->report.name, self->report.why);
    return restart_begin(self, event);
}

/** An agent's crash or another version may have interrupted the order. The settings stay, since neither says anything about them. */
static enum unit_state continue_order(struct unit_core *self, const struct unit_event *event)
{
    const struct restart *restart = &self->restart;
    const struct unit_report *report = &self->report;
    const bool is_pending = revision_has_turn(self) && self->revisions.is_pending;
    if (restart_has_other_version(self) && (is_pending || !report->well))
        return restart_end(self, RESTART_FAILED, "it got another version during the restart");

    if (restart->is_up || restart_has_other_version(self))
        return report->lease == 0 ? restart_end(self, RESTART_DONE, "") : STATE_RESTING;
    if (core_has_offer_to_begin(self, event->wishes) || restart_is_corrected(self, event->wishes))
        return STATE_RESTING;
    if (is_pending ||
        (restart->record.worker_ms != 0 && restart->record.worker_ms == report->worker.started_ms))
        return restart_begin(self, event);
    unit_note_journal(self, UNIT_SWITCHING);
    return STATE_RESTART_STARTING;
}

enum unit_state restart_watch(struct unit_core *self, const struct unit_event *event)
{
    const struct restart_record *record = &self->restart.record;
    const struct unit_report *report = &self->report;
    if (event->wishes->is_stopping)
        return STATE_RESTING;
    if (!restart_is_open(record)) {
        const enum unit_state next = revision_watch(self, event);
        return next == STATE_RESTING ? watch_reader(self, event) : next;
    }
    if (is_returning(self)) /* the last agent didn't finish that, or the cluster has withdrawn the change */
        return report->worker.started_ms != 0 &&
                       !revisions_are_same(report->worker.revision, self->revisions.current)
                   ? restart_begin(self, event)
                   : end_return(self, NULL);
    return older_gave_order(&record->order) ? older_watch_restart(self, event) : continue_order(self, event);
}
