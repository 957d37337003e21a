/* One request that tells the control plane how this host does, and brings what it shall do.
 *
 *     POST URL/v1/hosts/NAME/sync?wait=30s    the whole report; answered when something is wanted, or after the wait
 *
 * The whole list goes with every request, so nothing can be lost on the way. When something changes here, the
 * running request is given up and sent again. sync_state.h decides, and this does the I/O.
 *
 * Threads: the main one. */
#pragma once

#include "agent/agent.h"

/** Until agent_stop(). */
void sync_run(struct agent *agent);
