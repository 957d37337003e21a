/* What the nodes have heard from hosts lately, and the records don't say: error rates, reasons, and which hosts have stopped asking.
 *
 * The leader collects it once a second, and every node keeps a copy (node/fleet/pulse_exchange.h). Ages count back from `wall_ms`. */
#pragma once

#include "base/schema/schema.h"
#include "fsm/environment.h"
#include "fsm/rollout/health/release_score.h"
#include "fsm/view_pulses.h"

#define PULSE_VERSIONS_EACH 8u /* of one artifact in one environment */
#define PULSE_VERSIONS_MAX  (PULSE_VERSIONS_EACH * ENVIRONMENTS_MAX)
#define PULSE_WORKERS_MAX   200u  /* of one artifact that fail requests; as many again that are down */
#define PULSE_UNHEARD_MAX   2000u /* hosts */

struct pulse_version {
    const char *version;
    const char *unmeasured; /* why one worker's counters can't be read */
    bool counts;
    bool has_rate; /* some worker's reports span enough time for one */
    struct usage usage;
    uint64_t environment;
};

struct pulse_worker {
    const char *host, *version, *reason, *output;
    bool is_down;
    bool is_undated;                    /* its errors may be much older than `began_ago_ms` */
    bool is_excused;                    /* its release has accepted as many errors */
    uint32_t rating;                    /* enum error_rating */
    uint64_t errors, requests;          /* of its window (base/rate.h) */
    uint64_t began_ago_ms, down_ago_ms; /* of this trouble; since it was last down, or 0 if it never was */
    uint64_t heard_ago_ms;
    uint64_t loop_ago_ms;      /* since its first exit, also across switches; 0: it is in no crash loop */
    const char *other_version; /* that has exited in that loop too; NULL: none */
};

struct pulse {
    const char *artifact;
    struct pulse_version *versions;
    struct pulse_worker *workers; /* by host. Only those in trouble, unless `records_are_behind` */
    size_t version_count, worker_count;
    uint64_t heard; /* workers, in trouble or not */
};

struct pulse_host {
    const char *host;
    uint64_t
        silent_ms; /* since when it is overdue, by the wall clock; 0: the leader hasn't listened for long enough */
};

struct pulses {
    uint64_t wall_ms;
    struct pulse *artifacts;    /* by name */
    struct pulse_host *unheard; /* by name */
    size_t artifact_count, unheard_count;
    bool has_more_unheard;
    uint64_t known_ms; /* from when on an unheard host is overdue, by the wall clock */

    /* Not sent: */
    bool is_from_leader;     /* any other node hears only its own hosts */
    bool records_are_behind; /* reports don't reach this node's state, as without a quorum */
    bool lists_no_worker;
    uint64_t hash; /* stays the same while the verdicts do */
};
/** Between nodes: all pulses. */
extern const struct schema pulses_schema;

/** Sorts its lists, and sets the last two members. */
void pulses_finish(struct pulses *self);

/* In these, `self` may be NULL. */
/** @return an empty one if nothing was heard */
struct pulse pulses_find(const struct pulses *self, const char *artifact);
/** @param environment  ENVIRONMENTS_MAX: the sum of all  @return one without `version` if nothing was heard */
struct pulse_version pulses_find_version(const struct pulses *self, const char *artifact, const char *version,
                                         uint32_t environment);
/** @return NULL: no worker of this version is listed for the host */
const struct pulse_worker *pulses_find_worker(const struct pulses *self, const char *artifact,
                                              const char *host_id, const char *version);
/** @return NULL: the host asks in time, as far as this node knows */
const struct pulse_host *pulses_find_unheard(const struct pulses *self, const char *host_id);
/** Is every host that isn't listed known to answer? */
bool pulses_cover_all_hosts(const struct pulses *self);

/** Will the version's next reports give its first error rate? */
bool pulse_awaits_rate(const struct pulse_version *self);
