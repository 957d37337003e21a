#include "fsm/answers.h"

#include "base/schema/shape.h"
#include "fsm/access/credential.h"
#include "fsm/access/issuer.h"
#include "fsm/access/roles.h"
#include "fsm/cluster/leadership.h"
#include "fsm/cluster/migration_internal.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/health/monitor_signal.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/rollback/targets.h"
#include "fsm/trail/alert.h"

/* --- plans, changed --- */

#define VERB                                                                                                 \
    SHAPE_TEXT("plan_id"), SHAPE_WORD("phase", plan_phase_names),                                            \
        SHAPE_WORD("previous_phase", plan_phase_names), SHAPE_WORD("new_phase", plan_phase_names),           \
        SHAPE_TEXT("current_stage_id", OR_NULL), SHAPE_TIME("created_at", OR_NULL),                          \
        SHAPE_TIME("updated_at", OR_NULL)

static const struct field created_fields[] = {
    VERB, SHAPE_COUNT("stages", .help = "how many stages the plan has"),
    SHAPE_TEXT("inherited", .help = "what an ordinary plan has from an earlier one, in words", OR_LEFT_OUT)};
const struct schema plan_created_shape = SHAPE("plan created", created_fields);

static const struct field verb_fields[] = {VERB};
const struct schema plan_verb_shape = SHAPE("plan changed", verb_fields);

static const struct field halted_fields[] = {
    VERB,
    SHAPE_TEXT("stage_id"),
    SHAPE_WORD("stage_phase", stage_phase_names),
    SHAPE_YES_NO("already_halted"),
};
const struct schema plan_halted_shape = SHAPE("plan halted", halted_fields);

static const struct field recovered_fields[] = {
    VERB,
    SHAPE_WORD("strategy", recover_strategy_names),
    SHAPE_TEXT("message", OR_NULL),
    SHAPE_ANY("older_plans", .help = "a list with such an answer for each of with_plans", OR_LEFT_OUT),
};
const struct schema plan_recovered_shape = SHAPE("plan recovered", recovered_fields);

static const struct field approved_fields[] = {
    VERB, SHAPE_TEXT("stage_id"), SHAPE_YES_NO("approved"), SHAPE_YES_NO("promoted"), SHAPE_TEXT("message"),
};
const struct schema plan_approved_shape = SHAPE("gate approved", approved_fields);

static const struct field report_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_WORD("phase", plan_phase_names),
    SHAPE_TEXT("current_stage_id", OR_NULL),
    SHAPE_TEXT("node_id"),
    SHAPE_WORD("state", node_state_names),
    SHAPE_WORD("previous_state", node_state_names, OR_NULL),
    SHAPE_TEXT("stage_id", .help = "the stage that selects the node", OR_NULL),
    SHAPE_YES_NO("enrolled", .help = "this report made the node part of the plan"),
};
const struct schema plan_report_shape = SHAPE("node reported", report_fields);

/* --- hosts and restarts, changed --- */

static const struct field host_removed_fields[] = {SHAPE_TEXT("host_id")};
const struct schema host_removed_shape = SHAPE("host removed", host_removed_fields);

static const struct field adopted_fields[] = {SHAPE_TEXT("cluster_id")};
const struct schema fleet_adopted_shape = SHAPE("fleet adopted", adopted_fields);

static const struct field restart_changed_fields[] = {
    SHAPE_TEXT("artifact"),
    SHAPE_WORD("phase", restart_phase_names),
    SHAPE_TEXT("restart_id"),
    SHAPE_TEXT("scope", .help = "of its environment, as KEY=VALUE", OR_LEFT_OUT),
};
const struct schema restart_changed_shape = SHAPE("restart changed", restart_changed_fields);

/* --- rollback --- */

static const struct field strategy_fields[] = {
    SHAPE_TEXT("strategy"),     SHAPE_WORD("safety_class", safety_class_names),
    SHAPE_YES_NO("reversible"), SHAPE_YES_NO("repeatable"),
    SHAPE_TEXT("effect"),
};
static const struct schema strategy_shape = SHAPE("rollback strategy", strategy_fields);

