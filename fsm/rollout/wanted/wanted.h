/* Which version of an artifact a host should run, by which plan, and why.
 *
 * A pure function decides it from all plans at once, so it doesn't matter in which order things happened:
 *   (1) A host runs the version of the newest plan that has opened a stage for it and wasn't taken back.
 *   (2) After a rollback, hosts return to the plan's previous version, and stay there until an older plan opens
 *       another stage for them or is retried. It must be a version that the host has run, or that a plan has
 *       opened for it. Otherwise older plans decide, and without those the host returns to what it ran, which may be
 *       HOST_NO_VERSION.
 *   (3) A host keeps what was changed on it by hand, and isn't offered what it gave up, until a newer plan, a retry
 *       or a rollback.
 *   (4) A pinned host moves only in a rollback, and no rollback crosses a version with no_rollback.
 *   (5) A rollback doesn't move on when its destination fails, and uninstalls only a host's first, unproven version: the
 *       cause may be an outage that fails every version.
 *   (6) A host with nothing installed gets nothing older than a completed version that it gave up.
 *   (7) An open plan whose version the host never ran is its way back only if there is no other.
 *   (8) A host that was ahead of the cluster (fsm/fleet/adoption.h) keeps the version that it had, and that is its way back.
 *       Plans from before the recovery move it only after a retry, or a rollback by a person.
 *   (9) A way back is no version that was released only to other hosts. Nor is it one that the host ran in another environment,
 *       once a plan for its own place has completed. Since level 8.
 *
 * All times are moments: the state's time, raised by one where needed, so that no two of an artifact are equal. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/storage/storage.h"

/** A plan that has started, as it concerns one host. */
struct wanted_plan {
    const char *plan_id, *version;
    const char *previous_version; /* NULL: it has none */
    enum plan_phase phase;
    bool halted;        /* it offers nothing */
    bool keeps;         /* it was rolled back, and its hosts keep what they run */
    bool is_superseded; /* it counts as such a plan, too */
    bool is_on_trial;   /* guarded and not completed: only hosts with a turn may run it */
    bool uninstalls;    /* guarded and never completed: a host with nothing to return to loses the artifact */
    bool may_be_innocent; /* it had passed a stage, and no person has rolled it back */
    bool no_rollback, despite_no_rollback;
    bool is_automatic;    /* its last change was the cluster's own decision */
    bool is_suspended;    /* by rule (8), it offers this host nothing */
    bool checks_previous; /* false: it has old rules, and trusts its previous version */
    uint64_t started_ms;  /* its first stage opened */
    uint64_t ordered_ms;  /* the same, but a scheduled plan was ordered when it was created */
    uint64_t retried_ms;  /* 0: never */
    uint64_t ended_ms;    /* by a rollback or `cancel`; 0: it wasn't */
    uint64_t repeated_ms; /* the last time that it was taken back */

    /* its stages: wanted_stage_add() */
    bool is_for_others; /* rule (9): none of them may have the host */
    bool is_elsewhere;  /* likewise, and the host has run it in another environment */
    bool may_have;      /* one of them may have the host, opened or not */
    bool has;           /* an opened one has it */
    bool offers;        /* one of those wasn't halted */
    uint64_t spoke_ms;  /* when it last opened one that has it */

    /* what the host has made of it */
    bool had_turn;      /* it was offered the version, or has run it */
    bool ran;           /* it has run the version, and hasn't given it up since */
    uint64_t failed_ms; /* it gave it up; 0: it didn't */
};

struct wanted_stage {
    enum stage_phase phase;
    uint64_t opened_ms;
    bool may_have; /* its target has the host, if its share is left aside */
    bool has;
};

