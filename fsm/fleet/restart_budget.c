#include "fsm/fleet/restart_budget.h"

#include <string.h>

#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/turns/levels.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/turns/witness.h"
#include "fsm/rollout/wanted/wanted.h"

/* An open plan also counts a host on which this restart has failed. By resuming, the operator has continued past that one. */
static uint64_t count_down_hosts(struct restart_budget *self, const struct plan *plan,
                                 const struct restart *restart)
{
    const struct slot_hosts down = slot_find_hosts(apply_reader(self->apply), plan, SLOT_DOWN, &self->arena);
    uint64_t count = plan->budget.slots[SLOT_DOWN];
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
    if (!level_rules(apply->level)->has_budget)
        return;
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

/* That of the newest plan that has one for the host. */
static const char *find_one_per(const struct restart_budget *self, const struct host *host)
{
    for (const struct plan *plan = self->plans; self->count > 0 && plan < self->plans + self->count; plan++) {
        const struct candidate who = candidate_host(plan, host);
        if (plan->one_per != NULL && plan_stage_of(plan, &who) != PLAN_STAGE_NONE)
            return plan->one_per;
    }
    return NULL;
}

static bool stays_busy(struct restart_budget *self, const char *artifact, const char *host_id)
{
    struct host host;
    const struct host_artifact *row = host_read(apply_reader(self->apply), host_id, self->apply->arena, &host)
                                          ? host_artifact(&host, artifact)
                                          : NULL;
    if (row == NULL || standing_of(&host, row) >= STANDING_SILENT)
        return true;
    if (row->evidence.asked != 0)
        return self->apply->time_ms >= row->evidence.asked_ms + BUDGET_ANSWER_MS;
    return standing_last(&host, row) != STANDING_UP && !host_row_is_changing(row) && row->restart_id == NULL;
}

/* The plan's timer wakes the restart if one of them doesn't answer. */
static bool ask_partners(struct restart_budget *self, const struct host *host, const char *label)
{
    struct plan *plan = self->plans;
    while (!version_same(plan->one_per, label))
        plan++;
    if (!peers_ask_partners(self->apply, plan, host,
                            self->fresh_ms != 0 ? self->fresh_ms : self->apply->time_ms - BUDGET_ANSWER_MS))
        return false;
    plan->budget.look_ms = self->apply->time_ms + BUDGET_ANSWER_MS;
    plan->due_ms = plan_earlier(plan->due_ms, plan->budget.look_ms);
    plan_write(self->apply, plan);
    return true;
}

static bool has_had_turn(const struct restart *restart, const char *host_id)
{
    for (size_t i = 0; i < restart->early_count; i++)
        if (strcmp(restart->early[i], host_id) == 0)
            return true;
    return restart->after != NULL && strcmp(host_id, restart->after) <= 0;
}

static struct restart_verdict judge_witness(struct restart_budget *self, const struct restart *restart,
                                            const struct host *host)
{
    const struct witness_search search = {.peers = {apply_reader(self->apply), host->host_id,
                                                    self->count > 0 ? self->plans : NULL, &restart->request},
                                          .host = host,
                                          .fresh_ms = self->fresh_ms,
                                          .limit = restart->request.max_parallel,
                                          .despite_down_ms = restart->despite_down_ms};
    const struct witness witness = witness_find(&search, &self->arena);
    for (uint32_t i = 0; i < witness.unasked.count; i++)
        evidence_ask(self->apply, witness.unasked.ids[i], restart->request.artifact);
    if (witness.verdict != WITNESS_MISSING)
        return (struct restart_verdict){.may_go = witness.verdict == WITNESS_FOUND || self->fresh_ms == 0};
    uint32_t next = 0;
    while (next + 1 < witness.down.count && has_had_turn(restart, witness.down.ids[next]))
        next++;
    return (struct restart_verdict){
        .culprit = self->switching + restart->out_count == 0 ? witness.down.ids[next] : NULL,
        .is_last = true};
}

struct restart_verdict restart_budget_judge(struct restart_budget *self, const struct restart *restart,
                                            const struct host *host)
{
    const struct reader reader = apply_reader(self->apply);
    const char *artifact = restart->request.artifact;
    const struct host_artifact *row = host_artifact(host, artifact);
    const uint64_t switching = self->switching + restart->out_count,
                   down = self->down > restart->excused ? self->down - restart->excused : 0;
    const bool is_up = standing_last(host, row) == STANDING_UP;
    struct restart_verdict verdict = {.may_go = false};
    if (budget_count_free(restart->request.max_parallel, switching, down,
                          is_up ? CLAIM_SERVING : CLAIM_OUT) == 0) {
        for (uint32_t i = 0; switching == 0 && verdict.culprit == NULL && i < self->count; i++)
            verdict.culprit = slot_find_hosts(reader, &self->plans[i], SLOT_DOWN, &self->arena).ids[0];
        if (!version_same(verdict.culprit, host->host_id))
            return verdict;
    }
    const char *label = is_up && !restart->request.despite_one_per ? find_one_per(self, host) : NULL;
    for (uint32_t i = 0; label != NULL && i < self->count; i++)
        if (self->plans[i].budget.is_surveying)
            return (struct restart_verdict){.may_go = false};
    const char *partner =
        group_find_busy(reader, artifact, group_of(host, label), host->host_id, &self->arena);
    if (partner == NULL && label != NULL && ask_partners(self, host, label))
        return (struct restart_verdict){.may_go = false};
    if (partner != NULL)
        return (struct restart_verdict){.culprit = stays_busy(self, artifact, partner) ? partner : NULL,
                                        .label = label};
    return is_up ? judge_witness(self, restart, host) : (struct restart_verdict){.may_go = true};
}

void restart_budget_note(const struct restart_budget *self, const struct host *host)
{
    const char *label = find_one_per(self, host);
    if (label != NULL)
        (void)group_set_busy(self->apply, self->plans->artifact.name, label, host->host_id,
                             group_of(host, label));
}

void restart_budget_survey(struct apply *apply, const struct restart *restart)
{
    struct restart_budget self;
    const char *label = NULL;
    restart_budget_init(&self, apply, restart);
    for (uint32_t i = 0; i < self.count; i++) {
        struct plan *plan = &self.plans[i];
        if (plan->one_per == NULL || version_same(plan->one_per, label))
            continue;
        label = plan->one_per;
        plan_begin_survey(apply, plan);
        plan_write(apply, plan);
    }
    restart_budget_done(&self);
}

void restart_budget_tell(struct apply *apply, const struct restart *restart, const char **host_ids,
                         size_t count)
{
    const char *artifact = restart->request.artifact;
    if (!level_rules(apply->level)->has_budget || count == 0)
        return;
    for (size_t i = 0; apply->errands != NULL && i < count; i++)
        plan_settle_ask(apply->errands, host_ids[i], artifact);
    if (apply->errands == NULL && plan_newest(apply_reader(apply), artifact, apply->arena) != NULL)
        plan_round_join(apply, artifact, host_ids, count);
}
