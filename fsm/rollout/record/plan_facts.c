/* Facts that follow from a plan's record alone: its stages, its counters and its monitor. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "fsm/retired/marks.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"

size_t plan_stage_find(const struct plan *plan, const char *stage_id)
{
    for (size_t i = 0; i < plan->stage_count; i++)
        if (strcmp(plan->stages[i].spec.stage_id, stage_id) == 0)
            return i;
    return PLAN_STAGE_UNKNOWN;
}

const char *plan_current_stage_id(const struct plan *plan)
{
    return plan->started ? plan->stages[plan->current].spec.stage_id : NULL;
}

struct plan_counts *plan_counts_of(struct plan *plan, uint64_t stage)
{
    CHECK(stage == PLAN_STAGE_NONE || stage < plan->stage_count, "stage %" PRIu64 " of %zu", stage,
          plan->stage_count);
    return stage == PLAN_STAGE_NONE ? &plan->outside : &plan->stages[stage].counts;
}

uint64_t plan_sum(const struct plan *plan, enum node_state state)
{
    uint64_t sum = plan->outside.state[state];
    for (size_t i = 0; i < plan->stage_count; i++)
        sum += plan->stages[i].counts.state[state];
    return sum;
}

uint64_t plan_exposed(const struct plan *plan)
{
    uint64_t sum = plan->outside.exposed;
    for (size_t i = 0; i < plan->stage_count; i++)
        sum += plan->stages[i].counts.exposed;
    return sum;
}

const struct plan_gate *stage_gate(const struct plan_stage *stage, enum gate_kind kind)
{
    for (size_t i = 0; i < stage->spec.gate_count; i++)
        if (stage->spec.gates[i].kind == (uint32_t)kind)
            return &stage->spec.gates[i];
    return NULL;
}

bool plan_hosts_known(const struct plan *plan)
{
    const struct plan_stage *open = &plan->stages[plan->current];
    return !plan->has_fleet || (open->met && !stage_uncounted(open));
}

uint64_t stage_count_unanswered(const struct plan_stage *stage)
{
    return stage->counts.state[NODE_PENDING] + stage->counts.state[NODE_OFFERED];
}

bool plan_share_waits(const struct plan *plan)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    return plan->phase == PLAN_ACTIVE && stage->phase == STAGE_OPEN && stage->met && stage_uncounted(stage);
}

bool plan_is_guarded(const struct plan *plan)
{
    return plan->guard.spec.prove_seconds != 0;
}

bool plan_guard_overrides(const struct plan_guard_spec *spec, const char *name)
{
    for (size_t i = 0; i < spec->despite_count; i++)
        if (text_same(spec->despite[i], name))
            return true;
    return false;
}

bool plan_has_old_rules(const struct plan *plan)
{
    return plan->rules < LEVEL_4;
}

uint64_t plan_count_live_stages(const struct plan *plan)
{
    return plan_is_guarded(plan) ? plan->stage_count : plan->current + 1;
}

bool plan_is_under_way(const struct plan *plan)
{
    return !plan_phase_terminal(plan->phase) || plan->revert.state == REVERT_RUNNING;
}

bool plan_is_withdrawn(const struct plan *plan)
{
    return plan->phase == PLAN_CANCELLED
               ? plan->superseded_by == NULL
               : plan->phase == PLAN_ROLLED_BACK && plan->revert.state != REVERT_KEPT;
}

bool plan_is_offering(const struct plan *plan)
{
    return (plan->phase == PLAN_ACTIVE || plan->phase == PLAN_COMPLETED) && !plan_halted(plan) &&
           !plan_is_frozen(plan);
}

bool plan_doubted_by(const struct plan *plan, const struct plan *other)
{
    const uint64_t opened_ms = plan->stages[plan->current].opened_ms;
    return strcmp(plan->plan_id, other->plan_id) != 0 &&
           text_same(plan->artifact.version, other->artifact.version) && other->phase == PLAN_ROLLED_BACK &&
           other->revert.state != REVERT_KEPT &&
           (!other->guard.spec.skip_promote || other->guard.harm != NULL) &&
           other->ended_ms > (plan->retried_ms > opened_ms ? plan->retried_ms : opened_ms);
}

bool plan_node_silent(const struct plan *plan, const struct plan_node *node)
{
    return node->state == NODE_REVERT_OFFERED && node->updated_ms <= plan->revert.given_up_ms;
}

uint64_t plan_revert_stay(const struct plan *plan)
{
    const uint64_t running = plan_sum(plan, NODE_ACTIVATED), waiting = plan_exposed(plan);
    return running < waiting ? 0 : running - waiting;
}

bool monitor_awaited(const struct plan *plan)
{
    return plan->monitor.gate == PLAN_WATCHED;
}

bool monitor_watches(const struct plan *plan)
{
    return monitor_awaited(plan) || plan->monitor.gate == PLAN_WATCH_PASSED;
}

uint64_t monitor_scope(const struct plan *plan, uint64_t *hosts)
{
    const uint64_t own = plan->stages[plan->current].counts.state[NODE_ACTIVATED];
    const bool whole = plan->current + 1 == plan->stage_count || own == 0;
    *hosts = whole ? plan_sum(plan, NODE_ACTIVATED) : own;
    return whole ? PLAN_STAGE_NONE : plan->current;
}

bool plan_is_frozen(const struct plan *plan)
{
    return plan->phase == PLAN_ACTIVE && (plan->frozen_by != NULL || plan->was_frozen);
}
