/* Frozen: level 6's guesses about who is to blame. */
#pragma once

#include "fsm/rollout/wanted/seat.h"

/** The plan whose version a stranded host may return to; NULL: none. Only a rollback for crashes allows that. */
struct plan *level_6_find_rescue(const struct seats *seats, const char *installed);
/** Does the plan keep that permission through this rollback? Not if it is a person's decision against the version. */
bool level_6_keeps_rescue(const struct plan *plan, const struct plan_recover *request);
/** Did the worker crash before its offer, and does it still? That excuses its failure. */
bool level_6_still_crashes(const struct seats *seats, const struct plan *plan);
