/* What a host counts about an artifact's process, and the difference between two readings. Pure. */
#pragma once

#include "base/limits.h"
#include "fsm/rollout/health/monitor_rule.h"

#define MONITOR_READINGS_MAX     1000u        /* in one message between nodes */
#define MONITOR_PACKED_BYTES_MAX (256u << 10) /* of such a message; as hex, it must fit a body */
#define MONITOR_OUTPUT_BYTES_MAX 255u

/** Counters only rise while a process runs; `exits` rises for as long as the host's supervisor runs. */
struct monitor_reading {
    const char *plan_id;  /* from outside: whose artifact it is about */
    const char *artifact; /* between nodes, */
    uint64_t age_ms;      /* and how long ago the other one heard it */
    const char *host;
    const char *process; /* another text after each start of the process */
    uint64_t seq;        /* rises with each reading of a process */
    uint64_t errors, requests;
    bool probe_ok;
    const char *probe_reason;
    uint64_t memory_mb, fd_used, fd_limit;
    uint64_t exits;           /* unexpected ones */
    uint64_t source_failures; /* probe failures in a row, by its own count */
    const char *version;      /* that the process is of; NULL: not said */
    bool counts;              /* it counts requests */
    uint64_t slow;            /* requests that took too long; they may have failed, too */
    const char *unmeasured;   /* why its counters can't be read; NULL: they can, or there are none */
    /* See struct usage and struct baseline: */
    uint64_t counted_ms, refused, timed, latency_ms, cpu_ms;
    uint64_t counters_id;
    bool is_reversible, has_recycled;
    bool is_sum;        /* of the readers of flags or files */
    const char *output; /* the last lines of a worker that is unhealthy or keeps exiting */
    uint64_t definitions;
    struct rate_counts window; /* as its agent has measured it; zeros: the node has to. Since level 8 */
};
struct monitor_readings {
    struct monitor_reading *readings;
    size_t reading_count;
    struct span packed;
};
/** From outside; between nodes, one and many. */
extern const struct schema monitor_reading_schema, monitor_heard_schema, monitor_readings_schema;

/** Its counters, with slow requests as errors. */
struct monitor_counts monitor_reading_counts(const struct monitor_reading *self);

/** Its `process` as a number, which is never 0. */
uint64_t monitor_reading_process(const struct monitor_reading *self);
struct rate_counts monitor_reading_totals(const struct monitor_reading *self);
struct usage monitor_reading_usage(const struct monitor_reading *self);
/** Is it unmeasured, without even an agent's estimate? An estimate counts as harm, but lets no stage pass. */
bool monitor_reading_is_blank(const struct monitor_reading *self);

/** What a reading counts from. */
struct monitor_base {
    char process[NAME_BYTES_MAX + 1]; /* "": nothing was counted yet, so all of a reading is new */
    uint64_t seq, errors, requests, slow, exits;
};
/** A reading without counters leaves what its process had counted before. */
void monitor_base_take(struct monitor_base *self, const struct monitor_reading *reading);
/** A process that has started anew, or a counter that has fallen, counts from zero. */
struct monitor_sample monitor_reading_since(const struct monitor_reading *reading,
                                            const struct monitor_base *base);
