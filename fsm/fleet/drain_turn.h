/* Whether a host may be drained now: by the budget, the partners and a witness of each artifact that it serves.
 *
 * There is no queue. The client repeats its request, as an agent does for a lease, so no forgotten drain begins hours later. */
#pragma once

#include "fsm/fleet/host.h"

struct drain_request { /* host.drain, host.stop */
    const char *host_id, *reason;
    const char *artifact; /* NULL: all of the host's */
    bool despite_max_parallel, despite_one_per, despite_down, despite_drain;
};

/** Its texts are in the entry's arena. */
struct drain_turn {
    const char *obstacles; /* all of them, each with its way out; NULL: none */
    bool awaits_answers;   /* hosts have been asked whether they serve */
    const char *orphans;   /* artifacts that no other host has; NULL: none */
};

/** It may write the records of hosts, also of this one. */
struct drain_turn drain_turn_judge(struct apply *apply, const struct drain_request *request,
                                   const struct host *host);
/** May the host leave its environment? Each artifact that it serves needs a witness there, as for a drain. Since level 8. */
struct drain_turn drain_turn_judge_move(struct apply *apply, const struct host *host);
