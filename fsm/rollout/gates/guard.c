#include "fsm/rollout/gates/guard.h"

#include <string.h>

#include "base/amount.h"
#include "fsm/fleet/host.h"
#include "fsm/fsm.h"
#include "fsm/rollout/gates/blockers.h"
#include "fsm/rollout/gates/compare_gate.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"

static uint64_t or_default(uint64_t given, uint64_t otherwise)
{
    return given != 0 ? given : otherwise;
}

uint64_t guard_quota(const struct plan_guard_spec *spec, uint64_t hosts, uint64_t stage)
{
    const uint64_t percent = stage == 0   ? 0
                             : stage == 1 ? or_default(spec->early_percent, GUARD_EARLY_PERCENT)
                             : stage == 2 ? or_default(spec->quarter_percent, GUARD_QUARTER_PERCENT)
                                          : 100;
    return or_default((hosts * percent + 99) / 100, 1);
}

uint64_t guard_pace(const struct plan_guard_spec *spec, uint64_t hosts)
{
    const uint64_t tenth = or_default(hosts / 10, 1);
    return spec->is_pace_capped && spec->max_parallel > tenth ? tenth : or_default(spec->max_parallel, tenth);
}

uint64_t guard_count_scope(const struct plan *plan)
{
    uint64_t hosts = plan->node_count;
    for (size_t i = 0; i < NODE_STATE_COUNT; i++)
        hosts -= plan->outside.state[i];
    return hosts;
}

uint64_t guard_count_live(const struct plan *plan)
{
    const uint64_t scope = guard_count_scope(plan), gone = plan->budget.silent + plan->budget.overdue;
    return scope > gone ? scope - gone : 0;
}

static uint64_t count_reached(const struct plan_counts *counts)
{
    return counts->state[NODE_OFFERED] + counts->state[NODE_ACTIVATED] + counts->state[NODE_FAILED];
}

struct totals {
    uint64_t reached, switching, called, queued, proven, unproven, overtaken;
    uint64_t lacking; /* of the open stage's quota */
};

static struct totals add_stages(const struct plan *plan)
{
    struct totals sum = {0};
    for (size_t i = 0; i < plan->stage_count; i++) {
        const struct plan_counts *counts = &plan->stages[i].counts;
        sum.reached += count_reached(counts);
        sum.switching += plan->stages[i].forced ? 0 : counts->state[NODE_OFFERED] - counts->parked;
        sum.called += counts->called;
        sum.queued += counts->queued;
        sum.proven += counts->state[NODE_ACTIVATED] - counts->unproven;
        sum.unproven += counts->unproven;
        sum.overtaken += counts->state[NODE_SUPERSEDED];
    }
    const uint64_t quota =
        plan_stages_flags(plan) && plan->current == 0
            ? PLAN_NODES_MAX /* plan_flags_admits() limits them */
            : guard_quota(&plan->guard.spec,
                          plan->current + 1 < plan->stage_count ? guard_count_live(plan)
                                                                : guard_count_scope(plan),
                          plan->current + 1 < plan->stage_count ? plan->current : GUARD_STAGES - 1);
    sum.lacking = quota > sum.reached + sum.called ? quota - sum.reached - sum.called : 0;
    return sum;
}

uint64_t guard_count_reached(const struct plan *plan)
{
    return add_stages(plan).reached;
}

static bool has_too_many_failures(const struct plan *plan, const struct totals *sum)
{
    const struct plan_counts *open = &plan->stages[plan->current].counts;
    const uint64_t most =
        count_reached(open) + sum->called + (sum->queued < sum->lacking ? sum->queued : sum->lacking);
    return (open->state[NODE_FAILED] + open->harmed) * 100 > (100 - plan_kind(plan)->proven_percent) * most;
}

static bool misses_canary(const struct plan *plan)
{
    return plan->guard.misses >= GUARD_MISSES_MAX;
}

uint64_t guard_room(const struct plan *plan)
{
    const struct totals sum = add_stages(plan);
    const uint64_t most = plan->stages[plan->current].spec.max_parallel,
                   busy = sum.switching + sum.called + (plan_kind(plan)->waits_for_proof ? sum.unproven : 0);
    if (start_plan_has_trouble(plan) || plan->guard.harm != NULL || plan->guard.score.doubt != DOUBT_NONE ||
        misses_canary(plan) || has_too_many_failures(plan, &sum) || busy >= most)
        return 0;
    return most - busy < sum.lacking ? most - busy : sum.lacking;
}

uint64_t guard_room_for_repairs(const struct plan *plan)
{
    if (!plan_kind(plan)->hurries_repairs || !plan->start.is_cure || plan->phase != PLAN_ACTIVE ||
        start_plan_has_trouble(plan))
        return 0;
    const struct totals sum = add_stages(plan);
    return amount_above(
        plan->stages[plan->current].spec.max_parallel,
        amount_max(plan->budget.slots[SLOT_SWITCHING], plan->start.marks[START_MARK_REPAIRED]) + sum.called);
}

bool guard_stage_is_empty(const struct plan *plan)
{
    return count_reached(&plan->stages[plan->current].counts) == 0;
}

