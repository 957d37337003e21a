/* Handlers of the rollout commands: name what is tried, load, do, answer. */
#include <inttypes.h>
#include <string.h>

#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/progress/progress.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/roster.h"

/* A refusal of a terminal action leaves its record. */
static void name_attempt(struct apply *apply, enum plan_event event, const char *action, const char *plan_id,
                         const char *stage_id, const char *reason)
{
    const struct plan_event_info *info = plan_event_info(event);
    const bool stage = text_given(stage_id);
    if (!info->attempt)
        return;
    apply_attempt(apply, AUDIT_ROLLOUT, info->event_name, action, stage ? "rollout_stage" : "rollout_plan",
                  stage ? arena_printf(apply->arena, "%s/%s", plan_id, stage_id) : plan_id, reason);
}

static void create_plan(struct apply *apply, const void *body)
{
    const struct plan_create *request = body;
    struct plan plan;
    if (!plan_make(apply, request, &plan))
        return;
    plan_save(apply, &plan);
    plan_record(apply, &plan, NULL, EVENT_ROLLOUT_PLAN_CREATED, "create", request->reason, "new_phase",
                plan_phase_names[PLAN_DRAFT], "artifact", plan.artifact.name, "version",
                plan.artifact.version, "previous_version", plan.artifact.previous_version, "stages",
                apply_number(apply, plan.stage_count), NULL);
    struct plan_verdict verdict = {.previous_phase = PLAN_DRAFT};
    if (request->publish && !plan_publish(apply, &plan, request->reason, &verdict))
        return;
    const bool inherits = request->guard.prove_seconds == 0 && plan.policy.note_count > 0;
    struct bytes *answer = plan_answer(apply, &plan, &verdict, inherits ? 2 : 1);
    value_u64(answer, "stages", plan.stage_count);
    if (inherits)
        value_text(answer, "inherited", plan.policy.notes[0]);
    apply->code = RESULT_CREATED;
}

const struct command_type rollout_create_command = {
    .number = 10,
    .name = "rollout.create",
    .schema = &plan_create_schema,
    .handler = create_plan,
    .answer = &plan_created_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_NEW_PLAN,
};

typedef bool plan_verb(struct apply *apply, struct plan *plan, const char *reason,
                       struct plan_verdict *verdict);

static void simple_verb(struct apply *apply, const struct plan_request *request, enum plan_event event,
                        const char *action, plan_verb *verb)
{
    struct plan plan;
    struct plan_verdict verdict;
    name_attempt(apply, event, action, request->plan_id, NULL, request->reason);
    if (plan_load(apply, request->plan_id, &plan) && verb(apply, &plan, request->reason, &verdict))
        plan_answer(apply, &plan, &verdict, 0);
}

static void publish_plan(struct apply *apply, const void *body)
{
    simple_verb(apply, body, PLAN_EVENT_PUBLISH, "publish", plan_publish);
}

const struct command_type rollout_publish_command = {
    .number = 11,
    .name = "rollout.publish",
    .schema = &plan_request_schema,
    .handler = publish_plan,
    .answer = &plan_verb_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_PLAN,
    .previews = PREVIEWS_PLAN,
};

static void pause_plan(struct apply *apply, const void *body)
{
    simple_verb(apply, body, PLAN_EVENT_PAUSE, "pause", plan_pause);
}

const struct command_type rollout_pause_command = {
    .number = 12,
    .name = "rollout.pause",
    .schema = &plan_request_schema,
    .handler = pause_plan,
    .answer = &plan_verb_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_PLAN,
    .previews = PREVIEWS_PLAN,
    .safety = COMMAND_REVERSIBLE,
    .urgent = true,
};

static void resume_plan(struct apply *apply, const void *body)
{
    simple_verb(apply, body, PLAN_EVENT_RESUME, "resume", plan_resume);
}

const struct command_type rollout_resume_command = {
    .number = 13,
    .name = "rollout.resume",
    .schema = &plan_request_schema,
    .handler = resume_plan,
    .answer = &plan_verb_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_PLAN,
    .previews = PREVIEWS_PLAN,
    .safety = COMMAND_REVERSIBLE,
};

static void cancel_plan(struct apply *apply, const void *body)
{
    simple_verb(apply, body, PLAN_EVENT_CANCEL, "cancel", plan_cancel);
}

