/* The plans that come before a new one on its hosts. It inherits their safeguards, and findings and cautions compare it with them.
 *
 * A plan is previous until a later one has taken all its hosts, or all those of the new plan. So a wide scope may have several.
 * A plan that was withdrawn, or was released with --despite policy, replaces no other: it lowers no standard. */
#pragma once

#include "fsm/rollout/policy/policy.h"

/** What is handed down, and so which plans can replace an earlier one. */
enum heritage_kind {
    HERITAGE_VERSION, /* any plan that wasn't withdrawn, even with --despite policy */
    HERITAGE_ONE_PER, /* a release, or another plan that has or drops one_per */
    HERITAGE_GUARD    /* a release */
};

struct heritage {
    struct arena arena;
    const struct plan *plan;
    struct plan *newest, *end; /* started plans that may share a host with `plan` */
};

void heritage_init(struct heritage *self, struct reader reader, const struct plan *plan);
void heritage_done(struct heritage *self);
bool heritage_is_previous(const struct heritage *self, const struct plan *earlier, enum heritage_kind kind);
/** Is the plan guarded, and neither a rehearsal nor a removal? */
bool heritage_is_release(const struct plan *plan);

/** Gives a new plan the safeguards that it leaves out, unless its policies will. Since level 8.
 * @return why the plan must name a safeguard itself; NULL: it needn't */
const char *heritage_hand_down(struct reader reader, const struct policy_rules *rules, struct plan *plan);
