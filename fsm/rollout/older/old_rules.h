/* Frozen: the gates and due times of levels 1 and 2. Pure, and below gates/ in the order of layers. */
#pragma once

#include "fsm/rollout/record/plan.h"

/** Has the plan hosts to look through, for the stage that is open? */
bool plan_hosts_ready(const struct plan *plan);
/** At level 1 only nodes that have answered count. */
bool level_1_health_passed(const struct plan_stage *stage, char *detail);
bool level_1_ratio_passed(const struct plan_stage *stage, const struct plan_gate *gate, char *detail);
/** When the plan wants a tick; 0: nothing of it depends on time. */
uint64_t level_1_due_ms(const struct plan *plan, bool wave_is_ready, uint64_t now_ms);
