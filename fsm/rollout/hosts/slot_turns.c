/* Admits a host to a switch or lets it wait: for a slot, or for its partners under one_per. */
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/rescue.h"

static enum slot find_slot(const struct slots *self)
{
    return self->holder != NULL ? self->holder->node.budget.slot : SLOT_NONE;
}

static bool is_on_its_way(const struct slots *self)
{
    return find_slot(self) == SLOT_SWITCHING || find_slot(self) == SLOT_RECALLED;
}

/* --- admission --- */

static bool has_down_worker(const struct host *host)
{
    for (size_t i = 0; i < host->artifact_count; i++)
        if (evidence_has_active_worker(&host->artifacts[i]) && standing_is_down(host, &host->artifacts[i]))
            return true;
    return false;
}

/* While a rollback's destination serves nowhere, a host gets a minute to start its version after a reboot or an undrain. */
static bool is_starting_again(const struct slots *self, struct plan *plan)
{
    const struct seats *seats = self->seats;
    const uint64_t now_ms = self->apply->time_ms;
    if (plan->budget.doubted_ms == 0 ||
        (!maintenance_awaits_start(&seats->host, seats->row) &&
         standing_is_down_since(&seats->host, seats->row, now_ms - RESCUE_PATIENCE_MS)))
        return false;
    plan->budget.look_ms = plan_earlier(plan->budget.look_ms, now_ms + BUDGET_ANSWER_MS);
    return true;
}

enum claim slots_find_claim(const struct slots *self, const struct seat *seat)
{
    const struct host *host = &self->seats->host;
    if (!self->applies)
        return CLAIM_SERVING;
    if (standing_last(host, self->seats->row) <= STANDING_PARTLY_UP) {
        const bool goes_first = budget_only_spares(seat->plan) &&
                                (has_down_worker(host) || standing_failing_ms(host, self->seats->row) != 0);
        return find_slot(self) == SLOT_DOWN || goes_first ? CLAIM_OUT : CLAIM_SERVING;
    }
    if (is_starting_again(self, seat->plan))
        return CLAIM_SERVING;
    /* A worker that is being restarted is about to serve, and one that can't be probed may do so now. */
    const bool is_dead = plan_is_withdrawn(seat->plan) &&
                         host_last_status(self->seats->row).activity != ACTIVITY_RESTARTING &&
                         !(self->seats->row != NULL && self->seats->row->told.facts.is_unprobed);
    return is_dead || host_row_has_nothing(self->seats->row) ? CLAIM_DEAD : CLAIM_OUT;
}

static bool refuse_host(struct seat *seat, enum claim list, uint64_t group)
{
    seat->refusal = (struct refusal){true, list, group};
    return false;
}

static bool needs_no_slot(const struct slots *self, const struct seat *seat, enum claim claim)
{
    if (seat->plan->budget.is_paused)
        return false;
    if (maintenance_awaits_start(&self->seats->host, self->seats->row) && seat->plan->budget.failed == NULL &&
        !is_starting_again(self, seat->plan))
        return true; /* or it would start a version that it should have left */
    if (is_on_its_way(self))
        return claim != CLAIM_SERVING && standing_last(&self->seats->host, self->seats->row) != STANDING_UP;
    /* It would keep the last host's place in the stage, also after `--despite down`. */
    const bool is_awaited = seat->plan->budget.spared != NULL && !plan_is_withdrawn(seat->plan);
    return find_slot(self) != SLOT_DOWN && slots_is_away(self) && !is_awaited;
}

/* A host that a rollback has stopped only seems to have nothing to lose, and another offer would hide how its try ends. */
static bool is_in_turn_of_rollback(const struct slots *self)
{
    return find_slot(self) == SLOT_SWITCHING && plan_is_withdrawn(self->holder->plan) &&
           !self->holder->node.budget.had_no_stake && self->seats->row->lease == LEASE_HELD;
}

/* The same goes for a host that a restart has just stopped. Until it serves again, it couldn't return from a destination that doesn't
 * start. Meanwhile it holds the place of the rollback's canary, or the wave would ask for it without a pause. */
