/* The commands of a monitor, and its gate in the plan. */
#include "fsm/rollout/monitor/monitor.h"

#include <string.h>

#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/blockers.h"
#include "fsm/rollout/gates/compare_gate.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/monitor/cross_check.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/series.h"
#include "fsm/rollout/storage/storage.h"

#define PLAN_ID(type_name) ROW(type_name, plan_id, FIELD_NAME, .required = true)

static const struct field start_fields[] = {
    PLAN_ID(monitor_start),
    ROW(monitor_start, stage_id, FIELD_NAME, .required = true),
    ROW(monitor_start, settings, FIELD_STRUCT, .schema = &monitor_settings_schema),
};
const struct schema monitor_start_schema = SCHEMA("monitor start", struct monitor_start, start_fields);

static const struct field report_fields[] = {
    PLAN_ID(monitor_report),
    ROW(monitor_report, watch, FIELD_U64, .min = 1, .help = "which of the plan's watches"),
    ROW(monitor_report, number, FIELD_U64, .min = 1),
    ROW(monitor_report, sums, FIELD_STRUCT, .schema = &monitor_check_schema),
};
const struct schema monitor_report_schema = SCHEMA("monitor report", struct monitor_report, report_fields);

static const struct field request_fields[] = {
    PLAN_ID(monitor_request),
    ROW(monitor_request, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
const struct schema monitor_request_schema =
    SCHEMA("monitor request", struct monitor_request, request_fields);

/* --- beginning --- */

/* The leader watches plans of all kinds. */
static bool load_watched(struct apply *apply, const char *plan_id, struct plan *out)
{
    return plan_read_any(apply_reader(apply), plan_id, apply->arena, out) || plan_load(apply, plan_id, out);
}

static bool may_start(struct apply *apply, const struct plan *plan, const char *stage_id)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    if (monitor_watches(plan) && plan->phase == PLAN_ACTIVE && stage->phase == STAGE_OPEN &&
        strcmp(stage->spec.stage_id, stage_id) == 0)
        return true;
    apply_refuse_with(apply, RESULT_MONITOR_PHASE, "phase", plan_phase_names[plan->phase],
                      "stage \"%s\" of plan \"%s\" isn't open, or waits for no monitor", stage_id,
                      plan->plan_id);
    return false;
}

static void answer_start(struct apply *apply, const struct monitor *self, bool started)
{
    struct bytes *body = apply_answer(apply);
    value_map(body, 3);
    value_text(body, "plan_id", self->plan_id);
    value_u64(body, "watch", self->number);
    value_bool(body, "started", started);
}

static void start_monitor(struct apply *apply, const void *data)
{
    const struct monitor_start *request = data;
    struct plan plan;
    struct monitor self = {0};
    struct error error = {0};
    struct monitor_settings settings = request->settings;
    if (!load_watched(apply, request->plan_id, &plan) || !may_start(apply, &plan, request->stage_id))
        return;
    if (monitor_read(apply_reader(apply), plan.plan_id, apply->arena, &self) &&
        monitor_current(apply_reader(apply), &plan, &self) && self.watch.phase != MONITOR_ESCALATED) {
        answer_start(apply, &self, false); /* said twice */
        return;
    }
    monitor_settings_resolve(&settings);
    if (monitor_settings_check(&settings, &error) != ERROR_OK) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "settings", "settings.%s", error.message);
        return;
    }
    /* a plan keeps the rule of its first watch, so an upgrade rolls nothing back */
    const bool is_strict = self.number == 0 || self.watch.strict;
    self = (struct monitor){.plan_id = plan.plan_id,
                            .number = self.number + 1,
                            .stage = plan.current,
                            .clock_ms = plan.stages[plan.current].clock_since_ms};
    monitor_watch_begin(&self.watch, &settings, apply->time_ms);
    self.watch.strict = is_strict;
    monitor_write(apply, &self);
    plan.monitor.gate = PLAN_WATCHED;
    plan.monitor.until_ms = apply->time_ms + settings.watch_ms;
    plan_record(apply, &plan, request->stage_id, EVENT_MONITOR_STARTED, "watch", NULL, "plan_id",
                plan.plan_id, "stage_id", request->stage_id, "watch_seconds",
                apply_number(apply, settings.watch_ms / 1000), "error_rate_bps",
                apply_number(apply, settings.error_rate_bps), "kill_switch",
                plan_switch(apply_reader(apply), &plan, &settings, apply->arena), NULL);
    plan_save(apply, &plan);
    answer_start(apply, &self, true);
}

const struct command_type monitor_start_command = {
    .number = 85,
    .name = "monitor.start",
    .schema = &monitor_start_schema,
    .handler = start_monitor,
    .permission = PERMISSION_SYSTEM,
};

/* --- one check --- */

