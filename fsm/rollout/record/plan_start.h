/* The part of a plan's record that only changes of settings and restarts have. Both have hosts start a new worker of the version that
 * they run, so the source calls them start plans. kinds/kinds.h says how they differ from a release. */
#pragma once

#include <stdint.h>

#include "base/schema/schema.h"

#define RESTART_NAMED_MAX 10u /* how many failed or skipped hosts a list names; the others are only counted */

enum restart_phase { RESTART_RUNNING, RESTART_STOPPED, RESTART_COMPLETED, RESTART_PHASE_COUNT };
extern const char *const restart_phase_names[RESTART_PHASE_COUNT];

/** Why a start plan has stopped. The reason decides what `resume` overrides. */
enum restart_stop {
    STOP_NONE,
    STOP_BY_PERSON,
    STOP_PAUSED, /* paused by a freeze, a recovery or a raise of the level */
    STOP_FAILURE,
    STOP_HOSTS_DOWN,
    STOP_LAST_HOST,
    STOP_PARTNER,
    STOP_UNPROVEN,
    STOP_FOR_GOOD, /* the plan was rolled back or replaced */
    STOP_COUNT
};
extern const char *const restart_stop_names[STOP_COUNT];

struct restart_named {
    const char *host_id, *detail;
};
struct restart_hosts {
    uint64_t count;
    struct restart_named *named; /* the first hosts, up to RESTART_NAMED_MAX */
    size_t named_count;
};
extern const struct schema restart_hosts_schema;

/** What a plan counts of a host beside its state. */
enum start_mark {
    START_MARK_NONE,
    START_MARK_WAITS, /* the host waits for its window or a hold */
    /* the host has hurried ahead and has no good rate yet, or has come late and isn't proven */
    START_MARK_REPAIRED,
    /* the host has failed, and it isn't known yet whether it serves with the earlier revision */
    START_MARK_RETURNING,
    START_MARK_LOST,     /* the host has gone silent before its proof */
    START_MARK_FAILING,  /* the host waits for its turn, and start_host_needs_repair() */
    START_MARK_DOUBTFUL, /* the host has had its turn, and its failing requests keep it from being proven */
    /* the host was down before it got settings that work elsewhere, and still is. It is shown as skipped */
    START_MARK_EXCUSED,
    START_MARK_COUNT
};

struct plan_start {
    /* a scope, or an environment's restarts; the newest twenty plans of a group are kept */
    const char *group;
    const char *environment; /* NULL: production, or all hosts */
    const char *host_id;     /* the only host that gets a turn; NULL: all do */
    /* the revision that the plan brings, or REVISION_NONE; NULL: workers keep their settings */
    const char *revision;
    const char *way_back; /* the revision to which a host that fails returns; NULL: none */
    /* the unfinished revision that the plan replaces; a host that had that revision returns to it */
    const char *replaced;
    bool is_new; /* the revision is the scope's `pending` */
    bool is_undo, despite_adopted;
    bool is_automatic; /* the plan follows a rollback */

    bool has_users;    /* the plan has met a host on which a version has served */
    bool is_cure;      /* the first host has a good rate */
    uint64_t cured_ms; /* since when it has */
    bool
        has_faltered; /* it has been down or failing since its turn, so an outage's end may be what has cured it */
    const char
        *cured_on; /* a version that it has got since its turn, which may be what has cured it; NULL: none */
    bool was_hopeless;     /* the first host was down, or failed nearly all requests, before its turn */
    bool is_repair;        /* `is_cure` and `was_hopeless` hold, without `cured_on` */
    bool has_met_trouble;  /* the first host was failing requests before its turn */
    bool was_outage;       /* and no peer did better */
    uint64_t recovered_ms; /* since when a peer does better after such an outage; 0: none does */
    /* since when the first host serves with a rollback's destination that has failed without the revision; 0: it never has */
    uint64_t needed_ms;
    const char *suspicion; /* the monitor's verdict, until the first host has taken the blame */
    const char *failure;   /* why the most recent host failed */
    /* when the plan was last resumed; hosts that had failed or were lost by then are passed over */
    uint64_t resumed_ms;
    uint64_t marks[START_MARK_COUNT];

    uint32_t phase, stop; /* as people see it: enum restart_phase and enum restart_stop */
    const char *why_stopped;
    /* the plan has continued automatically since its last stop, so a `resume` has nothing to do */
    bool has_continued;

    /* Set once a later plan has taken over this plan's hosts: */
    bool is_retired;
    bool is_swept;     /* only hosts that the plan has left out of service still have records */
    bool is_forgotten; /* the plan is deleted with its last host record */
    uint64_t restarted;
    struct restart_hosts failed, skipped;
};

struct node_start {
    uint32_t mark;
    uint64_t
        /* when the newest order was given whose end the plan has handled, or when the host arrived without
         * an order */
        seen_ms;
    uint64_t lost_ms; /* when the host got START_MARK_LOST */
    /* since when the host, back on its earlier revision, is as healthy as before its turn; 0: it isn't */
    uint64_t well_ms;
    uint64_t returns;
    uint64_t failing;     /* the host's enum failing before its first turn */
    const char *way_back; /* the revision that the host had, if that isn't the plan's way back */
    bool has_way_back;
    bool is_skipped;    /* the host's agent has skipped the order */
    bool has_gone_back; /* the host has left the revision since it failed */
    /* no other host was healthy when this host failed, or it was down on its way back too */
    bool may_be_outage;
    bool had_second_try; /* a host gets a second try once a suspected outage is over */
};

extern const struct schema plan_start_schema, node_start_schema;

struct plan;
/** Do hosts get its revision with a rollback? The earlier version may need that of an undo, or one without which it has failed. */
bool start_plan_joins_rollback(const struct plan *plan);
