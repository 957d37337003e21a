/* Everything that can happen next: to hosts, in the cluster, and by people. There are no clocks, so every order is possible. */
#pragma once

#include "chaos/model/state.h"

/** Both are gone after the call. */
typedef void world_step_fn(void *context, const struct step *step, const struct state *after);

void world_list_steps(const struct state *from, world_step_fn *visit, void *context);
