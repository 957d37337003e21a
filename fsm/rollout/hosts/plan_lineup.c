/* The started plans of one artifact in memory, all at once: what a host should run depends on each of them, and hosts are
 * compared with them one after the other (plan_follow.c). Since level 3. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/restart_record.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

#define SETTLE_UNITS 2u /* of an entry's budget, for one host; and its seats in the plans */

struct lineup {
    const char *artifact;
    struct arena arena;
    struct plan_errands *errands;
    struct plan *plans; /* the newest first */
    struct kept {
        struct span packed; /* the plan as it was */
        bool used;          /* it did its part, and not only hosts theirs */
    } * kept;
    uint32_t plan_count;
    bool waited; /* hosts were still to be compared */
    bool has_fleet;
    struct budget_pool pool;
    uint64_t raised_ms; /* hosts are compared for the first time since the level was raised; 0: they aren't */
};

static struct span pack(const struct plan *plan, struct arena *arena)
{
    struct bytes packed;
    bytes_init(&packed, 0);
    schema_pack(&plan_schema, plan, &packed);
    const struct span copy =
        span_of(arena_text(arena, (const char *)packed.data, packed.length), packed.length);
    bytes_done(&packed);
    return copy;
}

/* What its gates depend on beside itself. */
static void see_others(struct lineup *self, struct plan *plan, bool waits)
{
    plan->unsettled = waits;
    plan->has_fleet = self->has_fleet;
    plan->doubted = false;
    for (uint32_t other = 0; other < self->plan_count; other++)
        plan->doubted |= plan_doubted_by(plan, &self->plans[other]);
}

static void open_pool(struct lineup *self, struct reader reader)
{
    if (self->plan_count == 0 || !budget_applies(self->plans))
        return;
    self->pool =
        (struct budget_pool){.plans = self->plans,
                             .count = self->plan_count,
                             .overlaps = arena_new(&self->arena, (size_t)self->plan_count * self->plan_count),
                             .restart = budget_read_restart(reader, self->artifact, &self->arena)};
    for (uint32_t i = 0; i < self->plan_count; i++)
        self->plans[i].pool = &self->pool;
}

/* A plan with waiting hosts records what the others take. So it is saved, and falls due, when they free a slot. */
static void close_budget(struct apply *apply, const struct lineup *self, struct plan *plan)
{
    struct plan_budget *budget = &plan->budget;
    const struct budget_others before = budget->others;
    budget->others = budget_has_waiting(plan) ? budget_count_others(plan) : (struct budget_others){0};
    if (before.down != budget->others.down || before.is_moving != budget->others.is_moving)
        budget->changed_ms = apply->time_ms;
    if (budget_count_switching(plan) + budget_count_unserved(plan) == 0 && plan->one_per == NULL)
        budget->look_ms = 0;
    if (!budget->is_surveying || plan_round_waits(apply_reader(apply), self->artifact))
        return;
    budget->is_surveying = false;
    budget->changed_ms = apply->time_ms;
    budget->look_ms = plan_earlier(budget->look_ms, apply->time_ms + BUDGET_ANSWER_MS);
}

struct lineup *plan_lineup_open(struct apply *apply, const char *artifact)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    const struct reader reader = apply_reader(apply);
    CHECK(apply->lineup == NULL, "two lineups are open at once, and may have the same plans");
    struct lineup *self = memory_zero(1, sizeof *self);
    arena_init(&self->arena, PLAN_LINEUP_BYTES);
    self->artifact = arena_text(&self->arena, artifact, strlen(artifact));
    self->errands = plan_errands_open(apply);
    self->raised_ms = plan_round_raised_ms(apply, artifact);
    self->waited = plan_round_waits(reader, artifact);
    self->has_fleet = host_any(reader);
    const uint32_t count = plan_started(reader, artifact, &self->arena, PLAN_STARTED_MAX, plan_ids);
    self->plans = arena_new(&self->arena, (count + 1) * sizeof *self->plans);
    self->kept = arena_new(&self->arena, (count + 1) * sizeof *self->kept);
    for (uint32_t i = 0; i < count; i++) {
        struct plan *plan = &self->plans[self->plan_count];
        if (plan_read_alone(reader, plan_ids[i], &self->arena, plan))
            self->kept[self->plan_count++].packed = pack(plan, &self->arena);
    }
    for (uint32_t i = 0; i < self->plan_count; i++)
        see_others(self, &self->plans[i], self->waited);
    open_pool(self, reader);
    apply->lineup = self;
    return self;
}

