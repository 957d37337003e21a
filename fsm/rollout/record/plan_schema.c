/* The field tables of plans: what operators and nodes send, and what the store holds. Fields are only added
 * at the end. */
#include <stddef.h>

#include "base/limits.h"
#include "fsm/rollout/record/plan.h"

const char *const plan_phase_names[PLAN_PHASE_COUNT] = {"draft",     "published", "active",     "paused",
                                                        "completed", "cancelled", "rolled_back"};
const char *const stage_phase_names[STAGE_PHASE_COUNT] = {"pending", "open", "promoted", "halted",
                                                          "rolled_back"};
const char *const gate_kind_names[GATE_KIND_COUNT] = {"time_soak", "manual", "health", "success_ratio"};
const char *const node_state_names[NODE_STATE_COUNT] = {
    "pending", "offered", "activated", "failed", "revert_offered", "reverted", "revert_failed", "superseded"};
const char *const deadline_act_names[DEADLINE_ACT_COUNT] = {"wait", "halt", "rollback"};
const char *const recover_strategy_names[3] = {"retry", "rollback", "skip_failed"};
const char *const revert_pace_names[2] = {"immediate", "staged"};
const char *const revert_policy_names[2] = {"revert", "keep"};
const char *const revert_state_names[5] = {"none", "running", "done", "kept", "no_target"};

#define PLAN_VERSION_BYTES_MAX 128u
#define PLAN_URL_BYTES_MAX     2048u

#define COUNT(type_name, member) .count_offset = offsetof(struct type_name, member)
#define NAMES(table)             .names = (table), .names_count = sizeof(table) / sizeof((table)[0])

/* --- what an operator writes --- */

#define ARTIFACT_NAME_ROW                                                                                    \
    ROW_AS(plan_artifact, name, "name", FIELD_NAME, .required = true, .help = "what is rolled out")
#define ARTIFACT_FILE_ROWS                                                                                   \
    ROW_AS(plan_artifact, url, "url", FIELD_TEXT, .max = PLAN_URL_BYTES_MAX,                                 \
           .help = "where nodes fetch it"),                                                                  \
        ROW_AS(plan_artifact, sha256, "sha256", FIELD_BLOB, .min = DIGEST_BYTES, .max = DIGEST_BYTES,        \
               .omit_empty = true, .help = "64 hex digits"),                                                 \
        ROW_AS(plan_artifact, previous_version, "previous_version", FIELD_TEXT,                              \
               .max = PLAN_VERSION_BYTES_MAX,                                                                \
               .help = "the version that a rollback returns to; without it, nodes keep what they run"),      \
        ROW_AS(plan_artifact, signature, "signature", FIELD_TEXT, .max = 128, .omit_empty = true,            \
               .level = ADDED_LATER,                                                                         \
               .help =                                                                                       \
                   "of the file, as autonomy artifact build prints it; agents with trusted keys need it"),   \
        ROW(plan_artifact, no_rollback, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,                \
            .help = "no rollback goes to a version before this one")
static const struct field artifact_fields[] = {
    ARTIFACT_NAME_ROW,
    ROW_AS(plan_artifact, version, "version", FIELD_TEXT, .required = true, .max = PLAN_VERSION_BYTES_MAX),
    ARTIFACT_FILE_ROWS};
/* Only a release has a version. */
static const struct field stored_artifact_fields[] = {
    ARTIFACT_NAME_ROW, ROW_AS(plan_artifact, version, "version", FIELD_TEXT, .max = PLAN_VERSION_BYTES_MAX),
    ARTIFACT_FILE_ROWS};
static const struct schema stored_artifact_schema =
    SCHEMA("artifact record", struct plan_artifact, stored_artifact_fields);
const struct schema plan_artifact_schema = SCHEMA("artifact", struct plan_artifact, artifact_fields);

static const struct field target_fields[] = {
    ROW_AS(
        plan_target, percent, "percent", FIELD_U64, .min = 1, .max = 100, .omit_empty = true,
        .help =
            "of the fleet, or of those with the labels: 1 .. 100, rounded up, at least one host and not all"),
    ROW_AS(plan_target, labels, "labels", FIELD_MAP, COUNT(plan_target, label_count), .max = PLAN_LABELS_MAX,
           .omit_empty = true, .help = "all must match, as they are written", .not_in_keys = "!=<>~"),
    ROW_AS(plan_target, nodes, "nodes", FIELD_TEXTS, COUNT(plan_target, node_count),
           .max = PLAN_LISTED_NODES_MAX, .omit_empty = true, .help = "node names"),
};
const struct schema plan_target_schema = SCHEMA("target", struct plan_target, target_fields);

