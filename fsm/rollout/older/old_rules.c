#include "fsm/rollout/older/old_rules.h"

#include <inttypes.h>
#include <stdio.h>

#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"

bool level_1_health_passed(const struct plan_stage *stage, char *detail)
{
    const uint64_t good = stage->counts.state[NODE_ACTIVATED], bad = stage->counts.state[NODE_FAILED];
    if (good + bad == 0)
        snprintf(detail, GATE_DETAIL_BYTES, "no node has reported yet");
    else if (bad == 0)
        snprintf(detail, GATE_DETAIL_BYTES, "%" PRIu64 " node%s activated, none failed", PLAN_NODES(good));
    else
        snprintf(detail, GATE_DETAIL_BYTES, "%" PRIu64 " of %" PRIu64 " nodes failed", bad, good + bad);
    return good > 0 && bad == 0;
}

bool level_1_ratio_passed(const struct plan_stage *stage, const struct plan_gate *gate, char *detail)
{
    const uint64_t good = stage->counts.state[NODE_ACTIVATED], all = good + stage->counts.state[NODE_FAILED];
    if (all == 0)
        snprintf(detail, GATE_DETAIL_BYTES, "no node has reported yet; %" PRIu64 " %% must succeed",
                 gate->min_percent);
    else
        snprintf(detail, GATE_DETAIL_BYTES, "%" PRIu64 " of %" PRIu64 " nodes succeeded; %" PRIu64 " %% must",
                 good, all, gate->min_percent);
    return all > 0 && good * 100 >= gate->min_percent * all;
}

uint64_t level_1_due_ms(const struct plan *plan, bool wave_is_ready, uint64_t now_ms)
{
    if (plan->phase == PLAN_PUBLISHED)
        return plan->start_ms;
    if (plan->phase == PLAN_ACTIVE && plan->stages[plan->current].phase == STAGE_OPEN)
        return stage_soak_end_ms(&plan->stages[plan->current], now_ms);
    if (plan->phase == PLAN_ROLLED_BACK && wave_is_ready)
        return now_ms == 0 ? 1 : now_ms; /* 0 would mean never */
    return 0;
}

bool plan_hosts_ready(const struct plan *plan)
{
    return plan->level >= LEVEL_2 && plan->level < LEVEL_3 && plan->phase == PLAN_ACTIVE &&
           !plan_halted(plan) && plan->hosts_seen <= plan->current;
}
