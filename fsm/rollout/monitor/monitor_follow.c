/* What a monitor's decision leads to, all in the entry of its check. */
#include <inttypes.h>

#include "base/check.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/aftercare_store.h"
#include "fsm/rollout/wanted/destinations.h"

/* Not fuzzed. Input: a time that it has written itself, after a look at its length */

#define EVIDENCE_CHECKS 5u /* the newest: a record's field stays short */

/* JSON of numbers and constants only. */
static const char *evidence(struct apply *apply, const struct monitor_watch *watch)
{
    const struct monitor_settings *settings = &watch->settings;
    const size_t first = watch->window_count > EVIDENCE_CHECKS ? watch->window_count - EVIDENCE_CHECKS : 0;
    SCOPED_BYTES(text, 0);
    bytes_append_text(&text, "{\"checks\":[");
    for (size_t i = first; i < watch->window_count; i++)
        bytes_printf(
            &text, "%s{\"errors\":%" PRIu64 ",\"requests\":%" PRIu64 ",\"probe_ok\":%s,\"failed\":%s}",
            i > first ? "," : "", watch->window[i].errors, watch->window[i].requests,
            watch->window[i].probe_failed ? "false" : "true", watch->window[i].failed ? "true" : "false");
    bytes_printf(&text,
                 "],\"pattern\":\"%s\",\"thresholds\":{\"error_rate_bps\":%" PRIu64
                 ",\"window_checks\":%" PRIu64 ",\"window_failures\":%" PRIu64
                 ",\"consecutive_failures\":%" PRIu64 "}}",
                 monitor_pattern(watch), settings->error_rate_bps, settings->window_checks,
                 settings->window_failures, settings->consecutive_failures);
    return arena_text(apply->arena, (const char *)text.data, text.length);
}

static const char *worst_hosts(struct apply *apply, const struct monitor_check *sums)
{
    const char *text = NULL;
    for (size_t i = 0; i < sums->worst_count; i++)
        text = text == NULL ? sums->worst[i] : arena_printf(apply->arena, "%s; %s", text, sums->worst[i]);
    return text == NULL ? NULL : audit_value_text(apply->arena, span_text(text));
}

static void record_decision(struct apply *apply, const struct plan *plan, const struct monitor *self,
                            const struct monitor_check *sums, const char *status, const char *kill_switch)
{
    const struct monitor_watch *watch = &self->watch;
    const char *stage_id = plan->stages[self->stage].spec.stage_id;
    plan_record(apply, plan, stage_id, EVENT_MONITOR_DECISION, "decide", watch->reason, "plan_id",
                plan->plan_id, "stage_id", stage_id, "decision", monitor_decision_names[watch->decision],
                "error_rate_bps", watch->rated ? apply_number(apply, watch->error_rate_bps) : NULL,
                "failure_count", apply_number(apply, watch->failures), "check",
                apply_number(apply, watch->checks), "status", status, "kill_switch", kill_switch, "hosts",
                apply_number(apply, sums->hosts), "worst", worst_hosts(apply, sums), "evidence",
                evidence(apply, watch), NULL);
}

static void record_end(struct apply *apply, const struct plan *plan, const struct monitor *self,
                       const char *event_name)
{
    const char *stage_id = plan->stages[self->stage].spec.stage_id;
    plan_record(apply, plan, stage_id, event_name, "watch", self->watch.reason, "plan_id", plan->plan_id,
                "stage_id", stage_id, "checks", apply_number(apply, self->watch.checks), NULL);
}

/* One that is active already is as good. @return false after a refusal */
static bool switch_on(struct apply *apply, const char *name, const char *reason, const char **switched)
{
    struct kill_switch found;
    if (name == NULL || (kill_switch_read(apply_reader(apply), name, apply->arena, &found) && found.active))
        return true;
    if (!kill_switch_activate(apply, name, reason))
        return false;
    *switched = name;
    return true;
}

static bool has_excess_errors(const struct plan *plan, const struct monitor_check *sums)
{
    const struct release_score *score = &plan->guard.score;
    return score->detail.applies &&
           release_score_rejects(score, true, (struct monitor_counts){sums->errors, sums->requests});
}

static bool roll_back(struct apply *apply, struct plan *plan, const struct monitor_check *sums,
                      const char *reason)
{
    struct plan_verdict verdict;
    const struct plan_recover request = {.plan_id = plan->plan_id,
                                         .strategy = RECOVER_ROLLBACK,
                                         .reason = reason,
                                         .pace = plan_default_pace(plan, ROLLBACK_BY_MONITOR)};
    plan->guard.harm = plan_is_guarded(plan) ? reason : NULL;
    if (!plan_recover_with(apply, plan, &request, &verdict))
        return false;
    if (has_excess_errors(plan, sums))
        aftercare_file(apply, plan);
    return true;
}

