/* What a worker has done and used over some time. Pure and in integers. */
#pragma once

#include <stdint.h>

#include "base/definitions.h"
#include "base/rate.h"
#include "base/schema/schema.h"

#define USAGE_REQUESTS_MIN RATE_REQUESTS_MIN

struct usage {
    uint64_t ms; /* by the host's clock; 0: its agent doesn't say */
    uint64_t requests, errors, slow;
    uint64_t refused;           /* answered with 4xx */
    uint64_t timed, latency_ms; /* requests whose duration is known, and its sum */
    uint64_t cpu_ms;
    uint64_t memory_mb, files; /* at the peak */
};

/** The last minutes of a worker, with which a new version is compared. */
struct baseline {
    struct usage usage;
    uint64_t fewest_good; /* good answers a minute, at its quietest */
    uint64_t counters_id; /* differs if requests are counted in another way */
    bool is_reversible;   /* no hook or window speaks against switching back and forth */
    bool is_from_prometheus;
    bool has_recycled; /* its last exit was a clean one, to be restarted */
    uint64_t definitions;
};
extern const struct schema usage_schema, baseline_schema;

/** Adds a later time of the same worker. Sums stop at MONITOR_COUNT_MAX. */
void usage_extend(struct usage *self, const struct usage *later);
/** Adds another worker, whose counts are scaled to the time that `self` has, if any. */
void usage_combine(struct usage *self, const struct usage *other);
/** The difference between two totals of one process. */
struct usage usage_since(const struct usage *now, const struct usage *before);
/** Has a counter started over in between? */
bool usage_was_reset(const struct usage *now, const struct usage *before);
uint64_t usage_count_good(const struct usage *self);
uint64_t usage_good_a_minute(const struct usage *self);
/** count * times / divisor, up to MONITOR_COUNT_MAX; 0 without a divisor. */
uint64_t usage_scale(uint64_t count, uint64_t times, uint64_t divisor);
/** A sum up to MONITOR_COUNT_MAX. */
uint64_t usage_add(uint64_t count, uint64_t more);
