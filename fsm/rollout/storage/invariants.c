#include "fsm/rollout/storage/invariants.h"

#include "base/invariant.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"

#define OF_PLAN(condition) INVARIANT(condition, "plan %s", plan->plan_id)
#define OF_SEAT(condition) INVARIANT(condition, "host %s in plan %s", node->node_id, plan->plan_id)

/* A count that has dropped below zero must not hide in a sum. */
static bool add_up_to(const uint64_t *counts, size_t length, uint64_t limit)
{
    for (size_t i = 0; i < length; i++) {
        if (counts[i] > limit)
            return false;
        limit -= counts[i];
    }
    return true;
}

static bool is_taken_back(const struct plan *plan)
{
    return plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED;
}

/* --- a plan --- */

/* Each count is of hosts in one state, so it can't exceed their number. */
static void check_counts(const struct plan *plan, const struct plan_counts *counts)
{
    const uint64_t *hosts = counts->state;
    OF_PLAN(add_up_to(hosts, NODE_STATE_COUNT, plan->node_count));
    OF_PLAN(counts->queued <= hosts[NODE_PENDING]);
    OF_PLAN(counts->called <= hosts[NODE_PENDING]);
    OF_PLAN(counts->parked <= hosts[NODE_OFFERED]);
    OF_PLAN(counts->unproven <= hosts[NODE_ACTIVATED]);
    OF_PLAN(counts->unheard <= hosts[NODE_ACTIVATED]);
    OF_PLAN(counts->harmed <= counts->unproven);
    OF_PLAN(counts->reverting <= hosts[NODE_REVERT_OFFERED]);
    OF_PLAN(counts->exposed <= plan->node_count);
    OF_PLAN(add_up_to(counts->waiting, CLAIM_COUNT, plan->node_count));
}

static void check_stage(const struct plan *plan, const struct plan_stage *stage)
{
    check_counts(plan, &stage->counts);
    OF_PLAN(stage->phase != STAGE_PENDING || stage->closed_ms == 0);
    OF_PLAN(stage->phase != STAGE_OPEN || (stage->opened_ms != 0 && stage->closed_ms == 0));
    OF_PLAN(stage->phase == STAGE_PENDING || plan->started);
    OF_PLAN(!stage->forced || stage->phase == STAGE_PROMOTED || stage->phase == STAGE_ROLLED_BACK);
}

static void check_course(const struct plan *plan)
{
    const bool has_ended = plan_phase_terminal(plan->phase);
    OF_PLAN(has_ended == (plan->ended_ms != 0));
    OF_PLAN(!plan->started || (plan->phase != PLAN_DRAFT && plan->phase != PLAN_PUBLISHED));
    OF_PLAN(plan->phase != PLAN_COMPLETED || plan->current + 1 == plan->stage_count);
    OF_PLAN(plan->superseded_by == NULL || plan->phase == PLAN_CANCELLED);
    OF_PLAN(plan->revert.state == REVERT_NONE || is_taken_back(plan));
    OF_PLAN(!plan->budget.is_final || is_taken_back(plan));
    OF_PLAN(!plan->guard.has_completed || has_ended);
    OF_PLAN(!plan->budget.is_paused || is_taken_back(plan));
}

void invariants_check_plan(const struct plan *plan)
{
    check_course(plan);
    check_counts(plan, &plan->outside);
    for (size_t i = 0; i < plan->stage_count; i++)
        check_stage(plan, &plan->stages[i]);

    /* A host has at most one slot and one mark. */
    OF_PLAN(plan->budget.slots[SLOT_NONE] == 0);
    OF_PLAN(add_up_to(plan->budget.slots, SLOT_COUNT, plan->node_count));
    OF_PLAN(plan->start.marks[START_MARK_NONE] == 0);
    OF_PLAN(add_up_to(plan->start.marks, START_MARK_COUNT, plan->node_count));
    OF_PLAN(plan->budget.silent <= plan->node_count);
    OF_PLAN(plan->budget.overdue <= plan->node_count);

    /* The previous release couldn't read a start plan, and only a guard can judge one. */
    OF_PLAN(!plan_orders_starts(plan) || (plan->level >= LEVEL_8 && plan_is_guarded(plan)));
}

/* --- a seat --- */

void invariants_check_seat(const struct plan *plan, const struct plan_node *node)
{
    const enum node_state state = node->state;
    const bool goes_back =
        state == NODE_REVERT_OFFERED || state == NODE_REVERTED || state == NODE_REVERT_FAILED;
    OF_SEAT(plan_node_fits(plan, node));

    /* The flags that its plan counts; see check_counts(). */
    OF_SEAT(!node->queued || state == NODE_PENDING);
    OF_SEAT(!node->called || state == NODE_PENDING);
    OF_SEAT(!node->parked || state == NODE_OFFERED);
    OF_SEAT(!node->unproven || state == NODE_ACTIVATED);
    OF_SEAT(!node->unheard || state == NODE_ACTIVATED);
    OF_SEAT(!node->harmed || node->unproven);
    OF_SEAT(!node->reverting || state == NODE_REVERT_OFFERED);

    /* A rollback's wave offers the way back to each exposed host, and would do so twice. */
    OF_SEAT(!node->exposed || (state != NODE_REVERT_OFFERED && state != NODE_REVERTED));
    OF_SEAT(!goes_back || is_taken_back(plan));
    OF_SEAT(!node->called || plan_is_guarded(plan));
    OF_SEAT(node->start.mark == START_MARK_NONE || plan_orders_starts(plan));
    OF_SEAT(node->budget.slot != SLOT_SWITCHING || node->budget.list == CLAIM_NONE);
}
