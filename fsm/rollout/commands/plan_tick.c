/* What time alone does to plans: starts, soaks, revert waves, stalls.
 *
 * Queues in the store are ordered by time, so a tick looks at no plan that has nothing to do: key 'D' has
 * plans by when they want one, key 'S' by when they start, key 'u' by when those that can be stuck last
 * moved.
 */
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "fsm/flags/freeze.h"
#include "fsm/recovered.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/commands/start_plans.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/progress/progress.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/destinations.h"

/* Fuzzed by: state */

#define WAITS_BYTES      1024u
#define FREEZE_WAKES_MAX 8u

struct due_plan {
    uint64_t time_ms;
    const char *plan_id;
};

struct due_list {
    struct arena *arena;
    size_t head;
    uint64_t until_ms; /* inclusive */
    struct due_plan *plans;
    uint32_t count, count_max;
};

static bool gather_due(void *context, struct span key, struct span value)
{
    struct due_list *list = context;
    struct due_plan *plan = &list->plans[list->count];
    (void)value;
    plan_time_key_read(key, list->head, list->arena, &plan->time_ms, &plan->plan_id);
    if (plan->time_ms > list->until_ms)
        return false;
    return ++list->count < list->count_max;
}

static struct due_list list_due(struct apply *apply, struct store_key prefix, uint64_t until_ms,
                                uint32_t count_max)
{
    struct due_list list = {.arena = apply->arena,
                            .head = prefix.length,
                            .until_ms = until_ms,
                            .plans = arena_new(apply->arena, count_max * sizeof(struct due_plan)),
                            .count_max = count_max};
    store_scan(apply->store, &prefix, false, gather_due, &list);
    return list;
}

static struct store_key due_prefix(void)
{
    return store_key1('D', span_of(NULL, 0));
}

static struct store_key start_prefix(void)
{
    return store_key1('S', span_of(NULL, 0));
}

static struct store_key unmoved_prefix(bool recorded)
{
    const uint8_t byte = recorded ? 1 : 0;
    return store_key1('u', span_of(&byte, 1));
}

/* What has happened while it waited may speak against it, such as a hotfix that it would undo. Then a person decides. */
static void start_scheduled(struct apply *apply, struct plan *plan)
{
    const struct plan_findings found = plan_findings(apply_reader(apply), plan);
    const enum plan_finding refusal = plan_find_refusal(plan, &found);
    const char *objection = refusal != FINDING_COUNT ? found.texts[refusal] : found.overtaken;
    struct plan_verdict verdict;
    if (objection == NULL)
        objection = policy_find_objection(apply_reader(apply), plan);
    if (objection == NULL && plan->published_ms < recovered_read(apply_reader(apply), apply->arena).time_ms)
        objection = RECOVERED_PAUSE;
    plan_enter(apply, plan, PLAN_EVENT_START);
    plan_open_first(apply, plan);
    if (objection != NULL)
        (void)plan_pause(apply, plan, objection, &verdict);
}

static void compare_host(struct apply *apply, struct plan *plan, const char *host_id, uint32_t *budget)
{
    if (plan_lineup_find(apply->lineup, plan->plan_id) == plan)
        plan_lineup_settle_for(apply, apply->lineup, host_id, budget);
}

static void plan_due(struct apply *apply, struct plan *plan, uint32_t *wave_budget)
{
    if (plan->phase == PLAN_PUBLISHED && plan->start_ms <= apply_wall_ms(apply))
        start_scheduled(apply, plan);
    plan_guard_run(apply, plan);
    start_plan_sweep(apply, plan, wave_budget);
    if (start_plan_watches_at_rest(plan))
        plan_proof_run(apply, plan, compare_host, wave_budget);
    plan_lists_run(apply, plan, wave_budget);
    if (plan->phase == PLAN_ACTIVE) {
        plan_leaving_run(apply, plan, wave_budget);
        plan_proof_run(apply, plan, compare_host, wave_budget);
        if (plan->phase == PLAN_ACTIVE && plan->stages[plan->current].deadline_ms != 0) /* it is past */
            plan_deadline_follow(apply, plan);
        plan_queue_run(apply, plan, wave_budget);
        plan_deadline_run(apply, plan, wave_budget);
        if (plan->phase == PLAN_ACTIVE) /* the deadline may have ended it */
            plan_advance(apply, plan);
    } else if (plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED) {
        plan_wave_run(apply, plan, wave_budget);
    }
}

static void plan_stuck(struct apply *apply, struct plan *plan, uint64_t stuck_after_ms)
{
    const uint64_t since_ms = plan_still_since_ms(plan);
    if (since_ms > apply->time_ms - stuck_after_ms) {
        plan->filed_ms = since_ms; /* it has moved since it was filed */
        return;
    }
    char since[TIME_TEXT_BYTES];
    const char *reason = destinations_stuck_reason(apply_reader(apply), plan, apply->time_ms, apply->arena);
    time_format(store_wall_ms(store_meta(apply->store), since_ms), since);
    plan_record(apply, plan, NULL, EVENT_ROLLOUT_STUCK_DETECTED, "detect", NULL, "phase",
                plan_phase_names[plan->phase], "stage_id", plan_current_stage_id(plan), "stuck_since", since,
                "stuck_reason", reason, "threshold_seconds", apply_number(apply, stuck_after_ms / 1000),
                NULL);
    plan->stuck_recorded = true;
}