const struct command_type rollout_cancel_command = {
    .number = 14,
    .name = "rollout.cancel",
    .schema = &plan_request_schema,
    .handler = cancel_plan,
    .answer = &plan_verb_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_PLAN,
    .previews = PREVIEWS_PLAN,
    .safety = COMMAND_TERMINAL,
    .urgent = true,
};

static void halt_stage(struct apply *apply, const void *body)
{
    const struct plan_halt *request = body;
    struct plan plan;
    struct plan_verdict verdict;
    name_attempt(apply, PLAN_EVENT_HALT, "halt", request->plan_id, request->stage_id, request->reason);
    if (!plan_load(apply, request->plan_id, &plan) ||
        !plan_halt_stage(apply, &plan, request->stage_id, request->reason, &verdict))
        return;
    struct bytes *answer = plan_answer(apply, &plan, &verdict, 3);
    value_text(answer, "stage_id", verdict.stage_id);
    value_text(answer, "stage_phase", stage_phase_names[STAGE_HALTED]);
    value_bool(answer, "already_halted", verdict.already_halted);
}

const struct command_type rollout_halt_command = {
    .number = 15,
    .name = "rollout.halt",
    .schema = &plan_halt_schema,
    .handler = halt_stage,
    .answer = &plan_halted_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_PLAN,
    .previews = PREVIEWS_PLAN,
    .safety = COMMAND_TERMINAL,
    .urgent = true,
};

/* The same as a halt, under a permission that halts nothing but by the rules of alerts. */
const struct command_type rollout_halt_by_alert_command = {
    .number = 22,
    .name = "rollout.halt_by_alert",
    .schema = &plan_halt_schema,
    .handler = halt_stage,
    .permission = PERMISSION_ALERT_HOOK,
    .touches = TOUCHES_PLAN,
    .safety = COMMAND_TERMINAL,
    .urgent = true,
};

/* --- the hosts that a recovery is about are compared first, so that its answer can say how many have an offer --- */

typedef void visit_node(struct apply *apply, struct plan *plan, const char *node_id);

static void each_in_state(struct apply *apply, struct plan *plan, enum node_state state, visit_node *visit,
                          uint32_t *budget)
{
    for (uint64_t i = 0; i <= plan->stage_count && *budget > 0; i++) {
        const struct store_key prefix = plan_state_key(plan->plan_id, state,
                                                       i < plan->stage_count ? i : PLAN_STAGE_NONE, ""),
                               limit = store_key_after(&prefix);
        const char **node_ids = arena_new(apply->arena, *budget * sizeof *node_ids);
        const uint32_t count =
            plan_node_ids(apply, &prefix, &limit, prefix.length, apply->arena, *budget, node_ids);
        for (uint32_t j = 0; j < count && *budget > 0; j++) {
            const size_t before = store_entry_bytes(apply->store);
            struct apply_part part;
            apply_part_begin(apply, &part);
            visit(apply, plan, node_ids[j]);
            apply_part_end(apply, &part);
            plan_spend(apply, 1, before, budget);
        }
    }
}

/* It runs the version again, or still: the wave has it once more. Not so a host that was removed. */
static void expose_node(struct apply *apply, struct plan *plan, const char *node_id)
{
    struct plan_node node;
    struct host host;
    if (!plan_node_read(apply_reader(apply), plan, node_id, apply->arena, &node) ||
        (node.state == NODE_ACTIVATED && !host_read(apply_reader(apply), node_id, apply->arena, &host)))
        return;
    if (budget_applies(plan) && host_read(apply_reader(apply), node_id, apply->arena, &host)) {
        if (!node.exposed)
            plan_lineup_settle(apply, apply->lineup, node_id);
        return;
    }
    plan_node_expose(apply, plan, &node, true);
    plan_node_save(apply, plan, &node);
}

/* Withdrawing the destination of a stalled rollback gives it another one to try. */
static void renew_later_rollbacks(struct lineup *lineup, const struct plan *plan)
{
    for (struct plan *newer = plan_lineup_roster(lineup)->plans; plan->pool != NULL && newer < plan; newer++)
        if (plan_is_withdrawn(plan) && budget_is_shared(plan, newer)) {
            newer->budget.failed = NULL;
            newer->budget.arrived_ms = 0;
        }
}

