/* Checks a release's choice of its canary against the fleet. That reads all hosts, so only a dry run does it. */
#pragma once

#include "fsm/rollout/storage/storage.h"

/** @return why no chosen host could go first now, and what to do; NULL: one could, or the plan chooses none */
const char *canary_find_obstacle(struct reader reader, const struct plan *plan, struct arena *arena);
