/* Nodes of a plan: which stage has them, and what they report.
 *
 * A report is a fact or a wish. What a node has done (activated, failed, reverted) is taken in every phase in
 * which it may have happened, however late it comes; taking the artifact (offered) needs a stage that offers
 * it. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/plan_internal.h"
#include "fsm/rollout/record/plan_target.h"

uint32_t plan_node_cost(const struct plan_node *node)
{
    size_t bytes = 0;
    for (size_t i = 0; i < node->label_count; i++)
        bytes += strlen(node->labels[i].key) + strlen(node->labels[i].value);
    return 1 + (uint32_t)(bytes / 1024);
}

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
        if (plan->level >= LEVEL_3) /* a share before it doesn't wait for somebody whom nobody has heard */
            plan_node_restage(apply, plan, &node, stage);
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

void plan_node_move(struct apply *apply, struct plan *plan, struct plan_node *node, enum node_state to)
{
    plan_node_count(apply, plan, node, to);
    if (to == NODE_ACTIVATED) {
        plan_node_expose(apply, plan, node, plan->level < LEVEL_2 || plan_owner_take(apply, plan, node));
        plan_proof_begin(apply, plan, node);
    }
    if (to == NODE_REVERT_OFFERED || to == NODE_REVERTED)
        plan_node_expose(apply, plan, node, false);
    if (to == NODE_REVERTED && plan->level >= LEVEL_2)
        plan_owner_leave(apply, plan, node);
    if (plan->level >= LEVEL_2 && to == NODE_OFFERED &&
        host_offer(apply, node->node_id, plan->artifact.name, plan->artifact.version, plan->plan_id,
                   HOST_ACTIVATE))
        plan_owner_alone(apply, plan, node->node_id);
    if (plan->level >= LEVEL_2 && to == NODE_REVERT_OFFERED)
        (void)host_offer(apply, node->node_id, plan->artifact.name, plan->revert.to, plan->plan_id,
                         HOST_REVERT);
}

void plan_node_offer(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    struct host host;
    const bool is_full = apply->level >= LEVEL_3 &&
                         host_read(apply_reader(apply), node->node_id, apply->arena, &host) &&
                         host_is_full(&host, plan->artifact.name);
    if (is_full)
        node->detail =
            arena_printf(apply->arena, "not offered: the host has %u artifacts already, and takes no more",
                         AGENT_ARTIFACTS_MAX);
    plan_node_move(apply, plan, node, is_full ? NODE_FAILED : NODE_OFFERED);
}

/* --- reports --- */

/* The node says which version it runs, which must be the one that its state is about. */
static bool check_version(struct apply *apply, const struct plan *plan, const struct plan_report *report)
{
    const char *wanted = report->state == NODE_ACTIVATED  ? plan->artifact.version
                         : report->state == NODE_REVERTED ? plan->artifact.previous_version
                                                          : NULL;
    if (wanted == NULL || !text_given(report->version) || strcmp(wanted, report->version) == 0)
        return true;
    apply_refuse_with(apply, RESULT_NODE_STATE, "wanted_version", wanted,
                      "node \"%s\" reports %s with version \"%s\", and plan \"%s\" is about \"%s\"",
                      report->node_id, node_state_names[report->state], report->version, plan->plan_id,
                      wanted);
    return false;
}

/* An older plan leaves a node alone that runs the version of a newer one. */
static bool check_newer(struct apply *apply, const struct plan *plan, const struct plan_node *node)
{
    const char *newer = plan_owner_newer(apply, plan, node->node_id);
    if (newer != NULL)
        apply_refuse_with(apply, RESULT_NODE_STATE, "newer_plan_id", newer,
                          "node \"%s\" runs the version of plan \"%s\", which is newer than plan \"%s\"",
                          node->node_id, newer, plan->plan_id);
    return newer == NULL;
}

/* A node may take the artifact only from a stage that offers it. */
static bool check_offer(struct apply *apply, const struct plan *plan, const struct plan_node *node)
{
    if (node->stage == PLAN_STAGE_NONE) {
        apply_refuse(apply, RESULT_NODE_STATE, "no stage of plan \"%s\" has node \"%s\" in its target",
                     plan->plan_id, node->node_id);
        return false;
    }
    const struct plan_stage *stage = &plan->stages[node->stage];
    if (plan->level >= LEVEL_2 && plan_halted(plan)) {
        apply_refuse_with(apply, RESULT_STAGE_HALTED, "stage_phase", stage_phase_names[stage->phase],
                          "plan \"%s\" is halted and offers nothing until it is recovered with skip_failed",
                          plan->plan_id);
        return false;
    }
    if (stage->phase == STAGE_OPEN || stage->phase == STAGE_PROMOTED)
        return plan->level < LEVEL_2 || check_newer(apply, plan, node);
    apply_refuse_with(apply, stage->phase == STAGE_HALTED ? RESULT_STAGE_HALTED : RESULT_STAGE_PHASE,
                      "stage_phase", stage_phase_names[stage->phase],
                      "node \"%s\" belongs to stage \"%s\" of plan \"%s\", which is %s and offers nothing",
                      node->node_id, stage->spec.stage_id, plan->plan_id, stage_phase_names[stage->phase]);
    return false;
}

