#include "fsm/rollout/wanted/destinations.h"

#include <string.h>

#include "base/amount.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/wanted/offers.h"
#include "fsm/rollout/wanted/pruned.h"
#include "fsm/rollout/wanted/seat.h"

#define PLANS_PER_UNIT 4u

struct survey {
    const struct plan *plan;
    enum destinations_question question;
    uint32_t units;       /* that are left */
    struct roster lineup; /* the artifact's plans */
    bool was_withdrawn;   /* `plan`, as it is stored */
    uint32_t place;       /* of `plan` among them; lineup.count: it is too old for hosts to follow */
    struct undo result;   /* only its moves and its arena are used */
    size_t head;          /* of the index keys that are being scanned */
    bool skips_exposed;   /* they were counted by their own index */
    struct destinations out;
};

static bool is_forecast(const struct survey *self)
{
    return self->question == DESTINATIONS_IF_NOW || self->question == DESTINATIONS_IF_LATER;
}

static void spend_units(struct survey *self, uint32_t units)
{
    self->units = (uint32_t)amount_above(self->units, units);
}

/* The caller's copy of the plan replaces the stored one. A plan that hasn't started will be the newest. */
static void read_lineup(struct survey *self)
{
    struct roster *lineup = &self->lineup;
    roster_open(lineup, lineup->reader, lineup->artifact);
    if (!self->plan->started) {
        roster_add_draft(lineup, self->plan);
        return;
    }
    struct plan *stored = roster_read_plan(lineup, self->plan->plan_id);
    if (stored == NULL) {
        roster_read_newest(lineup, lineup->line_count);
        self->place = lineup->count;
        return;
    }
    self->place = (uint32_t)(stored - lineup->plans);
    self->was_withdrawn = plan_is_withdrawn(stored);
    *stored = *self->plan;
}

static bool read_seats(struct survey *self, const char *host_id, struct arena *one, struct seats *out)
{
    struct roster *lineup = &self->lineup;
    const struct plan *leaving = self->place < lineup->count ? &lineup->plans[self->place] : NULL;
    const bool has_agent = seats_read_needed(lineup, one, host_id, leaving, out);
    spend_units(self, lineup->count / PLANS_PER_UNIT);
    return has_agent;
}

/* --- one host --- */

/* @return false: `to` is no other version */
static bool add_move(struct survey *self, const char *to)
{
    if (to == NULL || version_same(to, self->plan->artifact.version))
        return false;
    undo_add_move(&self->result, self->plan->artifact.version, to);
    for (uint32_t i = 0; i < self->place; i++)
        self->out.goes_forward |= version_same(self->lineup.plans[i].artifact.version, to);
    return true;
}

static void count_running(struct survey *self, const char *to)
{
    if (add_move(self, to))
        self->out.leaving++;
    else
        self->out.staying++;
}

/* An old record doesn't say where a host went, so the plans are asked as they were at that moment. */
static const char *find_past_destination(const struct survey *self, struct seats *seats, uint64_t left_ms)
{
    const uint64_t at_ms = left_ms > self->plan->ended_ms ? left_ms : self->plan->ended_ms;
    for (size_t i = 0; i < seats->count; i++) {
        struct wanted_plan *plan = &seats->plans[i];
        if (i == self->place)
            continue;
        plan->has &= plan->spoke_ms <= at_ms;
        plan->failed_ms = plan->failed_ms <= at_ms ? plan->failed_ms : 0;
        if (wanted_taken_back(plan) && plan->ended_ms > at_ms)
            plan->phase = PLAN_COMPLETED;
    }
    seats->is.on = self->plan->artifact.version;
    seats->is.by_hand_ms = 0;
    seats->row = NULL;
    return undo_destination(seats);
}

static void count_agent(struct survey *self, const struct plan_node *node, struct seats *seats)
{
    const bool is_followed = self->place < seats->count;
    self->out.has_agents = true;
    if (node->state == NODE_REVERTED) {
        (void)add_move(self, is_followed ? find_past_destination(self, seats, node->updated_ms) : NULL);
        return;
    }
    if (!version_same(seats->is.on, self->plan->artifact.version))
        return;
    if (is_forecast(self) && is_followed)
        undo_take_back(self->plan, &seats->plans[self->place]);
    const char *to = undo_destination(seats);
    if (to == NULL && node->state == NODE_REVERT_FAILED)
        (void)add_move(self, seats->row->version);
    else
        count_running(self, to);
}

const char *destinations_named(const struct plan *plan, bool has_agent)
{
    return has_agent && plan->revert.to != NULL ? plan->revert.to : plan->artifact.previous_version;
}

