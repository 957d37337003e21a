/* A host follows the start plans: it is compared with what they want (wanted/wanted_revision.h), and its order and its seats are put
 * right. As with versions, comparing again does no harm. */
#include "base/amount.h"
#include "base/revision.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/storage/start_store.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/wanted_revision.h"

#define RETURN_START_MS 10000u /* in which a host that has failed may still be starting its earlier worker */
#define LATE_LOOK_MS    5000u  /* at a late host that has no good rate yet */
#define RETURN_LOOK_MS  2000u  /* at a host that has to go back, and has found no slot */

static bool has_order(const struct seats *seats, const struct seat *seat)
{
    const struct order order = seat_read_order(seats, seat);
    return order.is_open && text_same(order.plan_id, seat->plan->plan_id);
}

static bool is_silent(const struct host *host)
{
    return host->silent_ms != 0 || host->is_overdue;
}

/* --- whom a plan has --- */

static bool is_in_scope(const struct slots *slots, const struct plan *plan)
{
    const struct host *host = &slots->seats->host;
    const struct restart_request request = restart_request_of(plan);
    return !plan->start.is_retired && restart_has_peer(apply_reader(slots->apply), &request, host) &&
           !text_same(slots->seats->is.on, HOST_NO_VERSION) &&
           (request.host_id == NULL || text_same(request.host_id, host->host_id));
}

/* A new revision needs half of all hosts, as a release does. Other plans only pass over those that are silent. */
static const char *find_obstacle(const struct slots *slots, const struct seat *seat)
{
    const struct host *host = &slots->seats->host;
    const struct plan *plan = seat->plan;
    const struct restart_request request = restart_request_of(plan);
    const bool is_proving = plan->start.is_new && !plan->start.is_undo && plan_is_under_way(plan);
    if (seat->node.start.is_skipped)
        return seat->node.detail != NULL ? seat->node.detail : "its agent has skipped it";
    if (standing_of(host, NULL) == STANDING_DRAINED)
        return restart_obstacle(host);
    if (is_silent(host) && seat->node.start.lost_ms != 0 && seat->node.start.lost_ms < plan->start.resumed_ms)
        return "it fell silent, and its worker may be down";
    if (seat->node.state != NODE_PENDING)
        return NULL;
    if (restart_obstacle(host) != NULL && !(is_proving && is_silent(host)))
        return restart_obstacle(host);
    if (plan->start.is_new && plan_is_under_way(plan) && !evidence_has_served(slots->seats->row))
        return "no version has served there, so its next worker gets them";

    return settings_hinder_turn(apply_reader(slots->apply), &request, host, slots->apply->arena);
}

static bool was_passed_by_person(const struct seat *seat)
{
    return seat->node.state == NODE_FAILED && seat->node.failed_ms < seat->plan->start.resumed_ms;
}

static bool was_too_sick(const struct seat *seat)
{
    const struct node_budget *own = &seat->node.budget;
    return seat->node.state == NODE_FAILED &&
           (own->failed_while_sick || own->passed_over_ms > seat->plan->retried_ms);
}

static bool is_excused(const struct seat *seat)
{
    return plan_kind(seat->plan)->way_back == BACK_BY_RETURN && seat->plan->retried_ms != 0 &&
           was_too_sick(seat);
}

/* A host belongs to the stage in which it got its turn. */
static void find_stage(const struct slots *slots, struct seat *seat)
{
    struct plan *plan = seat->plan;
    struct plan_node *node = &seat->node;
    const char *obstacle = find_obstacle(slots, seat);
    uint64_t stage = node->stage != PLAN_STAGE_NONE ? node->stage : plan->current;
    if (obstacle != NULL || was_passed_by_person(seat) || guard_has_passed_over(seat) ||
        (plan->phase == PLAN_COMPLETED && is_excused(seat)))
        stage = PLAN_STAGE_NONE;
    else if (node->state == NODE_PENDING && !node->called)
        stage = plan->stage_count - 1;
    if (node->state == NODE_PENDING && (obstacle != NULL || node->stage == PLAN_STAGE_NONE)) {
        seat->changed |= !text_same(node->detail, obstacle);
        node->detail = obstacle;
    }
    if (stage == node->stage)
        return;
    plan_node_restage(slots->apply, plan, node, stage);
    seat->changed = true;
}

