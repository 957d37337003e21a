/* Takes the canary's comparison of answers into its plan, where it outlasts the host's report. */
#include "base/host_facts.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/wanted/seat.h"

static bool has_earlier_release(const struct seats *seats)
{
    for (size_t i = 0; i < seats->count; i++)
        if (seats->plans[i].may_have && seats->plans[i].phase == PLAN_COMPLETED)
            return !version_same(seats->plans[i].version, HOST_NO_VERSION);
    return false;
}

/* Was the host's previous version withdrawn, or still at its canary with answers that nothing vouches for? */
static bool comes_from_doubted_version(const struct seats *seats, size_t previous)
{
    const struct wanted_plan *before =
        seats->is.ran_count > previous ? wanted_decider(seats->plans, seats->count, seats->is.ran[previous])
                                       : NULL;
    if (before == NULL)
        return false;
    const struct plan *plan = seat_of(seats, before)->plan;
    return wanted_taken_back(before) ||
           (before->is_on_trial && plan->current == 0 && !plan->guard.comparison_accepted &&
            plan->guard.comparison.verdict != COMPARISON_SAME);
}

static const char *copy_text(struct plan *plan, const char *text)
{
    return text_given(text) ? arena_printf(plan->arena, "%s", text) : NULL;
}

bool guard_was_only_compared(const struct seats *seats, const struct seat *seat)
{
    const struct host_artifact *row = seats->row;
    return seat->node.state == NODE_FAILED && row != NULL && row->told.facts.failure == FAILURE_COMPARE &&
           text_same(row->plan_id, seat->plan->plan_id) && text_same(row->told.offer_id, row->offer_id);
}

void guard_take_comparison(const struct seats *seats, const struct seat *seat)
{
    struct plan *plan = seat->plan;
    struct plan_guard *guard = &plan->guard;
    const bool was_beside = guard_was_only_compared(seats, seat);
    if (!guard->spec.has_compare || plan->current > 0 || seats->row == NULL ||
        !(was_beside || (seat->node.state == NODE_ACTIVATED &&
                         version_same(seats->row->told.version, plan->artifact.version))))
        return;
    struct answer_comparison told = seats->row->told.comparison;
    if (guard->canary == NULL)
        told = (struct answer_comparison){COMPARISON_UNMEASURED,
                                          "a host ran this version already, so no canary has switched", NULL};
    else if (!version_same(guard->canary, seats->host.host_id))
        return;
    if (told.verdict == COMPARISON_FIRST && has_earlier_release(seats))
        told = (struct answer_comparison){COMPARISON_UNMEASURED, "the canary didn't have the earlier release",
                                          NULL};
    if (told.verdict == COMPARISON_SAME && comes_from_doubted_version(seats, was_beside ? 0 : 1))
        told = (struct answer_comparison){
            COMPARISON_UNMEASURED,
            "they equal those of the version before, which hasn't been accepted either", NULL};
    if (told.verdict <= guard->comparison.verdict)
        return;
    guard->comparison =
        (struct answer_comparison){told.verdict, copy_text(plan, told.detail), copy_text(plan, told.diff)};
    guard->comparison_accepted = guard->wait_recorded = false;
}
