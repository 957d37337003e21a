/* The lists of commands.
 *
 * A command's handler, flags and row are together in its subject's file. The file ends with a list of rows, in the order
 * of the help and ended by NULL. */
#pragma once

#include "tools/autonomy/cli/cli.h"

/* clang-format off */
#define ROW_LISTS(X) \
    X(release_rows) \
    X(plan_create_rows) \
    X(rollout_rows) \
    X(retention_rows) \
    X(rollback_rows) \
    X(ha_rows) \
    X(ha_members_rows) \
    X(level_rows) \
    X(backup_rows) \
    X(cluster_label_rows) \
    X(migrate_rows) \
    X(fleet_rows) \
    X(invitation_rows) \
    X(drain_rows) \
    X(restarts_rows) \
    X(settings_rows) \
    X(relay_rows) \
    X(flags_rows) \
    X(kill_switch_rows) \
    X(monitor_rows) \
    X(monitor_simulate_rows) \
    X(incident_rows) \
    X(alerts_rows) \
    X(rbac_rows) \
    X(credential_rows) \
    X(issuer_rows) \
    X(login_rows) \
    X(audit_rows) \
    X(events_rows) \
    X(wait_rows) \
    X(attention_rows) \
    X(logs_rows) \
    X(run_rows) \
    X(stop_rows) \
    X(top_rows) \
    X(mcp_rows) \
    X(bundle_rows) \
    X(artifact_rows) \
    X(policy_rows) \
    X(version_rows) \
    X(config_rows) \
    X(completion_rows)
/* clang-format on */
#define DECLARE_ROW_LIST(name) extern const struct command *const name[];
ROW_LISTS(DECLARE_ROW_LIST)

/* Rows that another file lists, or shows in an MCP preview. */
extern const struct command rollout_undo_row;
extern const struct command ha_status_row;
extern const struct command ha_split_brain_recover_row;
extern const struct command ha_split_brain_detect_row;
extern const struct command ha_check_row;
extern const struct command ha_drill_row;
extern const struct command ha_probe_row;
extern const struct command fleet_adopt_row, fleet_describe_row, fleet_remove_row;
extern const struct command fleet_add_row;
extern const struct command flags_list_row;
extern const struct command fleet_label_row, fleet_upgrade_row;
extern const struct command flags_watch_row;
extern const struct command flags_get_row;
extern const struct command flags_set_row;
extern const struct command flags_unset_row;
extern const struct command flags_import_row;
extern const struct command flags_export_row;
extern const struct command flags_evaluate_row;
extern const struct command kill_switch_status_row;
extern const struct command incident_check_row;
extern const struct command incident_show_row;
extern const struct command incident_list_row;
extern const struct command audit_export_row;
extern const struct command audit_prune_row;