struct wanted_host {
    const char *on; /* the version that it runs, well or not; NULL: none */
    bool is_pinned;
    bool has_agent;
    bool is_returning;      /* from maintenance */
    bool has_nothing;       /* installed, though `on` may be "unknown" */
    const char *const *ran; /* versions that were healthy on it, newest first; none: unknown */
    size_t ran_count;
    uint64_t enrolled_ms;
    uint64_t down_ms;    /* since when nothing serves on it; 0: something does */
    uint64_t by_hand_ms; /* since when it has what somebody gave it on the host itself; 0: it hasn't */
    struct {
        const char *version; /* of rule (8); NULL: that doesn't apply */
        uint64_t since_ms;
        const char *const *returns_to; /* earlier versions that no lost no_rollback keeps it from */
        size_t return_count;
    } adopted;
};

enum wanted_why {
    WANTED_NO_PLAN,     /* none has anything for it */
    WANTED_RUNS_IT,     /* what `by` brings */
    WANTED_OFFERED,     /* by `by` */
    WANTED_WAITS,       /* for its turn in `waits_for` */
    WANTED_BY_HAND,     /* somebody has changed it on the host since */
    WANTED_TAKEN_BACK,  /* `by` took back what it has */
    WANTED_NO_WAY_BACK, /* what it has was taken back, and nothing is known that came before */
    WANTED_NO_ROLLBACK, /* what it has was taken back, but the way back would cross `by` */
    WANTED_PINNED,
    WANTED_ADOPTED,         /* it keeps what it had before the recovery */
    WANTED_WAY_BACK_FAILED, /* what it has was taken back, and it gave up the version of `by` on the way back */
    WANTED_KEEPS_TRYING,    /* it has nothing, and the completed version of `by` has failed there */
    WANTED_WHY_COUNT
};

struct wanted {
    const char *version; /* NULL: what it has */
    const struct wanted_plan *by;
    const struct wanted_plan *waits_for; /* a newer version than `version` waits for the host's turn there */
    enum wanted_why why;
};

/** Are both there, and the same? Also for ids of plans. */
bool version_same(const char *a, const char *b);

void wanted_stage_add(struct wanted_plan *self, const struct wanted_stage *stage);

/** @param plans      those of one artifact, the newest first
 * @param all_turns  as if the host had had its turn in each plan: what it will run in the end
 * @return           points into `plans` */
struct wanted wanted_version(const struct wanted_plan *plans, size_t plan_count,
                             const struct wanted_host *host, bool all_turns);
/** Is the move a rollback? Then the host gets no trial, and a failure isn't held against the destination. */
bool wanted_is_rollback(const struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host,
                        const struct wanted *wanted);
/** Which open plans a retry may choose, beside the completed one. */
enum retry_choice { RETRY_NO_OPEN, RETRY_ANY_OPEN, RETRY_SERVED_OPEN, RETRY_CHOICES };
/** The plan whose version a host may try again while nothing serves there. NULL: none */
const struct wanted_plan *wanted_find_retry(const struct wanted_plan *plans, size_t plan_count,
                                            const struct wanted_host *host, enum retry_choice choice);
/** Does the host run nothing, or what was taken back; and was that not done by hand since? */
bool wanted_adrift(const struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host);
/** May an adopted host go to this version, which a plan from before the recovery brings? Lost plans may have had no_rollback. */
bool wanted_may_return(const struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host,
                       const char *version);
/** Sets `is_suspended` in all plans. */
void wanted_suspend_plans(struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host);
/** How many of the plans may be newer than this version. That is all, unless the host was adopted with it. */
size_t wanted_count_newer(const struct wanted_plan *plans, size_t plan_count, const struct wanted_host *host,
                          const char *version);
/** The plan that decides about a version on this host. NULL: none does. */
const struct wanted_plan *wanted_decider(const struct wanted_plan *plans, size_t plan_count,
                                         const char *version);
/** Does rule (9) keep the host from a version that it has run in another environment? */
bool wanted_is_foreign(const struct wanted_plan *plans, size_t plan_count, const char *version);
/** Was the plan taken back, so that its hosts leave its version? */
bool wanted_taken_back(const struct wanted_plan *plan);
/** A plan with no_rollback that is after version `older`, and not after `newer`. NULL: there is none */
const struct wanted_plan *wanted_find_barrier(const struct wanted_plan *plans, size_t plan_count,
                                              const char *newer, const char *older);