static const struct field target_fields[] = {
    SHAPE_TEXT("target"),
    SHAPE_TEXT("kind"),
    SHAPE_WORD("safety_class", safety_class_names),
    SHAPE_YES_NO("reversible"),
    SHAPE_YES_NO("repeatable"),
    SHAPE_TEXT("default_strategy"),
    SHAPE_TEXTS("valid_strategies"),
    SHAPE_LIST("strategies", strategy_shape),
    SHAPE_TEXTS("trigger_conditions"),
    SHAPE_TEXTS("limitations"),
    SHAPE_YES_NO("orchestrated"),
    SHAPE_TEXT("resource", .help = "the form of `resource`"),
    SHAPE_TEXT("manual_path", OR_NULL),
};
const struct schema rollback_target_shape = SHAPE("rollback target", target_fields);
static const struct field targets_fields[] = SHAPE_PAGE(rollback_target_shape);
const struct schema rollback_targets_shape = SHAPE("rollback targets", targets_fields);

#define PREVIEW                                                                                              \
    SHAPE_TEXT("target"), SHAPE_TEXT("kind"), SHAPE_TEXT("resource"), SHAPE_TEXT("strategy"),                \
        SHAPE_WORD("safety_class", safety_class_names), SHAPE_YES_NO("reversible"),                          \
        SHAPE_YES_NO("repeatable"), SHAPE_YES_NO("orchestrated"), SHAPE_YES_NO("allowed"),                   \
        SHAPE_TEXT("preview_token",                                                                          \
                   .help = "give it to execute, which then refuses if the plan has changed", OR_NULL),       \
        SHAPE_TEXT("message", OR_NULL)

static const struct field preview_fields[] = {
    PREVIEW,
    SHAPE_TEXT("plan_id"),
    SHAPE_WORD("phase_before", plan_phase_names),
    SHAPE_WORD("phase_after", plan_phase_names),
    SHAPE_TEXT("current_stage_id", OR_NULL),
    SHAPE_TEXT("stage_id", OR_NULL),
    SHAPE_COUNT("nodes_affected"),
    SHAPE_TEXT("code", .help = "the code with which execute would refuse", OR_NULL),
    SHAPE_TEXT("refusal", OR_NULL),
};
const struct schema rollback_preview_shape = SHAPE("rollback preview", preview_fields);

static const struct field resign_fields[] = {PREVIEW};
const struct schema rollback_resign_shape = SHAPE("resignation preview", resign_fields);

static const struct field done_fields[] = {
    VERB,
    SHAPE_TEXT("target"),
    SHAPE_TEXT("resource"),
    SHAPE_TEXT("kind"),
    SHAPE_TEXT("strategy"),
    SHAPE_WORD("safety_class", safety_class_names),
    SHAPE_TEXT("outcome"),
    SHAPE_TEXT("stage_id", OR_NULL),
    SHAPE_YES_NO("already_halted"),
    SHAPE_TEXT("message", OR_NULL),
};
const struct schema rollback_done_shape = SHAPE("rollback done", done_fields);

/* --- flags and kill switches --- */

#define SHAPE_SUPERSEDED                                                                                     \
    SHAPE_TEXT("superseded_plan", .help = "the staged change that this one has ended", OR_LEFT_OUT)

