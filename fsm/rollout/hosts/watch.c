#include "fsm/rollout/hosts/watch.h"

#include "base/amount.h"
#include "fsm/apply.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/seat.h"

#define LONG_WATCH_MS 60000u

bool watch_has_first_host(const struct plan *plan)
{
    return plan_is_withdrawn(plan) && plan->revert.pace == REVERT_STAGED;
}

bool watch_finds_suffering(const struct plan *plan, const struct host *host, const struct host_artifact *row)
{
    return row != NULL && version_same(host_last_status(row).version, plan->artifact.version) &&
           standing_of(host, row) < STANDING_SILENT &&
           (standing_last(host, row) != STANDING_UP || row->told.restarts > 0 ||
            standing_failing(host, row) != FAILS_FEW);
}

struct hurry_search {
    const struct plan *plan;
    bool is_found;
};

static bool check_peer(void *context, const struct host *host, const struct host_artifact *row)
{
    struct hurry_search *search = context;
    search->is_found = watch_finds_suffering(search->plan, host, row);
    return !search->is_found;
}

/* A version that the cluster has found bad may harm its hosts in ways that their grades don't show. */
static bool is_urgent(const struct apply *apply, const struct plan *plan)
{
    const struct plan_regression *regression = &plan->guard.regression;
    const bool has_regressed = regression->failing > 0 &&
                               regression->wall_ms <= store_wall_ms(store_meta(apply->store), plan->ended_ms);
    return apply->level < LEVEL_8 || plan->budget.is_final || has_regressed ||
           plan_was_moved_automatically(plan);
}

bool watch_may_be_long(struct apply *apply, const struct plan *plan, const char *host_id)
{
    struct hurry_search search = {.plan = plan};
    if (is_urgent(apply, plan))
        return false;
    peers_visit(&(struct peers){.reader = apply_reader(apply), .host_id = host_id, .plan = plan}, check_peer,
                &search);
    return !search.is_found;
}

uint64_t watch_longest_ms(const struct apply *apply, const struct plan *plan)
{
    return amount_min(stage_healthy_seconds(&plan->stages[plan->current]) * 1000,
                      plan_is_guarded(plan) && !is_urgent(apply, plan) ? LONG_WATCH_MS : BUDGET_ANSWER_MS);
}

uint64_t watch_length_ms(struct apply *apply, const struct plan *plan, const char *host_id)
{
    const uint64_t longest_ms = watch_longest_ms(apply, plan);
    return longest_ms <= BUDGET_ANSWER_MS || watch_may_be_long(apply, plan, host_id) ? longest_ms
                                                                                     : BUDGET_ANSWER_MS;
}
