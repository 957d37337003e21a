/* Begins, resumes and ends start plans (record/plan_start.h). The commands of fsm/fleet have checked that they may. */
#pragma once

#include "fsm/apply.h"
#include "fsm/fleet/restart.h"

/** An id that no plan of any kind has. */
const char *start_plan_choose_id(struct apply *apply);
/** Makes a plan that is active, and not saved yet. It replaces the earlier plans of its group.
 * @param begun  its request, id, author and environment */
void start_plan_make(struct apply *apply, const struct restart *begun, struct plan *out);
/** Restarts one worker on one host for the cluster's own reasons. No monitor watches it. */
void start_plan_restart_worker(struct apply *apply, const struct host *host, const char *artifact,
                               const char *reason);
/** Resumes the plan past whatever stopped it. @return false after a refusal */
bool start_plan_resume(struct apply *apply, struct plan *plan, const char *reason);
/** Rolls the plan back. Call this when its first host has failed, and serves on the earlier revision. */
void start_plan_roll_back(struct apply *apply, struct plan *plan, const char *reason);
/** Ends the plan for good, unless it is retired already. Its hosts are counted once more, and then their
 * records are deleted. */
void start_plan_retire(struct apply *apply, struct plan *plan, const char *successor);
/** Deletes the host records of a plan that was replaced, as many as `budget` allows. It does nothing to any other plan. */
void start_plan_sweep(struct apply *apply, struct plan *plan, uint32_t *budget);
/** After a recovery, pauses every change of settings and restart that is under way, except undos. */
void start_plans_pause_all(struct apply *apply, const char *why);
