/* Hosts that prove nothing about a change: the earlier version or settings fail there too, or they have never answered.
 *
 * One that was down when its turn began is in no stage until it recovers, so it neither fills a quota nor fails the release. One that
 * was serving keeps its place, and its failure counts as soon as the earlier version serves again. */
#include "base/revision.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/turns/standing.h"

static bool applies(const struct seats *seats, const struct plan *plan)
{
    return budget_applies(plan) && plan_is_guarded(plan) && !plan_phase_terminal(plan->phase) &&
           !plan->guard.spec.skip_promote && seats->row != NULL && seats->host.answers;
}

static bool has_answered(const struct seats *seats, const struct plan *plan)
{
    return seats->row->evidence.answered_ms >= plan->created_ms;
}

/* Beside a chosen canary, the others aren't queued until a person drops the choice. */
static bool has_other_hosts(const struct plan *plan)
{
    return plan->stages[plan->stage_count - 1].counts.queued > 0 ||
           (plan->guard.spec.canary != NULL && guard_count_live(plan) > 1);
}

static bool serves_steadily(const struct seats *seats, uint64_t now_ms)
{
    return standing_last(&seats->host, seats->row) == STANDING_UP && !standing_is_shaky(seats->row, now_ms);
}

/* A canary that couldn't leave the version isn't replaced. If no host serves, neither is the last of the first tries. */
bool guard_may_replace_canary(const struct seats *seats, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    return (seat->node.state == NODE_FAILED ||
            ((!seats->row->told.failed || plan_orders_starts(plan)) && seats->row->lease != LEASE_HELD)) &&
           has_other_hosts(plan) &&
           (plan->budget.spared != NULL || plan->budget.sick_tries + 1 < BUDGET_FIRST_TRIES_MAX);
}

/* A host with nothing installed is sick only if a version has worked elsewhere. */
static bool can_be_sick(const struct seats *seats)
{
    for (size_t i = 0; i < seats->count; i++)
        if (seats->plans[i].has && seats->plans[i].phase == PLAN_COMPLETED)
            return true;
    return !host_row_has_nothing(seats->row);
}

/* An empty host that is the canary only because no serving host may stop can be a broken machine. */
static bool is_untested_machine(const struct seats *seats, const struct seat *seat)
{
    return seat->plan->level >= LEVEL_8 && seat->plan->current == 0 && seat->node.state == NODE_FAILED &&
           host_row_has_nothing(seats->row) && budget_room(seat->plan, 0, CLAIM_SERVING) == 0;
}

/* If the earlier version serves again only with other settings, those that it had may have failed both. The same goes for settings
 * that are being taken back. */
static bool may_have_failed_for_settings(const struct seats *seats, const struct seat *seat)
{
    const struct host_start *start = &seats->row->start;
    const struct plan *change = starts_find_odd_settings(seats);
    if (plan_kind(seat->plan)->way_back ==
        BACK_NEVER) /* a restart's next host would start with the same ones */
        return false;
    if (seat->node.state == NODE_FAILED && change != NULL && change != seat->plan && change->start.is_undo &&
        !revisions_are_same(change->start.revision, seats->row->told.revision))
        return true;
    return seat->node.state == NODE_FAILED && start->revision != NULL &&
           revisions_are_same(start->revision, seats->row->told.revision) &&
           (!start->has_ended || start->ended_ms > seat->node.failed_ms) &&
           !text_same(start->plan_id, seat->plan->plan_id);
}

/* No other version has run on the host, and the settings that it has are being corrected because hosts are down on them. */
static bool awaits_correction(const struct seats *seats, const struct seat *seat)
{
    for (const struct seat *other = seats->all + seats->count; other < seats->all + seats->total; other++)
        if (other->there && other->node.state == NODE_PENDING && other->plan->start.is_new &&
            other->plan->start.was_hopeless && plan_is_offering(other->plan) &&
            plan_is_under_way(other->plan))
            return !plan_orders_starts(seat->plan) && seats->row->evidence.ran_count <= 1 &&
                   seat_has_arrived(seats, seat) && seats->row->evidence.crashes >= EVIDENCE_EXITS_MAX;
    return false;
}