static bool hosts_can_go_back(struct apply *apply, const struct plan *plan)
{
    if (plan_is_guarded(plan))
        return true; /* at least its offers must stop */

    const struct destinations where =
        destinations_find(apply_reader(apply), plan, DESTINATIONS_IF_NOW, DESTINATIONS_UNITS, apply->arena);
    return where.moves != NULL || where.version != NULL;
}

static bool act_on_decision(struct apply *apply, struct plan *plan, const struct monitor *self,
                            const struct monitor_check *sums, const char **switched)
{
    const struct monitor_watch *watch = &self->watch;
    const bool back = watch->phase == MONITOR_ROLLED_BACK;
    const char *name = monitor_check_is_blind(sums)
                           ? NULL /* flags of programs aren't changed for want of a measurement */
                           : plan_switch(apply_reader(apply), plan, &watch->settings, apply->arena);
    struct plan_verdict verdict;
    const char *why = arena_printf(apply->arena, "%s (version %s of %s, plan %s)", watch->reason,
                                   plan->artifact.version, plan->artifact.name, plan->plan_id);
    record_decision(apply, plan, self, sums,
                    !back                            ? "escalated"
                    : hosts_can_go_back(apply, plan) ? "executed"
                                                     : "failed",
                    name);
    return switch_on(apply, name, why, switched) && (back ? roll_back(apply, plan, sums, watch->reason)
                                                          : plan_pause(apply, plan, watch->reason, &verdict));
}

static struct store_key unhealthy_key(const char *kill_switch)
{
    return store_key1('U', span_text(kill_switch));
}

uint64_t monitor_unhealthy_ms(struct reader reader, const char *kill_switch)
{
    const struct store_key key = unhealthy_key(kill_switch);
    SCOPED_BYTES(value, 0);
    return reader_get(reader, &key, &value) && value.length == 8 ? get_u64(value.data) : 0;
}

/* Its switch stays on for a while, unless somebody insists. */
static void note_health(struct apply *apply, const struct plan *plan, const struct monitor_watch *watch)
{
    uint8_t value[8];
    const char *name = plan_switch(apply_reader(apply), plan, &watch->settings, apply->arena);
    if (watch->decision == MONITOR_HEALTHY || name == NULL)
        return;
    const struct store_key key = unhealthy_key(name);
    put_u64(value, apply->time_ms);
    store_put(apply->store, &key, span_of(value, sizeof value));
}

/* @return false: it had passed already, and nothing follows from one more healthy check */
static bool pass(struct apply *apply, struct plan *plan, const struct monitor *self,
                 const struct monitor_watch *before)
{
    if (before->phase == MONITOR_PASSED)
        return false;
    plan->monitor.gate = PLAN_WATCH_PASSED;
    record_end(apply, plan, self, EVENT_MONITOR_PASSED);
    plan_advance(apply, plan);
    return true;
}

bool monitor_follow(struct apply *apply, struct plan *plan, const struct monitor *self,
                    const struct monitor_watch *before, const struct monitor_check *sums,
                    const char **switched)
{
    CHECK(self->stage == plan->current, "a monitor of stage %" PRIu64 " decides on stage %" PRIu64,
          self->stage, plan->current);
    note_health(apply, plan, &self->watch);
    switch ((enum monitor_phase)self->watch.phase) {
    case MONITOR_ESCALATED:
    case MONITOR_ROLLED_BACK:
        if (plan_kind(plan)->way_back == BACK_BY_ROLLBACK)
            return act_on_decision(apply, plan, self, sums, switched);
        plan->start.suspicion = self->watch.reason;
        plan->revision++; /* the first host takes the blame when it is compared */
        break;
    case MONITOR_PASSED:
        if (!pass(apply, plan, self, before) && !plan_is_guarded(plan))
            return true;
        break;
    case MONITOR_EXPIRED_DEGRADED:
        record_end(apply, plan, self, EVENT_MONITOR_EXPIRED);
        break;
    default:
        if (before->phase == MONITOR_PASSED) { /* its gate closes again */
            plan->monitor.gate = PLAN_WATCHED;
            if (!plan_is_guarded(plan))
                plan->monitor.until_ms = self->watch.from_ms + self->watch.settings.watch_ms;
        }
        if (before->decision != self->watch.decision)
            record_decision(apply, plan, self, sums, NULL, NULL);
    }
    plan_save(apply, plan);
    return true;
}
