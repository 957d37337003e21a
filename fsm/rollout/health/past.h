/* The last few minutes of one worker, from its readings. They give the baseline for its next version, and show whether it has got
 * worse. Memory only, and pure. */
#pragma once

#include "fsm/rollout/health/monitor_reading.h"

#define PAST_SLICES 10u /* of at least 20 seconds; an idle agent reports every 30 */

struct past_slice {
    uint64_t from_ms, to_ms;
    struct usage usage;
};

/** Zeros before its first use. */
struct past {
    uint64_t version, process;             /* hashes */
    struct usage total;                    /* at the last reading */
    struct past_slice slices[PAST_SLICES]; /* the newest first */
    uint32_t count;
};

/** Another version starts a new history. */
void past_add(struct past *self, const struct monitor_reading *reading, uint64_t now_ms);
/** Leaves out an outage that is over, and all before it. @param reading  the last one that was added */
struct baseline past_find_baseline(const struct past *self, const struct monitor_reading *reading);
/** The shortest recent time that is at least this long; empty if the history is shorter. */
struct usage past_sum(const struct past *self, uint64_t ms);
/** Were its errors clearly above the limit in that time, and are they still? */
bool past_is_failing(const struct past *self, uint64_t ms, uint64_t limit_bps);