static const struct field gate_fields[] = {
    ROW_AS(plan_gate, kind, "kind", FIELD_ENUM, NAMES(gate_kind_names), .required = true),
    ROW_AS(plan_gate, seconds, "seconds", FIELD_U64, .min = 1, .max = PLAN_SOAK_SECONDS_MAX,
           .omit_empty = true, .help = "time_soak only: how long the stage must be open"),
    ROW_AS(plan_gate, min_percent, "min_percent", FIELD_U64, .min = 1, .max = 100, .omit_empty = true,
           .help = "success_ratio only: of all nodes of the stage, whether they have answered or not"),
    ROW_AS(plan_gate, min_nodes, "min_nodes", FIELD_U64, .min = 1, .max = PLAN_NODES_MAX, .omit_empty = true,
           .level = ADDED_LATER,
           .help = "health and success_ratio only: how many nodes must have answered; 1 when absent"),
};
static const struct schema gate_schema = SCHEMA("gate", struct plan_gate, gate_fields);

static const struct field stage_spec_fields[] = {
    ROW_AS(plan_stage_spec, stage_id, "stage_id", FIELD_NAME,
           .help = "unique in its plan; stage-N when absent"),
    ROW_AS(plan_stage_spec, target, "target", FIELD_STRUCT, .schema = &plan_target_schema, .omit_empty = true,
           .help = "percent, labels, percent of those with labels, or nodes; every node when absent",
           .instead = "give percent, labels or nodes, or leave target out for every node"),
    ROW_AS(plan_stage_spec, gates, "gates", FIELD_LIST, COUNT(plan_stage_spec, gate_count),
           .schema = &gate_schema, .max = PLAN_GATES_MAX,
           .help = "all must pass; without gates the stage is promoted at once",
           .instead = "write [] for a stage without gates, which is promoted as it opens"),
    ROW_AS(plan_stage_spec, deadline_seconds, "deadline_seconds", FIELD_U64, .min = 1,
           .max = PLAN_SOAK_SECONDS_MAX, .omit_empty = true, .level = ADDED_LATER,
           .help = "a node that hasn't answered this long after the stage opened has failed"),
    ROW_AS(plan_stage_spec, max_parallel, "max_parallel", FIELD_U64, .min = 1, .max = PLAN_NODES_MAX,
           .omit_empty = true, .level = ADDED_LATER,
           .help = "hosts with an agent that change at the same time; a tenth when absent"),
    ROW_AS(plan_stage_spec, healthy_seconds, "healthy_seconds", FIELD_U64, .min = 1,
           .max = PLAN_SOAK_SECONDS_MAX, .omit_empty = true, .level = ADDED_LATER,
           .help = "how long a node must run the version well before it counts; hosts with an agent 60 s "
                   "when absent"),
    ROW_AS(
        plan_stage_spec, on_deadline, "on_deadline", FIELD_ENUM, NAMES(deadline_act_names),
        .omit_empty = true, .level = ADDED_LATER,
        .help =
            "what happens when health or success_ratio fail at the deadline, silent nodes counted as failed"),
};
static const struct schema stage_spec_schema = SCHEMA("stage", struct plan_stage_spec, stage_spec_fields);

#define REASON(type_name, is_required)                                                                       \
    ROW_AS(type_name, reason, "reason", FIELD_TEXT, .required = (is_required), .max = REASON_BYTES_MAX)
#define PLAN_ID(type_name) ROW_AS(type_name, plan_id, "plan_id", FIELD_NAME, .required = true)

static const char *const check_names[] = {"unknown", "present", "absent"};

