/* How the canary's comparison of answers holds a guarded plan, and when a rehearsal is over. Pure.
 *
 * A rehearsal is a plan with skip_promote. It never leaves its first stage, and always ends in a rollback. */
#pragma once

#include "fsm/rollout/gates/blockers.h"

#define COMPARE_DESPITE "compare"

/** Has a person accepted other answers in advance? */
bool compare_is_overridden(const struct plan *plan);
/** For the offers of a plan, whose hosts may have `ports`. */
enum shadow compare_find_shadow(const struct plan *plan);
/** Does the stage wait for the comparison, or for a person to accept it? */
bool compare_holds_stage(const struct plan *plan);
/** Why the comparison needs a person, or BLOCKER_NONE. A rehearsal never waits for one. */
enum plan_blocker compare_find_blocker(const struct plan *plan);
/** Why a rehearsal is to be rolled back now, as a clause; NULL: it continues, or the plan is none. */
const char *rehearsal_find_end(const struct plan *plan);
/** Would an ordinary release have left the canary stage without a person? */
bool rehearsal_has_passed(const struct plan *plan);
