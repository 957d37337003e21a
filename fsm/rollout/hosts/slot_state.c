/* Follows a host's slot through its switch, and a rollback's canary with it. */
#include "base/amount.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/lease.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/hosts/watch.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/turns/standing.h"

#define RECALL_MS 60000u /* for an answer after a withdrawn offer: the agent may have to change nodes */
#define WARY_MS   60000u /* in which a short outage ends */
#define QUICK_LOOK_HOSTS_MAX 1000u /* each look takes a round through all hosts */

/* --- the host --- */

static struct order read_order(const struct slots *self)
{
    return seat_read_order(self->seats, self->holder);
}

static bool is_switching(const struct slots *self)
{
    return read_order(self).is_under_way;
}

/* While a plan has the turn, the lease is that plan's, even if another order is waiting. */
static bool has_begun_turn(const struct slots *self, enum slot slot)
{
    const struct host_artifact *row = self->seats->row;
    return is_switching(self) ||
           ((slot == SLOT_SWITCHING || slot == SLOT_RECALLED) && row != NULL && row->lease == LEASE_HELD);
}

struct neighbour_search {
    const char *name;
    bool is_down; /* on every peer so far that has it, and there was one */
};

static bool check_neighbour(void *context, const struct host *host, const struct host_artifact *row)
{
    struct neighbour_search *search = context;
    const struct host_artifact *neighbour = host_artifact(host, search->name);
    (void)row;
    if (neighbour == NULL)
        return true;
    search->is_down = host->silent_ms == 0 && standing_is_down(host, neighbour);
    return search->is_down;
}

/* A worker that is down on all the other hosts too has nothing to lose from their turns.
 * On a silent host, it may still serve. */
static bool is_down_everywhere(const struct slots *self, const char *name)
{
    const struct peers peers = {.reader = apply_reader(self->apply),
                                .host_id = self->seats->host.host_id,
                                .plan = (self->holder != NULL ? self->holder : self->seats->all)->plan};
    struct neighbour_search search = {.name = name};
    peers_visit(&peers, check_neighbour, &search);
    return search.is_down;
}

static bool has_harmed_neighbour(const struct slots *self)
{
    const struct host_artifact *row = self->seats->row;
    return row != NULL && row->harmed != NULL && !is_down_everywhere(self, row->harmed);
}

const char *slots_find_harmed_neighbour(const struct slots *self)
{
    return has_harmed_neighbour(self) && !lease_awaits_switch(&self->seats->host, self->seats->row)
               ? self->seats->row->harmed
               : NULL;
}

/* It fails more of its requests than before a rollback's turn, and more than a host that hasn't switched. */
static bool fails_since_rollback(const struct slots *self)
{
    const struct seats *seats = self->seats;
    const uint64_t failing_ms = standing_failing_ms(&seats->host, seats->row);
    const enum failing failing = standing_failing(&seats->host, seats->row);
    for (const struct seat *seat = seats->all; failing_ms != 0 && seat < seats->all + seats->count; seat++) {
        struct plan *plan = seat->plan;
        const struct peers peers = {
            .reader = apply_reader(self->apply), .host_id = seats->host.host_id, .plan = plan};
        if (!seat->there || !seat->node.budget.was_up || failing <= seat->node.budget.failing ||
            plan->revert.state != REVERT_RUNNING || plan->budget.despite_down_ms > failing_ms ||
            seats->row->action != HOST_REVERT || version_same(seats->is.on, plan->artifact.version) ||
            !peers_find_rates(&peers, plan->artifact.version, failing).any_does_better)
            continue;
        plan->budget.look_ms = plan_earlier(
            plan->budget.look_ms, self->apply->time_ms + BUDGET_ANSWER_MS); /* they may fail too by then */
        return true;
    }
    return false;
}

static bool is_down(const struct slots *self)
{
    return standing_is_down(&self->seats->host, self->seats->row) ||
           standing_is_shaky(self->seats->row, self->apply->time_ms) || has_harmed_neighbour(self) ||
           fails_since_rollback(self);
}

