/* Applies the safeguards (fsm/rollout/rollback/safeguards.h) for clusters below level 5, whose state machine lacks them.
 *
 *   (1) Only state that a quorum has confirmed refuses a change. A plan's rollback that passes waits for nothing.
 *   (2) A verdict that another change could overturn is tied to its state by a preview token, which the log checks.
 *   (3) A request that the cluster remembers isn't judged again, so a retry gets its first answer.
 *   (4) Overrides go into the reason, because records can't have new fields at these levels.
 *
 * Threads: HTTP's, the one that has the request's connection; for a trial, the lane for previews. */
#pragma once

#include "node/http/request.h"

/** Takes over a change that flow_command() has made: refuses it, or has it committed. A trial stops at its command.
 * @return false: it needs no check here, and nothing was done */
bool precheck_take_change(struct request *request, const struct command_type *type, void *body);