static const struct field flag_fields[] = {
    SHAPE_TEXT("key"),
    SHAPE_WORD("type", flag_type_names),
    SHAPE_ANY("value", .help = "the value in effect"),
    SHAPE_ANY("stored", .help = "the value that was set; null: none"),
    SHAPE_ANY("default", .help = "in effect while no value is set"),
    SHAPE_ANY("safe", .help = "in effect while an active kill switch covers the flag"),
    SHAPE_COUNT("version", .help = "rises with every definition and setting"),
    SHAPE_WORD("reason", flag_reason_names, .help = "why `value` is in effect"),
    SHAPE_TEXT("switch", .help = "the active kill switch that covers the flag", OR_NULL),
    SHAPE_COUNT("index"),
    SHAPE_TEXT("description", OR_NULL),
    SHAPE_YES_NO("built_in"),
    SHAPE_TEXT("changed_by", OR_NULL),
    SHAPE_TIME("changed_at", OR_NULL),
    SHAPE_TEXT("change_reason", OR_NULL),
    SHAPE_ANY("definition", .help = "in the flagd format, of a flag that was imported", OR_LEFT_OUT),
    SHAPE_YES_NO("on_is_safe", .help = "it was defined with true as its default and its safe value",
                 OR_LEFT_OUT),
    SHAPE_TEXT("staged_by", .help = "the plan that is changing it", OR_LEFT_OUT),
    SHAPE_TEXT("environment", .help = "absent in production", OR_LEFT_OUT),
    SHAPE_YES_NO("follows", .help = "that environment has no value of its own", OR_LEFT_OUT),
    SHAPE_YES_NO("has_own_definition", .help = "`definition` is that environment's", OR_LEFT_OUT),
    SHAPE_TEXT(
        "set_aside",
        .help = "that environment's own definition doesn't count, because production has changed this member",
        OR_LEFT_OUT),
    SHAPE_ANY(
        "environments",
        .help = "in production: `value`, `stored`, `staged_by`, `has_own_definition` and `set_aside` of the "
                "others that have any",
        OR_LEFT_OUT),
    SHAPE_SUPERSEDED,
};
const struct schema flag_shape = SHAPE("flag", flag_fields);
static const struct field flag_page_fields[] = SHAPE_PAGE(flag_shape);
const struct schema flag_page_shape = SHAPE("flag page", flag_page_fields);

static const struct field change_fields[] = {SHAPE_TEXT("key"), SHAPE_TEXT("environment", OR_LEFT_OUT),
                                             SHAPE_ANY("value"), SHAPE_COUNT("version")};
static const struct schema change_shape = SHAPE("flag change", change_fields);
static const struct field changes_fields[] = {SHAPE_LIST("changes", change_shape), SHAPE_SUPERSEDED};
const struct schema flag_changes_shape = SHAPE("flag changes", changes_fields);

static const struct field imported_fields[] = {
    SHAPE_TEXT("key"),
    SHAPE_WORD("outcome", flag_import_names),
    SHAPE_COUNT("version", .help = "that the flag has now; in a dry run: that it has"),
};
static const struct schema imported_shape = SHAPE("imported flag", imported_fields);
static const struct field import_fields[] = {
    SHAPE_LIST("flags", imported_shape), SHAPE_SUPERSEDED,
    SHAPE_TEXTS("stays_on", .help = "in a dry run: the flags that a kill switch would leave on", OR_LEFT_OUT),
    SHAPE_COUNT("room", .help = "in a dry run: how many more flags the cluster can hold now", OR_LEFT_OUT)};
const struct schema flags_import_shape = SHAPE("flags imported", import_fields);

#define SHAPE_LAST_VERSION                                                                                   \
    SHAPE_COUNT("version",                                                                                   \
                .help = "the last one; if the name is defined again, its versions continue from here")
static const struct field flag_deleted_fields[] = {SHAPE_TEXT("key"), SHAPE_LAST_VERSION, SHAPE_SUPERSEDED};
const struct schema flag_deleted_shape = SHAPE("flag deleted", flag_deleted_fields);
static const struct field switch_deleted_fields[] = {SHAPE_TEXT("name"), SHAPE_LAST_VERSION};
const struct schema kill_switch_deleted_shape = SHAPE("kill switch deleted", switch_deleted_fields);

static const struct field last_reset_fields[] = {
    SHAPE_TIME("reset_at"),        SHAPE_TEXT("reset_by", OR_NULL),   SHAPE_TEXT("approver", OR_NULL),
    SHAPE_TEXT("reason", OR_NULL), SHAPE_TEXT("root_cause", OR_NULL), SHAPE_YES_NO("forced"),
};
static const struct schema last_reset_shape = SHAPE("last reset", last_reset_fields);

