/* Judges the error rate of a guarded release against the old version's. Pure and in integers.
 *
 * The limit is twice the baseline plus one percentage point. Each check adds its errors above that limit to a score, but moves
 * it by at most 2, so that one burst can't roll a release back. The score is carried from stage to stage.
 *
 * It also has a score for slow requests, counts bursts, and waits for sick old hosts and for signs.h. */
#pragma once

#include "fsm/rollout/health/monitor_rule.h"

#define RELEASE_PROVE_SECONDS 300u /* the default period */

enum release_doubt {
    DOUBT_NONE,
    DOUBT_UNMEASURED,
    DOUBT_NO_REQUESTS,
    DOUBT_UNDECIDED,
    DOUBT_NO_BASELINE,
    DOUBT_SIGN,
    DOUBT_OLD_SICK,
    DOUBT_COUNT
};

/** Slow requests, bursts and signs. An old plan may have none of it. */
struct release_detail {
    bool applies;
    struct usage recent;          /* the last minutes of the old version on the updated hosts */
    struct monitor_counts beside; /* hosts on the old version, during the plan */
    uint64_t slow, slow_points;
    uint64_t slow_bps, slow_limit_bps; /* at the last check */
    uint64_t bursts, burst_ms;         /* separate ones, and when the last was seen */
    bool is_in_burst;
    bool accepts_old_sick; /* a person has passed a stage despite them */
    uint64_t old_sick_ms;  /* since when most old hosts are sick; 0: they aren't */
    uint64_t excused_ms;   /* until when that explains unhealthy workers of the new version */
    struct signs signs;
    bool has_inherited;                    /* the counts of an earlier plan */
    uint64_t definitions, old_definitions; /* of the new version, and of the baseline */
    const char *old_name;                  /* what messages call the baseline; NULL: the old version */
};
extern const struct schema release_detail_schema;

struct release_score {
    bool counts;                  /* the new version counts requests; else health alone judges it */
    struct monitor_counts before; /* what the updated hosts had counted with the old version */
    struct monitor_counts seen;   /* with the new one */
    uint64_t expected;            /* requests, going by the hosts on the old version */
    uint64_t points;              /* the score; MONITOR_BPS is one error */
    uint64_t doubt;               /* enum release_doubt: why a person has to decide */
    uint64_t ceiling_bps;         /* a fixed second limit, which can roll back but never delays; 0: none */
    uint64_t ceiling_points;      /* its own score */
    struct release_detail detail;
};

uint64_t release_rate_bps(struct monitor_counts counts);
/** The limit that follows from a baseline. */
uint64_t release_limit_bps(struct monitor_counts baseline);
/** Are there five errors more than the limit allows? A burst also fails a tenth of the requests. */
bool release_is_excess(struct monitor_counts counts, uint64_t limit_bps);
bool release_is_burst(struct monitor_counts counts, uint64_t limit_bps);
/** Is `now` a burst, by the limit that follows from `before`? */
bool release_has_got_worse(struct monitor_counts now, struct monitor_counts before);

enum error_rating { ERRORS_ACCEPTABLE, ERRORS_MINOR, ERRORS_SERIOUS, ERROR_RATING_COUNT };
/** A worker's window against its release's limit. It fails if it is clearly above the limit, or is above it while its version clearly is.
 * That is minor as long as the version stays within the limit, and the worker answers most requests.
 * @param version  the sum of all its workers' windows; zeros judge the worker alone */
enum error_rating release_rate_worker(struct monitor_counts worker, struct monitor_counts version,
                                      uint64_t limit_bps);

/** Did the old version lack these parts of base/definitions.h, or define them differently? Their signal then has no baseline. */
bool release_score_is_redefined(const struct release_score *self, uint64_t parts);
/** May a host's counts be added to the baseline? Only if they are defined as the first host's were. */
bool release_score_admit(struct release_score *self, uint64_t old_definitions);

/** Those of a watch with this period; not resolved. */
struct monitor_settings release_score_settings(uint64_t prove_seconds);
/** For signs_take(), which sees each check first. */
struct signs_setting release_score_setting(const struct release_score *self,
                                           const struct monitor_watch *watch,
                                           const struct monitor_check *check, uint64_t now_ms,
                                           bool may_cross_check);
/** Like monitor_watch_take(). The watch passes, stops passing, or ends in a rollback. */
bool release_score_take(struct release_score *self, struct monitor_watch *watch, uint64_t number,
                        uint64_t now_ms, const struct monitor_check *check, struct arena *arena);
/** What is known of the new version's requests, as a clause. */
const char *release_score_say(const struct release_score *self, struct arena *arena);
/** Why the stage is held apart from its errors, as a clause; NULL: it isn't. */
const char *release_score_say_hold(const struct release_score *self, struct arena *arena);
/** Forgets what was seen of the change, and its signs. The baseline stays. */
void release_score_begin_again(struct release_score *self);
/** A stage after the first opens. @param is_forced  a person has passed the last one, and so accepts what it has shown */
void release_score_next_stage(struct release_score *self, bool is_forced);
/** The limit on errors once the plan has completed. */
uint64_t release_score_final_limit_bps(const struct release_score *self);
/** The limit for the watch over a plan that has ended: the final one for its own version, and the baseline's after a rollback. */
uint64_t release_score_aftercare_limit_bps(const struct release_score *self, bool is_rolled_back);
bool release_score_rejects(const struct release_score *self, bool is_rolled_back,
                           struct monitor_counts counts);
/** The decision stays "healthy" through the first bad check, so that one burst rolls nothing back. Has that check clearly found too
 * many errors? Then no view may call the version healthy. */
bool release_score_has_early_errors(const struct release_score *self, const struct monitor_watch *watch);