static bool is_overdue(const struct slots *self, uint64_t patience_ms)
{
    return evidence_is_overdue(&self->seats->host, self->seats->row, self->apply->time_ms, patience_ms);
}

/* A release asks a host before it gives it a turn, but only until it has completed. An ordinary plan never does. */
static bool gives_turn_unasked(const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    const bool is_late =
        seat->there && (seat->node.state == NODE_PENDING || seat->node.state == NODE_OFFERED);
    return plan->phase == PLAN_COMPLETED ? plan->level >= LEVEL_8 && plan_is_guarded(plan) && is_late
                                         : plan->budget.has_default && !plan_phase_terminal(plan->phase);
}

static bool is_silent_unasked(const struct seats *seats)
{
    for (size_t i = 0; seats->host.is_overdue && i < seats->count; i++)
        if (gives_turn_unasked(&seats->all[i]))
            return true;
    return false;
}

bool slots_is_away(const struct slots *self)
{
    return is_overdue(self, BUDGET_ANSWER_MS) || is_silent_unasked(self->seats);
}

void slots_ask_host(const struct slots *self)
{
    evidence_ask(self->apply, self->seats->host.host_id, self->artifact);
    self->seats->row->evidence.asked = self->apply->index;
    self->seats->row->evidence.asked_ms = self->apply->time_ms;
}

/* It may be the plan's own rollback, or one that has just begun and lists no waiting hosts yet. */
static bool delays_rollback(const struct plan *plan)
{
    const struct budget_pool *pool = plan->pool;
    for (const struct plan *other = pool->plans; other < pool->plans + pool->count; other++)
        if (plan_is_withdrawn(other) && (plan_exposed(other) > 0 || budget_has_waiting(other)) &&
            budget_is_shared(plan, other))
            return true;
    return false;
}

/* A host is asked halfway through the wave timeout, so that a slow download isn't taken for absence. A rollback needn't wait so
 * long for one that can't have begun, or was down anyway. */
static uint64_t find_patience_ms(const struct slots *self)
{
    const struct seat *seat = self->holder;
    const uint64_t half_ms = plan_wave_ms(seat->plan) / 2;
    const bool was_down =
        seat->node.budget.was_down && seat->node.budget.had_no_stake && lease_is_known_to(&self->seats->host);
    if ((plan_is_withdrawn(seat->plan) || (!was_down && delays_rollback(seat->plan))) &&
        budget_is_limited(seat->plan, seat->node.stage) && seat->plan->node_count <= QUICK_LOOK_HOSTS_MAX &&
        (lease_holds_back(&self->seats->host, self->seats->row) || was_down))
        return plan_earlier(half_ms, BUDGET_ANSWER_MS);
    return seat->node.budget.slot == SLOT_RECALLED && half_ms > RECALL_MS ? RECALL_MS : half_ms;
}

/* A host that has begun its turn may be out, so the short silence that views show doesn't end that turn. */
static bool is_unreachable(const struct slots *self)
{
    const struct seat *seat = self->holder;
    return is_overdue(self, find_patience_ms(self)) ||
           (is_silent_unasked(self->seats) && !has_begun_turn(self, seat->node.budget.slot)) ||
           (!self->seats->host.answers && read_order(self).is_open &&
            self->apply->time_ms >= seat->node.updated_ms + plan_wave_ms(seat->plan));
}

static bool is_preparing(const struct slots *self)
{
    return read_order(self).is_open && !is_switching(self) && self->seats->row->lease != LEASE_ASKING;
}

/* A download or a check can take minutes, in which other hosts would keep a bad version. A serving host is safe without its slot,
 * because its lease depends on the room at that time. An agent that is refused then starts over, so a rollback's own host gives way
 * only once: two slow ones would take the slot from each other forever. */
