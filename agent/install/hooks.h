/* The hooks around a switch:
 *
 *     `before` of the new version -> stop the worker -> switch `current` -> `apply` -> start the worker -> probe
 *
 * A rollback runs no `before`. `apply` is that of the version which the host switches to, or if that has none, of the one that it leaves.
 * After a crash, a hook that hadn't finished runs again; `before` never does once the switch has begun.
 *
 * Threads: the artifact's own. */
#pragma once

#include "agent/install/journal.h"

struct unit;

/** Notes in the journal what kind of switch the unit's offer is. */
void hooks_plan(struct unit *self, const struct release *next);
/** These return ERROR_OK if there is no such hook, and ERROR_CONFLICT if it has failed; its output is in the folder of the check. */
enum error_code hooks_run_before(struct unit *self, struct error *error) MUST_USE;
enum error_code hooks_run_apply(struct unit *self, struct error *error) MUST_USE;
/** The `apply` that the journal owes since a switch was undone; after a failure, not before a pause.
 * @return false: it is still owed, and the version isn't healthy */
bool hooks_settle_debt(struct unit *self);
