/* The thread "scrub", and the one rate that all reading of this room shares.
 *
 * Threads: the loop thread, but for a job's `work`. */
#pragma once

#include "base/process/worker.h"
#include "node/requests/internal.h"

struct pace {
    struct service *service;
    struct worker *worker;
    bool is_busy; /* a slice is being read */
    uint64_t began_ms, next_ms;
};

/** Whether a slice may be read now; call pace_end_slice() after it. If not, the node wakes up when one may. */
bool pace_begin_slice(struct pace *self);
void pace_end_slice(struct pace *self, uint64_t bytes);
uint64_t pace_slice_bytes(const struct pace *self);
