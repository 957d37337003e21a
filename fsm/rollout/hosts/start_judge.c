/* What a host's turn in a start plan has come to. The guard's own judges say whether it is harmed; this file says what follows. */
#include <string.h>

#include "base/amount.h"
#include "base/revision.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/rescue.h"

#define WARM_MS      15000u /* how long a new worker may still fail its requests */
#define NEVER_SERVED "its worker hasn't served with those settings"
#define FAILS_MORE   "its new worker passes its probe, but fails more of its requests than the old one"

static bool is_up(const struct seats *seats)
{
    return standing_last(&seats->host, seats->row) == STANDING_UP;
}

static struct peers peers_of(const struct slots *slots, const struct seat *seat)
{
    return (struct peers){
        .reader = apply_reader(slots->apply), .host_id = slots->seats->host.host_id, .plan = seat->plan};
}

static struct peer_rates find_peer_rates(const struct slots *slots, const struct seat *seat,
                                         enum failing than)
{
    const struct peers peers = peers_of(slots, seat);
    return peers_find_rates(&peers, NULL, than);
}

static bool has_good_peer(const struct slots *slots, const struct seat *seat)
{
    return find_peer_rates(slots, seat, FAILS_MANY).any_does_better;
}

static bool has_better_peer(const struct slots *slots, const struct seat *seat)
{
    return find_peer_rates(slots, seat, standing_failing(&slots->seats->host, slots->seats->row))
        .any_does_better;
}

/* The host passes its probe, but fails nearly all requests. */
static bool only_fails_requests(const struct seats *seats)
{
    return is_up(seats) && standing_failing(&seats->host, seats->row) == FAILS_NEARLY_ALL;
}

static bool has_warmed_up(const struct seats *seats, uint64_t now_ms)
{
    return now_ms >= seats->row->evidence.healthy_ms + WARM_MS;
}

static bool keeps_failing(const struct seats *seats, uint64_t now_ms)
{
    return only_fails_requests(seats) && has_warmed_up(seats, now_ms);
}

bool start_host_falters(const struct seats *seats, const struct seat *seat, uint64_t now_ms)
{
    if (seat->node.state != NODE_ACTIVATED || evidence_is_switching(seats->row))
        return seat->node.state == NODE_FAILED;
    return !is_up(seats) ||
           (standing_failing(&seats->host, seats->row) != FAILS_FEW && has_warmed_up(seats, now_ms));
}

bool start_host_needs_repair(const struct seats *seats, const struct plan *plan)
{
    return is_up(seats) && standing_failing(&seats->host, seats->row) >=
                               (plan->start.has_met_trouble ? FAILS_MANY : FAILS_NEARLY_ALL);
}

/* Did the first host fail requests before its turn, and does no peer do better than that? */
static bool meets_outage(const struct slots *slots, const struct seat *seat)
{
    const struct peers peers = peers_of(slots, seat);
    return seat->node.start.failing != FAILS_FEW && plan_kind(seat->plan)->way_back == BACK_BY_RETURN &&
           !peers_confirm_better(slots->apply, &peers, seat->node.start.failing);
}

void start_note_first_host(const struct slots *slots, const struct seat *seat)
{
    struct plan_start *start = &seat->plan->start;
    start->has_met_trouble |= seat->node.start.failing != FAILS_FEW;
    start->was_hopeless = start_host_is_hopeless(slots->seats);
    start->was_outage = meets_outage(slots, seat);
    start->recovered_ms = 0;
    start->has_faltered = false;
}

/* All hosts were failing before the first one's turn, and it does no better since. That says nothing about the change. */
static bool is_still_in_outage(const struct seats *seats, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    return plan->start.was_outage && plan->current == 0 && seat->node.stage == 0 && is_up(seats) &&
           standing_failing(&seats->host, seats->row) == seat->node.start.failing;
}

bool start_host_is_hopeless(const struct seats *seats)
{
    return !is_up(seats) || only_fails_requests(seats);
}

static bool deserves_second_try(const struct seat *seat)
{
    const struct plan_node *node = &seat->node;
    return node->state == NODE_FAILED && node->stage != PLAN_STAGE_NONE && node->start.may_be_outage &&
           !node->start.had_second_try;
}