static const struct field guard_spec_fields[] = {
    ROW(plan_guard_spec, prove_seconds, FIELD_U64, .required = true, .min = 1, .max = 86400,
        .help = "how long each stage must stay healthy"),
    ROW(plan_guard_spec, despite, FIELD_TEXTS, COUNT(plan_guard_spec, despite_count), .max = 8,
        .omit_empty = true,
        .help = "findings to override: withdrawn, newer, failures, unchecked; policy, drain, window; or the "
                "name of a freeze"),
    ROW(plan_guard_spec, scope_assumed, FIELD_BOOL, .omit_empty = true,
        .help = "refuse the plan if an earlier one has another scope"),
    ROW(plan_guard_spec, has_matchers, FIELD_BOOL, .omit_empty = true, .help = "has no effect"),
    ROW(plan_guard_spec, approve_after, FIELD_TEXTS, COUNT(plan_guard_spec, approve_after_count), .max = 4,
        .omit_empty = true, .help = "stages that also need an approval: canary, early, quarter, rest"),
    ROW(plan_guard_spec, early_percent, FIELD_U64, .max = 100, .omit_empty = true,
        .help = "of the scope; 5 by default"),
    ROW(plan_guard_spec, quarter_percent, FIELD_U64, .max = 100, .omit_empty = true,
        .help = "of the scope; 25 by default"),
    ROW(plan_guard_spec, max_parallel, FIELD_U64, .max = PLAN_NODES_MAX, .omit_empty = true,
        .help = "hosts that switch at a time; a tenth of the scope by default"),
    ROW(plan_guard_spec, prometheus, FIELD_STRUCT, .schema = &plan_prometheus_schema, .omit_empty = true,
        .help = "judge the error rate by counters in Prometheus"),
    ROW(plan_guard_spec, has_compare, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "its artifact.yaml has `compare`, so the canary stage waits for the result"),
    ROW(plan_guard_spec, skip_promote, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "a rehearsal: roll back after the canary, without withdrawing the version"),
    ROW(plan_guard_spec, prove_assumed, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "a policy's default replaces prove_seconds"),
    ROW(plan_guard_spec, is_pace_capped, FIELD_BOOL, .hidden = true, .level = ADDED_LATER),
    ROW(plan_guard_spec, canary, FIELD_TEXT, .max = 512, .omit_empty = true, .level = ADDED_LATER,
        .help = "HOST or LABEL=VALUE: only such a host may be the canary"),
    ROW(plan_guard_spec, probe, FIELD_ENUM, NAMES(check_names), .omit_empty = true, .level = LEVEL_8,
        .help = "whether its artifact.yaml has one, for the finding unchecked"),
    ROW(plan_guard_spec, counters, FIELD_ENUM, NAMES(check_names), .omit_empty = true, .level = LEVEL_8,
        .help = "the same for its metrics"),
    ROW(plan_guard_spec, without, FIELD_TEXTS, COUNT(plan_guard_spec, without_count), .max = 3,
        .omit_empty = true, .level = LEVEL_8,
        .help = "what it doesn't inherit: approve_after, prometheus, error_rate_bps"),
};
const struct schema plan_guard_spec_schema = SCHEMA("guard", struct plan_guard_spec, guard_spec_fields);

static const struct field create_fields[] = {
    ROW_AS(plan_create, plan_id, "plan_id", FIELD_NAME, .help = "generated when absent"),
    ROW_AS(plan_create, artifact, "artifact", FIELD_STRUCT, .schema = &plan_artifact_schema,
           .required = true),
    ROW_AS(plan_create, stages, "stages", FIELD_LIST, COUNT(plan_create, stage_count),
           .schema = &stage_spec_schema, .required = true, .min = 1, .max = PLAN_STAGES_MAX,
           .help = "in order"),
    ROW_AS(plan_create, monitor, "monitor", FIELD_VALUE, .max = 4096,
           .help = "an object of settings: a health monitor watches each stage; {} for the defaults"),
    REASON(plan_create, false),
    ROW_AS(plan_create, publish, "publish", FIELD_BOOL, .help = "publish in the same command"),
    ROW_AS(plan_create, start_at, "start_at", FIELD_TIME,
           .help = "a published plan starts at this time; at once when absent"),
    ROW(plan_create, guard, FIELD_STRUCT, .schema = &plan_guard_spec_schema, .omit_empty = true,
        .level = ADDED_LATER,
        .help = "makes it a guarded release; give one stage, whose labels are the scope"),
    ROW(plan_create, one_per, FIELD_TEXT, .max = NAME_BYTES_MAX, .omit_empty = true, .level = ADDED_LATER,
        .help = "a label: a serving host waits while another with the same value is switching, unhealthy or "
                "silent; inherited when absent, and none drops it"),
};
const struct schema plan_create_schema = SCHEMA("plan", struct plan_create, create_fields);

