/* A change of the state between two entries. It is in no log and no digest, and leaves the applied index as it is. */
#pragma once

#include "fsm/apply.h"

struct fsm;

struct retired_change {
    struct fsm *fsm;
    struct arena arena;
    struct apply apply; /* as the system, at the index and time of the last entry */
};

void retired_change_begin(struct retired_change *self, struct fsm *fsm);
/** Ends one step of the change: keeps the step's writes, or undoes them after a refusal.
 * @return the step's code */
enum result_code retired_change_settle(struct retired_change *self);
/** Writes the change and the meta record, and frees `self`, also on failure. */
enum error_code retired_change_end(struct retired_change *self, struct error *error) MUST_USE;
