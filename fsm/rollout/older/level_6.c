#include "fsm/rollout/older/level_6.h"

#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/turns/standing.h"

static bool may_return_to(const struct seats *seats, const struct wanted_plan *plan)
{
    return plan->phase == PLAN_ROLLED_BACK && seat_of(seats, plan)->plan->budget.may_rescue;
}

/* It passed its probe before it failed or was taken back, and must not hide the version that served before. */
static bool is_failed_fix(const struct seats *seats, const char *version)
{
    const struct wanted_plan *plan = wanted_decider(seats->plans, seats->count, version);
    return plan != NULL && (plan->failed_ms != 0 || wanted_taken_back(plan)) && !may_return_to(seats, plan);
}

/* A host that was offline for as long as a version served has never reported it as healthy. */
static const char *find_last_served(const struct seats *seats)
{
    const struct wanted_plan *newest = seats->plans;
    if (seats->count > 0 && newest->ran && wanted_taken_back(newest) && may_return_to(seats, newest) &&
        standing_is_down_since(&seats->host, seats->row, newest->ended_ms) &&
        !(seats->is.ran_count > 1 && version_same(seats->is.ran[1], newest->version)))
        return newest->version;
    for (size_t i = 0; i < seats->is.ran_count; i++)
        if (!is_failed_fix(seats, seats->is.ran[i]))
            return seats->is.ran[i];
    return NULL;
}

struct plan *level_6_find_rescue(const struct seats *seats, const char *installed)
{
    const char *served = find_last_served(seats);
    if (served == NULL || installed == NULL || version_same(installed, served))
        return NULL;
    const struct wanted_plan *left = wanted_decider(seats->plans, seats->count, served),
                             *home = wanted_decider(seats->plans, seats->count, installed);
    if (left == NULL || !may_return_to(seats, left) || (home != NULL && home < left))
        return NULL;
    struct plan *plan = seat_of(seats, left)->plan;
    const bool is_hurried = plan_is_withdrawn(plan) && plan->revert.pace == REVERT_IMMEDIATE;
    return plan->budget.is_paused || is_hurried ? NULL : plan;
}

bool level_6_keeps_rescue(const struct plan *plan, const struct plan_recover *request)
{
    if (plan->phase != PLAN_ROLLED_BACK)
        return plan_was_moved_automatically(plan);
    return !request->despite_no_rollback && (plan_is_withdrawn(plan) || request->policy == REVERT_KEEP);
}

bool level_6_still_crashes(const struct seats *seats, const struct plan *plan)
{
    const struct host_artifact *row = seats->row;
    return version_same(row->plan_id, plan->plan_id) && evidence_was_failing(row, row->told.name) &&
           host_last_status(row).failure != FAILURE_HOOK &&
           (row->told.restarts > 0 || host_last_status(row).failure == FAILURE_CRASH);
}