/* A host that has the revision already could prove nothing. @return whether the plan has the host */
static bool take_seat(const struct slots *slots, struct seat *seat)
{
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    if (!is_in_scope(slots, plan)) {
        if (plan->start.is_new && plan_is_under_way(plan)) /* it may hold a revision that this plan drops */
            settings_note_exposure(slots->apply, &seats->host, plan->artifact.name);
        return false;
    }
    if (!seat->there && !seat_has_arrived(seats, seat) &&
        (plan_is_under_way(plan) || plan_kind(plan)->serves_late_hosts)) {
        const struct candidate who = candidate_host(plan, &seats->host);
        seat->there = seat->changed = plan_node_meet(slots->apply, plan, &who, &seat->node);
    }
    plan->start.has_users |= seat->there && evidence_has_served(seats->row);
    return seat->there;
}

/* --- orders that end early --- */

static bool gives_turns(const struct plan *plan)
{
    return plan_is_offering(plan) && !plan->start.is_retired;
}

static bool may_keep_order(const struct slots *slots, const struct seat *seat)
{
    return is_in_scope(slots, seat->plan) && standing_of(&slots->seats->host, NULL) != STANDING_DRAINED &&
           (gives_turns(seat->plan) ||
            (slots->seats->row->start.is_urgent && seat->node.state == NODE_FAILED));
}

void starts_recall(struct slots *slots)
{
    const struct seats *seats = slots->seats;
    struct seat *seat = NULL;
    if (seats->row == NULL || seats->row->restart_id == NULL || seats->row->start.id == NULL)
        return;
    for (struct seat *each = seats->all + seats->count; each < seats->all + seats->total; each++)
        seat = each->there && has_order(seats, each) ? each : seat;
    const enum slot slot = seat != NULL ? seat->node.budget.slot : SLOT_NONE;
    const bool is_wanted = seat != NULL && may_keep_order(slots, seat);
    const struct order order = seat != NULL ? seat_read_order(seats, seat) : (struct order){.plan_id = NULL};
    const bool has_slot = slot != SLOT_NONE && slot < SLOT_PARKED && !seats->row->holds_restart;
    if (has_slot && !order.is_waiting && (is_wanted || order.is_under_way))
        return;
    start_hold_order(slots, is_wanted && order.is_waiting);
    if (seat != NULL && slots->holder == seat)
        slots_recall(slots, ORDER_OF_START);
    if (seat != NULL && seat->node.state == NODE_OFFERED)
        start_move_seat(slots->apply, seat, NODE_PENDING);
}

/* --- the next order --- */

static struct wanted_start find_wish(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct plan_node *node = &seat->node;
    return wanted_revision(&(struct start_picture){
        .is_open = plan_is_under_way(seat->plan),
        .has_arrived = seat_has_arrived(seats, seat),
        .has_failed = node->state == NODE_FAILED,
        .has_way_back = node->start.has_way_back,
        .is_sent_back = guard_sends_back(seat->plan, node->node_id),
        .had_turn = node->state == NODE_ACTIVATED && plan_is_under_way(seat->plan),
        .is_hopeless = start_host_is_hopeless(seats),
        .returns = node->start.returns,
        .failed_ms = node->failed_ms != 0 ? amount_above(seats->row->start.ended_ms, node->failed_ms) : 0,
        .rested_ms = amount_above(slots->apply->time_ms, seats->row->start.ended_ms)});
}

/* One order at a time, and a version goes first. An urgent order doesn't wait behind one that is held for a window. */
static bool is_free(const struct slots *slots, const struct seat *seat, bool is_urgent)
{
    const struct host_artifact *row = slots->seats->row;
    const enum slot slot = slots->holder != NULL ? slots->holder->node.budget.slot : SLOT_NONE;
    const bool passes_held =
        row->holds_restart && is_urgent && !(has_order(slots->seats, seat) && row->start.is_urgent);
    return (row->restart_id == NULL || passes_held) && !host_row_has_offer(row) && slots->admitted == NULL &&
           !host_activity_is_switch(host_last_status(row).activity) && slot != SLOT_SWITCHING &&
           slot != SLOT_RECALLED && !is_silent(&slots->seats->host) && !slots_is_away(slots) &&
           slots->seats->host.followed == NULL;
}

static const char *find_way_back(const struct seat *seat)
{
    return seat->node.start.way_back != NULL ? seat->node.start.way_back : seat->plan->start.way_back;
}