static const struct field switch_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("description", OR_NULL),
    SHAPE_YES_NO("active"),
    SHAPE_COUNT("version"),
    SHAPE_TIME("activated_at", OR_NULL),
    SHAPE_TEXT("activated_by", OR_NULL),
    SHAPE_TEXT("reason", .help = "of the activation", OR_NULL),
    SHAPE_STRUCT("last_reset", last_reset_shape, OR_NULL),
    SHAPE_YES_NO("built_in"),
    SHAPE_TEXTS("artifacts", .help = "whose releases it freezes", OR_LEFT_OUT),
    SHAPE_TIME("until", .help = "when this freeze ends by itself", OR_LEFT_OUT),
    SHAPE_YES_NO("all", .help = "it covers every flag", OR_LEFT_OUT),
    SHAPE_TEXT("prefix", .help = "it covers every flag whose key begins so", OR_LEFT_OUT),
    SHAPE_TEXTS("flags", .help = "it covers these", OR_LEFT_OUT),
    SHAPE_STRUCT("reset_asked", switch_asked_schema, .help = "a reset that somebody else has yet to approve",
                 OR_LEFT_OUT),
    SHAPE_STRUCT("local", switch_local_schema,
                 .help = "how it was activated at the answering node alone, until that is on record",
                 OR_LEFT_OUT),
    SHAPE_COUNT("index", OR_LEFT_OUT),
};
const struct schema kill_switch_shape = SHAPE("kill switch", switch_fields);
static const struct field switch_page_fields[] = SHAPE_PAGE(kill_switch_shape);
const struct schema kill_switch_page_shape = SHAPE("kill switch page", switch_page_fields);

/* --- health monitors --- */

static const struct field monitor_check_fields[] = {
    SHAPE_TIME("time"),
    SHAPE_COUNT("errors"),
    SHAPE_COUNT("requests"),
    SHAPE_YES_NO("probe_ok"),
    SHAPE_YES_NO("failed"),
    SHAPE_WORD("decision", monitor_decision_names),
    SHAPE_YES_NO("unmeasured", .help = "the counts leave out hosts whose counters can't be read"),
};
static const struct schema monitor_seen_shape = SHAPE("monitor check shown", monitor_check_fields);

static const struct field signal_fields[] = {
    SHAPE_WORD("name", signal_kind_names),
    SHAPE_COUNT("value", .help = "null: not measured", OR_NULL),
    SHAPE_COUNT("baseline", .help = "the old version's value; null: not known", OR_NULL),
    SHAPE_COUNT("limit", .help = "the highest value that is allowed; of good answers, the lowest"),
    SHAPE_WORD("verdict", signal_verdict_names),
    SHAPE_WORD("action", signal_action_names, .help = "once the limit is exceeded"),
};
static const struct schema signal_shape = SHAPE("monitor signal", signal_fields);

