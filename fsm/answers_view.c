/* The shapes of the answers that show plans. They use tables of other views, so they can't be in answers.c. */
#include "base/schema/shape.h"
#include "fsm/answers.h"
#include "fsm/attention/attention.h"
#include "fsm/attention/plan_status.h"
#include "fsm/attention/settled.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/view/pending.h"

static const struct field gate_fields[] = {
    SHAPE_WORD("kind", gate_kind_names),
    SHAPE_YES_NO("passed"),
    SHAPE_TEXT("detail"),
    SHAPE_COUNT("seconds", .help = "time_soak only", OR_LEFT_OUT),
    SHAPE_COUNT("min_percent", .help = "success_ratio only", OR_LEFT_OUT),
    SHAPE_COUNT("min_nodes", .help = "how many nodes must have answered", OR_LEFT_OUT),
};
static const struct schema gate_shape = SHAPE("gate", gate_fields);

static const struct field counts_fields[] = {
    SHAPE_COUNT("pending"),       SHAPE_COUNT("offered"),        SHAPE_COUNT("activated"),
    SHAPE_COUNT("failed"),        SHAPE_COUNT("revert_offered"), SHAPE_COUNT("reverted"),
    SHAPE_COUNT("revert_failed"), SHAPE_COUNT("superseded"),     SHAPE_COUNT("total"),
};
static const struct schema counts_shape = SHAPE("node counts", counts_fields);

static const struct field stage_fields[] = {
    SHAPE_TEXT("stage_id"),
    SHAPE_WORD("stage_phase", stage_phase_names),
    SHAPE_LIST("gates", gate_shape),
    SHAPE_STRUCT("nodes", counts_shape),
    SHAPE_STRUCT("target", plan_target_schema),
    SHAPE_TIME("opened_at", OR_NULL),
    SHAPE_TIME("closed_at", OR_NULL),
    SHAPE_YES_NO("forced", .help = "skip_failed left it, whatever its gates said"),
    SHAPE_YES_NO("manual_approved"),
    SHAPE_TEXT("approved_by", OR_NULL),
    SHAPE_TIME("approved_at", OR_NULL),
    SHAPE_COUNT("deadline_seconds", .help = "a node that hasn't answered by then has failed", OR_LEFT_OUT),
    SHAPE_COUNT("max_parallel", .help = "hosts with an agent that change at the same time", OR_LEFT_OUT),
    SHAPE_COUNT("healthy_seconds", .help = "how long a node must run the version well before it counts",
                OR_LEFT_OUT),
    SHAPE_COUNT("unproven", .help = "activated nodes that don't count yet", OR_LEFT_OUT),
    SHAPE_WORD("on_deadline", deadline_act_names, OR_LEFT_OUT),
    SHAPE_TEXT("no_host", .help = "why the open stage has no host yet", OR_LEFT_OUT),
};
static const struct schema stage_shape = SHAPE("stage", stage_fields);

static const struct field node_fields[] = {
    SHAPE_TEXT("node_id"),
    SHAPE_WORD("state", node_state_names),
    SHAPE_TEXT("stage_id", OR_NULL),
    SHAPE_TEXT("version", OR_NULL),
    SHAPE_TEXT("detail", OR_NULL),
    SHAPE_TEXT("output",
               .help = "the worker's part of `detail`, or else its last lines before the rollback; for those "
                       "who may release the artifact",
               OR_LEFT_OUT),
    SHAPE_TIME("activated_at", OR_NULL),
    SHAPE_TIME("updated_at", OR_NULL),
    SHAPE_YES_NO(
        "silent",
        .help = "the node hasn't answered the offer to go back, and the rollback no longer waits for it"),
};
const struct schema plan_node_shape = SHAPE("plan node", node_fields);
static const struct field node_page_fields[] = SHAPE_PENDING_PAGE(plan_node_shape);
const struct schema plan_node_page_shape = SHAPE("plan node page", node_page_fields);

