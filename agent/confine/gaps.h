/* What `confine: true` promises and this host doesn't give. The log, `edgectl status` and `edgectl doctor` show this list.
 *
 * Threads: any. */
#pragma once

#include "agent/agent.h"

/** @return a JSON array of {kind, severe, detail, mend}; JSON's null without `confine` */
struct json_t *gaps_list(struct agent *agent);
void gaps_log(struct agent *agent);
