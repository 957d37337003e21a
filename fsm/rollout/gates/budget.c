#include "fsm/rollout/gates/budget.h"

#include <string.h>

#include "base/amount.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fsm.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_target.h"

/* --- one plan --- */

bool budget_applies(const struct plan *plan)
{
    return !plan_stages_flags(plan);
}

static bool is_lifted(const struct plan *plan)
{
    return plan_is_withdrawn(plan) && plan->revert.pace == REVERT_IMMEDIATE;
}

/* A host that was down before its try proves nothing about the destination. */
static bool has_bad_destination(const struct plan_budget *budget)
{
    return budget->failed != NULL && !budget->failed_was_down;
}

bool budget_has_failed_on_down_host(const struct plan *plan)
{
    return plan->budget.failed != NULL && plan->budget.failed_was_down;
}

void budget_take_default(struct plan *plan)
{
    plan->budget.has_default = plan->level >= LEVEL_8 && !plan_is_guarded(plan);
}

bool budget_counts_hosts(const struct plan *plan)
{
    return plan_is_guarded(plan) || plan->budget.has_default;
}

uint64_t budget_limit_with(const struct plan *plan, uint64_t stage, uint64_t drained)
{
    const uint64_t given =
        plan_is_guarded(plan)
            ? 0
            : plan->stages[stage == PLAN_STAGE_NONE ? plan->current : stage].spec.max_parallel;
    return given == 0 && budget_counts_hosts(plan)
               ? guard_pace(&plan->guard.spec, guard_count_live(plan) + drained)
               : given;
}

uint64_t budget_limit(const struct plan *plan, uint64_t stage)
{
    return budget_limit_with(plan, stage, 0);
}

uint64_t budget_limit_back(const struct plan *plan)
{
    struct plan withdrawn = *plan;
    budget_take_default(&withdrawn);
    return budget_limit(&withdrawn, plan->current);
}

const char *budget_one_per(const struct plan *plan)
{
    return plan->budget.despite_one_per || is_lifted(plan) ? NULL : plan->one_per;
}

bool budget_is_limited(const struct plan *plan, uint64_t stage)
{
    return plan_is_withdrawn(plan) ? !is_lifted(plan)
                                   : plan->one_per != NULL || budget_limit(plan, stage) != 0;
}

uint64_t budget_count_switching(const struct plan *plan)
{
    uint64_t count = plan->budget.slots[SLOT_SWITCHING] + plan->budget.slots[SLOT_RECALLED];
    for (size_t i = 0; plan->revert.state == REVERT_RUNNING && i < plan->stage_count; i++)
        count += plan->stages[i].counts.reverting; /* from before a conversion */
    return count;
}

uint64_t budget_count_unserved(const struct plan *plan)
{
    const uint64_t *slots = plan->budget.slots;
    return slots[SLOT_DOWN] + slots[SLOT_LOST] + slots[SLOT_EXCUSED];
}

/* Hosts of a stage that wait for a slot. Some are counted twice. */
static uint64_t count_wanting(const struct plan *plan, const struct plan_counts *counts)
{
    const uint64_t queued = plan->revert.state == REVERT_RUNNING ? counts->exposed
                            : plan->phase == PLAN_ACTIVE         ? counts->queued
                                                                 : 0;
    return amount_above(queued, counts->waiting[CLAIM_PARTNER]) + counts->called +
           counts->waiting[CLAIM_SERVING] + counts->waiting[CLAIM_OUT] + counts->waiting[CLAIM_DEAD];
}

struct waiting {
    uint64_t for_slot, for_partner;
};

static struct waiting count_waiting(const struct plan *plan)
{
    const struct plan_counts *counts;
    struct waiting sum = {0};
    uint64_t stage;
    for (size_t i = 0; plan_wave_stage_at(plan, i, &stage, &counts); i++) {
        sum.for_slot += count_wanting(plan, counts);
        sum.for_partner += counts->waiting[CLAIM_PARTNER] + counts->waiting[CLAIM_PARTNER_LATE];
    }
    return sum;
}

bool budget_has_waiting(const struct plan *plan)
{
    const struct waiting waiting = count_waiting(plan);
    return waiting.for_slot + waiting.for_partner > 0;
}

/* --- the others --- */

const struct plan *budget_pool_plan(const struct budget_pool *pool, uint32_t index)
{
    return index < pool->count ? &pool->plans[index] : pool->starts[index - pool->count];
}

static bool is_same_undo(const struct plan *plan, const struct plan *other)
{
    return plan->budget.undo != 0 && plan->budget.undo == other->budget.undo && plan_is_withdrawn(other);
}

bool budget_is_shared(const struct plan *plan, const struct plan *other)
{
    const struct budget_pool *pool = plan->pool;
    if (plan == other || is_same_undo(plan, other))
        return true;
    if (plan_orders_starts(plan) || plan_orders_starts(other))
        return plans_overlap(plan, other);
    uint8_t *known = &pool->overlaps[(plan - pool->plans) * pool->count + (other - pool->plans)];
    if (*known == 0)
        *known = plans_overlap(plan, other) ? 2 : 1;
    return *known == 2;
}