static const struct field destination_fields[] = {
    SHAPE_TEXT("version"),
    SHAPE_COUNT("hosts", .help = "that go or went there, or failed to"),
};
static const struct schema destination_shape = SHAPE("revert destination", destination_fields);

static const struct field revert_fields[] = {
    SHAPE_WORD("state", revert_state_names),
    SHAPE_WORD("policy", revert_policy_names),
    SHAPE_WORD("pace", revert_pace_names),
    SHAPE_TEXT("version", .help = "the version that hosts go back to; null: there are several, or none",
               OR_NULL),
    SHAPE_LIST("destinations", destination_shape),
    SHAPE_COUNT("unchecked", .help = "hosts of a large plan that `version` and `destinations` leave out"),
    SHAPE_COUNT("nodes"),
    SHAPE_COUNT("waiting"),
    SHAPE_COUNT("offered"),
    SHAPE_COUNT("silent", .help = "offered nodes that the rollback no longer waits for"),
    SHAPE_COUNT("reverted"),
    SHAPE_COUNT("failed"),
    SHAPE_YES_NO("converged"),
    SHAPE_TIME("started_at", OR_NULL),
    SHAPE_TIME("ended_at", OR_NULL),
    SHAPE_TEXT("message"),
};
static const struct schema revert_shape = SHAPE("revert", revert_fields);

static const char *const gate_words[] = {"none", "closed", "open"};
static const struct field summary_fields[] = {
    SHAPE_WORD("gate", gate_words, .help = "of the open stage"),
    SHAPE_WORD("state", monitor_phase_names, OR_NULL),
    SHAPE_WORD("decision", monitor_decision_names, OR_NULL),
    SHAPE_TEXT("reason", OR_NULL),
};
static const struct schema summary_shape = SHAPE("plan monitor", summary_fields);

