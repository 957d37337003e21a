#include "fsm/fleet/restart_budget.h"

#include "fsm/fleet/older/older.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/wanted/wanted.h"

/* An open plan also counts a host on which this restart has failed. By resuming, the operator has continued past that one. */
static uint64_t count_down_hosts(struct restart_budget *self, const struct plan *plan,
                                 const struct restart *restart)
{
    const struct slot_hosts down = slot_find_hosts(apply_reader(self->apply), plan, SLOT_DOWN, &self->arena);
    uint64_t count = plan->budget.slots[SLOT_DOWN];
    self->down_host = self->down_host != NULL ? self->down_host : down.ids[0];
    for (uint32_t i = 0; i < down.count; i++)
        for (size_t j = 0; j < restart->failed.named_count; j++)
            count -= version_same(down.ids[i], restart->failed.named[j].host_id);
    return count;
}

void restart_budget_init(struct restart_budget *self, struct apply *apply, const struct restart *restart)
{
    const struct restart_request *request = &restart->request;
    const char *plan_ids[PLAN_STARTED_MAX];
    *self = (struct restart_budget){.apply = apply};
    arena_init(&self->arena, PLAN_LINEUP_BYTES);
    const uint32_t found =
        plan_started(apply_reader(apply), request->artifact, &self->arena, PLAN_STARTED_MAX, plan_ids);
    self->plans = arena_new(&self->arena, (found + 1) * sizeof *self->plans);
    for (uint32_t i = 0; i < found; i++) {
        struct plan *plan = &self->plans[self->count];
        if (!plan_read_alone(apply_reader(apply), plan_ids[i], &self->arena, plan) ||
            !budget_meets_labels(plan, request->labels, request->label_count))
            continue;
        self->switching += budget_count_switching(plan);
        self->down += count_down_hosts(self, plan, restart);
        self->count++;
    }
}

void restart_budget_done(struct restart_budget *self)
{
    arena_done(&self->arena);
}

struct plan *restart_budget_find_grouping(const struct restart_budget *self, const struct host *host)
{
    for (struct plan *plan = self->plans; self->count > 0 && plan < self->plans + self->count; plan++)
        if ((plan->one_per != NULL || (plan->policy.drops_one_per && plan->phase == PLAN_COMPLETED)) &&
            plan_has_host(plan, host))
            return plan->one_per != NULL ? plan : NULL;
    return NULL;
}

void restart_budget_note(const struct restart_budget *self, const struct host *host)
{
    const struct plan *plan = restart_budget_find_grouping(self, host);
    if (plan != NULL)
        (void)group_set_busy(self->apply, plan->artifact.name, plan->one_per, host->host_id,
                             group_of(host, plan->one_per));
}

struct budget_restarts budget_read_restarts(struct reader reader, const char *artifact, struct arena *arena)
{
    if (reader_meta(reader)->level < LEVEL_8)
        return older_read_budget(reader, artifact, arena);
    const struct start_ids busy = start_read_ids(reader, start_busy_key(artifact), arena);
    struct budget_restarts self = {.all = arena_new(arena, (busy.count + 1) * sizeof *self.all)};
    for (size_t i = 0; i < busy.count; i++) {
        struct plan plan;
        if (!start_plan_read(reader, busy.ids[i], arena, &plan))
            continue;
        const struct plan_target *scope = &plan.stages[0].spec.target;
        struct budget_restart *each = &self.all[self.count++];
        *each = (struct budget_restart){.switching = budget_count_switching(&plan),
                                        .down = plan.budget.slots[SLOT_DOWN] + plan.budget.slots[SLOT_LOST],
                                        .labels = scope->labels,
                                        .label_count = scope->label_count};
        each->hosts = arena_new(arena, (each->switching + 1) * sizeof *each->hosts);
        each->hosts[each->switching] = slot_find_hosts(reader, &plan, SLOT_DOWN, arena).ids[0];
        self.down += each->down;
    }
    return self;
}
