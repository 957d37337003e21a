/* One budget for each artifact: a host switches only while fewer than `max_parallel` hosts are out because of us.
 *
 * Each plan counts the slots of the hosts that it has switched (record/plan_slots.h). Plans of any kind whose scopes can overlap, and
 * the plans of one undo, add up their counts, and each compares the sum with its own limit. */
#pragma once

#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"

#define BUDGET_ANSWER_MS                                                                                     \
    15000u /* in which a host that is there answers, begins a rollback, or passes its next probe */

#define BUDGET_FIRST_TRIES_MAX 3u /* hosts that are down, and try a version on which none has arrived */

/** The hosts that are out because of an artifact's restarts that haven't completed. */
struct budget_restarts {
    struct budget_restart {
        uint64_t switching, down, updated_ms;
        const struct field_pair *labels;
        size_t label_count;
        const char **hosts; /* those that are switching, then those that are down */
    } *all;
    uint32_t count;
    uint64_t down; /* of all */
};

/** The plans of one artifact, while a lineup has them in memory. */
struct budget_pool {
    const struct plan *plans; /* the newest first */
    uint32_t count;
    uint8_t *overlaps;          /* count * count answers of plans_overlap(), plus one; 0: not asked yet */
    struct plan *const *starts; /* its start plans (record/plan_start.h) */
    uint32_t start_count;
    struct budget_restarts restarts; /* only at level 7 */
};

/* --- budget.c: pure --- */

/** To every plan but a change of flags. */
bool budget_applies(const struct plan *plan);
/** The rule itself, for plans and restarts. @param limit  0: none @return how many more such hosts may switch */
uint64_t budget_count_free(uint64_t limit, uint64_t switching, uint64_t down, enum claim claim);
/** How many more hosts of the stage may switch now: forward, or back if the plan is withdrawn. */
uint64_t budget_room(const struct plan *plan, uint64_t stage, enum claim claim);
/** May a serving host that has a slot stop now? Others may have failed since it got the slot. */
bool budget_allows_stop(const struct plan *plan, uint64_t stage, const char *host_id);
/** Do serving hosts wait only because one of them is the last? */
bool budget_only_spares(const struct plan *plan);
/** Has its rollback's destination failed so far, but only on hosts that were down already? */
bool budget_has_failed_on_down_host(const struct plan *plan);
/** Hosts of the stage at a time, in the release or in a staged rollback of this plan alone; 0: all. */
uint64_t budget_limit(const struct plan *plan, uint64_t stage);
/** The same, if so many hosts that have left its scope for maintenance still count. */
uint64_t budget_limit_with(const struct plan *plan, uint64_t stage, uint64_t drained);
/** The limit that its rollback has, or would get now. */
uint64_t budget_limit_back(const struct plan *plan);
/** Gives an ordinary plan the limit of a release wherever it sets none. For a plan that starts, or starts to go back. */
void budget_take_default(struct plan *plan);
/** May its limit follow from the number of its hosts that answer? */
bool budget_counts_hosts(const struct plan *plan);
/** Can the budget make a host of this stage wait? */
bool budget_is_limited(const struct plan *plan, uint64_t stage);
/** The label of one_per, unless that is overridden; NULL: none. */
const char *budget_one_per(const struct plan *plan);
/** Its releases come first, and then its start plans. */
const struct plan *budget_pool_plan(const struct budget_pool *pool, uint32_t index);
/** Do two plans of a pool share their count? */
bool budget_is_shared(const struct plan *plan, const struct plan *other);
/** May a host with these labels be in the plan? */
bool budget_meets_labels(const struct plan *plan, const struct field_pair *labels, size_t label_count);
struct budget_others budget_count_others(const struct plan *plan);
/** Hosts that the plan has begun to switch, or may have, and that haven't finished. */
uint64_t budget_count_switching(const struct plan *plan);
/** Hosts that the plan has switched in either direction, and that don't serve: down, silent, or passed over. */
uint64_t budget_count_unserved(const struct plan *plan);
/** Does any host wait for a turn, or for the wave? */
bool budget_has_waiting(const struct plan *plan);
/** A waiting list whose hosts may switch now. @return false: there is none */
bool budget_find_ready_list(const struct plan *plan, uint64_t *stage, enum claim *list);
/** When the plan needs a tick for its budget; 0: never. */
uint64_t budget_due_ms(const struct plan *plan);

enum stall {
    STALL_NONE,
    STALL_FIRST_FAILED, /* the first host of a rollback didn't come up; host_arrival() says how */
    STALL_HOSTS_DOWN,   /* hosts that are down or silent hold all slots */
    STALL_PARTNER,      /* every host that is left waits for a partner that is down or silent */
    STALL_LAST_HOST,    /* its next host is the last one that serves */
    STALL_DESTINATION,  /* the destination of a rollback serves nowhere, so hosts return (wanted/rescue.h) */
};
/** Why a release or a rollback can't continue until a host recovers or a person acts. A paused one isn't stalled.
 * @param now_ms  by the plan's clock; a stall counts only some seconds after `budget.changed_ms`. UINT64_MAX: at once */
enum stall budget_find_stall(const struct plan *plan, uint64_t now_ms);

/** @param excused_ms  a host that was left down before then doesn't count; UINT64_MAX: only one that is switching does */
bool budget_restarts_have(const struct budget_restarts *self, const char *host_id, uint64_t excused_ms);
