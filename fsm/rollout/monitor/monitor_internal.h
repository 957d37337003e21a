/* What the files of the monitor share. Others include fsm/rollout/monitor/monitor.h. */
#pragma once

#include "fsm/apply.h"
#include "fsm/rollout/monitor/monitor.h"

struct store_key monitor_plan_key(const char *plan_id); /* "": the prefix of all */
/** Whose hosts are watched: a stage's, or PLAN_STAGE_NONE for those of the whole plan, as for its last stage
 * and for one that has no host of its own. @param hosts  that run the version */
uint64_t monitor_scope(const struct plan *plan, uint64_t *hosts);

/** Does what the last check led to, and records it: the end of the watch, or a change of decision.
 * @param before    the watch before it
 * @param switched  the kill switch that it activated; stays when there is none
 * @return false after a refusal */
bool monitor_follow(struct apply *apply, struct plan *plan, const struct monitor *self,
                    const struct monitor_watch *before, const struct monitor_check *sums,
                    const char **switched);
