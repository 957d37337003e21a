/* The newest reading of each host and artifact, and what its next sample counts from. Memory only: after a
 * restart hosts say it again.
 *
 * Threads: the loop thread. */
#pragma once

#include "fsm/rollout/health/monitor_reading.h"
#include "fsm/rollout/health/past.h"

#define READINGS_MAX     20000u  /* hosts times artifacts; the next new one is ignored */
#define READINGS_KEEP_MS 600000u /* one that wasn't heard of for so long goes */

struct readings;

struct counted {                      /* in a watch */
    char plan_id[NAME_BYTES_MAX + 1]; /* of which plan, */
    uint64_t watch;                   /* and which one; 0: none */
    struct monitor_base base;         /* what the last applied check had, */
    struct monitor_base sent;         /* and the one under way: */
    uint64_t sent_number;             /* 0: none */
};

struct kept_reading {
    struct kept_reading *next;      /* in its bucket */
    struct monitor_reading reading; /* its texts point into this struct */
    char host[NAME_BYTES_MAX + 1], artifact[NAME_BYTES_MAX + 1], process[NAME_BYTES_MAX + 1],
        probe_reason[NAME_BYTES_MAX + 1], version[NAME_BYTES_MAX + 1], unmeasured[NAME_BYTES_MAX + 1];
    char output[MONITOR_OUTPUT_BYTES_MAX + 1];
    struct worker_trouble { /* it is down, or answers with errors; zeros after a quiet minute */
        uint64_t began_ms, seen_ms, down_ms;
        bool is_severe;
        bool is_undated; /* it may have begun before this node met the worker */
    } trouble;
    struct
        crash_loop { /* exits across switches, at which an agent's count begins again; zeros after a minute's run */
        char versions[2][NAME_BYTES_MAX + 1]; /* that have exited, the latest first */
        uint64_t exits, began_ms;
        uint64_t up_ms, ran_ms; /* since when it is up, or 0; for how long it was before its last exit */
    } loop;
    struct { /* pulse.c keeps the host's environment here */
        uint32_t environment;
        uint64_t declared, until_ms;
    } place;
    bool was_measured; /* so this node would see errors begin */
    uint64_t heard_ms;
    uint64_t former_process; /* the hash of the one before */
    bool news;               /* the leader hasn't heard it */
    struct counted own;      /* in the watch of the version that it runs, */
    struct counted compared; /* and in that of a newer one */
    struct usage before;     /* its baseline when that plan began, */
    bool was_healthy;        /* and its health */
    struct past past;
    struct rate_meter meter;   /* for readings that bring no window */
    struct rate_counts window; /* of the newest reading's process */
};

struct readings *readings_open(void);
void readings_close(struct readings *self);
uint32_t readings_count(const struct readings *self);
/** Keeps a reading, unless a newer one is there.
 * @param from_zero  all that a new host has counted is news; else its first reading is the baseline
 * @param beside     its version isn't watched: it is there to compare with, and to count from once a newer one runs. It leaves
 *                   room for others
 * @return whether it was kept */
bool readings_hear(struct readings *self, const struct monitor_reading *reading, bool from_zero, bool beside,
                   uint64_t now_ms);
/** Has it exited three times across switches, and yet to run for 20 s and twice as long as the last time? */
bool readings_is_looping(const struct kept_reading *kept, uint64_t now_ms);
/** Was there no room for a host that is watched, lately? Then nobody knows who is silent. */
bool readings_overflow(const struct readings *self, uint64_t now_ms);
/** NULL: nothing was heard. */
struct kept_reading *readings_find(struct readings *self, const char *host, const char *artifact);
typedef bool readings_visit_fn(void *context, struct kept_reading *kept); /* @return false to stop */
/** Visits all, from where the last visitor stopped: so each has its turn. */
void readings_each(struct readings *self, readings_visit_fn *visit, void *context);
/** Lets go of old ones. */
void readings_expire(struct readings *self, uint64_t now_ms);
