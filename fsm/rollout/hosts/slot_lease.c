/* Decides a plan's leases (fsm/fleet/lease.h), and spares the last host that serves. Since level 6. */
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/rollout/gates/witness.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/rescue.h"

enum ruling { GRANT, ASK_AGAIN, YIELD };

/* --- the last host --- */

bool slots_spare_last_host(const struct slots *self, const struct seat *seat)
{
    const struct host *host = &self->seats->host;
    struct plan *plan = seat->plan;
    if (!budget_is_limited(plan, seat->node.stage) ||
        witness_judge(self->apply, plan, host, budget_limit(plan, seat->node.stage), 0) != WITNESS_MISSING)
        return false;
    if (plan->budget.spared == NULL) /* a round finds the hosts that are down */
        plan->budget.changed_ms = plan->budget.look_ms = self->apply->time_ms;
    plan->budget.spared = arena_printf(plan->arena, "%s", host->host_id);
    return true;
}

void slots_review_spared(struct apply *apply, struct plan *plan)
{
    const char *host_id = plan->budget.spared;
    struct apply_part part;
    struct host host;
    if (host_id == NULL)
        return;
    apply_part_begin(apply, &part);
    const bool is_last =
        budget_has_waiting(plan) && host_read(apply_reader(apply), host_id, apply->arena, &host) &&
        (standing_last(&host, host_artifact(&host, plan->artifact.name)) <= STANDING_PARTLY_UP ||
         lease_is_any_held(&host)) &&
        witness_judge(apply, plan, &host, 1, 0) == WITNESS_MISSING;
    if (is_last && host.artifact_count > 1) /* a plan isn't told when another artifact recovers */
        plan->budget.look_ms = plan_earlier(plan->budget.look_ms, apply->time_ms + BUDGET_ANSWER_MS);
    apply_part_end(apply, &part);
    plan->budget.spared = is_last ? host_id : NULL;
}

/* --- a lease for an offer --- */

static enum ruling judge_partners(const struct slots *self, uint64_t fresh_ms)
{
    struct apply *apply = self->apply;
    struct plan *plan = self->holder->plan;
    const struct host *host = &self->seats->host;
    const uint64_t group = group_of(host, budget_one_per(plan));
    if (group_find_busy(apply_reader(apply), self->artifact, group, host->host_id, apply->arena) != NULL)
        return apply->time_ms < self->seats->row->lease_ms + BUDGET_ANSWER_MS ? ASK_AGAIN : YIELD;
    return group != 0 && slots_ask_partners(apply, plan, host, fresh_ms) ? ASK_AGAIN : GRANT;
}

static enum ruling judge_request(const struct slots *self)
{
    static const enum ruling by_witness[] = {
        [WITNESS_FOUND] = GRANT, [WITNESS_AWAITED] = ASK_AGAIN, [WITNESS_MISSING] = YIELD};
    const struct seat *seat = self->holder;
    const struct host *host = &self->seats->host;
    if (seat == NULL || !budget_is_limited(seat->plan, seat->node.stage))
        return GRANT;
    const enum slot slot = seat->node.budget.slot;
    if (slot != SLOT_SWITCHING)
        return slot == SLOT_PARKED || slot == SLOT_AWAY ? ASK_AGAIN : YIELD;
    if (standing_last(host, self->seats->row) > STANDING_PARTLY_UP)
        return GRANT;
    const bool is_whole = standing_last(host, self->seats->row) == STANDING_UP; /* not if a reader is down */
    const bool is_counted = !is_whole && !seat->node.budget.was_down; /* we have taken it out already */
    if (!is_counted && !budget_allows_stop(seat->plan, seat->node.stage, host->host_id))
        return YIELD;
    const uint64_t fresh_ms = lease_fresh_ms(self->seats->row, self->apply->time_ms),
                   limit = budget_limit(seat->plan, seat->node.stage);
    const enum ruling ruling = is_whole ? judge_partners(self, fresh_ms) : GRANT;
    return ruling != GRANT ? ruling
                           : by_witness[witness_judge(self->apply, seat->plan, host, limit, fresh_ms)];
}

/* The stored record may be newer than the seats' copy. */
static void grant_lease(const struct slots *self)
{
    struct host host;
    if (!host_read(apply_reader(self->apply), self->seats->host.host_id, self->apply->arena, &host))
        return;
    struct host_artifact *row = host_add_artifact(&host, self->artifact, self->apply->arena);
    lease_grant(row, self->apply->time_ms);
    host_write(self->apply, &host);
    *self->seats->row = *row;
}

/* --- a lease for a rescue --- */

/* Without its old offer, a host that comes up waits for the rollback like any other on that version. */
static void judge_rescue(const struct slots *self)
{
    const struct seats *seats = self->seats;
    struct plan *plan = rescue_find_plan(seats, host_last_status(seats->row).version);
    if (plan == NULL)
        return;
    const enum rescue_verdict verdict =
        rescue_judge(apply_reader(self->apply), plan, seats, self->apply->time_ms);
    if (verdict == RESCUE_LATER)
        return;
    if (verdict == RESCUE_IN_DOUBT && plan->budget.doubted_ms == 0)
        plan->budget.doubted_ms = self->apply->time_ms;
    if (seats->row->offer_id != NULL)
        (void)host_offer(self->apply, seats->host.host_id, self->artifact, NULL, NULL, HOST_ACTIVATE);
    grant_lease(self);
}

static void end_doubts(const struct seats *seats)
{
    for (size_t i = 0; i < seats->count; i++) {
        struct plan_budget *budget = &seats->all[i].plan->budget;
        if (budget->doubted_ms != 0 && seats->plans[i].may_have &&
            seats->row->evidence.healthy_ms > budget->doubted_ms &&
            rescue_is_arrival(seats->all[i].plan, seats->row)) {
            budget->doubted_ms = 0;
            budget->failed = NULL;
        }
    }
}

void slots_judge_lease(struct slots *self)
{
    const struct host_artifact *row = self->seats->row;
    if (!self->applies || row == NULL)
        return;
    end_doubts(self->seats);
    if (row->lease != LEASE_ASKING)
        return;
    if (!host_row_has_offer(row)) {
        judge_rescue(self);
        return;
    }
    const enum ruling ruling = judge_request(self);
    if (ruling == YIELD)
        slots_yield(self);
    if (ruling != GRANT)
        return;
    if (self->holder != NULL) /* it may have recovered since it got the slot */
        slots_take(self, self->holder);
    grant_lease(self);
}