static const struct field request_fields[] = {PLAN_ID(plan_request), REASON(plan_request, false)};
const struct schema plan_request_schema = SCHEMA("plan request", struct plan_request, request_fields);

static const struct field halt_fields[] = {
    PLAN_ID(plan_halt),
    ROW_AS(plan_halt, stage_id, "stage_id", FIELD_NAME, .help = "the open stage when absent"),
    REASON(plan_halt, true),
};
const struct schema plan_halt_schema = SCHEMA("halt", struct plan_halt, halt_fields);

static const struct field recover_fields[] = {
    PLAN_ID(plan_recover),
    ROW_AS(plan_recover, strategy, "strategy", FIELD_ENUM, NAMES(recover_strategy_names), .required = true),
    REASON(plan_recover, true),
    ROW_AS(plan_recover, pace, "pace", FIELD_ENUM, NAMES(revert_pace_names),
           .help = "of a rollback; staged when absent"),
    ROW_AS(plan_recover, policy, "policy", FIELD_ENUM, NAMES(revert_policy_names),
           .help = "what a rollback does with nodes that have activated"),
    ROW_AS(plan_recover, wave_seconds, "wave_seconds", FIELD_U64, .min = 1, .max = PLAN_WAVE_SECONDS_MAX,
           .omit_empty = true, .level = ADDED_LATER,
           .help = "how long a rollback waits for silent nodes before it goes on; 300 when absent"),
    ROW(plan_recover, despite_no_rollback, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "hosts go back even across a version with no_rollback"),
    ROW(plan_recover, despite_way_back, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "withdraws the version even if hosts need it for their own rollback"),
    ROW(plan_recover, despite_down, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help =
            "continues past the hosts that have failed or are down now; a running rollback keeps its pace"),
    ROW(plan_recover, despite_one_per, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "hosts no longer wait for their partners; a running rollback keeps its pace"),
    ROW(plan_recover, with_plans, FIELD_TEXTS, COUNT(plan_recover, with_plan_count),
        .max = 2 * PLAN_SIBLINGS_MAX, .omit_empty = true, .level = ADDED_LATER,
        .help = "other plans of the artifact to roll back in the same step, within one budget"),
    ROW(plan_recover, despite_window, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
        .help = "hosts that are down or fail requests no longer wait for their window"),
    ROW_AS(plan_recover, is_final, "final", FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER,
           .help = "of a rollback: no host returns to the version, even if nothing else starts there"),
};
const struct schema plan_recover_schema = SCHEMA("recover", struct plan_recover, recover_fields);

static const struct field approve_fields[] = {
    PLAN_ID(plan_approve),
    ROW_AS(plan_approve, stage_id, "stage_id", FIELD_NAME, .required = true),
    REASON(plan_approve, false),
};
const struct schema plan_approve_schema = SCHEMA("approve", struct plan_approve, approve_fields);

static const struct field evaluate_fields[] = {
    PLAN_ID(plan_evaluate),
    ROW_AS(plan_evaluate, stage_id, "stage_id", FIELD_NAME, .required = true),
};
const struct schema plan_evaluate_schema = SCHEMA("evaluate", struct plan_evaluate, evaluate_fields);

static const struct field report_fields[] = {
    PLAN_ID(plan_report),
    ROW_AS(plan_report, node_id, "node_id", FIELD_NAME, .required = true, .help = "the fleet node's name"),
    ROW_AS(plan_report, state, "state", FIELD_ENUM, .names = node_state_names,
           .names_count = NODE_STATES_REPORTED, .required = true),
    ROW_AS(plan_report, version, "version", FIELD_TEXT, .max = PLAN_VERSION_BYTES_MAX,
           .help = "what the node runs"),
    ROW_AS(plan_report, detail, "detail", FIELD_TEXT, .max = PLAN_DETAIL_BYTES_MAX),
    ROW_AS(plan_report, labels, "labels", FIELD_MAP, COUNT(plan_report, label_count), .max = PLAN_LABELS_MAX,
           .help = "what selectors match; kept from the report that enrolled the node"),
};
const struct schema plan_report_schema = SCHEMA("node report", struct plan_report, report_fields);

