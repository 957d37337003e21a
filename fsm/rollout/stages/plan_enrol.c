/* Puts nodes into a plan's stages, and keeps the plan's counters in step with them. */
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

static void enrol_node(struct apply *apply, struct plan *plan, const struct candidate *who,
                       struct plan_node *out)
{
    *out = (struct plan_node){
        .node_id = who->node_id,
        .state = NODE_PENDING,
        .stage = plan_stage_of(plan, who),
        .labels = who->labels,
        .label_count = who->label_count,
        .enrolled_ms = apply->time_ms,
        .updated_ms = apply->time_ms,
    };
    plan->node_count++;
    plan_counts_of(plan, out->stage)->state[NODE_PENDING]++;
}

static void enrol_listed(struct apply *apply, struct plan *plan, uint64_t stage, const char *node_id)
{
    struct apply_part part;
    struct plan_node node;
    apply_part_begin(apply, &part);
    if (!plan_node_read(apply_reader(apply), plan, node_id, apply->arena, &node)) { /* else named twice */
        const struct candidate who = candidate_node(plan, node_id, NULL, 0);
        enrol_node(apply, plan, &who, &node);
        plan_node_restage(apply, plan, &node, stage); /* so an earlier share doesn't wait for it */
        plan_node_save(apply, plan, &node);
    }
    apply_part_end(apply, &part);
}

void plan_enrol_listed(struct apply *apply, struct plan *plan)
{
    for (size_t i = 0; i < plan->stage_count; i++) {
        const struct plan_target *target = &plan->stages[i].spec.target;
        for (size_t j = 0; j < target->node_count; j++)
            enrol_listed(apply, plan, i, target->nodes[j]);
    }
}

bool plan_node_meet(struct apply *apply, struct plan *plan, const struct candidate *who,
                    struct plan_node *out)
{
    if (plan_node_read(apply_reader(apply), plan, who->node_id, apply->arena, out))
        return true;
    if (plan->node_count >= PLAN_NODES_MAX)
        return false;
    enrol_node(apply, plan, who, out);
    return true;
}

void plan_node_queue(struct plan *plan, struct plan_node *node, bool queued)
{
    struct plan_counts *counts = plan_counts_of(plan, node->stage);
    if (node->queued == queued)
        return;
    node->queued = queued;
    counts->queued += queued ? 1 : (uint64_t)-1;
}

void plan_node_set_called(struct plan *plan, struct plan_node *node, bool called)
{
    plan_counts_of(plan, node->stage)->called += (uint64_t)called - node->called;
    node->called = called;
}

void plan_node_mark(struct plan *plan, struct plan_node *node, enum start_mark mark)
{
    plan->start.marks[node->start.mark] -= node->start.mark != START_MARK_NONE;
    plan->start.marks[mark] += mark != START_MARK_NONE;
    node->start.mark = mark;
}

bool plan_node_set_overdue(struct plan *plan, struct plan_node *node, bool is_overdue)
{
    const bool was_overdue = node->budget.is_overdue;
    node->budget.is_overdue = is_overdue && budget_counts_hosts(plan) && node->stage != PLAN_STAGE_NONE;
    plan->budget.overdue += (uint64_t)node->budget.is_overdue - was_overdue;
    return node->budget.is_overdue != was_overdue;
}

void plan_node_set_parked(struct plan *plan, struct plan_node *node, bool parked)
{
    plan_counts_of(plan, node->stage)->parked += (uint64_t)parked - node->parked;
    node->parked = parked;
}

void plan_node_set_reverting(struct plan *plan, struct plan_node *node, bool reverting)
{
    plan_counts_of(plan, node->stage)->reverting += (uint64_t)reverting - node->reverting;
    node->reverting = reverting;
}

void plan_node_expose(struct apply *apply, struct plan *plan, struct plan_node *node, bool exposed)
{
    if (node->exposed == exposed)
        return;
    const struct store_key key = plan_exposed_key(plan->plan_id, node->stage, node->node_id);
    struct plan_counts *counts = plan_counts_of(plan, node->stage);
    node->exposed = exposed;
    if (exposed) {
        counts->exposed++;
        store_put(apply->store, &key, span_of(NULL, 0));
    } else {
        if (counts->exposed == 0)
            apply_damaged(apply, "node %s of plan %s was not counted as exposed", node->node_id,
                          plan->plan_id);
        counts->exposed--;
        store_delete(apply->store, &key);
    }
}

void plan_node_restage(struct apply *apply, struct plan *plan, struct plan_node *node, uint64_t to)
{
    const bool exposed = node->exposed, queued = node->queued, unproven = node->unproven;
    plan_node_expose(apply, plan, node, false);
    plan_node_queue(plan, node, false);
    plan_node_set_called(plan, node, false);
    plan_node_set_reverting(plan, node, false);
    plan_node_set_parked(plan, node, false);
    plan_proof_end(apply, plan, node);
    plan_counts_of(plan, node->stage)->state[node->state]--;
    plan_counts_of(plan, to)->state[node->state]++;
    plan_proof_restage(apply, plan, node, to);
    plan_node_expose(apply, plan, node, exposed);
    plan_node_queue(plan, node, queued);
    if (unproven)
        plan_proof_begin(apply, plan, node);
}

void plan_node_resettle(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    const struct candidate who = candidate_node(plan, node->node_id, node->labels, node->label_count);
    if (node->stage != PLAN_STAGE_NONE && stage_left_halted(plan, node->stage) &&
        node->state != NODE_ACTIVATED)
        plan_node_restage(apply, plan, node, plan_stage_of(plan, &who));
}

void plan_node_count(struct apply *apply, struct plan *plan, struct plan_node *node, enum node_state to)
{
    struct plan_counts *counts = plan_counts_of(plan, node->stage);
    if (counts->state[node->state] == 0)
        apply_damaged(apply, "node %s of plan %s was not counted as %s", node->node_id, plan->plan_id,
                      node_state_names[node->state]);
    if (plan_node_silent(plan, node) && plan->revert.silent > 0)
        plan->revert.silent--; /* a late answer */
    plan_node_queue(plan, node, false);
    plan_node_set_called(plan, node, false);
    plan_node_set_reverting(plan, node, false);
    plan_node_set_parked(plan, node, false);
    plan_proof_end(apply, plan, node);
    counts->state[node->state]--;
    counts->state[to]++;
    node->state = to;
    node->updated_ms = apply->time_ms;
    if (to == NODE_ACTIVATED)
        node->activated_ms = apply->time_ms;
    counts->activated_untold += to == NODE_ACTIVATED;
    counts->failed_untold += to == NODE_FAILED;
    counts->reverted_untold += to == NODE_REVERTED;
    counts->revert_failed_untold += to == NODE_REVERT_FAILED;
    plan->updated_ms = apply->time_ms;
}