static const struct field plan_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_WORD("phase", plan_phase_names),
    SHAPE_YES_NO("halted", .help = "the plan offers nothing until skip_failed, a rollback or its end"),
    SHAPE_TEXT("current_stage_id", OR_NULL),
    SHAPE_STRUCT("artifact", plan_artifact_schema),
    SHAPE_LIST("stages", stage_shape),
    SHAPE_LIST("nodes", plan_node_shape, .help = "first the failed ones and those that haven't answered"),
    SHAPE_COUNT("nodes_total", .help = "an estimate while `pending`"),
    SHAPE_YES_NO("nodes_cut", .help = "there are more nodes than `nodes` shows"),
    SHAPE_TIME("pruned_at", .help = "when the retention deleted its host records; `nodes` is empty",
               OR_LEFT_OUT),
    SHAPE_STRUCT("revert", revert_shape, OR_NULL),
    SHAPE_TIME("created_at", OR_NULL),
    SHAPE_TEXT("created_by", OR_NULL),
    SHAPE_TIME("updated_at", OR_NULL),
    SHAPE_TIME("published_at", OR_NULL),
    SHAPE_TIME("start_at", OR_NULL),
    SHAPE_TIME("ended_at", OR_NULL),
    SHAPE_TEXT("reason", OR_NULL),
    SHAPE_TEXT("last_actor", OR_NULL),
    SHAPE_TEXT("last_reason", OR_NULL),
    SHAPE_COUNT("revision"),
    SHAPE_STRUCT("guard", plan_guard_shape, .help = "only of a guarded release", OR_LEFT_OUT),
    SHAPE_TEXTS("flags", .help = "only of a staged flag change", OR_LEFT_OUT),
    SHAPE_TEXTS("remedies", .help = "commands that help, each after its purpose", OR_LEFT_OUT),
    SHAPE_TEXT("one_per", .help = "a label; of the hosts with one value, only one may be out", OR_LEFT_OUT),
    SHAPE_TEXTS("with_plans", .help = "other plans of its undo that are still being rolled back",
                OR_LEFT_OUT),
    SHAPE_TEXT("superseded_by", .help = "the later plan that has replaced this cancelled one", OR_LEFT_OUT),
    SHAPE_TEXT("rollback_to",
               .help = "where a rollback would take all hosts now; null: they differ, some would stay, or "
                       "there are too many to check",
               OR_NULL),
    SHAPE_STRUCT("monitor", summary_shape, OR_NULL),
    SHAPE_TEXT("subject", .help = "the artifact and its version"),
    SHAPE_TEXT("condition", .help = "its name in the table of docs/reference/status.md"),
    SHAPE_WORD("rank", attention_rank_names, .help = "as in GET /v1/attention; null: it needs nobody",
               OR_NULL),
    SHAPE_TEXT("text", .help = "follows the subject, as one sentence"),
    SHAPE_TEXT("detail", .help = "why, in whole sentences; may be empty"),
    SHAPE_TIME("since", .help = "when the condition began", OR_NULL),
    SHAPE_YES_NO("undo", .help = "users may be hurt, and a rollback would end that"),
    SHAPE_TEXT("scope", .help = "the labels that all its stages ask for, as KEY=VALUE,...", OR_LEFT_OUT),
    SHAPE_YES_NO("undo_uninstalls",
                 .help = "of a plan that needs a person: a rollback would uninstall a host that serves",
                 OR_LEFT_OUT),
    SHAPE_TEXT("output",
               .help = "the version's last lines before its rollback, for those who may release the artifact",
               OR_LEFT_OUT),
    SHAPE_TEXT("output_host", .help = "where it printed them", OR_LEFT_OUT),
    SHAPE_LIST("failures", plan_failure_shape,
               .help = "why hosts have failed, the most frequent reason first"),
    SHAPE_YES_NO("pending", .help = PENDING_HELP),
    SHAPE_TEXTS("actions",
                .help = "that the plan allows now: rollback, pause, halt, cancel, approve, acknowledge, "
                        "resume, retry, skip_failed, repeat, despite_down, despite_one_per, give_up"),
    SHAPE_WORD("outcome", release_outcome_names, .help = "null: the plan or its hosts haven't finished",
               OR_NULL),
    SHAPE_TEXT("awaited", .help = "in words: the first hosts that haven't finished, or that it has none",
               OR_NULL),
    SHAPE_LIST("blockers", plan_blocker_shape, .help = "everything that holds it in its stage"),
    SHAPE_COUNT("may_run", .help = "hosts that run its version, or may"),
    SHAPE_STRUCT("automatic", plan_automatic_shape, .help = "what happens if no operator acts"),
};
const struct schema plan_answer_shape = SHAPE("plan", plan_fields);

static const struct field row_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_WORD("phase", plan_phase_names),
    SHAPE_YES_NO("halted"),
    SHAPE_TEXT("current_stage_id", OR_NULL),
    SHAPE_TIME("created_at", OR_NULL),
    SHAPE_TIME("updated_at", OR_NULL),
    SHAPE_TEXT("artifact"),
    SHAPE_TEXT("version"),
};
const struct schema plan_row_shape = SHAPE("plan row", row_fields);
static const struct field plan_page_fields[] = SHAPE_PAGE(plan_row_shape);
const struct schema plan_page_shape = SHAPE("plan page", plan_page_fields);

static const struct field stuck_row_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_WORD("phase", plan_phase_names),
    SHAPE_TEXT("current_stage_id", OR_NULL),
    SHAPE_TIME("stuck_since", OR_NULL),
    SHAPE_TEXT("stuck_reason"),
};
static const struct schema stuck_row_shape = SHAPE("stuck plan", stuck_row_fields);
static const struct field stuck_fields[] = {SHAPE_LIST("stuck_plans", stuck_row_shape), SHAPE_YES_NO("more")};
const struct schema plan_stuck_shape = SHAPE("stuck plans", stuck_fields);

static const struct field gates_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_TEXT("stage_id"),
    SHAPE_WORD("stage_phase", stage_phase_names),
    SHAPE_LIST("gates", gate_shape),
    SHAPE_YES_NO("manual_approved"),
    SHAPE_YES_NO("all_passed"),
};
const struct schema plan_gates_shape = SHAPE("gates", gates_fields);
