/* What readers get to see, as tables: the shapes of the answers that *_view.c and the commands build. The
 * OpenAPI document is made of them, and tests hold real answers against it. Every change also answers `index`
 * and `audit_seq`. */
#pragma once

#include "base/schema/schema.h"

/* plan_view.c */
extern const struct schema plan_answer_shape, plan_guard_shape, plan_row_shape, plan_page_shape,
    plan_stuck_shape, plan_gates_shape, plan_node_shape, plan_node_page_shape;
/* undo_view.c */
extern const struct schema undo_shape;
/* plan_verbs.c, plan_commands.c, plan_node.c */
extern const struct schema plan_created_shape, plan_verb_shape, plan_halted_shape, plan_recovered_shape,
    plan_approved_shape, plan_report_shape;
/* targets.c, rollback_view.c, rollback.c */
extern const struct schema rollback_target_shape, rollback_targets_shape, rollback_preview_shape,
    rollback_resign_shape, rollback_done_shape;
/* host_view.c, host_report.c; node/api/fleet/routes_hosts.c */
extern const struct schema host_shape, host_page_shape, host_removed_shape, host_orders_shape,
    fleet_adopted_shape, hosts_heard_shape;
/* restart_view.c */
extern const struct schema restart_shape, restart_page_shape, restart_trial_shape, restart_changed_shape;
/* flag_view.c */
extern const struct schema flag_shape, flag_page_shape, flag_changes_shape, flags_import_shape,
    kill_switch_shape, kill_switch_page_shape, flag_deleted_shape, kill_switch_deleted_shape;
/* monitor_view.c, monitor.c; node/monitor/monitors.c */
extern const struct schema monitor_shape, monitor_page_shape, monitor_changed_shape, monitor_heard_shape,
    monitor_heard_many_shape;
/* roles_view.c, roles.c */
extern const struct schema role_page_shape, role_changed_shape, whoami_shape;
/* credential_view.c, credential.c, break_glass.c */
extern const struct schema credential_page_shape, credential_added_shape, credential_revoked_shape,
    break_glass_page_shape, break_glass_begun_shape, break_glass_ended_shape;
/* audit_prune.c */
extern const struct schema audit_prune_shape;
/* leadership_view.c, level.c */
extern const struct schema epoch_shape, level_shape, level_raised_shape;
/* migration*.c; node/backup/rehearsal.c */
extern const struct schema migration_shape, migration_begun_shape, rehearsal_shape;
extern const struct schema issuer_page_shape, issuer_changed_shape;
