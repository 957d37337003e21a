/* The started plans of one artifact in memory, as far back as its hosts need them (roster.h). Hosts are
 * compared with them one after the other (plan_follow.c). */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/wanted/seat.h"

#define SETTLE_UNITS 2u /* of an entry's budget, for one host; and its seats in the plans */

struct lineup {
    struct roster roster;
    struct plan_errands *errands;
    struct kept {
        struct span packed; /* the plan as it was */
        bool used;          /* it did its part, and not only hosts theirs */
    } *kept;
    uint32_t plan_count; /* of the roster's plans, those that are kept */
    struct plan
        *scopes[PLAN_STARTED_MAX]; /* of the others, one with each further set of targets; only for a round */
    uint32_t scope_count;
    bool waited; /* hosts were still to be compared */
    bool has_fleet;
    struct budget_pool pool;
    struct plan **starts; /* the pool's: those that are busy, and those that a late host has needed */
    struct kept *kept_starts;
    size_t starts_max;
    uint64_t raised_ms; /* hosts are compared for the first time since plan_take_over(); 0: they aren't */
};

static struct span pack(const struct plan *plan, struct arena *arena)
{
    SCOPED_BYTES(packed, 0);
    schema_pack(&plan_schema, plan, &packed);
    return span_of(arena_text(arena, (const char *)packed.data, packed.length), packed.length);
}

/* What its gates depend on beside itself. */
static void see_others(struct lineup *self, struct plan *plan, bool waits)
{
    plan->unsettled = waits;
    plan->has_fleet = self->has_fleet;
    plan->doubted = false;
    for (uint32_t other = 0; other < self->plan_count; other++)
        plan->doubted |= plan_doubted_by(plan, &self->roster.plans[other]);
}

/* Takes in the plans that the roster has read since the last call. */
static void keep_plans(struct lineup *self)
{
    const uint32_t first = self->plan_count, count = self->roster.count;
    if (first == count)
        return;
    self->plan_count = count;
    for (uint32_t i = first; i < count; i++) {
        struct plan *plan = &self->roster.plans[i];
        self->kept[i].packed = pack(plan, &self->roster.arena);
        see_others(self, plan, self->waited);
        plan->pool = budget_applies(self->roster.plans) ? &self->pool : NULL;
    }
    if (!budget_applies(self->roster.plans))
        return;
    self->pool.plans = self->roster.plans;
    self->pool.count = count;
    self->pool.overlaps = arena_new(&self->roster.arena, (size_t)count * count);
}

/* @return NULL: there is no such plan, or no room for it */
static struct plan *read_start(struct lineup *self, const char *plan_id)
{
    struct arena *arena = &self->roster.arena;
    const uint32_t count = self->pool.start_count;
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(self->starts[i]->plan_id, plan_id) == 0)
            return self->starts[i];
    if (self->starts == NULL) {
        self->pool.starts = self->starts = arena_new(arena, self->starts_max * sizeof *self->starts);
        self->kept_starts = arena_new(arena, self->starts_max * sizeof *self->kept_starts);
    }
    struct plan *plan = arena_new(arena, sizeof *plan);
    if (count == self->starts_max || !start_plan_read(self->roster.reader, plan_id, arena, plan))
        return NULL;
    self->kept_starts[count].packed = pack(plan, arena);
    see_others(self, plan, self->waited);
    plan->pool = &self->pool;
    self->starts[self->pool.start_count++] = plan;
    return plan;
}

static void read_busy_starts(struct lineup *self)
{
    const struct start_ids busy =
        start_read_ids(self->roster.reader, start_busy_key(self->roster.artifact), &self->roster.arena);
    self->starts_max = busy.count + SETTINGS_SCOPES_MAX;
    for (size_t i = 0; i < busy.count; i++)
        (void)read_start(self, busy.ids[i]);
}

/* A plan with waiting hosts records what the others take. So it is saved, and falls due, when they free a slot. */
static void close_budget(struct apply *apply, const struct lineup *self, struct plan *plan)
{
    struct plan_budget *budget = &plan->budget;
    const struct budget_others before = budget->others;
    budget->others = budget_has_waiting(plan) ? budget_count_others(plan) : (struct budget_others){0};
    if (before.down != budget->others.down || before.is_moving != budget->others.is_moving)
        budget->changed_ms = apply->time_ms;
    slots_review_spared(apply, plan);
    const bool seeks_canary =
        plan_is_guarded(plan) && plan->phase == PLAN_ACTIVE && plan->guard.canary == NULL;
    const bool may_owe_return = plan_orders_starts(plan) && plan->outside.state[NODE_FAILED] > 0;
    if (budget_count_switching(plan) + budget_count_unserved(plan) + budget->slots[SLOT_PREPARING] == 0 &&
        !may_owe_return && plan->one_per == NULL && budget->spared == NULL && !seeks_canary &&
        budget->doubted_ms == 0)
        budget->look_ms = 0;
    budget->wary_ms = apply->time_ms < budget->wary_ms ? budget->wary_ms : 0;
    budget->look_ms = plan_earlier(budget->look_ms, budget->wary_ms);
    if (!budget->is_surveying || plan_round_waits(apply_reader(apply), self->roster.artifact))
        return;
    budget->is_surveying = false;
    budget->changed_ms = apply->time_ms;
    budget->look_ms = plan_earlier(budget->look_ms, apply->time_ms + BUDGET_ANSWER_MS);
}