bool budget_meets_labels(const struct plan *plan, const struct field_pair *labels, size_t label_count)
{
    for (size_t i = 0; i < plan->stage_count; i++)
        if (!plan_target_contradicts(&plan->stages[i].spec.target, labels, label_count))
            return true;
    return false;
}

/* The newest version is the one to get rid of, and one canary at a time is enough. */
static bool goes_before(const struct plan *other, const struct plan *plan)
{
    return (plan->budget.arrived_ms == 0 &&
            (has_bad_destination(&other->budget) || other->budget.doubted_ms != 0 ||
             other->budget.canary != NULL)) ||
           (other < plan && count_waiting(other).for_slot > 0);
}

struct budget_others budget_count_others(const struct plan *plan)
{
    const struct budget_pool *pool = plan->pool;
    if (pool == NULL)
        return plan->budget.others;
    struct budget_others sum = {0};
    for (uint32_t i = 0; i < pool->restarts.count; i++) {
        const struct budget_restart *restart = &pool->restarts.all[i];
        sum.is_moving |= restart->switching > 0;
        if (!budget_meets_labels(plan, restart->labels, restart->label_count))
            continue;
        sum.switching += restart->switching;
        sum.down += plan->budget.excused_ms > restart->updated_ms ? 0 : restart->down;
    }
    for (uint32_t i = 0; i < pool->count + pool->start_count; i++) {
        const struct plan *other = budget_pool_plan(pool, i);
        const uint64_t switching = budget_count_switching(other), down = other->budget.slots[SLOT_DOWN];
        if (other == plan)
            continue;
        sum.is_moving |= switching > 0;
        if (switching + down > 0 && budget_is_shared(plan, other)) {
            sum.switching += switching;
            sum.down += down;
        }
        if (is_same_undo(plan, other)) {
            sum.down += other->budget.slots[SLOT_LOST];
            sum.limit = plan_earlier(sum.limit, budget_limit(other, other->current));
            sum.goes_later |= goes_before(other, plan);
        }
    }
    return sum;
}

/* --- the decision --- */

uint64_t budget_count_free(uint64_t limit, uint64_t switching, uint64_t down, enum claim claim)
{
    return limit == 0 ? UINT64_MAX : amount_above(limit, switching + (claim == CLAIM_SERVING ? down : 0));
}

static uint64_t count_free(const struct plan *plan, uint64_t stage, enum claim claim,
                           const struct budget_others *others)
{
    const uint64_t *slots = plan->budget.slots;
    return budget_count_free(plan_earlier(budget_limit(plan, stage), others->limit),
                             budget_count_switching(plan) + others->switching,
                             slots[SLOT_DOWN] + slots[SLOT_LOST] + others->down, claim);
}

/* An outage makes every worker look dead for a moment. Those that stay where they are will serve again afterwards. */
static uint64_t count_first_tries(const struct plan *plan)
{
    const uint64_t half = amount_above(plan->revert.nodes, plan->budget.slots[SLOT_AWAY]) / 2;
    return amount_above(half == 0                       ? 1
                        : half < BUDGET_FIRST_TRIES_MAX ? half
                                                        : BUDGET_FIRST_TRIES_MAX,
                        plan->budget.slots[SLOT_SWITCHING]);
}

/* Hosts stay behind in case an outage is the cause: one for good, unless stranded hosts may return. Then half of them do, for a
 * minute after each failure. */
static bool have_enough_tried(const struct plan *plan)
{
    const struct plan_budget *own = &plan->budget;
    const uint64_t failed = own->sick_tries > own->slots[SLOT_EXCUSED] ? own->sick_tries
                                                                       : own->slots[SLOT_EXCUSED],
                   tried = failed + own->slots[SLOT_SWITCHING];
    if (!plan_is_withdrawn(plan))
        return own->spared != NULL && plan->current == 0 && own->sick_tries >= BUDGET_FIRST_TRIES_MAX;
    if (own->failed == NULL || (plan->level >= LEVEL_8 && own->spared != NULL && own->wary_ms == 0))
        return false; /* the last host that serves waits for all their tries */
    if (own->wary_ms != 0)
        return count_first_tries(plan) <= failed;
    return tried >= BUDGET_FIRST_TRIES_MAX ||
           (!own->can_rescue && tried + 1 + own->slots[SLOT_AWAY] >= plan->revert.nodes);
}

uint64_t budget_room(const struct plan *plan, uint64_t stage, enum claim claim)
{
    const struct plan_budget *own = &plan->budget;
    if (own->is_paused)
        return 0;
    if (!budget_applies(plan) || !budget_is_limited(plan, stage))
        return UINT64_MAX;
    if (has_bad_destination(own) || (own->is_surveying && budget_one_per(plan) != NULL) ||
        (claim == CLAIM_SERVING ? own->spared != NULL || own->doubted_ms != 0 : have_enough_tried(plan)))
        return 0;
    const bool is_untried = plan_is_withdrawn(plan) && own->arrived_ms == 0;
    if (is_untried && count_first_tries(plan) == 0)
        return 0;
    if (claim == CLAIM_DEAD)
        return is_untried ? 1 : UINT64_MAX;
    const struct budget_others others = budget_count_others(plan);
    if (own->canary != NULL || (others.goes_later && claim == CLAIM_SERVING))
        return 0;
    const uint64_t room = count_free(plan, stage, claim, &others);
    return is_untried && room > 1 ? 1 : room;
}

