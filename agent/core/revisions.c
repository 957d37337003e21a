#include "agent/core/revisions.h"

#include "agent/core/older/older.h"
#include "agent/core/steps.h"

#define MOVE_PAUSE_MS 60000u /* as between the tries of a rescue */

static void set_id(char place[REVISION_ID_BYTES], const char *id)
{
    char copy[REVISION_ID_BYTES];
    SET_TEXT(copy, "%s", revisions_are_same(id, NULL) ? "" : id);
    memcpy(place, copy, sizeof copy);
}

/* The one that the worker runs stays on disk, since its output must be masked. Those of another scope go. */
static void put_in_force(struct unit_core *self, const char *id, const char *leaving)
{
    struct revisions *own = &self->revisions;
    char kept[REVISION_ID_BYTES];
    set_id(kept, revisions_are_same(leaving, id) ? own->previous : leaving);
    set_id(own->current, id);
    set_id(own->previous, revisions_share_scope(kept, own->current) ? kept : NULL);
    own->is_pending = false;
}

static const char *find_running(const struct unit_core *self)
{
    const struct keeper_status *worker = &self->report.worker;
    const bool is_older =
        worker->started_ms != 0 && revisions_are_same(worker->revision, self->revisions.previous);
    return is_older ? self->revisions.previous : self->revisions.current;
}

bool revision_has_turn(const struct unit_core *self)
{
    return restart_is_open(&self->restart.record) &&
           strcmp(self->revisions.turn, self->restart.record.order.id) == 0;
}

static void note_fault(struct unit_core *self, const char *text)
{
    char fault[REVISION_FAULT_BYTES];
    SET_TEXT(fault, "%s", text);
    utf8_mend(fault);
    self->has_news |= strcmp(fault, self->report.revision_fault) != 0;
    memcpy(self->report.revision_fault, fault, sizeof fault);
}

/* The cluster quotes it when it sees the earlier revision. A fault would also hold up a first installation. */
static const char *find_reason_to_leave(const struct unit_core *self)
{
    return self->revisions.has_left && self->journal.now.version[0] ? self->revisions.failure : "";
}

static bool is_worker_behind(const struct unit_core *self)
{
    const struct keeper_status *worker = &self->report.worker;
    return worker->started_ms != 0 && !revisions_are_same(worker->revision, self->revisions.current);
}

static void end_trial(struct revisions *own)
{
    own->on_trial = own->is_canary = own->has_left = own->owes_restart = false;
}

void revision_note_report(struct unit_core *self)
{
    struct unit_report *report = &self->report;
    const bool is_behind = is_worker_behind(self);
    if (!report->revision_fault[0])
        note_fault(self, find_reason_to_leave(self));
    self->has_news |=
        is_behind != report->is_behind || strcmp(report->revision, self->revisions.current) != 0;
    report->is_behind = is_behind;
    memcpy(report->revision, self->revisions.current, sizeof report->revision);
}

/* --- outside a turn --- */

bool revision_is_wished(const struct unit_core *self, const struct unit_wishes *wishes)
{
    const struct revision_wish *wish = &wishes->revision;
    return wish->id[0] && wish->answer != self->revision_answer &&
           !revisions_are_same(wish->id, self->revisions.current);
}

/* A change that is resumed completes without the host that failed. Outside a turn, that host would have no way back. */
static bool has_failed_here(const struct revisions *own, const char *id)
{
    return own->failure[0] && !own->was_down && own->next[0] && revisions_are_same(own->next, id);
}

