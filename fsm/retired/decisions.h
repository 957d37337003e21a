/* The events whose records decide a replay: those that stop a release or a restart, take one back, or move one on. */
#pragma once

#include "fsm/apply.h"

/** The records that one entry left under the earlier release. */
struct retired_records {
    const struct audit_record *all;
    size_t count;
};

/** Returns the first record that isn't a refusal; NULL if there is none. */
const struct audit_record *retired_find_change(struct retired_records recorded);
/** Is `today`, a record made by today's rules, a decision that the entry didn't make under the earlier
 * release? */
bool retired_is_unrecorded_decision(const struct audit_record *today, struct retired_records recorded);

/** Makes the state agree with the record, or refuses. Does nothing where it agrees already. */
typedef void retired_redo_fn(struct apply *apply, const struct audit_record *record);
/** @return NULL: the record alone doesn't say enough */
retired_redo_fn *retired_find_redo(const struct audit_record *record);

/* redo_plan.c */
retired_redo_fn retired_redo_rollback, retired_redo_halt, retired_redo_pause, retired_redo_cancel,
    retired_redo_promotion;
/* redo_restart.c */
retired_redo_fn retired_redo_restart_stop, retired_redo_restart_end;
