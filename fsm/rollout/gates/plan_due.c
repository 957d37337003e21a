/* When a plan next needs a tick. */
#include "fsm/fsm.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/record/record.h"

#define UNSETTLED_AGAIN_MS 5000u

uint64_t plan_deadline_ms(const struct plan *plan, uint64_t now_ms)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    const uint64_t first_ms = stage->spec.deadline_seconds * 1000;
    if (plan->phase != PLAN_ACTIVE || stage->phase != STAGE_OPEN || first_ms == 0 || plan_is_frozen(plan) ||
        (stage->deadline_ms != 0 && stage_count_unanswered(stage) == 0))
        return 0;
    if (plan->thawed_ms != 0 && now_ms < plan->thawed_ms + first_ms)
        return plan->thawed_ms + first_ms;
    const uint64_t limit_ms = stage->deadline_ms == 0 ? first_ms : stage->deadline_ms;
    const uint64_t open_ms = stage_open_ms(stage, now_ms);
    return open_ms >= limit_ms ? FSM_DEADLINE_SWEEP : now_ms + (limit_ms - open_ms);
}

static uint64_t find_due_ms(const struct plan *plan, uint64_t now_ms)
{
    if (plan->phase == PLAN_PUBLISHED)
        return 0;        /* its start is no time of the state */
    if (plan->unsettled) /* it is looked at when its hosts have been; and sometimes, if it isn't among the newest */
        return plan->stored.due_ms > now_ms ? plan->stored.due_ms : now_ms + UNSETTLED_AGAIN_MS;
    if (plan_stage_done(plan, now_ms) || plan_wave_ready(plan) || plan_queue_ready(plan) ||
        (plan->leaving != 0 && plan->phase == PLAN_ACTIVE))
        return FSM_DEADLINE_SWEEP;
    if (plan->phase == PLAN_ACTIVE && plan->stages[plan->current].phase == STAGE_OPEN)
        return plan_earlier(plan_earlier(stage_soak_end_ms(&plan->stages[plan->current], now_ms),
                                         plan_deadline_ms(plan, now_ms)),
                            plan_proof_ms(plan));
    return plan_wave_limit_ms(plan);
}

uint64_t plan_due_ms(const struct plan *plan, uint64_t now_ms)
{
    return plan_earlier(plan_earlier(find_due_ms(plan, now_ms), start_plan_due_ms(plan, now_ms)),
                        plan_earlier(guard_due_ms(plan), budget_due_ms(plan)));
}
