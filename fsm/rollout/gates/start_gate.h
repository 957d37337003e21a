/* Whether a start plan (record/plan_start.h) runs or has stopped, from the blockers that it shares with releases. Pure. */
#pragma once

#include "fsm/rollout/gates/blockers.h"

struct start_stand {
    enum restart_phase phase;
    enum restart_stop stop;
    enum plan_blocker blocker; /* of a stop. BLOCKER_PAUSED and BLOCKER_COMPARING: it stands as it did */
};
struct start_stand start_plan_judge(const struct plan *plan, uint64_t now_ms);

/* The rest answer false or 0 for a release. */

/** Has a host failed or gone silent, or has the monitor decided? Then no further host gets a turn. */
bool start_plan_has_trouble(const struct plan *plan);
/** Has it completed, and a host that came late has no good rate yet? */
bool start_plan_awaits_late_host(const struct plan *plan);
/** Does it complete without a further host? A new revision needs one, unless no version has ever served in its scope. */
bool start_plan_has_nothing_to_do(const struct plan *plan);
/** Then it can't be resumed, since a completed revision goes to every new host without a proof. */
bool start_plan_has_failed_everywhere(const struct plan *plan);
/** When it needs a tick to notice a stall, or to delete its hosts' records; 0: never. */
uint64_t start_plan_due_ms(const struct plan *plan, uint64_t now_ms);
