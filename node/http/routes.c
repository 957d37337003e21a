/* Every route, once. Earlier rows win: what is spelled out stands before what is a parameter. */
#include "node/http/routes.h"

#include "fsm/answers.h"
#include "fsm/cluster/leadership.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/monitor_reading.h"
#include "fsm/rollout/plan_draft.h"
#include "fsm/rollout/rollback.h"
#include "fsm/trail/alert.h"
#include "fsm/trail/changes_view.h"
#include "fsm/trail/record_text.h"
#include "node/http/answers.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/metrics.h"
#include "node/http/openapi.h"
#include "node/http/router.h"
#include "node/http/routes_cluster.h"
#include "node/http/stream.h"
#include "node/requests/outcome.h"

/* The rest of a row, behind the macros: .id and .about, .answers, and what else struct route has. */
#define LOCAL(path_text, function, ...)                                                                      \
    {                                                                                                        \
        .method = "GET", .path = (path_text), .kind = ROUTE_LOCAL, .serve = (function), __VA_ARGS__          \
    }
#define CHANGE(method_text, path_text, command_text, ...)                                                    \
    {                                                                                                        \
        .method = (method_text), .path = (path_text), .kind = ROUTE_CHANGE, .command = (command_text),       \
        __VA_ARGS__                                                                                          \
    }
#define ACT(method_text, path_text, function, ...)                                                           \
    {                                                                                                        \
        .method = (method_text), .path = (path_text), .kind = ROUTE_ACT, .serve = (function), __VA_ARGS__    \
    }
#define READ(path_text, function, missing, ...)                                                              \
    {                                                                                                        \
        .method = "GET", .path = (path_text), .kind = ROUTE_READ, .view = (function),                        \
        .not_found = (missing), __VA_ARGS__                                                                  \
    }
#define LIST(path_text, function, arguments, ...)                                                            \
    {                                                                                                        \
        .method = "GET", .path = (path_text), .kind = ROUTE_READ, .view = (function), .prepare = query_page, \
        .query = (arguments), __VA_ARGS__                                                                    \
    }
#define ANSWERS(...)  .answers = {__VA_ARGS__}
#define EXAMPLE(text) .example = (text)

#define OFREP_EXAMPLE  EXAMPLE("{\"context\": {\"targetingKey\": \"user-17\", \"plan\": \"premium\"}}")
#define REASON_EXAMPLE EXAMPLE("{\"reason\": \"error rate is up\"}")
#define PLAN_EXAMPLE                                                                                         \
    EXAMPLE("{\"plan_id\": \"checkout-2.4.1\", \"artifact\": {\"name\": \"checkout\", \"version\": "         \
            "\"2.4.1\", \"previous_version\": \"2.4.0\"}, \"stages\": [{\"stage_id\": \"canary\", "          \
            "\"target\": {\"percent\": 5}, \"gates\": [{\"kind\": \"time_soak\", \"seconds\": 600}, "        \
            "{\"kind\": \"manual\"}]}, {\"stage_id\": \"all\", \"target\": {\"percent\": 100}}], "           \
            "\"reason\": \"release 2.4.1\"}")