bool start_host_is_as_well_as_before(const struct seats *seats, const struct seat *seat)
{
    return !start_host_is_hopeless(seats) &&
           standing_failing(&seats->host, seats->row) <= seat->node.start.failing;
}

/* After an outage, the host's peers may need a little longer to recover than the host. */
bool start_host_is_settling(const struct seats *seats, const struct seat *seat, uint64_t now_ms)
{
    const uint64_t well_ms = seat->node.start.well_ms != 0 ? seat->node.start.well_ms : now_ms;
    return evidence_is_unrated(seats->row, now_ms) || standing_is_shaky(seats->row, now_ms) ||
           (deserves_second_try(seat) && start_host_is_as_well_as_before(seats, seat) &&
            now_ms < well_ms + WARM_MS);
}

bool start_host_has_returned(const struct seats *seats, const struct seat *seat, uint64_t now_ms)
{
    const struct host_artifact *row = seats->row;
    return plan_kind(seat->plan)->way_back == BACK_BY_RETURN && seat->node.state == NODE_FAILED &&
           row->restart_id == NULL && !seat_has_arrived(seats, seat) && seats->host.silent_ms == 0 &&
           start_host_is_as_well_as_before(seats, seat) && !start_host_is_settling(seats, seat, now_ms);
}

bool start_host_has_outlived_outage(const struct slots *slots, const struct seat *seat)
{
    return deserves_second_try(seat) && plan_sum(seat->plan, NODE_ACTIVATED) > 0 &&
           has_good_peer(slots, seat);
}

/* During an outage, the first host fails no more than before. But its password may be wrong, or it may have a fault of its own. */
bool start_host_is_doubtful(const struct seats *seats, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    const bool is_first_trial = !plan->start.is_automatic && plan->current == 0 && plan_is_under_way(plan),
               has_no_baseline = plan->start.is_undo ||
                                 ((plan->start.has_met_trouble || plan->start.was_hopeless) &&
                                  plan_sum(plan, NODE_ACTIVATED) > 1) ||
                                 seat->node.start.failing == FAILS_NEARLY_ALL;
    if (seat->node.state != NODE_ACTIVATED || !is_up(seats) || !seat_has_arrived(seats, seat))
        return false;
    if (is_first_trial &&
        (is_still_in_outage(seats, seat) || (has_no_baseline && only_fails_requests(seats))))
        return true;
    return !plan->start.is_undo && standing_failing(&seats->host, seats->row) > seat->node.start.failing &&
           plan_is_under_way(plan) && plan->current > 0;
}

bool start_host_stays_doubtful(const struct seats *seats, const struct seat *seat, uint64_t now_ms)
{
    return start_host_is_doubtful(seats, seat) && (seat->plan->current > 0 || has_warmed_up(seats, now_ms));
}

void start_move_seat(struct apply *apply, struct seat *seat, enum node_state to)
{
    if (seat->node.state == to)
        return;
    plan_node_count(apply, seat->plan, &seat->node, to);
    plan_node_expose(apply, seat->plan, &seat->node, to == NODE_ACTIVATED);
    seat->node.answers = seat->changed = true;
    seat->node.detail = NULL;
    if (to != NODE_FAILED)
        seat->node.failed_ms = 0;
    if (to == NODE_ACTIVATED || to == NODE_FAILED)
        plan_move(apply, seat->plan);
}

static void fail_host(const struct slots *slots, struct seat *seat, const char *why)
{
    struct apply *apply = slots->apply;
    struct plan_node *node = &seat->node;
    start_move_seat(apply, seat, NODE_FAILED);
    node->ran = node->budget.failed_while_sick = false;
    node->failed_ms = host_moment(apply);
    node->start.has_gone_back = false;
    node->start.well_ms = 0;
    node->start.may_be_outage = seat->plan->node_count > 1 && !has_good_peer(slots, seat);
    node->detail = arena_text(apply->arena, why, utf8_fit(why, PLAN_DETAIL_BYTES_MAX));
    seat->plan->start.failure =
        arena_printf(seat->plan->arena, "it failed on %s: %s", node->node_id, node->detail);
}

