#include "agent/core/restart.h"

#include "agent/core/steps.h"

#define RATE_MAX_MS 60000u

const char *const restart_step_names[RESTART_STEP_COUNT] = {"begun", "restarted", "failed", "skipped"};

bool restart_is_ordered(const struct unit_core *self, const struct unit_wishes *wishes)
{
    return wishes->restart.id[0] && strcmp(wishes->restart.id, self->restart.record.order.id) != 0;
}

bool restart_is_open(const struct restart_record *record)
{
    return record->order.id[0] && record->step == RESTART_BEGUN;
}

static bool has_own_worker(const struct unit_core *self)
{
    return self->loaded.has_worker && !self->loaded.is_external;
}

/* --- the end of an order --- */

static enum unit_state end_order(struct unit_core *self, enum restart_step step, const char *detail)
{
    struct restart_record *record = &self->restart.record;
    record->step = step;
    SET_TEXT(record->detail, "%s", detail);
    utf8_mend(record->detail);
    return STATE_RESTART_ENDING;
}

/** New settings are first taken back. */
static enum unit_state fail_turn(struct unit_core *self, const char *detail)
{
    return revision_return(self, detail) ? STATE_RESTART_RETURNING : end_order(self, RESTART_FAILED, detail);
}

static bool is_returning(const struct unit_core *self)
{
    return revision_is_on_trial(self) && self->revisions.failure[0];
}

/** A worker that was down before and after says nothing about the settings, and must not keep them from other hosts.
 * @param trouble  of the return; NULL: none */
static enum unit_state end_return(struct unit_core *self, const char *trouble)
{
    char detail[DETAIL_BYTES + RESTART_DETAIL_BYTES];
    SET_TEXT(detail, "%s%s",
             trouble != NULL ? "it doesn't run with its earlier settings either. With the new ones, " : "",
             self->revisions.failure);
    if (trouble != NULL)
        log_error("unit", "the return has failed too", "artifact=%s why=\"%s\"", self->report.name, trouble);
    return end_order(self, trouble != NULL && self->revisions.was_down ? RESTART_SKIPPED : RESTART_FAILED,
                     detail);
}

/** A worker of another version that serves isn't stopped without a lease. It gets the earlier settings at its next start. */
enum unit_state after_restart_returning(struct unit_core *self, const struct unit_event *event)
{
    char detail[ERROR_MESSAGE_BYTES + 64];
    SET_TEXT(detail, "it has failed with the new settings, and can't take them back: %s",
             event->error.message);
    if (!is_returning(self))
        return end_order(self, RESTART_FAILED, detail);
    const bool has_other_version = strcmp(self->restart.record.sha256, self->journal.now.sha256) != 0;
    return has_other_version && self->report.well && self->report.failing == FAILS_FEW
               ? end_return(self, NULL)
               : restart_begin(self, event);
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
    self->report.restart = *record;
    self->has_news = true;
    return watch_begin(self, event);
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

enum unit_state restart_take_turn(struct unit_core *self)
{
    const bool has_settings = revision_plan_turn(self);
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
        return end_order(self, RESTART_SKIPPED, "it has no worker");
    }
    if (self->restart.asked.is_urgent)
        return follow_hold(self, event, HOLD_IS_OVER);
    if (!self->journal.on_trial)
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
    return end_order(self, RESTART_FAILED, reason);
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
    if (event->wishes->is_stopping)
        return STATE_EXITED;
    report_describe(detail, reason ? reason : "", event->output);
    if (self->is_offer_dealt) { /* it was a command */
        report_outcome(self, "", reason ? detail : NULL);
        return watch_begin(self, event);
    }
    if (!restart_is_open(&self->restart.record)) /* it was a stuck reader, whose health tells the result */
        return watch_begin(self, event);
    self->restart.watched_ms = event->now_ms;
    if (is_returning(self))
        return end_return(self, reason);
    if (reason == NULL && revision_is_on_trial(self) && self->revisions.is_pending)
        return end_order(self, RESTART_FAILED,
                         "the new settings can't be written, so it has kept the old ones");
    return reason ? fail_turn(self, detail) : watch_begin(self, event);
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
    self->drain_must_pass = report->well && !self->is_offer_dealt && !is_returning(self);
    undrain_forget_failures(self);
    report->well = false;
    report->worker = (struct keeper_status){0};
    SET_TEXT(report->why, "it is being restarted");
    self->has_news = true;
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
    if (has_failed(event))
        return finish_restart(self, event, event->error.message);
    log_info("unit", "the worker is restarted", "artifact=%s version=%s", self->report.name,
             self->journal.now.version);
    return revision_swap(self) ? STATE_RESTART_SWAPPING : STATE_RESTART_STARTING;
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
    const enum start_verdict verdict = switch_judge_start(self, event, why);
    if (verdict == START_PENDING)
        return STATE_RESTART_STARTING;
    SET_TEXT(reason, "version %.100s failed to restart: %s", self->journal.now.version, why);
    return finish_restart(self, event, verdict == START_UP ? NULL : reason);
}

