/* Whether a start plan (record/plan_start.h) runs or has stopped, from the blockers that it shares with releases. Pure. */
#pragma once

#include "fsm/rollout/gates/blockers.h"

struct start_stand {
    enum restart_phase phase;
    enum restart_stop stop;
    /* why the plan stops. With BLOCKER_PAUSED and BLOCKER_COMPARING, `phase` and `stop` are unchanged */
    enum plan_blocker blocker;
};
struct start_stand start_plan_judge(const struct plan *plan, uint64_t now_ms);

/** Is the plan the undo of a revision that never completed? If so, the plan's end deletes that revision. */
bool start_plan_leaves_unfinished(const struct plan *plan);
/** Does the plan still send this host back if it fails? A completed plan does so until an operator has
 * resumed it past the host. */
bool start_plan_watches(const struct plan *plan, const struct plan_node *node);

/* The functions below return false or 0 for a release. */

/** Has a host failed or gone silent, or has the monitor decided? Then no further host gets a turn. */
bool start_plan_has_trouble(const struct plan *plan);
/** Has the plan completed, while a host that came late isn't proven yet or has failed? */
bool start_plan_awaits_late_host(const struct plan *plan);
/** Does it still judge hosts by their timers, and send them back, although it isn't active? */
bool start_plan_watches_at_rest(const struct plan *plan);
/** Can the plan complete without a further host? A new revision needs one, unless no version has ever
 * served in its scope. */
bool start_plan_has_nothing_to_do(const struct plan *plan);
/** Has the revision failed on every host that can try it? Then the plan can't be resumed, since a completed
 * revision goes to every new host without a proof. */
bool start_plan_has_failed_everywhere(const struct plan *plan);
/** Is no host able to try the new revision, as when all are stopped or drained? Then the plan can't be
 * resumed. */
bool start_plan_awaits_first_host(const struct plan *plan);
/** Returns when the plan needs a tick to notice a stall, to look at a late host, or to delete its hosts'
 * records; 0: never. */
uint64_t start_plan_due_ms(const struct plan *plan, uint64_t now_ms);