bool revision_take_wish(struct unit_core *self, const struct unit_wishes *wishes)
{
    struct revisions *own = &self->revisions;
    if (!wishes->revision.id[0])
        note_fault(self, find_reason_to_leave(self));
    if (!revision_is_wished(self, wishes))
        return false;
    self->revision_answer = wishes->revision.answer;
    if (has_failed_here(own, wishes->revision.id)) {
        note_fault(self, "the current settings have failed here, so it keeps its earlier ones; autonomy "
                         "settings apply tries again");
        return false;
    }
    put_in_force(self, wishes->revision.id, find_running(self));
    own->next[0] = own->fallback[0] = '\0';
    end_trial(own);
    if (!revision_has_turn(self))
        own->turn[0] = '\0';
    else if (!own->failure[0])
        SET_TEXT(own->failure, "the cluster has withdrawn the change");
    return true;
}

enum unit_state after_taking_settings(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        log_error("unit", "settings can't be taken", "artifact=%s why=\"%s\"", self->report.name,
                  event->error.message);
    else
        log_info("unit", "the next worker gets other settings", "artifact=%s revision=%s", self->report.name,
                 revision_or_none(self->revisions.current));
    note_fault(self, has_failed(event) ? event->error.message : "");
    return self->report.absence == ABSENCE_OUT ? STATE_AWAY : STATE_RESTING;
}

/* --- in a turn --- */

/* A turn that replaces an open one inherits its way back, since the revision in force has proven nothing. */
bool revision_plan_turn(struct unit_core *self, const struct unit_wishes *wishes)
{
    struct revisions *own = &self->revisions;
    const struct restart_order *order = &self->restart.asked;
    const bool inherits = revision_has_turn(self) && !own->is_pending && !own->failure[0];
    if (!order->revision[0] && !inherits)
        return false;
    if (!inherits) {
        set_id(own->fallback, find_running(self));
        own->was_down = !self->report.well;
    }
    if (!inherits || !older_gave_order(order) || own->error_limit_bps == 0)
        own->error_limit_bps = older_gave_order(order) ? older_find_error_limit_bps(&self->report) : 0;
    set_id(own->next, order->revision[0] ? order->revision : own->current);
    SET_TEXT(own->turn, "%s", order->id);
    own->is_pending = true;
    own->failure[0] = '\0';
    end_trial(own);
    /* As with a rollback, a failed trial would undo an undo. */
    own->on_trial = !older_gave_order(order) && !order->is_urgent && own->next[0] &&
                    !revisions_are_same(own->next, own->fallback);
    /* A host that is cut off gains nothing from settings that didn't serve. */
    own->is_canary = own->on_trial && wishes->is_settings_canary && !own->was_down &&
                     (inherits || self->report.failing != FAILS_NEARLY_ALL);
    return true;
}

bool revision_swap(struct unit_core *self)
{
    if (!revision_has_turn(self) || !self->revisions.is_pending)
        return false;
    put_in_force(self, self->revisions.next, self->revisions.current);
    return true;
}

bool revision_return(struct unit_core *self, const char *failure)
{
    struct revisions *own = &self->revisions;
    if (!revision_has_turn(self) || own->is_pending || own->failure[0] ||
        revisions_are_same(own->current, own->fallback))
        return false;
    log_warn("unit", "the worker returns to its earlier settings", "artifact=%s why=\"%s\"",
             self->report.name, failure);
    put_in_force(self, own->fallback, own->current);
    SET_TEXT(own->failure, "%s", failure);
    utf8_mend(own->failure);
    return true;
}

/* --- after a turn --- */

bool revision_needs_watch(const struct revisions *self)
{
    return self->on_trial || self->is_canary || self->owes_restart;
}

/** @param failure  of `next`, which the host leaves; "": it tries `next` again */
static enum unit_state move_host(struct unit_core *self, const struct unit_event *event, const char *failure)
{
    struct revisions *own = &self->revisions;
    if (event->now_ms < self->restart.move_at_ms)
        return STATE_RESTING;
    log_warn("unit",
             failure[0] ? "the worker returns to its earlier settings"
                        : "the earlier settings fail too, so the worker gets the new ones again",
             "artifact=%s why=\"%s\"", self->report.name, failure[0] ? failure : self->report.why);
    put_in_force(self, failure[0] ? own->fallback : own->next, own->current);
    SET_TEXT(own->failure, "%s", failure);
    utf8_mend(own->failure);
    own->has_left = failure[0] != '\0';
    own->on_trial = !own->has_left;
    own->is_canary = own->was_down = false;
    own->owes_restart = true;
    self->restart.move_at_ms = event->now_ms + MOVE_PAUSE_MS;
    SET_TEXT(self->restart.record.sha256, "%s", self->journal.now.sha256);
    unit_note_journal(self, UNIT_SWITCHING); /* the cluster judges the exits only together with the return */
    return STATE_RESTART_RETURNING;
}

