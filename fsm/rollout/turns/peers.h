/* A host's peers: the other hosts of its scope that have the artifact, or have failed to install it. Since level 8, they are
 * also in its environment, even if the scope spans several.
 *
 * A large scope is sampled, so the work doesn't grow with the fleet. The sample begins with the same hosts for all, which lets
 * them share answers. */
#pragma once

#include "base/host_facts.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan.h"

struct restart_request;

struct peers {
    struct reader reader;
    const char *host_id;                   /* "": all hosts of the scope, in any environment */
    const struct plan *plan;               /* whose hosts come first; NULL only for a restart */
    const struct restart_request *restart; /* whose labels are the scope; NULL: the plan's stages are */
};

/** Both records are gone after the call. @return whether to continue */
typedef bool peer_fn(void *context, const struct host *host, const struct host_artifact *row);

void peers_visit(const struct peers *self, peer_fn *visit, void *context);
const char *peers_artifact(const struct peers *self);
/** Does exactly one of them serve? */
bool peers_have_one_left(const struct peers *self);
struct peer_rates {
    bool any_is_up, any_does_better;
};
/** @param version  only the peers that have it; NULL: all  @param failing  of the host that they are compared with */
struct peer_rates peers_find_rates(const struct peers *self, const char *version, enum failing failing);
/** Does a peer fail fewer requests? It may have just died, so the plan asks it once, and it stops counting if it doesn't answer. */
bool peers_confirm_better(struct apply *apply, const struct peers *self, enum failing failing);
/** Asks the host's partners under one_per that weren't asked since `fresh_ms`; they are busy until they answer.
 * @return whether there were any. Then the plan has changed */
bool peers_ask_partners(struct apply *apply, struct plan *plan, const struct host *host, uint64_t fresh_ms);
