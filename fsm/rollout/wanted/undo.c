/* What `undo` takes back of an artifact: the version that most hosts run, with all its plans. Where each host goes then is
 * decided as it will be afterwards (wanted.h, seat.h), as if these plans were taken back already.
 *
 * The plans' counters say how many hosts run a version, however large the fleet is. Where they go is asked host by host,
 * until UNDO_LOOKS_MAX: the answer says when that was only a part of them. */
#include "fsm/rollout/wanted/undo.h"

#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/seat.h"

/* In place of a state: the nodes that run the plan's version, and aren't on their way back. */
#define EXPOSED NODE_STATE_COUNT

#define SAMPLE_LOOKS 512u /* for one plan, within a log entry */

/* --- going through hosts --- */

/* @return false: that's enough */
typedef bool undo_visit(struct undo *self, struct undo_plan *plan, const char *node_id, struct arena *one);

struct undo_walk {
    struct undo *undo;
    struct undo_plan *plan;
    size_t head;
    undo_visit *visit;
};

static bool visit_key(void *context, struct span key, struct span value)
{
    struct undo_walk *walk = context;
    struct undo *self = walk->undo;
    struct arena one;
    (void)value;
    self->is_cut |= self->looks >= UNDO_LOOKS_MAX;
    if (self->is_cut)
        return false;
    self->looks += self->count;
    arena_init(&one, PLAN_LINEUP_BYTES);
    const char *node_id = arena_text(&one, (const char *)key.data + walk->head, key.bytes - walk->head);
    const bool goes_on = walk->visit(self, walk->plan, node_id, &one);
    arena_done(&one);
    return goes_on;
}

static void visit_nodes(struct undo *self, struct undo_plan *plan, const struct store_key *prefix,
                        undo_visit *visit)
{
    struct undo_walk walk = {.undo = self, .plan = plan, .head = prefix->length, .visit = visit};
    reader_scan(self->reader, prefix, false, visit_key, &walk);
}

static void visit_state(struct undo *self, struct undo_plan *plan, uint32_t state, undo_visit *visit)
{
    const char *plan_id = plan->plan->plan_id;
    for (size_t i = 0; i <= plan->plan->stage_count; i++) {
        const uint64_t stage = i < plan->plan->stage_count ? i : PLAN_STAGE_NONE;
        const struct store_key prefix = state == EXPOSED ? plan_exposed_key(plan_id, stage, "")
                                                         : plan_state_key(plan_id, state, stage, "");
        visit_nodes(self, plan, &prefix, visit);
    }
}

/* --- what there is --- */

void undo_read_plans(struct undo *self)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    const uint32_t found =
        plan_started(self->reader, self->artifact, self->arena, PLAN_STARTED_MAX, plan_ids);
    self->plans = arena_new(self->arena, (found + 1) * sizeof *self->plans);
    self->all = arena_new(self->arena, (found + 1) * sizeof *self->all);
    for (uint32_t i = 0; i < found; i++)
        self->count += plan_read(self->reader, plan_ids[i], self->arena, &self->plans[self->count]);
    for (uint32_t i = 0; i < self->count; i++) {
        const struct plan *plan = &self->plans[i];
        const bool ended = plan_is_withdrawn(plan);
        const bool is_canary_away =
            plan_exposed(plan) == 0 && guard_sends_back(plan, plan->guard.canary); /* it will return */
        self->all[i] = (struct undo_plan){
            .plan = plan,
            .version = plan->artifact.version,
            .ended = ended,
            .hosts = ended ? plan_sum(plan, NODE_REVERT_FAILED) : plan_exposed(plan) + is_canary_away,
            .offered = ended ? 0 : plan_sum(plan, NODE_OFFERED) + plan_sum(plan, NODE_FAILED),
        };
    }
}

static bool find_agent(struct undo *self, struct undo_plan *plan, const char *node_id, struct arena *one)
{
    struct host host;
    (void)plan;
    self->has_agents = host_read(self->reader, node_id, one, &host);
    return !self->has_agents;
}

/* Only a repeated rollback moves a host that got the version by hand, or has kept it through a later recovery. */
static bool count_missed(struct undo *self, struct undo_plan *plan, const char *node_id, struct arena *one)
{
    struct seats seats;
    if (!seats_read(self->reader, one, self->artifact, self->plans, self->count, node_id, &seats))
        return true;
    const struct wanted_plan *seen = &seats.plans[plan - self->all];
    if (wanted_decider(seats.plans, seats.count, seats.is.on) != seen)
        return true;
    const bool by_hand = !wanted_adrift(seats.plans, seats.count, &seats.is);
    plan->by_hand |= by_hand;
    plan->hosts += by_hand || (version_same(seats.is.on, seats.is.adopted.version) &&
                               seen->repeated_ms <= seats.is.adopted.since_ms);
    return true;
}

