/* What a plan's health monitor has seen. */
#include <string.h>

#include "fsm/attention/conditions.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/aftercare_store.h"
#include "fsm/rollout/view/plan_outlook.h"
#include "fsm/trail/audit.h"

#define PROBLEM_STAYS_MS 60000u /* by the last check alone, the verdict would flip every few seconds */
#define RECORDS_MAX      64u    /* of one plan that are looked at */

/* A run of bad checks, in which no healthy stretch is as long as PROBLEM_STAYS_MS. A monitor remembers a few checks only,
 * but each change of its decision is in the trail. */
struct spell {
    struct arena *arena;
    uint32_t records;
    uint64_t edge_ms;   /* it reaches back to here, as far as the records were read; at first now */
    uint64_t healed_ms; /* checks were healthy from here up to the edge; 0: they were bad */
    uint64_t ended_ms;  /* its first healthy check; 0: there is none yet */
    const char *reason; /* of its newest bad record; NULL: there is no spell */
};

static bool extend_spell(void *context, const struct audit_record *record)
{
    struct spell *self = context;
    const char *decision =
        strcmp(record->event_name, EVENT_MONITOR_DECISION) == 0 ? audit_field(record, "decision") : NULL;
    if (decision != NULL && strcmp(decision, monitor_decision_names[MONITOR_HEALTHY]) == 0) {
        self->healed_ms = record->timestamp;
        return self->healed_ms + PROBLEM_STAYS_MS > self->edge_ms;
    }
    if (decision != NULL) {
        if (self->healed_ms != 0 && self->healed_ms + PROBLEM_STAYS_MS <= self->edge_ms)
            return false;
        if (self->reason == NULL) {
            self->reason = arena_printf(self->arena, "%s", record->reason == NULL ? "" : record->reason);
            self->ended_ms = self->healed_ms;
        }
        self->edge_ms = record->timestamp;
        self->healed_ms = 0;
    }
    return ++self->records < RECORDS_MAX;
}

static struct spell read_spell(struct view *view, const struct monitor *monitor, uint64_t now_ms,
                               struct arena *arena)
{
    const struct audit_filter filter = {.resource = monitor->plan_id};
    struct spell spell = {.arena = arena, .edge_ms = now_ms};
    struct error error = {0};
    if (monitor->watch.decision == MONITOR_HEALTHY) /* a new watch begins so, without a record */
        spell.healed_ms = store_wall_ms(reader_meta(view_reader(view)), monitor->watch.started_ms);
    if (view_audit(view, &filter, false, 0, extend_spell, &spell, &error) != ERROR_OK)
        view_fail(view, error.code, "%s", error.message);
    return spell;
}

/* Most monitors show by themselves that the last minute was healthy. */
static bool is_long_healthy(struct view *view, const struct monitor *monitor, uint64_t now_ms)
{
    const struct monitor_watch *watch = &monitor->watch;
    for (size_t i = watch->window_count; i > 0; i--) {
        if (watch->window[i - 1].decision != MONITOR_HEALTHY)
            return false;
        if (store_wall_ms(reader_meta(view_reader(view)), watch->window[i - 1].time_ms) + PROBLEM_STAYS_MS <=
            now_ms)
            return true;
    }
    return monitor->number == 1 && watch->checks == watch->window_count;
}

static enum condition judge_bad_watch(struct view *view, const struct plan *plan,
                                      const struct monitor *monitor)
{
    const struct monitor_watch *watch = &monitor->watch;
    if (watch->phase == MONITOR_ESCALATED && plan->phase == PLAN_PAUSED)
        return RELEASE_ESCALATED;
    if (plan->phase == PLAN_PAUSED || plan_halted(plan))
        return RELEASE_STOPPED_BAD;
    if (!monitor_current(view_reader(view), plan, monitor))
        return RELEASE_UNHEALTHY; /* it was resumed, and its next watch is about to begin */
    if (watch->phase == MONITOR_EXPIRED_DEGRADED)
        return RELEASE_WATCH_ENDED;
    if (plan->guard.score.doubt == DOUBT_SIGN || plan->guard.score.detail.old_sick_ms != 0 ||
        signs_are_checked(&plan->guard.score.detail.signs))
        return RELEASE_SUSPECT;
    return monitor_watch_has_errors(watch) ? RELEASE_ERRORS : RELEASE_UNHEALTHY;
}

