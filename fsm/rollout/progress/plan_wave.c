/* The revert wave: after a rollback every node that had activated the artifact is offered its destination
 * (destinations.h).
 *
 * Key 'N' lists these nodes by stage; a node leaves it with its offer, so the list is the wave's own queue,
 * and one entry takes no more of it than its budget. The rest stays due, and ticks go on with it. */

#include "fsm/fleet/host.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/progress/progress.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

/* --- nodes that don't answer --- */

/* The wave goes on without them. They keep their offer, and a late answer counts. */
static void give_up(struct apply *apply, struct plan *plan)
{
    const uint64_t limit_ms = plan_wave_limit_ms(plan), until = plan_wave_awaited_until(plan);
    const struct plan_counts *counts;
    uint64_t stage;
    if (limit_ms == 0 || limit_ms > apply->time_ms)
        return;
    for (uint64_t i = plan->revert.given_up; i < until && plan_wave_stage_at(plan, i, &stage, &counts); i++) {
        plan_record_nodes(apply, plan, stage, EVENT_ROLLOUT_NODE_SILENT, "revert", NODE_REVERT_OFFERED);
        plan->revert.silent += counts->state[NODE_REVERT_OFFERED];
    }
    plan->revert.given_up = until;
    plan->revert.given_up_ms = apply->time_ms;
}

/* A plan so old that it decides nothing any more leaves its hosts alone. */
static void forget_host(struct apply *apply, struct plan *plan, const char *host_id)
{
    struct plan_node node;
    if (!plan_node_read(apply_reader(apply), plan, host_id, apply->arena, &node))
        return;
    plan_node_expose(apply, plan, &node, false);
    plan_node_save(apply, plan, &node);
}

/* A node without an agent knows only previous_version. A plan may have a wave without one. */
static void offer_previous(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    if (text_given(plan->artifact.previous_version)) {
        plan_node_move(apply, plan, node, NODE_REVERT_OFFERED);
        return;
    }
    plan_node_count(apply, plan, node, NODE_REVERT_FAILED);
    plan_node_expose(apply, plan, node, false);
    node->detail = "the plan names no previous version, and the host has no agent";
}

/* @return what it cost */
static uint32_t offer_one(struct apply *apply, struct plan *plan, const char *node_id)
{
    struct apply_part part;
    struct plan_node node;
    struct host host;
    uint32_t cost = 1;
    apply_part_begin(apply, &part);
    if (host_read(apply_reader(apply), node_id, apply->arena, &host)) {
        plan_lineup_settle(apply, apply->lineup, node_id);
        if (plan_lineup_find(apply->lineup, plan->plan_id) != plan)
            forget_host(apply, plan, node_id);
    } else if (plan_node_read(apply_reader(apply), plan, node_id, apply->arena, &node)) {
        offer_previous(apply, plan, &node);
        plan_node_save(apply, plan, &node);
        cost = plan_node_cost(&node);
    } /* else after a read error, which the store keeps */
    apply_part_end(apply, &part);
    return cost;
}

/* Behind the last node that was taken, if the wave was in this stage; else from the stage's first. */
static uint32_t next_nodes(struct apply *apply, const struct plan *plan, uint64_t stage, struct arena *arena,
                           uint32_t count_max, const char **node_ids)
{
    const struct plan_revert *revert = &plan->revert;
    const struct store_key prefix = plan_exposed_key(plan->plan_id, stage, ""),
                           limit = store_key_after(&prefix);
    uint32_t count = 0;
    if (revert->stage == stage && revert->after != NULL) {
        struct store_key first = plan_exposed_key(plan->plan_id, stage, revert->after);
        store_key_append_u8(&first, 0); /* a host that waits for its partner is still in the list */
        count = plan_node_ids(apply, &first, &limit, prefix.length, arena, count_max, node_ids);
    }
    return count > 0 ? count
                     : plan_node_ids(apply, &prefix, &limit, prefix.length, arena, count_max, node_ids);
}

/* @return to how many nodes */
static uint32_t offer_stage(struct apply *apply, struct plan *plan, uint64_t stage, uint32_t *budget)
{
    const uint32_t count_max = *budget;
    uint32_t offered = 0;
    SCOPED_ARENA(arena, count_max * (sizeof(char *) + 2 * NAME_BYTES_MAX) + 64);
    const char **node_ids = arena_new(&arena, count_max * sizeof *node_ids);
    const uint32_t count = next_nodes(apply, plan, stage, &arena, count_max, node_ids);
    for (; offered < count && *budget != 0 && plan_wave_has_room(plan, stage); offered++) {
        const size_t before = store_entry_bytes(apply->store);
        plan_spend(apply, offer_one(apply, plan, node_ids[offered]), before, budget);
    }
    if (offered > 0) {
        plan->revert.stage = stage;
        plan->revert.after = arena_printf(plan->arena, "%s", node_ids[offered - 1]);
    }
    return offered;
}

void plan_wave_run(struct apply *apply, struct plan *plan, uint32_t *budget)
{
    uint64_t stage;
    if (apply->lineup == NULL && host_any(apply_reader(apply)))
        return; /* the next tick begins, with all plans in sight */
    if (plan->revert.state == REVERT_DONE && plan_exposed(plan) > 0) {
        plan->revert.state = REVERT_RUNNING; /* a late activation */
        plan->revert.ended_ms = 0;
    }
    if (plan->revert.state != REVERT_RUNNING)
        return;
    give_up(apply, plan);
    while (*budget > 0 && plan_wave_next_stage(plan, &stage)) {
        if (offer_stage(apply, plan, stage, budget) == 0)
            break; /* only after a read error, which the store keeps */
        plan->revert.offered_ms = apply->time_ms;
    }
    if (plan_wave_is_answered(plan)) {
        plan->revert.state = REVERT_DONE;
        plan->revert.ended_ms = apply->time_ms;
    }
}