bool budget_allows_stop(const struct plan *plan, uint64_t stage, const char *host_id)
{
    const struct plan_budget *own = &plan->budget;
    const struct budget_others others = budget_count_others(plan);
    if (own->is_paused || has_bad_destination(own) || own->doubted_ms != 0 ||
        (own->canary != NULL && strcmp(own->canary, host_id) != 0))
        return false;
    return budget_count_free(plan_earlier(budget_limit(plan, stage), others.limit),
                             budget_count_switching(plan) - 1 + others.switching,
                             own->slots[SLOT_DOWN] + own->slots[SLOT_LOST] + others.down, CLAIM_SERVING) > 0;
}

bool budget_only_spares(const struct plan *plan)
{
    const struct plan_budget *own = &plan->budget;
    return own->spared != NULL && own->doubted_ms == 0 &&
           own->slots[SLOT_DOWN] + own->slots[SLOT_LOST] + budget_count_others(plan).down == 0;
}

bool budget_find_ready_list(const struct plan *plan, uint64_t *stage, enum claim *list)
{
    const struct plan_counts *counts;
    for (*list = CLAIM_DEAD; *list != CLAIM_NONE; --*list)
        for (size_t i = 0; plan_wave_stage_at(plan, i, stage, &counts); i++)
            if (counts->waiting[*list] > 0 && budget_room(plan, *stage, *list) > 0 &&
                (*list == CLAIM_SERVING ? plan_has_place_again(plan, *stage) : plan_has_place(plan, *stage)))
                return true;
    return false;
}

uint64_t budget_due_ms(const struct plan *plan)
{
    enum claim list;
    uint64_t stage;
    if (!budget_applies(plan) || plan->unsettled)
        return 0;
    return budget_find_ready_list(plan, &stage, &list)
               ? FSM_DEADLINE_SWEEP
               : plan_earlier(plan->budget.look_ms, plan->budget.canary_ms);
}

/* --- stalls --- */

static bool lacks_slots(const struct plan *plan, const struct budget_others *others)
{
    const struct plan_counts *counts;
    uint64_t stage;
    for (size_t i = 0; plan_wave_stage_at(plan, i, &stage, &counts); i++)
        if (count_wanting(plan, counts) > 0)
            return count_free(plan, stage, CLAIM_SERVING, others) == 0;
    return false;
}

enum stall budget_find_stall(const struct plan *plan, uint64_t now_ms)
{
    const struct plan_budget *own = &plan->budget;
    const bool goes_back = plan_is_withdrawn(plan);
    /* The retries of hosts that are down don't end a stall, or it would begin and end with each of them. */
    const bool is_moving = budget_count_switching(plan) > 0 && plan->start.stop != STOP_HOSTS_DOWN;
    if (!budget_applies(plan) || own->is_paused || is_lifted(plan) ||
        !(goes_back || plan_is_offering(plan)) || !budget_has_waiting(plan) || own->is_surveying || is_moving)
        return STALL_NONE;
    const uint64_t still_ms = amount_above(now_ms, own->changed_ms);
    if (own->doubted_ms != 0)
        return STALL_DESTINATION;
    if (has_bad_destination(own))
        return own->has_given_up || still_ms >= BUDGET_ANSWER_MS ? STALL_FIRST_FAILED : STALL_NONE;
    const struct budget_others others = budget_count_others(plan);
    if (still_ms < BUDGET_ANSWER_MS || others.switching > 0)
        return STALL_NONE;
    if (count_waiting(plan).for_slot == 0)
        return others.is_moving ? STALL_NONE : STALL_PARTNER;
    if (own->failed != NULL)
        return STALL_FIRST_FAILED;
    /* A guarded plan may still roll back because of its own hosts. */
    const bool is_judged =
        goes_back || own->slots[SLOT_DOWN] == 0 || still_ms >= EVIDENCE_UNHEALTHY_MS + BUDGET_ANSWER_MS;
    if (is_judged && own->spared != NULL)
        return STALL_LAST_HOST;
    return is_judged && lacks_slots(plan, &others) ? STALL_HOSTS_DOWN : STALL_NONE;
}

bool budget_restarts_have(const struct budget_restarts *self, const char *host_id, uint64_t excused_ms)
{
    for (uint32_t i = 0; i < self->count; i++) {
        const struct budget_restart *each = &self->all[i];
        if (text_is_listed(each->hosts, each->switching + (excused_ms > each->updated_ms ? 0 : each->down),
                           host_id))
            return true;
    }
    return false;
}
