/* The part of a plan's record that only changes of settings and restarts have. Both have hosts start a new worker of the version that
 * they run, so the source calls them start plans. kinds/kinds.h says how they differ from a release. */
#pragma once

#include <stdint.h>

#include "base/schema/schema.h"

#define RESTART_NAMED_MAX 10u /* hosts that failed, and hosts that were skipped; the others are counted */

enum restart_phase { RESTART_RUNNING, RESTART_STOPPED, RESTART_COMPLETED, RESTART_PHASE_COUNT };
extern const char *const restart_phase_names[RESTART_PHASE_COUNT];

/** Why it has stopped. That decides what `resume` overrides. */
enum restart_stop {
    STOP_NONE,
    STOP_BY_PERSON,
    STOP_PAUSED, /* by a freeze, a recovery or a raise of the level */
    STOP_FAILURE,
    STOP_HOSTS_DOWN,
    STOP_LAST_HOST,
    STOP_PARTNER,
    STOP_UNPROVEN,
    STOP_FOR_GOOD, /* it was rolled back or replaced */
    STOP_COUNT
};
extern const char *const restart_stop_names[STOP_COUNT];

struct restart_named {
    const char *host_id, *detail;
};
struct restart_hosts {
    uint64_t count;
    struct restart_named *named; /* the first ones */
    size_t named_count;
};
extern const struct schema restart_hosts_schema;

/** What a plan counts of a host beside its state. */
enum start_mark {
    START_MARK_NONE,
    START_MARK_WAITS,    /* for its window or a hold */
    START_MARK_REPAIRED, /* it has hurried ahead and has no good rate yet, or has come late and isn't proven */
    START_MARK_RETURNING, /* it has failed, and it isn't known yet whether its way back serves */
    START_MARK_LOST,      /* it has gone silent before its proof */
    START_MARK_FAILING,   /* it waits for its turn, passes its probe, and fails nearly all requests */
    START_MARK_DOUBTFUL,  /* it has had its turn, and its failing requests keep it from being proven */
    START_MARK_EXCUSED, /* it was down before settings that serve elsewhere, and still is. People see it as skipped */
    START_MARK_COUNT
};

struct plan_start {
    const char *group; /* of which the newest twenty plans are kept: a scope, or an environment's restarts */
    const char *environment; /* NULL: production, or all hosts */
    const char *host_id;     /* the only host that gets a turn; NULL: all do */
    const char *revision;    /* that it brings, or REVISION_NONE; NULL: workers keep theirs */
    const char *way_back;    /* the revision to which a host that fails returns; NULL: none */
    const char *replaced;    /* the unfinished one that it follows; a host that had it returns to that */
    bool is_new;             /* the revision is the scope's `pending` */
    bool is_undo, despite_adopted;
    bool is_automatic; /* it follows a rollback */

    bool has_users;        /* it has met a host on which a version has served */
    bool is_cure;          /* its first host has a good rate */
    bool was_hopeless;     /* that host was down, or failed nearly all requests, before its turn */
    bool is_repair;        /* both hold */
    bool has_met_trouble;  /* its first host was failing requests before its turn */
    const char *suspicion; /* the monitor's verdict, until the first host has taken the blame */
    const char *failure;   /* of the host that failed last */
    uint64_t resumed_ms;   /* the moment; hosts that had failed or were lost by then are passed over */
    uint64_t marks[START_MARK_COUNT];

    uint32_t phase, stop; /* as people see it: enum restart_phase and enum restart_stop */
    const char *why_stopped;
    bool has_continued; /* automatically since its last stop, so a `resume` has nothing to do */

    /* Once a later plan has its hosts: */
    bool is_retired;
    bool is_swept;     /* only hosts that it has left out of service still have records */
    bool is_forgotten; /* it is deleted with the last of those */
    uint64_t restarted;
    struct restart_hosts failed, skipped;
};

struct node_start {
    uint32_t mark;
    uint64_t
        seen_ms; /* the moment of the newest order whose end the plan has taken, or of its arrival without one */
    uint64_t lost_ms; /* the moment of START_MARK_LOST */
    uint64_t well_ms; /* since when it does as well on its way back as before its turn; 0: it doesn't */
    uint64_t returns;
    uint64_t failing;     /* enum failing, before its first turn */
    const char *way_back; /* the revision that it had, if that isn't the plan's way back */
    bool has_way_back;
    bool is_skipped;     /* by its agent */
    bool has_gone_back;  /* since it failed */
    bool may_be_outage;  /* no other host did well when it failed, or it was down on its way back too */
    bool had_second_try; /* which it gets once that outage is over */
};

extern const struct schema plan_start_schema, node_start_schema;