static bool gives_way(const struct slots *self)
{
    const struct seats *seats = self->seats;
    const struct seat *seat = self->holder;
    return is_preparing(self) && !is_down(self) && lease_holds_back(&seats->host, seats->row) &&
           budget_is_limited(seat->plan, seat->node.stage) &&
           (seat->node.budget.slot == SLOT_PREPARING ||
            (self->apply->time_ms >= seat->node.updated_ms + BUDGET_ANSWER_MS &&
             !seat->node.budget.has_given_way && delays_rollback(seat->plan)));
}

/* An operator or a deadline has let a plan continue past the host. */
static bool is_excused(const struct slots *self)
{
    const struct seats *seats = self->seats;
    const struct seat *holder = self->holder;
    const struct node_budget *own = &holder->node.budget;
    const struct evidence *evidence = &seats->row->evidence;
    uint64_t since_ms = own->since_ms != 0       ? own->since_ms
                        : own->slot != SLOT_NONE ? read_order(self).given_ms
                        : evidence->asked != 0   ? evidence->asked_ms
                                                 : UINT64_MAX;
    if (own->slot == SLOT_SWITCHING && !slots_is_away(self)) {
        if (!is_preparing(self))
            return false;
        if (is_down(self) && seats->row->since_ms > since_ms) /* it may have been switching until then */
            since_ms = seats->row->since_ms;
    }
    for (const struct seat *seat = seats->all; seat < seats->all + seats->total; seat++)
        if (seat->plan->budget.excused_ms > since_ms && budget_is_shared(seat->plan, holder->plan))
            return true;
    return seat_is_late(holder) && !is_switching(self) && !is_down(self);
}

/* --- the canary of a rollback --- */

static void set_canary(struct plan *plan, const char *host_id, uint64_t until_ms)
{
    plan->budget.canary = host_id == NULL ? NULL : arena_printf(plan->arena, "%s", host_id);
    plan->budget.canary_ms = until_ms;
}

static uint64_t find_watch_end_ms(const struct slots *self, const struct plan *plan, uint64_t arrived_ms)
{
    return amount_max(arrived_ms + watch_length_ms(self->apply, plan, self->seats->host.host_id),
                      evidence_unrated_until_ms(&self->seats->row->evidence));
}

static void watch_first_arrival(const struct slots *self)
{
    const struct seats *seats = self->seats;
    for (const struct seat *seat = seats->all; seat < seats->all + seats->count; seat++) {
        struct plan_budget *budget = &seat->plan->budget;
        if (self->apply->level < LEVEL_8 || seats->row == NULL || !watch_has_first_host(seat->plan) ||
            budget->arrived_ms == 0 || budget->canary_ms == 0 || budget->canary == NULL)
            continue;
        if (version_same(budget->canary, seats->host.host_id))
            budget->canary_ms = find_watch_end_ms(self, seat->plan, budget->arrived_ms);
        else if (budget->canary_ms > budget->arrived_ms + BUDGET_ANSWER_MS &&
                 watch_finds_suffering(seat->plan, &seats->host, seats->row))
            plan_settle_ask(self->apply->errands, budget->canary, self->artifact);
    }
}

/* Serving hosts would get such settings with their rollback, so they wait for their proof while they all do well. */
void slots_await_settings(const struct slots *self)
{
    const struct seats *seats = self->seats;
    const char *first_host = NULL;
    for (const struct seat *seat = seats->all + seats->count; seat < seats->all + seats->total; seat++)
        if (seat->there && seat->plan->current == 0 && start_plan_joins_rollback(seat->plan))
            first_host = seat->plan->guard.canary;
    for (const struct seat *seat = seats->all; first_host != NULL && seat < seats->all + seats->count;
         seat++) {
        struct plan *plan = seat->plan;
        if (watch_has_first_host(plan) && plan->budget.arrived_ms != 0 && plan_exposed(plan) > 0 &&
            (plan->budget.canary == NULL || plan->budget.canary_ms != 0) &&
            !watch_finds_suffering(plan, &seats->host, seats->row) &&
            watch_may_be_long(self->apply, plan, seats->host.host_id))
            set_canary(plan, plan->budget.canary != NULL ? plan->budget.canary : first_host,
                       amount_max(plan->budget.canary_ms, self->apply->time_ms + BUDGET_ANSWER_MS));
    }
}