/* The destination of a node without an agent. */
static const char *find_named(const struct survey *self)
{
    const bool stays = !is_forecast(self) && self->plan->revert.state == REVERT_KEPT;
    return stays ? NULL : self->plan->artifact.previous_version;
}

static void count_node(struct survey *self, const struct plan_node *node, struct arena *one)
{
    struct seats seats;
    self->out.checked++;
    if (node->state == NODE_REVERTED && add_move(self, node->version)) {
        self->out.has_agents |= node->ran;
        return;
    }
    if (node->state == NODE_REVERTED) /* for find_past_destination() */
        roster_read_newest(&self->lineup, self->lineup.line_count);
    if (read_seats(self, node->node_id, one, &seats))
        count_agent(self, node, &seats);
    else if (node->exposed || node->state == NODE_REVERT_OFFERED ||
             (node->state == NODE_REVERT_FAILED && is_forecast(self)))
        count_running(self, find_named(self));
    else if (node->state != NODE_ACTIVATED &&
             !node->ran) /* else the host was removed, or runs a newer version */
        (void)add_move(self, find_named(self));
}

/* --- the hosts of the plan --- */

static bool visit_node(void *context, struct span key, struct span value)
{
    struct survey *self = context;
    struct plan_node node;
    (void)value;
    spend_units(self, 1);
    SCOPED_ARENA(one, PLAN_LINEUP_BYTES);
    const char *node_id = arena_text(&one, (const char *)key.data + self->head, key.bytes - self->head);
    if (plan_node_read(self->lineup.reader, self->plan, node_id, &one, &node) &&
        !(node.exposed && self->skips_exposed))
        count_node(self, &node, &one);
    return self->units > 0;
}

static void scan_nodes(struct survey *self, const struct store_key *prefix, size_t head)
{
    self->head = head;
    if (self->units > 0)
        reader_scan(self->lineup.reader, prefix, false, visit_node, self);
}

static uint64_t count_concerned(const struct plan *plan)
{
    return plan_exposed(plan) + plan_sum(plan, NODE_REVERT_OFFERED) + plan_sum(plan, NODE_REVERT_FAILED);
}

/* Hosts that still run the version come first: the budget may not reach the others. */
static void survey_nodes(struct survey *self)
{
    static const enum node_state states[] = {NODE_REVERT_OFFERED, NODE_REVERT_FAILED, NODE_ACTIVATED,
                                             NODE_REVERTED};
    const struct plan *plan = self->plan;
    const bool with_past = self->question == DESTINATIONS_ALL;
    struct store_key exposed = plan_exposed_key(plan->plan_id, 0, "");
    const size_t head = exposed.length, stage_bytes = sizeof(uint16_t);
    exposed.length -= stage_bytes;
    scan_nodes(self, &exposed, head);
    self->skips_exposed = true;
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        const struct store_key prefix = plan_state_prefix(plan->plan_id, states[i]);
        if (states[i] == NODE_ACTIVATED ? plan_revert_stay(plan) > 0
                                        : states[i] != NODE_REVERTED || with_past)
            scan_nodes(self, &prefix, prefix.length + stage_bytes);
    }
    const uint64_t total =
        count_concerned(plan) + plan_revert_stay(plan) + (with_past ? plan_sum(plan, NODE_REVERTED) : 0);
    self->out.unchecked = self->units > 0 ? 0 : amount_above(total, self->out.checked);
}

/* Without agents all hosts have the same destination, so the plan's counters are enough. */
static void survey_counters(struct survey *self)
{
    const struct plan *plan = self->plan;
    const uint64_t failed = is_forecast(self) ? 0 : plan_sum(plan, NODE_REVERT_FAILED);
    const uint64_t running = count_concerned(plan) - failed;
    const uint64_t hosts =
        running + failed + (self->question == DESTINATIONS_ALL ? plan_sum(plan, NODE_REVERTED) : 0);
    self->out.checked = hosts;
    if (hosts > 0 && add_move(self, find_named(self))) {
        self->result.moves->hosts = hosts;
        self->out.leaving = running;
    } else {
        self->out.staying = running;
    }
}

/* --- the hosts that the plan may reach --- */

static bool visit_host(void *context, struct span key, struct span value)
{
    struct survey *self = context;
    struct seats seats;
    (void)value;
    self->out.unchecked = self->units == 0;
    if (self->units == 0)
        return false;
    spend_units(self, 1);
    SCOPED_ARENA(one, PLAN_LINEUP_BYTES);
    const char *host_id = arena_text(&one, (const char *)key.data + 1, key.bytes - 1);
    if (read_seats(self, host_id, &one, &seats) && seats.plans[self->place].may_have) {
        seats.plans[self->place].has = true;
        seats.is.on = self->plan->artifact.version;
        self->out.checked++;
        count_agent(self, &(struct plan_node){.state = NODE_ACTIVATED}, &seats);
    }
    return true;
}

