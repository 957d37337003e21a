#include "fsm/rollout/gates/compare_gate.h"

static enum plan_blocker find_objection(const struct plan *plan)
{
    const uint32_t verdict = plan->guard.comparison.verdict;
    return verdict == COMPARISON_DIFFERENT    ? BLOCKER_ANSWERS_DIFFER
           : verdict == COMPARISON_UNMEASURED ? BLOCKER_NOT_COMPARED
                                              : BLOCKER_NONE;
}

bool compare_is_overridden(const struct plan *plan)
{
    return plan->level >= LEVEL_8 &&
           text_is_listed(plan->guard.spec.despite, plan->guard.spec.despite_count, COMPARE_DESPITE);
}

/* Below level 8, nobody could accept an intended difference. A rehearsal's offer may outlast it. */
enum shadow compare_find_shadow(const struct plan *plan)
{
    if (plan->level < LEVEL_8 || plan->current > 0)
        return SHADOW_NONE;
    if (plan->guard.spec.skip_promote)
        return SHADOW_ONLY;
    return plan->guard.spec.has_compare && !compare_is_overridden(plan) ? SHADOW_GATE : SHADOW_NONE;
}

enum plan_blocker compare_find_blocker(const struct plan *plan)
{
    return plan->current > 0 || plan->guard.comparison_accepted || plan->guard.spec.skip_promote ||
                   compare_is_overridden(plan)
               ? BLOCKER_NONE
               : find_objection(plan);
}

bool compare_holds_stage(const struct plan *plan)
{
    return plan->guard.spec.has_compare && plan->current == 0 &&
           (plan->guard.comparison.verdict == COMPARISON_PENDING ||
            compare_find_blocker(plan) != BLOCKER_NONE);
}

const char *rehearsal_find_end(const struct plan *plan)
{
    const struct plan_guard *guard = &plan->guard;
    if (!guard->spec.skip_promote || guard->harm != NULL)
        return NULL;
    if (guard->rehearsal == REHEARSAL_SKIPPED)
        return "an operator has skipped its canary stage";
    if (rehearsal_has_passed(plan))
        return "its canary has passed";
    const enum plan_blocker blocker = guard->rehearsal == REHEARSAL_PROVEN ? find_objection(plan)
                                      : guard->canary != NULL              ? guard_find_blocker(plan)
                                                                           : BLOCKER_NONE;
    return blocker != BLOCKER_NONE && blocker_rule(blocker)->needs_person ? blocker_rule(blocker)->text
                                                                          : NULL;
}

bool rehearsal_has_passed(const struct plan *plan)
{
    return plan->guard.rehearsal == REHEARSAL_PROVEN && plan->guard.harm == NULL &&
           find_objection(plan) == BLOCKER_NONE;
}
