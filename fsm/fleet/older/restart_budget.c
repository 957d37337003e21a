/* Whether a restart may take a host down, by the budget that it shares with the artifact's plans. */
#include "fsm/fleet/older/restart_internal.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"

void older_budget_init(struct restart_budget *self, struct apply *apply, const struct older_restart *restart)
{
    restart_budget_init(self, apply,
                        &(struct restart){.request = restart->request, .failed = restart->failed});
}

struct turn restart_budget_judge(struct restart_budget *self, const struct older_restart *restart,
                                 const struct host *host, enum turn_asker asker)
{
    struct apply *apply = self->apply;
    const struct plan *grouping = restart_budget_find_grouping(self, host);
    struct turn_request request = {.asker = asker,
                                   .host = host,
                                   .row = host_artifact(host, restart->request.artifact),
                                   .peers = {apply_reader(apply), host->host_id,
                                             self->count > 0 ? self->plans : NULL, &restart->request},
                                   .limit = restart->request.max_parallel,
                                   .began_ms = restart->started_ms,
                                   .despite_down_ms = restart->despite_down_ms,
                                   .despite[TURN_PARTNERS] = restart->request.despite_one_per,
                                   .switching = self->switching + restart->out_count,
                                   .down = self->down > restart->excused ? self->down - restart->excused : 0,
                                   .down_host = self->down_host};
    for (uint32_t i = self->count;
         grouping != NULL && i-- > 0;) { /* the newest plan with that label keeps the timer */
        request.grouping =
            version_same(self->plans[i].one_per, grouping->one_per) ? &self->plans[i] : request.grouping;
        request.is_surveying |= self->plans[i].budget.is_surveying;
    }
    struct turn turn = turn_judge(apply, &request, &self->arena);
    if (turn.has_asked &&
        request.grouping != NULL) { /* the timer wakes the restart if a partner doesn't answer */
        request.grouping->budget.look_ms = apply->time_ms + BUDGET_ANSWER_MS;
        request.grouping->due_ms = plan_earlier(request.grouping->due_ms, request.grouping->budget.look_ms);
        plan_write(apply, request.grouping);
    }
    if (turn.verdict == TURN_ASK_AGAIN || (turn.rule == TURN_WITNESS && request.switching > 0))
        turn.hosts.count = 0;
    return turn;
}

void restart_budget_survey(struct apply *apply, const struct older_restart *restart)
{
    struct restart_budget self;
    const char *label = NULL;
    older_budget_init(&self, apply, restart);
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