/* After the last host that only fails its requests, a round finds those that are down (guard_hurries_host()). */
static void set_mark(struct seat *seat, enum start_mark mark)
{
    struct plan *plan = seat->plan;
    const bool was_failing = seat->node.start.mark == START_MARK_FAILING;
    plan_node_mark(plan, &seat->node, mark);
    plan->revision += was_failing && plan->start.is_cure && plan->start.marks[START_MARK_FAILING] == 0;
}

/* A host that gets its environment's first settings may still have production's. */
static void note_first_turn(const struct slots *slots, struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct plan_start *start = &seat->plan->start;
    struct node_start *own = &seat->node.start;
    struct settings_scope shared;
    const char *held = seats->row->told.revision;
    const bool keeps_held = start->is_new && held != NULL &&
                            (text_same(held, start->replaced) ||
                             settings_find_shared(apply_reader(slots->apply), &seats->host, slots->artifact,
                                                  held, slots->apply->arena, &shared));
    own->failing = standing_failing(&seats->host, seats->row);
    own->way_back = keeps_held ? held : NULL;
    own->has_way_back = keeps_held || (start->way_back != NULL &&
                                       (revisions_are_same(held, start->way_back) ||
                                        (start->is_new && revisions_share_scope(held, start->revision))));
}

static bool is_frozen(const struct slots *slots, struct plan *plan)
{
    const struct restart_request request = restart_request_of(plan);
    const char *freeze =
        plan->phase == PLAN_ACTIVE
            ? settings_find_freeze(apply_reader(slots->apply), &request, plan->created_ms, plan->arena)
            : NULL;
    if (freeze != NULL)
        start_plan_pause(
            slots->apply, plan, STOP_PAUSED,
            arena_printf(plan->arena, "kill switch %s freezes it; resume it once that is off", freeze));
    return freeze != NULL;
}

static bool is_admitted(struct slots *slots, struct seat *seat)
{
    struct plan *plan = seat->plan;
    if (plan->phase != PLAN_COMPLETED)
        return guard_call_host(slots, seat) && !is_frozen(slots, plan);
    const bool has_waited = seat->node.start.mark == START_MARK_WAITS;
    return (plan_kind(plan)->serves_late_hosts || has_waited) &&
           slots_admit(slots, seat, plan_has_place(plan, seat->node.stage));
}

static void give_turn(struct slots *slots, struct seat *seat)
{
    struct plan *plan = seat->plan;
    if (seat->node.state == NODE_ACTIVATED) { /* it has lost what the plan had brought */
        start_move_seat(slots->apply, seat, NODE_PENDING);
        seat->node.ran = false;
    }
    if (seat->node.stage == PLAN_STAGE_NONE || !gives_turns(plan) ||
        !is_free(slots, seat, plan->start.is_undo)) {
        seat->changed |= seat->node.called;
        plan_node_set_called(plan, &seat->node, false);
        return;
    }
    if (!is_admitted(slots, seat))
        return;
    const bool hurries = seat->node.stage > 0 && guard_hurries_host(slots, seat);
    note_first_turn(slots, seat);
    start_move_seat(slots->apply, seat, NODE_OFFERED);
    start_send_order(slots, seat, plan->start.revision);
    if (hurries || plan->phase == PLAN_COMPLETED)
        set_mark(seat, START_MARK_REPAIRED);
}

/* Such a host has its place in the plan already, so it waits in no list. */
static void send_without_turn(struct slots *slots, struct seat *seat, enum start_move move)
{
    struct plan *plan = seat->plan;
    if (is_free(slots, seat, true) && slots_admit(slots, seat, true)) {
        seat->node.start.returns += move == START_BACK && seat->node.state == NODE_FAILED;
        start_send_order(slots, seat, move == START_BACK ? find_way_back(seat) : plan->start.revision);
    }
    seat->refusal = (struct refusal){.is_refused = false};
}

/* It is up again without the revision. Its next try counts, so it gets only one. */
static bool is_up_again(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct host_artifact *row = seats->row;
    return plan_kind(seat->plan)->way_back == BACK_BY_RETURN && row->restart_id == NULL &&
           !seat_has_arrived(seats, seat) && standing_last(&seats->host, row) == STANDING_UP &&
           !standing_keeps_crashing(row, slots->apply->time_ms);
}