/* A host that a newer plan has since isn't on its way back any more. */
static bool is_returning(const struct undo *self, const struct undo_plan *plan, const struct seats *seats)
{
    const struct wanted wanted = wanted_version(seats->plans, seats->count, &seats->is, false);
    return seats->host.silent_ms == 0 &&
           (wanted.why == WANTED_TAKEN_BACK || wanted.by > &seats->plans[plan - self->all]);
}

static bool find_answering(struct undo *self, struct undo_plan *plan, const char *node_id, struct arena *one)
{
    struct plan_node node;
    struct seats seats;
    plan->goes_on =
        plan_node_read(self->reader, plan->plan, node_id, one, &node) &&
        !plan_node_silent(plan->plan, &node) &&
        (!seats_read(self->reader, one, self->artifact, self->plans, self->count, node_id, &seats) ||
         is_returning(self, plan, &seats));
    return !plan->goes_on;
}

static void begin_looking(struct undo *self)
{
    self->looks = 0;
    self->is_cut = false;
}

static void look_at_hosts(struct undo *self)
{
    for (uint32_t i = 0; i < self->count && !self->has_agents; i++) {
        const struct store_key nodes = plan_node_key(self->plans[i].plan_id, "");
        visit_nodes(self, &self->all[i], &nodes, find_agent);
    }
    begin_looking(self);
    for (uint32_t i = 0; i < self->count && self->has_agents; i++) {
        struct undo_plan *plan = &self->all[i];
        if (!plan->ended)
            continue;
        visit_state(self, plan, NODE_ACTIVATED, count_missed);
        visit_state(self, plan, NODE_REVERT_OFFERED, find_answering);
        plan->goes_on |= plan->plan->revert.state == REVERT_RUNNING && plan_exposed(plan->plan) > 0;
    }
}

/* --- what was taken back before --- */

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

uint64_t undo_taken_back_ms(const struct undo_plan *plan)
{
    return plan->ended ? later(plan->plan->ended_ms, plan->plan->repeated_ms) : 0;
}

/* Was a rollback the last thing that happened to the artifact's plans? */
static void find_last(struct undo *self)
{
    uint64_t last_ms = 0;
    for (uint32_t i = 0; i < self->count; i++) {
        const struct plan *plan = &self->plans[i];
        const uint64_t ended_ms = undo_taken_back_ms(&self->all[i]);
        uint64_t moved_ms = later(ended_ms, plan->retried_ms);
        for (size_t stage = 0; stage < plan->stage_count; stage++)
            moved_ms = later(moved_ms, plan->stages[stage].opened_ms);
        if (self->all[i].is_outside)
            continue;
        if (moved_ms > last_ms)
            self->last = self->all[i].ended ? &self->all[i] : NULL;
        last_ms = later(last_ms, moved_ms);
    }
}

/* --- which version --- */

uint64_t undo_hosts_on(const struct undo *self, const char *version)
{
    uint64_t hosts = 0;
    for (uint32_t i = 0; i < self->count; i++)
        if (version_same(self->all[i].version, version))
            hosts += self->all[i].hosts;
    return hosts;
}

/* Whoever undoes a release that waits for a host may mean that release, although no host has its offer. */
static bool is_held_up(const struct undo_plan *plan)
{
    return !plan->is_outside && plan->plan->phase == PLAN_ACTIVE &&
           budget_find_stall(plan->plan, UINT64_MAX) != STALL_NONE;
}

/* Where hosts have two versions, the newest one is as suspicious as the one that most have. But what was taken back, and
 * somebody has put back by hand, is meant without a question. */
