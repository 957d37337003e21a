/* Files a host's seats in the start plans as they are now: its mark, its proof and its timer. */
#include "base/amount.h"
#include "fsm/fleet/evidence.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/storage/start_store.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/wanted_revision.h"

#define RETURN_START_MS 10000u /* how long a failed host may still be starting its earlier worker */
/* how often to check a host whose verdict depends on its peers, since they send it no news */
#define LATE_LOOK_MS    5000u
#define RETURN_LOOK_MS  2000u /* how often to check a host that has to go back, and has found no slot */

/* After the last host that only fails its requests, a round finds those that are down (guard_hurries_host()). */
void start_set_mark(struct seat *seat, enum start_mark mark)
{
    struct plan *plan = seat->plan;
    const bool was_failing = seat->node.start.mark == START_MARK_FAILING;
    plan_node_mark(plan, &seat->node, mark);
    plan->revision += was_failing && plan->start.is_cure && plan->start.marks[START_MARK_FAILING] == 0;
}

/* The host is there, but can't take its turn yet. A host that has been called is about to take it. */
static bool is_put_off(const struct slots *slots, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    if (seat->node.start.mark == START_MARK_WAITS && plan->phase == PLAN_COMPLETED)
        return true;
    return !seat->node.called && !start_host_is_free(slots, seat, plan->start.is_undo) &&
           !slots_is_away(slots) && (plan_is_under_way(plan) || plan_kind(plan)->serves_late_hosts);
}

/* A host that was failing nearly all requests needs only a good rate, as when it hurries. */
static bool is_on_late_trial(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct node_start *own = &seat->node.start;
    const uint64_t now_ms = slots->apply->time_ms, healthy_ms = seats->row->evidence.healthy_ms,
                   proof_ms = own->failing == FAILS_NEARLY_ALL
                                  ? 0
                                  : seat->plan->stages[seat->node.stage].spec.healthy_seconds * 1000;
    return own->mark == START_MARK_REPAIRED &&
           (healthy_ms == 0 || now_ms < healthy_ms + proof_ms || evidence_is_unrated(seats->row, now_ms) ||
            standing_failing(&seats->host, seats->row) > own->failing);
}

static enum start_mark find_mark(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct host_artifact *row = seats->row;
    const struct plan_node *node = &seat->node;
    const uint64_t now_ms = slots->apply->time_ms;
    const bool is_on_trial = node->state == NODE_OFFERED || node->unproven;
    if (node->stage == PLAN_STAGE_NONE)
        return start_is_excused(seat) ? START_MARK_EXCUSED : START_MARK_NONE;
    if (start_host_is_silent(&seats->host))
        return is_on_trial ? START_MARK_LOST : START_MARK_NONE;
    if (node->state == NODE_PENDING)
        return is_put_off(slots, seat)                      ? START_MARK_WAITS
               : start_host_needs_repair(seats, seat->plan) ? START_MARK_FAILING
                                                            : START_MARK_NONE;
    if (start_host_stays_doubtful(seats, seat, now_ms))
        return START_MARK_DOUBTFUL;
    if (node->state == NODE_ACTIVATED && seat->plan->phase == PLAN_COMPLETED)
        return is_on_late_trial(slots, seat) ? START_MARK_REPAIRED : START_MARK_NONE;
    if (node->state != NODE_FAILED)
        return node->start.mark == START_MARK_REPAIRED && is_on_trial && node->budget.slot != SLOT_EXCUSED &&
                       (node->state == NODE_OFFERED || !evidence_has_good_rate(row, now_ms))
                   ? START_MARK_REPAIRED
                   : START_MARK_NONE;
    if (plan_kind(seat->plan)->way_back != BACK_BY_RETURN || !start_plan_watches(seat->plan, node))
        return START_MARK_NONE;
    const bool is_first_return =
        node->start.returns <= 1 && text_same(row->start.revision, start_find_way_back(seat));
    const bool is_settling = !start_host_is_hopeless(seats) && !seat_has_arrived(seats, seat) &&
                             start_host_is_settling(seats, seat, now_ms);
    const bool returns_by_itself =
                   node->start.returns == 0 && !start_has_order(seats, seat) && evidence_is_switching(row),
               is_too_early = start_host_is_hopeless(seats) &&
                              (returns_by_itself || now_ms < node->failed_ms + RETURN_START_MS);
    return (start_has_order(seats, seat) && is_first_return) || is_settling || is_too_early
               ? START_MARK_RETURNING
               : START_MARK_NONE;
}

