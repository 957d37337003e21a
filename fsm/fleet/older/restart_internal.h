/* What the files of the older engine share. */
#pragma once

#include "fsm/apply.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/restart_budget.h"
#include "fsm/fleet/stored/conversion.h"

void restart_save(struct apply *apply, struct older_restart *self);
void older_record_event(struct apply *apply, const struct older_restart *self, const char *event_name,
                        const char *action, enum audit_outcome outcome, const char *reason);
/** An order may be on its way when the restart stops, so its host keeps the slot until it has answered. */
void restart_recall_orders(struct apply *apply, const struct older_restart *self);
void restart_drop_name(const char **names, size_t *count, const char *name);

/* --- restart_budget.c --- */

void older_budget_init(struct restart_budget *self, struct apply *apply, const struct older_restart *restart);
/** The answer names only hosts for which waiting won't help, in the budget's arena. */
struct turn restart_budget_judge(struct restart_budget *self, const struct older_restart *restart,
                                 const struct host *host, enum turn_asker asker);
/** Makes the plans with one_per ask their hosts again. */
void restart_budget_survey(struct apply *apply, const struct older_restart *restart);

/* --- settings_turns.c --- */

/** @param has_returned  the host has reported that it failed */
void settings_note_turn(struct apply *apply, struct older_restart *restart, const struct host_artifact *row,
                        bool has_returned);
/** Call this once every host has had its turn.
 * @return false: no host has proven the revision, so it is rolled back */
bool settings_conclude(struct apply *apply, struct older_restart *restart);