static bool is_between_workers(const struct slots *self, const struct seat *seat)
{
    struct plan_budget *budget = &seat->plan->budget;
    const char *host_id = self->seats->host.host_id;
    if (!plan_is_withdrawn(seat->plan) || budget->arrived_ms != 0 || self->apply->level < LEVEL_8 ||
        self->seats->row == NULL || self->holder == seat || !budget_is_limited(seat->plan, seat->node.stage))
        return false;
    const uint64_t until_ms = self->seats->row->start.given_ms + BUDGET_ANSWER_MS;
    const bool is_between = find_slot(self) == SLOT_SWITCHING && plan_orders_starts(self->holder->plan) &&
                            !self->holder->node.budget.was_down && self->apply->time_ms < until_ms;
    if (budget->canary == NULL || text_same(budget->canary, host_id)) {
        budget->canary = is_between ? arena_printf(seat->plan->arena, "%s", host_id) : NULL;
        budget->canary_ms = is_between ? until_ms : 0;
    }
    if (is_between)
        budget->look_ms = plan_earlier(budget->look_ms, until_ms);
    return is_between;
}

struct turn slots_judge_turn(const struct slots *self, const struct seat *seat, enum turn_asker asker)
{
    struct plan *plan = seat->plan;
    const struct host *host = &self->seats->host;
    const struct turn_request request = {
        .asker = asker,
        .host = host,
        .row = self->seats->row,
        .peers = {.reader = apply_reader(self->apply), .host_id = host->host_id, .plan = plan},
        .limit = budget_limit(plan, seat->node.stage),
        .grouping = budget_one_per(plan) != NULL ? plan : NULL,
        .despite_down_ms = plan->budget.despite_down_ms,
        /* A removal is meant to stop the last host. */
        .despite[TURN_WITNESS] = !budget_is_limited(plan, seat->node.stage) ||
                                 version_same(plan->artifact.version, HOST_NO_VERSION),
        .node = &seat->node,
        .claim = slots_find_claim(self, seat)};
    return turn_judge(self->apply, &request, self->apply->arena);
}

/* No other host serves, so the plan gives turns only to hosts that are down. */
static bool spare_last_host(const struct slots *self, struct seat *seat)
{
    struct plan_budget *budget = &seat->plan->budget;
    if (budget->spared == NULL) /* a round finds the hosts that are down */
        budget->changed_ms = budget->look_ms = self->apply->time_ms;
    budget->spared = arena_printf(seat->plan->arena, "%s", self->seats->host.host_id);
    return refuse_host(seat, CLAIM_SERVING, 0);
}

bool slots_admit(struct slots *self, struct seat *seat, bool has_place)
{
    const struct plan *plan = seat->plan;
    const struct host *host = &self->seats->host;
    if (!self->applies)
        return has_place;
    if (self->admitted == seat || (self->holder == seat && find_slot(self) == SLOT_SWITCHING))
        return true;
    const enum claim claim = slots_find_claim(self, seat);
    if (!has_place) { /* the stage's queue finds a first installation, unless the budget has stopped it */
        const bool is_ordinary =
            claim == CLAIM_DEAD && budget_room(plan, seat->node.stage, CLAIM_SERVING) > 0;
        return refuse_host(seat, is_ordinary ? CLAIM_SERVING : claim, 0);
    }
    if (!plan_is_withdrawn(plan) && seat->node.state == NODE_PENDING && is_in_turn_of_rollback(self) &&
        budget_is_limited(plan, seat->node.stage) &&
        turn_find_witness(apply_reader(self->apply), plan, host, budget_limit(plan, seat->node.stage),
                          self->apply->arena)
                .verdict == WITNESS_MISSING)
        return spare_last_host(self, seat);
    if (is_between_workers(self, seat))
        return refuse_host(seat, CLAIM_SERVING, 0);
    if (!needs_no_slot(self, seat, claim)) {
        const struct turn turn = slots_judge_turn(self, seat, TURN_PLAN_SLOT);
        if (turn.verdict != TURN_GO)
            return turn.rule == TURN_BUDGET ? refuse_host(seat, claim, 0)
                   : turn.rule == TURN_PARTNERS
                       ? refuse_host(seat, CLAIM_PARTNER, group_of(host, plan->one_per))
                       : spare_last_host(self, seat);
    }
    self->admitted = seat;
    return true;
}