struct lineup *plan_lineup_open(struct apply *apply, const char *artifact)
{
    const struct reader reader = apply_reader(apply);
    CHECK(apply->lineup == NULL, "two lineups are open at once, and may have the same plans");
    struct lineup *self = memory_zero(1, sizeof *self);
    roster_open(&self->roster, reader, artifact);
    self->errands = plan_errands_open(apply);
    self->raised_ms = plan_round_raised_ms(apply, artifact);
    self->waited = plan_round_waits(reader, artifact);
    self->has_fleet = host_any(reader);
    self->kept = arena_new(&self->roster.arena, (self->roster.line_count + 1) * sizeof *self->kept);
    if (self->raised_ms != 0)
        roster_read_newest(&self->roster, self->roster.line_count);
    keep_plans(self);
    read_busy_starts(self);
    if (self->pool.count > 0 && apply->level < LEVEL_8)
        self->pool.restarts = older_read_budget(reader, artifact, &self->roster.arena);
    apply->lineup = self;
    return self;
}

struct plan *plan_lineup_find(struct lineup *self, const char *plan_id)
{
    for (uint32_t i = 0; self != NULL && i < self->pool.start_count; i++)
        if (strcmp(self->starts[i]->plan_id, plan_id) == 0) {
            self->kept_starts[i].used = true;
            return self->starts[i];
        }
    struct plan *plan = self != NULL ? roster_read_plan(&self->roster, plan_id) : NULL;
    if (plan == NULL)
        return NULL;
    keep_plans(self);
    self->kept[plan - self->roster.plans].used = true;
    return plan;
}

bool plan_lineup_read_seats(struct apply *apply, struct lineup *self, const char *host_id, struct seats *out)
{
    const bool is_host = seats_read_needed(&self->roster, apply->arena, host_id, NULL, out);
    keep_plans(self);
    return is_host;
}

/* A host that comes late is given the completed revision, and then says that its worker is behind. */
void plan_lineup_add_starts(struct apply *apply, struct lineup *self, struct seats *seats)
{
    const struct host *host = &seats->host;
    struct settings_scope scope;
    if (seats->row != NULL &&
        (seats->row->told.is_behind ||
         host_maintenance_of(host, seats->row)->state >= MAINTENANCE_UNDRAINING) &&
        settings_find_scope(apply_reader(apply), self->roster.artifact, host->labels, host->label_count,
                            apply->arena, &scope) &&
        scope.plan_id != NULL)
        (void)read_start(self, scope.plan_id);
    seats_add_starts(seats, apply_reader(apply), apply->arena, self->starts, self->pool.start_count);
}

void plan_lineup_release_starts(struct apply *apply, struct lineup *self, const char *host_id,
                                struct seats *drained)
{
    for (uint32_t i = 0; i < self->pool.start_count; i++) {
        slots_release(apply, self->starts[i], 1, host_id, drained);
        if (drained == NULL)
            starts_forget_host(apply, self->starts[i], host_id);
    }
    if (drained == NULL)
        return;
    struct slots slots = {
        .apply = apply, .seats = drained, .artifact = self->roster.artifact, .applies = true};
    seats_add_starts(drained, apply_reader(apply), apply->arena, self->starts, self->pool.start_count);
    starts_give_order(&slots);
    starts_place(&slots);
}

void plan_lineup_read_scopes(struct lineup *self)
{
    struct roster *roster = &self->roster;
    self->scope_count = 0;
    for (size_t i = roster->count; i < roster->line_count; i++) {
        size_t first = 0;
        while (roster->lines[first].scope != roster->lines[i].scope)
            first++;
        if (first < i)
            continue;
        struct plan *plan = arena_new(&roster->arena, sizeof *plan);
        if (plan_read_alone(roster->reader, roster->lines[i].plan_id, &roster->arena, plan))
            self->scopes[self->scope_count++] = plan;
    }
}

static bool any_stage_may_have(const struct lineup *self, const struct candidate *who)
{
    for (uint32_t i = 0; i < self->plan_count + self->scope_count; i++) {
        const struct plan *plan =
            i < self->plan_count ? &self->roster.plans[i] : self->scopes[i - self->plan_count];
        for (size_t stage = 0; stage < plan->stage_count; stage++)
            if (stage_may_have(plan, stage, who))
                return true;
    }
    return false;
}

