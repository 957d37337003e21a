/* The two queries that a check sends to Prometheus, and their answers. Pure.
 *
 * The first finds the newest samples. The second asks for differences between two times, so the leader remembers no counters, and
 * for the baselines that it lacks. */
#pragma once

#include "fsm/rollout/record/plan.h"

#define PROMETHEUS_FRESH_MS    120000u /* a series without a sample in this time is stale */
#define PROMETHEUS_RECENT_MS   300000u
#define PROMETHEUS_ERRORS_LATE 0 /* in `by_label`: the requests are fresh, but the errors are stale */

struct json_t;

struct prometheus_times {
    uint64_t end_ms; /* of the window, by Prometheus' clock; 0: now */
    uint64_t window_ms;
    uint64_t plan_age_ms; /* at that end; the baseline is the hour before the plan */
    bool has_signs;       /* also asks for 4xx answers, and for the quietest time */
    bool is_survey;       /* asks for no baseline, and `recent` is the later half of the window */
    /* Sets of hosts' names; NULL: all that the selectors match. */
    struct json_t *hosts, *baseline_hosts;
    const char *canary; /* NULL: no falls are asked for */
    uint64_t canary_ms; /* for which it has run the new version */
};

struct prometheus_host {
    const char *name; /* as its label has it */
    struct monitor_counts now, before;
    struct monitor_counts recent;     /* the last five minutes of `before` */
    uint64_t refused, refused_recent; /* with 4xx */
    uint64_t fewest;                  /* requests a minute in those five, plus 1; 0: unknown */
    bool is_fresh;                    /* else only the baseline has it */
    uint64_t from_ms;                 /* the time of the sample that `now` counts from; 0: unknown */
    uint64_t to_ms;                   /* and of the one that it counts to */
    uint64_t falls;                   /* of a counter of the canary, lately */
    uint64_t series;                  /* of requests, on the average host */
};

struct prometheus_newest {
    struct json_t
        *by_label;   /* {value of the host label: time of its newest sample}, of those that are fresh */
    uint64_t now_ms; /* by Prometheus' clock */
};

/** Like prometheus_query_write(), for the first query. @param hosts  as in `struct prometheus_times` */
void prometheus_newest_write(const struct plan_prometheus *counters, struct json_t *hosts, struct bytes *out);
/** @param out  the caller releases `by_label` */
enum error_code prometheus_newest_read(struct span answer, const char *host_label,
                                       struct prometheus_newest *out, struct error *error) MUST_USE;

/** Appends the body of a POST to /api/v1/query. @param counters  have passed plan_prometheus_check() */
void prometheus_query_write(const struct plan_prometheus *counters, struct prometheus_times times,
                            struct bytes *out);

typedef void prometheus_host_fn(void *context, const struct prometheus_host *host);
/** Visits each host with a counter of requests.
 * @param baselines  an object that keeps those of earlier answers, and gets this one's; may be NULL
 * @return an error if none is fresh, or if the answer can't be trusted */
enum error_code prometheus_query_read(struct span answer, const char *host_label, struct json_t *baselines,
                                      prometheus_host_fn *visit, void *context, struct error *error) MUST_USE;