static void note_first_arrival(const struct slots *self, struct plan *plan)
{
    plan->budget.arrived_ms = plan_moment(self->apply);
    plan->budget.failed = NULL;
    set_canary(plan, NULL, 0);
    if (self->seats->row->evidence.has_worker || self->seats->row->told.files)
        set_canary(plan, self->seats->host.host_id, find_watch_end_ms(self, plan, self->apply->time_ms));
    if (plan_sum(plan, NODE_REVERT_FAILED) > 0) /* the round lets them try again */
        plan->revision++;
}

/* A change of settings has taken over the slot of the first host that failed, and has repaired it on its destination. */
static void note_repaired_arrival(const struct slots *self)
{
    const struct seats *seats = self->seats;
    for (const struct seat *seat = seats->all; seat < seats->all + seats->count; seat++)
        if (self->apply->level >= LEVEL_8 && self->holder == NULL && watch_has_first_host(seat->plan) &&
            version_same(seat->plan->budget.failed, seats->host.host_id) &&
            seat->node.state == NODE_REVERTED && seats->row != NULL &&
            evidence_has_good_rate(seats->row, self->apply->time_ms) && !is_down(self))
            note_first_arrival(self, seat->plan);
}

/* A host that serves again on the version that it left does speak against the destination. So do files that lose another reader. */
static bool has_stayed_as_it_was(const struct slots *self, enum slot to)
{
    const struct node_budget *own = &self->holder->node.budget;
    return own->had_no_stake ? to != SLOT_NONE : own->was_down && to == SLOT_EXCUSED;
}

static void follow_canary(const struct slots *self, enum slot from, enum slot to)
{
    struct plan *plan = self->holder->plan;
    struct plan_budget *budget = &plan->budget;
    const struct host_artifact *row = self->seats->row;
    const bool is_canary = version_same(budget->canary, self->seats->host.host_id);
    if (!watch_has_first_host(plan) || (budget->arrived_ms != 0 && !is_canary))
        return;
    if (is_canary && to == SLOT_SWITCHING && is_switching(self))
        budget->canary_ms = 0;
    if (from == to || to == SLOT_SWITCHING)
        return;
    if (is_canary)
        set_canary(plan, NULL, 0);
    if (row == NULL || row->action != HOST_REVERT || !self->holder->node.ran)
        return;
    const enum host_end end = host_end_of(row, &row->told);
    if (to == SLOT_NONE && end == HOST_DONE) {
        note_first_arrival(self, plan);
    } else if ((from == SLOT_SWITCHING || is_canary) && (end != HOST_UNDECIDED || to == SLOT_LOST)) {
        const bool was_down = has_stayed_as_it_was(self, to) ||
                              (budget->failed == NULL && starts_find_odd_settings(self->seats) != NULL);
        if (was_down)
            budget->sick_tries = budget->failed == NULL ? 1 : budget->sick_tries + 1;
        budget->can_rescue |= budget->may_rescue && lease_is_known_to(&self->seats->host);
        budget->wary_ms = was_down && budget->may_rescue ? self->apply->time_ms + WARY_MS : 0;
        if (was_down && budget->failed != NULL)
            return;
        budget->failed_was_down = was_down;
        budget->arrived_ms = 0;
        budget->failed = arena_printf(plan->arena, "%s", self->seats->host.host_id);
        budget->has_given_up = end == HOST_GAVE_UP;
    }
}

/* --- from slot to slot --- */

static void move_slot(struct slots *self, enum slot to)
{
    struct seat *seat = self->holder;
    if (seat->node.budget.slot != to) {
        seat->node.budget.has_given_way |=
            to == SLOT_PREPARING && plan_is_withdrawn(seat->plan) && self->apply->level >= LEVEL_8;
        slot_set(self->apply, seat->plan, &seat->node, to);
        plan_node_set_parked(seat->plan, &seat->node, to == SLOT_PARKED && seat->node.state == NODE_OFFERED);
        seat->changed = true;
    }
    self->holder = to == SLOT_NONE ? NULL : seat;
}