static bool set_silent(struct plan *plan, struct plan_node *node, bool is_silent)
{
    const bool was_silent = node->budget.is_silent;
    plan->budget.silent += (uint64_t)is_silent - was_silent;
    node->budget.is_silent = is_silent;
    return is_silent != was_silent;
}

/* @return whether that is a change */
static bool note_wait(const struct slots *self, struct seat *seat, bool is_refused)
{
    struct node_budget *own = &seat->node.budget;
    const bool awaits_turn =
        is_refused && seat->plan->budget.has_default && !plan_phase_terminal(seat->plan->phase);
    if (own->awaits_turn == awaits_turn)
        return false;
    own->awaits_turn = awaits_turn;
    own->waited_ms = self->apply->time_ms;
    return true;
}

void slots_place(const struct slots *self, struct seat *seat)
{
    struct plan *plan = seat->plan;
    struct plan_node *node = &seat->node;
    if (!self->applies)
        return;
    struct refusal refusal = seat->refusal;
    const bool is_refused = refusal.is_refused,
               is_queued = plan_is_withdrawn(plan) ? node->exposed : node->queued;
    const bool parked = node->state == NODE_OFFERED && (is_refused || node->budget.slot == SLOT_PARKED);
    /* Hosts that are broken for reasons of their own must not fill a release's early stages. */
    const bool keeps_order =
        refusal.list == CLAIM_SERVING ||
        (refusal.list == CLAIM_OUT && find_slot(self) != SLOT_DOWN && plan->pool->restarts.down == 0 &&
         plan->budget.spared == NULL && !budget_has_failed_on_down_host(plan));
    const bool has_no_room =
        plan->start.is_cure && plan_room(plan, plan->current) == 0; /* but for those that hurry */
    if (!is_refused || ((keeps_order || has_no_room) && is_queued && !guard_hurries_host(self, seat)))
        refusal = (struct refusal){.list = CLAIM_NONE};
    else if (refusal.list == CLAIM_PARTNER && !is_queued)
        refusal.list = CLAIM_PARTNER_LATE;
    seat->changed |=
        slot_set_list(self->apply, plan, node, refusal.list, refusal.group) || node->parked != parked;
    plan_node_set_parked(plan, node, parked);
    seat->changed |= note_wait(self, seat, is_refused);
    seat->changed |= set_silent(plan, node,
                                budget_counts_hosts(plan) && node->stage != PLAN_STAGE_NONE &&
                                    self->seats->host.silent_ms != 0);
}

/* --- partners --- */

/* Such as a replaced machine on which the version doesn't start. */
static bool lacks_its_version(const struct seats *seats)
{
    for (size_t i = 0; i < seats->count && seats->is.by_hand_ms == 0 && !seats->is.is_pinned; i++) {
        const struct seat *seat = &seats->all[i];
        if (seat->there && seats->plans[i].has && !wanted_taken_back(&seats->plans[i]) &&
            seat->node.state != NODE_PENDING)
            return !version_same(seat->plan->artifact.version, HOST_NO_VERSION) &&
                   (seat->node.state == NODE_OFFERED || seat->node.state == NODE_FAILED);
    }
    return false;
}

static bool has_version(const struct seats *seats)
{
    return seats->is.on != NULL && !version_same(seats->is.on, HOST_NO_VERSION);
}

static bool is_busy(const struct slots *self)
{
    const struct seats *seats = self->seats;
    if (standing_of(&seats->host, seats->row) == STANDING_DRAINED)
        return has_version(seats);
    if (seats->row == NULL || !has_version(seats))
        return lacks_its_version(seats);
    if (seats->row->restart_id != NULL &&
        budget_restarts_have(&seats->all->plan->pool->restarts, seats->host.host_id, UINT64_MAX))
        return true;
    return is_on_its_way(self) || standing_is_shaky(seats->row, self->apply->time_ms) ||
           standing_is_down(&seats->host, seats->row) ||
           seats->row->told.facts.activity >= ACTIVITY_SWITCHING ||
           (seats->host.answers && seats->row->evidence.asked != 0);
}