/* Its old worker serves on, but the last version that has worked elsewhere didn't start there either. */
static bool hides_its_fault(const struct seats *seats, const struct seat *seat)
{
    for (const struct seat *other = seats->all; other < seats->all + seats->count; other++)
        if (other != seat && other->plan->phase == PLAN_COMPLETED && other->there)
            return seats->row->told.is_beside && other->node.failed_ms != 0 &&
                   !version_same(seats->is.on, other->plan->artifact.version);
    return false;
}

/* A version that can't be undone is judged by its first canary, whatever that is. */
static bool was_sick_before(const struct seats *seats, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    if (seat->node.state == NODE_FAILED && seat->node.budget.failed_while_sick)
        return true;
    if (applies(seats, plan) && !plan->artifact.no_rollback &&
        (is_untested_machine(seats, seat) || awaits_correction(seats, seat)))
        return true;
    return applies(seats, plan) && (plan->current > 0 || !plan->artifact.no_rollback) && can_be_sick(seats) &&
           seats->row->harmed == NULL &&
           (standing_is_down_since(&seats->host, seats->row, plan->stages[0].opened_ms) ||
            may_have_failed_for_settings(seats, seat) ||
            (seat->node.state == NODE_FAILED &&
             (seat->node.budget.was_crashing || hides_its_fault(seats, seat) ||
              (seat->node.budget.was_down && standing_is_down(&seats->host, seats->row)))));
}

/* A failure rolls a change of settings back only once its host serves with the earlier ones; until then, the change only stops.
 * A restart, and an undo without a revision of its own, are never rolled back. */
static bool proves_settings_bad(const struct seats *seats, const struct seat *seat, uint64_t now_ms)
{
    return seat->plan->start.is_new && start_host_has_returned(seats, seat, now_ms);
}

/* The host is going back, or has, and doesn't serve there. */
static bool fails_on_earlier_version(const struct seats *seats, const struct seat *seat, uint64_t now_ms)
{
    const struct host_status status = host_last_status(seats->row);
    return applies(seats, seat->plan) && !host_row_has_nothing(seats->row) &&
           !serves_steadily(seats, now_ms) &&
           (status.activity == ACTIVITY_RETURNING ||
            !version_same(status.version, seat->plan->artifact.version));
}

bool guard_excuse_failure(const struct apply *apply, const struct seats *seats, struct seat *seat)
{
    const bool was_sick = was_sick_before(seats, seat);
    if (was_sick && seat->node.state == NODE_FAILED && !seat->node.budget.failed_while_sick)
        seat->node.budget.failed_while_sick = seat->changed = true;
    if (standing_is_shaky(seats->row, apply->time_ms)) /* no report says that it has stopped crashing */
        seat->plan->budget.look_ms =
            plan_earlier(seat->plan->budget.look_ms, apply->time_ms + EVIDENCE_STEADY_MS);
    return was_sick || (plan_kind(seat->plan)->way_back == BACK_BY_ROLLBACK
                            ? fails_on_earlier_version(seats, seat, apply->time_ms)
                            : !proves_settings_bad(seats, seat, apply->time_ms));
}

/* The canary was serving, and new settings have had to repair it. The next one would start with the old ones, so a person retries. */
static bool was_repaired_since(const struct seats *seats, const struct seat *seat)
{
    const struct host_start *start = &seats->row->start;
    return seat->plan->current == 0 && !plan_orders_starts(seat->plan) && !seat->node.budget.was_down &&
           seat->node.state == NODE_FAILED && start->revision != NULL && !start->is_urgent &&
           start->given_ms > seat->node.failed_ms;
}

static bool has_stayed_sick(const struct seats *seats, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    const bool has_tried = seat->node.state == NODE_FAILED ? seat->node.failed_ms > plan->retried_ms
                                                           : seat_has_arrived(seats, seat);
    return has_tried && was_sick_before(seats, seat) && !was_repaired_since(seats, seat) &&
           (plan->current > 0 || (plan_kind(plan)->hurries_repairs && seat->node.stage > 0) ||
            guard_may_replace_canary(seats, seat));
}