/* No later operation could take a silent host first, so it would lock all of them out. */
static enum slot find_silent_slot(const struct seat *seat)
{
    const struct node_budget *own = &seat->node.budget;
    const bool is_inherited = own->since_ms != 0 && own->since_ms < seat->plan->ended_ms;
    return plan_is_under_way(seat->plan) && !is_inherited && !own->was_down ? SLOT_LOST : SLOT_EXCUSED;
}

/* For a host that has gone silent, and whose offer is withdrawn. A plan that was only paused will continue. */
static enum slot find_slot_after_recall(const struct slots *self, bool has_begun)
{
    if (!has_begun)
        return SLOT_NONE;
    return plan_phase_terminal(self->holder->plan->phase) ? SLOT_EXCUSED : find_silent_slot(self->holder);
}

/* It was crashing before its turn, and would keep a repair from hosts that fail nearly all their requests. */
static bool blocks_hopeless_peers(const struct slots *self)
{
    const struct seat *seat = self->holder;
    const struct peers peers = {
        .reader = apply_reader(self->apply), .host_id = self->seats->host.host_id, .plan = seat->plan};
    if (!plan_orders_starts(seat->plan) || !seat->node.budget.was_crashing)
        return false;
    const struct peer_rates rates = peers_find_rates(&peers, NULL, FAILS_NEARLY_ALL);
    return rates.any_is_up && !rates.any_does_better;
}

static enum slot find_final_slot(const struct slots *self)
{
    if (!is_down(self))
        return SLOT_NONE;
    return (self->holder->node.budget.was_down || blocks_hopeless_peers(self)) && !has_harmed_neighbour(self)
               ? SLOT_EXCUSED
               : SLOT_DOWN;
}

/* The version that the host had has failed its trial while the offer waited. */
static bool returns_from_other_version(const struct host_artifact *row)
{
    const struct host_facts *facts = &row->told.facts;
    return host_row_has_offer(row) && row->action == HOST_ACTIVATE && facts->activity == ACTIVITY_RETURNING &&
           !version_same(facts->next, row->version);
}

static enum slot follow_waiting_host(const struct slots *self, enum slot slot)
{
    const struct seats *seats = self->seats;
    const struct host_artifact *row = seats->row;
    if (seats->host.silent_ms != 0)
        return SLOT_AWAY;
    if (slot == SLOT_AWAY && read_order(self).is_open && (row->evidence.asked != 0 || !seats->host.answers))
        return SLOT_AWAY;
    if (is_switching(self) && !returns_from_other_version(row) &&
        (!row->holds_offer || host_has_facts(&row->told)))
        return SLOT_SWITCHING;
    return read_order(self).is_open ? SLOT_PARKED : find_final_slot(self);
}

/* It was down already, and may take minutes to fail its start. Other repairs don't wait for that once nobody wants the start any more,
 * the host doesn't answer, or the same start has cured another host. */
static bool delays_repairs(const struct slots *self)
{
    const struct plan *plan = self->holder->plan;
    return plan_orders_starts(plan) && self->holder->node.budget.was_down &&
           standing_is_down(&self->seats->host, self->seats->row) &&
           (!plan_is_offering(plan) || slots_is_away(self) ||
            (plan->start.is_cure && self->apply->time_ms >= read_order(self).given_ms + BUDGET_ANSWER_MS));
}

/* An earlier turn has taken the host down. It counts until it is silent, although it can't begin this one. */
static bool is_still_out(const struct slots *self)
{
    const struct node_budget *own = &self->holder->node.budget;
    return self->apply->level >= LEVEL_8 && own->had_no_stake && !own->was_down &&
           standing_of(&self->seats->host, self->seats->row) == STANDING_DOWN;
}

