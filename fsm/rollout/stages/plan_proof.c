/* A node counts for its stage once it has run the version well for `healthy_seconds`; a host for a minute if the stage says
 * nothing, because its agent may take the version back until then. Before, it is unproven: gates wait for it. If the stage says
 * how long, it also keeps its place among those that may change at the same time.
 *
 * Key 't' has a stage's unproven nodes by when they count. One that isn't well has no time, and no key, until it
 * is well again. */

#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

static struct store_key stage_prefix(const struct plan *plan, uint64_t stage)
{
    struct store_key key = store_key1('t', span_text(plan->plan_id));
    store_key_append_u8(&key, 0);
    store_key_append_u8(&key, (uint8_t)(stage >> 8));
    store_key_append_u8(&key, (uint8_t)stage);
    return key;
}

static struct store_key proof_key(const struct plan *plan, const struct plan_node *node)
{
    struct store_key key = stage_prefix(plan, node->stage);
    store_key_append_u64(&key, node->proven_ms);
    store_key_append(&key, span_text(node->node_id));
    return key;
}

static void begin(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t proven_ms)
{
    struct plan_stage *stage = &plan->stages[node->stage];
    stage->counts.unproven += !node->unproven;
    node->unproven = true;
    node->proven_ms = proven_ms;
    if (proven_ms == 0)
        return;
    stage->proven_ms = plan_earlier(stage->proven_ms, proven_ms);
    const struct store_key key = proof_key(plan, node);
    store_put(apply->store, &key, span_of(NULL, 0));
}

static bool may_begin(const struct plan *plan, const struct plan_node *node)
{
    return node->stage != PLAN_STAGE_NONE && !plan_phase_terminal(plan->phase) && node->proven_ms == 0;
}

void plan_proof_begin(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    const uint64_t seconds =
        node->stage == PLAN_STAGE_NONE ? 0 : plan->stages[node->stage].spec.healthy_seconds;
    if (seconds != 0 && may_begin(plan, node))
        begin(apply, plan, node, apply->time_ms + seconds * 1000);
}

void plan_proof_begin_host(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t since_ms)
{
    if (!may_begin(plan, node))
        return;
    const uint64_t proven_ms = since_ms + stage_healthy_seconds(&plan->stages[node->stage]) * 1000;
    if (proven_ms > apply->time_ms)
        begin(apply, plan, node, proven_ms);
    else
        plan_proof_end(apply, plan, node);
}

void plan_proof_restage(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t to)
{
    const uint64_t proven_ms = node->proven_ms;
    const bool goes_on = node->unproven && to != PLAN_STAGE_NONE;
    plan_proof_end(apply, plan, node);
    node->stage = to;
    if (goes_on)
        begin(apply, plan, node, proven_ms);
}

void plan_proof_stop(struct apply *apply, const struct plan *plan, struct plan_node *node)
{
    if (node->proven_ms == 0)
        return;
    const struct store_key key = proof_key(plan, node);
    store_delete(apply->store, &key);
    node->proven_ms = 0;
}

void plan_proof_end(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    plan_proof_stop(apply, plan, node);
    if (node->unproven)
        plan_counts_of(plan, node->stage)->unproven--;
    node->unproven = false;
}

struct due {
    struct arena *arena;
    size_t head;
    uint64_t now_ms, next_ms; /* 0: none is left */
    uint32_t count, count_max;
    const char **node_ids;
};

static bool gather_due(void *context, struct span key, struct span value)
{
    struct due *due = context;
    uint64_t time_ms = 0;
    const char *node_id = NULL;
    (void)value;
    plan_time_key_read(key, due->head, due->arena, &time_ms, &node_id);
    if (time_ms > due->now_ms || due->count == due->count_max) {
        due->next_ms = time_ms;
        return false;
    }
    due->node_ids[due->count++] = node_id;
    return true;
}

static void run_stage(struct apply *apply, struct plan *plan, uint64_t stage, uint32_t *budget)
{
    const struct store_key prefix = stage_prefix(plan, stage);
    struct due due = {.arena = apply->arena,
                      .head = prefix.length,
                      .now_ms = apply->time_ms,
                      .count_max = *budget,
                      .node_ids = arena_new(apply->arena, (*budget + 1) * sizeof *due.node_ids)};
    store_scan(apply->store, &prefix, false, gather_due, &due);
    uint32_t done = 0;
    for (; done<due.count && * budget> 0; done++) {
        const size_t before = store_entry_bytes(apply->store);
        struct apply_part part;
        struct plan_node node;
        apply_part_begin(apply, &part);
        if (plan_node_read(apply_reader(apply), plan, due.node_ids[done], apply->arena, &node)) {
            plan_proof_end(apply, plan, &node);
            plan_node_save(apply, plan, &node);
        }
        apply_part_end(apply, &part);
        plan_spend(apply, 1, before, budget);
    }
    plan->stages[stage].proven_ms = done < due.count ? apply->time_ms : due.next_ms;
}

void plan_proof_run(struct apply *apply, struct plan *plan, uint32_t *budget)
{
    for (uint64_t i = 0; plan->phase == PLAN_ACTIVE && i <= plan->current; i++)
        if (plan->stages[i].proven_ms != 0 && plan->stages[i].proven_ms <= apply->time_ms)
            run_stage(apply, plan, i, budget);
}
