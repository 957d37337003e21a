/* The last restore or forced quorum. What was pending then may have been stopped in the history that it lost, so ticks pause it
 * (fsm/fleet/recovery_tick.h). Since level 8. */
#pragma once

#include "fsm/view.h"

struct apply;

/** The reason that is recorded when a plan is paused after a recovery. */
#define RECOVERED_PAUSE "the cluster was recovered, and may have lost an order to stop it"

struct recovered { /* key 'm' "recovered" */
    uint64_t time_ms;
    /* The last plan and host that a tick has handled; "": none yet; NULL: all are done */
    const char *after_plan, *after_host;
};

/** @param marks_hosts whether ticks must mark the hosts as unheard; a restore has done that already */
void recovered_note(struct apply *apply, bool marks_hosts);
void recovered_write(struct apply *apply, const struct recovered *self);
/** @return all zero if there was no recovery */
struct recovered recovered_read(struct reader reader, struct arena *arena);
