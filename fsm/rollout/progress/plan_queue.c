/* Gives waiting hosts their turn when their stage has room again. */
#include "fsm/fleet/older/rates.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/progress/progress.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"

#define RATE_LOOK_MS 1000u

/* Each is rechecked, and gets its turn if the plan is still what it waits for. A plan so old that it decides nothing any
 * more lets its hosts wait no longer. */
static void settle_one(struct apply *apply, struct plan *plan, const char *host_id, uint32_t *budget)
{
    struct apply_part part;
    struct plan_node node;
    apply_part_begin(apply, &part);
    const bool queued =
        plan_node_read(apply_reader(apply), plan, host_id, apply->arena, &node) && node.queued;
    if (queued && plan_lineup_find(apply->lineup, plan->plan_id) == plan) {
        plan_lineup_settle_for(apply, apply->lineup, host_id, budget);
    } else if (queued) {
        plan_node_queue(plan, &node, false);
        plan_node_save(apply, plan, &node);
    }
    apply_part_end(apply, &part);
    *budget -= *budget > 0;
}

/* Many may be silent and have no turn: `hosts_after` says behind which host the next tick goes on, in stage `hosts_seen`. */
static void settle_queued(struct apply *apply, struct plan *plan, uint64_t stage, uint32_t *budget)
{
    const bool goes_on = plan->hosts_after != NULL && plan->hosts_seen == stage;
    const struct store_key all = plan_state_key(plan->plan_id, NODE_PENDING, stage, ""),
                           limit = store_key_after(&all);
    struct store_key first = all;
    const uint32_t count_max = *budget;
    if (!plan_queue_has_room(plan, stage))
        return;
    const char **node_ids = arena_new(apply->arena, count_max * sizeof *node_ids);
    plan->guard.searches += plan_is_guarded(plan) && plan->current == 0 && !goes_on;
    if (goes_on) {
        store_key_append(&first, span_text(plan->hosts_after));
        store_key_append_u8(&first, 0);
    }
    const uint32_t count =
        plan_node_ids(apply, &first, &limit, all.length, apply->arena, count_max, node_ids);
    uint32_t done = 0;
    while (done < count && *budget > 0 && plan_queue_has_room(plan, stage))
        settle_one(apply, plan, node_ids[done++], budget);
    plan->hosts_seen = stage;
    plan->hosts_after =
        done == count && count < count_max ? NULL : arena_printf(plan->arena, "%s", node_ids[done - 1]);
}

void plan_queue_run(struct apply *apply, struct plan *plan, uint32_t *budget)
{
    for (uint64_t i = 0; plan_queue_ready(plan) && i < plan_count_live_stages(plan); i++)
        if (plan->stages[i].counts.queued > 0 && *budget > 0)
            settle_queued(apply, plan, i, budget);
}

static void settle_listed(struct apply *apply, struct plan *plan, const char *host_id, uint32_t *budget)
{
    struct plan_node node;
    plan->budget.served = arena_printf(plan->arena, "%s", host_id);
    if (plan->pool != NULL) {
        plan_lineup_settle_for(apply, apply->lineup, host_id, budget);
    } else if (plan_node_read(apply_reader(apply), plan, host_id, apply->arena,
                              &node)) { /* too old, as above */
        (void)slot_set_list(apply, plan, &node, CLAIM_NONE, 0);
        plan_node_save(apply, plan, &node);
    }
}

static void run_timers(struct apply *apply, struct plan *plan)
{
    struct plan_budget *own = &plan->budget;
    if (plan->pool == NULL) /* no round would end its waits */
        own->others = (struct budget_others){0};
    if (own->canary_ms != 0 && own->canary_ms <= apply->time_ms) {
        own->canary = older_awaits_rate(apply, plan) ? own->canary : NULL;
        own->canary_ms = own->canary != NULL ? apply->time_ms + RATE_LOOK_MS : 0;
    }
    if (own->look_ms == 0 || own->look_ms > apply->time_ms)
        return;
    own->look_ms = 0;
    plan_round_begin(apply, plan->artifact.name);
}

void plan_lists_run(struct apply *apply, struct plan *plan, uint32_t *budget)
{
    enum claim list;
    uint64_t stage;
    run_timers(apply, plan);
    while (*budget > 0 && budget_find_ready_list(plan, &stage, &list)) {
        struct apply_part part;
        apply_part_begin(apply, &part);
        const struct slot_hosts hosts =
            slot_find_waiting(apply_reader(apply), plan, list, stage, apply->arena);
        for (uint32_t i = 0; i < hosts.count && budget_room(plan, stage, list) > 0; i++)
            settle_listed(apply, plan, hosts.ids[i], budget);
        apply_part_end(apply, &part);
        *budget -= *budget > 0;
    }
}
