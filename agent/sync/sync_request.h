/* What the agent reports to the control plane, as JSON.
 *
 * Threads: any. */
#pragma once

#include "agent/sync/sync_state.h"

#define LABELS_MAX 32u /* that the control plane takes, of a host's */

/** The request's body. @param out  appended to @return whether all artifacts were looked at since the start */
bool sync_write(struct agent *agent, const struct sync_answer *last, const struct sync_state *state,
                const char *incarnation, struct bytes *out);