static const struct field monitor_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_TEXT("stage_id"),
    SHAPE_TEXT("artifact"),
    SHAPE_TEXT("version"),
    SHAPE_WORD("state", monitor_phase_names),
    SHAPE_WORD("decision", monitor_decision_names,
               .help = "of the last check; null: no check yet, or unmeasured", OR_NULL),
    SHAPE_TEXT("reason", OR_NULL),
    SHAPE_COUNT("error_rate_bps", .help = "of the recent checks; null: no requests, or unmeasured", OR_NULL),
    SHAPE_COUNT("failure_count", .help = "recent checks that failed"),
    SHAPE_COUNT("checks"),
    SHAPE_COUNT("gaps", .help = "times without checks, such as an election; the watch lasts longer for them"),
    SHAPE_TIME("started_at", OR_NULL),
    SHAPE_TIME("next_check_at", OR_NULL),
    SHAPE_TIME("watch_until", OR_NULL),
    SHAPE_TIME("ended_at", OR_NULL),
    SHAPE_TEXT("kill_switch", .help = "what a rollback activates", OR_NULL),
    SHAPE_YES_NO("acknowledged"),
    SHAPE_TEXT("ended_by", .help = "who stopped or acknowledged it", OR_NULL),
    SHAPE_TEXT("end_reason", OR_NULL),
    SHAPE_TEXT("pattern"),
    SHAPE_STRUCT("settings", monitor_settings_schema),
    SHAPE_LIST("recent_checks", monitor_seen_shape),
    SHAPE_YES_NO("unmeasured", .help = "too many hosts can't read their counters, so the monitor can't pass"),
    SHAPE_LIST("signals", signal_shape, .help = "as of the last check"),
};
const struct schema monitor_shape = SHAPE("monitor", monitor_fields);
static const struct field monitor_page_fields[] = SHAPE_PAGE(monitor_shape);
const struct schema monitor_page_shape = SHAPE("monitor page", monitor_page_fields);
static const struct field monitor_changed_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_WORD("state", monitor_phase_names),
    SHAPE_WORD("phase", plan_phase_names, .help = "of the plan"),
    SHAPE_TEXT("message"),
};
const struct schema monitor_changed_shape = SHAPE("monitor changed", monitor_changed_fields);
static const struct field monitor_heard_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_TEXT("artifact"),
    SHAPE_TEXT("host"),
    SHAPE_YES_NO("heard", .help = "false: a newer one is there"),
};
const struct schema monitor_heard_shape = SHAPE("sample heard", monitor_heard_fields);
static const struct field monitor_heard_many_fields[] = {SHAPE_COUNT("heard")};
const struct schema monitor_heard_many_shape = SHAPE("samples heard", monitor_heard_many_fields);

/* --- the audit trail --- */

static const struct field prune_fields[] = {
    SHAPE_COUNT("pruned", .help = "how many records are removed"),
    SHAPE_COUNT("first_seq", .help = "the first record that stays"),
    SHAPE_COUNT("anchor_seq", .help = "the last record that is removed; 0: none"),
    SHAPE_TEXT("anchor_hash", OR_NULL),
    SHAPE_TIME("anchor_time", .help = "of that record", OR_NULL),
    SHAPE_TEXT("held_by", .help = "why later records stay", OR_NULL),
};
const struct schema audit_prune_shape = SHAPE("audit pruned", prune_fields);

/* --- alerts, changed --- */

static const struct field alert_defined_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("url", .help = "without its path"),
    SHAPE_WORD("form", alert_form_names),
    SHAPE_YES_NO("signed"),
    SHAPE_COUNT("delivered", .help = "it gets what is recorded after this record"),
};
const struct schema alert_target_shape = SHAPE("alert target defined", alert_defined_fields);

static const struct field rule_defined_fields[] = {SHAPE_TEXT("name"), SHAPE_TEXT("artifact")};
const struct schema alert_rule_shape = SHAPE("alert rule defined", rule_defined_fields);

static const struct field alert_removed_fields[] = {SHAPE_TEXT("name")};
const struct schema alert_removed_shape = SHAPE("alert part removed", alert_removed_fields);

/* --- leadership --- */

static const struct field epoch_fields[] = {
    SHAPE_COUNT("term"),
    SHAPE_TEXT("node_id"),
    SHAPE_TEXT("name"),
    SHAPE_TIME("acquired_at", OR_NULL),
    SHAPE_TIME("ended_at", .help = "null: it is the current one", OR_NULL),
    SHAPE_WORD("cause", leader_cause_names),
    SHAPE_YES_NO("resigned"),
    SHAPE_COUNT("index"),
};
const struct schema epoch_shape = SHAPE("epoch", epoch_fields);

