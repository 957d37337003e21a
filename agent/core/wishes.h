/* What the control plane and the people on this host want of one artifact. Pure: the driver keeps it under its lock. */
#pragma once

#include "agent/core/one_off.h"
#include "agent/core/restart.h"
#include "agent/core/revisions.h"
#include "agent/install/journal.h"
#include "base/comparison.h"
#include "base/disk/path.h"
#include "base/maintenance.h"

#define OFFER_URL_BYTES (AGENT_URL_BYTES_MAX + 1)

enum offer_direction {
    DIRECTION_FORWARD,
    DIRECTION_BACKWARD,       /* to the version of an older plan, as after a change of labels */
    DIRECTION_ESCAPE_FORWARD, /* these two leave a version that was rolled back, and wait for no window */
    DIRECTION_ESCAPE_BACKWARD,
    DIRECTION_ROLLBACK
};

struct offer {
    char offer_id[OFFER_ID_BYTES]; /* "": a person on this host wants it */
    char name[NAME_BYTES_MAX + 1]; /* "": there is no offer */
    struct release release;        /* its digest may be "" when the version is on disk */
    char url[OFFER_URL_BYTES];     /* "": likewise */
    char archive[PATH_TEXT_BYTES]; /* on this host already, and taken over; "": it comes from `url` */
    enum offer_direction direction;
    bool no_rollback;                          /* this version, or one that the host skips, can't be undone */
    char from[ARTIFACT_VERSION_BYTES_MAX + 1]; /* the host's version on record; "": not given */
    bool is_immediate;                         /* a rollback that neither drains nor returns */
    bool is_final;                             /* a rollback that doesn't return */
    bool has_run;     /* the destination of a rollback has been healthy on this host */
    bool is_retry;    /* the answer to the report's `wants_retry` */
    bool aborts;      /* only the news that `release`, which the host is switching to, was rolled back */
    bool is_prefetch; /* no offer: only the news that a plan will offer `release`; it has no id */
    bool confines;    /* a release has tried this version under the default confinement */
    bool remove;      /* no version at all */
    bool restart;     /* the worker of the version in use, and nothing else is wanted; only from this host */
    uint64_t unlock_seconds; /* files may be changed for so long, and nothing else is wanted; likewise */
    char reason[201];
    struct lease_terms lease;
    bool despite_drain, despite_window;
    enum shadow shadow;
};

/** A version that may be downloaded ahead of its offer; see prefetch.c. */
struct prefetch_wish {
    struct release release; /* its digest is "": there is none */
    char url[OFFER_URL_BYTES];
};

/** See leave.c. */
enum leave_wish {
    LEAVE_NONE,
    LEAVE_DRAINED, /* a serving worker stops only once its `drain` has passed */
    LEAVE_ANYWAY
};

/** Times are by the steady clock. */
struct unit_wishes {
    struct offer command;          /* from this host; it comes first */
    struct offer offer;            /* from the control plane */
    struct prefetch_wish prefetch; /* it comes last */
    struct restart_order restart;
    struct revision_wish revision;
    struct one_off_wish one_off;
    enum leave_wish leave;            /* it comes before all of these */
    enum leave_wish host_leave, stop; /* the two sources of `leave`: all artifacts, and this one alone */
    const char *stop_refusal;         /* why it didn't take the last stop; NULL: it did */
    bool refuses_stop;                /* the cluster has yet to withdraw that one */
    char aborted[ARTIFACT_VERSION_BYTES_MAX + 1]; /* see offer.aborts; "": none */
    bool is_held;                                 /* the node can't confirm that the offer still stands */
    bool is_canary;                               /* by the node's last answer */
    bool is_settings_canary;                      /* likewise, of a change of settings */
    bool has_no_way_back;                         /* likewise: the previous version was undone with --final */
    bool is_stopping;                             /* the agent is */
    uint64_t heard_ms; /* when a node last said all that it wants; 0: not since the agent's start */
};

/** Does it leave a version that was rolled back? */
bool offer_is_urgent(const struct offer *offer);
bool offer_goes_back(const struct offer *offer);

/** Takes a node's answer. @param offer  NULL: it has none  @param dealt_id  `offer_id` of the unit's report */
void wishes_take_answer(struct unit_wishes *self, const struct offer *offer, bool is_held,
                        const char *dealt_id, uint64_t now_ms);
/** The command, or else the offer. NULL: neither is there */
const struct offer *wishes_first(const struct unit_wishes *self);
bool wishes_have_first(const struct unit_wishes *self, const struct offer *offer);
/** Forgets what has been dealt with. What came meanwhile stays. */
void wishes_drop(struct unit_wishes *self, const struct offer *dealt);
enum leave_wish wishes_find_leave(enum maintenance_order order, enum leave_wish before);
void wishes_set_leave(struct unit_wishes *self, enum leave_wish host_leave, enum leave_wish stop);