static enum slot find_next_slot(const struct slots *self)
{
    const struct seats *seats = self->seats;
    const struct host_artifact *row = seats->row;
    const enum slot slot = self->holder->node.budget.slot;
    if (row == NULL || seats->is.on == NULL)
        return SLOT_NONE;
    if (slot == SLOT_PARKED || slot == SLOT_AWAY)
        return follow_waiting_host(self, slot);
    const bool has_begun = has_begun_turn(self, slot), has_offer = read_order(self).is_open;
    const bool is_open = has_begun || has_offer || (slot == SLOT_RECALLED && row->evidence.asked != 0);
    if (!is_open && !is_down(self))
        return SLOT_NONE;
    if (has_offer && read_order(self).is_waiting && (!is_down(self) || self->holder->node.budget.was_down))
        return SLOT_PARKED;
    if (slot == SLOT_PREPARING && has_offer && !has_begun && !is_unreachable(self))
        return gives_way(self) ? slot : SLOT_PARKED; /* it must be admitted again, also if it has gone down */
    if (slot == SLOT_EXCUSED || is_excused(self) || delays_repairs(self))
        return SLOT_EXCUSED;
    if (slot == SLOT_DOWN && !has_offer && !is_unreachable(self))
        return SLOT_DOWN; /* its agent's own retries are no progress, and must not hide a stall */
    if (!is_unreachable(self))
        return !is_open || (!has_begun && read_order(self).is_waiting) ? find_final_slot(self)
               : slot == SLOT_RECALLED                                 ? slot
               : gives_way(self)                                       ? SLOT_PREPARING
                                                                       : SLOT_SWITCHING;
    if (slot == SLOT_RECALLED)
        return find_slot_after_recall(self, has_begun);
    if (!has_offer || has_begun)
        return find_silent_slot(self->holder);
    return is_still_out(self) ? SLOT_DOWN : SLOT_AWAY;
}

/* A host that has served since its switch is out again when it fails, until the operation ends. An offer without a slot was made
 * before a conversion. A harmed neighbour counts again once it serves elsewhere. */
static bool must_take_again(const struct slots *self, const struct seat *seat)
{
    const struct order order = seat_read_order(self->seats, seat);
    const struct plan *plan = seat->plan;
    const bool is_its_order = version_same(order.plan_id, plan->plan_id) && !order.is_rollback;
    if (order.is_open)
        return seat->node.state == NODE_REVERT_OFFERED ? order.is_rollback
                                                       : is_its_order && seat->node.state == NODE_OFFERED;
    const bool had_last_turn =
        version_same(order.plan_id, plan->plan_id) ||
        (plan->level >= LEVEL_8 && /* a later order may have been withdrawn */
         (seat->node.exposed || (seat->node.state == NODE_REVERTED && plan->revert.state == REVERT_RUNNING)));
    if (had_last_turn && has_harmed_neighbour(self))
        return true;
    if (is_its_order)
        return order.is_under_way ||
               (!plan_phase_terminal(plan->phase) &&
                (seat->node.state == NODE_ACTIVATED || seat->node.state == NODE_FAILED));
    return plan->revert.state == REVERT_RUNNING &&
           (plan_exposed(plan) > 0 || budget_count_switching(plan) > 0) &&
           seat->node.state == NODE_REVERTED && order.is_rollback && order.given_ms > plan->ended_ms;
}

static struct seat *find_holder(const struct slots *self)
{
    const struct seats *seats = self->seats;
    for (struct seat *seat = seats->all; seat < seats->all + seats->total; seat++)
        if (seat->there && seat->node.budget.slot != SLOT_NONE)
            return seat;
    if (seats->row == NULL || seats->is.on == NULL || seats->is.ran_count == 0 ||
        host_row_is_by_hand(seats->row) || !(is_down(self) || host_row_has_offer(seats->row)))
        return NULL;
    for (struct seat *seat = seats->all; seat < seats->all + seats->total; seat++)
        if (seat->there && must_take_again(self, seat))
            return seat;
    return NULL;
}

