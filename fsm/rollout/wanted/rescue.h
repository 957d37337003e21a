/* A host that an automatic rollback has left down tries the version that last served on it. Since level 6.
 *
 * The rollback is a diagnosis, and a destination that starts nowhere puts it in doubt. One host tries at a time, and the others keep
 * starting the destination as a control. Never if a person began the rollback, or after a verdict on errors or signs. Repeating
 * the rollback or giving it up keeps the rescue, unless that overrides no_rollback or takes the immediate pace.
 * An agent whose data was restored doesn't ask. */
#pragma once

#include "fsm/rollout/wanted/seat.h"

enum rescue_verdict {
    RESCUE_LATER,
    RESCUE_ALONE,   /* the destination has come up on another host, so the rollback continues */
    RESCUE_IN_DOUBT /* it hasn't, so the rollback stops no more hosts */
};

/** The plan whose version the host may return to; NULL: none. */
struct plan *rescue_find_plan(const struct seats *seats, const char *installed);
/** @param now_ms  the state's time */
enum rescue_verdict rescue_judge(struct reader reader, const struct plan *plan, const struct seats *seats,
                                 uint64_t now_ms);
/** Has the host left the plan's version for one that serves? */
bool rescue_is_arrival(const struct plan *plan, const struct host_artifact *row);