static bool check_move(struct apply *apply, const struct plan *plan, const struct plan_node *node,
                       const struct plan_report *report)
{
    const struct node_rule *rule = node_rule_find(node->state, report->state);
    if (rule != NULL && !plan_permit(apply, plan, rule->event))
        return false;
    if (rule == NULL || (rule->exposed_only && !node->exposed)) {
        apply_refuse_with(apply, RESULT_NODE_STATE, "state", node_state_names[node->state],
                          "node \"%s\" of plan \"%s\" is %s and can't become %s", node->node_id,
                          plan->plan_id, node_state_names[node->state], node_state_names[report->state]);
        return false;
    }
    return rule->event != PLAN_EVENT_NODE_OFFER || check_offer(apply, plan, node);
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

static void answer_report(struct apply *apply, const struct plan *plan, const struct plan_node *node,
                          enum node_state previous, bool enrolled)
{
    struct bytes *body = apply_answer(apply);
    value_map(body, 8);
    value_text(body, "plan_id", plan->plan_id);
    value_text(body, "phase", plan_phase_names[plan->phase]);
    value_text(body, "current_stage_id", plan_current_stage_id(plan));
    value_text(body, "node_id", node->node_id);
    value_text(body, "state", node_state_names[node->state]);
    value_text(body, "previous_state", enrolled ? NULL : node_state_names[previous]);
    value_text(body, "stage_id",
               node->stage == PLAN_STAGE_NONE ? NULL : plan->stages[node->stage].spec.stage_id);
    value_bool(body, "enrolled", enrolled);
}

/* A node that was installing when the plan was cancelled, or came from a newer one, has its version: it is
 * offered the way back. */
static void bring_back(struct apply *apply, struct plan *plan, const struct plan_node *node)
{
    uint32_t budget = PLAN_REPORT_NODES_MAX;
    if (plan->revert.state == REVERT_NONE && !node->exposed)
        return;
    if (plan->revert.state == REVERT_NONE)
        plan_revert_start(apply, plan, &(struct plan_recover){.policy = REVERT_PREVIOUS});
    else
        plan->revert.nodes += node->state == NODE_ACTIVATED && node->exposed;
    plan_move(apply, plan);
    plan_wave_run(apply, plan, &budget);
}

/* What a report sets off: gates may pass, a stall ends, the wave goes on. */
static void follow_report(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    if (node->state == NODE_ACTIVATED && !plan_phase_terminal(plan->phase))
        plan_move(apply, plan);
    plan_tell_nodes(apply, plan, node->stage, false);
    if (plan->phase == PLAN_ACTIVE) {
        plan_advance(apply, plan);
    } else if (plan->level >= LEVEL_2 && (plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED)) {
        bring_back(apply, plan, node);
    } else if (plan->phase == PLAN_ROLLED_BACK) {
        uint32_t budget = PLAN_WAVE_NODES_MAX_LEVEL_1;
        plan->revert.nodes +=
            node->state == NODE_ACTIVATED; /* it was on its way when the plan was rolled back */
        plan_wave_run(apply, plan, &budget);
    }
}

void plan_node_told(struct apply *apply, struct plan *plan, struct plan_node *node, enum node_state state)
{
    plan_node_move(apply, plan, node, state);
    plan_node_save(apply, plan, node);
    follow_report(apply, plan, node);
}

static void plan_report_handle(struct apply *apply, const void *body)
{
    const struct plan_report *report = body;
    struct plan plan;
    struct plan_node node;
    if (!plan_load(apply, report->plan_id, &plan))
        return;
    if (plan.phase == PLAN_DRAFT || plan.phase == PLAN_PUBLISHED) {
        plan_permit(apply, &plan,
                    report->state == NODE_OFFERED ? PLAN_EVENT_NODE_OFFER : PLAN_EVENT_NODE_ANSWER);
        return;
    }
    const struct candidate who = candidate_node(&plan, report->node_id, report->labels, report->label_count);
    if (!plan_node_meet(apply, &plan, &who, &node)) {
        apply_refuse(apply, RESULT_TOO_MANY, "plan \"%s\" has %u nodes, and no more may enrol", plan.plan_id,
                     PLAN_NODES_MAX);
        return;
    }
    const bool enrolled = !node.there;
    const enum node_state previous = node.state;
    if (!enrolled && previous == report->state) {
        answer_report(apply, &plan, &node, previous, false); /* told before: nothing changes */
        return;
    }
    if (report->state == NODE_OFFERED)
        plan_node_resettle(apply, &plan, &node);
    if (!check_move(apply, &plan, &node, report) || !check_version(apply, &plan, report))
        return;
    if (plan.level >= LEVEL_3 && node.stage == plan.current && !plan.stages[plan.current].met) {
        plan.stages[plan.current].met = true;
        plan_stage_begin(apply, &plan);
    }
    node.version = text_given(report->version) ? report->version : node.version;
    node.detail = report->detail;
    plan_node_told(apply, &plan, &node, report->state);
    plan_save(apply, &plan);
    if (plan_phase_terminal(plan.phase) && /* the wave may have reached this very node */
        !plan_node_read(apply_reader(apply), &plan, node.node_id, apply->arena, &node))
        return; /* a read error, which the store keeps */
    answer_report(apply, &plan, &node, previous, enrolled);
}

const struct command_type rollout_node_command = {
    .number = 19,
    .name = "rollout.node",
    .schema = &plan_report_schema,
    .handler = plan_report_handle,
    .answer = &plan_report_shape,
    .permission = PERMISSION_REPORT,
};
