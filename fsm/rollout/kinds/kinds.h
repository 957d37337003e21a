/* The kinds of plan: releases, changes of settings, and restarts. They share the artifact's lineup, budget, proof and judges.
 * All that differs between them is a row of this table, and no other code asks which kind a plan has. */
#pragma once

#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"

/* A release's stages, and the share of a stage's hosts that must be proven. */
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
    /* the type of order that the plan gives. Each type has its own records, indexes and events */
    enum order_type order;
    /** Has the host what the plan brings? @param on  the version by which plans place it */
    bool (*has_arrived)(const struct plan *plan, const struct plan_node *node,
                        const struct host_artifact *row, const char *on);
    enum plan_way_back way_back;
    const char *const *stage_ids;
    uint32_t stage_count;
    uint64_t later_seconds; /* the longest proof for hosts after the first; 0: as long as for the first */
    /* a host must be proven before the next one starts; otherwise it only has to serve */
    bool waits_for_proof;
    uint64_t proven_percent; /* the share of a stage's hosts that must be proven for the stage to pass */
    bool has_signs;          /* the plan looks for signs of harm on the first host, and cross-checks them */
    /* a completed plan serves any late host; otherwise only hosts that waited for a window or a hold */
    bool serves_late_hosts;
    bool hurries_repairs;
    bool
        /* records what the plan brings, for later plans and views: doubts, charts, and how it does
         * afterwards */
        keeps_history;
    /* Wording, for the two workers that a monitor compares; NULL: their versions name them. */
    const char *old_name, *new_name;
};

const struct plan_kind *plan_kind(const struct plan *plan);
/** Gives a new plan its kind. @param revision the settings that the plan brings; NULL for a restart */
void plan_take_start_kind(struct plan *plan, const char *revision);
bool plans_are_of_one_kind(const struct plan *a, const struct plan *b);
/** Is the plan a change of settings or a restart? That is, is its kind's `order` ORDER_OF_START? */
bool plan_orders_starts(const struct plan *plan);

/** The order in a host's row that plans of one kind give. */
struct order {
    const char *plan_id; /* the plan that gave the newest order; NULL: there was no order */
    uint64_t given_ms;
    bool is_open;      /* the host has yet to carry out the order */
    bool is_waiting;   /* the host has the order, and waits for a window or a hold */
    bool is_under_way; /* the host may have stopped its worker for the order */
    bool is_rollback;  /* the order rolls back a release */
};
/** @param row  may be NULL */
struct order plan_read_order(const struct plan *plan, const struct host *host,
                             const struct host_artifact *row);