/* A host whose record has the version already takes the canary's place without being called. */
static bool is_absent_canary(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    if (plan->current > 0 || !seat_has_arrived(seats, seat) || has_answered(seats, plan))
        return false;
    if (slots_is_away(slots) && seat->there)
        return has_other_hosts(plan) || plan->stages[0].counts.state[NODE_ACTIVATED] > 1;
    if (seats->row->evidence.asked == 0)
        slots_ask_host(slots);
    plan->budget.look_ms = plan_earlier(plan->budget.look_ms, slots->apply->time_ms + BUDGET_ANSWER_MS);
    return false;
}

/* The first host of a repair had nothing to lose, so its silence says as little as its failure would. */
static bool has_left_repair(const struct slots *slots, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    return plan->start.was_hopeless && plan->current == 0 && seat->node.stage == 0 && slots_is_away(slots) &&
           guard_count_scope(plan) > 1;
}

struct outage_search {
    const char *worker;
    uint64_t now_ms;
    uint32_t peers, sick;
};

static bool count_sick_peer(void *context, const struct host *host, const struct host_artifact *row)
{
    struct outage_search *self = context;
    const struct host_artifact *worker = host_artifact(host, self->worker);
    if (worker == NULL || standing_of(host, worker) >= STANDING_SILENT || row->evidence.culprit != NULL)
        return true; /* a culprit: that host has the new agent, too */
    self->peers++;
    self->sick += evidence_is_failing(worker, self->now_ms);
    return true;
}

/* Workers don't count against an old agent, so its hosts look healthy whatever happens to them. */
void guard_excuse_agent(struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    if (!applies(seats, seat->plan) || !seats->row->evidence.is_agent ||
        seats->row->evidence.culprit == NULL || seat->node.state != NODE_ACTIVATED)
        return;
    struct outage_search search = {.worker = seats->row->evidence.culprit, .now_ms = slots->apply->time_ms};
    peers_visit(&(struct peers){.reader = apply_reader(slots->apply),
                                .host_id = seats->host.host_id,
                                .plan = seat->plan},
                count_sick_peer, &search);
    if (2 * search.sick > search.peers)
        start_renew_trial(slots); /* which excuses the workers that fail now */
}

bool guard_has_passed_over(const struct seat *seat)
{
    return seat->node.budget.passed_over_ms > seat->plan->retried_ms &&
           !plan_phase_terminal(seat->plan->phase);
}

/* A host that has failed with settings may be up with them now. Its failure would stop the change until its try has been judged. */
static bool awaits_verdict(const struct slots *slots, const struct seat *seat)
{
    return plan_orders_starts(seat->plan) && (start_has_order(slots->seats, seat) ||
                                              evidence_is_unrated(slots->seats->row, slots->apply->time_ms));
}

void guard_pass_over_host(const struct slots *slots, struct seat *seat)
{
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    if (!applies(seats, plan) || !(seat->is_member || seats->plans[seat - seats->all].may_have))
        return;
    if (seat->node.budget.slot == SLOT_LOST && !has_answered(seats, plan) &&
        seat_has_arrived(seats, seat)) { /* it had the version, so this plan didn't stop it */
        slot_set(slots->apply, plan, &seat->node, SLOT_EXCUSED);
        seat->changed = true;
    }
    if (guard_has_passed_over(seat)) {
        const bool is_back =
            has_answered(seats, plan) && standing_last(&seats->host, seats->row) == STANDING_UP &&
            (seat->node.state != NODE_FAILED ||
             (seat_has_arrived(seats, seat) && !start_host_stays_sick(seat) && !awaits_verdict(slots, seat)));
        seat->node.budget.passed_over_ms = is_back ? 0 : seat->node.budget.passed_over_ms;
        seat->changed |= is_back;
    } else if ((is_absent_canary(slots, seat) || has_left_repair(slots, seat) ||
                has_stayed_sick(seats, seat)) &&
               seat->there) {
        seat->node.budget.passed_over_ms = host_moment(slots->apply);
        seat->changed = true;
        plan->budget.sick_tries += plan->current == 0 && !slots_is_away(slots);
    }
}