/* --- what the store holds --- */

#define COUNT_OF(node_state) ROW_AS(plan_counts, state[node_state], #node_state, FIELD_U64)
static const struct field counts_fields[] = {
    COUNT_OF(NODE_PENDING),
    COUNT_OF(NODE_OFFERED),
    COUNT_OF(NODE_ACTIVATED),
    COUNT_OF(NODE_FAILED),
    COUNT_OF(NODE_REVERT_OFFERED),
    COUNT_OF(NODE_REVERTED),
    COUNT_OF(NODE_REVERT_FAILED),
    ROW_AS(plan_counts, exposed, "exposed", FIELD_U64),
    ROW_AS(plan_counts, activated_untold, "activated_untold", FIELD_U64),
    ROW_AS(plan_counts, failed_untold, "failed_untold", FIELD_U64),
    ROW_AS(plan_counts, reverted_untold, "reverted_untold", FIELD_U64),
    ROW_AS(plan_counts, revert_failed_untold, "revert_failed_untold", FIELD_U64),
    ROW_AS(plan_counts, state[NODE_SUPERSEDED], "NODE_SUPERSEDED", FIELD_U64, .level = ADDED_LATER),
    ROW_AS(plan_counts, queued, "queued", FIELD_U64, .level = ADDED_LATER),
    ROW_AS(plan_counts, unproven, "unproven", FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, unheard, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, reverting, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, harmed, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, called, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, parked, FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, waiting[CLAIM_SERVING], FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, waiting[CLAIM_OUT], FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, waiting[CLAIM_DEAD], FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, waiting[CLAIM_PARTNER], FIELD_U64, .level = ADDED_LATER),
    ROW(plan_counts, waiting[CLAIM_PARTNER_LATE], FIELD_U64, .level = ADDED_LATER),
};
static const struct schema counts_schema = SCHEMA("counts", struct plan_counts, counts_fields);