static void choose(struct undo *self)
{
    const struct undo_plan *newest = NULL, *most = NULL, *begun = NULL;
    for (uint32_t i = 0; i < self->count; i++) {
        const struct undo_plan *plan = &self->all[i];
        if (plan->goes_on)
            return;
        if (begun == NULL && !plan->ended && !plan->is_outside)
            begun = plan;
        if (plan->hosts + plan->offered == 0 && !is_held_up(plan))
            continue;
        newest = newest == NULL ? plan : newest;
        if (most == NULL || (plan->hosts > 0 && !version_same(plan->version, most->version) &&
                             undo_hosts_on(self, plan->version) >= undo_hosts_on(self, most->version)))
            most = plan;
    }
    if (newest == NULL && self->last == NULL)
        newest = most = begun; /* no host has heard of it yet */
    if (newest == NULL)
        return;
    self->choices[0] = newest->by_hand ? newest : most;
    self->choices[1] = newest->by_hand || version_same(newest->version, most->version) ? NULL : newest;
    self->version = self->choices[0]->version;
    self->is_next =
        self->last != NULL && !newest->by_hand && !version_same(self->last->version, self->version);
}

static bool shares_undo(const struct undo *self, const struct undo_plan *plan)
{
    for (const struct undo_plan *other = self->all; other < self->all + self->count; other++)
        if (other->is_in_range && other->ended && other->plan->budget.undo == plan->plan->budget.undo)
            return plan->plan->budget.undo != 0 && plan->goes_on;
    return false;
}

/* A repeat acts only if hosts have failed to leave, and never ends a pause. Whatever acts takes the rollbacks that are under way
 * with it, so that they share one budget. */
static void mark_plans(struct undo *self)
{
    bool acts = false;
    for (struct undo_plan *plan = self->all; plan < self->all + self->count; plan++) {
        if (self->to == NULL)
            plan->is_in_range = !plan->is_outside && version_same(plan->version, self->version);
        plan->is_meant =
            plan->is_in_range && (!plan->ended || (plan->hosts > 0 && !plan->plan->budget.is_paused));
        acts |= plan->is_meant;
    }
    for (struct undo_plan *plan = self->all; plan < self->all + self->count; plan++) {
        plan->is_in_range |= shares_undo(self, plan);
        plan->is_meant |= acts && plan->is_in_range && plan->plan->level >= LEVEL_5 &&
                          plan->plan->revert.state == REVERT_RUNNING;
        if (plan->is_meant && self->version == NULL)
            self->version = plan->version;
    }
}

/* --- where hosts would go --- */

void undo_add_move(struct undo *self, const char *from, const char *to)
{
    struct undo_move **at = &self->moves;
    to = to == NULL ? from : to;
    while (*at != NULL && !(version_same((*at)->from, from) && version_same((*at)->to, to)))
        at = &(*at)->next;
    if (*at == NULL) {
        *at = arena_new(self->arena, sizeof **at);
        **at = (struct undo_move){.from = arena_printf(self->arena, "%s", from),
                                  .to = arena_printf(self->arena, "%s", to)};
    }
    (*at)->hosts++;
}

void undo_take_back(const struct plan *plan, struct wanted_plan *seen)
{
    if (plan_ends_anew(plan))
        seen->ended_ms = UINT64_MAX;
    if (plan->phase != PLAN_CANCELLED)
        seen->phase = PLAN_ROLLED_BACK;
    seen->keeps = seen->is_superseded = seen->may_be_innocent = seen->is_automatic = false;
    seen->repeated_ms = UINT64_MAX;
}

/* What the host should run once it has had its turn, which it doesn't get where it missed a deadline. */
static struct wanted decide(const struct seats *seats)
{
    wanted_suspend_plans(seats->plans, seats->count, &seats->is); /* undo_take_back() may have changed that */
    const struct wanted now = wanted_version(seats->plans, seats->count, &seats->is, false);
    const struct seat *seat = seat_of(seats, now.waits_for);
    if (seat == NULL || seat_is_late(seat))
        return now;
    if (seats->is.has_one_destination && now.version != NULL && now.waits_for->is_on_trial)
        return now; /* it goes back first, and a release that is still on trial may never reach it */
    seats->plans[seat - seats->all].had_turn = true;
    return wanted_version(seats->plans, seats->count, &seats->is, false);
}

/* It was told to go there, and gave up. Nobody tells it again. */
static bool has_refused(const struct seats *seats, const struct wanted *wanted)
{
    return wanted->version != NULL && seats_offered(seats, wanted) &&
           host_end_of(seats->row, &seats->row->told) == HOST_GAVE_UP;
}

const char *undo_destination(const struct seats *seats)
{
    const struct wanted wanted = decide(seats);
    return has_refused(seats, &wanted) ? NULL : wanted.version;
}

