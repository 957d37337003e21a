/* What holds of a plan and of a host's seat in it whenever they are written (base/invariant.h).
 *
 * record/plan_invariants.c has the few without which a plan can't even be read. */
#pragma once

#include "fsm/rollout/record/plan.h"

void invariants_check_plan(const struct plan *plan);
void invariants_check_seat(const struct plan *plan, const struct plan_node *node);
