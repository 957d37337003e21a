/* What the table in routes.c points to: the functions of routes_*.c.
 *
 * Threads: HTTP's, the one that has the request's connection; of ROUTE_SCAN and ROUTE_WALK a lane's
 * (lane.h). */
#pragma once

#include "node/http/request.h"

/* routes_health.c, routes_ha.c: local state only, never waiting for anyone */
void health_ok(struct request *request);
void health_read_ready(struct request *request);
void health_joined(struct request *request);
void health_live(struct request *request);
void health_write_ready(struct request *request);
void health_leader(struct request *request);
void health_audit(struct request *request);
void ha_status(struct request *request);
void ha_quorum(struct request *request);
void ha_members(struct request *request);
void ha_epochs(struct request *request);
enum error_code ha_level(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code ha_migration(struct request *request, struct view *view, json_t **out, struct error *error);
void ha_failover(struct request *request);
void ha_recover(struct request *request);

/* routes_split_brain.c */
void split_brain_look(struct request *request);
void split_brain_detect(struct request *request);
void internal_statement(struct request *request);
void system_version(struct request *request);
void system_configuration(struct request *request);

/* routes_backup.c */
void ha_backups(struct request *request);
void ha_backup(struct request *request);
void ha_backup_restore(struct request *request);
extern const struct schema backup_create_schema, backup_verify_schema, backup_restore_schema,
    backup_activate_schema;

/* Their bodies. */
extern const struct schema failover_schema, role_schema, remove_schema, recover_schema, preview_schema,
    rejoin_schema, split_brain_schema, rehearse_schema, trust_schema, offer_schema, renew_schema;

/* routes_metrics.c */
void metrics_show(struct request *request);

/* routes_rollout.c */
enum error_code rollout_create(struct request *request, struct error *error);
enum error_code rollout_stuck_check(struct request *request, struct error *error);
enum error_code rollout_trial(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code rollout_list(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code rollout_get(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code rollout_stuck(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code rollout_gates(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code rollout_nodes(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code rollout_node(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code artifact_rollout(struct request *request, struct view *view, json_t **out,
                                 struct error *error);
enum error_code artifact_undo(struct request *request, struct view *view, json_t **out, struct error *error);

/** Says whether it is the plan that isn't there, or what was asked for within it.
 * @param within  the code for that: "stage_not_found" */
void rollout_missing(struct request *request, struct view *view, const char *plan_id, const char *within);

/* routes_hosts.c */
void host_sync(struct request *request);
enum error_code host_list(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code host_get(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code restart_check(struct request *request, struct error *error);
enum error_code restart_trial(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code restart_list(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code restart_get(struct request *request, struct view *view, json_t **out, struct error *error);
extern const struct schema hosts_heard_schema;
/* routes_monitor.c */
enum error_code monitor_list(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code monitor_get(struct request *request, struct view *view, json_t **out, struct error *error);

/* routes_alerts.c */
enum error_code alert_target_list(struct request *request, struct view *view, json_t **out,
                                  struct error *error);
enum error_code alert_rule_list(struct request *request, struct view *view, json_t **out,
                                struct error *error);

/* routes_rollback.c */
void rollback_list(struct request *request);
void rollback_execute(struct request *request);
enum error_code rollback_preview_check(struct request *request, struct error *error);
enum error_code rollback_preview(struct request *request, struct view *view, json_t **out,
                                 struct error *error);

/* routes_flags.c */
enum error_code flag_list(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code flag_get(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code flag_remove_check(struct request *request, struct error *error);

/* routes_definitions.c */
enum error_code definitions_check(struct request *request, struct error *error);
enum error_code definitions_trial(struct request *request, struct view *view, json_t **out,
                                  struct error *error);
enum error_code definitions_export(struct request *request, struct view *view, json_t **out,
                                   struct error *error);
extern const struct schema flag_file_schema, exported_flags_shape;

/* routes_ofrep.c */
void ofrep_evaluate(struct request *request);
void ofrep_evaluate_all(struct request *request);
void ofrep_stream(struct request *request);
extern const struct schema ofrep_context_schema, ofrep_answer_shape, ofrep_answers_shape, ofrep_news_shape,
    ofrep_refusal_shape;

/* routes_switches.c */
void switch_activate_here(struct request *request);
void internal_switches(struct request *request);
/** A reset is asked for again under its id: answers with the switch, if it was approved since. @return false: not yet */
bool switch_answer_fate(struct request *request);
void switch_reach(struct request *request);
extern const struct schema switch_reach_shape, local_activation_schema, local_activation_shape,
    told_acts_schema, told_acts_shape;

/* routes_flags.c, continued */
enum error_code switch_list(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code switch_get(struct request *request, struct view *view, json_t **out, struct error *error);

/* routes_audit.c */
enum error_code audit_query_check(struct request *request, struct error *error);
enum error_code audit_query(struct request *request, struct view *view, json_t **out, struct error *error);
/** Media types of the formats that aren't JSON, from 0; NULL past the last. */
const char *audit_content(uint32_t position);
enum error_code audit_changes_check(struct request *request, struct error *error);
enum error_code audit_changes(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code audit_verify_check(struct request *request, struct error *error);
enum error_code audit_prune_check(struct request *request, struct error *error);
enum error_code audit_prune_preview(struct request *request, struct view *view, json_t **out,
                                    struct error *error);
enum error_code audit_verify(struct request *request, struct view *view, json_t **out, struct error *error);

/* routes_events.c */
void events_stream(struct request *request);

/* routes_forwarded.c, routes_internal.c: between nodes */
void internal_change(struct request *request);
void internal_changes(struct request *request);
void internal_confirm(struct request *request);
void internal_authority(struct request *request);
void internal_addresses(struct request *request);
enum error_code whoami_get(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code role_list(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code role_check(struct request *request, struct error *error);

/* routes_credentials.c */
enum error_code credential_list(struct request *request, struct view *view, json_t **out,
                                struct error *error);
enum error_code issuer_list(struct request *request, struct view *view, json_t **out, struct error *error);
enum error_code break_glass_list(struct request *request, struct view *view, json_t **out,
                                 struct error *error);
/** A change that makes sense only where names are proven; takes the argument `reason` if the route has one. */
enum error_code proof_check(struct request *request, struct error *error);
enum error_code issuer_check(struct request *request, struct error *error);
void events_ticket(struct request *request);

/* routes_login.c */
void login_choices(struct request *request);
void login_begin(struct request *request);
extern const struct schema login_schema, login_choices_shape, session_shape;

/* routes_invitations.c */
void internal_trust(struct request *request);
enum error_code invitations_get(struct request *request, struct view *view, json_t **out,
                                struct error *error);
extern const struct schema invitations_shape, invitations_ended_shape;

/* routes_internal.c, continued */
void internal_checkpoint(struct request *request);
void internal_checkpoint_file(struct request *request);