/* The watch lasts from the latest activation on. */
static void follow_activations(const struct apply *apply, struct plan *plan, struct monitor *self)
{
    const uint64_t hosts = plan_sum(plan, NODE_ACTIVATED);
    if (hosts > self->activated) {
        monitor_watch_extend(&self->watch, plan->moved_ms > apply->time_ms ? apply->time_ms : plan->moved_ms);
        plan->monitor.until_ms = self->watch.from_ms + self->watch.settings.watch_ms;
    }
    self->activated = hosts;
}

static void answer_check(struct apply *apply, const struct monitor *self, bool taken, const char *switched)
{
    struct bytes *body = apply_answer(apply);
    value_map(body, 7);
    value_text(body, "plan_id", self->plan_id);
    value_u64(body, "watch", self->number);
    value_u64(body, "checks", self->watch.checks);
    value_bool(body, "taken", taken);
    value_text(body, "decision", monitor_decision_names[self->watch.decision]);
    value_text(body, "state", monitor_phase_names[self->watch.phase]);
    value_text(body, "activated_switch", switched);
}

/* A stage's time runs from its latest activation, also if it had passed before that. */
static bool take_guarded_check(struct apply *apply, struct plan *plan, struct monitor *self,
                               const struct monitor_report *request)
{
    if (plan->stages[plan->current].counts.state[NODE_ACTIVATED] == 0)
        self->watch.from_ms = apply->time_ms;
    else if (plan->moved_ms > self->watch.from_ms)
        self->watch.from_ms = plan->moved_ms;
    if (monitor_watch_goes_on(&self->watch) && request->number == self->watch.checks + 1)
        cross_check_take(apply, plan, &self->watch, &request->sums);
    if (!release_score_take(&plan->guard.score, &self->watch, request->number, apply->time_ms, &request->sums,
                            apply->arena))
        return false;
    if (self->watch.phase == MONITOR_WATCHING && self->watch.from_ms < apply->time_ms &&
        plan->guard.score.doubt == DOUBT_NONE && self->watch.next_ms > plan->monitor.until_ms)
        plan->monitor.until_ms = self->watch.next_ms; /* it isn't stuck */
    return true;
}

static void take_check(struct apply *apply, const void *data)
{
    const struct monitor_report *request = data;
    struct plan plan;
    struct monitor self;
    if (!load_watched(apply, request->plan_id, &plan))
        return;
    if (!monitor_read(apply_reader(apply), request->plan_id, apply->arena, &self)) {
        apply_refuse(apply, RESULT_MONITOR_NOT_FOUND, "no monitor watches plan \"%s\"", request->plan_id);
        return;
    }
    if (self.number != request->watch || !monitor_current(apply_reader(apply), &plan, &self)) {
        answer_check(apply, &self, false, NULL); /* it was about a watch that is over */
        return;
    }
    const struct monitor_watch before = self.watch;
    if (!plan_is_guarded(&plan))
        follow_activations(apply, &plan, &self);
    if (plan_is_guarded(&plan) ? !take_guarded_check(apply, &plan, &self, request)
                               : !monitor_watch_take(&self.watch, request->number, apply->time_ms,
                                                     &request->sums, apply->arena)) {
        answer_check(apply, &self, false, NULL);
        return;
    }
    monitor_write(apply, &self);
    if (self.watch.checks > before.checks && plan_kind(&plan)->keeps_history)
        series_add(apply, &plan, &self.watch, &request->sums);
    const char *switched = NULL;
    if (monitor_follow(apply, &plan, &self, &before, &request->sums, &switched))
        answer_check(apply, &self, true, switched);
}

const struct command_type monitor_check_command = {
    .number = 86,
    .name = "monitor.check",
    .schema = &monitor_report_schema,
    .handler = take_check,
    .permission = PERMISSION_SYSTEM,
};

/* --- persons --- */

static bool find_running(struct apply *apply, const struct monitor_request *request, const char *event_name,
                         const char *action, struct plan *plan, struct monitor *out)
{
    apply_attempt(apply, AUDIT_ROLLOUT, event_name, action, "rollout_plan", request->plan_id,
                  request->reason);
    if (!plan_load(apply, request->plan_id, plan))
        return false;
    if (!monitor_read(apply_reader(apply), request->plan_id, apply->arena, out)) {
        apply_refuse(apply, RESULT_MONITOR_NOT_FOUND, "no monitor watches plan \"%s\"", request->plan_id);
        return false;
    }
    return apply_named(apply, "this");
}

static void refuse_phase(struct apply *apply, const struct monitor *self, const char *what)
{
    apply_refuse_with(apply, RESULT_MONITOR_PHASE, "state", monitor_phase_names[self->watch.phase],
                      "the monitor of plan \"%s\" is %s; %s", self->plan_id,
                      monitor_phase_names[self->watch.phase], what);
}

static void answer_person(struct apply *apply, const struct monitor *self, const struct plan *plan,
                          const char *message)
{
    struct bytes *body = apply_answer(apply);
    value_map(body, 4);
    value_text(body, "plan_id", self->plan_id);
    value_text(body, "state", monitor_phase_names[self->watch.phase]);
    value_text(body, "phase", plan_phase_names[plan->phase]);
    value_text(body, "message", message);
}