static void follow_proof(const struct slots *slots, struct seat *seat)
{
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    struct plan_node *node = &seat->node;
    const uint64_t now_ms = slots->apply->time_ms;
    const bool runs = node->state == NODE_ACTIVATED && node->stage != PLAN_STAGE_NONE &&
                      seat_has_arrived(seats, seat) && !start_has_order(seats, seat);
    seat->changed |= node->exposed != runs;
    plan_node_expose(slots->apply, plan, node, runs);
    if (node->state == NODE_ACTIVATED && (plan_is_under_way(plan) || seats_have_no_later_order(seats, seat)))
        seat->changed |= plan_proof_weigh(slots->apply, plan, node,
                                          runs && !start_host_is_doubtful(seats, seat)
                                              ? &seats->row->evidence
                                              : &(struct evidence){.healthy_ms = 0});
    if (runs && node->unproven && node->start.mark == START_MARK_REPAIRED &&
        start_host_needs_repair(seats, plan))
        seat->changed |= plan_proof_set_timer(slots->apply, plan, node,
                                              plan_earlier(node->proven_ms, now_ms + LATE_LOOK_MS));
    if (node->stage != PLAN_STAGE_NONE && plan->phase == PLAN_COMPLETED)
        seat->changed |= plan_proof_set_timer(
            slots->apply, plan, node,
            find_mark(slots, seat) == START_MARK_REPAIRED && runs ? now_ms + LATE_LOOK_MS : 0);
    const uint64_t turn_ms = amount_max(plan->start.is_cure ? guard_find_hurry_ms(seats, plan) : 0,
                                        start_find_embargo_ms(seats, plan));
    if (node->stage != PLAN_STAGE_NONE && node->state == NODE_PENDING && !node->called && turn_ms > now_ms) {
        (void)plan_proof_set_timer(slots->apply, plan, node, turn_ms);
        /* otherwise the timer wouldn't trigger a comparison of the host */
        node->answers = seat->changed = true;
    }
    if (node->stage == PLAN_STAGE_NONE || node->state == NODE_PENDING || runs ||
        !start_plan_watches(plan, node))
        return;
    const struct wanted_start wish = start_find_wish(slots, seat);
    const bool is_undecided = find_mark(slots, seat) == START_MARK_RETURNING || wish.move != START_STAY;
    const bool awaits_peers = node->start.may_be_outage && !node->start.had_second_try &&
                              wish.later_ms != 0 && plan_sum(plan, NODE_ACTIVATED) > 0;
    const bool may_delay_repairs =
        plan->start.is_cure && node->budget.was_down && node->budget.slot == SLOT_SWITCHING;
    const uint64_t later_ms = may_delay_repairs ? LATE_LOOK_MS
                              : start_has_order(seats, seat) || start_host_is_silent(&seats->host) ? 0
                              : is_undecided ? RETURN_LOOK_MS
                              : awaits_peers ? LATE_LOOK_MS
                                             : wish.later_ms;
    seat->changed |= plan_proof_set_timer(slots->apply, plan, node, later_ms != 0 ? now_ms + later_ms : 0);
}

static bool has_failed_rollback(const struct seats *seats)
{
    for (const struct seat *seat = seats->all; seat < seats->all + seats->count; seat++)
        if (plan_sum(seat->plan, NODE_REVERT_FAILED) > 0)
            return true;
    return false;
}

/* Has the change repaired a host that a rollback had left down, or its first host during a rollback? A failure alone may be an outage. */
static bool has_freed_rollback(const struct seats *seats, const struct seat *seat)
{
    const struct plan *change = seat->plan;
    const struct host_artifact *row = seats->row;
    const bool was_left_down = row->told.failed && row->start.given_ms > row->offered_ms &&
                               seat->node.budget.had_no_stake,
               was_first = change->start.was_hopeless && text_same(change->guard.canary, seat->node.node_id);
    for (const struct seat *other = seats->all; other < seats->all + seats->count; other++) {
        const struct plan *plan = other->plan;
        if ((plan->revert.state == REVERT_RUNNING || plan_sum(plan, NODE_REVERT_FAILED) > 0) &&
            (was_left_down || (was_first && (plan->ended_ms < change->created_ms || change->start.is_undo))))
            return row->action == HOST_REVERT;
    }
    return false;
}

/* If the first host has got another version since, that may be what has cured it, unless other hosts fail to get there. */
static void follow_cure(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct host_artifact *row = seats->row;
    struct plan *plan = seat->plan;
    struct plan_start *start = &plan->start;
    const uint64_t now_ms = slots->apply->time_ms;
    if (!plan_is_under_way(plan))
        return;
    const bool is_good = seat->node.exposed && evidence_has_good_rate(row, now_ms);
    if (is_good && start->needed_ms == 0 && has_freed_rollback(seats, seat)) {
        start->needed_ms = plan_moment(slots->apply);
        plan->revision++; /* a round lets the hosts that have failed try again */
    }
    if (!text_same(plan->guard.canary, seat->node.node_id))
        return;
    const bool has_other_cause = is_good && row->offered_ms > row->start.given_ms && start->needed_ms == 0 &&
                                 !has_failed_rollback(seats);
    const char *cured_on = has_other_cause ? row->told.version : NULL;
    if (is_good &&
        (!start->is_cure ||
         (cured_on == NULL) != (start->cured_on == NULL))) { /* a round finds the hosts that may hurry */
        plan->retried_ms =
            plan->retried_ms == 0 && !has_other_cause ? plan_moment(slots->apply) : plan->retried_ms;
        start->cured_ms = now_ms;
        plan->revision++;
    }
    start->has_faltered |= start_host_falters(seats, seat, now_ms);
    start->cured_on = cured_on != NULL ? arena_printf(plan->arena, "%s", cured_on) : NULL;
    start->is_cure = is_good;
    start->is_repair = is_good && !has_other_cause && start->was_hopeless;
}