static void watch_holder(const struct slots *self)
{
    const struct seat *seat = self->holder;
    const enum slot slot = seat != NULL ? seat->node.budget.slot : SLOT_NONE;
    if (seat == NULL || self->seats->row == NULL || (slot > SLOT_RECALLED && slot != SLOT_PREPARING) ||
        (slot == SLOT_SWITCHING && !budget_is_limited(seat->plan, seat->node.stage)))
        return;
    const struct evidence *evidence = &self->seats->row->evidence;
    const uint64_t patience_ms = find_patience_ms(self), now_ms = self->apply->time_ms;
    uint64_t look_ms = patience_ms + (evidence->asked != 0 || evidence->asked_ms > seat->node.updated_ms
                                          ? evidence->asked_ms
                                          : seat->node.updated_ms);
    if (!self->seats->host.answers)
        look_ms = seat->node.updated_ms + plan_wave_ms(seat->plan);
    else if (evidence->asked == 0 && look_ms <= now_ms)
        slots_ask_host(self);
    seat->plan->budget.look_ms =
        plan_earlier(seat->plan->budget.look_ms, look_ms > now_ms ? look_ms : now_ms + patience_ms);
}

/* No report says that a worker has stopped crashing. */
static void watch_shaky_host(const struct slots *self)
{
    const struct seats *seats = self->seats;
    if (!standing_is_shaky(seats->row, self->apply->time_ms))
        return;
    for (const struct seat *seat = seats->all; seat < seats->all + seats->total; seat++) {
        struct plan_budget *budget = &seat->plan->budget;
        if (self->holder != NULL ? seat != self->holder : seat->plan->one_per == NULL)
            continue;
        budget->look_ms = plan_earlier(budget->look_ms, self->apply->time_ms + BUDGET_ANSWER_MS);
        return;
    }
}

/* A machine that has just died looks healthy for minutes, so one_per trusts only fresh answers. */
static void survey_host(const struct slots *self)
{
    const struct seats *seats = self->seats;
    for (const struct seat *seat = seats->all; seat < seats->all + seats->total; seat++)
        if (seat->plan->budget.is_surveying && seats->row != NULL && seats->is.on != NULL &&
            seats->host.answers && !slots_is_away(self) &&
            seats->row->evidence.asked_ms < seat->plan->budget.surveyed_ms &&
            group_of(&seats->host, seat->plan->one_per) != 0)
            slots_ask_host(self);
}

struct slots slots_begin(struct apply *apply, struct seats *seats, const char *artifact)
{
    struct slots self = {.apply = apply,
                         .seats = seats,
                         .artifact = artifact,
                         .applies = seats->total > 0 && budget_applies(seats->all->plan),
                         .holds_offer = seats->row != NULL && seats->row->holds_offer};
    if (!self.applies)
        return self;
    self.holder = find_holder(&self);
    if (self.holder != NULL) {
        const enum slot next = find_next_slot(&self);
        follow_canary(&self, self.holder->node.budget.slot, next);
        move_slot(&self, next);
        watch_holder(&self);
    }
    note_repaired_arrival(&self);
    watch_first_arrival(&self);
    watch_shaky_host(&self);
    survey_host(&self);
    return self;
}

bool slots_must_reenter(const struct slots *self)
{
    return self->holder != NULL && self->holder->node.budget.slot == SLOT_PARKED &&
           !read_order(self).is_waiting;
}

static void give_up_slot(struct slots *self, enum slot to)
{
    if (version_same(self->holder->plan->budget.canary, self->seats->host.host_id))
        set_canary(self->holder->plan, NULL, 0);
    move_slot(self, to);
}

/* The restart stops counting a host that a plan takes over, so the plan inherits it. */
static bool is_out_for_restart(const struct slots *self, const struct plan *plan)
{
    return budget_restarts_have(&plan->pool->restarts, self->seats->host.host_id, plan->budget.excused_ms);
}

