/* Is a new version healthy? Settings, one check after the other, and a decision: pure and in integers, so that
 * the state machine and `autonomy rollout monitor simulate` say the same.
 *
 * A monitor watches the hosts that run a plan's version. Each check brings sums over them; a window of the
 * newest checks decides:
 *
 *   rollback   the window is full, enough checks failed, and all requests of the watch add up to a bad version;
 *              or all its checks are above the allowed rate, and their sum is by three standard deviations
 *   escalate   a host is critical, or probes have failed too often in a row
 *   degrade    a check of the window failed, or something is above its warning: the next check comes sooner
 *   healthy    none of these
 *
 * The first that holds counts, and the first two end the watch. What counts for a check is what more hosts have
 * than the error threshold allows: one sick host among many is no sick version.
 *
 * Invariants of a watch:
 *   (1) checks are numbered from 1, and only the next one changes anything;
 *   (2) the window holds the newest min(checks, window_checks);
 *   (3) time without checks (an election) counts neither for nor against the version: the watch lasts longer;
 *   (4) one that has passed goes on checking for as long as its stage is open, and is anew where it was at its beginning when a
 *       check isn't healthy;
 *   (5) a watch doesn't pass, or remain passed, while it is unmeasured.
 *
 * New watches are `strict`, and have `adds_up`. An old one without it judges each check by itself, and its window's pooled rate decides.
 * The second way to roll back, and (5), apply only to a `strict` watch. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/levels.h"
#include "base/schema/schema.h"
#include "fsm/rollout/health/monitor_score.h"
#include "fsm/rollout/health/signs.h"

#define MONITOR_WINDOW_MAX 60u
#define MONITOR_WORST_MAX  5u      /* hosts that a check names */
#define MONITOR_HOSTS_MAX  100000u /* of one check */
#define MONITOR_COUNT_MAX                                                                                    \
    1000000000000ull /* errors or requests of one check: a full window can be multiplied */
#define MONITOR_PROBLEM_BYTES 320u
#define MONITOR_BPS           10000u /* 100 % */

enum monitor_preset {
    MONITOR_DEFAULT,
    MONITOR_PRODUCTION,
    MONITOR_STAGING,
    MONITOR_DEVELOPMENT,
    MONITOR_PRESETS
};
enum monitor_decision {
    MONITOR_HEALTHY,
    MONITOR_DEGRADE,
    MONITOR_ESCALATE,
    MONITOR_ROLLBACK,
    MONITOR_DECISIONS
};
enum monitor_phase {
    MONITOR_WATCHING,
    MONITOR_PASSED,
    MONITOR_EXPIRED_DEGRADED, /* the watch ended, and the last decision wasn't healthy */
    MONITOR_ESCALATED,
    MONITOR_ROLLED_BACK,
    MONITOR_STOPPED, /* by a person */
    MONITOR_PHASES
};
extern const char *const monitor_preset_names[MONITOR_PRESETS];
extern const char *const monitor_decision_names[MONITOR_DECISIONS];
extern const char *const monitor_phase_names[MONITOR_PHASES];

/** 0 and NULL: not given. Rates are in basis points: 10,000 is 100 %. */
struct monitor_settings {
    uint32_t preset;
    uint64_t interval_ms, watch_ms;
    uint64_t error_rate_bps, degraded_bps;
    uint64_t consecutive_failures;           /* probe failures in a row that escalate */
    uint64_t window_checks, window_failures; /* of so many checks, so many must have failed for a rollback */
    uint64_t fast_interval_ms;               /* while degraded */
    uint64_t min_requests;                   /* of the watch: with fewer it neither rolls back nor passes */
    uint64_t memory_warn_mb, memory_critical_mb;
    uint64_t files_warn_percent, files_critical_percent; /* open files, of their limit */
    const char *kill_switch; /* what rollback and escalate activate; "none"; NULL: the one named like the
                                artifact, else DISABLE_NEW */
};

/** One host since its last check. */
struct monitor_sample {
    uint64_t errors, requests;
    bool probe_ok;
    const char *probe_reason;              /* may be NULL */
    uint64_t memory_mb, fd_used, fd_limit; /* a limit of 0: not known */
    bool exited;                           /* unexpectedly */
    uint64_t source_failures; /* probe failures in a row, as the host's own monitor counts them */
    uint64_t slow;            /* requests that took too long; they may have failed, too */
    bool counts;              /* its program counts requests: without any, nothing is known of it */
    const char *unmeasured;   /* why its counters can't be read; NULL: they can, or it has none */
};

/** Sums over the hosts of one check. */
struct monitor_check {
    uint64_t hosts, errors, requests;
    uint64_t probe_failures, failing, critical, warned; /* hosts; failing: consecutive_failures or more */
    const char **worst; /* "web-3: the probe failed (timeout)", the worst first */
    size_t worst_count;
    uint64_t unheard;             /* hosts that have never said anything in this watch */
    uint64_t counting;            /* whose programs count requests, */
    uint64_t unmeasured;          /* and whose counters can't be read */
    struct monitor_counts old;    /* of hosts on the old version, in the same time */
    uint64_t old_hosts;           /* how many those are; only for a guarded plan */
    struct monitor_counts before; /* of the hosts on the new version, before the plan; only from Prometheus */
    /* For guarded plans, whose errors leave slow requests out: */
    uint64_t slow, old_slow;
    bool is_old_sick; /* most hosts on the old version have become unhealthy or fail their requests */
    struct monitor_counts recent; /* the last minutes of `before` */
    struct canary_check canary;
    struct canary_window window;
    uint64_t definitions, old_definitions; /* of the new version, and of `old` */
};