/* The first few are enough: one of them will switch, and wake the next when it is done. */
static void wake_group(struct apply *apply, const struct budget_pool *pool, uint64_t group)
{
    for (uint32_t each = 0; group != 0 && each < pool->count + pool->start_count; each++) {
        const struct plan *plan = budget_pool_plan(pool, each);
        if (plan->one_per == NULL || !budget_has_waiting(plan))
            continue;
        const struct slot_hosts waiting =
            slot_find_waiting(apply_reader(apply), plan, CLAIM_PARTNER, group, apply->arena);
        for (uint32_t i = 0; i < waiting.count; i++)
            plan_settle_ask(apply->errands, waiting.ids[i], plan->artifact.name);
    }
}

/* @param slots  NULL: the host was removed */
static void tell_partners(struct apply *apply, const struct budget_pool *pool, const char *host_id,
                          const struct slots *slots)
{
    const char *label = NULL;
    for (uint32_t each = 0; each < pool->count + pool->start_count; each++) {
        const struct plan *plan = budget_pool_plan(pool, each);
        if (plan->one_per == NULL || version_same(plan->one_per, label))
            continue;
        label = plan->one_per;
        const uint64_t group = slots != NULL && is_busy(slots) ? group_of(&slots->seats->host, label) : 0;
        wake_group(apply, pool, group_set_busy(apply, plan->artifact.name, label, host_id, group));
        const bool is_member = slots != NULL && slots->seats->host.answers && has_version(slots->seats);
        group_set_member(apply, plan->artifact.name, label, host_id,
                         is_member ? group_of(&slots->seats->host, label) : 0);
    }
}

/* --- the end --- */

void slots_end(const struct slots *self)
{
    const enum slot slot = find_slot(self);
    struct host host;
    if (!self->applies)
        return;
    slots_await_settings(self);
    const bool holds = (slot == SLOT_PARKED || (slot == SLOT_AWAY && self->seats->host.answers)) &&
                       budget_is_limited(self->holder->plan, self->holder->node.stage);
    const bool gives_way = slot == SLOT_PREPARING;
    if ((holds != self->holds_offer ||
         gives_way != (self->seats->row != NULL && self->seats->row->gives_way)) &&
        host_read(apply_reader(self->apply), self->seats->host.host_id, self->apply->arena, &host)) {
        struct host_artifact *row = host_add_artifact(&host, self->artifact, self->apply->arena);
        row->holds_offer = holds;
        row->gives_way = gives_way;
        host_write(self->apply, &host);
    }
    tell_partners(self->apply, self->seats->all->plan->pool, self->seats->host.host_id, self);
}

/* A canary that still runs enrols again at once. Replacing it would take a second host past a required policy. */
static void await_removed_canary(const struct apply *apply, struct plan *plan)
{
    plan->guard.misses = 0;
    if (!plan->policy.keeps_to_scope || plan_phase_terminal(plan->phase) || plan->current > 0)
        return;
    plan->budget.canary = plan->guard.canary;
    plan->budget.canary_ms = apply->time_ms + BUDGET_ANSWER_MS;
}

void slots_release(struct apply *apply, struct plan *plans, uint32_t count, const char *host_id,
                   struct seats *drained)
{
    struct plan_node node;
    if (count == 0 || !budget_applies(plans))
        return;
    for (struct plan *plan = plans; plan < plans + count; plan++) {
        if (!plan_node_read(apply_reader(apply), plan, host_id, apply->arena, &node))
            continue;
        if (node.budget.slot != SLOT_NONE)
            slot_set(apply, plan, &node, SLOT_NONE);
        (void)slot_set_list(apply, plan, &node, CLAIM_NONE, 0);
        /* An ordinary plan keeps the host in its stage, where it must not raise the limit. */
        (void)set_silent(plan, &node, plan->budget.has_default && node.stage != PLAN_STAGE_NONE);
        plan_node_save(apply, plan, &node);
        plan->budget.canary = version_same(plan->budget.canary, host_id) ? NULL : plan->budget.canary;
        plan->budget.failed = version_same(plan->budget.failed, host_id) ? NULL : plan->budget.failed;
        if (version_same(plan->guard.canary, host_id))
            await_removed_canary(apply, plan);
    }
    tell_partners(apply, plans->pool, host_id,
                  drained != NULL ? &(struct slots){.apply = apply, .seats = drained} : NULL);
}
