/* What a plan and its monitor's record say together: all its blockers, and the signals that can stop it. */
#pragma once

#include "fsm/rollout/gates/blockers.h"
#include "fsm/rollout/health/monitor_signal.h"
#include "fsm/rollout/storage/storage.h"

/** plan_blockers(), and the reason why its monitor doesn't pass. */
uint64_t plan_read_blockers(struct reader reader, const struct plan *plan, struct wall_time now,
                            struct arena *arena);
/** By the plan's rule. A monitor that no longer checks keeps an action only where it has taken it. */
struct monitor_signals plan_list_signals(struct reader reader, const struct plan *plan,
                                         const struct monitor *monitor);
/** What the monitor will do about errors, and above which rate. */
struct monitor_signal plan_find_error_limit(struct reader reader, const struct plan *plan,
                                            const struct monitor *monitor);
/** How many more checks, each with the latest error counts, make the monitor roll back. Runs the plan's rule on a copy.
 * @return 0: no rollback is in sight at this rate, or no counts are stored */
uint32_t plan_count_checks_to_rollback(struct reader reader, const struct plan *plan,
                                       const struct monitor *monitor);
/** release_score_has_early_errors(), for a plan of any rule. */
bool plan_has_early_errors(const struct plan *plan, const struct monitor *monitor);
