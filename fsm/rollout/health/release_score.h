/* Judges the error rate of a guarded release against the old version's. Pure and in integers.
 *
 * The limit is twice the baseline plus one percentage point. Each check adds its errors above that limit to a score, but moves
 * it by at most 2, so that one burst can't roll a release back. The score is carried from stage to stage. */
#pragma once

#include "fsm/rollout/health/monitor_rule.h"

#define RELEASE_PROVE_SECONDS 300u /* the default period */

enum release_doubt {
    DOUBT_NONE,
    DOUBT_UNMEASURED,
    DOUBT_NO_REQUESTS,
    DOUBT_UNDECIDED,
    DOUBT_NO_BASELINE,
    DOUBT_COUNT
};

struct release_score {
    bool counts;                  /* the new version counts requests; else health alone judges it */
    struct monitor_counts before; /* what the updated hosts had counted with the old version */
    struct monitor_counts seen;   /* with the new one */
    uint64_t expected;            /* requests, going by the hosts on the old version */
    uint64_t points;              /* the score; MONITOR_BPS is one error */
    uint64_t doubt;               /* enum release_doubt: why a person has to decide */
    uint64_t ceiling_bps;         /* a fixed second limit, which can roll back but never delays; 0: none */
    uint64_t ceiling_points;      /* its own score */
};

/** Those of a watch with this period; not resolved. */
struct monitor_settings release_score_settings(uint64_t prove_seconds);
/** Like monitor_watch_take(). The watch passes, stops passing, or ends in a rollback. */
bool release_score_take(struct release_score *self, struct monitor_watch *watch, uint64_t number,
                        uint64_t now_ms, const struct monitor_check *check, struct arena *arena);
/** What is known of the new version's requests, as a clause. */
const char *release_score_say(const struct release_score *self, struct arena *arena);