static void note_arrival(struct apply *apply, struct seat *seat)
{
    start_move_seat(apply, seat, NODE_ACTIVATED);
    seat->node.ran = true;
    seat->node.has_failed = false;
}

/* The host's worker has restarted for another reason, or an offer has cut its turn short. It may still
 * count as the first host. */
static void note_arrival_without_turn(struct slots *slots, struct seat *seat)
{
    struct plan *plan = seat->plan;
    const bool has_served = seat->node.ran || !text_same(slots->seats->row->start.plan_id, plan->plan_id);
    const bool can_prove = is_up(slots->seats) || text_same(slots->seats->row->start.plan_id, plan->plan_id);
    if (plan->current == 0 && seat->node.stage != PLAN_STAGE_NONE && guard_stage_is_empty(plan) && can_prove)
        plan_node_restage(slots->apply, plan, &seat->node, 0);
    note_arrival(slots->apply, seat);
    seat->node.ran = has_served;
    if (plan->phase != PLAN_COMPLETED || seat->node.stage == PLAN_STAGE_NONE)
        return;
    seat->node.start.seen_ms = host_moment(slots->apply);
    plan_node_mark(plan, &seat->node, START_MARK_REPAIRED);
}

/* --- the end of an order --- */

/* The host serves with the revision after all, and might not with the earlier one. The failure that was
 * blamed on the revision may have been an outage. */
static void take_retry(struct slots *slots, struct seat *seat)
{
    if (!seat_has_arrived(slots->seats, seat) || !is_up(slots->seats))
        return;
    note_arrival(slots->apply, seat);
    plan_renew_watch(slots->apply, seat->plan);
    if (text_same(seat->plan->guard.canary, seat->node.node_id)) /* its failure has ended the looks at it */
        seat->plan->guard.look_ms = slots->apply->time_ms;
}

static void take_turn(struct slots *slots, struct seat *seat)
{
    const struct host_artifact *row = slots->seats->row;
    const struct host_start *start = &row->start;
    seat->node.ran |= start->outcome == HOST_RESTARTED;
    if (start->outcome == HOST_RESTARTED && seat_has_arrived(slots->seats, seat)) {
        note_arrival(slots->apply, seat);
    } else if (row->offered_ms > start->given_ms && !row->told.is_beside) {
        /* Another version has come in between, and may be the cause. */
        start_move_seat(slots->apply, seat, NODE_PENDING);
        seat->node.ran = false;
    } else if (start->outcome == HOST_RESTART_SKIPPED &&
               (row->told.files || is_up(slots->seats) || !evidence_has_served(row))) {
        start_move_seat(slots->apply, seat, NODE_PENDING);
        seat->node.start.is_skipped = true;
        seat->node.detail = start->detail;
    } else {
        fail_host(slots, seat,
                  start->outcome == HOST_RESTARTED ? "it has restarted without those settings"
                  : text_given(start->detail)      ? start->detail
                                                   : "it gave no reason");
    }
}

static void take_end(struct slots *slots, struct seat *seat)
{
    const struct host_start *start = &slots->seats->row->start;
    struct plan *plan = seat->plan;
    if (!start->has_ended || !text_same(start->plan_id, plan->plan_id) ||
        seat->node.start.seen_ms == start->given_ms)
        return;
    seat->node.start.seen_ms = start->given_ms;
    seat->changed = true;
    if (seat->node.state == NODE_FAILED)
        take_retry(slots, seat);
    else if (text_same(start->revision, plan->start.revision))
        take_turn(slots, seat);
    else if (seat_has_arrived(slots->seats, seat) && guard_sends_back(plan, seat->node.node_id))
        plan->guard.score.detail.signs.cross_check = CROSS_ABANDONED;
}

/* --- the evidence after a turn --- */

/* An undo has no monitor, like a rollback, and a monitor can't compare with hosts that were too sick to go first. If all other hosts fail
 * their requests as badly, the change isn't the cause, unless they did so while this host still answered its own. */
