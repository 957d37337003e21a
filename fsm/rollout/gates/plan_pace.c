/* How many hosts may change now: `max_parallel` of a stage, and the pace of a rollback. */
#include <inttypes.h>

#include "base/check.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"

static bool is_staged_below_level_8(const struct plan *plan, enum rollback_origin origin)
{
    const bool is_held =
        budget_applies(plan) && plan->revert.pace == REVERT_STAGED &&
        (plan->budget.is_paused || plan->budget.failed != NULL || plan->budget.others.goes_later ||
         plan_sum(plan, NODE_REVERT_FAILED) > 0 || budget_find_stall(plan, UINT64_MAX) != STALL_NONE);
    return plan->one_per != NULL || (origin == ROLLBACK_BY_EXECUTE && is_held) ||
           (origin == ROLLBACK_BY_MONITOR && plan_is_guarded(plan));
}

enum revert_pace plan_default_pace(const struct plan *plan, enum rollback_origin origin)
{
    if (plan->level < LEVEL_8 && origin != ROLLBACK_BY_REQUEST)
        return is_staged_below_level_8(plan, origin) ? REVERT_STAGED : REVERT_IMMEDIATE;
    return plan->phase == PLAN_ROLLED_BACK && plan->revert.state == REVERT_RUNNING ? plan->revert.pace
                                                                                   : REVERT_STAGED;
}

uint64_t plan_room(const struct plan *plan, uint64_t stage)
{
    CHECK(stage < plan->stage_count, "stage %" PRIu64 " of %zu: outside of stages nobody is offered anything",
          stage, plan->stage_count);
    const uint64_t most = plan->stages[stage].spec.max_parallel;
    const struct plan_counts *counts = &plan->stages[stage].counts;
    const bool holds = plan->stages[stage].spec.healthy_seconds != 0;
    const uint64_t offered = counts->state[NODE_OFFERED] - counts->parked + (holds ? counts->unproven : 0);
    if (plan->phase == PLAN_COMPLETED) /* only the budget limits hosts that come late */
        return UINT64_MAX;
    if (plan_is_guarded(plan))
        return guard_room(plan);
    return most == 0 ? UINT64_MAX : most > offered ? most - offered : 0;
}

bool plan_has_place(const struct plan *plan, uint64_t stage)
{

    if (plan->phase == PLAN_COMPLETED &&
        plan_kind(plan)->waits_for_proof) /* late hosts wait for each other's rates */
        return !start_plan_has_trouble(plan) &&
               plan->start.marks[START_MARK_REPAIRED] < plan->stages[plan->current].spec.max_parallel;
    return plan_phase_terminal(plan->phase) || stage == PLAN_STAGE_NONE || plan_room(plan, stage) > 0 ||
           guard_room_for_repairs(plan) > 0;
}

bool plan_has_place_again(const struct plan *plan, uint64_t stage)
{
    return (plan_is_guarded(plan) && !plan_kind(plan)->hurries_repairs) || plan_has_place(plan, stage);
}

bool plan_queue_has_room(const struct plan *plan, uint64_t stage)
{
    const struct plan_counts *counts = &plan->stages[stage].counts;
    const uint64_t held = counts->waiting[CLAIM_PARTNER];
    return (held == 0 || counts->queued > held) && plan_room(plan, stage) > 0 &&
           budget_room(plan, stage, CLAIM_SERVING) > 0;
}

bool plan_queue_ready(const struct plan *plan)
{
    if (plan->phase != PLAN_ACTIVE || plan_halted(plan) || plan_is_frozen(plan))
        return false;
    for (uint64_t i = 0; i < plan_count_live_stages(plan); i++)
        if (plan->stages[i].counts.queued > 0 && plan_queue_has_room(plan, i))
            return true;
    return false;
}

bool plan_wave_is_paced(const struct plan *plan, uint64_t stage)
{
    return !plan_has_old_rules(plan) && plan->revert.pace == REVERT_STAGED && stage != PLAN_STAGE_NONE &&
           plan->stages[stage].spec.max_parallel != 0;
}

bool plan_wave_has_room(const struct plan *plan, uint64_t stage)
{
    if (budget_applies(plan))
        return budget_room(plan, stage, CLAIM_SERVING) > 0;
    return !plan_wave_is_paced(plan, stage) || stage < plan->revert.given_up ||
           plan->stages[stage].counts.reverting < plan->stages[stage].spec.max_parallel;
}

/* Hosts that are down may have used up their tries, and then don't hold up those that serve. */
static bool has_hosts_to_offer(const struct plan *plan, const struct plan_counts *counts)
{
    const uint64_t down =
        budget_has_failed_on_down_host(plan) ? counts->waiting[CLAIM_OUT] + counts->waiting[CLAIM_DEAD] : 0;
    return counts->exposed > counts->waiting[CLAIM_PARTNER] + down;
}

/* Only while a host is switching: those that are down count against the budget instead. A guarded plan
 * doesn't wait for those that go to a newer plan's version either. */
static bool awaits_answers(const struct plan *plan, size_t position, const struct plan_counts *counts)
{
    const uint64_t *slots = plan->budget.slots;
    const uint64_t idle = budget_count_unserved(plan) + slots[SLOT_AWAY] + slots[SLOT_PREPARING];
    const bool all_have_slots = plan_is_guarded(plan); /* a host without an agent has none */
    const bool has_only_idle =
        slots[SLOT_SWITCHING] == 0 && (all_have_slots || counts->state[NODE_REVERT_OFFERED] <= idle);
    return plan->revert.pace == REVERT_STAGED && counts->state[NODE_REVERT_OFFERED] > 0 &&
           position >= plan->revert.given_up && !has_only_idle;
}

bool plan_wave_has_come(const struct plan *plan, uint64_t stage)
{
    const struct plan_counts *counts;
    uint64_t earlier;
    for (size_t i = 0; plan->revert.pace == REVERT_STAGED && plan_wave_stage_at(plan, i, &earlier, &counts) &&
                       earlier < stage;
         i++)
        if (has_hosts_to_offer(plan, counts) || awaits_answers(plan, i, counts))
            return false;
    return true;
}

bool plan_wave_next_stage(const struct plan *plan, uint64_t *stage)
{
    const struct plan_counts *counts;
    for (size_t i = 0; plan_wave_stage_at(plan, i, stage, &counts); i++) {
        if (has_hosts_to_offer(plan, counts))
            return plan_wave_has_room(plan, *stage);
        if (awaits_answers(plan, i, counts))
            return false;
    }
    return false;
}

bool plan_wave_reaches(const struct plan *plan, uint64_t stage)
{
    uint64_t next;
    if (plan->revert.pace != REVERT_STAGED || plan->revert.state == REVERT_NO_TARGET)
        return true; /* without a version of its own it brings nobody back: hosts go where older plans have them */
    return !plan_wave_next_stage(plan, &next) ? plan_exposed(plan) == 0
                                              : stage <= next; /* PLAN_STAGE_NONE is the last */
}

bool plan_wave_is_answered(const struct plan *plan)
{
    return plan_exposed(plan) == 0 && plan_sum(plan, NODE_REVERT_OFFERED) == 0;
}

bool plan_wave_ready(const struct plan *plan)
{
    uint64_t stage;
    if ((plan->revert.state == REVERT_RUNNING && plan_wave_is_answered(plan)) ||
        (plan->revert.state == REVERT_DONE && plan_exposed(plan) > 0))
        return true; /* since a newer plan took nodes away, or left them here */
    return plan->revert.state == REVERT_RUNNING && plan_wave_next_stage(plan, &stage);
}
