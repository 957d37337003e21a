/* What many nodes of a stage go through at once: a deadline, and going on past a stage that was skipped.
 *
 * Key 's' lists them by state and stage; a node that is dealt with leaves its list, so one entry takes as
 * many as its budget allows, and ticks go on with the rest. */
#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "fsm/rollout/plan_internal.h"

/** Deals with one node. @return whether it changed, and is to be saved */
typedef bool sweep_one(struct apply *apply, struct plan *plan, struct plan_node *node, const void *context);

/* @param changed  raised by how many were dealt with
 * @return whether all nodes in this state there were looked at */
static bool sweep_nodes(struct apply *apply, struct plan *plan, uint64_t stage, uint32_t state,
                        uint32_t *budget, sweep_one *one, const void *context, uint32_t *changed)
{
    const struct store_key first = plan_state_key(plan->plan_id, state, stage, ""),
                           limit = store_key_after(&first);
    const uint32_t count_max = *budget;
    struct arena ids;
    if (*budget == 0)
        return false;
    arena_init(&ids, *budget * (sizeof(char *) + 2 * NAME_BYTES_MAX) + 64);
    const char **node_ids = arena_new(&ids, count_max * sizeof *node_ids);
    const uint32_t count = plan_node_ids(apply, &first, &limit, first.length, &ids, count_max, node_ids);
    uint32_t done = 0;
    for (; done<count && * budget> 0; done++) {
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
    arena_done(&ids);
    return count < count_max && done == count;
}

/* --- deadlines --- */

static uint64_t nodes_waiting(const struct plan_stage *stage)
{
    return stage->counts.state[NODE_PENDING] + stage->counts.state[NODE_OFFERED];
}

uint64_t plan_deadline_ms(const struct plan *plan, uint64_t now_ms)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    const uint64_t first_ms = stage->spec.deadline_seconds * 1000;
    if (plan->phase != PLAN_ACTIVE || stage->phase != STAGE_OPEN || first_ms == 0 ||
        (stage->deadline_ms != 0 && nodes_waiting(stage) == 0))
        return 0;
    const uint64_t limit_ms = stage->deadline_ms == 0 ? first_ms : stage->deadline_ms;
    const uint64_t open_ms = stage_open_ms(stage, now_ms);
    return open_ms >= limit_ms ? FSM_DEADLINE_SWEEP : now_ms + (limit_ms - open_ms);
}

struct late {
    uint64_t until_ms; /* nodes that have said nothing since then */
    const char *detail;
};

static bool fail_late(struct apply *apply, struct plan *plan, struct plan_node *node, const void *context)
{
    const struct late *late = context;
    if (node->updated_ms > late->until_ms)
        return false;
    node->detail = late->detail;
    node->late_ms = plan->level < LEVEL_3 ? 0 : host_moment(apply);
    plan_node_move(apply, plan, node, NODE_FAILED);
    return true;
}

/* What the gates that count answers say, now that nobody is waited for any more. */
static bool judged_bad(const struct plan *plan, const struct plan_stage *stage, uint64_t now_ms, char *detail)
{
    if (!plan_hosts_known(plan) && !stage->met) {
        snprintf(detail, GATE_DETAIL_BYTES, "no host that is known belongs to it");
        return true;
    }
    for (size_t i = 0; i < stage->spec.gate_count; i++) {
        const struct plan_gate *gate = &stage->spec.gates[i];
        if ((gate->kind == GATE_HEALTH || gate->kind == GATE_SUCCESS_RATIO) &&
            !gate_passed(plan, stage, gate, now_ms, detail))
            return true;
    }
    return false;
}

void plan_deadline_follow(struct apply *apply, struct plan *plan)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    char detail[GATE_DETAIL_BYTES];
    struct plan_verdict verdict;
    if (stage->spec.on_deadline == DEADLINE_WAITS || nodes_waiting(stage) > 0 || stage->proven_ms != 0 ||
        !judged_bad(plan, stage, apply->time_ms, detail))
        return;
    const char *reason =
        arena_printf(apply->arena, "at the deadline of stage %s: %s", stage->spec.stage_id, detail);
    const struct plan_recover request = {
        .plan_id = plan->plan_id, .strategy = RECOVER_ROLLBACK, .reason = reason};
    if (stage->spec.on_deadline == DEADLINE_HALTS)
        (void)plan_halt_stage(apply, plan, NULL, reason, &verdict);
    else
        (void)plan_recover_with(apply, plan, &request, &verdict);
}

/* At the first deadline every node must have answered. A node that came later gets as much time, and fails at
 * a later deadline. */
