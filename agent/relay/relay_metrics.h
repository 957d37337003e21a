/* Counts of the relay, as Prometheus reads them.
 *
 * Threads: any. */
#pragma once

#include "agent/relay/relay.h"

/** Appends all of them. @param self  NULL: there is no relay, and nothing to say */
void relay_metrics(struct relay *self, struct bytes *out);