static const char *say_error_limit(struct reader reader, const struct plan *plan,
                                   const struct monitor *monitor, struct arena *arena)
{
    const struct monitor_signal signal = plan_find_error_limit(reader, plan, monitor);
    const char *limit = words_percent(signal.limit, arena);
    if (signal.action == SIGNAL_WAITS)
        return "No automatic rollback will come: there is no old version to compare with.";
    if (signal.action != SIGNAL_ROLLS_BACK)
        return "No automatic rollback will come: its monitor allows any error rate now.";
    if (!plan_stages_flags(plan) && release_would_stay(reader, plan, arena))
        return arena_printf(arena, "Its monitor stops the release above %s, but its hosts have no way back.",
                            limit);
    const enum plan_blocker wait = guard_find_blocker(plan);
    if (wait != BLOCKER_NONE)
        return arena_printf(arena,
                            "It waits for a person: %s. Its monitor rolls it back only if it stays above %s.",
                            blocker_rule(wait)->text, limit);
    const uint32_t checks = plan_count_checks_to_rollback(reader, plan, monitor);
    if (checks == 0)
        return arena_printf(arena, "Its monitor rolls it back above %s.", limit);
    return arena_printf(arena, "Its monitor rolls it back above %s. At this rate, that takes %s.", limit,
                        words_count(checks, "more bad check", arena));
}

bool monitor_find_harm(struct view *view, const struct plan *plan, struct attention_time *time,
                       struct arena *arena, struct finding *out)
{
    struct monitor monitor;
    const struct monitor_watch *watch = &monitor.watch;
    const bool is_checked = signs_are_checked(&plan->guard.score.detail.signs);
    if (plan->monitor.gate == PLAN_UNWATCHED || (plan_exposed(plan) == 0 && !is_checked) ||
        !monitor_read(view_reader(view), plan->plan_id, arena, &monitor))
        return false;
    const bool is_bad =
        watch->decision != MONITOR_HEALTHY || is_checked || plan_has_early_errors(plan, &monitor);
    const bool is_decided =
        monitor.acknowledged || watch->phase == MONITOR_STOPPED || monitor.stage != plan->current;
    if (is_bad ? is_decided : is_long_healthy(view, &monitor, time->now_ms))
        return false;
    const struct spell spell = read_spell(view, &monitor, time->now_ms, arena);
    if (!is_bad && (spell.reason == NULL || !time_is_before(time, spell.ended_ms + PROBLEM_STAYS_MS)))
        return false;
    out->condition = is_bad ? judge_bad_watch(view, plan, &monitor) : RELEASE_WAS_BAD;
    out->since_ms = spell.reason == NULL ? 0 : spell.edge_ms;
    out->rate = words_percent(watch->error_rate_bps, arena);
    out->why = out->condition == RELEASE_ERRORS ? say_error_limit(view_reader(view), plan, &monitor, arena)
               : out->condition == RELEASE_SUSPECT
                   ? words_line(arena_printf(arena, "The reason: %s", watch->reason), arena)
                   : words_sentence(is_bad ? watch->reason : spell.reason, arena);
    return true;
}

void monitor_explain_wait(struct view *view, const struct plan *plan, struct arena *arena,
                          struct finding *out)
{
    const struct reader reader = view_reader(view);
    struct monitor monitor;
    const struct monitor_watch *watch = &monitor.watch;
    if (!monitor_read(reader, plan->plan_id, arena, &monitor))
        return;
    const bool is_stopped = out->condition == RELEASE_UNWATCHED;
    out->since_ms = store_wall_ms(reader_meta(reader),
                                  is_stopped ? watch->ended_ms : watch->from_ms + watch->settings.watch_ms);
    out->why = is_stopped ? words_reason(monitor.ended_by, monitor.end_reason, arena)
                          : words_sentence(watch->reason, arena);
}

/* --- after a rollback --- */

bool monitor_awaits_recovery(struct view *view, const struct plan *plan, struct attention_time *time)
{
    return (plan_stages_flags(plan) || plan_sum(plan, NODE_REVERTED) > 0) &&
           time_is_before(time, aftercare_verdict_due_ms(view_reader(view), plan));
}

const char *monitor_name_unconfirmed(struct view *view, struct attention_time *time, struct arena *arena)
{
    const char *names[NAMES_SHOWN], *plan_id;
    struct store_key after = {.length = 0};
    uint64_t count = 0;
    struct plan plan;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    while ((plan_id = aftercare_find_next(view, 0, &after, &one)) != NULL) {
        if (plan_read_alone(view_reader(view), plan_id, &one, &plan) &&
            monitor_awaits_recovery(view, &plan, time) && count++ < NAMES_SHOWN)
            names[count - 1] =
                arena_printf(arena, "%s %s", plan_stages_flags(&plan) ? "the change of" : plan.artifact.name,
                             plan.artifact.version);
        arena_clear(&one);
    }
    return count == 0 ? NULL : words_names(names, count, arena);
}