static bool has_got_worse(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct plan *plan = seat->plan;
    const bool was_only_good_host =
        plan->start.has_met_trouble && plan->current == 0 && seat->node.start.failing == FAILS_FEW;
    if (!seat->node.unproven || standing_failing(&seats->host, seats->row) <= seat->node.start.failing)
        return false;
    if (monitor_watches(plan))
        return was_only_good_host && seat->node.stage == 0 && !plan->start.was_hopeless &&
               !plan->start.was_outage && plan->budget.sick_tries > 0 &&
               keeps_failing(seats, slots->apply->time_ms);
    const struct peer_rates rates = find_peer_rates(slots, seat, standing_failing(&seats->host, seats->row));
    return rates.any_does_better || !rates.any_is_up || was_only_good_host;
}

/* No peer can show that an outage has ended: there is none, or they have hurried after the first host. So that host has to try both
 * revisions. It has nothing to lose. */
static bool has_waited_alone(const struct slots *slots, const struct seat *seat)
{
    const uint64_t now_ms = slots->apply->time_ms;
    const struct evidence *evidence = &slots->seats->row->evidence;
    const bool is_alone =
        seat->plan->node_count == 1 || (seat->node.stage == 0 && plan_sum(seat->plan, NODE_ACTIVATED) > 1);
    return is_alone && seat->node.start.has_way_back && start_host_is_doubtful(slots->seats, seat) &&
           only_fails_requests(slots->seats) &&
           now_ms >= amount_max(evidence->healthy_ms, evidence->failing_ms) + RESCUE_PATIENCE_MS;
}

/* Once a host has answered its requests with the change, its earlier trouble excuses no later one. */
static void forget_old_trouble(const struct slots *slots, struct seat *seat)
{
    const struct evidence *evidence = &slots->seats->row->evidence;
    const uint64_t until_ms = plan_earlier(evidence->failing_ms, slots->apply->time_ms);
    if (seat->node.start.failing == FAILS_FEW || !plan_is_under_way(seat->plan) || !is_up(slots->seats) ||
        !seat_has_arrived(slots->seats, seat) ||
        evidence->good_ms + RATE_WINDOW_MS / 2 < evidence->healthy_ms ||
        !has_warmed_up(slots->seats, until_ms))
        return;
    seat->node.start.failing = FAILS_FEW;
    seat->plan->start.was_outage &= seat->node.stage != 0;
    seat->changed = true;
}

static void note_recovery(const struct slots *slots, const struct seat *seat)
{
    struct plan_start *start = &seat->plan->start;
    if (seat->node.stage != 0)
        return;
    if (!start->was_outage && seat->plan->current == 0) /* the better peer may have been dead */
        start->was_outage = meets_outage(slots, seat);
    start->recovered_ms = is_still_in_outage(slots->seats, seat) && has_better_peer(slots, seat)
                              ? plan_earlier(start->recovered_ms, slots->apply->time_ms)
                              : 0;
}

/* A first host that failed as badly before its turn passes every comparison with its own past, and the monitor takes minutes.
 * Its peers may take longer to show an outage that has just begun, and it may take longer to show the end. */
static bool lags_behind_peers(const struct slots *slots, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    const struct seats *seats = slots->seats;
    const uint64_t now_ms = slots->apply->time_ms;
    if (plan->current > 0 || seat->node.stage != 0 || (plan->start.is_undo && !plan->start.is_new))
        return false;
    if (plan->start.was_outage)
        return plan->start.recovered_ms != 0 && now_ms >= plan->start.recovered_ms + 2 * WARM_MS;
    return (plan->start.is_new || seat->node.start.failing == FAILS_NEARLY_ALL) &&
           keeps_failing(seats, now_ms) &&
           now_ms >= standing_failing_ms(&seats->host, seats->row) + 2 * WARM_MS &&
           has_better_peer(slots, seat);
}

/* The host may have a fault of its own, so other hosts have their try, as if it had stayed down. While all
 * hosts fail, the first host of an undo keeps its settings, because the rollback of a version may need
 * them. If the others then recover, lags_behind_peers() blames the undo. */
