/* The host leaves the service, for maintenance or because the machine shuts down:
 *
 *     `drain` -> all other artifacts are drained -> those that start after this one have stopped -> stop -> away
 *     away -> its files and `start_after` are ready -> a waiting offer, or else the version in use -> the `undrain` that is owed (drain.c)
 *
 * A switch that has begun ends first. `autonomy stop` does the same for one artifact. The drivers store both wishes, so the journal
 * has neither. */
#include "agent/core/steps.h"

#define AGAIN_MS     5000u   /* after a failure */
#define PATIENCE_MS  120000u /* with other artifacts, which may be stuck, or need each other */
#define SHUTDOWN_MS  280000u /* TimeoutStopSec of the service, less a margin */
#define DRAIN_MIN_MS 30000u
#define FETCH_MAX_MS 60000u

static void set_absence(struct unit_core *self, const struct unit_event *event, enum absence absence)
{
    self->has_news |= self->report.absence != absence;
    self->report.absence = absence;
    self->absence_ms = event->now_ms;
}

static const char *say_why(const struct unit_wishes *wishes)
{
    return wishes->stop != LEAVE_NONE ? "it was stopped; `autonomy start` starts it again"
                                      : "its host is in maintenance";
}

/* --- leaving --- */

enum unit_state leave_follow(struct unit_core *self, const struct unit_event *event)
{
    hold_end(self);
    if (event->wishes->leave == LEAVE_NONE)
        set_absence(self, event, ABSENCE_NONE);
    else if (self->report.absence != ABSENCE_OUT)
        return STATE_LEAVE_LOADING;
    return watch_begin(self, event); /* plain files stay as they are */
}

enum unit_state after_leave_loading(struct unit_core *self, const struct unit_event *event)
{
    struct unit_report *report = &self->report;
    self->lease = (struct lease){0};
    report->lease = 0;
    if (!has_failed(event) && !self->loaded.has_worker && !self->loaded.has_drain) {
        set_absence(self, event, ABSENCE_OUT);
        return watch_begin(self, event);
    }
    if (report->absence != ABSENCE_FAILING) {
        self->drain_must_pass = report->well || (!report->was_looked_at && event->has_keeper);
        set_absence(self, event, ABSENCE_DRAINING);
        SET_TEXT(report->why, "%s", say_why(event->wishes));
        report->drain_failure[0] = '\0';
    }
    if (event->wishes->leave == LEAVE_ANYWAY &&
        self->drain_must_pass) { /* the hook is no obstacle any more */
        self->drain_must_pass = false;
        set_absence(self, event, ABSENCE_DRAINING);
    }
    undrain_forget_failures(self);
    report->well = report->wants_retry = report->owes_undrain = report->is_unprobed = false;
    report->spare = (struct spare_report){0};
    report->was_looked_at = true;
    report->worker = (struct keeper_status){0};
    self->drain_must_pass &= !has_failed(event); /* without a manifest, there is no hook to wait for */
    return drain_begin(self, event) ? STATE_LEAVE_NOTING_DRAIN : after_leave_draining(self, event);
}

/** A hook that needn't pass must leave the worker its time to stop before the machine goes. */
uint64_t leave_limit_drain_seconds(const struct unit_core *self)
{
    const uint64_t stop_ms = self->loaded.stop_ms,
                   left_ms = stop_ms + DRAIN_MIN_MS < SHUTDOWN_MS ? SHUTDOWN_MS - stop_ms : DRAIN_MIN_MS,
                   most_ms = left_ms < PATIENCE_MS ? left_ms : PATIENCE_MS;
    return self->drain_must_pass || self->loaded.hooks_ms <= most_ms ? 0 : most_ms / 1000;
}

static enum unit_state fail_leaving(struct unit_core *self, const struct unit_event *event)
{
    const char *cause =
        self->state == STATE_LEAVE_NOTING_DRAIN ? "the journal can't be written" : event->error.message;
    drain_note_failure(self, event, cause);
    SET_TEXT(self->report.why, "it can't go into maintenance: %s", cause);
    log_error("unit", "the worker keeps running", "artifact=%s why=\"%s\"", self->report.name,
              self->report.why);
    set_absence(self, event, ABSENCE_FAILING);
    return STATE_AWAY;
}