static const struct field recorded_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("node_id"),
    SHAPE_WORD("role", member_role_names),
    SHAPE_TEXT("url", OR_NULL),
    SHAPE_TEXT("address", OR_NULL),
    SHAPE_TEXT("version", OR_NULL),
    SHAPE_COUNT("level", .help = "the highest level that its build understands, by its last report"),
};
static const struct schema recorded_shape = SHAPE("recorded member", recorded_fields);
static const struct field agent_count_fields[] = {
    SHAPE_TEXT("version", .help = "unknown: no release number was reported; other: versions beyond 16"),
    SHAPE_COUNT("hosts"),
    SHAPE_TEXT("limits", .help = "what these agents can't do; null: they have every feature", OR_NULL),
};
static const struct schema agent_count_shape = SHAPE("agent count", agent_count_fields);
static const struct field level_fields[] = {
    SHAPE_COUNT("level", .help = "the committed level of behaviour"),
    SHAPE_COUNT("possible",
                .help = "the highest level that every member understands, and that can be raised to now"),
    SHAPE_TEXT("oldest_member", .help = "the member whose build understands the lowest level", OR_NULL),
    SHAPE_LIST("members", recorded_shape),
    SHAPE_LIST("agents", agent_count_shape, .help = "hosts by their agent's version, newest first",
               OR_LEFT_OUT),
    SHAPE_TEXTS("loses_break_glass", .help = "the names that need the role responder for it from level 8 on",
                OR_LEFT_OUT),
};
const struct schema level_shape = SHAPE("level", level_fields);
static const struct field raised_fields[] = {SHAPE_COUNT("level"), SHAPE_COUNT("previous_level")};
const struct schema level_raised_shape = SHAPE("level raised", raised_fields);

/* --- the schema --- */

static const struct field step_fields[] = {
    SHAPE_COUNT("schema", .help = "the schema after this step"),
    SHAPE_COUNT("level", .help = "the level that the cluster needs"),
    SHAPE_TEXT("about"),
};
static const struct schema step_shape = SHAPE("migration step", step_fields);
static const struct field migration_fields[] = {
    SHAPE_COUNT("schema", .help = "of the stored state"),
    SHAPE_COUNT("target", .help = "the highest that this node's build knows"),
    SHAPE_COUNT("level", .help = "of the cluster's behaviour"),
    SHAPE_LIST("steps", step_shape),
    SHAPE_TEXT("refused", .help = "why the next step can't begin now; null: it can, or there is none",
               OR_NULL),
    SHAPE_STRUCT("rehearsal", rehearsal_schema, .help = "the last one", OR_NULL),
    SHAPE_STRUCT("running", migration_run_schema, OR_NULL),
};
const struct schema migration_shape = SHAPE("migration plan", migration_fields);
static const struct field begun_fields[] = {SHAPE_COUNT("schema"), SHAPE_COUNT("target")};
const struct schema migration_begun_shape = SHAPE("migration begun", begun_fields);
static const struct field rehearsed_fields[] = {
    SHAPE_COUNT("from"),
    SHAPE_COUNT("to", .help = "the same as `from`: there is nothing to migrate"),
    SHAPE_COUNT("index", .help = "of the state that was copied"),
    SHAPE_TEXT("digest"),
    SHAPE_COUNT("records"),
    SHAPE_COUNT("duration_ms"),
    SHAPE_TEXT("node"),
    SHAPE_TEXT("version"),
};
const struct schema rehearsal_shape = SHAPE("rehearsed", rehearsed_fields);

/* --- roles --- */

static const struct field role_fields[] = {
    SHAPE_TEXT("principal"),
    SHAPE_TEXTS("roles"),
    SHAPE_TIME("changed_at"),
    SHAPE_TEXT("changed_by"),
    SHAPE_TEXT("reason"),
    SHAPE_LIST("limited", limited_role_schema, .help = "roles that hold for parts only", OR_LEFT_OUT),
};
static const struct schema role_shape = SHAPE("role holder shown", role_fields);
static const struct field role_page_fields[] = SHAPE_PAGE(role_shape);
const struct schema role_page_shape = SHAPE("role page", role_page_fields);

static const struct field role_changed_fields[] = {
    SHAPE_TEXT("principal"),
    SHAPE_WORD("role", role_names),
    SHAPE_YES_NO("changed", .help = "false: it was so already"),
    SHAPE_TEXT("warning", .help = "why the name matches no one", OR_LEFT_OUT),
};
const struct schema role_changed_shape = SHAPE("role changed", role_changed_fields);