/* A host that was too sick to tell gets another try: once the first host shows that the change is sound, and once it is up again. */
static void retry_sick_host(const struct slots *slots, struct seat *seat)
{
    struct plan_node *node = &seat->node;
    if (!was_too_sick(seat) || was_passed_by_person(seat) ||
        (node->failed_ms >= seat->plan->retried_ms && !is_up_again(slots, seat)))
        return;
    node->budget.passed_over_ms = 0;
    start_move_seat(slots->apply, seat, NODE_PENDING);
}

void starts_give_order(struct slots *slots)
{
    struct seats *seats = slots->seats;
    struct seat *const first = seats->all + seats->count, *const end = seats->all + seats->total;
    if (first < end)
        start_refresh_row(slots);
    starts_recall(slots); /* an offer may have taken its slot */
    for (struct seat *seat = first; seat < end; seat++) {
        seat->is_member = take_seat(slots, seat);
        if (!seat->is_member)
            continue;
        retry_sick_host(slots, seat);
        find_stage(slots, seat);
        start_judge_host(slots, seat);
        guard_pass_over_host(slots, seat);
        find_stage(slots, seat);
    }
    for (struct seat *seat = first; seat < end; seat++) {
        if (!seat->is_member || (has_order(seats, seat) && !seats->row->holds_restart) ||
            standing_of(&seats->host, NULL) == STANDING_DRAINED)
            continue;
        const enum start_move move = find_wish(slots, seat).move;
        if (move == START_IN_TURN)
            give_turn(slots, seat);
        else if (move == START_BACK && !seat->node.start.has_way_back)
            seat->plan->guard.score.detail.signs.cross_check = CROSS_ABANDONED;
        else if (move != START_STAY && (seat->node.stage != PLAN_STAGE_NONE || seat->node.start.returns == 0))
            send_without_turn(slots, seat, move);
    }
}

/* --- its seats --- */

/* The host is there, but can't take its turn yet. One that has been called is only a moment from it. */
static bool is_put_off(const struct slots *slots, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    if (seat->node.start.mark == START_MARK_WAITS && plan->phase == PLAN_COMPLETED)
        return true;
    return !seat->node.called && !is_free(slots, seat, plan->start.is_undo) && !slots_is_away(slots) &&
           (plan_is_under_way(plan) || plan_kind(plan)->serves_late_hosts);
}

static bool awaits_late_rate(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    return seat->node.start.mark == START_MARK_REPAIRED && seat->plan->phase == PLAN_COMPLETED &&
           (evidence_is_unrated(seats->row, slots->apply->time_ms) ||
            standing_failing(&seats->host, seats->row) > seat->node.start.failing);
}

static enum start_mark find_mark(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct host_artifact *row = seats->row;
    const struct plan_node *node = &seat->node;
    const uint64_t now_ms = slots->apply->time_ms;
    const bool is_on_trial = node->state == NODE_OFFERED || node->unproven;
    if (node->stage == PLAN_STAGE_NONE)
        return is_excused(seat) ? START_MARK_EXCUSED : START_MARK_NONE;
    if (is_silent(&seats->host))
        return is_on_trial ? START_MARK_LOST : START_MARK_NONE;
    if (node->state == NODE_PENDING)
        return is_put_off(slots, seat)                 ? START_MARK_WAITS
               : start_host_only_fails_requests(seats) ? START_MARK_FAILING
                                                       : START_MARK_NONE;
    if (start_host_is_doubtful(seats, seat) &&
        (!seat->plan->start.is_undo || start_host_keeps_failing(seats, now_ms)))
        return START_MARK_DOUBTFUL;
    if (node->state == NODE_ACTIVATED && seat->plan->phase == PLAN_COMPLETED)
        return awaits_late_rate(slots, seat) ? START_MARK_REPAIRED : START_MARK_NONE;
    if (node->state != NODE_FAILED)
        return node->start.mark == START_MARK_REPAIRED && is_on_trial &&
                       (node->state == NODE_OFFERED || !evidence_has_good_rate(row, now_ms))
                   ? START_MARK_REPAIRED
                   : START_MARK_NONE;
    if (plan_kind(seat->plan)->way_back != BACK_BY_RETURN || !plan_is_under_way(seat->plan))
        return START_MARK_NONE;
    const bool is_first_return =
        node->start.returns <= 1 && text_same(row->start.revision, find_way_back(seat));
    const bool is_settling = !start_host_is_hopeless(seats) && !seat_has_arrived(seats, seat) &&
                             (evidence_is_unrated(row, now_ms) || standing_is_shaky(row, now_ms));
    const bool returns_by_itself =
                   node->start.returns == 0 && !has_order(seats, seat) && evidence_is_switching(row),
               is_too_early = start_host_is_hopeless(seats) &&
                              (returns_by_itself || now_ms < node->failed_ms + RETURN_START_MS);
    return (has_order(seats, seat) && is_first_return) || is_settling || is_too_early ? START_MARK_RETURNING
                                                                                      : START_MARK_NONE;
}

