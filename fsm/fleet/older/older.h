/* The ways into the engine that runs restarts and changes of settings at level 7. At level 8 they are plans, and ../stored makes
 * plans of its records. This folder goes with level 7. */
#pragma once

#include "fsm/fleet/stored/restart_record.h"
#include "fsm/rollout/gates/budget.h"

#define RESTART_TICK_HOSTS_MAX 512u /* how many hosts one tick looks at */

struct older_order {
    bool is_due; /* the order's restart is running */
    const char *revision;
    uint64_t healthy_seconds;
    bool awaits_rate, is_urgent;
};
struct older_order older_read_order(struct reader reader, const struct host_artifact *row,
                                    struct arena *arena);
/** The restart in which the row has its turn. @return false: there is none */
bool older_read_turn(struct reader reader, const struct host_artifact *row, struct arena *arena,
                     struct older_restart *out);
struct budget_restarts older_read_budget(struct reader reader, const char *artifact, struct arena *arena);
/** Makes the next tick look at the artifact's restarts that wait for the budget. */
void older_wake(struct apply *apply, const char *artifact);

void older_begin_restart(struct apply *apply, const struct restart *begun, const struct restarts *rivals,
                         restart_record_fn *record, void *context);
void older_change_phase(struct apply *apply, struct restart *shown, const struct restart_verb *verb,
                        bool stops);
/** Restarts the worker on one host for a cross-check. The caller writes the host. */
void older_restart_reader(struct apply *apply, const struct plan *plan, const struct host *host,
                          struct host_artifact *row);
/** @return false after a refusal */
bool older_follow_environments(struct apply *apply, const struct environments *before,
                               const struct environments *after);
/** Stops each change of settings that ran at the backup, but no undo. */
void older_prepare_restore(struct view *view, struct kv_batch *batch);

/* After older_hear() and older_lose_host(), the caller writes the host. */
/** @param host already updated with the report
 * @param was_pending restart_is_pending() of each row before the report */
void older_hear(struct apply *apply, struct host *host, const struct host_report *report,
                const bool *was_pending);
/** Call this when a host was removed or has gone silent. */
void older_lose_host(struct apply *apply, struct host *host, bool is_removed);

/** Gives hosts their turns. At level 8, converts a few records to plans instead. */
void older_tick(struct apply *apply);
bool older_wants_tick(struct view *view);
