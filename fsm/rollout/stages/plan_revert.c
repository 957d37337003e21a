/* The state of a plan's rollback: how it starts, and when it is done. plan_wave.c makes its offers. */
#include "base/check.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/offers.h"

/* It keeps starting the destination. Each repeat that sent another host there could strand one more. */
static bool is_first_host_stranded(struct apply *apply, const struct plan *plan)
{
    struct host host;
    if (plan->budget.failed == NULL ||
        !host_read(apply_reader(apply), plan->budget.failed, apply->arena, &host))
        return false;
    const struct host_artifact *row = host_artifact(&host, plan->artifact.name);
    return host.silent_ms == 0 && host_arrival(row) == ARRIVAL_NOT_STARTING && row->action == HOST_REVERT;
}

/* Then the destination may be another one. */
static bool withdraws_more(struct apply *apply, const struct plan_recover *request)
{
    bool does = false;
    for (size_t i = 0; i < request->with_plan_count && !does; i++) {
        struct plan other;
        SCOPED_ARENA(one, PLAN_ARENA_BYTES);
        does = name_valid(request->with_plans[i]) &&
               plan_read_alone(apply_reader(apply), request->with_plans[i], &one, &other) &&
               (!plan_is_withdrawn(&other) || other.ended_ms >= apply->time_ms);
    }
    return does;
}

void plan_revert_start(struct apply *apply, struct plan *plan, const struct plan_recover *request)
{
    const uint32_t policy = request->policy;
    CHECK(plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED,
          "plan %s is %s, and brings nodes back", plan->plan_id, plan_phase_names[plan->phase]);
    if (plan_stages_flags(plan)) /* nothing has to be offered */
        return;
    budget_take_default(plan);
    plan->budget.is_paused = false;
    plan->budget.doubted_ms = 0;
    if (policy == REVERT_KEEP || request->pace != REVERT_STAGED || !is_first_host_stranded(apply, plan) ||
        withdraws_more(apply, request))
        plan->budget.failed = NULL;
    plan->budget.arrived_ms = 0; /* the destination may be another one now */
    if (policy != REVERT_KEEP && request->pace == REVERT_STAGED)
        plan_begin_survey(apply, plan);
    plan->revert = (struct plan_revert){
        .state = policy == REVERT_KEEP                          ? REVERT_KEPT
                 : !text_given(plan->artifact.previous_version) ? REVERT_NO_TARGET
                                                                : REVERT_RUNNING,
        .pace = request->pace,
        .policy = policy,
        .started_ms = apply->time_ms,
        .nodes = plan_exposed(plan),
    };
    if (plan->revert.state == REVERT_NO_TARGET)
        plan->revert.policy = REVERT_KEEP;
    if (plan->revert.state != REVERT_RUNNING)
        plan->revert.ended_ms = apply->time_ms;
    if (plan->revert.state != REVERT_RUNNING)
        return;
    plan->revert.wave_seconds =
        request->wave_seconds == 0 ? PLAN_WAVE_SECONDS_DEFAULT : request->wave_seconds;
    plan->revert.to = plan_way_back(apply_reader(apply), plan, plan->arena);
}

void plan_revert_open_wave(struct plan *plan, uint64_t wave_seconds)
{
    plan->revert.state = REVERT_RUNNING;
    plan->revert.policy = REVERT_PREVIOUS;
    plan->revert.ended_ms = 0;
    plan->revert.wave_seconds = wave_seconds == 0 ? PLAN_WAVE_SECONDS_DEFAULT : wave_seconds;
}

/* A host that went silent in its switch counts against all plans of its undo. */
static bool holds_up_undo(const struct plan *plan)
{
    const struct budget_pool *pool = plan->pool;
    if (pool == NULL || plan->budget.undo == 0 || plan->budget.slots[SLOT_LOST] == 0)
        return false;
    for (const struct plan *other = pool->plans; other < pool->plans + pool->count; other++)
        if (other->budget.undo == plan->budget.undo && budget_has_waiting(other))
            return true;
    return false;
}

/* The wave's time is up, and all hosts that still owe an answer are silent. They keep their offer, and the rollback runs again when
 * one of them returns. A paused rollback stays open, since its end would lift the pause. */
static bool awaits_only_dead_hosts(const struct apply *apply, const struct plan *plan)
{
    const struct plan_budget *budget = &plan->budget;
    const uint64_t owing = plan_sum(plan, NODE_REVERT_OFFERED),
                   idle = budget->slots[SLOT_AWAY] + budget->slots[SLOT_LOST] + budget->slots[SLOT_EXCUSED];
    return apply->level >= LEVEL_8 && plan_exposed(plan) == 0 && plan_wave_awaited_until(plan) == 0 &&
           owing <= budget->silent && owing <= idle && budget_count_switching(plan) == 0 &&
           !budget->is_paused && !holds_up_undo(plan);
}

void plan_wave_follow(const struct apply *apply, struct plan *plan)
{
    struct plan_revert *revert = &plan->revert;
    const uint64_t concerned = plan_exposed(plan) + plan_sum(plan, NODE_REVERT_OFFERED) +
                               plan_sum(plan, NODE_REVERTED) + plan_sum(plan, NODE_REVERT_FAILED);
    if (revert->state == REVERT_NO_TARGET && plan_sum(plan, NODE_REVERT_OFFERED) > 0)
        plan_revert_open_wave(plan, 0);
    if (revert->state != REVERT_RUNNING && revert->state != REVERT_DONE)
        return;
    revert->nodes =
        concerned > revert->nodes ? concerned : revert->nodes; /* some had activated it meanwhile */
    const bool is_answered = plan_wave_is_answered(plan),
               is_abandoned = !is_answered && awaits_only_dead_hosts(apply, plan);
    if (is_abandoned && revert->state == REVERT_RUNNING && plan->budget.slots[SLOT_LOST] > 0)
        plan->budget.look_ms = apply->time_ms; /* a round frees those slots */
    revert->state = is_answered || is_abandoned ? REVERT_DONE : REVERT_RUNNING;
    plan->budget.is_paused &= revert->state == REVERT_RUNNING || plan->budget.undo != 0;
    if (revert->state == REVERT_RUNNING)
        revert->ended_ms = 0;
    else if (revert->ended_ms == 0)
        revert->ended_ms = apply->time_ms;
}