static const struct field stage_fields[] = {
    ROW_AS(plan_stage, spec, "spec", FIELD_STRUCT, .schema = &stage_spec_schema, .required = true),
    ROW_AS(plan_stage, phase, "stage_phase", FIELD_ENUM, NAMES(stage_phase_names)),
    ROW_AS(plan_stage, opened_ms, "opened_at", FIELD_TIME),
    ROW_AS(plan_stage, closed_ms, "closed_at", FIELD_TIME),
    ROW_AS(plan_stage, clock_running, "clock_running", FIELD_BOOL),
    ROW_AS(plan_stage, clock_since_ms, "clock_since", FIELD_TIME),
    ROW_AS(plan_stage, clock_ms, "clock_ms", FIELD_U64),
    ROW_AS(plan_stage, forced, "forced", FIELD_BOOL),
    ROW_AS(plan_stage, approved, "approved", FIELD_BOOL),
    ROW_AS(plan_stage, approved_by, "approved_by", FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW_AS(plan_stage, approve_reason, "approve_reason", FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW_AS(plan_stage, approved_ms, "approved_at", FIELD_TIME),
    ROW_AS(plan_stage, counts, "counts", FIELD_STRUCT, .schema = &counts_schema),
    ROW_AS(plan_stage, deadline_ms, "deadline_ms", FIELD_U64, .level = ADDED_LATER),
    ROW_AS(plan_stage, proven_ms, "proven_at", FIELD_TIME, .level = ADDED_LATER),
    ROW_AS(plan_stage, met, "met", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(plan_stage, idle_ms, "idle_ms", FIELD_U64, .level = ADDED_LATER),
    ROW_AS(plan_stage, counted_ms, "counted_ms", FIELD_U64, .level = ADDED_LATER),
    ROW_AS(plan_stage, share_end, "share_end", FIELD_U64, .level = ADDED_LATER),
    ROW(plan_stage, has_agents, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_stage, asked_ms, FIELD_TIME, .level = ADDED_LATER),
    ROW(plan_stage, is_omitted, FIELD_BOOL, .level = ADDED_LATER),
};
static const struct schema stage_schema = SCHEMA("stage record", struct plan_stage, stage_fields);

static const struct field revert_fields[] = {
    ROW_AS(plan_revert, state, "state", FIELD_ENUM, NAMES(revert_state_names)),
    ROW_AS(plan_revert, pace, "pace", FIELD_ENUM, NAMES(revert_pace_names)),
    ROW_AS(plan_revert, policy, "policy", FIELD_ENUM, NAMES(revert_policy_names)),
    ROW_AS(plan_revert, started_ms, "started_at", FIELD_TIME),
    ROW_AS(plan_revert, ended_ms, "ended_at", FIELD_TIME),
    ROW_AS(plan_revert, nodes, "nodes", FIELD_U64),
    ROW_AS(plan_revert, stage, "stage", FIELD_U64, .max = PLAN_STAGE_NONE),
    ROW_AS(plan_revert, after, "after", FIELD_NAME),
    ROW_AS(plan_revert, wave_seconds, "wave_seconds", FIELD_U64, .level = ADDED_LATER),
    ROW_AS(plan_revert, offered_ms, "offered_at", FIELD_TIME, .level = ADDED_LATER),
    ROW_AS(plan_revert, given_up, "given_up", FIELD_U64, .max = PLAN_STAGES_MAX + 1, .level = ADDED_LATER),
    ROW_AS(plan_revert, given_up_ms, "given_up_at", FIELD_TIME, .level = ADDED_LATER),
    ROW_AS(plan_revert, silent, "silent", FIELD_U64, .level = ADDED_LATER),
    ROW_AS(plan_revert, to, "to", FIELD_TEXT, .max = PLAN_VERSION_BYTES_MAX, .level = ADDED_LATER),
};
static const struct schema revert_schema = SCHEMA("revert", struct plan_revert, revert_fields);

static const char *const watched_names[] = {"unwatched", "watched", "passed"};

static const struct field plan_monitor_fields[] = {
    ROW(plan_monitor, gate, FIELD_ENUM, .names = watched_names, .names_count = 3),
    ROW(plan_monitor, settings, FIELD_STRUCT, .schema = &monitor_settings_schema),
    ROW_AS(plan_monitor, until_ms, "until", FIELD_TIME),
};
static const struct schema plan_monitor_schema =
    SCHEMA("plan monitor", struct plan_monitor, plan_monitor_fields);

static const struct field regression_fields[] = {
    ROW(plan_regression, failing, FIELD_U64),
    ROW(plan_regression, hosts, FIELD_U64),
    ROW(plan_regression, error_rate_bps, FIELD_U64),
    ROW(plan_regression, wall_ms, FIELD_U64),
};
static const struct schema regression_schema =
    SCHEMA("plan regression", struct plan_regression, regression_fields);

static const struct field guard_fields[] = {
    ROW(plan_guard, spec, FIELD_STRUCT, .schema = &plan_guard_spec_schema),
    ROW_AS(plan_guard, score.counts, "counts", FIELD_BOOL),
    ROW_AS(plan_guard, score.before.errors, "old_errors", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW_AS(plan_guard, score.before.requests, "old_requests", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW_AS(plan_guard, score.seen.errors, "errors", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW_AS(plan_guard, score.seen.requests, "requests", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW_AS(plan_guard, score.expected, "expected", FIELD_U64),
    ROW_AS(plan_guard, score.points, "points", FIELD_U64),
    ROW_AS(plan_guard, score.doubt, "doubt", FIELD_U64, .max = DOUBT_COUNT - 1),
    ROW(plan_guard, searches, FIELD_U64),
    ROW(plan_guard, canary, FIELD_NAME),
    ROW(plan_guard, look_ms, FIELD_TIME),
    ROW(plan_guard, misses, FIELD_U64),
    ROW(plan_guard, lost_canary, FIELD_BOOL),
    ROW(plan_guard, has_started, FIELD_BOOL),
    ROW(plan_guard, failures, FIELD_U64),
    ROW(plan_guard, harm, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW(plan_guard, wait_recorded, FIELD_BOOL),
    ROW(plan_guard, has_completed, FIELD_BOOL),
    ROW_AS(plan_guard, score.ceiling_bps, "ceiling_bps", FIELD_U64, .max = MONITOR_BPS),
    ROW_AS(plan_guard, score.ceiling_points, "ceiling_points", FIELD_U64),
    ROW_AS(plan_guard, score.detail, "detail", FIELD_STRUCT, .schema = &release_detail_schema,
           .level = ADDED_LATER),
    ROW(plan_guard, regression, FIELD_STRUCT, .schema = &regression_schema, .level = ADDED_LATER),
    ROW(plan_guard, is_cause_uncertain, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_guard, comparison, FIELD_STRUCT, .schema = &comparison_schema, .omit_empty = true,
        .level = ADDED_LATER),
    ROW(plan_guard, comparison_accepted, FIELD_BOOL, .omit_empty = true, .level = ADDED_LATER),
    ROW(plan_guard, rehearsal, FIELD_U64, .max = REHEARSAL_SKIPPED, .omit_empty = true, .level = ADDED_LATER),
    ROW(plan_guard, has_failed_requests, FIELD_BOOL, .omit_empty = true, .level = LEVEL_8),
};
static const struct schema guard_schema = SCHEMA("guard record", struct plan_guard, guard_fields);

static const struct field plan_fields[] = {
    ROW_AS(plan, plan_id, "plan_id", FIELD_NAME, .required = true),
    ROW_AS(plan, artifact, "artifact", FIELD_STRUCT, .schema = &stored_artifact_schema, .required = true),
    ROW_AS(plan, stages, "stages", FIELD_LIST, COUNT(plan, stage_count), .schema = &stage_schema,
           .required = true, .min = 1, .max = PLAN_STAGES_MAX),
    ROW_AS(plan, reason, "reason", FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW_AS(plan, created_by, "created_by", FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW_AS(plan, phase, "phase", FIELD_ENUM, NAMES(plan_phase_names)),
    ROW_AS(plan, current, "current", FIELD_U64, .max = PLAN_STAGES_MAX),
    ROW_AS(plan, started, "started", FIELD_BOOL),
    ROW_AS(plan, revision, "revision", FIELD_U64),
    ROW_AS(plan, created_ms, "created_at", FIELD_TIME),
    ROW_AS(plan, updated_ms, "updated_at", FIELD_TIME),
    ROW_AS(plan, published_ms, "published_at", FIELD_TIME),
    ROW_AS(plan, ended_ms, "ended_at", FIELD_TIME),
    ROW_AS(plan, start_ms, "start_at", FIELD_TIME),
    ROW_AS(plan, moved_ms, "moved_at", FIELD_TIME),
    ROW_AS(plan, due_ms, "due_at", FIELD_TIME),
    ROW_AS(plan, unmoved, "unmoved", FIELD_BOOL),
    ROW_AS(plan, stuck_recorded, "stuck_recorded", FIELD_BOOL),
    ROW_AS(plan, outside, "outside", FIELD_STRUCT, .schema = &counts_schema),
    ROW_AS(plan, node_count, "node_count", FIELD_U64, .max = PLAN_NODES_MAX),
    ROW_AS(plan, revert, "revert", FIELD_STRUCT, .schema = &revert_schema),
    ROW_AS(plan, last_actor, "last_actor", FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW_AS(plan, last_reason, "last_reason", FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW_AS(plan, filed_ms, "filed_at", FIELD_TIME),
    ROW_AS(plan, monitor, "monitor", FIELD_STRUCT, .schema = &plan_monitor_schema, .level = ADDED_LATER),
    ROW_AS(plan, halted, "halted", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(plan, leaving, "leaving", FIELD_U64, .max = PLAN_STAGES_MAX, .level = ADDED_LATER),
    ROW_AS(plan, order, "order", FIELD_U64, .level = ADDED_LATER),
    ROW_AS(plan, scheduled, "scheduled", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(plan, hosts_seen, "hosts_seen", FIELD_U64, .max = PLAN_STAGES_MAX, .level = ADDED_LATER),
    ROW_AS(plan, hosts_after, "hosts_after", FIELD_NAME, .level = ADDED_LATER),
    ROW_AS(plan, retrying, "retrying", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(plan, retried_ms, "retried_at", FIELD_TIME, .level = ADDED_LATER),
    ROW_AS(plan, repeated_ms, "repeated_at", FIELD_TIME, .level = ADDED_LATER),
    ROW(plan, rules, FIELD_U64, .level = ADDED_LATER),
    ROW(plan, superseded_by, FIELD_NAME, .level = ADDED_LATER),
    ROW(plan, guard, FIELD_STRUCT, .schema = &guard_schema, .level = ADDED_LATER),
    ROW(plan, despite_no_rollback, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan, was_frozen, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan, thawed_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(plan, despite_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(plan, flags, FIELD_STRUCT, .schema = &plan_flags_schema, .level = ADDED_LATER),
    ROW(plan, budget, FIELD_STRUCT, .schema = &plan_budget_schema, .level = ADDED_LATER),
    ROW(plan, one_per, FIELD_TEXT, .max = NAME_BYTES_MAX, .level = ADDED_LATER),
    ROW_AS(plan, policy.author, "author", FIELD_NAME, .level = ADDED_LATER),
    ROW_AS(plan, policy.may_override, "may_override", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(plan, policy.keeps_to_scope, "keeps_to_scope", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(plan, policy.filled, "filled", FIELD_U64, .level = LEVEL_8),
    ROW_AS(plan, policy.drops_one_per, "drops_one_per", FIELD_BOOL, .level = LEVEL_8),
    ROW(plan, kind, FIELD_U64, .max = PLAN_KIND_COUNT - 1, .level = LEVEL_8),
    ROW(plan, start, FIELD_STRUCT, .schema = &plan_start_schema, .level = LEVEL_8),
};
const struct schema plan_schema = SCHEMA("plan record", struct plan, plan_fields);

static const struct field node_fields[] = {
    ROW_AS(plan_node, node_id, "node_id", FIELD_NAME, .required = true),
    ROW_AS(plan_node, state, "state", FIELD_ENUM, NAMES(node_state_names)),
    ROW_AS(plan_node, stage, "stage", FIELD_U64, .max = PLAN_STAGE_NONE),
    ROW_AS(plan_node, exposed, "exposed", FIELD_BOOL),
    ROW_AS(plan_node, version, "version", FIELD_TEXT, .max = PLAN_VERSION_BYTES_MAX),
    ROW_AS(plan_node, detail, "detail", FIELD_TEXT, .max = PLAN_DETAIL_BYTES_MAX),
    ROW_AS(plan_node, labels, "labels", FIELD_MAP, COUNT(plan_node, label_count), .max = PLAN_LABELS_MAX),
    ROW_AS(plan_node, enrolled_ms, "enrolled_at", FIELD_TIME),
    ROW_AS(plan_node, updated_ms, "updated_at", FIELD_TIME),
    ROW_AS(plan_node, activated_ms, "activated_at", FIELD_TIME),
    ROW_AS(plan_node, queued, "queued", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(plan_node, unproven, "unproven", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(plan_node, proven_ms, "proven_at", FIELD_TIME, .level = ADDED_LATER),
    ROW_AS(plan_node, ran, "ran", FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(plan_node, late_ms, "late_at", FIELD_TIME, .level = ADDED_LATER),
    ROW_AS(plan_node, failed_ms, "failed_at", FIELD_TIME, .level = ADDED_LATER),
    ROW(plan_node, answers, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_node, unheard, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_node, reverting, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_node, harmed, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_node, called, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_node, has_failed, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_node, deferred_ms, FIELD_TIME, .level = ADDED_LATER),
    ROW(plan_node, budget, FIELD_STRUCT, .schema = &node_budget_schema, .level = ADDED_LATER),
    ROW(plan_node, parked, FIELD_BOOL, .level = ADDED_LATER),
    ROW(plan_node, output, FIELD_TEXT, .max = PLAN_DETAIL_BYTES_MAX, .level = ADDED_LATER),
    ROW(plan_node, is_shielded, FIELD_BOOL, .level = LEVEL_8),
    ROW(plan_node, was_cut_short, FIELD_BOOL, .level = LEVEL_8),
    ROW(plan_node, start, FIELD_STRUCT, .schema = &node_start_schema, .level = LEVEL_8),
    ROW(plan_node, had_offer, FIELD_BOOL, .level = LEVEL_8),
};
const struct schema plan_node_schema = SCHEMA("plan node", struct plan_node, node_fields);
