/* What the routes of this folder answer, as tables: for the OpenAPI document. A route that makes its answer
 * here has one table for both (status.h); answers.c describes what others make. What the state machine shows
 * is in fsm/answers.h.
 *
 * Threads: any; these are constant tables. */
#pragma once

#include "base/schema/schema.h"

/* routes_health.c */
extern const struct schema version_shape, configuration_shape;
/* routes_ha.c; the acts behind them are node/membership/failover.c's, node/membership/join.c's, node/membership/member_change.c's */
extern const struct schema ha_epoch_page_shape, ha_failover_shape, ha_rollback_shape, ha_joined_shape,
    ha_changed_shape, ha_recovered_shape;
/* routes_split_brain.c; the search is node/split_brain/detect.c's */
extern const struct schema ha_split_brain_shape;
/* routes_backup.c; the acts behind them are node/backup/jobs.c's */
extern const struct schema backup_page_shape, backup_shape, backup_created_shape, backup_verdict_shape,
    backup_activated_shape, backup_restored_shape;
/* routes_audit.c */
extern const struct schema audit_page_shape;
/* routes_internal.c */
extern const struct schema addresses_shape, checkpoint_shape, rejoining_shape, trust_shape;
/* routes_events.c */
extern const struct schema ticket_shape;
/* of acts: node/renewal.c */
extern const struct schema renewed_shape, offered_shape;
/* problem.c */
extern const struct schema problem_shape;
/* of every change, beside its own */
extern const struct schema change_shape;
