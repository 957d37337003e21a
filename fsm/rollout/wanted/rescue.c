#include "fsm/rollout/wanted/rescue.h"

#include "fsm/fleet/host_status.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/turns/standing.h"

#define PATIENCE_MS 60000u  /* for the destination, and again for the first host that has returned */
#define TRY_MS      300000u /* after which a try no longer holds up the others */

/* Has it served that version, and one other since? */
static bool has_left(const struct host_artifact *row, const char *version)
{
    return row->evidence.ran_count > 1 && version_same(row->evidence.ran[1], version);
}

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
        !has_left(seats->row, newest->version))
        return newest->version;
    for (size_t i = 0; i < seats->is.ran_count; i++)
        if (!is_failed_fix(seats, seats->is.ran[i]))
            return seats->is.ran[i];
    return NULL;
}

struct plan *rescue_find_plan(const struct seats *seats, const char *installed)
{
    const struct wanted_host *is = &seats->is;
    const char *served = find_last_served(seats);
    if (served == NULL || is->by_hand_ms != 0 || is->is_pinned || is->adopted.version != NULL ||
        installed == NULL || version_same(installed, served))
        return NULL;
    const struct wanted_plan *left = wanted_decider(seats->plans, seats->count, served),
                             *home = wanted_decider(seats->plans, seats->count, installed);
    if (left == NULL || !may_return_to(seats, left) || (home != NULL && home < left))
        return NULL;
    struct plan *plan = seat_of(seats, left)->plan;
    /* The immediate pace would stop the host again as soon as it served. */
    const bool is_hurried = plan_is_withdrawn(plan) && plan->revert.pace == REVERT_IMMEDIATE;
    return plan->budget.is_paused || is_hurried ? NULL : plan;
}

bool rescue_is_arrival(const struct plan *plan, const struct host_artifact *row)
{
    return row->evidence.healthy_ms != 0 && has_left(row, plan->artifact.version);
}

struct others {
    const struct plan *plan;
    const char *destination;
    uint64_t now_ms;
    bool has_arrival, has_try;
    uint64_t serving_ms; /* since when the plan's version has served the longest; 0: it serves nowhere */
};

static bool look_at_peer(void *context, const struct host *host, const struct host_artifact *row)
{
    struct others *self = context;
    if (standing_of(host, row) >= STANDING_SILENT)
        return true;
    self->has_arrival |=
        rescue_is_arrival(self->plan, row) && version_same(row->evidence.ran[0], self->destination);
    self->has_try |= row->lease == LEASE_HELD && self->now_ms < row->lease_ms + TRY_MS;
    if (version_same(row->told.version, self->plan->artifact.version))
        self->serving_ms = plan_earlier(self->serving_ms, row->evidence.healthy_ms);
    return !self->has_try;
}

enum rescue_verdict rescue_judge(struct reader reader, const struct plan *plan, const struct seats *seats,
                                 uint64_t now_ms)
{
    struct others others = {
        .plan = plan, .destination = host_last_status(seats->row).version, .now_ms = now_ms};
    peers_visit(&(struct peers){.reader = reader, .host_id = seats->host.host_id, .plan = plan}, look_at_peer,
                &others);
    const bool is_due = !others.has_try && now_ms >= others.serving_ms + PATIENCE_MS &&
                        seats_moment(reader, now_ms) >= plan->ended_ms + PATIENCE_MS &&
                        standing_is_down_since(&seats->host, seats->row, now_ms - PATIENCE_MS);
    return !is_due ? RESCUE_LATER : others.has_arrival ? RESCUE_ALONE : RESCUE_IN_DOUBT;
}
