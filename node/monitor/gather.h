/* One check's sums, from the readings of the hosts that it is about.
 *
 * Threads: the loop thread. */
#pragma once

#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/view/view.h"
#include "node/monitor/readings.h"

struct gathering {
    struct monitor_check sums;
    uint32_t news; /* hosts that have said something since the last check, or nothing for too long */
};

/** @param settled_ms  since when this node has been hearing all that is said: silence before that means nothing
 * @param time_ms  the state's, for the hosts' activations
 * @param arena    holds the names of the worst */
struct gathering gather(struct readings *readings, struct view *view, const struct monitor_task *task,
                        uint64_t now_ms, uint64_t settled_ms, uint64_t time_ms, struct arena *arena);
