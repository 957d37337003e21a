/* Watches the errors of releases for a day after they have completed, and looks whether errors outlast a rollback. It only reports,
 * and adds nothing to the log while all is well.
 *
 * Threads: the leader's loop thread. */
#pragma once

#include "fsm/rollout/monitor/monitor.h"
#include "node/monitor/prometheus.h"
#include "node/monitor/readings.h"

struct aftercare {
    struct readings *readings;
    struct prometheus *prometheus;
    /* Zeros at first: */
    struct store_key after; /* the release that was looked at last; empty: a round begins */
    uint64_t next_ms, rounds;
    bool skips_prometheus; /* in this round */
};

/** Looks at the next few releases, if that is due.
 * @param time_ms  the state's
 * @return whether there is news of one; `out` then has the command, with its texts in the arena */
bool aftercare_look(struct aftercare *self, struct view *view, uint64_t now_ms, uint64_t time_ms,
                    struct arena *arena, struct regression_report *out);