/** One check as the window keeps it. */
struct monitor_seen {
    uint64_t time_ms, errors, requests;
    bool failed, probe_failed;
    uint32_t decision;
    bool excused; /* the old version failed more often than it may, too */
    /* In a strict watch: */
    uint64_t allowed_bps; /* the threshold, or more if `excused` */
    bool unmeasured;      /* too many hosts couldn't read their counters, so the counts are incomplete */
};

struct monitor_watch {
    uint32_t phase;
    struct monitor_settings settings; /* resolved */
    uint64_t started_ms, ended_ms;    /* 0: not yet */
    uint64_t from_ms;                 /* the watch lasts for watch_ms from here */
    uint64_t next_ms;                 /* when the next check is due */
    uint64_t checks, gaps;            /* taken in; of these, behind a gap */
    uint64_t probe_failures;          /* in a row, up to the last check */
    struct monitor_seen *window;      /* the oldest first */
    size_t window_count;
    uint32_t decision; /* of the last check, and why: */
    const char *reason;
    uint64_t error_rate_bps; /* of the window, rounded half up; only if `rated` */
    bool rated;
    uint64_t failures; /* checks of the window that failed */
    bool adds_up;
    struct monitor_score score;
    bool counts; /* hosts count requests, so it doesn't pass without any */
    bool strict;
    bool unmeasured; /* the last check was; the window may have dropped it for its lack of requests */
};

extern const struct schema monitor_settings_schema, monitor_sample_schema, monitor_check_schema,
    monitor_watch_schema;

/* --- settings: monitor_settings.c --- */

/** Takes from `other` what isn't given here: call it from the first in precedence to the last. */
void monitor_settings_fill(struct monitor_settings *self, const struct monitor_settings *other);
/** Fills the rest from the preset and the defaults. */
void monitor_settings_resolve(struct monitor_settings *self);
/** Is a preset or any number given? */
bool monitor_settings_have_rule(const struct monitor_settings *self);
/** Are these, resolved, fit to watch with? @return ERROR_INVALID: a window that can't fill within the watch, ... */
enum error_code monitor_settings_check(const struct monitor_settings *resolved, struct error *error) MUST_USE;
/** Reads one setting under any of its names.
 * @param text  as people write it: "30000", "0.15", "15%", "1500bps"  @return ERROR_INVALID, naming it */
enum error_code monitor_setting_read(struct monitor_settings *self, const char *name, const char *text,
                                     struct arena *arena, struct error *error) MUST_USE;
/** "error_rate_bps" of "errorRateThreshold"; a name that is no other's comes back as it is. */
const char *monitor_setting_name(const char *name);
/** Reads a JSON object of settings, packed by value_from_json(). */
enum error_code monitor_settings_read(struct span packed, struct arena *arena, struct monitor_settings *out,
                                      struct error *error) MUST_USE;

/* --- one check --- */

/** Adds a host to the sums. @param problem  what is wrong with it, "" when nothing is
 * @return how bad it is: 0 for nothing; the worst hosts are named in the check */
uint32_t monitor_check_add(const struct monitor_settings *settings, struct monitor_check *check,
                           const struct monitor_sample *sample, char problem[MONITOR_PROBLEM_BYTES]);
/** Adds what a host on the old version has counted. */
void monitor_check_add_old(struct monitor_check *check, const struct monitor_sample *sample);
/** Is it more than the rate in basis points? */
bool monitor_above(uint64_t errors, uint64_t requests, uint64_t bps);

/** @param settings  resolved; its texts are kept */
void monitor_watch_begin(struct monitor_watch *self, const struct monitor_settings *settings,
                         uint64_t now_ms);
/** Was the error rate of its last check above either threshold? */
bool monitor_watch_has_errors(const struct monitor_watch *self);
/** Has no host said anything yet? Then a decision is about nothing that was measured. */
bool monitor_check_is_blind(const struct monitor_check *check);
/** Are there more checks to come? */
bool monitor_watch_goes_on(const struct monitor_watch *self);
/** Is its time over, and it goes on because too few requests were counted, or it is unmeasured? */
bool monitor_watch_lacks_requests(const struct monitor_watch *self, uint64_t now_ms);
/** A host has just begun to run the version: the watch lasts from now on. */
void monitor_watch_extend(struct monitor_watch *self, uint64_t now_ms);
/** Takes one check in, or ends the watch if its time is over.
 * @param number  the check's; any but the next one changes nothing
 * @param arena   holds the new window and reason
 * @return whether anything changed */
bool monitor_watch_take(struct monitor_watch *self, uint64_t number, uint64_t now_ms,
                        const struct monitor_check *check, struct arena *arena);
/** "no_data", "healthy", "consecutive_failures", "recent_failures" or "intermittent_failures". */
const char *monitor_pattern(const struct monitor_watch *self);