static void begin_wave(struct apply *apply, struct plan *plan, struct plan_verdict *verdict)
{
    uint32_t budget = PLAN_WAVE_NODES_MAX;
    struct lineup *lineup = plan_lineup_open(apply, plan->artifact.name);
    struct plan *open = plan_lineup_find(lineup, plan->plan_id);
    if (open != NULL) {
        if (verdict->previous_phase == PLAN_ROLLED_BACK) {
            each_in_state(apply, open, NODE_ACTIVATED, expose_node, &budget);
            each_in_state(apply, open, NODE_REVERT_FAILED, expose_node, &budget);
        } else {
            renew_later_rollbacks(lineup, open);
        }
        plan_wave_run(apply, open, &budget);
        plan_wave_follow(apply, open);
        verdict->message = plan_rollback_message(apply, open, verdict);
    }
    plan_lineup_close(apply, lineup);
}

static void settle_host(struct apply *apply, struct plan *plan, const char *node_id)
{
    struct host host;
    (void)plan;
    if (host_read(apply_reader(apply), node_id, apply->arena, &host))
        plan_lineup_settle(apply, apply->lineup, node_id);
}

static uint64_t awaited(const struct plan *plan)
{
    return plan_sum(plan, NODE_PENDING) + plan_sum(plan, NODE_OFFERED);
}

/* Those that gave the version up or left it, and those that a newer plan had. */
static void offer_again(struct apply *apply, struct plan *plan, struct plan_verdict *verdict)
{
    uint32_t budget = PLAN_WAVE_NODES_MAX;
    struct lineup *lineup = plan_lineup_open(apply, plan->artifact.name);
    struct plan *open = plan_lineup_find(lineup, plan->plan_id);
    if (open != NULL) {
        const uint64_t before = awaited(open);
        each_in_state(apply, open, NODE_FAILED, settle_host, &budget);
        each_in_state(apply, open, NODE_SUPERSEDED, settle_host, &budget);
        const uint64_t count = awaited(open) - before;
        verdict->message = arena_printf(apply->arena, "version %s is offered again to %" PRIu64 " host%s%s",
                                        open->artifact.version, PLAN_NODES(count),
                                        budget == 0 ? " so far; the others are looked at now" : "");
    }
    plan_lineup_close(apply, lineup);
}

static struct bytes *answer_recovery(struct apply *apply, const struct plan *plan,
                                     const struct plan_recover *request, const struct plan_verdict *verdict,
                                     uint32_t more)
{
    struct bytes *answer = plan_answer(apply, plan, verdict, 2 + more);
    value_text(answer, "strategy", recover_strategy_names[request->strategy]);
    value_text(answer, "message", verdict->message);
    return answer;
}

struct other_answers {
    struct bytes packed;
    uint32_t count;
};

static void roll_back_other(struct apply *apply, const struct plan_recover *request, const struct plan *first,
                            const char *plan_id, struct other_answers *answers)
{
    struct plan plan;
    struct plan_verdict verdict;
    if (request->strategy != RECOVER_ROLLBACK || !name_valid(plan_id)) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "with_plans",
                          "with_plans: give ids of plans, and the strategy rollback");
        return;
    }
    if (!plan_load(apply, plan_id, &plan) || plan.budget.undo == apply->index) /* named twice */
        return;
    if (strcmp(plan.artifact.name, first->artifact.name) != 0 || plan_stages_flags(&plan))
        apply_refuse_with(apply, RESULT_INVALID, "path", "with_plans",
                          "with_plans: plan \"%s\" isn't a release of %s", plan_id, first->artifact.name);
    if (apply_refused(apply) || !plan_recover_with(apply, &plan, request, &verdict))
        return;
    const struct bytes *answer = answer_recovery(apply, &plan, request, &verdict, 0);
    bytes_append(&answers->packed, answer->data, answer->length);
    answers->count++;
}

/* All are withdrawn before any host gets an offer, so that each host switches once. Ticks begin their waves.
 * @return false after a refusal, which undoes the whole entry */
static bool roll_back_others(struct apply *apply, const struct plan_recover *request,
                             const struct plan *first, struct other_answers *answers)
{
    for (size_t i = 0; i < request->with_plan_count && !apply_refused(apply); i++) {
        struct apply_part part;
        apply_part_begin(apply, &part);
        roll_back_other(apply, request, first, request->with_plans[i], answers);
        apply_part_end(apply, &part);
    }
    return !apply_refused(apply);
}