static void due_act(struct apply *apply, struct plan *plan, void *wave_budget)
{
    plan_due(apply, plan, wave_budget);
}

static void stuck_act(struct apply *apply, struct plan *plan, void *stuck_after_ms)
{
    plan_stuck(apply, plan, *(const uint64_t *)stuck_after_ms);
}

/* A plan does its part with all others of its artifact in sight. */
static void wake(struct apply *apply, const char *plan_id, uint32_t *wave_budget)
{
    struct lineup *lineup = NULL;
    struct apply_part part;
    struct plan plan;
    apply_part_begin(apply, &part);
    if (plan_read_alone(apply_reader(apply), plan_id, apply->arena, &plan) ||
        start_plan_read(apply_reader(apply), plan_id, apply->arena, &plan))
        lineup = plan_lineup_open(apply, plan.artifact.name);
    plan_with(apply, plan_id, due_act, wave_budget);
    if (lineup != NULL) {
        plan_lineup_spend(apply, lineup, wave_budget);
        plan_lineup_close(apply, lineup);
    }
    apply_part_end(apply, &part);
}

/* Is there time for another plan? All that a tick does counts. */
static bool has_time(const struct apply *apply, uint32_t budget)
{
    return budget > 0 && !plan_wrote_enough(apply);
}

/* The record is written first, since a plan that is woken may activate a switch itself. */
static void wake_after_freeze(struct apply *apply, uint32_t *budget)
{
    const struct store_key all = plan_phase_key(PLAN_ACTIVE, ""), limit = store_key_after(&all);
    struct freezes freezes = freezes_read(apply_reader(apply), apply->arena);
    const char *plan_ids[FREEZE_WAKES_MAX];
    if (!freezes.plans_wait || !has_time(apply, *budget))
        return;
    struct store_key first = plan_phase_key(PLAN_ACTIVE, freezes.woken != NULL ? freezes.woken : "");
    store_key_append_u8(&first, 0);
    const uint32_t count =
        plan_node_ids(apply, &first, &limit, all.length, apply->arena, FREEZE_WAKES_MAX, plan_ids);
    freezes.plans_wait = count == FREEZE_WAKES_MAX;
    freezes.woken = freezes.plans_wait ? plan_ids[count - 1] : NULL;
    freezes_write(apply, &freezes);
    for (uint32_t i = 0; i < count; i++)
        wake(apply, plan_ids[i], budget);
}

void plan_tick(struct apply *apply, uint64_t stuck_after_ms)
{
    uint32_t wave_budget = PLAN_WAVE_NODES_MAX;
    uint32_t rounds_budget = PLAN_ROUND_UNITS;
    const struct due_list due = list_due(apply, due_prefix(), apply->time_ms, PLAN_TICK_PLANS_MAX);
    const struct due_list starts = list_due(apply, start_prefix(), apply_wall_ms(apply), PLAN_TICK_PLANS_MAX);
    plan_take_over(apply);
    wake_after_freeze(apply, &wave_budget);
    plan_rounds_run(apply, &rounds_budget);
    for (uint32_t i = 0; i < due.count && has_time(apply, wave_budget); i++)
        wake(apply, due.plans[i].plan_id, &wave_budget);
    for (uint32_t i = 0; i < starts.count; i++)
        wake(apply, starts.plans[i].plan_id, &wave_budget);
    if (stuck_after_ms == 0 || apply->time_ms < stuck_after_ms)
        return;
    const struct due_list stuck =
        list_due(apply, unmoved_prefix(false), apply->time_ms - stuck_after_ms, PLAN_TICK_STUCK_MAX);
    for (uint32_t i = 0; i < stuck.count; i++)
        plan_with(apply, stuck.plans[i].plan_id, stuck_act, &stuck_after_ms);
}

struct first_time {
    size_t head;
    bool found;
    uint64_t time_ms;
};

static bool take_first(void *context, struct span key, struct span value)
{
    struct first_time *first = context;
    (void)value;
    CHECK(key.bytes > first->head + 8, "a time key of %zu bytes", key.bytes);
    first->found = true;
    first->time_ms = get_u64((const uint8_t *)key.data + first->head);
    return false;
}

static struct first_time first_time(struct view *view, struct store_key prefix)
{
    struct first_time first = {.head = prefix.length};
    view_scan(view, &prefix, false, take_first, &first);
    return first;
}

/* The state was converted, and hosts have yet to be compared for the first time: plan_take_over() */
static bool take_over_waits(struct reader reader)
{
    char artifact[NAME_BYTES_MAX + 1];
    return reader_meta(reader)->moment_ms == 0 && plan_artifact_after(reader, "", artifact);
}

uint64_t plan_next_deadline_ms(struct view *view, uint64_t stuck_after_ms)
{
    if (plan_rounds_wait(view) || take_over_waits(view_reader(view)))
        return FSM_DEADLINE_SWEEP;
    const struct first_time due = first_time(view, due_prefix());
    const struct first_time start = first_time(view, start_prefix());
    const struct first_time unmoved = first_time(view, unmoved_prefix(false));
    uint64_t first_ms = due.found ? due.time_ms : 0;
    if (start.found)
        first_ms = plan_earlier(first_ms, store_time_ms(reader_meta(view_reader(view)), start.time_ms));
    if (stuck_after_ms != 0 && unmoved.found)
        first_ms = plan_earlier(first_ms, unmoved.time_ms + stuck_after_ms);
    return first_ms;
}
