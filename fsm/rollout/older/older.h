/* Frozen: code that runs only at old levels. Old logs must keep their digests, so its behaviour never changes. */
#pragma once

#include "fsm/apply.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/view.h"

/* --- plan_hosts.c --- */

/** Offers the open stage's version to the next hosts. Does nothing at other levels than 2. */
void plan_hosts_run(struct apply *apply, struct plan *plan, uint32_t *budget);
/** A host has done what the plan offered, or has given up. */
void plan_host_ended(struct apply *apply, const char *plan_id, const char *host_id, enum host_end end);
/** Is the host on a version that no plan intends for it? Then it needs plan_host_guide(). */
bool plan_host_astray(struct reader reader, const char *host_id, const struct host_artifact *row,
                      struct arena *arena);
void plan_host_guide(struct apply *apply, const char *host_id);
/** The host is no more: the plan waits for it no longer. */
void plan_host_gone(struct apply *apply, const char *plan_id, const char *host_id);
void level_2_settle_host(struct apply *apply, const char *host_id, const char *artifact);
void level_2_settle_host_fully(struct apply *apply, const char *host_id);
void level_2_look_again(struct apply *apply, struct plan *plan, bool failed_too);
void level_2_run_queue(struct apply *apply, struct plan *plan, uint32_t *budget);

/* --- dead_end_view.c --- */

/** Below level 5, a host that stays on a destination that doesn't start counts as reverted, and the wave would take all others there.
 * Nodes withhold the offers of serving hosts meanwhile. @return such a host of a staged rollback; NULL: none, or another has arrived */
const char *level_4_find_dead_end(struct reader reader, const struct plan *plan, struct arena *arena);