/* --- the watch over the new worker --- */

static enum unit_state fail_order(struct unit_core *self, const struct unit_event *event)
{
    const struct unit_report *report = &self->report;
    const bool has_exited = report->worker.exits > 0;
    char reason[ERROR_MESSAGE_BYTES], detail[DETAIL_BYTES];
    SET_TEXT(reason, "%.100s didn't run well for %" PRIu64 " s: %s%s", self->journal.now.version,
             self->restart.record.order.healthy_seconds, has_exited ? "it ended with " : "",
             has_exited ? report->worker.last : report->why);
    report_describe(detail, reason, event->output);
    return fail_turn(self, detail);
}

static enum unit_state fail_for_errors(struct unit_core *self)
{
    char detail[RESTART_DETAIL_BYTES];
    SET_TEXT(detail, "its new worker failed %" PRIu64 " of %" PRIu64 " requests",
             self->report.sample.counted.errors, self->report.sample.counted.requests);
    return fail_turn(self, detail);
}

static enum unit_state watch_reader(struct unit_core *self, const struct unit_event *event)
{
    if (!stuck_reader_needs_restart(&self->stuck_reader, event, self->settings->name))
        return STATE_RESTING;
    log_warn("unit", "the worker is still unhealthy after a change of flags or files was taken back",
             "artifact=%s why=\"%s\"", self->report.name, self->report.why);
    return restart_begin(self, event);
}

enum unit_state restart_watch(struct unit_core *self, const struct unit_event *event)
{
    struct restart *restart = &self->restart;
    const struct restart_record *record = &restart->record;
    const struct unit_report *report = &self->report;
    if (event->wishes->is_stopping)
        return STATE_RESTING;
    if (!restart_is_open(record))
        return watch_reader(self, event);
    if (is_returning(self)) /* the last agent didn't finish that, or the cluster has withdrawn the change */
        return report->worker.started_ms != 0 &&
                       !revisions_are_same(report->worker.revision, self->revisions.current)
                   ? restart_begin(self, event)
                   : end_return(self, NULL);
    if (strcmp(record->sha256, self->journal.now.sha256) != 0)
        return fail_turn(self, "it got another version before its worker had run well for long enough");
    if (revision_is_on_trial(self) && self->revisions.is_pending)
        return restart_begin(self, event);
    if (restart->watched_ms == 0 && record->worker_ms != 0 && record->worker_ms == report->worker.started_ms)
        return restart_begin(self, event); /* the last agent didn't get that far */
    if (restart->watched_ms == 0)
        restart->watched_ms = event->now_ms;
    if (restart->well_ms == 0 && report->well)
        restart->well_ms = event->now_ms;
    const bool must_be_well =
        restart->well_ms != 0 || event->now_ms > restart->watched_ms + self->loaded.start_ms;
    if (report->worker.exits > 0 || (must_be_well && !report->well))
        return fail_order(self, event);
    if (revision_causes_errors(self))
        return fail_for_errors(self);
    const bool awaits_rate = record->order.awaits_rate && event->now_ms < restart->well_ms + RATE_MAX_MS &&
                             report->sample.counted.requests < RATE_REQUESTS_MIN;
    if (restart->well_ms != 0 && report->lease == 0 && !awaits_rate &&
        event->now_ms >= restart->well_ms + record->order.healthy_seconds * 1000)
        return end_order(self, RESTART_DONE, "");
    return STATE_RESTING;
}
