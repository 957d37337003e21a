/* The one answer to "does this host serve this artifact?". Every view, wait, alert and metric asks here, or counts these verdicts;
 * tests/tidy/layers.py keeps them from judging a report themselves.
 *
 * A verdict follows from the host's record, the newest reading of its worker, and the time. With a quorum, each change of a worker's
 * health is committed, so the record is the newest report, and a reading adds only errors and reasons. Without one, a newer reading wins.
 *
 * Handlers can't ask here, because readings aren't in the log. They use fsm/fleet/evidence.h, whose times are bound by digests:
 *
 *   a worker that has exited is     after      because
 *   recovered, for people           20 s, or   a crash loop mustn't look healthy between two exits
 *                                   longer
 *   trusted by the budget           15 s       a rollback mustn't wait for long
 *   fit to judge a new version      120 s      its next exit would be blamed on that version, but only in a crash loop */
#pragma once

#include "fsm/attention/attention.h"
#include "fsm/attention/pulses.h"
#include "fsm/fleet/host_status.h"

#define SERVING_RECOVERY_MS                                                                                  \
    20000u /* without an exit; or twice the usual time between exits, if that is longer */
#define SERVING_SWITCH_MS  60000u  /* after which a switch is late; the default of start_within */
#define SERVING_RATE_MS    105000u /* after which an error rate has nothing of earlier errors */
#define SERVING_CONTACT_MS 40000u  /* between two requests of a host: its poll of 30 s, and a margin */

struct plan;

/** The worst first. */
enum serving {
    SERVING_DOWN,
    SERVING_CRASHING, /* it is up, and hasn't recovered yet */
    SERVING_ERRORS,   /* it passes its probe, and fails too many requests */
    SERVING_UNKNOWN,  /* it may be up, but its agent can't probe it */
    SERVING_SILENT,   /* nothing is known */
    SERVING_CHANGING, /* it is starting, by order */
    SERVING_YES,
    SERVING_COUNT,
    SERVING_ABSENT = SERVING_COUNT /* the host has no version, and is getting none; or it is in maintenance */
};
extern const char *const serving_names[SERVING_COUNT];

/** Its pointers lead into the host's record and the pulses. */
struct verdict {
    enum serving state;
    uint64_t since_ms;                 /* by the wall clock */
    uint64_t began_ms;                 /* likewise, of trouble that may have lasted through switches */
    const char *version;               /* installed; see struct host_status */
    const struct host_artifact *row;   /* that has decided: its own, or that of a reader */
    const struct pulse_worker *worker; /* that row's reading; NULL: none is listed */
    bool keeps_exiting;                /* it is sick for that reason */
    bool is_late;                      /* it has been changing for long */
    bool is_starting;                  /* its agent is at work on a switch or a restart */
    bool is_minor;                     /* its errors hardly show in those of its version */
    bool is_secondary; /* it has lost no worker of its own: it is files, or a first installation */
    bool is_just_up;   /* for less than SERVING_RECOVERY_MS */
    bool has_errors;   /* `worker` is of its present process, and has too many */
    bool is_unrated;   /* it is up, and it is too early to say whether it fails its requests */
    bool is_by_reader;
    bool is_in_maintenance;
    bool is_stopped;   /* by a stop of this artifact alone; it is in maintenance, too */
    bool hides_output; /* that of `worker`, from this view's audience */
    bool was_sick;     /* when it fell silent */
};

/** Reads nothing from the store. @param row  may be NULL */
struct verdict serving_judge(struct view *view, const struct host *host, const struct host_artifact *row,
                             struct attention_time *time);
/** Since when the host is silent, by the wall clock; 0: it isn't known to be. */
uint64_t serving_silent_ms(struct view *view, const struct host *host);
/** Is it not known yet whether the host answers, as just after an election? */
bool serving_is_unconfirmed(struct view *view, const struct host *host);
/** Was its worker down at its last report, however old that is, without being in a crash loop? */
bool serving_was_left_down(const struct host_artifact *row);
/** Is no host sick or silent, as the tallies show without a walk? */
bool serving_is_calm(struct view *view);

/** Does its agent report trouble? */
bool verdict_is_sick(const struct verdict *self);
/** Does it pass its probe at this moment? */
bool verdict_is_up(const struct verdict *self);
/** Is it up, and of no use? That includes a worker whose verdict is `crashing`. */
bool verdict_fails_most(const struct verdict *self);
/** Is it good enough for a wait: up for more than a moment, and answering most of its requests? */
bool verdict_is_usable(const struct verdict *self);
/** For how long after its report it may not have been usable. */
uint64_t verdict_recovery_ms(const struct verdict *self);
/** Is it part of an outage of its artifact? */
bool verdict_is_harm(const struct verdict *self);
/** May its trouble be older than `since_ms`, as from before its switch or its release? Then it points to no change. */
bool verdict_is_undated(const struct verdict *self);
/** Did it stop serving before that time of the wall clock, and hasn't served steadily since? */
bool verdict_is_down_since(const struct verdict *self, struct view *view, uint64_t wall_ms);
/** The released word of `fleet describe`. */
enum artifact_health verdict_health(const struct verdict *self);
/** Why it doesn't serve: "it fails 14 % of its requests". @param output  its worker's last lines, or NULL */
const char *verdict_explain(const struct verdict *self, struct arena *arena, const char **output);

/* --- the hosts of one artifact --- */

struct serving_counts {
    uint64_t hosts[SERVING_COUNT];
    uint64_t total, up, late, harmed;
    uint64_t failing;     /* up, but they fail most requests, so no sentence says that they serve */
    uint64_t returning;   /* from a switch that didn't finish, and may have begun long ago */
    uint64_t interrupted; /* late, and served before */
    uint64_t lost;        /* unknown; or silent, and sick before */
    uint64_t maintenance; /* no part of `total` */
    uint64_t stopped;     /* of those */
};
void serving_count(struct serving_counts *self, const struct verdict *verdict);
/** A switch excuses a host, but not for long while no other one is up. */
bool serving_is_stalled(const struct serving_counts *self);

/* --- errors --- */

struct error_limits {
    uint64_t limit_bps;
    uint64_t excused_bps; /* what the version's release accepts, which may be more */
};
/** @param plan  the version's newest; all zeros if it has none */
struct error_limits serving_find_limits(const struct plan *plan);

/* --- fleet_conditions.c --- */

/** Visits all hosts, each in memory that the next one gets. */
typedef void fleet_host_fn(void *context, const struct host *host, struct arena *arena);
void fleet_each(struct view *view, fleet_host_fn *visit, void *context);
/** The same with the rows of staged flag changes. */
void fleet_each_with_flags(struct view *view, fleet_host_fn *visit, void *context);
