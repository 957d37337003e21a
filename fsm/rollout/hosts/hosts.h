/* Compares hosts that have an agent with all plans of an artifact, and corrects their offers. A change of a plan or a host only
 * asks for the comparison; entries do it within their budget. */
#pragma once

#include "fsm/apply.h"
#include "fsm/rollout/record/plan.h"

struct host;
struct lineup;
struct roster;
struct seat;
struct seats;
struct slots;

/* --- guard_hosts.c: for the seat of a running guarded plan, and a host in its scope --- */

/** Takes the turn from a host that can't begin, so that the hosts of one window don't all switch when it opens. */
void guard_defer_host(const struct slots *slots, struct seat *seat);
/** Ends a cross-check for which the canary can't run its old version. */
void guard_check_way_back(struct seats *seats, struct seat *seat);
/** Calls a waiting host if there is room. @return whether it has answered, and gets its offer now */
bool guard_call_host(struct slots *slots, struct seat *seat);
/** May it go ahead of the first host's proof, since it has nothing to lose? */
bool guard_hurries_host(const struct slots *slots, const struct seat *seat);
/** From when its trouble is old enough for that; 0: it has none, or had it before the plan. */
uint64_t guard_find_hurry_ms(const struct seats *seats, const struct plan *plan);
/** Why the change has failed on a host that runs it; NULL: it hasn't, or another plan takes the blame. */
const char *guard_find_harm(struct apply *apply, const struct seats *seats, const struct seat *seat);
/** May a waiting host be called? */
bool guard_host_is_available(const struct apply *apply, const struct seats *seats, const struct seat *seat);
/** Counts a failure of the version on this host, and decides whether that rolls the plan back. */
void guard_judge_host(struct apply *apply, const struct seats *seats, struct seat *seat);
void guard_take_comparison(const struct seats *seats, const struct seat *seat);
/** Has the plan's version come up beside the host's own, and got no users? */
bool guard_was_only_compared(const struct seats *seats, const struct seat *seat);
/** Keeps asking the canary, and decides whether its silence rolls the plan back. */
void guard_watch_canary(struct apply *apply, struct plan *plan);

/* --- guard_sick.c: for any seat --- */

/** Decides whether the host is left out of the plan's stages. */
void guard_pass_over_host(const struct slots *slots, struct seat *seat);
/** Was the host sick before? Then its failure rolls nothing back. If no other host can take its place, the plan waits. */
bool guard_excuse_failure(const struct apply *apply, const struct seats *seats, struct seat *seat);
/** A worker that fails on most hosts with the old agent too no longer counts against the new one. */
void guard_excuse_agent(struct slots *slots, const struct seat *seat);
bool guard_has_passed_over(const struct seat *seat);
bool guard_may_replace_canary(const struct seats *seats, const struct seat *seat);

/* --- plan_errand.c --- */

typedef void plan_act(struct apply *apply, struct plan *plan, void *context);
struct plan_errand;
typedef void plan_errand_act(struct apply *apply, struct plan *plan, const struct plan_errand *errand);
/** Something that happens to a plan because of a node. */
struct plan_errand {
    plan_errand_act *act;
    const char *plan_id, *node_id;
    const struct plan_node *from; /* the node as the plan has it that it comes from; NULL: read it there, */
    const char *from_id;          /* which is this one */
    uint32_t end;                 /* of a host's offer: enum host_end */
};
struct plan_errands {
    struct arena arena;
    struct errand *first, **last;
    struct settler *settlers, **last_settler; /* plan_settle.c */
    size_t settler_count;
};

/** Calls `act` with another plan, which it loads into memory of its own and saves afterwards. */
void plan_with(struct apply *apply, const char *plan_id, plan_act *act, void *context);
/** Does the errand at once, or with the others of its plan. `plan_id` and its texts are copied. */
void plan_send(struct apply *apply, const char *plan_id, const struct plan_errand *errand);
/** What happens to plans because of hosts and nodes waits from here on, and is done plan by plan when
 * this is closed (plan_errand.c).
 * @return NULL: it waits for an outer one. Closing NULL does nothing */
struct plan_errands *plan_errands_open(struct apply *apply);
void plan_errands_close(struct apply *apply, struct plan_errands *self);

/* --- plan_follow.c --- */

/** Compares what the host runs with what it should run, and puts its offer and its seats right: plan_follow.c */
void plan_lineup_settle(struct apply *apply, struct lineup *lineup, const char *host_id);

/* --- plan_lineup.c --- */

/** Loads the artifact's started plans. While they are open, plan_with() uses them. */
struct lineup *plan_lineup_open(struct apply *apply, const char *artifact);
/** The caller may change the plan. @return NULL: it isn't among them, or `self` is NULL */
struct plan *plan_lineup_find(struct lineup *self, const char *plan_id);
/** Loading the plans is work, too: an entry that goes from artifact to artifact counts them. */
void plan_lineup_spend(const struct apply *apply, const struct lineup *self, uint32_t *budget);
/** The plans that were needed so far. */
const struct roster *plan_lineup_roster(const struct lineup *self);
/** As seats_read_needed(). */
bool plan_lineup_read_seats(struct apply *apply, struct lineup *self, const char *host_id, struct seats *out);
/** Adds the seats in the artifact's start plans (record/plan_start.h). */
void plan_lineup_add_starts(struct apply *apply, struct lineup *self, struct seats *seats);
/** The host was removed, or is in maintenance. @param drained  NULL: the former */
void plan_lineup_release_starts(struct apply *apply, struct lineup *self, const char *host_id,
                                struct seats *drained);
/** Loads all releases, needed or not. */
struct plan *plan_lineup_plans(struct lineup *self, uint32_t *count);
/** The moment of plan_take_over(), if hosts are compared for the first time since; else 0. */
uint64_t plan_lineup_raised_ms(const struct lineup *self);
/** Prepares the next two, which also ask for the targets of plans that aren't loaded. */
void plan_lineup_read_scopes(struct lineup *self);
/** May a plan have something for the host? If it has none on record either, comparing it changes nothing. */
bool plan_lineup_concerns(const struct lineup *self, const struct host *host);
/** Is that so for every host, whatever its record says? */
bool plan_lineup_concerns_all(const struct lineup *self);
/** plan_lineup_settle() with memory of its own, as work of an entry that has a budget. */
void plan_lineup_settle_for(struct apply *apply, struct lineup *lineup, const char *host_id,
                            uint32_t *budget);
/** Hosts will find the artifact, by each of its plans. */
void plan_lineup_file(struct apply *apply, const struct lineup *self);
/** Promotes stages whose gates pass, and saves the plans that have changed. */
void plan_lineup_close(struct apply *apply, struct lineup *self);

/* --- plan_round.c --- */

void plan_rounds_run(struct apply *apply, uint32_t *budget);

/* --- plan_settle.c --- */

/** The host will be compared for this artifact, or for all that may concern it when it is NULL. */
void plan_settle_ask(struct plan_errands *all, const char *host_id, const char *artifact);
/** Compares those hosts. The ones beyond the entry's budget wait for ticks. */
void plan_settle_all(struct apply *apply, struct plan_errands *all);
/** Sends hosts that waited to the artifacts that may concern them. */
void plan_settle_spread(struct apply *apply, const char **hosts, size_t count, uint32_t *budget);
/** The host will be removed, or have other labels: plans that may have it as it stands are to look at it afterwards. */
void plan_host_leaves(struct apply *apply, const char *host_id);

/* --- plan_flags_sweep.c --- */

/** The plan has ended, or the host is gone. */
void plan_flags_sweep_host(struct apply *apply, struct plan *plan, const char *host_id);