bool plan_lineup_concerns(const struct lineup *self, const struct host *host)
{
    const struct host_artifact *row = host_artifact(host, self->roster.artifact);
    if (row != NULL && (row->version != NULL || self->pool.start_count > 0))
        return true;
    for (uint32_t i = 0; row != NULL && i < self->plan_count; i++)
        if (self->roster.plans[i].one_per != NULL) /* a partner needn't be in the plan */
            return true;
    const struct candidate who = {.node_id = host->host_id,
                                  .labels = host->labels,
                                  .label_count = host->label_count,
                                  .shows_flags = self->plan_count > 0 &&
                                                 plan_stages_flags(self->roster.plans) &&
                                                 plan_flags_can_show(self->roster.plans, host)};
    return any_stage_may_have(self, &who);
}

bool plan_lineup_concerns_all(const struct lineup *self)
{
    return any_stage_may_have(self, &(struct candidate){.node_id = ""}); /* no name, labels or flags */
}

void plan_lineup_settle_for(struct apply *apply, struct lineup *lineup, const char *host_id, uint32_t *budget)
{
    const size_t before = store_entry_bytes(apply->store);
    struct apply_part part;
    apply_part_begin(apply, &part);
    plan_lineup_settle(apply, lineup, host_id);
    apply_part_end(apply, &part);
    plan_spend(apply, SETTLE_UNITS + (lineup->plan_count + lineup->pool.start_count) / 4, before, budget);
}

void plan_lineup_file(struct apply *apply, const struct lineup *self)
{
    for (uint32_t i = 0; i < self->plan_count; i++)
        plan_reach_file(apply, &self->roster.plans[i]);
}

/* A running plan is superseded once a later one that covers it has completed. */
static void end_if_superseded(struct apply *apply, const struct lineup *self, struct plan *plan)
{
    if (plan_has_old_rules(plan) || !self->has_fleet || plan_orders_starts(plan))
        return;
    for (const struct plan *newer = self->roster.plans; newer < plan && !plan_phase_terminal(plan->phase);
         newer++)
        if (newer->phase == PLAN_COMPLETED && plan_is_offering(newer) && plan_covers(newer, plan))
            plan_supersede(apply, plan, newer->plan_id);
}

static void close_plan(struct apply *apply, struct lineup *self, struct plan *plan)
{
    struct apply_part part;
    apply_part_begin(apply, &part);
    see_others(self, plan, plan_round_waits(apply_reader(apply), self->roster.artifact));
    if (plan->phase == PLAN_ACTIVE)
        plan_advance(apply, plan);
    end_if_superseded(apply, self, plan);
    plan_wave_follow(apply, plan);
    for (uint64_t stage = 0; stage < plan->stage_count; stage++)
        plan_tell_nodes(apply, plan, stage, false);
    plan_tell_nodes(apply, plan, PLAN_STAGE_NONE, false);
    plan_save(apply, plan);
    apply_part_end(apply, &part);
}

/* Most plans have nothing to do with most hosts. When the last host was compared, each busy one looks at its gates. */
void plan_lineup_close(struct apply *apply, struct lineup *self)
{
    const bool settled = self->waited && !plan_round_waits(apply_reader(apply), self->roster.artifact);
    for (uint32_t i = 0; i < self->pool.count; i++) {
        plan_wave_follow(apply, &self->roster.plans[i]);
        close_budget(apply, self, &self->roster.plans[i]);
    }
    for (uint32_t i = 0; i < self->pool.start_count; i++)
        close_budget(apply, self, self->starts[i]);
    if (self->pool.restarts.count > 0)
        older_wake(apply, self->roster.artifact);
    for (uint32_t i = 0; i < self->pool.start_count && !store_failed(apply->store); i++)
        if (settled || self->kept_starts[i].used ||
            !span_equal(self->kept_starts[i].packed, pack(self->starts[i], &self->roster.arena)))
            close_plan(apply, self, self->starts[i]);
    for (uint32_t i = 0; i < self->plan_count && !store_failed(apply->store); i++)
        if ((settled && self->roster.lines[i].is_busy) || self->kept[i].used ||
            (plan_stages_flags(&self->roster.plans[i]) && plan_phase_terminal(self->roster.plans[i].phase)) ||
            !span_equal(self->kept[i].packed, pack(&self->roster.plans[i], &self->roster.arena)))
            close_plan(apply, self, &self->roster.plans[i]);
    apply->lineup = NULL;
    plan_errands_close(apply, self->errands);
    roster_close(&self->roster);
    free(self);
}

void plan_lineup_spend(const struct apply *apply, const struct lineup *self, uint32_t *budget)
{
    plan_spend(apply, self->plan_count + self->pool.start_count, store_entry_bytes(apply->store), budget);
}

const struct roster *plan_lineup_roster(const struct lineup *self)
{
    return &self->roster;
}

uint64_t plan_lineup_raised_ms(const struct lineup *self)
{
    return self->raised_ms;
}

struct plan *plan_lineup_plans(struct lineup *self, uint32_t *count)
{
    roster_read_newest(&self->roster, self->roster.line_count);
    keep_plans(self);
    *count = self->plan_count;
    return self->roster.plans;
}