void plan_deadline_run(struct apply *apply, struct plan *plan, uint32_t *budget)
{
    struct plan_stage *stage = &plan->stages[plan->current];
    const uint64_t limit_ms = stage->spec.deadline_seconds * 1000;
    if (*budget == 0 || plan_deadline_ms(plan, apply->time_ms) != FSM_DEADLINE_SWEEP)
        return;
    const struct late late = {
        .until_ms = stage->deadline_ms == 0 ? apply->time_ms
                                            : apply->time_ms - (limit_ms < apply->time_ms ? limit_ms : 0),
        .detail = arena_printf(apply->arena, "no answer within %" PRIu64 " s", stage->spec.deadline_seconds),
    };
    uint32_t failed = 0;
    const bool all =
        sweep_nodes(apply, plan, plan->current, NODE_PENDING, budget, fail_late, &late, &failed) &&
        sweep_nodes(apply, plan, plan->current, NODE_OFFERED, budget, fail_late, &late, &failed);
    if (all || failed == 0) /* else the next tick goes on */
        stage->deadline_ms = stage_open_ms(stage, apply->time_ms) + limit_ms;
    plan_tell_nodes(apply, plan, plan->current, nodes_waiting(stage) == 0);
    plan_deadline_follow(apply, plan);
}

/* --- so many at a time --- */

void plan_node_queue(struct plan *plan, struct plan_node *node, bool queued)
{
    struct plan_counts *counts = plan_counts_of(plan, node->stage);
    if (node->queued == queued)
        return;
    node->queued = queued;
    counts->queued += queued ? 1 : (uint64_t)-1;
}

uint64_t plan_room(const struct plan *plan, uint64_t stage)
{
    CHECK(stage < plan->stage_count, "stage %" PRIu64 " of %zu: outside of stages nobody is offered anything",
          stage, plan->stage_count);
    const uint64_t most = plan->stages[stage].spec.max_parallel;
    const struct plan_counts *counts = &plan->stages[stage].counts;
    const bool holds = plan->level < LEVEL_3 || plan->stages[stage].spec.healthy_seconds != 0;
    const uint64_t offered = counts->state[NODE_OFFERED] + (holds ? counts->unproven : 0);
    if (plan->phase == PLAN_COMPLETED) /* hosts that come late come one by one */
        return UINT64_MAX;
    return most == 0 ? UINT64_MAX : most > offered ? most - offered : 0;
}

bool plan_queue_ready(const struct plan *plan)
{
    if (plan->phase != PLAN_ACTIVE || plan_halted(plan))
        return false;
    for (uint64_t i = 0; i <= plan->current; i++)
        if (plan->stages[i].counts.queued > 0 && plan_room(plan, i) > 0)
            return true;
    return false;
}

static bool offer_queued(struct apply *apply, struct plan *plan, struct plan_node *node, const void *context)
{
    (void)context;
    if (!node->queued || plan_room(plan, node->stage) == 0)
        return false;
    plan_node_offer(apply, plan, node);
    return true;
}

/* Each is compared anew, and gets its turn if the plan is still what it waits for. A plan so old that it decides nothing any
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
    if (plan_room(plan, stage) == 0)
        return;
    const char **node_ids = arena_new(apply->arena, count_max * sizeof *node_ids);
    if (goes_on) {
        store_key_append(&first, span_text(plan->hosts_after));
        store_key_append_u8(&first, 0);
    }
    const uint32_t count =
        plan_node_ids(apply, &first, &limit, all.length, apply->arena, count_max, node_ids);
    uint32_t done = 0;
    while (done<count && * budget> 0 && plan_room(plan, stage) > 0)
        settle_one(apply, plan, node_ids[done++], budget);
    plan->hosts_seen = stage;
    plan->hosts_after =
        done == count && count < count_max ? NULL : arena_printf(plan->arena, "%s", node_ids[done - 1]);
}

void plan_queue_run(struct apply *apply, struct plan *plan, uint32_t *budget)
{
    for (uint64_t i = 0; plan->level >= LEVEL_3 && plan_queue_ready(plan) && i <= plan->current; i++)
        if (plan->stages[i].counts.queued > 0 && *budget > 0)
            settle_queued(apply, plan, i, budget);
    if (plan->level >= LEVEL_3)
        return;
    uint32_t offered = 0;
    for (uint64_t i = 0; plan_queue_ready(plan) && i <= plan->current && *budget > 0; i++)
        if (plan->stages[i].counts.queued > 0 && plan_room(plan, i) > 0)
            (void)sweep_nodes(apply, plan, i, NODE_PENDING, budget, offer_queued, NULL, &offered);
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
    if (sweep_nodes(apply, plan, stage, NODE_PENDING, budget, go_on, NULL, &moved) &&
        sweep_nodes(apply, plan, stage, NODE_OFFERED, budget, go_on, NULL, &moved))
        plan->leaving = 0;
}
