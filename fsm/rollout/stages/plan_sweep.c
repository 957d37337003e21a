/* Walks over many nodes of a stage, such as those that a skipped stage leaves behind.
 *
 * Key 's' lists them by state and stage; a node that is dealt with leaves its list, so one entry takes as
 * many as its budget allows, and ticks go on with the rest. */

#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

bool plan_sweep_nodes(struct apply *apply, struct plan *plan, uint64_t stage, uint32_t state,
                      uint32_t *budget, sweep_one *one, const void *context, uint32_t *changed)
{
    const struct store_key first = plan_state_key(plan->plan_id, state, stage, ""),
                           limit = store_key_after(&first);
    const uint32_t count_max = *budget;
    if (*budget == 0)
        return false;
    SCOPED_ARENA(ids, *budget * (sizeof(char *) + 2 * NAME_BYTES_MAX) + 64);
    const char **node_ids = arena_new(&ids, count_max * sizeof *node_ids);
    const uint32_t count = plan_node_ids(apply, &first, &limit, first.length, &ids, count_max, node_ids);
    uint32_t done = 0;
    for (; done < count && *budget > 0; done++) {
        struct apply_part part;
        struct plan_node node;
        apply_part_begin(apply, &part);
        if (plan_node_read(apply_reader(apply), plan, node_ids[done], apply->arena, &node)) {
            const uint32_t cost = plan_node_cost(&node);
            const size_t before = store_entry_bytes(apply->store);
            if (one(apply, plan, &node, context)) {
                plan_node_save(apply, plan, &node);
                ++*changed;
            }
            plan_spend(apply, cost, before, budget);
        }
        apply_part_end(apply, &part);
    }
    return count < count_max && done == count;
}

/* --- past a skipped stage --- */

static bool go_on(struct apply *apply, struct plan *plan, struct plan_node *node, const void *context)
{
    (void)context;
    plan_node_resettle(apply, plan, node);
    return true;
}

void plan_leaving_run(struct apply *apply, struct plan *plan, uint32_t *budget)
{
    if (plan->leaving == 0)
        return;
    const uint64_t stage = plan->leaving - 1;
    uint32_t moved = 0;
    if (plan_sweep_nodes(apply, plan, stage, NODE_PENDING, budget, go_on, NULL, &moved) &&
        plan_sweep_nodes(apply, plan, stage, NODE_OFFERED, budget, go_on, NULL, &moved))
        plan->leaving = 0;
}