void slots_take(struct slots *self, struct seat *seat)
{
    const struct seats *seats = self->seats;
    const struct node_budget before =
        self->holder != NULL ? self->holder->node.budget : (struct node_budget){0};
    const bool was_out = before.slot != SLOT_NONE && before.slot <= SLOT_LOST;
    const bool is_up = standing_last(&seats->host, seats->row) == STANDING_UP;
    const struct node_budget own = seat->node.budget;
    struct plan *plan = seat->plan;
    if (!self->applies || (!is_up && !was_out && host_row_has_nothing(seats->row)))
        return;
    if (self->holder != NULL && self->holder != seat)
        give_up_slot(self, SLOT_NONE);
    self->holder = seat;
    const bool may_be_out = was_out && before.slot != SLOT_LOST;
    move_slot(self, slots_is_away(self) && !may_be_out ? SLOT_AWAY : SLOT_SWITCHING);
    seat->node.budget.was_down = !is_up && (was_out ? before.was_down : !is_out_for_restart(self, plan));
    seat->node.budget.had_no_stake = standing_last(&seats->host, seats->row) > STANDING_PARTLY_UP;
    seat->node.budget.was_crashing = standing_keeps_crashing(seats->row, self->apply->time_ms);
    /* After its turn, the host's state is the plan's doing, and no excuse unless a person has continued past it. */
    if (plan_orders_starts(plan) && seat->node.state != NODE_OFFERED) {
        seat->node.budget.was_down = own.was_down || (own.slot == SLOT_EXCUSED && seat->node.budget.was_down);
        seat->node.budget.was_crashing = own.was_crashing;
    }
    seat->node.budget.was_up = is_up && plan_is_withdrawn(plan);
    seat->node.budget.failing =
        seat->node.budget.was_up ? standing_failing(&seats->host, seats->row) : FAILS_FEW;
    seat->node.budget.had_requests =
        seat->node.budget.was_up && evidence_find_baseline(&seats->host, seats->row).usage.requests > 0;
    seat->changed = true;
    if (seat->node.budget.slot == SLOT_AWAY || !budget_is_limited(plan, seat->node.stage))
        return;
    if (plan->budget.look_ms == 0 || plan->budget.look_ms > self->apply->time_ms + BUDGET_ANSWER_MS)
        plan->budget.look_ms =
            self->apply->time_ms + (seats->host.answers ? find_patience_ms(self) : plan_wave_ms(plan));
    if (watch_has_first_host(plan))
        plan->revert.offered_ms = self->apply->time_ms;
    if (watch_has_first_host(plan) && is_up && plan->budget.arrived_ms == 0 && plan->budget.canary == NULL)
        set_canary(plan, seats->host.host_id, self->apply->time_ms + BUDGET_ANSWER_MS);
}

void slots_yield(struct slots *self)
{
    self->yielded = self->holder;
    give_up_slot(self, SLOT_PARKED);
}

void slots_recall(struct slots *self, enum order_type order)
{
    const struct seat *seat = self->holder;
    self->holds_offer &= order != ORDER_OF_VERSION;
    if (seat == NULL || plan_kind(seat->plan)->order != order)
        return;
    const enum slot slot = seat->node.budget.slot;
    const bool has_begun = has_begun_turn(self, slot);
    if (slot >= SLOT_PARKED || (slot == SLOT_EXCUSED && !has_begun && !is_down(self)))
        give_up_slot(self, SLOT_NONE);
    if (slot != SLOT_SWITCHING)
        return;
    const bool must_ask = self->seats->host.answers &&
                          (seat->plan->one_per != NULL || budget_limit(seat->plan, seat->node.stage) != 0);
    if (is_overdue(self, RECALL_MS)) {
        give_up_slot(self, find_slot_after_recall(self, has_begun));
        return;
    }
    if (must_ask)
        slots_ask_host(self);
    give_up_slot(self, must_ask || has_begun ? SLOT_RECALLED : find_final_slot(self));
    watch_holder(self);
}
