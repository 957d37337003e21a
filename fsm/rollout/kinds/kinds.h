/* The kinds of plan: releases, changes of settings, and restarts. They share the artifact's lineup, budget, proof and judges.
 * All that differs between them is a row of this table, and no other code asks which kind a plan has. */
#pragma once

#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"

/* Of a release: */
#define GUARD_STAGES         4u
#define GUARD_PROVEN_PERCENT 95u
extern const char *const guard_stage_ids[GUARD_STAGES];

/** A host's row has two orders, but only one of them at a time has a slot. */
enum order_type { ORDER_OF_VERSION, ORDER_OF_START };

enum plan_way_back {
    BACK_BY_ROLLBACK, /* harm rolls the plan back, and that moves its hosts */
    BACK_BY_RETURN, /* the harmed host returns; the plan is rolled back only if its first host then serves */
    BACK_NEVER      /* the plan waits */
};

struct plan_kind {
    enum order_type order; /* that it gives. Plans of each order have their own records, indexes and events */
    /** Has the host what the plan brings? @param on  the version by which plans place it */
    bool (*has_arrived)(const struct plan *plan, const struct plan_node *node,
                        const struct host_artifact *row, const char *on);
    enum plan_way_back way_back;
    const char *const *stage_ids;
    uint32_t stage_count;
    uint64_t later_seconds; /* for which hosts after the first are proven, at most; 0: as long as the first */
    bool waits_for_proof;   /* of one host before the next goes; otherwise only until it serves */
    uint64_t proven_percent; /* of a stage's hosts, for it to pass */
    bool has_signs;          /* of harm on the first host, and their cross-check */
    bool serves_late_hosts;  /* after its end; otherwise only those that waited for a window or a hold */
    bool hurries_repairs;
    bool
        keeps_history; /* of what it brings, for later plans and views: doubts, charts, and how it does afterwards */
    /* Wording, for the two workers that a monitor compares; NULL: their versions name them. */
    const char *old_name, *new_name;
};

const struct plan_kind *plan_kind(const struct plan *plan);
/** Gives a new plan its kind. @param revision  that it brings; NULL: it is a restart */
void plan_take_start_kind(struct plan *plan, const char *revision);
bool plans_are_of_one_kind(const struct plan *a, const struct plan *b);
/** Short for its row `order`: is it a change of settings or a restart? */
bool plan_orders_starts(const struct plan *plan);

/** The order in a host's row that plans of one kind give. */
struct order {
    const char *plan_id; /* whose order is the newest; NULL: there was none */
    uint64_t given_ms;
    bool is_open;      /* the host has yet to carry it out */
    bool is_waiting;   /* with it, for a window or a hold */
    bool is_under_way; /* the host may have stopped its worker for it */
    bool is_rollback;  /* of a release */
};
/** @param row  may be NULL */
struct order plan_read_order(const struct plan *plan, const struct host *host,
                             const struct host_artifact *row);
