/* Checks the invariants at the head of plan.h. */
#include "base/check.h"
#include "fsm/rollout/record/record.h"

/* The invariants of fsm/rollout/record/plan.h that concern one stage. @return what is wrong, or NULL */
static const char *stage_unsound(const struct plan *plan, size_t i)
{
    const struct plan_stage *stage = &plan->stages[i];
    const bool live = plan->phase == PLAN_ACTIVE || plan->phase == PLAN_PAUSED;
    if (stage->phase == STAGE_OPEN && (!live || i != plan->current))
        return "(1) a stage is open that isn't current, or in a plan that isn't live";
    if (i < plan->current && (stage->phase == STAGE_PENDING || stage->phase == STAGE_OPEN))
        return "(2) a stage is behind and not left";
    if (i > plan->current && stage->phase != STAGE_PENDING)
        return "(2) a stage is ahead and not pending";
    if (stage->clock_running && (stage->phase != STAGE_OPEN || plan->phase != PLAN_ACTIVE))
        return "(3) a stage soaks that isn't open, or in a plan that isn't active";
    return NULL;
}

const char *plan_unsound(const struct plan *plan)
{
    if ((plan->artifact.version == NULL) == (plan->start.group == NULL))
        return "it must either bring a version or order starts";
    uint64_t nodes = 0;
    if (plan->stage_count < 1 || plan->stage_count > PLAN_STAGES_MAX || plan->current >= plan->stage_count)
        return "its current stage is none of its stages";
    for (size_t i = 0; i < plan->stage_count; i++) {
        const char *why = stage_unsound(plan, i);
        if (why != NULL)
            return why;
        for (size_t state = 0; state < NODE_STATE_COUNT; state++)
            nodes += plan->stages[i].counts.state[state];
    }
    for (size_t state = 0; state < NODE_STATE_COUNT; state++)
        nodes += plan->outside.state[state];
    if (nodes != plan->node_count)
        return "(4) it counts other nodes than it has";
    return plan->filed_ms > plan_still_since_ms(plan) ? "(5) it is filed later than it moved" : NULL;
}

void plan_check(const struct plan *plan)
{
    const char *why = plan_unsound(plan);
    CHECK(why == NULL, "plan %s: %s", plan->plan_id, why);
}

bool plan_node_fits(const struct plan *plan, const struct plan_node *node)
{
    return (node->stage == PLAN_STAGE_NONE || node->stage < plan->stage_count) &&
           (node->budget.list_stage == PLAN_STAGE_NONE || node->budget.list_stage < plan->stage_count);
}