static bool is_too_sick_to_tell(const struct slots *slots, const struct seat *seat)
{
    if (seat->node.start.failing != FAILS_NEARLY_ALL || !seat->node.unproven ||
        !plan_is_under_way(seat->plan) || !keeps_failing(slots->seats, slots->apply->time_ms))
        return false;
    if (seat->plan->start.is_undo && seat->plan->start.is_new && is_still_in_outage(slots->seats, seat))
        return false;
    if ((seat->node.stage > 0 || seat->plan->start.is_undo) && !has_better_peer(slots, seat))
        return false;
    return seat->node.stage > 0 ||
           (start_host_is_doubtful(slots->seats, seat) && seat->plan->retried_ms == 0 &&
            guard_may_replace_canary(slots->seats, seat));
}

/* The monitor judges all changed hosts together. If none of them stands out, the first one speaks for them. */
static bool takes_blame(const struct seats *seats, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    if (plan->start.marks[START_MARK_DOUBTFUL] > 0)
        return start_host_is_doubtful(seats, seat);
    return seat->node.stage == 0 && (plan->current == 0 || seat->node.start.has_way_back);
}

/* The monitor's baseline is mostly older than an outage, so a host that was failing before its turn is compared with its peers. */
static bool shares_old_trouble(const struct slots *slots, const struct seat *seat)
{
    return is_still_in_outage(slots->seats, seat) ||
           (seat->plan->current == 0 && seat->node.start.failing == FAILS_NEARLY_ALL &&
            !has_better_peer(slots, seat));
}

/* The revision has come with another version, or with a restart that one has cut short. */
static bool has_never_served(const struct seats *seats, const struct seat *seat)
{
    return !seat->node.ran && !host_row_has_offer(seats->row) && !host_row_is_changing(seats->row);
}

static const char *find_harm(struct slots *slots, struct seat *seat)
{
    struct plan *plan = seat->plan;
    const char *neighbour = slots_find_harmed_neighbour(slots), *suspicion = plan->start.suspicion;
    if (suspicion != NULL && takes_blame(slots->seats, seat)) {
        plan->start.suspicion = NULL;
        if (!shares_old_trouble(slots, seat))
            return suspicion;
        plan_renew_watch(slots->apply, plan);
    }
    if (has_never_served(slots->seats, seat))
        return NEVER_SERVED;
    const bool had_no_order = !text_same(slots->seats->row->start.plan_id, plan->plan_id);
    /* the host's crashes predate the plan */
    if (!seats_blame(slots->seats, seat) || (had_no_order && !plan->start.is_new))
        return NULL;
    if (neighbour != NULL)
        return arena_printf(slots->apply->arena, "%s has gone down there since", neighbour);
    if (has_got_worse(slots, seat))
        return FAILS_MORE;
    if (lags_behind_peers(slots, seat))
        return "it keeps failing its requests, while other hosts answer theirs";
    if (plan->start.is_new && has_waited_alone(slots, seat))
        return "it keeps failing its requests";
    return guard_find_harm(slots->apply, slots->seats, seat);
}

/* A completed plan has no monitor. So a host that comes late is compared with those that have the change. */
static const char *find_late_harm(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const uint64_t now_ms = slots->apply->time_ms;
    if (seat->node.start.mark != START_MARK_REPAIRED || !seats_blame(seats, seat) ||
        evidence_is_switching(seats->row) || now_ms < seat->node.start.seen_ms + WARM_MS)
        return NULL;
    if (standing_keeps_crashing(seats->row, now_ms) ||
        standing_is_down_since(&seats->host, seats->row, now_ms - WARM_MS))
        return has_good_peer(slots, seat) ? "its new worker doesn't stay up" : NULL;
    return standing_failing(&seats->host, seats->row) > seat->node.start.failing &&
                   has_warmed_up(seats, now_ms) && has_better_peer(slots, seat)
               ? FAILS_MORE
               : NULL;
}

/* The host's agent has put the earlier revision back in force, without an order. */
static bool has_left(const struct seats *seats, const struct seat *seat)
{
    const struct host_artifact *row = seats->row;
    const char *revision = seat->plan->start.revision;
    return !seat_has_arrived(seats, seat) && !revisions_are_same(row->told.revision, revision) &&
           (!text_same(row->start.plan_id, seat->plan->plan_id) || text_same(row->start.revision, revision));
}