static void note_return(const struct seats *seats, struct seat *seat, enum start_mark mark, uint64_t now_ms)
{
    struct node_start *own = &seat->node.start;
    const bool is_well = start_host_is_as_well_as_before(seats, seat);
    const bool fails_there =
        own->has_way_back && mark != START_MARK_RETURNING && start_host_is_hopeless(seats);
    seat->changed |=
        !own->has_gone_back || (fails_there && !own->may_be_outage) || is_well != (own->well_ms != 0);
    own->well_ms = is_well ? plan_earlier(own->well_ms, now_ms) : 0;
    own->has_gone_back = true;
    own->may_be_outage |= fails_there;
}

static void place_seat(struct slots *slots, struct seat *seat)
{
    struct apply *apply = slots->apply;
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    struct plan_node *node = &seat->node;
    start_find_stage(slots, seat);
    follow_proof(slots, seat);
    const enum start_mark mark = find_mark(slots, seat);
    const bool is_waiting = node->state == NODE_PENDING && node->stage != PLAN_STAGE_NONE;
    const bool queued = is_waiting && plan_is_under_way(plan) && !node->called && mark != START_MARK_WAITS &&
                        guard_host_is_available(apply, seats, seat) &&
                        start_host_is_free(slots, seat, plan->start.is_undo);
    const char *detail = !is_waiting                          ? node->detail
                         : start_host_is_silent(&seats->host) ? "it is silent"
                         : seats->host.followed != NULL       ? "it is ahead of the cluster since a recovery"
                                                              : host_waits(seats->row);
    seat->changed |= node->start.mark != mark || node->queued != queued || !text_same(node->detail, detail);
    if (mark == START_MARK_LOST && node->start.mark != START_MARK_LOST)
        node->start.lost_ms = host_moment(apply);
    if (node->state == NODE_FAILED && !seat_has_arrived(seats, seat))
        note_return(seats, seat, mark, apply->time_ms);
    node->detail = detail;
    start_set_mark(seat, mark);
    plan_node_queue(plan, node, queued);
    if (start_host_has_returned(seats, seat, apply->time_ms) && !node->budget.failed_while_sick)
        start_note_refusal(slots, plan->start.revision);
    follow_cure(slots, seat);
    if (node->stage != PLAN_STAGE_NONE && plan_is_under_way(plan))
        guard_judge_host(apply, seats, seat);
    slots_place(slots, seat);
    seat->changed |= plan_node_set_overdue(plan, node, seats->host.is_overdue);
    if (seat->changed)
        plan_node_save(apply, plan, node);
}

/* @param keeps_slot keeps a host that the plan has stopped in the budget until it serves again */
static void leave_plan(struct apply *apply, struct plan *plan, struct plan_node *node, bool keeps_slot)
{
    plan_node_mark(plan, node, START_MARK_NONE);
    plan_node_expose(apply, plan, node, false);
    plan_node_restage(apply, plan, node, PLAN_STAGE_NONE);
    plan_node_count(apply, plan, node, NODE_SUPERSEDED);
    (void)slot_set_list(apply, plan, node, CLAIM_NONE, 0);
    plan->budget.silent -= node->budget.is_silent;
    node->budget.is_silent = false;
    (void)plan_node_set_overdue(plan, node, false);
    if (keeps_slot) {
        plan_node_save(apply, plan, node);
        return;
    }
    if (node->budget.slot != SLOT_NONE)
        slot_set(apply, plan, node, SLOT_NONE);
    if (node->there)
        start_delete_node(apply, plan, node);
}

void starts_place(struct slots *slots)
{
    const struct seats *seats = slots->seats;
    for (struct seat *seat = seats->all + seats->count; seat < seats->all + seats->total; seat++) {
        const enum slot slot = seat->node.budget.slot;
        const bool is_out = slot != SLOT_NONE && slot < SLOT_LOST;
        if (seat->is_member) {
            place_seat(slots, seat);
        } else if (seat->there && (seat->changed || !is_out || seat->node.state != NODE_SUPERSEDED)) {
            leave_plan(slots->apply, seat->plan, &seat->node, is_out);
            slots->holder = slots->holder == seat && !is_out ? NULL : slots->holder;
        }
    }
}

void starts_forget_host(struct apply *apply, struct plan *plan, const char *host_id)
{
    struct plan_node node;
    if (plan_node_read(apply_reader(apply), plan, host_id, apply->arena, &node))
        leave_plan(apply, plan, &node, false);
}