static const struct field whoami_fields[] = {
    SHAPE_TEXT("principal"),
    SHAPE_TEXTS("roles", .help = "those without limits"),
    SHAPE_TEXTS("grants", .help = "for people: each role with its limit, and the group that it comes from"),
    SHAPE_TEXTS("permissions", .help = "also those that hold for parts only"),
    SHAPE_TIME("expires_at", .help = "of your token, certificate or session", OR_LEFT_OUT),
    SHAPE_YES_NO("enforced", .help = "false: nobody has a role yet, and everybody may do everything"),
};
const struct schema whoami_shape = SHAPE("who you are", whoami_fields);

/* --- tokens and certificates --- */

static const struct field credential_fields[] = {
    SHAPE_TEXT("credential_id"),
    SHAPE_TEXT("principal"),
    SHAPE_WORD("kind", credential_kind_names),
    SHAPE_TIME("expires_at"),
    SHAPE_TIME("added_at"),
    SHAPE_TEXT("added_by"),
    SHAPE_TEXT("reason"),
    SHAPE_TEXT("issuer", .help = "of a session", OR_LEFT_OUT),
    SHAPE_TEXTS("groups", .help = "of a session: those that had a role at its login", OR_LEFT_OUT),
    SHAPE_TEXT("account", .help = "of a session: its owner's id at the issuer", OR_LEFT_OUT),
};
static const struct schema credential_shape = SHAPE("credential shown", credential_fields);
static const struct field credential_page_fields[] = SHAPE_PAGE(credential_shape);
const struct schema credential_page_shape = SHAPE("credential page", credential_page_fields);

static const struct field credential_added_fields[] = {
    SHAPE_TEXT("credential_id"),
    SHAPE_TEXT("principal"),
    SHAPE_TIME("expires_at"),
};
const struct schema credential_added_shape = SHAPE("credential added", credential_added_fields);

static const struct field credential_revoked_fields[] = {
    SHAPE_TEXT("principal"),
    SHAPE_COUNT("revoked"),
    SHAPE_TEXT("issued_with_it",
               .help = "tokens that were issued with what is revoked, and are still on record", OR_LEFT_OUT),
};
const struct schema credential_revoked_shape = SHAPE("credential revoked", credential_revoked_fields);

/* --- issuers --- */

static const struct field issuer_page_fields[] = SHAPE_PAGE(issuer_schema);
const struct schema issuer_page_shape = SHAPE("issuer page", issuer_page_fields);
static const struct field issuer_changed_fields[] = {
    SHAPE_TEXT("name"), SHAPE_COUNT("sessions_ended"),
    SHAPE_COUNT("roles_removed", .help = "of its groups and jobs", OR_LEFT_OUT),
    SHAPE_TEXT("warning", OR_LEFT_OUT)};
const struct schema issuer_changed_shape = SHAPE("issuer changed", issuer_changed_fields);

/* --- break-glass --- */

static const struct field break_glass_fields[] = {
    SHAPE_TEXT("principal"), SHAPE_TEXT("reason"),   SHAPE_TIME("began_at"),
    SHAPE_TIME("until"),     SHAPE_YES_NO("active"),
};
static const struct schema break_glass_shape = SHAPE("break-glass shown", break_glass_fields);
static const struct field break_glass_page_fields[] = SHAPE_PAGE(break_glass_shape);
const struct schema break_glass_page_shape = SHAPE("break-glass page", break_glass_page_fields);

static const struct field break_glass_begun_fields[] = {
    SHAPE_TEXT("principal"),
    SHAPE_WORD("role", role_names),
    SHAPE_TIME("until"),
    SHAPE_TEXT("warning", OR_LEFT_OUT),
};
const struct schema break_glass_begun_shape = SHAPE("break-glass begun", break_glass_begun_fields);

static const struct field break_glass_ended_fields[] = {SHAPE_TEXT("principal")};
const struct schema break_glass_ended_shape = SHAPE("break-glass looked at", break_glass_ended_fields);