enum unit_state revision_follow_move(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event)) {
        log_error("unit", "settings can't be written", "artifact=%s why=\"%s\"", self->report.name,
                  event->error.message);
        return watch_begin(self, event);
    }
    self->restart.has_failed_start = false;
    note_fault(self, find_reason_to_leave(self));
    return restart_begin(self, event);
}

static enum unit_state end_move(struct unit_core *self)
{
    self->revisions.owes_restart = false;
    return STATE_NOTING_SETTINGS;
}

/* A host on which neither starts waits on the new revision, since the old password may be revoked for good. */
enum unit_state revision_take_start(struct unit_core *self, const struct unit_event *event, bool is_up)
{
    if (is_up)
        return end_move(self);
    self->restart.has_failed_start = true;
    self->restart.move_at_ms = self->revisions.has_left ? 0 : event->now_ms + MOVE_PAUSE_MS;
    return watch_begin(self, event);
}

static enum unit_state continue_move(struct unit_core *self, const struct unit_event *event)
{
    if (!is_worker_behind(self) && (watch_finds_it_up(self, event) || restart_has_other_version(self)))
        return end_move(self);
    if (!self->restart.has_failed_start)
        return restart_begin(self, event);
    return move_host(self, event,
                     self->revisions.has_left ? "" : "its worker doesn't start with the new settings");
}

/* No open plan gives such a host another turn, and none reaches a host that has left because it is cut off. */
static bool must_try_again(const struct unit_core *self, const struct unit_event *event)
{
    const struct revisions *own = &self->revisions;
    if (own->has_left && self->report.failing == FAILS_NEARLY_ALL)
        return true;
    return event->wishes->revision.id[0] && has_failed_here(own, event->wishes->revision.id) &&
           own->error_limit_bps == 0 &&
           (retry_finds_it_down(self, event->now_ms) || self->report.failing == FAILS_NEARLY_ALL);
}

enum unit_state revision_watch(struct unit_core *self, const struct unit_event *event)
{
    struct revisions *own = &self->revisions;
    char reason[ERROR_MESSAGE_BYTES];
    if (core_has_offer_to_begin(self, event->wishes))
        return STATE_RESTING;
    if (own->owes_restart)
        return continue_move(self, event);
    if (own->has_left && event->wishes->heard_ms > self->up_ms) {
        own->has_left = false;
        return STATE_NOTING_SETTINGS;
    }
    if (must_try_again(self, event))
        return move_host(self, event, "");
    const bool is_in_force = !own->is_pending && !own->failure[0];
    const struct trial trial = {
        .subject = "its worker",
        .is_open = own->on_trial,
        .is_moot = !is_in_force || restart_has_other_version(self),
        .is_canary = own->is_canary,
        .is_released = !is_in_force || (event->wishes->heard_ms != 0 && !event->wishes->is_settings_canary)};
    const enum trial_verdict verdict = watch_judge_trial(self, event, trial, reason);
    if (verdict == TRIAL_KEEPS_EXITING || verdict == TRIAL_CUT_OFF)
        return move_host(self, event, reason);
    own->on_trial &= verdict != TRIAL_PASSED;
    own->is_canary &= verdict != TRIAL_RELEASED;
    return verdict == TRIAL_UNDECIDED ? STATE_RESTING : STATE_NOTING_SETTINGS;
}
