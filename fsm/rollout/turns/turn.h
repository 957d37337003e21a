/* May this host stop? Plans, restarts, drains and their previews all ask here, and only act on the answer or word it.
 * ../README.md explains a turn, and lists its invariants. */
#pragma once

#include "fsm/rollout/turns/witness.h"

/** turn.c has a row of rules for each. */
enum turn_asker { TURN_PLAN_SLOT, TURN_PLAN_LEASE, TURN_RESTART_SLOT, TURN_RESTART_LEASE, TURN_DRAIN };

/** In the order in which they are judged. */
enum turn_rule { TURN_BUDGET, TURN_PARTNERS, TURN_WITNESS, TURN_RULE_COUNT };

struct turn_request {
    enum turn_asker asker;
    const struct host *host;
    const struct host_artifact *row;
    struct peers peers;
    uint64_t limit;                     /* of hosts at a time; 0: all */
    struct plan *grouping;              /* whose one_per holds; NULL: none */
    uint64_t began_ms, despite_down_ms; /* as in a search for a witness */
    bool despite[TURN_RULE_COUNT];
    /* A plan counts for itself: */
    const struct plan_node *node;
    enum claim claim;
    /* Others bring their counts: */
    uint64_t switching, down;
    const char *down_host;       /* one of those; NULL: none is known */
    const char *drained_partner; /* NULL: none */
    bool is_surveying;           /* not all partners have been asked yet */
    struct witness_standby standby;
};

struct turn {
    enum turn_verdict { TURN_GO, TURN_ASK_AGAIN, TURN_WAIT } verdict;
    enum turn_rule rule;        /* that stands in the way */
    struct witness_names hosts; /* that do, if any are known */
    const char *label;          /* of one_per */
    bool has_asked;             /* its partners, so `grouping` has changed */
};

/** It may ask other hosts for fresh reports. @param arena  for the names */
struct turn turn_judge(struct apply *apply, const struct turn_request *request, struct arena *arena);
/** The last rule alone, for a host that the plan would move. It goes by the records, so views may ask too. */
struct witness turn_find_witness(struct reader reader, const struct plan *plan, const struct host *host,
                                 uint64_t limit, struct arena *arena);
/** Why a host is of no help to a drain, as in "is down". @return NULL: it serves, and may only owe an answer */
const char *turn_say_trouble(struct apply *apply, const char *host_id, const char *artifact);
