/* The mark of a state that was converted for a running cluster.
 *
 * A member that still runs the old program would apply later entries to its old state, and diverge. So each leader of
 * such a cluster stamps its first command with a level that no program understands which can open an old state. */
#pragma once

#include "base/entry.h"
#include "base/error.h"

struct fsm;
struct view;

enum error_code converted_mark(struct fsm *fsm, struct error *error) MUST_USE;
/** @return the level with which a leader stamps its first command; 0: the state has no mark */
uint32_t converted_stamp_level(struct fsm *fsm);
/** Is a converted leader's stamp among the entries that an unmarked state is about to apply? Then its node
 * was given up after it had stored the raise to the floor, and the others have converted a state that
 * differs from it. */
bool converted_is_missed(struct fsm *fsm, const struct entry *entries, uint32_t count);
/** Has a member with the old program been elected before a leader's stamp could stop it? */
bool converted_has_old_leader(struct view *view);
