/* What restart.c lends to the commands in restart_commands.c. */
#pragma once

#include "fsm/apply.h"
#include "fsm/fleet/restart.h"

void restart_save(struct apply *apply, struct restart *self);
void restart_record_event(struct apply *apply, const struct restart *self, const char *event_name,
                          const char *action, enum audit_outcome outcome, const char *reason);
/** An order may be on its way when the restart stops, so its host keeps the slot until it has answered. */
void restart_recall_orders(struct apply *apply, const struct restart *self);
void restart_drop_name(const char **names, size_t *count, const char *name);
/** Replaces its rivals; an undo also those that run. The caller records it, and launches it. @return false after a refusal */
bool restart_prepare(struct apply *apply, const struct restart_request *request, struct restart *out);
void restart_launch(struct apply *apply, struct restart *self);