static void follow_proof(const struct slots *slots, struct seat *seat)
{
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    struct plan_node *node = &seat->node;
    const uint64_t now_ms = slots->apply->time_ms;
    const bool runs = node->state == NODE_ACTIVATED && node->stage != PLAN_STAGE_NONE &&
                      seat_has_arrived(seats, seat) && !has_order(seats, seat);
    seat->changed |= node->exposed != runs;
    plan_node_expose(slots->apply, plan, node, runs);
    if (node->state == NODE_ACTIVATED && (plan_is_under_way(plan) || seats_have_no_later_order(seats, seat)))
        seat->changed |= plan_proof_weigh(slots->apply, plan, node,
                                          runs && !start_host_is_doubtful(seats, seat)
                                              ? &seats->row->evidence
                                              : &(struct evidence){.healthy_ms = 0});
    if (node->stage != PLAN_STAGE_NONE && plan->phase == PLAN_COMPLETED)
        seat->changed |= plan_proof_set_timer(
            slots->apply, plan, node,
            find_mark(slots, seat) == START_MARK_REPAIRED && runs ? now_ms + LATE_LOOK_MS : 0);
    if (node->stage == PLAN_STAGE_NONE || node->state == NODE_PENDING || runs || !plan_is_under_way(plan))
        return;
    const struct wanted_start wish = find_wish(slots, seat);
    const bool is_undecided = find_mark(slots, seat) == START_MARK_RETURNING || wish.move != START_STAY;
    const uint64_t later_ms = has_order(seats, seat) || is_silent(&seats->host) ? 0
                              : is_undecided                                    ? RETURN_LOOK_MS
                                                                                : wish.later_ms;
    seat->changed |= plan_proof_set_timer(slots->apply, plan, node, later_ms != 0 ? now_ms + later_ms : 0);
}

/* If the first host has got another version since, that may be what has cured it. */
static void follow_cure(const struct slots *slots, const struct seat *seat)
{
    const struct host_artifact *row = slots->seats->row;
    struct plan *plan = seat->plan;
    if (!text_same(plan->guard.canary, seat->node.node_id) || !plan_is_under_way(plan))
        return;
    const bool is_cure = seat->node.exposed && evidence_has_good_rate(row, slots->apply->time_ms) &&
                         row->offered_ms <= row->start.given_ms;
    if (is_cure && !plan->start.is_cure) { /* a round finds the hosts that may hurry */
        plan->retried_ms = plan->retried_ms == 0 ? plan_moment(slots->apply) : plan->retried_ms;
        plan->revision++;
    }
    plan->start.is_cure = is_cure;
}

static void place_seat(struct slots *slots, struct seat *seat)
{
    struct apply *apply = slots->apply;
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    struct plan_node *node = &seat->node;
    find_stage(slots, seat);
    follow_proof(slots, seat);
    const enum start_mark mark = find_mark(slots, seat);
    const bool is_waiting = node->state == NODE_PENDING && node->stage != PLAN_STAGE_NONE;
    const bool queued = is_waiting && plan_is_under_way(plan) && !node->called && mark != START_MARK_WAITS &&
                        guard_host_is_available(apply, seats, seat) &&
                        is_free(slots, seat, plan->start.is_undo);
    const char *detail = !is_waiting                    ? node->detail
                         : is_silent(&seats->host)      ? "it is silent"
                         : seats->host.followed != NULL ? "it is ahead of the cluster since a recovery"
                                                        : host_waits(seats->row);
    seat->changed |= node->start.mark != mark || node->queued != queued || !text_same(node->detail, detail);
    if (mark == START_MARK_LOST && node->start.mark != START_MARK_LOST)
        node->start.lost_ms = host_moment(apply);
    node->detail = detail;
    set_mark(seat, mark);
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

/* @param keeps_slot  so that a host which the plan has stopped counts until it serves again */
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