static void survey_fleet(struct survey *self)
{
    const struct store_key hosts = store_key1('h', span_of(NULL, 0));
    if (self->place < self->lineup.count)
        reader_scan(self->lineup.reader, &hosts, false, visit_host, self);
}

/* --- the result --- */

static bool is_withdrawn(struct survey *self, const char *version)
{
    roster_read_version(&self->lineup, version);
    for (uint32_t i = 0; i < self->lineup.count; i++)
        if (version_same(self->lineup.plans[i].artifact.version, version))
            return i == self->place ? self->was_withdrawn : plan_is_withdrawn(&self->lineup.plans[i]);
    return false;
}

static const char *find_only_version(struct survey *self)
{
    const struct undo_move *moves = self->result.moves;
    if (moves != NULL || self->out.checked > 0)
        return moves != NULL && moves->next == NULL ? moves->to : NULL;
    const char *named = find_named(self);
    return is_withdrawn(self, named) ? NULL : named;
}

struct destinations destinations_find(struct reader reader, const struct plan *plan,
                                      enum destinations_question question, uint32_t units,
                                      struct arena *arena)
{
    if (plan_stages_flags(plan))
        return (struct destinations){0};
    struct survey self = {.plan = plan,
                          .question = question,
                          .units = units,
                          .lineup = {.reader = reader, .artifact = plan->artifact.name},
                          .result = {.arena = arena}};
    if (question == DESTINATIONS_ALL && pruned_read_destinations(reader, plan, arena, &self.out))
        return self.out;
    const bool has_fleet = host_any(reader);
    if (has_fleet)
        read_lineup(&self);
    if (question == DESTINATIONS_IF_LATER)
        survey_fleet(&self);
    else if (has_fleet)
        survey_nodes(&self);
    else
        survey_counters(&self);
    self.out.moves = self.result.moves;
    self.out.version = find_only_version(&self);
    roster_close(&self.lineup);
    return self.out;
}

/* --- how far a rollback is --- */

static bool hosts_are_leaving(struct reader reader, const struct plan *plan, const struct destinations *where)
{
    if (plan->level >= LEVEL_8 && plan->revert.state == REVERT_DONE &&
        plan_sum(plan, NODE_REVERT_OFFERED) > 0)
        return false; /* it has ended without its silent hosts */
    const bool may_follow = where->unchecked > 0 && plan_sum(plan, NODE_ACTIVATED) > 0 &&
                            plan_round_waits(reader, plan->artifact.name);
    return where->leaving > 0 || plan_sum(plan, NODE_REVERT_OFFERED) > 0 || may_follow;
}

struct revert_progress destinations_progress(struct reader reader, const struct plan *plan,
                                             const struct destinations *where)
{
    const struct plan_revert *revert = &plan->revert;
    const bool has_wave = revert->state == REVERT_RUNNING || revert->state == REVERT_DONE;
    const uint64_t answered = plan_sum(plan, NODE_REVERTED) + plan_sum(plan, NODE_REVERT_FAILED);
    struct revert_progress out = {.state = revert->state,
                                  .policy = revert->policy,
                                  .pace = revert->pace,
                                  .nodes = revert->nodes,
                                  .waiting = has_wave ? plan_exposed(plan) : 0,
                                  .staying = plan_revert_stay(plan) + (has_wave ? 0 : plan_exposed(plan)),
                                  .ended_ms = revert->ended_ms};
    if (!where->has_agents || revert->state == REVERT_KEPT)
        return out;
    if (where->unchecked == 0) {
        out.waiting = amount_above(where->leaving, plan_sum(plan, NODE_REVERT_OFFERED));
        out.staying = where->staying;
    } else if (!has_wave && where->leaving > 0) {
        out.waiting = plan_exposed(plan);
        out.staying = plan_revert_stay(plan);
    }
    if (hosts_are_leaving(reader, plan, where)) {
        out.state = REVERT_RUNNING;
        out.ended_ms = 0;
    } else if (!has_wave && answered > 0) {
        out.state = REVERT_DONE;
        out.ended_ms = plan->updated_ms;
    }
    if (!has_wave && out.state != revert->state) {
        out.policy = REVERT_PREVIOUS;
        out.pace = REVERT_IMMEDIATE;
        out.nodes = answered + plan_sum(plan, NODE_REVERT_OFFERED) + out.waiting + out.staying;
    }
    return out;
}