enum unit_state after_leave_noting_drain(struct unit_core *self, const struct unit_event *event)
{
    return has_failed(event) ? after_leave_draining(self, event) : STATE_LEAVE_DRAINING;
}

enum unit_state after_leave_draining(struct unit_core *self, const struct unit_event *event)
{
    if (event->wishes->is_stopping || event->wishes->leave == LEAVE_NONE)
        return STATE_AWAY;
    if (has_failed(event) && self->drain_must_pass && event->wishes->leave == LEAVE_DRAINED)
        return fail_leaving(self, event);
    drain_log_failure(self, event);
    set_absence(self, event, ABSENCE_DRAINED);
    return STATE_LEAVE_WAITING;
}

bool leave_awaits_neighbour(const struct unit_core *self, enum absence neighbour, bool is_needed,
                            uint64_t now_ms)
{
    if (neighbour == ABSENCE_DRAINED)
        return is_needed && now_ms < self->absence_ms + PATIENCE_MS;
    return neighbour < ABSENCE_DRAINED || (is_needed && neighbour == ABSENCE_STOPPING);
}

enum unit_state after_leave_waiting(struct unit_core *self, const struct unit_event *event)
{
    const struct unit_wishes *wishes = event->wishes;
    if (wishes->is_stopping || wishes->leave == LEAVE_NONE)
        return STATE_AWAY;
    if (event->awaits_neighbour &&
        (wishes->leave == LEAVE_DRAINED || event->now_ms < self->absence_ms + PATIENCE_MS))
        return STATE_LEAVE_WAITING;
    set_absence(self, event, ABSENCE_STOPPING);
    return STATE_LEAVE_STOPPING;
}

enum unit_state after_leave_stopping(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        return fail_leaving(self, event);
    log_info("unit", "the worker is out of service", "artifact=%s", self->report.name);
    SET_TEXT(self->report.why, "%s", say_why(event->wishes));
    set_absence(self, event, ABSENCE_OUT);
    return STATE_AWAY;
}

/* --- returning --- */

enum unit_state after_away(struct unit_core *self, const struct unit_event *event)
{
    const struct unit_wishes *wishes = event->wishes;
    const bool is_out = self->report.absence == ABSENCE_OUT;
    if (wishes->is_stopping)
        return STATE_EXITED;
    if (is_out && revision_take_wish(self, wishes))
        return STATE_TAKING_SETTINGS;
    if (wishes->leave != LEAVE_NONE && is_out)
        self->absence_ms = event->now_ms;
    if (wishes->leave != LEAVE_NONE) { /* after a failure, the cluster ends the maintenance */
        const bool stays = self->report.absence == ABSENCE_FAILING &&
                           (wishes->leave == LEAVE_DRAINED || event->now_ms < self->absence_ms + AGAIN_MS);
        return is_out || stays ? STATE_AWAY : STATE_LEAVE_LOADING;
    }
    if (is_out && event->awaits_neighbour && event->now_ms < self->absence_ms + PATIENCE_MS)
        return STATE_AWAY;
    set_absence(self, event, ABSENCE_ENDING);
    SET_TEXT(self->report.why, "it is starting");
    const bool has_other =
        wishes->offer.name[0] && strcmp(wishes->offer.release.version, self->journal.now.version) != 0;
    return is_out && has_other ? STATE_RESTING : STATE_REJOINING;
}

bool unit_may_look(const struct unit_core *self, uint64_t now_ms)
{
    return self->report.absence != ABSENCE_ENDING || now_ms >= self->absence_ms + FETCH_MAX_MS;
}

/** The worker isn't reported as unhealthy before it has had its time to start. */
enum unit_state after_rejoining(struct unit_core *self, const struct unit_event *event)
{
    const struct unit_wishes *wishes = event->wishes;
    const bool is_starting = !watch_finds_it_up(self, event) && event->look.worker.exits == 0 &&
                             !self->journal.owes_apply &&
                             event->now_ms < self->absence_ms + event->loaded.start_ms;
    const bool has_other_work = wishes->is_stopping || wishes->leave != LEAVE_NONE ||
                                (wishes->offer.name[0] && offer_is_urgent(&wishes->offer));
    return is_starting && !has_other_work ? STATE_REJOINING : watch_begin(self, event);
}
