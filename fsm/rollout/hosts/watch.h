/* How long a rollback's other hosts wait for its first one. A destination may die after its start, or fail its requests, so hosts that
 * serve wait. They wait longer while they all do well. */
#pragma once

#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"

/** Is the plan being rolled back, with one host first? */
bool watch_has_first_host(const struct plan *plan);
/** Does the host still run the plan's version, and do badly with it? */
bool watch_finds_suffering(const struct plan *plan, const struct host *host, const struct host_artifact *row);
/** Is the rollback in no hurry, and do all peers of this host do well? */
bool watch_may_be_long(struct apply *apply, const struct plan *plan, const char *host_id);
/** From the first host's arrival, if all its peers do well. */
uint64_t watch_longest_ms(const struct apply *apply, const struct plan *plan);
/** The same, as the peers of this first host are now. */
uint64_t watch_length_ms(struct apply *apply, const struct plan *plan, const char *host_id);
