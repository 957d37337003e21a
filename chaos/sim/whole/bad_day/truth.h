/* What simulated hosts really do, and when they last did it. Views and waits are held against this. */
#pragma once

#include "chaos/sim/whole/bad_day/bad_day.h"

/* The manual's delays. They aren't taken from the product's headers, so that a change there fails here. */
#define TRUTH_REPORT_MS   (5 * SECOND_MS)
#define TRUTH_RECOVERY_MS (20 * SECOND_MS)
#define TRUTH_SILENCE_MS  (45 * SECOND_MS)
#define TRUTH_ERRORS_MS   (65 * SECOND_MS)
#define TRUTH_CLEAR_MS    (40 * SECOND_MS) /* by which errors may go later than they come */

/** Several hold at once. */
enum fact {
    FACT_PRESENT, /* its agent has begun to ask, and has a network */
    FACT_AWAY,
    FACT_UP, /* its worker passes the probe, and isn't drained */
    FACT_DOWN,
    FACT_STEADY,    /* it is up, and in no crash loop */
    FACT_SHAKY,     /* its worker has exited lately */
    FACT_SWITCHING, /* or restarting, or empty, or its new agent has yet to probe */
    FACT_RESTING,   /* it is up, or in no switch */
    FACT_BLIND, /* its agent is new, can't read the manifest or owes an `apply`, or has been busy ever since */
    FACT_EMPTY,    /* no version is installed */
    FACT_ERRORS,   /* some requests fail */
    FACT_BEARABLE, /* anything but a present, steady worker that fails all requests */
    FACT_USEFUL,   /* present and up, and bearable within TRUTH_ERRORS_MS */
    FACT_UNPROBED, /* it has been down, and its agent has been busy with a switch or an `apply` ever since; or its agent is trying in vain to stop it */
    FACT_OWING,    /* its `undrain` runs or has failed, so nothing shows whether it is still drained */
    FACT_COUNT
};

struct truth {
    uint32_t facts;                /* that hold now, as bits */
    uint64_t ended_ms[FACT_COUNT]; /* 0: it has never held */
    uint64_t exited_versions; /* a bit for each that has exited since a worker last ran for over a minute */
    uint32_t exits, counted_exits; /* in that time; by its present keeper */
    uint64_t reported_ms;          /* the agent has had the time to report everything before this */
    uint64_t rated_ms;             /* likewise for error rates, which take two reports */
};

/** Call it after every event. */
void truth_update(void);
void truth_forget_host(const struct sim_host *host);
const struct truth *truth_of(const struct sim_host *host);
/** Has the fact held at any moment since then? */
bool truth_has_held(const struct sim_host *host, enum fact fact, uint64_t since_ms);
/** By an order on record. */
bool truth_is_pinned(const struct sim_host *host);
/** Its name and its facts, for a violation. */
const char *truth_describe(const struct sim_host *host);
bool truth_is_named(const struct sim_host *host, const char *list);
/** Does a list such as "w1 (silent), w4, w5 and 2 more" name the host, or lack the room? */
bool truth_is_listed(const struct sim_host *host, const char *list);
