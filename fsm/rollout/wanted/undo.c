/* The part of `undo` that entries use too: where a host would go after a rollback, and whether other hosts need a version as
 * their way back. */
#include "fsm/rollout/wanted/undo.h"

#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/undo_walk.h"

#define SAMPLE_LOOKS 512u /* for one plan, within a log entry */

/* --- going through hosts --- */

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
    (void)value;
    self->is_cut |= self->looks >= UNDO_LOOKS_MAX;
    if (self->is_cut)
        return false;
    self->looks += self->count;
    SCOPED_ARENA(one, PLAN_LINEUP_BYTES);
    const char *node_id = arena_text(&one, (const char *)key.data + walk->head, key.bytes - walk->head);
    return walk->visit(self, walk->plan, node_id, &one);
}

void undo_visit_nodes(struct undo *self, struct undo_plan *plan, const struct store_key *prefix,
                      undo_visit *visit)
{
    struct undo_walk walk = {.undo = self, .plan = plan, .head = prefix->length, .visit = visit};
    reader_scan(self->reader, prefix, false, visit_key, &walk);
}

void undo_visit_state(struct undo *self, struct undo_plan *plan, uint32_t state, undo_visit *visit)
{
    const char *plan_id = plan->plan->plan_id;
    for (size_t i = 0; i <= plan->plan->stage_count; i++) {
        const uint64_t stage = i < plan->plan->stage_count ? i : PLAN_STAGE_NONE;
        const struct store_key prefix = state == UNDO_EXPOSED ? plan_exposed_key(plan_id, stage, "")
                                                              : plan_state_key(plan_id, state, stage, "");
        undo_visit_nodes(self, plan, &prefix, visit);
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

uint64_t undo_taken_back_ms(const struct undo_plan *plan)
{
    const uint64_t ended_ms = plan->plan->ended_ms, repeated_ms = plan->plan->repeated_ms;
    if (!plan->ended)
        return 0;
    return ended_ms > repeated_ms ? ended_ms : repeated_ms;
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

struct wanted undo_decide(const struct seats *seats)
{
    wanted_suspend_plans(seats->plans, seats->count, &seats->is); /* undo_take_back() may have changed that */
    const struct wanted now = wanted_version(seats->plans, seats->count, &seats->is, false);
    const struct seat *seat = seat_of(seats, now.waits_for);
    if (seat == NULL || seat_is_late(seat))
        return now;
    if (now.version != NULL && now.waits_for->is_on_trial)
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
    const struct wanted wanted = undo_decide(seats);
    return has_refused(seats, &wanted) ? NULL : wanted.version;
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
    undo_visit_state(self, plan, state, find_dependent);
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
    if (!plan->started || plan_stages_flags(plan) || plan_is_withdrawn(plan) || !host_any(reader) ||
        version_same(plan_newest(reader, plan->artifact.name, arena), plan->plan_id))
        return NULL;
    SCOPED_ARENA(plans, PLAN_LINEUP_BYTES);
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
        sample_hosts(&self, &self.all[i], UNDO_EXPOSED);
        sample_hosts(&self, &self.all[i], NODE_REVERT_OFFERED);
        is_real = self.moves != NULL;
    }
    const char *dependent =
        is_real || self.dependent == NULL ? NULL : arena_printf(arena, "%s", self.dependent);
    return dependent;
}
