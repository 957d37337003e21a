/* How an agent judges a restart for a cluster at level 7, which leaves that to its hosts. This folder goes with that level.
 *
 * Only orders of such a cluster have `healthy_seconds` in the core, and only their turns have an `error_limit_bps`. */
#pragma once

#include "agent/core/steps.h"

static inline bool older_gave_order(const struct restart_order *order)
{
    return order->healthy_seconds != 0;
}

uint64_t older_find_error_limit_bps(const struct unit_report *report);
/** Watches the new worker of an open order that isn't returning. */
step_fn older_watch_restart;
/** A worker of another version that serves isn't stopped without a lease. That worker gets the earlier settings at its next start. */
bool older_spares_worker(const struct unit_core *self);