/* The failed host serves with the revision: its agent has applied it again, or an outage has ended before
 * the host could go back. */
static void review_failure_in_place(struct slots *slots, struct seat *seat)
{
    const struct host_artifact *row = slots->seats->row;
    const uint64_t now_ms = slots->apply->time_ms;
    struct node_start *own = &seat->node.start;
    /* The next host of a restart would lack whatever has repaired this one. */
    const bool has_other_cure =
        plan_kind(seat->plan)->way_back == BACK_NEVER &&
        (!text_same(row->start.plan_id, seat->plan->plan_id) || row->offered_ms > row->start.given_ms);
    if (has_other_cure || !evidence_has_good_rate(row, now_ms) ||
        !(own->has_gone_back ||
          ((deserves_second_try(seat) || start_host_stays_sick(seat)) && !standing_is_shaky(row, now_ms))))
        return;
    own->had_second_try |= !own->has_gone_back;
    start_renew_trial(slots);
    take_retry(slots, seat);
}

/* If a failed host serves with the earlier revision, that may only mean that an outage has ended. */
static void review_return(struct slots *slots, struct seat *seat)
{
    if (!deserves_second_try(seat) || !start_host_has_returned(slots->seats, seat, slots->apply->time_ms) ||
        (plan_sum(seat->plan, NODE_ACTIVATED) > 0 && !has_good_peer(slots, seat)))
        return;
    seat->node.start.had_second_try = true;
    seat->node.start.returns = 0;
    start_move_seat(slots->apply, seat, NODE_PENDING);
    plan_renew_watch(slots->apply, seat->plan);
}

/* The host had nothing to lose, and the revision may have failed only with the version that it had then. */
static bool has_other_version(const struct seats *seats, const struct seat *seat)
{
    return plan_kind(seat->plan)->way_back == BACK_BY_RETURN &&
           seat->node.start.failing == FAILS_NEARLY_ALL && seats->row->offered_ms > seat->node.failed_ms &&
           seats->row->action != HOST_REVERT && version_same(seats->is.on, seats->row->version);
}

void start_judge_host(struct slots *slots, struct seat *seat)
{
    const struct seats *seats = slots->seats;
    struct plan_node *node = &seat->node;
    take_end(slots, seat);
    const struct order order = seat_read_order(seats, seat);
    if (order.is_open && text_same(order.plan_id, seat->plan->plan_id))
        return;
    if (node->state == NODE_FAILED && has_other_version(seats, seat))
        start_move_seat(slots->apply, seat, NODE_PENDING);
    else if (node->state == NODE_FAILED && seat_has_arrived(seats, seat))
        review_failure_in_place(slots, seat);
    else if (node->state == NODE_FAILED)
        review_return(slots, seat);
    if (node->state == NODE_PENDING && seat_has_arrived(seats, seat) &&
        standing_of(&seats->host, seats->row) != STANDING_DRAINED)
        note_arrival_without_turn(slots, seat);
    if (node->state == NODE_ACTIVATED && !node->ran && is_up(seats))
        node->ran = seat->changed = true;
    /* Only a failed host leaves the revision, also if it was passed over. */
    if (node->state == NODE_ACTIVATED && guard_has_passed_over(seat) && has_never_served(seats, seat))
        fail_host(slots, seat, NEVER_SERVED);
    if (node->state != NODE_ACTIVATED || node->stage == PLAN_STAGE_NONE)
        return;
    forget_old_trouble(slots, seat);
    note_recovery(slots, seat);
    if (seat_has_arrived(seats, seat) && is_too_sick_to_tell(slots, seat)) {
        fail_host(slots, seat, "it fails nearly all its requests, as it did before");
        node->budget.failed_while_sick = true;
        if (node->stage == 0)
            plan_renew_watch(slots->apply, seat->plan);
        return;
    }
    const char *fault = seats->row->told.revision_fault;
    const char *harm = has_left(seats, seat)
                           ? (text_given(fault) ? fault : "its agent has returned to the earlier settings")
                       : plan_is_under_way(seat->plan) ? find_harm(slots, seat)
                                                       : find_late_harm(slots, seat);
    if (harm != NULL)
        fail_host(slots, seat, harm);
}