/* Has a lost history brought the host to its version, by a release or a rollback? */
static bool has_left_plans(const struct seats *seats, struct arena *arena)
{
    if (!version_same(seats->is.on, seats->is.adopted.version))
        return false;
    const struct wanted planned = seats_find_planned(seats, arena);
    return wanted_decider(seats->plans, seats->count, seats->is.on) == NULL ||
           (planned.why == WANTED_OFFERED && planned.by->is_suspended);
}

/* @param plan  by which it runs its version; NULL: by any that isn't meant, or by none */
static bool forecast(struct undo *self, struct undo_plan *plan, const char *node_id, struct arena *one)
{
    struct seats seats;
    if (!seats_read(self->reader, one, self->artifact, self->plans, self->count, node_id, &seats)) {
        if (plan != NULL && !plan->ended) /* it has no agent */
            undo_add_move(self, plan->version, plan->plan->artifact.previous_version);
        return true;
    }
    const struct wanted_plan *decider = wanted_decider(seats.plans, seats.count, seats.is.on);
    const bool counts = plan != NULL ? decider == &seats.plans[plan - self->all]
                                     : decider == NULL || !self->all[decider - seats.plans].is_meant;
    if (seats.is.on == NULL || !counts || (plan == NULL && !undo_has_host(self, &seats.host)))
        return true;
    bool misses_host = has_left_plans(&seats, one);
    for (uint32_t i = 0; i < self->count; i++)
        if (self->all[i].is_meant) {
            misses_host &= seats.plans[i].is_suspended;
            undo_take_back(self->all[i].plan, &seats.plans[i]);
        }
    if (misses_host && self->kept == NULL)
        self->kept = arena_printf(self->arena, "%s", seats.is.on);
    const char *to = undo_destination(&seats);
    undo_add_move(self, seats.is.on, to);
    undo_note_host(self, &seats, to);
    if (plan != NULL && self->to != NULL && self->stray == NULL && !version_same(to, self->to))
        self->stray = arena_printf(self->arena, "%s", to != NULL ? to : seats.is.on);
    const struct wanted wanted = decide(&seats);
    self->meets_barrier |= wanted.why == WANTED_NO_ROLLBACK;
    self->is_barrier_lost |= wanted.why == WANTED_NO_ROLLBACK && !wanted.by->no_rollback;
    if (wanted.why == WANTED_WAY_BACK_FAILED)
        self->failed_plan = seat_of(&seats, wanted.by)->plan;
    return true;
}

/* First those that run the version: in a large fleet it may not get to the others. */
static void forecast_all(struct undo *self)
{
    const struct store_key hosts = store_key1('h', span_of(NULL, 0));
    begin_looking(self);
    for (uint32_t i = 0; i < self->count; i++) {
        struct undo_plan *plan = &self->all[i];
        if (!plan->is_meant)
            continue;
        visit_state(self, plan, plan->ended ? NODE_ACTIVATED : EXPOSED, forecast);
        if (!plan->ended)
            continue;
        visit_state(self, plan, NODE_REVERT_OFFERED, forecast);
        visit_state(self, plan, NODE_REVERT_FAILED, forecast);
    }
    self->looks = 0;
    if (!self->is_cut)
        visit_nodes(self, NULL, &hosts, forecast);
}

/* Hosts run the version, and none of them can leave it. */
static bool is_stuck(const struct undo *self)
{
    bool any = false;
    for (const struct undo_move *move = self->moves; move != NULL; move = move->next) {
        if (!version_same(move->from, self->version))
            continue;
        if (!version_same(move->to, self->version))
            return false;
        any = true;
    }
    return any;
}

/* --- whether other hosts need the version as their way back --- */

static bool find_dependent(struct undo *self, struct undo_plan *plan, const char *node_id, struct arena *one)
{
    struct seats seats;
    if (!seats_read(self->reader, one, self->artifact, self->plans, self->count, node_id, &seats))
        return true;
    if (version_same(undo_destination(&seats), self->version)) { /* the host is on its way there */
        undo_add_move(self, plan->version, self->version);
        return false;
    }
    seats.is.on = plan->version; /* an agent names no version while its worker is down */
    for (uint32_t i = 0; i < self->count; i++)
        if (version_same(self->all[i].version, plan->version)) {
            undo_take_back(&self->plans[i], &seats.plans[i]);
            seats.plans[i].despite_no_rollback = true;
        }
    if (!version_same(undo_destination(&seats), self->version))
        return true;
    for (uint32_t i = 0; i < self->count; i++)
        if (self->all[i].is_meant)
            undo_take_back(&self->plans[i], &seats.plans[i]);
    if (self->dependent == NULL && !version_same(undo_destination(&seats), self->version))
        self->dependent = plan->version;
    return self->dependent == NULL;
}