static const struct route routes[] = {
    LOCAL("/v1/health", health_ok, .open = true, .id = "get_health", .about = "Whether the process is alive.",
          ANSWERS(&health_shape)),
    LOCAL("/health", health_ok, .open = true, .id = "get_health_alias", .about = "The same as /v1/health.",
          ANSWERS(&health_shape)),
    LOCAL("/v1/health/read-ready", health_read_ready, .open = true, .id = "get_read_ready",
          .about = "Whether this node has a state to read from.", ANSWERS(&ready_shape), .not_yet = true),
    LOCAL("/v1/health/write-ready", health_write_ready, .open = true, .id = "get_write_ready",
          .about = "Whether this node is the write authority.", ANSWERS(&ready_shape), .not_yet = true),
    LOCAL("/v1/health/quorum", ha_quorum, .id = "get_health_quorum",
          .about = "The quorum, as this node sees it.", ANSWERS(&ha_quorum_shape)),
    LOCAL("/v1/health/leader", health_leader, .id = "get_health_leader",
          .about = "The leader, as far as this node knows.", ANSWERS(&health_leader_shape)),
    LOCAL("/v1/health/audit", health_audit, .id = "get_health_audit",
          .about = "The audit trail's mirror on this node.", ANSWERS(&health_audit_shape)),
    LOCAL("/v1/version", system_version, .id = "get_version", .about = "The build that this node runs.",
          ANSWERS(&version_shape)),
    LOCAL("/v1/support/configuration", system_configuration, .id = "get_configuration",
          .about = "The effective configuration of this node, secrets redacted.",
          ANSWERS(&configuration_shape)),
    LOCAL("/metrics", metrics_show, .permission = "metrics:read", .id = "get_metrics",
          .about = "This node's metrics, as Prometheus text.", .content = METRICS_CONTENT_TYPE),
    LOCAL("/openapi.json", openapi_show, .id = "get_openapi", .about = "This interface, as OpenAPI 3.0.3.",
          ANSWERS(&openapi_shape)),

    LOCAL("/v1/ha/status", ha_status, .id = "get_ha_status",
          .about = "This node and the cluster as it sees it; never waits for another node.",
          ANSWERS(&ha_status_shape)),
    LOCAL("/v1/ha/quorum", ha_quorum, .id = "get_ha_quorum", .about = "The same as /v1/health/quorum.",
          ANSWERS(&ha_quorum_shape)),
    {.method = "GET",
     .path = "/v1/ha/members",
     .kind = ROUTE_LOCAL,
     .serve = ha_members,
     .prepare = query_page, /* they all fit into one page */
     .query = "limit cursor",
     .id = "list_members",
     .about = "The cluster's members.",
     ANSWERS(&ha_member_page_shape)},
    LOCAL("/v1/ha/epochs", ha_epochs, .query = "limit", .id = "list_epochs",
          .about = "The history of leaders, newest first.", ANSWERS(&ha_epoch_page_shape)),
    READ("/v1/cluster", cluster_view, NULL, .id = "get_cluster",
         .about = "The cluster's name, colour and URL.", ANSWERS(&cluster_shape)),
    CHANGE("PUT", "/v1/cluster", "label.set", .id = "set_cluster",
           .about = "Sets the cluster's name, colour or URL; what is left out stays as it is.",
           ANSWERS(&cluster_set_shape),
           EXAMPLE("{\"name\": \"shop-eu\", \"colour\": \"blue\", \"url\": \"https://autonomy.example.com\", "
                   "\"reason\": \"production\"}")),
    READ("/v1/ha/level", ha_level, NULL, .id = "get_level",
         .about = "The cluster's level, and the level each member supports.", ANSWERS(&level_shape)),
    CHANGE("POST", "/v1/ha/level", "level.raise", .id = "raise_level",
           .about = "Raises the level: turns on a newer build's features, and rules out a downgrade.",
           ANSWERS(&level_raised_shape), EXAMPLE("{\"level\": 2, \"reason\": \"all nodes run 0.1.0\"}")),
    READ("/v1/ha/migration", ha_migration, NULL, .id = "get_migration",
         .about = "The schema of the stored state, the one this node's build can migrate it to, and the "
                  "steps in between.",
         ANSWERS(&migration_shape)),
    CHANGE("POST", "/v1/ha/migration", "migration.begin", .id = "begin_migration",
           .about =
               "Migrates the stored state to the next schema on every node, while the cluster keeps serving.",
           ANSWERS(&migration_begun_shape), EXAMPLE("{\"schema\": 1, \"reason\": \"release 0.1.0\"}")),
    ACT("POST", "/v1/ha/migration/rehearsal", flow_act, .act = SERVICE_REHEARSAL, .id = "rehearse_migration",
        .about = "Migrates a copy of the state on the leader; success is recorded.", .body = &rehearse_schema,
        ANSWERS(&rehearsal_shape), EXAMPLE("{}")),
    ACT("POST", "/v1/ha/failover", ha_failover, .id = "trigger_failover",
        .about = "Hands over leadership; answers when the new leader has committed its first command.",
        .body = &failover_schema, ANSWERS(&ha_failover_shape),
        EXAMPLE("{\"reason\": \"maintenance of n1\", \"target_node\": \"n2\"}")),
    ACT("POST", "/v1/ha/members", flow_act, .act = SERVICE_MEMBER_JOIN, .id = "join_member",
        .about = "Admits a node; nodes started with `join:` call this themselves.",
        .body = &member_add_schema, ANSWERS(&ha_joined_shape), .location = "/v1/ha/members", .by_node = true,
        EXAMPLE("{\"node_id\": 4711, \"name\": \"n4\", \"address\": \"127.0.0.1:7204\"}")),
    ACT("PATCH", "/v1/ha/members/{member}", flow_act, .act = SERVICE_MEMBER_ROLE, .id = "change_member",
        .about =
            "Promotes a standby, or demotes a voter until it is promoted again; a leader hands over first.",
        .body = &role_schema, ANSWERS(&ha_changed_shape),
        EXAMPLE("{\"role\": \"standby\", \"reason\": \"its host gets a new disk\", \"dry_run\": true}")),
    ACT("DELETE", "/v1/ha/members/{member}", flow_act, .act = SERVICE_MEMBER_REMOVE, .id = "remove_member",
        .about = "Removes a member for good, by its name or the 16 hex digits of its id; a replacement takes "
                 "its place.",
        .body = &remove_schema, .prepare = query_reason, .query = "reason", ANSWERS(&ha_changed_shape),
        EXAMPLE("{\"reason\": \"its host is gone\", \"replacement\": \"n4\"}")),
    ACT("GET", "/v1/ha/split-brain", split_brain_look, .id = "get_split_brain",
        .about = "Asks every known node for its view, and checks for conflicts; changes nothing.",
        ANSWERS(&ha_split_brain_shape)),
    ACT("POST", "/v1/ha/split-brain/detect", split_brain_detect, .id = "detect_split_brain",
        .about = "The same search; a new finding is recorded once, while there is a quorum.",
        .body = &split_brain_schema, ANSWERS(&ha_split_brain_shape), EXAMPLE("{}")),

    ACT("POST", "/v1/ha/split-brain/recover", ha_recover, .id = "recover_split_brain",
        .about = "Ends a split brain: the newer leader is confirmed, or a node on the losing side rejoins.",
        .body = &recover_schema, ANSWERS(&ha_recovered_shape),
        EXAMPLE("{\"strategy\": \"resync-node\", \"node\": \"n2\", \"reason\": \"it came back after its "
                "quorum was "
                "forced elsewhere\"}")),
    {.method = "GET",
     .path = "/v1/ha/backups",
     .kind = ROUTE_LOCAL,
     .serve = ha_backups,
     .prepare = query_page, /* they all fit into one page */
     .query = "limit cursor",
     .id = "list_backups",
     .about = "The backups on record, newest first.",
     ANSWERS(&backup_page_shape)},
    LOCAL("/v1/ha/backups/{backup_id}", ha_backup, .id = "get_backup", .about = "One backup on record.",
          ANSWERS(&backup_shape)),
    ACT("POST", "/v1/ha/backups", flow_act, .act = SERVICE_BACKUP_CREATE, .id = "create_backup",
        .about = "Backs up the leader's state; answers once every block of the copy has been read back.",
        .body = &backup_create_schema, ANSWERS(&backup_created_shape),
        .location = "/v1/ha/backups/{backup_id}", EXAMPLE("{\"reason\": \"before the upgrade\"}")),
    ACT("POST", "/v1/ha/activate", flow_act, .act = SERVICE_ACTIVATE, .id = "activate_copy",
        .about = "Makes this copy, which was restored for inspection, the live cluster.",
        .body = &backup_activate_schema, ANSWERS(&backup_activated_shape),
        EXAMPLE("{\"reason\": \"the site burnt down\"}")),
    ACT("POST", "/v1/ha/backups/{backup_id}/verify", flow_act, .act = SERVICE_BACKUP_VERIFY,
        .id = "verify_backup", .about = "Reads every byte of a backup again, on the node that has it.",
        .body = &backup_verify_schema, ANSWERS(&backup_verdict_shape), EXAMPLE("{}")),
    ACT("POST", "/v1/ha/backups/{backup_id}/restore", ha_backup_restore, .id = "restore_backup",
        .about = "Creates a new cluster from a backup: in place of a single-node cluster, or in a new data "
                 "folder.",
        .body = &backup_restore_schema, ANSWERS(&backup_restored_shape),
        EXAMPLE("{\"reason\": \"a bad migration\"}")),

    LIST("/v1/rollouts", rollout_list, "limit cursor phase", .id = "list_rollouts",
         .about = "Plans, ordered by id.", ANSWERS(&plan_page_shape)),
    CHANGE("POST", "/v1/rollouts", "rollout.create", .query = "publish dry_run", .prepare = rollout_create,
           .view = rollout_trial, .tried = &plan_trial_shape, .id = "create_rollout",
           .about = "Creates a plan: a draft, unless it is published at once.", ANSWERS(&plan_created_shape),
           .location = "/v1/rollouts/{plan_id}", PLAN_EXAMPLE),
    READ("/v1/rollouts/stuck", rollout_stuck, NULL, .prepare = rollout_stuck_check,
         .query = "threshold_seconds", .id = "list_stuck_rollouts",
         .about = "Plans that have not moved for a while, longest stall first.", ANSWERS(&plan_stuck_shape)),
    READ("/v1/rollouts/{plan_id}", rollout_get, "plan_not_found", .id = "get_rollout",
         .about = "One plan in full: its stages, gates and hosts.", ANSWERS(&plan_answer_shape)),
    CHANGE("DELETE", "/v1/rollouts/{plan_id}", "rollout.delete", .query = "reason", .prepare = query_reason,
           .id = "delete_rollout", .about = "Deletes a draft; any other plan stays on record.",
           ANSWERS(&plan_deleted_shape), EXAMPLE("{\"reason\": \"a typing mistake\"}")),
    CHANGE("POST", "/v1/rollouts/{plan_id}/publish", "rollout.publish", .id = "publish_rollout",
           .about = "Starts a draft, at once or at its start_at.", ANSWERS(&plan_verb_shape),
           EXAMPLE("{\"reason\": \"release 2.4.1\"}")),
    CHANGE("POST", "/v1/rollouts/{plan_id}/pause", "rollout.pause", .id = "pause_rollout",
           .about = "Pauses a plan: no stage is promoted until it is resumed.", ANSWERS(&plan_verb_shape),
           REASON_EXAMPLE),
    CHANGE("POST", "/v1/rollouts/{plan_id}/resume", "rollout.resume", .id = "resume_rollout",
           .about = "Resumes a paused plan.", ANSWERS(&plan_verb_shape),
           EXAMPLE("{\"reason\": \"it was the load balancer\"}")),
    CHANGE("POST", "/v1/rollouts/{plan_id}/cancel", "rollout.cancel", .id = "cancel_rollout",
           .about = "Ends a plan that no host has activated.", ANSWERS(&plan_verb_shape), REASON_EXAMPLE),
    CHANGE("POST", "/v1/rollouts/{plan_id}/halt", "rollout.halt", .id = "halt_rollout",
           .about = "Stops the open stage for good; the plan stays and can be recovered.",
           ANSWERS(&plan_halted_shape), REASON_EXAMPLE),
    CHANGE("POST", "/v1/rollouts/{plan_id}/recover", "rollout.recover", .id = "recover_rollout",
           .about = "Retries a plan's gates, rolls the plan back, or skips its failed stage.",
           ANSWERS(&plan_recovered_shape),
           EXAMPLE("{\"strategy\": \"rollback\", \"reason\": \"error rate is up\"}")),
    READ("/v1/rollouts/{plan_id}/stages/{stage_id}/gates", rollout_gates, NULL, .id = "get_gates",
         .about = "A stage's gates, and what each waits for.", ANSWERS(&plan_gates_shape)),
    CHANGE("POST", "/v1/rollouts/{plan_id}/stages/{stage_id}/gates/approve", "rollout.gate.approve",
           .id = "approve_gates", .about = "Passes the open stage's manual gate.",
           ANSWERS(&plan_approved_shape), EXAMPLE("{\"reason\": \"canary looks good\"}")),
    LIST("/v1/rollouts/{plan_id}/nodes", rollout_nodes, "limit cursor state", .not_found = "plan_not_found",
         .id = "list_rollout_nodes", .about = "The plan's hosts, ordered by id, or those in one state.",
         ANSWERS(&plan_node_page_shape)),
    READ("/v1/rollouts/{plan_id}/nodes/{node_id}", rollout_node, NULL, .id = "get_rollout_node",
         .about = "One host's progress in the plan.", ANSWERS(&plan_node_shape)),
    READ("/v1/artifacts/{artifact}/rollout", artifact_rollout, "not_found", .id = "get_artifact_rollout",
         .about = "The artifact's newest plan that has started, in full.", ANSWERS(&plan_answer_shape)),
    {.method = "GET",
     .path = "/v1/artifacts/{artifact}/undo",
     .kind = ROUTE_SCAN,
     .view = artifact_undo,
     .not_found = "not_found",
     .query = "version",
     .id = "get_artifact_undo",
     .about = "What `autonomy rollout undo` would roll back, and to which versions; changes nothing.",
     ANSWERS(&undo_shape)},
    ACT("POST", "/v1/rollouts/{plan_id}/samples", flow_act, .act = SERVICE_SAMPLE, .id = "report_sample",
        .permission = "rollout:report",
        .about =
            "Reports a host's counters for the plan's version to the health monitor. Kept in memory only.",
        .body = &monitor_reading_schema, ANSWERS(&monitor_heard_shape),
        EXAMPLE("{\"host\": \"edge-1\", \"process\": \"2026-01-02T03:04:05Z\", \"seq\": 7, \"errors\": 2, "
                "\"requests\": 900, \"probe_ok\": true, \"memory_mb\": 210}")),
    CHANGE("POST", "/v1/rollouts/{plan_id}/nodes/{node_id}", "rollout.node", .id = "report_node",
           .about = "Reports a host's progress in the plan.", ANSWERS(&plan_report_shape),
           EXAMPLE("{\"state\": \"activated\", \"version\": \"2.4.1\"}")),

    LIST("/v1/hosts", host_list, "limit cursor", .id = "list_hosts",
         .about = "The hosts that run an agent, with what each has and should have.",
         ANSWERS(&host_page_shape)),
    READ("/v1/hosts/{host_id}", host_get, "host_not_found", .id = "get_host",
         .about = "One host, with what it has and should have.", ANSWERS(&host_shape)),
    CHANGE("DELETE", "/v1/hosts/{host_id}", "host.remove", .query = "reason", .prepare = query_reason,
           .id = "remove_host",
           .about = "Forgets a host: plans stop waiting for it. It reappears if its agent syncs again.",
           ANSWERS(&host_removed_shape), EXAMPLE("{\"reason\": \"scrapped\"}")),
    CHANGE("POST", "/v1/fleet/adopt", "fleet.adopt", .id = "adopt_fleet",
           .about = "After a restore: adopts the hosts that followed another cluster.",
           ANSWERS(&fleet_adopted_shape),
           EXAMPLE("{\"cluster_id\": \"0123456789abcdef0123456789abcdef\", \"reason\": \"restored after the "
                   "fire\"}")),
    LIST("/v1/restarts", restart_list, "limit cursor", .id = "list_restarts",
         .about = "The newest restart of each artifact.", ANSWERS(&restart_page_shape)),
    READ("/v1/restarts/{artifact}", restart_get, "restart_not_found", .id = "get_restart",
         .about = "The newest restart of one artifact, with the hosts whose turn it is.",
         ANSWERS(&restart_shape)),
    CHANGE("POST", "/v1/restarts/{artifact}", "fleet.restart", .query = "dry_run", .prepare = restart_check,
           .view = restart_trial, .tried = &restart_trial_shape, .id = "start_restart",
           .location = "/v1/restarts/{artifact}",
           .about = "Restarts the artifact's worker on its hosts, a few at a time.",
           ANSWERS(&restart_changed_shape),
           EXAMPLE("{\"reason\": \"new database password\", \"max_parallel\": 5}")),
    CHANGE("POST", "/v1/restarts/{artifact}/stop", "fleet.restart.stop", .id = "stop_restart",
           .about = "Stops a restart: no more hosts begin it.", ANSWERS(&restart_changed_shape),
           REASON_EXAMPLE),
    CHANGE("POST", "/v1/restarts/{artifact}/resume", "fleet.restart.resume", .id = "resume_restart",
           .about = "Resumes a stopped restart with the hosts that haven't had their turn.",
           ANSWERS(&restart_changed_shape), EXAMPLE("{\"reason\": \"web-3 is mended\"}")),
    ACT("POST", "/v1/hosts/{host_id}/sync", host_sync, .permission = "rollout:report", .query = "wait",
        .id = "sync_host", .about = "An agent reports everything its host has, and gets the changes to make.",
        .body = &host_sync_schema, ANSWERS(&host_orders_shape),
        EXAMPLE("{\"labels\": {\"region\": \"eu\"}, \"artifacts\": [{\"name\": \"checkout\", \"version\": "
                "\"2.4.1\", \"offer_id\": \"871\"}]}")),

    LOCAL("/v1/rollback/targets", rollback_list, .id = "list_rollback_targets",
          .about = "What can be rolled back, how, and with which limitations.",
          ANSWERS(&rollback_targets_shape)),
    {.method = "POST",
     .path = "/v1/rollback/preview",
     .kind = ROUTE_READ,
     .view = rollback_preview,
     .prepare = rollback_preview_check,
     .body = &preview_schema,
     .id = "preview_rollback",
     .about = "What a rollback would do now, and a token to execute it.",
     ANSWERS(&rollback_preview_shape, &rollback_resign_shape, &rollback_target_shape,
             &host_relay_preview_shape),
     EXAMPLE("{\"target\": \"rollout_plan\", \"resource\": \"checkout-2.4.1\"}")},
    ACT("POST", "/v1/rollback/execute", rollback_execute, .permission = "rollout:recover",
        .id = "execute_rollback",
        .about = "Rolls back a plan, a stage, the leadership, or a host's dead letter.",
        .body = &rollback_execute_schema,
        ANSWERS(&rollback_done_shape, &ha_rollback_shape, &host_relay_ordered_shape),
        EXAMPLE("{\"target\": \"rollout_plan\", \"resource\": \"checkout-2.4.1\", \"reason\": \"error rate "
                "is up\"}")),

    LIST("/v1/flags", flag_list, "limit cursor", .id = "list_flags",
         .about = "Flags and their current values, ordered by key.", ANSWERS(&flag_page_shape)),
    CHANGE("POST", "/v1/flags", "flags.set", .id = "set_flags",
           .about = "Sets several flags: all or nothing.", ANSWERS(&flag_changes_shape),
           EXAMPLE("{\"changes\": [{\"key\": \"RESEARCH_LAYER\", \"value\": false}, {\"key\": "
                   "\"PROMPT_MODE\", \"value\": \"full\", \"expected_version\": 3}], \"reason\": \"incident "
                   "17\"}")),
    READ("/v1/flags/{key}", flag_get, "flag_not_found", .id = "get_flag",
         .about = "One flag, and the reason for its current value.", ANSWERS(&flag_shape)),
    CHANGE("PUT", "/v1/flags/{key}", "flag.set", .id = "set_flag", .about = "Sets one flag.",
           ANSWERS(&flag_shape),
           EXAMPLE("{\"value\": false, \"expected_version\": 3, \"reason\": \"incident 17\"}")),
    CHANGE("PUT", "/v1/flags/{key}/definition", "flag.define", .id = "define_flag",
           .about = "Creates a flag, or changes its default, safe value or description.",
           ANSWERS(&flag_shape), .location = "/v1/flags/{key}",
           EXAMPLE("{\"type\": \"bool\", \"default\": true, \"safe\": false, \"description\": \"the new "
                   "checkout\"}")),
    CHANGE("DELETE", "/v1/flags/{key}/value", "flag.unset", .query = "reason expected_version",
           .prepare = flag_remove_check, .id = "unset_flag",
           .about = "Clears the value that was set, so the flag's default applies.", ANSWERS(&flag_shape),
           EXAMPLE("{\"reason\": \"the trial is over\", \"expected_version\": 3}")),
    CHANGE("DELETE", "/v1/flags/{key}", "flag.delete", .query = "reason expected_version",
           .prepare = flag_remove_check, .id = "delete_flag",
           .about = "Deletes a flag for good, unless a kill switch names it or is active for it.",
           ANSWERS(&flag_deleted_shape), EXAMPLE("{\"reason\": \"a typing error\"}")),

    {.method = "GET",
     .path = "/v1/flag-definitions",
     .kind = ROUTE_SCAN, /* all at once: thousands of flags with long texts are much */
     .view = definitions_export,
     .id = "export_flags",
     .about = "All flags but the built-in ones, as a file in the flagd format.",
     ANSWERS(&exported_flags_shape)},
    CHANGE(
        "POST", "/v1/flag-definitions", "flags.import", .query = "dry_run", .prepare = definitions_check,
        .view = definitions_trial, .tried = &flags_import_shape, .body = &flag_file_schema,
        .id = "import_flags",
        .about = "Defines the flags of a file in the flagd format, all or none; others stay as they are. "
                 "With dry_run=true it only says what would change.",
        ANSWERS(&flags_import_shape), .location = "/v1/flag-definitions",
        EXAMPLE(
            "{\"flags\": {\"new-checkout\": {\"state\": \"ENABLED\", \"variants\": {\"on\": true, \"off\": "
            "false}, \"defaultVariant\": \"off\", \"targeting\": {\"fractional\": [[\"on\", 10], [\"off\", "
            "90]]}, \"safe\": \"off\"}}, \"reason\": \"ten percent\"}")),
    {.method = "POST",
     .path = "/ofrep/v1/evaluate/flags/{key}",
     .kind = ROUTE_LOCAL,
     .serve = ofrep_evaluate,
     .permission = "flags:read",
     .id = "evaluate_flag",
     .body = &ofrep_context_schema,
     .refusal = &ofrep_refusal_shape,
     .about = "OFREP: evaluates one flag for a context, from this node's state, with or without a quorum.",
     ANSWERS(&ofrep_answer_shape),
     OFREP_EXAMPLE},
    {.method = "POST",
     .path = "/ofrep/v1/evaluate/flags",
     .kind = ROUTE_LOCAL,
     .serve = ofrep_evaluate_all,
     .query = "flagConfigEtag flagConfigLastModified",
     .permission = "flags:read",
     .id = "evaluate_flags",
     .body = &ofrep_context_schema,
     .refusal = &ofrep_refusal_shape,
     .about =
         "OFREP: evaluates all flags for a context. With If-None-Match it answers 304 when nothing changed.",
     ANSWERS(&ofrep_answers_shape),
     OFREP_EXAMPLE},
    LOCAL("/ofrep/v1/events", ofrep_stream, .query = "ticket", .permission = "flags:read",
          .id = "follow_flags",
          .about = "OFREP: announces flag changes as server-sent events; clients then evaluate again.",
          .content = EVENTS_CONTENT_TYPE, ANSWERS(&ofrep_news_shape)),

    READ("/v1/whoami", whoami_get, NULL, .permission = "", .id = "get_whoami",
         .about = "Who you are to this cluster, your roles, and what they permit.", ANSWERS(&whoami_shape)),
    LIST("/v1/roles", role_list, "limit cursor", .id = "list_roles", .about = "Everyone who has a role.",
         ANSWERS(&role_page_shape)),
    CHANGE("PUT", "/v1/roles/{principal}/{role}", "role.assign", .prepare = role_check, .id = "assign_role",
           .about = "Assigns a role. The very first must be admin; from then on, a name without a role may "
                    "do nothing.",
           ANSWERS(&role_changed_shape), EXAMPLE("{\"reason\": \"on call from Monday\"}")),
    CHANGE("DELETE", "/v1/roles/{principal}/{role}", "role.unassign", .query = "reason",
           .prepare = role_check, .id = "unassign_role",
           .about = "Removes a role; the last admin can't be removed.", ANSWERS(&role_changed_shape),
           EXAMPLE("{\"reason\": \"moved to another team\"}")),
    LIST("/v1/break-glass", break_glass_list, "limit cursor", .id = "list_break_glass",
         .about = "Uses of break-glass that no one else has acknowledged yet.",
         ANSWERS(&break_glass_page_shape)),
    CHANGE("POST", "/v1/break-glass", "break_glass.begin", .prepare = proof_check, .id = "begin_break_glass",
           .about =
               "Gives you the operator role for a limited time. Each of your actions is marked in the trail.",
           ANSWERS(&break_glass_begun_shape), .location = "/v1/break-glass",
           EXAMPLE("{\"reason\": \"checkout is down, nobody on call answers\", \"valid_s\": 1800}")),
    CHANGE("DELETE", "/v1/break-glass/{principal}", "break_glass.acknowledge", .query = "reason",
           .prepare = proof_check, .id = "acknowledge_break_glass",
           .about = "Records that you have reviewed a use of break-glass; ends it if it is still active.",
           ANSWERS(&break_glass_ended_shape), EXAMPLE("{\"reason\": \"it was right\"}")),
    ACT("POST", "/v1/authority", flow_act, .act = SERVICE_RENEW, .permission = "roles:write",
        .id = "renew_authority",
        .about = "Replaces the authority that signs the nodes' certificates. Clients that trust the old one "
                 "also trust the new one.",
        .body = &renew_schema, ANSWERS(&renewed_shape),
        EXAMPLE("{\"reason\": \"the key was on a stolen disk\"}")),
    READ("/v1/invitations", invitations_get, NULL, .id = "get_invitations",
         .about = "What `autonomyd invite` needs to create an invitation.", ANSWERS(&invitations_shape)),
    CHANGE("DELETE", "/v1/invitations", "invitation.end_all", .query = "reason", .prepare = proof_check,
           .id = "end_invitations", .about = "Revokes all invitations created so far.",
           ANSWERS(&invitations_ended_shape), EXAMPLE("{\"reason\": \"one was pasted into a chat\"}")),
    LIST("/v1/credentials", credential_list, "limit cursor", .id = "list_credentials",
         .about = "The tokens and certificates on record, with their owners.",
         ANSWERS(&credential_page_shape)),
    CHANGE(
        "POST", "/v1/credentials", "credential.add", .prepare = proof_check, .id = "add_credential",
        .about = "Records the digest of a token or certificate, which then authenticates its holder as that "
                 "principal.",
        ANSWERS(&credential_added_shape), .location = "/v1/credentials",
        EXAMPLE("{\"principal\": \"bob@example.com\", \"kind\": \"token\", \"digest\": "
                "\"9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08\", \"valid_s\": 7776000, "
                "\"reason\": \"new on call\"}")),
    CHANGE("POST", "/v1/renewal", "credential.renew", .prepare = proof_check, .id = "renew_credential",
           .about = "For hosts: records the next token. The current one ends when the new one is first used.",
           ANSWERS(&credential_added_shape), .location = "/v1/credentials",
           EXAMPLE("{\"digest\": \"9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08\"}")),
    CHANGE("DELETE", "/v1/credentials/{credential}", "credential.revoke", .query = "reason",
           .prepare = proof_check, .id = "revoke_credential",
           .about =
               "Revokes one credential by its id, or all those of a name. You may always revoke your own.",
           ANSWERS(&credential_revoked_shape), EXAMPLE("{\"reason\": \"a lost laptop\"}")),

    ACT("GET", "/v1/login", login_choices, .open = true, .id = "get_login",
        .about = "The issuers that people can sign in with.", ANSWERS(&login_choices_shape)),
    ACT("POST", "/v1/login", login_begin, .open = true, .secret = true, .prepare = proof_check,
        .id = "log_in",
        .about = "Exchanges an issuer's JWT for a session. Each request creates a new one, whatever its "
                 "Idempotency-Key.",
        .body = &login_schema, ANSWERS(&session_shape), EXAMPLE("{\"jwt\": \"HEADER.CLAIMS.SIGNATURE\"}")),
    LIST("/v1/issuers", issuer_list, "limit cursor", .id = "list_issuers",
         .about = "The issuers whose JWTs let people and jobs log in.", ANSWERS(&issuer_page_shape)),
    CHANGE("PUT", "/v1/issuers/{name}", "issuer.set", .prepare = issuer_check, .id = "set_issuer",
           .about = "Adds an issuer, or replaces it. Its sessions end unless only its keys or the session "
                    "length change.",
           ANSWERS(&issuer_changed_shape), .location = "/v1/issuers",
           EXAMPLE("{\"url\": \"https://example.okta.com\", \"audience\": \"0oa1b2\", \"domain\": "
                   "\"example.com\", \"reason\": \"single sign-on\"}")),
    CHANGE("DELETE", "/v1/issuers/{name}", "issuer.remove", .query = "reason", .prepare = proof_check,
           .id = "remove_issuer", .about = "Removes an issuer, and ends its sessions.",
           ANSWERS(&issuer_changed_shape), EXAMPLE("{\"reason\": \"moved to another provider\"}")),

    LIST("/v1/kill-switches", switch_list, "limit cursor", .id = "list_kill_switches",
         .about = "Kill switches, ordered by name.", ANSWERS(&kill_switch_page_shape)),
    READ("/v1/kill-switches/{name}", switch_get, "kill_switch_not_found", .id = "get_kill_switch",
         .about = "One kill switch.", ANSWERS(&kill_switch_shape)),
    {.method = "GET",
     .path = "/v1/kill-switches/{name}/reach",
     .kind = ROUTE_LOCAL,
     .serve = switch_reach,
     .permission = "read",
     .query = "names",
     .id = "get_kill_switch_reach",
     .about = "Whether a kill switch is active on this node, and how many of its clients know.",
     ANSWERS(&switch_reach_shape)},
    CHANGE("PUT", "/v1/kill-switches/{name}", "switch.define", .id = "define_kill_switch",
           .about = "Creates a kill switch for a list of flags, a key prefix, or all flags.",
           ANSWERS(&kill_switch_shape), .location = "/v1/kill-switches/{name}",
           EXAMPLE("{\"flags\": [\"RESEARCH_LAYER\"], \"description\": \"the research layer\"}")),
    CHANGE("DELETE", "/v1/kill-switches/{name}", "switch.delete", .query = "reason",
           .prepare = flag_remove_check, .id = "delete_kill_switch",
           .about = "Deletes a kill switch for good, unless it is active.",
           ANSWERS(&kill_switch_deleted_shape), EXAMPLE("{\"reason\": \"a typing error\"}")),
    CHANGE("POST", "/v1/kill-switches/{name}/activate", "switch.activate", .id = "activate_kill_switch",
           .about = "Activates a kill switch: every flag that it covers takes its safe value.",
           ANSWERS(&kill_switch_shape), REASON_EXAMPLE),
    {.method = "POST",
     .path = "/v1/kill-switches/{name}/activate-here",
     .kind = ROUTE_LOCAL,
     .serve = switch_activate_here,
     .body = &local_activation_schema,
     .permission = "killswitch:activate",
     .id = "activate_kill_switch_here",
     .about = "Activates a kill switch on this node immediately, even without a quorum. The node tells the "
              "others, and records the activation when it can.",
     ANSWERS(&local_activation_shape),
     REASON_EXAMPLE},
    CHANGE("POST", "/v1/kill-switches/{name}/reset", "switch.reset", .proven = "switch.ask_reset",
           .id = "reset_kill_switch",
           .about =
               "Resets a kill switch: its flags return to their set values. A second person must approve.",
           ANSWERS(&kill_switch_shape),
           EXAMPLE("{\"reason\": \"mended\", \"approver\": \"lead@example.com\", \"root_cause\": \"a bad "
                   "index\"}")),

    CHANGE("POST", "/v1/kill-switches/{name}/approve-reset", "switch.approve_reset",
           .id = "approve_kill_switch_reset",
           .about = "Approves a reset that someone else requested, which turns the switch off.",
           ANSWERS(&kill_switch_shape), EXAMPLE("{}")),

    LIST("/v1/monitors", monitor_list, "limit cursor", .id = "list_monitors",
         .about = "Health monitors, ordered by plan id.", ANSWERS(&monitor_page_shape)),
    READ("/v1/monitors/{plan_id}", monitor_get, NULL, .id = "get_monitor",
         .about = "The health monitor of a plan: its decision, its recent checks and its settings.",
         ANSWERS(&monitor_shape)),
    CHANGE("POST", "/v1/monitors/{plan_id}/stop", "monitor.stop", .id = "stop_monitor",
           .about = "Ends a watch. The stage stays open: a monitor has to pass before it is promoted.",
           ANSWERS(&monitor_changed_shape), REASON_EXAMPLE),
    CHANGE("POST", "/v1/monitors/{plan_id}/acknowledge", "monitor.acknowledge", .id = "acknowledge_monitor",
           .about = "Lets a stage pass although its watch expired as degraded.",
           ANSWERS(&monitor_changed_shape), REASON_EXAMPLE),

    LIST("/v1/alerts/targets", alert_target_list, "limit cursor", .id = "list_alert_targets",
         .about = "Alert targets, and the progress of delivery to each.", ANSWERS(&alert_target_page_shape)),
    CHANGE("PUT", "/v1/alerts/targets/{name}", "alert.target.set", .id = "define_alert_target",
           .about = "Adds a target, which gets alerts from now on, or redefines it.",
           ANSWERS(&alert_target_shape), .location = "/v1/alerts/targets",
           EXAMPLE("{\"url\": \"https://alerts.example.com/autonomy\", \"topics\": [\"kill-switch\", "
                   "\"quorum\"], \"reason\": \"on call wants to know\"}")),
    CHANGE("DELETE", "/v1/alerts/targets/{name}", "alert.target.remove", .query = "reason",
           .prepare = query_reason, .id = "remove_alert_target",
           .about = "Removes a target; it gets no more alerts.", ANSWERS(&alert_removed_shape),
           EXAMPLE("{\"reason\": \"its channel is closed\"}")),
    ACT("POST", "/v1/alerts/targets/{name}/test", flow_act, .act = SERVICE_ALERT_TEST,
        .permission = "alerts:write", .id = "test_alert_target",
        .about = "Sends a test event from the leader, and returns the target's response.",
        .body = &alert_test_schema, ANSWERS(&alert_tested_shape), EXAMPLE("{}")),
    LIST("/v1/alerts/rules", alert_rule_list, "limit cursor", .id = "list_alert_rules",
         .about = "Which Alertmanager alerts halt which rollouts.", ANSWERS(&alert_rule_page_shape)),
    CHANGE("PUT", "/v1/alerts/rules/{name}", "alert.rule.set", .id = "define_alert_rule",
           .about = "Halts the rollout of an artifact while an alert with these labels fires.",
           ANSWERS(&alert_rule_shape), .location = "/v1/alerts/rules",
           EXAMPLE("{\"match\": {\"alertname\": \"HighErrorRate\"}, \"artifact\": \"{labels.service}\", "
                   "\"reason\": \"stop bad releases\"}")),
    CHANGE("DELETE", "/v1/alerts/rules/{name}", "alert.rule.remove", .query = "reason",
           .prepare = query_reason, .id = "remove_alert_rule",
           .about = "Removes a rule; its alerts no longer halt rollouts.", ANSWERS(&alert_removed_shape),
           EXAMPLE("{\"reason\": \"too many false alarms\"}")),
    ACT("POST", "/v1/hooks/alertmanager", flow_act, .act = SERVICE_ALERT_HOOK, .permission = "alerts:hook",
        .id = "hear_alertmanager",
        .about = "Alertmanager's webhook, version 4: halts what the rules name, once per firing.",
        .body = &alert_news_schema, ANSWERS(&alert_hook_shape),
        EXAMPLE("{\"version\": \"4\", \"groupKey\": \"{}:{}\", \"alerts\": [{\"status\": \"firing\", "
                "\"labels\": {\"alertname\": \"HighErrorRate\", \"service\": \"checkout\"}, \"startsAt\": "
                "\"2026-01-02T03:04:05Z\", \"fingerprint\": \"c1a2b3\"}]}")),

    {.method = "GET",
     .path = "/v1/audit",
     .kind = ROUTE_SCAN,
     .view = audit_query,
     .prepare = audit_query_check,
     .query = "category event_type actor outcome source resource start_time end_time limit cursor order "
              "format text",
     .id = "list_audit_records",
     .permission = "audit:read",
     .about = "Audit records that match all the given filters.",
     ANSWERS(&audit_page_shape),
     .contents = audit_content},
    {.method = "GET",
     .path = "/v1/changes",
     .kind = ROUTE_SCAN,
     .view = audit_changes,
     .prepare = audit_changes_check,
     .query = "limit",
     .id = "list_changes",
     .permission = "audit:read",
     .about = "What people and monitors have decided lately, newest first.",
     ANSWERS(&changes_shape)},
    {.method = "GET",
     .path = "/v1/audit/verify",
     .kind = ROUTE_WALK,
     .view = audit_verify,
     .prepare = audit_verify_check,
     .query = "limit cursor",
     .id = "verify_audit",
     .permission = "audit:read",
     .about = "Checks the chain from its first record to its last, or the next part of it.",
     ANSWERS(&audit_verdict_shape)},
    {.method = "GET",
     .path = "/v1/audit/prune",
     .kind = ROUTE_READ,
     .view = audit_prune_preview,
     .prepare = audit_prune_check,
     .query = "before_seq before keep_days",
     .id = "preview_audit_prune",
     .permission = "audit:read",
     .about = "What a prune would delete now.",
     ANSWERS(&audit_prune_shape)},
    CHANGE("POST", "/v1/audit/prune", "audit.prune", .id = "prune_audit",
           .about = "Deletes the oldest records on every node, for good; an anchor stays.",
           ANSWERS(&audit_prune_shape), EXAMPLE("{\"keep_days\": 400, \"reason\": \"retention policy\"}")),
    ACT("POST", "/v1/events/ticket", events_ticket, .permission = "audit:read", .id = "get_events_ticket",
        .about = "A ticket for GET /v1/events, valid for a minute: for browsers, which can't send a header "
                 "with that request.",
        ANSWERS(&ticket_shape)),
    LOCAL("/v1/events", events_stream, .query = "category event_type last_event_id status ticket",
          .permission = "audit:read", .id = "follow_events",
          .about = "Every audit record as this node applies it, as an endless stream of server-sent events.",
          .content = EVENTS_CONTENT_TYPE, ANSWERS(&record_shape, &stream_status_shape)),

    {.method = "POST",
     .path = "/v1/internal/local-switches",
     .kind = ROUTE_LOCAL,
     .serve = internal_switches,
     .body = &told_acts_schema,
     .by_node = true,
     .id = "tell_local_switches",
     .about = "Between nodes: kill switches that were activated locally on one of them.",
     ANSWERS(&told_acts_shape),
     EXAMPLE("{\"acts\": [{\"act_id\": \"0123456789abcdef\", \"name\": \"DISABLE_NEW\", \"reason\": "
             "\"incident 17\", "
             "\"actor\": \"ann@example.com\", \"at\": \"2026-01-02T03:04:05Z\"}]}")},
    ACT("POST", "/v1/internal/heard", flow_act, .act = SERVICE_HEARD, .id = "forward_hosts",
        .about = "Between nodes: the hosts that this one has heard from recently.",
        .body = &hosts_heard_schema, ANSWERS(&hosts_heard_shape), .by_node = true,
        EXAMPLE("{\"node_id\": \"0123456789abcdef\", \"hosts\": [\"edge-1\"]}")),
    ACT("POST", "/v1/internal/samples", flow_act, .act = SERVICE_READINGS, .id = "forward_samples",
        .about = "Between nodes: hosts' samples, for the leader's health monitors.",
        .body = &monitor_readings_schema, ANSWERS(&monitor_heard_many_shape), .by_node = true,
        EXAMPLE("{\"readings\": [{\"artifact\": \"checkout\", \"host\": \"edge-1\", \"process\": \"1\", "
                "\"seq\": 7, \"errors\": 2, \"requests\": 900, \"probe_ok\": true}]}")),
    ACT("POST", "/v1/internal/change", internal_change, .id = "forward_change",
        .about = "Between nodes: a follower's change, for the leader.", .takes = OUTCOME_CONTENT_TYPE,
        .content = OUTCOME_CONTENT_TYPE),
    ACT("POST", "/v1/internal/confirm", internal_confirm, .id = "confirm_leadership",
        .about = "Between nodes: a follower asks what is committed, to serve a read.",
        .content = OUTCOME_CONTENT_TYPE),
    ACT("POST", "/v1/internal/trust", internal_trust, .open = true, .secret = true, .id = "get_trust",
        .about = "For a new node: the cluster's authority, in exchange for an invitation (autonomyd invite).",
        .body = &trust_schema, ANSWERS(&trust_shape),
        EXAMPLE("{\"invitation\": \"join-1800000000-n1-0123456789abcdef\"}")),
    LOCAL("/v1/internal/authority", internal_authority, .secret = true, .id = "get_authority",
          .about = "Between nodes: the authority that this one uses, for a node that missed it.",
          ANSWERS(&trust_shape)),
    ACT("POST", "/v1/internal/authority", flow_act, .act = SERVICE_OFFER, .secret = true,
        .id = "offer_authority", .about = "Between nodes: an authority that may be committed soon.",
        .body = &offer_schema, ANSWERS(&offered_shape),
        EXAMPLE("{\"authority\": \"-----BEGIN PRIVATE KEY-----\"}")),
    LOCAL("/v1/internal/addresses", internal_addresses, .id = "get_addresses",
          .about = "Between nodes: this node's addresses, and those it uses for other members.",
          ANSWERS(&addresses_shape)),
    ACT("POST", "/v1/internal/rejoin", flow_act, .act = SERVICE_REJOIN, .id = "rejoin_node",
        .about = "Between nodes: this node archives its data and rejoins.", .body = &rejoin_schema,
        ANSWERS(&rejoining_shape),
        EXAMPLE(
            "{\"cluster_id\": \"0123456789abcdef0123456789abcdef\", \"generation\": 2, \"node_id\": 4711, "
            "\"urls\": [\"http://127.0.0.1:7101\"]}")),
    LOCAL("/v1/internal/statement", internal_statement, .query = "digest_from digest_to",
          .id = "get_statement", .about = "Between nodes: this node's view of itself and of the others.",
          ANSWERS(&detect_statement_schema)),
    ACT("POST", "/v1/internal/checkpoints", internal_checkpoint, .id = "make_checkpoint",
        .about = "Between nodes: a copy of the state for one that is far behind; `again`: an earlier one, if "
                 "it is still there.",
        .query = "again", ANSWERS(&checkpoint_shape), .location = ""),
    ACT("GET", "/v1/internal/checkpoints/{checkpoint_id}/files/{file}", internal_checkpoint_file,
        .id = "get_checkpoint_file", .about = "Between nodes: one file of a checkpoint; supports ranges.",
        .content = "application/octet-stream"),
};

const struct route *route_all(uint32_t *count)
{
    *count = sizeof(routes) / sizeof(routes[0]);
    return routes;
}
