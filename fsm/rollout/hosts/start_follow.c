/* A host follows the start plans: it is compared with what they want (wanted/wanted_revision.h), and its order and its seats are put
 * right. As with versions, comparing again does no harm. */
#include "base/amount.h"
#include "base/revision.h"
#include "base/semver.h"

#include "fsm/fleet/host_status.h"

#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/wanted_revision.h"

/* --- orders that end early --- */

static bool gives_turns(const struct plan *plan)
{
    return plan_is_offering(plan) && !plan->start.is_retired;
}

static bool may_keep_order(const struct slots *slots, const struct seat *seat)
{
    return start_is_in_scope(slots, seat->plan) &&
           standing_of(&slots->seats->host, slots->seats->row) != STANDING_DRAINED &&
           (gives_turns(seat->plan) ||
            (slots->seats->row->start.is_urgent &&
             (seat->node.state == NODE_FAILED ||
              !text_same(slots->seats->row->start.revision, seat->plan->start.revision))));
}

void starts_recall(struct slots *slots)
{
    const struct seats *seats = slots->seats;
    struct seat *seat = NULL;
    if (seats->row == NULL || seats->row->restart_id == NULL || seats->row->start.id == NULL)
        return;
    for (struct seat *each = seats->all + seats->count; each < seats->all + seats->total; each++)
        seat = each->there && start_has_order(seats, each) ? each : seat;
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

struct wanted_start start_find_wish(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct plan_node *node = &seat->node;
    return wanted_revision(&(struct start_picture){
        .is_open = plan_kind(seat->plan)->way_back == BACK_BY_RETURN && start_plan_watches(seat->plan, node),
        .has_arrived = seat_has_arrived(seats, seat),
        .has_failed = node->state == NODE_FAILED,
        .has_way_back = node->start.has_way_back,
        .is_sent_back = guard_sends_back(seat->plan, node->node_id),
        .had_turn = node->state == NODE_ACTIVATED && plan_is_under_way(seat->plan),
        .is_hopeless = start_host_is_hopeless(seats),
        .returns = node->start.returns,
        .failed_ms = node->failed_ms != 0 ? amount_above(seats->row->start.ended_ms, node->failed_ms) : 0,
        .rested_ms = !seat_has_arrived(seats, seat) && start_host_has_outlived_outage(slots, seat)
                         ? UINT64_MAX
                         : amount_above(slots->apply->time_ms, seats->row->start.ended_ms)});
}

/* Other settings may cure a sick host. A plain restart would only hold its slot. */
static bool gives_way_to_settings(const struct seats *seats, const struct seat *seat)
{
    for (const struct seat *other = seats->all + seats->count;
         plan_kind(seat->plan)->way_back == BACK_NEVER && other < seats->all + seats->total; other++)
        if (other->is_member && other->node.state == NODE_PENDING && other->node.stage != PLAN_STAGE_NONE &&
            plan_kind(other->plan)->way_back == BACK_BY_RETURN && other->plan->start.phase == RESTART_RUNNING)
            return start_host_is_hopeless(seats);
    return false;
}

/* The host's worker hasn't come up with settings that have been replaced since, and its agent would wait
 * for minutes. */
static bool starts_in_vain(const struct slots *slots, const struct seat *seat)
{
    const struct host *host = &slots->seats->host;
    const struct host_artifact *row = slots->seats->row;
    const struct seat *holder = slots->holder;
    return holder != NULL && holder != seat && holder->plan->start.is_retired &&
           start_has_order(slots->seats, holder) && row->start.revision != NULL &&
           plan_kind(seat->plan)->way_back == BACK_BY_RETURN &&
           !revisions_are_same(row->start.revision, seat->plan->start.revision) &&
           host_last_status(row).activity == ACTIVITY_RESTARTING && standing_is_down(host, row) &&
           semver_meets(host->agent_version, ">=0.8.0");
}

/* An order would end the version's trial and take the blame for its errors, while the agent wouldn't even begin. A repair is the
 * likelier cure. */
uint64_t start_find_embargo_ms(const struct seats *seats, const struct plan *plan)
{
    for (const struct seat *seat = seats->all; seat < seats->all + seats->count; seat++)
        if (seat->there && seat->node.unproven && seat->plan->phase == PLAN_ACTIVE &&
            plan_is_guarded(seat->plan) && !plan->start.is_undo && !plan->start.is_repair)
            return seat->node.activated_ms + PLAN_HEALTHY_SECONDS_DEFAULT * 1000;
    return 0;
}

/* One order at a time, and a version goes first. An urgent order doesn't wait behind one that is held for a window.
 * An order would keep the completed revision from a host that is about to start after its maintenance. */
bool start_host_is_free(const struct slots *slots, const struct seat *seat, bool is_urgent)
{
    const struct host_artifact *row = slots->seats->row;
    const enum slot slot = slots->holder != NULL ? slots->holder->node.budget.slot : SLOT_NONE;
    const bool passes_held =
        row->holds_restart && is_urgent && !(start_has_order(slots->seats, seat) && row->start.is_urgent);
    const bool is_idle = (row->restart_id == NULL || passes_held) &&
                         !host_activity_is_switch(host_last_status(row).activity) && slot != SLOT_SWITCHING &&
                         slot != SLOT_RECALLED;
    if (!is_urgent && slots->apply->time_ms < start_find_embargo_ms(slots->seats, seat->plan))
        return false;
    return (is_idle || starts_in_vain(slots, seat)) && !host_row_has_offer(row) && slots->admitted == NULL &&
           !start_host_is_silent(&slots->seats->host) && !slots_is_away(slots) &&
           slots->seats->host.followed == NULL && !gives_way_to_settings(slots->seats, seat) &&
           !maintenance_awaits_start(&slots->seats->host, row);
}

/* An unfinished revision that the plan has replaced is deleted at its end. */
const char *start_find_way_back(const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    const char *own = seat->node.start.way_back;
    return own != NULL && (plan_is_under_way(plan) || !text_same(own, plan->start.replaced))
               ? own
               : plan->start.way_back;
}

static bool is_frozen(const struct slots *slots, struct plan *plan)
{
    const char *freeze = start_plan_find_freeze(apply_reader(slots->apply), plan);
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
    if (seat->node.state == NODE_ACTIVATED) { /* the host has lost what the plan had brought */
        start_move_seat(slots->apply, seat, NODE_PENDING);
        seat->node.ran = false;
    }
    if (seat->node.stage == PLAN_STAGE_NONE || !gives_turns(plan) ||
        !start_host_is_free(slots, seat, plan->start.is_undo)) {
        seat->changed |= seat->node.called;
        plan_node_set_called(plan, &seat->node, false);
        return;
    }
    if (!is_admitted(slots, seat))
        return;
    const bool hurries = seat->node.stage > 0 && guard_hurries_host(slots, seat);
    seat->node.start.failing = standing_failing(&slots->seats->host, slots->seats->row);
    if (seat->node.stage == 0)
        start_note_first_host(slots, seat);
    start_note_way_back(slots, seat);
    start_move_seat(slots->apply, seat, NODE_OFFERED);
    start_send_order(slots, seat, plan->start.revision);
    if (hurries || plan->phase == PLAN_COMPLETED)
        start_set_mark(seat, START_MARK_REPAIRED);
}

/* A host that gets an order without a turn has its place in the plan already, so it waits in no list. */
static void send_without_turn(struct slots *slots, struct seat *seat, enum start_move move)
{
    struct plan *plan = seat->plan;
    if (start_host_is_free(slots, seat, true) && slots_admit(slots, seat, true)) {
        seat->node.start.had_second_try |= move == START_AGAIN && start_host_has_outlived_outage(slots, seat);
        seat->node.start.returns += move == START_BACK && seat->node.state == NODE_FAILED;
        seat->changed = true;
        start_send_order(slots, seat, move == START_BACK ? start_find_way_back(seat) : plan->start.revision);
    }
    seat->refusal = (struct refusal){.is_refused = false};
}

/* The plan that would have given the host the completed revision was replaced by the seat's plan. */
static bool needs_way_back_now(const struct slots *slots, const struct seat *seat)
{
    const struct host_told *told = &slots->seats->row->told;
    const struct plan_start *start = &seat->plan->start;
    return start->is_new && start->phase == RESTART_STOPPED && plan_is_under_way(seat->plan) &&
           ((told->is_behind && revisions_are_same(told->revision, start->way_back)) ||
            start_holds_replaced_failure(slots->seats, seat->plan)) &&
           start_host_is_hopeless(slots->seats);
}

/* A host that is passed over leaves unproven settings. One that only fails as before keeps those that serve elsewhere. */
static bool must_return_once(const struct seats *seats, const struct seat *seat)
{
    return seat->node.start.returns == 0 && !(start_is_excused(seat) && start_host_stays_sick(seat) &&
                                              standing_last(&seats->host, seats->row) == STANDING_UP);
}

/* A return can fail without touching anything, as on a full disk. A host in no stage has no timer, so the plan looks again. */
static bool must_return_again(const struct slots *slots, struct seat *seat, struct wanted_start wish)
{
    const struct seats *seats = slots->seats;
    struct plan_budget *budget = &seat->plan->budget;
    if (seat->node.stage != PLAN_STAGE_NONE || seat->node.state != NODE_FAILED ||
        !seat_has_arrived(seats, seat) || standing_of(&seats->host, seats->row) != STANDING_DOWN ||
        (wish.move == START_STAY && wish.later_ms == 0))
        return false;
    budget->look_ms =
        plan_earlier(budget->look_ms, slots->apply->time_ms + amount_max(wish.later_ms, BUDGET_ANSWER_MS));
    return true;
}

void starts_give_order(struct slots *slots)
{
    struct seats *seats = slots->seats;
    struct seat *const first = seats->all + seats->count, *const end = seats->all + seats->total;
    if (first < end)
        start_refresh_row(slots);
    starts_recall(slots); /* an offer may have taken the order's slot */
    for (struct seat *seat = first; seat < end; seat++) {
        seat->is_member = start_take_seat(slots, seat);
        if (!seat->is_member)
            continue;
        start_retry_sick_host(slots, seat);
        start_find_stage(slots, seat);
        start_judge_host(slots, seat);

        guard_pass_over_host(slots, seat);
        start_find_stage(slots, seat);
    }
    for (struct seat *seat = first; seat < end; seat++) {
        if (!seat->is_member || (start_has_order(seats, seat) && !seats->row->holds_restart) ||
            standing_of(&seats->host, seats->row) == STANDING_DRAINED)
            continue;
        const struct wanted_start wish = start_find_wish(slots, seat);
        const enum start_move move = wish.move;
        const bool returns_again = must_return_again(slots, seat, wish);
        if (move == START_IN_TURN && needs_way_back_now(slots, seat)) {
            start_note_way_back(slots, seat);
            send_without_turn(slots, seat, START_BACK);
        } else if (move == START_IN_TURN)
            give_turn(slots, seat);
        else if (move == START_BACK && !seat->node.start.has_way_back)
            seat->plan->guard.score.detail.signs.cross_check = CROSS_ABANDONED;
        else if (move != START_STAY &&
                 (seat->node.stage != PLAN_STAGE_NONE || must_return_once(seats, seat) || returns_again))
            send_without_turn(slots, seat, move);
    }
}