struct plan *plan_lineup_find(struct lineup *self, const char *plan_id)
{
    for (uint32_t i = 0; self != NULL && i < self->plan_count; i++)
        if (strcmp(self->plans[i].plan_id, plan_id) == 0) {
            self->kept[i].used = true;
            return &self->plans[i];
        }
    return NULL;
}

static bool any_stage_may_have(const struct lineup *self, const struct candidate *who)
{
    for (uint32_t i = 0; i < self->plan_count; i++)
        for (size_t stage = 0; stage < self->plans[i].stage_count; stage++)
            if (stage_may_have(&self->plans[i], stage, who))
                return true;
    return false;
}

bool plan_lineup_concerns(const struct lineup *self, const struct host *host)
{
    const struct host_artifact *row = host_artifact(host, self->artifact);
    if (row != NULL && row->version != NULL)
        return true;
    for (uint32_t i = 0; row != NULL && i < self->plan_count; i++)
        if (self->plans[i].one_per != NULL) /* a partner needn't be in the plan */
            return true;
    const struct candidate who = {.node_id = host->host_id,
                                  .labels = host->labels,
                                  .label_count = host->label_count,
                                  .shows_flags = self->plan_count > 0 && plan_stages_flags(self->plans) &&
                                                 plan_flags_can_show(self->plans, host)};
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
    plan_spend(apply, SETTLE_UNITS + lineup->plan_count / 4, before, budget);
}

void plan_lineup_file(struct apply *apply, const struct lineup *self)
{
    for (uint32_t i = 0; i < self->plan_count; i++)
        plan_reach_file(apply, &self->plans[i]);
}

/* A running plan is superseded once a later one that covers it has completed. */
static void end_if_superseded(struct apply *apply, const struct lineup *self, struct plan *plan)
{
    if (plan->rules < LEVEL_4 || !self->has_fleet)
        return;
    for (const struct plan *newer = self->plans; newer < plan && !plan_phase_terminal(plan->phase); newer++)
        if (newer->phase == PLAN_COMPLETED && plan_is_offering(newer) && plan_covers(newer, plan))
            plan_supersede(apply, plan, newer->plan_id);
}

static void close_plan(struct apply *apply, struct lineup *self, struct plan *plan)
{
    struct apply_part part;
    apply_part_begin(apply, &part);
    see_others(self, plan, plan_round_waits(apply_reader(apply), self->artifact));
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

/* Most plans have nothing to do with most hosts. When the last host was compared, each looks at its gates. */
void plan_lineup_close(struct apply *apply, struct lineup *self)
{
    const bool settled = self->waited && !plan_round_waits(apply_reader(apply), self->artifact);
    for (uint32_t i = 0; i < self->pool.count; i++) {
        plan_wave_follow(apply, &self->plans[i]);
        close_budget(apply, self, &self->plans[i]);
    }
    if (self->pool.restart.hosts != NULL)
        restart_wake(apply, self->artifact);
    for (uint32_t i = 0; i < self->plan_count && !store_failed(apply->store); i++)
        if (settled || self->kept[i].used ||
            (plan_stages_flags(&self->plans[i]) && plan_phase_terminal(self->plans[i].phase)) ||
            !span_equal(self->kept[i].packed, pack(&self->plans[i], &self->arena)))
            close_plan(apply, self, &self->plans[i]);
    apply->lineup = NULL;
    plan_errands_close(apply, self->errands);
    arena_done(&self->arena);
    free(self);
}

void plan_lineup_spend(const struct apply *apply, const struct lineup *self, uint32_t *budget)
{
    plan_spend(apply, self->plan_count, store_entry_bytes(apply->store), budget);
}

const char *plan_lineup_artifact(const struct lineup *self)
{
    return self->artifact;
}

uint64_t plan_lineup_raised_ms(const struct lineup *self)
{
    return self->raised_ms;
}

struct plan *plan_lineup_plans(struct lineup *self, uint32_t *count)
{
    *count = self->plan_count;
    return self->plans;
}
