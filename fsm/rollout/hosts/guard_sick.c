/* Hosts that prove nothing about a release: they were sick before it and still are, or they have never answered it.
 * Such a host is in no stage until it recovers, so it neither fills a quota nor fails the release. Since level 6. */
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/turns/standing.h"

static bool applies(const struct seats *seats, const struct plan *plan)
{
    return seats->level >= LEVEL_6 && budget_applies(plan) && plan_is_guarded(plan) &&
           !plan_phase_terminal(plan->phase) && !plan->guard.spec.skip_promote && seats->row != NULL &&
           seats->host.answers;
}

static bool has_answered(const struct seats *seats, const struct plan *plan)
{
    return seats->row->evidence.answered_ms >= plan->created_ms;
}

/* Beside a chosen canary, the others aren't queued until a person drops the choice. */
static bool has_other_hosts(const struct plan *plan)
{
    return plan->stages[plan->stage_count - 1].counts.queued > 0 ||
           (plan->guard.spec.canary != NULL && guard_count_live(plan) > 1);
}

/* Such a worker is up in some reports, but can never prove a version. That doesn't explain a hook that fails. */
static bool still_crashes(const struct seats *seats, const struct plan *plan)
{
    const struct host_artifact *row = seats->row;
    return version_same(row->plan_id, plan->plan_id) && evidence_was_failing(row, row->told.name) &&
           host_last_status(row).failure != FAILURE_HOOK &&
           (row->told.restarts > 0 || host_last_status(row).failure == FAILURE_CRASH);
}

/* A canary that couldn't leave the version isn't replaced. If no host serves, neither is the last of the first tries. */
static bool may_replace_canary(const struct seats *seats, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    return (seat->node.state == NODE_FAILED ||
            (!seats->row->told.failed && seats->row->lease != LEASE_HELD)) &&
           has_other_hosts(plan) &&
           (plan->budget.spared != NULL || plan->budget.sick_tries + 1 < BUDGET_FIRST_TRIES_MAX);
}

/* A host with nothing installed is sick only if a version has worked elsewhere. */
static bool can_be_sick(const struct seats *seats)
{
    for (size_t i = 0; i < seats->count; i++)
        if (seats->plans[i].has && seats->plans[i].phase == PLAN_COMPLETED)
            return true;
    return !host_row_has_nothing(seats->row);
}

/* A version that can't be undone is judged by its first canary, whatever that is. */
static bool was_sick_before(const struct seats *seats, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    if (seat->node.state == NODE_FAILED && seat->node.budget.failed_while_sick)
        return true;
    return applies(seats, plan) && (plan->current > 0 || !plan->artifact.no_rollback) && can_be_sick(seats) &&
           seats->row->harmed == NULL &&
           (standing_is_down_since(&seats->host, seats->row, plan->stages[0].opened_ms) ||
            still_crashes(seats, plan));
}

bool guard_excuse_failure(const struct seats *seats, struct seat *seat)
{
    const bool was_sick = was_sick_before(seats, seat);
    if (was_sick && seat->node.state == NODE_FAILED && !seat->node.budget.failed_while_sick)
        seat->node.budget.failed_while_sick = seat->changed = true;
    return was_sick;
}

static bool has_stayed_sick(const struct seats *seats, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    const bool has_tried = seat->node.state == NODE_FAILED
                               ? seat->node.failed_ms > plan->retried_ms
                               : version_same(seats->is.on, plan->artifact.version);
    return has_tried && was_sick_before(seats, seat) &&
           (plan->current > 0 || may_replace_canary(seats, seat));
}

/* A host whose record has the version already takes the canary's place without being called. */
static bool is_absent_canary(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    if (plan->current > 0 || !version_same(seats->is.on, plan->artifact.version) || has_answered(seats, plan))
        return false;
    if (slots_is_away(slots) && seat->there)
        return has_other_hosts(plan);
    if (seats->row->evidence.asked == 0)
        slots_ask_host(slots);
    plan->budget.look_ms = plan_earlier(plan->budget.look_ms, slots->apply->time_ms + BUDGET_ANSWER_MS);
    return false;
}

bool guard_has_passed_over(const struct seat *seat)
{
    return seat->node.budget.passed_over_ms > seat->plan->retried_ms &&
           !plan_phase_terminal(seat->plan->phase);
}

void guard_pass_over_host(const struct slots *slots, struct seat *seat)
{
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    if (!applies(seats, plan) || !seats->plans[seat - seats->all].may_have)
        return;
    if (guard_has_passed_over(seat)) {
        const bool is_back =
            has_answered(seats, plan) && !still_crashes(seats, plan) &&
            standing_last(&seats->host, seats->row) == STANDING_UP &&
            (seat->node.state != NODE_FAILED || version_same(seats->is.on, plan->artifact.version));
        seat->node.budget.passed_over_ms = is_back ? 0 : seat->node.budget.passed_over_ms;
        seat->changed |= is_back;
    } else if ((is_absent_canary(slots, seat) || has_stayed_sick(seats, seat)) && seat->there) {
        seat->node.budget.passed_over_ms = host_moment(slots->apply);
        seat->changed = true;
        plan->budget.sick_tries += plan->current == 0 && !slots_is_away(slots);
    }
}
