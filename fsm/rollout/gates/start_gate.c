#include "fsm/rollout/gates/start_gate.h"

#include "fsm/rollout/gates/blockers.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/record.h"

static uint64_t count_failed(const struct plan *plan)
{
    return plan_sum(plan, NODE_FAILED) - plan->outside.state[NODE_FAILED];
}

bool start_plan_has_trouble(const struct plan *plan)
{
    return plan_orders_starts(plan) &&
           (count_failed(plan) + plan->start.marks[START_MARK_LOST] > 0 || plan->start.suspicion != NULL);
}

bool start_plan_awaits_late_host(const struct plan *plan)
{
    return plan->phase == PLAN_COMPLETED && plan_orders_starts(plan) && !plan->start.is_retired &&
           plan->start.marks[START_MARK_REPAIRED] + count_failed(plan) > 0;
}

bool start_plan_watches_at_rest(const struct plan *plan)
{
    return start_plan_awaits_late_host(plan) || (plan->phase == PLAN_PAUSED && plan_orders_starts(plan));
}

bool start_plan_leaves_unfinished(const struct plan *plan)
{
    return plan->start.is_undo && !plan->start.is_new;
}

bool start_plan_watches(const struct plan *plan, const struct plan_node *node)
{
    return plan_is_under_way(plan) || (plan->phase == PLAN_COMPLETED && node->stage != PLAN_STAGE_NONE &&
                                       !start_plan_leaves_unfinished(plan));
}

static bool needs_proof(const struct plan *plan)
{
    return plan->start.is_new && !plan->start.is_undo && plan->start.has_users && plan->current == 0;
}

bool start_plan_has_nothing_to_do(const struct plan *plan)
{
    return plan_orders_starts(plan) && guard_count_scope(plan) == 0 && !needs_proof(plan) &&
           (plan->outside.state[NODE_FAILED] == 0 || plan->start.resumed_ms != 0 || plan->current > 0);
}

bool start_plan_has_failed_everywhere(const struct plan *plan)
{
    const uint64_t failed = plan_sum(plan, NODE_FAILED);
    return (plan->start.is_new || plan->start.is_undo) && plan_is_under_way(plan) && failed > 0 &&
           (failed == plan->node_count || (needs_proof(plan) && guard_count_scope(plan) == 0));
}

bool start_plan_awaits_first_host(const struct plan *plan)
{
    return plan->start.is_new && !plan->start.is_undo && plan->current == 0 &&
           guard_find_blocker(plan) == BLOCKER_EMPTY_SCOPE;
}

/* @return STOP_NONE: no host holds the plan up */
static enum restart_stop find_stall(const struct plan *plan, uint64_t now_ms)
{
    const enum stall stall = budget_find_stall(plan, now_ms);
    return stall == STALL_NONE        ? STOP_NONE
           : stall == STALL_PARTNER   ? STOP_PARTNER
           : stall == STALL_LAST_HOST ? STOP_LAST_HOST
                                      : STOP_HOSTS_DOWN;
}

static struct start_stand stop_for(enum restart_stop stop, enum plan_blocker blocker)
{
    return (struct start_stand){RESTART_STOPPED, stop, blocker};
}

/* A silent first host may only be rebooting, so it gets as long as a release's canary. */
static bool awaits_first_host(const struct plan *plan)
{
    return plan_kind(plan)->way_back != BACK_NEVER && plan->current == 0 && count_failed(plan) == 0 &&
           plan->start.marks[START_MARK_LOST] > 0 && plan->guard.look_ms != 0 &&
           plan->guard.misses < GUARD_MISSES_MAX;
}

/* A host that waits for its window or a hold needs no person. */
static struct start_stand judge_active(const struct plan *plan, uint64_t now_ms)
{
    const uint64_t *marks = plan->start.marks;
    const struct start_stand runs = {.phase = RESTART_RUNNING};
    if (plan->guard.harm != NULL || marks[START_MARK_RETURNING] > 0 || awaits_first_host(plan))
        return runs;
    if (count_failed(plan) + marks[START_MARK_LOST] > 0)
        return stop_for(STOP_FAILURE,
                        marks[START_MARK_LOST] > 0 ? BLOCKER_CANARY_SILENT : BLOCKER_FAILED_HOSTS);
    if (plan->current == 0 && marks[START_MARK_DOUBTFUL] > 0)
        return stop_for(STOP_UNPROVEN, BLOCKER_UNDECIDED);
    if (plan->unsettled)
        return (struct start_stand){plan->start.phase, plan->start.stop, BLOCKER_COMPARING};
    if (plan->start.suspicion != NULL)
        return stop_for(STOP_FAILURE, BLOCKER_WATCH_ENDED);
    const enum plan_blocker blocker = blockers_find_wait(plan, plan_blockers(plan, now_ms));
    if (blocker == BLOCKER_HOSTS_DOWN || blocker == BLOCKER_PARTNER_DOWN)
        return stop_for(find_stall(plan, now_ms), blocker);
    if (blocker == BLOCKER_NONE ||
        (marks[START_MARK_WAITS] > 0 && (blocker == BLOCKER_HOSTS_UNAVAILABLE || blocker == BLOCKER_STUCK)))
        return runs;
    return stop_for(blocker == BLOCKER_FAILED_HOSTS ? STOP_FAILURE : STOP_UNPROVEN, blocker);
}

/* A completed plan is shown as running until the hosts that have waited are done. Hosts that come later
 * don't reopen it, unless they fail. */
static struct start_stand judge_completed(const struct plan *plan, uint64_t now_ms)
{
    const bool has_work = plan->start.marks[START_MARK_WAITS] + plan_sum(plan, NODE_OFFERED) > 0;
    if (count_failed(plan) > 0)
        return stop_for(STOP_FAILURE, BLOCKER_FAILED_HOSTS);
    if (!has_work || plan->start.phase == RESTART_COMPLETED)
        return (struct start_stand){.phase = RESTART_COMPLETED};
    return find_stall(plan, now_ms) != STOP_NONE ? stop_for(find_stall(plan, now_ms), BLOCKER_HOSTS_DOWN)
                                                 : (struct start_stand){.phase = RESTART_RUNNING};
}

struct start_stand start_plan_judge(const struct plan *plan, uint64_t now_ms)
{
    if (plan->start.is_retired || plan->phase == PLAN_PAUSED || plan->halted)
        return (struct start_stand){plan->start.phase, plan->start.stop, BLOCKER_PAUSED};
    return plan->phase == PLAN_COMPLETED ? judge_completed(plan, now_ms) : judge_active(plan, now_ms);
}

uint64_t start_plan_due_ms(const struct plan *plan, uint64_t now_ms)
{
    if (!plan_orders_starts(plan))
        return 0;
    if (plan->start.is_retired)
        return plan->start.is_swept ? 0 : now_ms;
    const bool may_stall = plan->start.phase == RESTART_RUNNING && find_stall(plan, UINT64_MAX) != STOP_NONE;
    uint64_t due_ms = may_stall ? now_ms + BUDGET_ANSWER_MS / 3 : 0;
    for (size_t i = 0; start_plan_watches_at_rest(plan) && i < plan->stage_count; i++)
        due_ms = plan_earlier(due_ms, plan->stages[i].proven_ms);
    return due_ms;
}