static void stop_monitor(struct apply *apply, const void *data)
{
    const struct monitor_request *request = data;
    struct plan plan;
    struct monitor self;
    if (!find_running(apply, request, EVENT_MONITOR_STOPPED, "stop", &plan, &self))
        return;
    if (self.watch.phase != MONITOR_WATCHING || !monitor_current(apply_reader(apply), &plan, &self)) {
        refuse_phase(apply, &self, "only one that watches an open stage can be stopped");
        return;
    }
    if (!policy_permit_override(apply, &plan, "the monitor", request->reason))
        return;
    self.watch.phase = MONITOR_STOPPED;
    self.watch.ended_ms = apply->time_ms;
    self.ended_by = apply->principal;
    self.end_reason = request->reason;
    monitor_write(apply, &self);
    apply_record_attempt(apply, NULL, 0);
    answer_person(
        apply, &self, &plan,
        "the stage stays open until the monitor has passed: resume a paused plan to watch it anew, or "
        "leave the stage with skip_failed");
}

const struct command_type monitor_stop_command = {
    .number = 87,
    .name = "monitor.stop",
    .schema = &monitor_request_schema,
    .handler = stop_monitor,
    .answer = &monitor_changed_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_PLAN,
    .previews = PREVIEWS_PLAN_PLAINLY,
};

bool monitor_awaits_person(struct reader reader, const struct plan *plan, const struct monitor *self,
                           uint64_t now_ms)
{
    if (!monitor_current(reader, plan, self))
        return false;
    if (plan_is_guarded(plan))
        return (guard_find_blocker(plan) != BLOCKER_NONE || plan->stuck_recorded ||
                plan->guard.score.detail.old_sick_ms != 0) &&
               plan->guard.harm == NULL;
    const enum plan_blocker blocker = watch_find_blocker(&self->watch, (struct state_time){now_ms});
    return !self->acknowledged && blocker != BLOCKER_NONE && blocker != BLOCKER_MONITOR_STOPPED;
}

static void pass_guarded_stage(struct apply *apply, struct plan *plan, const struct monitor *self)
{
    if (!plan_freeze_permit(apply, apply_reader(apply), plan) || !plan_skip_permit(apply, plan))
        return;
    if (!monitor_awaits_person(apply_reader(apply), plan, self, apply->time_ms)) {
        refuse_phase(apply, self, "a release can only be acknowledged while it waits for a person");
        return;
    }
    if (compare_find_blocker(plan) != BLOCKER_NONE) {
        apply_record_attempt(apply, NULL, 0);
        plan_accept_comparison(apply, plan);
        plan_save(apply, plan);
        answer_person(apply, self, plan, "the comparison is accepted; the stage's other gates still apply");
        return;
    }
    if (guard_lacks_approval(plan)) {
        refuse_phase(apply, self, "this stage needs its approval first: autonomy rollout gate approve");
        return;
    }
    apply_record_attempt(apply, NULL, 0);
    plan_skip(apply, plan);
    plan_save(apply, plan);
    answer_person(apply, self, plan,
                  plan->guard.spec.skip_promote ? "the rehearsal is over" : "the stage is passed");
}

static void acknowledge_monitor(struct apply *apply, const void *data)
{
    const struct monitor_request *request = data;
    struct plan plan;
    struct monitor self;
    if (!find_running(apply, request, EVENT_MONITOR_ACKNOWLEDGED, "acknowledge", &plan, &self) ||
        !policy_permit_skip(apply, &plan, request->reason))
        return;
    if (plan_is_guarded(&plan)) {
        pass_guarded_stage(apply, &plan, &self);
        return;
    }
    if (!monitor_awaits_person(apply_reader(apply), &plan, &self, apply->time_ms)) {
        refuse_phase(apply, &self,
                     "only one that has expired_degraded for the open stage, or whose time is over "
                     "while it waits for more requests, can be acknowledged");
        return;
    }
    if (self.watch.phase == MONITOR_WATCHING) { /* what a later check finds changes nothing any more */
        self.watch.phase = MONITOR_EXPIRED_DEGRADED;
        self.watch.ended_ms = apply->time_ms;
        self.watch.next_ms = 0;
    }
    self.acknowledged = true;
    self.ended_by = apply->principal;
    self.end_reason = request->reason;
    monitor_write(apply, &self);
    plan.monitor.gate = PLAN_WATCH_PASSED;
    apply_record_attempt(apply, NULL, 0);
    plan_advance(apply, &plan);
    plan_save(apply, &plan);
    answer_person(apply, &self, &plan, "the monitor's gate is open");
}

const struct command_type monitor_acknowledge_command = {
    .number = 88,
    .name = "monitor.acknowledge",
    .schema = &monitor_request_schema,
    .handler = acknowledge_monitor,
    .answer = &monitor_changed_shape,
    .permission = PERMISSION_APPROVE_STAGES,
    .touches = TOUCHES_PLAN,
    .previews = PREVIEWS_PLAN_PLAINLY,
};
