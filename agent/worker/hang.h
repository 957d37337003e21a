/* Decides when `restart_after` restarts a worker whose probe gets no answer.
 *
 * The cause may be a database that all hosts share. So a worker that answers with an error is left alone, each host draws its
 * own delay, and the delay doubles with each restart until the worker has been healthy for HANG_CALM_MS.
 *
 * Threads: any; no I/O and no clock. */
#pragma once

#include "agent/worker/keeper.h"

#define HANG_CALM_MS      600000u
#define HANG_DELAY_MAX_MS 3600000u /* before the jitter, which may double it */

/** Starts as zeros. All times are monotonic. */
struct hang {
    uint64_t began_ms; /* identifies the worker that the next four are about */
    bool was_up, was_ordered;
    uint64_t healthy_ms; /* since when its probe passes; 0: it doesn't */
    uint64_t due_ms;     /* 0: it doesn't hang */
    uint64_t restarts;
};

struct hang_look {
    const struct probe_result *probe;
    uint64_t now_ms, began_ms;
    uint64_t restart_after_ms, start_within_ms;
    uint32_t random;
};

/** Call it at each look at a running worker. @return whether to restart it; true again until it has exited */
bool hang_is_due(struct hang *self, const struct hang_look *look);
