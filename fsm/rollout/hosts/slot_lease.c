/* Decides a plan's leases (fsm/fleet/lease.h), and spares the last host that serves. */
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/rescue.h"

/* --- the last host --- */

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
        turn_find_witness(apply_reader(apply), plan, &host, 1, apply->arena).verdict == WITNESS_MISSING;
    if (is_last && host.artifact_count > 1) /* a plan isn't told when another artifact recovers */
        plan->budget.look_ms = plan_earlier(plan->budget.look_ms, apply->time_ms + BUDGET_ANSWER_MS);
    apply_part_end(apply, &part);
    plan->budget.spared = is_last ? host_id : NULL;
}

/* --- a lease for an offer --- */

static enum turn_verdict judge_request(const struct slots *self)
{
    const struct seat *seat = self->holder;
    if (seat == NULL || !budget_is_limited(seat->plan, seat->node.stage))
        return TURN_GO;
    const enum slot slot = seat->node.budget.slot;
    if (slot != SLOT_SWITCHING)
        return slot == SLOT_PARKED || slot == SLOT_AWAY ? TURN_ASK_AGAIN : TURN_WAIT;
    return slots_judge_turn(self, seat, TURN_PLAN_LEASE).verdict;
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

/* Without its old offer, a host that comes up waits for the rollback like any other on that version.
 * One that goes to an older version keeps its offer, which it gives up. */
static void judge_rescue(const struct slots *self)
{
    const struct seats *seats = self->seats;
    const struct rescue rescue = rescue_find(seats, host_last_status(seats->row).version, 0);
    struct plan *plan = rescue.plan;
    if (rescue.version == NULL)
        return;
    const enum rescue_verdict verdict =
        rescue_judge(apply_reader(self->apply), &rescue, seats, self->apply->time_ms);
    if (verdict == RESCUE_LATER)
        return;
    if (verdict == RESCUE_IN_DOUBT && plan->budget.doubted_ms == 0)
        plan->budget.doubted_ms = self->apply->time_ms;
    if (seats->row->offer_id != NULL && !rescue.is_older)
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
    if (!host_row_has_offer(row) &&
        (self->holder == NULL || !seat_read_order(self->seats, self->holder).is_open)) {
        judge_rescue(self);
        return;
    }
    const enum turn_verdict verdict = judge_request(self);
    if (verdict == TURN_WAIT)
        slots_yield(self);
    if (verdict != TURN_GO)
        return;
    if (self->holder != NULL) /* it may have recovered since it got the slot */
        slots_take(self, self->holder);
    grant_lease(self);
}