/* @param hosts  that count towards half of the scope, which the last stage needs */
static bool has_enough_hosts(const struct plan *plan, const struct totals *sum, uint64_t hosts)
{
    if (plan->current + 1 == plan->stage_count)
        return hosts > 0 && 2 * hosts >= guard_count_scope(plan);
    return sum->lacking == 0 || !guard_stage_is_empty(plan) ||
           (plan->flags.label_count > 0 && plan->current > 0);
}

bool guard_stage_is_filled(const struct plan *plan)
{
    const struct totals sum = add_stages(plan);
    if (start_plan_has_trouble(plan) || start_plan_has_nothing_to_do(plan))
        return !start_plan_has_trouble(plan);
    return plan->guard.harm == NULL && !misses_canary(plan) && plan_flags_find_missing(plan) == NULL &&
           sum.called == 0 && (sum.lacking == 0 || sum.queued == 0) &&
           (sum.unproven == 0 || !plan_kind(plan)->waits_for_proof) &&
           has_enough_hosts(plan, &sum, sum.proven);
}

bool guard_lacks_approval(const struct plan *plan)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    return stage_gate(stage, GATE_MANUAL) != NULL && !stage->approved;
}

bool guard_allows_canary(const struct plan *plan, const struct host *host)
{
    const char *choice = plan->guard.spec.canary;
    if (choice == NULL)
        return true;
    const size_t length = strcspn(choice, "=");
    for (size_t i = 0; i < host->label_count && choice[length] == '='; i++)
        if (span_equal(span_text(host->labels[i].key), span_of(choice, length)))
            return strcmp(host->labels[i].value, choice + length + 1) == 0;
    return strcmp(host->host_id, choice) == 0;
}

bool guard_awaits_chosen_canary(const struct plan *plan)
{
    return plan->guard.spec.canary != NULL && plan->phase == PLAN_ACTIVE && plan->current == 0 &&
           guard_stage_is_empty(plan);
}

enum plan_blocker guard_find_blocker(const struct plan *plan)
{
    static const enum plan_blocker doubts[DOUBT_COUNT] = {[DOUBT_UNMEASURED] = BLOCKER_UNMEASURED,
                                                          [DOUBT_NO_REQUESTS] = BLOCKER_NO_REQUESTS,
                                                          [DOUBT_UNDECIDED] = BLOCKER_UNDECIDED,
                                                          [DOUBT_NO_BASELINE] = BLOCKER_NO_BASELINE,
                                                          [DOUBT_SIGN] = BLOCKER_SIGN,
                                                          [DOUBT_OLD_SICK] = BLOCKER_OLD_SICK};
    if (!plan_is_guarded(plan) || plan->phase != PLAN_ACTIVE || plan_halted(plan) || plan_is_frozen(plan) ||
        plan->guard.harm != NULL)
        return BLOCKER_NONE;
    const struct totals sum = add_stages(plan);
    if (misses_canary(plan))
        return BLOCKER_CANARY_SILENT;
    if (compare_find_blocker(plan) != BLOCKER_NONE)
        return compare_find_blocker(plan);
    if (plan->guard.score.doubt != DOUBT_NONE)
        return doubts[plan->guard.score.doubt];
    if (plan->unsettled && !plan->guard.wait_recorded)
        return BLOCKER_NONE;
    if (has_too_many_failures(plan, &sum))
        return BLOCKER_FAILED_HOSTS;
    if (sum.queued + sum.called + sum.switching == 0 && plan_flags_find_missing(plan) != NULL)
        return BLOCKER_NO_READER;
    if (sum.queued + sum.called + sum.switching + sum.overtaken > 0 ||
        has_enough_hosts(plan, &sum, sum.reached))
        return BLOCKER_NONE;
    if (guard_count_scope(plan) > 0)
        return guard_awaits_chosen_canary(plan) ? BLOCKER_NO_CANARY : BLOCKER_HOSTS_UNAVAILABLE;
    const uint64_t passed_over = plan->outside.state[NODE_FAILED] + plan->outside.state[NODE_ACTIVATED];
    return passed_over > 0 ? BLOCKER_FAILED_HOSTS : BLOCKER_EMPTY_SCOPE;
}

bool guard_may_cross_check(const struct plan *plan)
{
    return !plan->artifact.no_rollback && plan->one_per == NULL && !plan_is_frozen(plan) &&
           guard_count_live(plan) > 1;
}

bool guard_sends_back(const struct plan *plan, const char *host_id)
{
    return signs_send_back(&plan->guard.score.detail.signs, host_id) && !plan_phase_terminal(plan->phase);
}

const char *guard_find_wait(const struct plan *plan)
{
    const enum plan_blocker blocker = guard_find_blocker(plan);
    return blocker == BLOCKER_NONE ? NULL : blocker_rule(blocker)->text;
}

uint64_t guard_due_ms(const struct plan *plan)
{
    if (!plan_is_guarded(plan) || plan_phase_terminal(plan->phase))
        return 0;
    if (plan->guard.harm != NULL || rehearsal_find_end(plan) != NULL ||
        (!plan->guard.wait_recorded && guard_find_blocker(plan) != BLOCKER_NONE))
        return FSM_DEADLINE_SWEEP;
    return plan->guard.look_ms;
}