static void append_other_answers(struct bytes *answer, const struct other_answers *others)
{
    SCOPED_BYTES(map, 0);
    value_list(&map, "older_plans", others->count, bytes_span(&others->packed));
    bytes_append(answer, map.data + 1, map.length - 1); /* its one member, without the map's head */
}

static void recover_plan(struct apply *apply, const void *body)
{
    const struct plan_recover *request = body;
    struct plan plan;
    struct plan_verdict verdict;
    name_attempt(apply, PLAN_EVENT_ROLLBACK, "recover", request->plan_id, NULL, request->reason);
    if (!plan_load(apply, request->plan_id, &plan) || !plan_recover_with(apply, &plan, request, &verdict))
        return;
    struct other_answers others = {.count = 0};
    bytes_init(&others.packed, 0);
    if (!roll_back_others(apply, request, &plan, &others)) {
        bytes_done(&others.packed);
        return;
    }
    if (plan.phase == PLAN_ROLLED_BACK && !plan_stages_flags(&plan))
        begin_wave(apply, &plan, &verdict);
    if (request->strategy == RECOVER_RETRY && host_any(apply_reader(apply)))
        offer_again(apply, &plan, &verdict);
    struct bytes *answer = answer_recovery(apply, &plan, request, &verdict, others.count > 0);
    if (others.count > 0)
        append_other_answers(answer, &others);
    bytes_done(&others.packed);
}

const struct command_type rollout_recover_command = {
    .number = 16,
    .name = "rollout.recover",
    .schema = &plan_recover_schema,
    .handler = recover_plan,
    .answer = &plan_recovered_shape,
    .permission = PERMISSION_RECOVER_PLANS,
    .touches = TOUCHES_PLAN,
    .previews = PREVIEWS_PLAN,
    .safety = COMMAND_TERMINAL,
    .urgent = true,
};

static void approve_gate(struct apply *apply, const void *body)
{
    const struct plan_approve *request = body;
    struct plan plan;
    struct plan_verdict verdict;
    name_attempt(apply, PLAN_EVENT_APPROVE, "approve", request->plan_id, request->stage_id, request->reason);
    if (!plan_load(apply, request->plan_id, &plan) ||
        !plan_approve_gate(apply, &plan, request->stage_id, request->reason, &verdict))
        return;
    struct bytes *answer = plan_answer(apply, &plan, &verdict, 4);
    value_text(answer, "stage_id", verdict.stage_id);
    value_bool(answer, "approved", verdict.approved);
    value_bool(answer, "promoted", verdict.promoted);
    value_text(answer, "message", verdict.message);
}

const struct command_type rollout_gate_approve_command = {
    .number = 17,
    .name = "rollout.gate.approve",
    .schema = &plan_approve_schema,
    .handler = approve_gate,
    .answer = &plan_approved_shape,
    .permission = PERMISSION_APPROVE_STAGES,
    .touches = TOUCHES_PLAN,
    .previews = PREVIEWS_PLAN,
};

static void evaluate_plan(struct apply *apply, const void *body)
{
    const struct plan_evaluate *request = body;
    struct plan plan;
    if (!plan_load(apply, request->plan_id, &plan) || !plan_permit(apply, &plan, PLAN_EVENT_EVALUATE))
        return;
    const size_t index = plan_stage_find(&plan, request->stage_id);
    if (index == PLAN_STAGE_UNKNOWN) {
        apply_refuse(apply, RESULT_STAGE_NOT_FOUND, "plan \"%s\" has no stage \"%s\"", plan.plan_id,
                     request->stage_id);
        return;
    }
    const enum stage_phase phase = plan.stages[index].phase;
    if (phase != STAGE_OPEN) {
        apply_refuse_with(apply, RESULT_STAGE_PHASE, "stage_phase", stage_phase_names[phase],
                          "stage \"%s\" of plan \"%s\" is %s; only the open stage's gates are looked at",
                          request->stage_id, plan.plan_id, stage_phase_names[phase]);
        return;
    }
    const struct plan_verdict verdict = {.previous_phase = plan.phase};
    const bool promoted = plan_advance(apply, &plan) > 0;
    plan_save(apply, &plan);
    value_bool(plan_answer(apply, &plan, &verdict, 1), "promoted", promoted);
}

const struct command_type rollout_evaluate_command = {
    .number = 18,
    .name = "rollout.evaluate",
    .schema = &plan_evaluate_schema,
    .handler = evaluate_plan,
    .permission = PERMISSION_SYSTEM,
};
