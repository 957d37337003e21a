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
    return STATE_RESTART_ENDING;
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
    take_order(self);
    return STATE_RESTART_BEGINNING;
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

enum unit_state after_restart_beginning(struct unit_core *self, const struct unit_event *event)
{
    char reason[RESTART_DETAIL_BYTES];
    if (has_failed(event)) {
        SET_TEXT(reason, "nothing was touched: %s", event->error.message);
        return end_order(self, RESTART_FAILED, reason);
    }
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
    return reason ? end_order(self, RESTART_FAILED, detail) : watch_begin(self, event);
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
    self->drain_must_pass = report->well && !self->is_offer_dealt;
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
    return end_order(self, RESTART_FAILED, detail);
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
    if (strcmp(record->sha256, self->journal.now.sha256) != 0)
        return end_order(self, RESTART_FAILED,
                         "it got another version before its worker had run well for long enough");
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
    const bool awaits_rate = record->order.awaits_rate && event->now_ms < restart->well_ms + RATE_MAX_MS &&
                             report->sample.counted.requests < ERROR_WATCH_REQUESTS_MIN;
    if (restart->well_ms != 0 && report->lease == 0 && !awaits_rate &&
        event->now_ms >= restart->well_ms + record->order.healthy_seconds * 1000)
        return end_order(self, RESTART_DONE, "");
    return STATE_RESTING;
}