static void sample_hosts(struct undo *self, struct undo_plan *plan, uint32_t state)
{
    self->looks = UNDO_LOOKS_MAX - SAMPLE_LOOKS;
    self->is_cut = false;
    visit_state(self, plan, state, find_dependent);
}

/* Hosts that a newer plan has left out would only go forward, as they will anyway. */
static bool sends_any_back(const struct undo *self, const struct undo_plan *from,
                           const struct undo_move *moves)
{
    for (const struct undo_move *move = moves; move != NULL; move = move->next) {
        const struct undo_plan *newer = self->all;
        while (newer < from && !version_same(newer->version, move->to))
            newer++;
        if (newer == from)
            return true;
    }
    return false;
}

/* `undo` rolls back all plans of a version, one by one. If that is a real rollback for one of them, it is for all. */
static bool is_real_rollback(const struct undo *self, const struct undo_plan *sibling,
                             const struct plan *meant)
{
    const struct plan *plan = sibling->plan;
    if (sibling->ended)
        return undo_taken_back_ms(sibling) > meant->stages[0].opened_ms;
    for (size_t i = 0; i < plan->stage_count; i++) {
        const struct plan_counts *counts = &plan->stages[i].counts;
        if (counts->state[NODE_OFFERED] +
                (plan_phase_terminal(plan->phase) ? counts->queued : counts->state[NODE_PENDING]) >
            0)
            return true;
    }
    if (sibling->hosts == 0)
        return false;
    const struct destinations where =
        destinations_find(self->reader, plan, DESTINATIONS_IF_NOW, DESTINATIONS_UNITS_STUCK, self->arena);
    return sends_any_back(self, sibling, where.moves) ||
           where.leaving + where.staying < sibling->hosts; /* a host whose worker is down is in neither */
}

const char *undo_find_dependent(struct reader reader, const struct plan *plan, struct arena *arena)
{
    if (plan->level < LEVEL_3 || !plan->started || plan_stages_flags(plan) || plan_is_withdrawn(plan) ||
        !host_any(reader) || version_same(plan_newest(reader, plan->artifact.name, arena), plan->plan_id))
        return NULL;
    struct arena plans;
    arena_init(&plans, PLAN_LINEUP_BYTES);
    struct undo self = {.reader = reader,
                        .arena = &plans,
                        .artifact = plan->artifact.name,
                        .version = plan->artifact.version};
    bool is_real = false;
    undo_read_plans(&self);
    for (uint32_t i = 0; i < self.count && !is_real; i++) {
        self.all[i].is_meant = version_same(self.plans[i].plan_id, plan->plan_id);
        is_real =
            version_same(self.all[i].version, self.version) && is_real_rollback(&self, &self.all[i], plan);
    }
    for (uint32_t i = 0; i < self.count && !is_real && !self.all[i].is_meant; i++) {
        if (version_same(self.all[i].version, self.version))
            continue;
        sample_hosts(&self, &self.all[i], EXPOSED);
        sample_hosts(&self, &self.all[i], NODE_REVERT_OFFERED);
        is_real = self.moves != NULL;
    }
    const char *dependent =
        is_real || self.dependent == NULL ? NULL : arena_printf(arena, "%s", self.dependent);
    arena_done(&plans);
    return dependent;
}

/* --- all of it --- */

void undo_look(struct undo *self)
{
    undo_read_plans(self);
    look_at_hosts(self);
    if (self->label_count > 0)
        undo_apply_labels(self);
}

void undo_find(struct undo *self, const char *version)
{
    find_last(self);
    if (self->to != NULL)
        undo_find_range(self);
    else if (version == NULL)
        choose(self);
    else
        self->version = version;
    mark_plans(self);
    if (self->version != NULL)
        forecast_all(self);
    bool stops_offers = false;
    for (uint32_t i = 0; i < self->count; i++)
        stops_offers |= self->all[i].is_meant && self->all[i].plan->ended_ms == 0;
    if (!is_stuck(self) || (self->meets_barrier && stops_offers))
        return;
    self->stays = self->version;
    if (self->is_next && self->choices[1] == NULL) { /* all is back that can go back */
        self->choices[0] = NULL;
        self->version = NULL;
        self->moves = NULL;
        self->is_next = false;
        mark_plans(self);
    }
}
