/* The one query that a check sends to Prometheus, and its answer. Pure.
 *
 * It asks for differences between two times, so the leader remembers nothing for each host. */
#pragma once

#include "fsm/rollout/record/plan.h"

struct prometheus_times {
    uint64_t window_ms;   /* since the last check */
    uint64_t fresh_ms;    /* a series without a sample in this time is stale */
    uint64_t plan_age_ms; /* the baseline is the hour before that */
};

struct prometheus_host {
    const char *name; /* as its label has it */
    struct monitor_counts now, before;
};

/** Appends the body of a POST to /api/v1/query. @param counters  have passed plan_prometheus_check() */
void prometheus_query_write(const struct plan_prometheus *counters, struct prometheus_times times,
                            struct bytes *out);

typedef void prometheus_host_fn(void *context, const struct prometheus_host *host);
/** Visits each host with a fresh counter of requests. @return an error if there is none, or if the answer can't be trusted */
enum error_code prometheus_query_read(struct span answer, const char *host_label, prometheus_host_fn *visit,
                                      void *context, struct error *error) MUST_USE;
