/* The result of both monitor rules: a list of signals, each judged alone. The strongest action among those that exceed their
 * limit decides. Views show the same signals, so they promise only what the rule will do. */
#pragma once

#include "fsm/rollout/health/release_score.h"

#define SIGNAL_NO_VALUE UINT64_MAX
#define SIGNALS_MAX     12u

enum signal_kind {
    SIGNAL_ERROR_RATE,     /* in basis points */
    SIGNAL_ERROR_CEILING,  /* the same rate, against a guarded plan's fixed limit */
    SIGNAL_PROBE_FAILURES, /* checks in a row */
    SIGNAL_SLOW_RATE,
    SIGNAL_BURSTS,
    /* Of the canary (signs.h): */
    SIGNAL_REFUSED_RATE,
    SIGNAL_GOOD_ANSWERS, /* its limit is the lowest value that is allowed */
    SIGNAL_NEIGHBOURS,
    SIGNAL_LATENCY,
    SIGNAL_CPU,
    SIGNAL_MEMORY,
    SIGNAL_FILES,
    /* Numbers of hosts. A watch doesn't store them, so they exist only while it takes a check: */
    SIGNAL_CRITICAL_HOSTS,
    SIGNAL_FAILING_HOSTS,
    SIGNAL_WARNED_HOSTS,
    SIGNAL_KINDS_STORED = SIGNAL_CRITICAL_HOSTS
};
enum signal_verdict { SIGNAL_UNKNOWN, SIGNAL_FINE, SIGNAL_SUSPECT, SIGNAL_EXCEEDED, SIGNAL_VERDICTS };
/** The weakest first. SIGNAL_WAITS: the stage doesn't pass without a person. */
enum signal_action { SIGNAL_NO_ACTION, SIGNAL_WAITS, SIGNAL_PAUSES, SIGNAL_ROLLS_BACK, SIGNAL_ACTIONS };

extern const char *const signal_kind_names[SIGNAL_KINDS_STORED];
extern const char *const signal_verdict_names[SIGNAL_VERDICTS];
extern const char *const signal_action_names[SIGNAL_ACTIONS];

struct monitor_signal {
    enum signal_kind kind;
    uint64_t value, baseline;    /* of the new and the old version, or SIGNAL_NO_VALUE */
    uint64_t limit;              /* the highest value that is allowed */
    enum signal_verdict verdict; /* a rate has exceeded its limit only after several checks */
    enum signal_action action;   /* once it has exceeded its limit */
};

struct monitor_signals {
    struct monitor_signal all[SIGNALS_MAX];
    size_t count;
};

void signals_add(struct monitor_signals *self, struct monitor_signal signal);
bool signals_have_exceeded(const struct monitor_signals *self, enum signal_kind kind);
enum monitor_decision signals_decide(const struct monitor_signals *self);
/** The limit on errors with the strongest action; of two such, the lower one. Its action is SIGNAL_NO_ACTION if there is none
 * that a rate could exceed. */
struct monitor_signal signals_find_error_limit(const struct monitor_signals *self);

/* As of the last check, by each rule. Before the first check there are none. */
struct monitor_signals monitor_watch_signals(const struct monitor_watch *watch);
struct monitor_signals release_score_signals(const struct release_score *score,
                                             const struct monitor_watch *watch);
