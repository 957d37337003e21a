/* Opens, promotes and closes a plan's stages. */
#include <inttypes.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/aftercare_store.h"
#include "fsm/rollout/storage/confined_store.h"
#include "fsm/rollout/storage/storage.h"

/* --- phases and clocks --- */

static void clock_start(const struct apply *apply, struct plan_stage *stage)
{
    if (stage->phase != STAGE_OPEN || stage->clock_running)
        return;
    stage->clock_running = true;
    stage->clock_since_ms = apply->time_ms;
}

static void clock_stop(const struct apply *apply, struct plan_stage *stage)
{
    stage->clock_ms = stage_open_ms(stage, apply->time_ms);
    stage->clock_running = false;
    stage->clock_since_ms = 0;
}

void plan_enter(struct apply *apply, struct plan *plan, enum plan_event event)
{
    const struct plan_rule *rule = plan_rule_find(event, plan->phase);
    CHECK(rule != NULL, "event %d in phase %s", (int)event, plan_phase_names[plan->phase]);
    const bool ends = plan_phase_terminal(rule->to) && plan->phase != rule->to;
    plan->phase = rule->to;
    plan->revision++;
    plan->updated_ms = apply->time_ms;
    if (plan->phase == PLAN_ACTIVE)
        clock_start(apply, &plan->stages[plan->current]);
    else
        clock_stop(apply, &plan->stages[plan->current]);
    if (!ends)
        return;
    plan->ended_ms = plan_moment(apply);
    if (plan->phase != PLAN_COMPLETED)
        plan->repeated_ms = plan_moment(apply);
}

void plan_move(const struct apply *apply, struct plan *plan)
{
    plan->moved_ms = apply->time_ms;
    plan->updated_ms = apply->time_ms;
    plan->stuck_recorded = plan->guard.wait_recorded = false;
}

static void monitor_stage_opened(struct plan *plan)
{
    if (plan->monitor.gate == PLAN_WATCH_PASSED)
        plan->monitor.gate = PLAN_WATCHED;
    plan->monitor.until_ms = 0;
}

/* A person who passes a stage accepts its errors so far, and a silent canary. */
static void guard_stage_opened(struct plan *plan)
{
    struct plan_guard *guard = &plan->guard;
    plan->stages[plan->current].spec.max_parallel = guard_pace(&guard->spec, guard_count_live(plan));
    guard->score.doubt = DOUBT_NONE;
    if (plan->current == 0)
        return;
    const bool is_forced = plan->stages[plan->current - 1].forced;
    release_score_next_stage(&guard->score, is_forced);
    if (is_forced && guard->misses >= GUARD_MISSES_MAX)
        guard->misses = guard->look_ms = 0;
}

/* A watch belongs to one run of its stage's clock. */
void plan_renew_watch(const struct apply *apply, struct plan *plan)
{
    struct plan_stage *stage = &plan->stages[plan->current];
    if (!monitor_watches(plan) || plan_phase_terminal(plan->phase))
        return;
    clock_stop(apply, stage);
    if (plan->phase == PLAN_ACTIVE)
        clock_start(apply, stage);
    monitor_stage_opened(plan);
    release_score_begin_again(&plan->guard.score);
    plan->start.suspicion = NULL;
}

void plan_begin_survey(struct apply *apply, struct plan *plan)
{
    if (plan->one_per == NULL || !plan->started)
        return;
    plan->budget.is_surveying = true;
    plan->budget.surveyed_ms = apply->time_ms;
    plan_round_begin(apply, plan->artifact.name);
}

static void open_stage(struct apply *apply, struct plan *plan, size_t index)
{
    struct plan_stage *stage = &plan->stages[index];
    CHECK(stage->phase == STAGE_PENDING && plan->phase == PLAN_ACTIVE, "stage %zu of %s opens in phase %s",
          index, plan->plan_id, plan_phase_names[plan->phase]);
    if (!plan->started && plan_kind(plan)->keeps_history)
        confined_note_start(apply, plan);
    plan->current = index;
    plan->started = true;
    monitor_stage_opened(plan);
    plan_begin_survey(apply, plan);
    if (plan_is_guarded(plan))
        guard_stage_opened(plan);
    stage->phase = STAGE_OPEN;
    stage->opened_ms = plan_moment(apply);
    clock_start(apply, stage);
    /* hosts are compared first: plan_save() begins the round */
    plan->unsettled = plan->has_fleet = host_any(apply_reader(apply));
    stage->met = stage->spec.target.node_count != 0; /* gates wait for those that it names */
    stage->counted_ms = stage_is_share(stage) ? NEVER_COUNTED : 0;
    plan->revision++;
    plan_move(apply, plan);
    plan_record(apply, plan, stage->spec.stage_id, EVENT_ROLLOUT_STAGE_OPENED, "open", NULL, "plan_id",
                plan->plan_id, "stage_id", stage->spec.stage_id, "stage", apply_number(apply, index + 1),
                "stages", apply_number(apply, plan->stage_count), NULL);
}

void plan_stage_begin(const struct apply *apply, struct plan *plan)
{
    struct plan_stage *stage = &plan->stages[plan->current];
    if (stage->met && !stage_uncounted(stage))
        stage->idle_ms = stage_open_ms(stage, apply->time_ms);
}

void plan_open_first(struct apply *apply, struct plan *plan)
{
    plan->order = plan_order_next(apply, plan->artifact.name);
    budget_take_default(plan);
    open_stage(apply, plan, 0);
}

void plan_close_stage(struct apply *apply, struct plan *plan, enum stage_phase phase)
{
    struct plan_stage *stage = &plan->stages[plan->current];
    CHECK(stage->phase == STAGE_OPEN, "stage %s is %s", stage->spec.stage_id,
          stage_phase_names[stage->phase]);
    CHECK(phase != STAGE_OPEN && phase != STAGE_PENDING, "stage %s closes as %s", stage->spec.stage_id,
          stage_phase_names[phase]);
    clock_stop(apply, stage);
    if (stage_uncounted(stage))
        stage->counted_ms = plan_moment(apply); /* there was nobody: who comes later is in it by proportion */
    stage->phase = phase;
    stage->closed_ms = apply->time_ms;
    plan->revision++;
    plan_move(apply, plan);
    plan_tell_nodes(apply, plan, plan->current, true);
}

static void promote_stage(struct apply *apply, struct plan *plan, bool forced)
{
    struct plan_stage *stage = &plan->stages[plan->current];
    stage->forced = forced;
    stage->is_omitted = plan_is_guarded(plan) && guard_stage_is_empty(plan);
    plan_close_stage(apply, plan, STAGE_PROMOTED);
    plan_record(apply, plan, stage->spec.stage_id, EVENT_ROLLOUT_STAGE_PROMOTED, "promote", NULL, "plan_id",
                plan->plan_id, "stage_id", stage->spec.stage_id, "forced", forced ? "true" : "false", NULL);
}

static void leave_stage(struct apply *apply, struct plan *plan)
{
    CHECK(plan->stages[plan->current].phase != STAGE_OPEN, "(1) plan %s leaves stage %" PRIu64 " open",
          plan->plan_id, plan->current);
    if (plan->current + 1 < plan->stage_count) {
        open_stage(apply, plan, plan->current + 1);
        return;
    }
    plan_enter(apply, plan, PLAN_EVENT_COMPLETE);
    plan->guard.has_completed = plan_is_guarded(plan);
    if (plan->guard.score.detail.applies && plan_kind(plan)->keeps_history)
        aftercare_file(apply, plan);
    plan_move(apply, plan);
    plan_tell_all_nodes(apply, plan);
    plan_record(apply, plan, NULL, plan_event_info(PLAN_EVENT_COMPLETE)->event_name, "complete", NULL,
                "previous_phase", plan_phase_names[PLAN_ACTIVE], "new_phase", plan_phase_names[plan->phase],
                NULL);
}

/* Each host is asked when the round compares it. */
static void ask_hosts_again(struct apply *apply, struct plan *plan)
{
    plan->stages[plan->current].asked_ms = apply->time_ms;
    plan_round_begin(apply, plan->artifact.name);
    plan->unsettled = plan_round_waits(apply_reader(apply), plan->artifact.name);
}

uint32_t plan_advance(struct apply *apply, struct plan *plan)
{
    uint32_t promoted = 0;
    while (plan_stage_done(plan, apply->time_ms)) {
        if (plan_must_ask_again(plan, apply->time_ms)) {
            ask_hosts_again(apply, plan);
            break;
        }
        if (plan->guard.spec.skip_promote) { /* plan_guard_run() rolls it back */
            plan->guard.rehearsal = REHEARSAL_PROVEN;
            break;
        }
        promote_stage(apply, plan, false);
        leave_stage(apply, plan);
        promoted++;
    }
    CHECK(promoted <= PLAN_STAGES_MAX, "%u promotions", promoted);
    return promoted;
}

/* A completed release becomes the version of new hosts, and the destination of rollbacks. */
bool plan_may_skip(const struct plan *plan)
{
    const bool completes =
        plan_is_guarded(plan) && plan->phase == PLAN_ACTIVE && plan->current + 1 == plan->stage_count;
    return !completes || plan_sum(plan, NODE_ACTIVATED) > 0 ||
           plan_sum(plan, NODE_OFFERED) + plan_sum(plan, NODE_FAILED) == 0;
}

bool plan_skip_permit(struct apply *apply, const struct plan *plan)
{
    if (plan_may_skip(plan))
        return true;
    apply_refuse_with(apply, RESULT_STAGE_PHASE, "stage_phase",
                      stage_phase_names[plan->stages[plan->current].phase],
                      "skipping would complete plan \"%s\", although %s has started on no host; wait for "
                      "one, or roll it back",
                      plan->plan_id, plan->artifact.version);
    return false;
}

void plan_skip(struct apply *apply, struct plan *plan)
{
    if (plan->guard.spec.skip_promote) {
        plan->guard.rehearsal = REHEARSAL_SKIPPED;
        return;
    }
    if (budget_applies(plan) && apply->level < LEVEL_8)
        plan->budget.excused_ms = plan_moment(apply);
    plan->halted = false;
    if (plan->phase == PLAN_COMPLETED)
        return; /* there is no stage to skip: late nodes are offered the artifact again */
    const bool halted = plan->stages[plan->current].phase == STAGE_HALTED;
    uint32_t budget = PLAN_WAVE_NODES_MAX;
    if (plan->stages[plan->current].phase == STAGE_OPEN)
        promote_stage(apply, plan, true);
    leave_stage(apply, plan);
    if (halted && plan->phase == PLAN_ACTIVE)
        plan->leaving = plan->current; /* the stage before it, counted from 1 */
    plan_leaving_run(apply, plan, &budget);
    plan_advance(apply, plan);
}

void plan_accept_comparison(struct apply *apply, struct plan *plan)
{
    plan->guard.comparison_accepted = true;
    plan->guard.wait_recorded = false;
    plan->revision++;
    if (plan->stuck_recorded) /* otherwise the monitor's period needn't start over */
        plan_move(apply, plan);
    plan_advance(apply, plan);
}

void plan_supersede(struct apply *apply, struct plan *plan, const char *by)
{
    const char *previous_phase = plan_phase_names[plan->phase];
    if (plan->stages[plan->current].phase == STAGE_OPEN)
        plan_close_stage(apply, plan, STAGE_HALTED);
    plan_enter(apply, plan, PLAN_EVENT_CANCEL);
    plan->halted = false;
    plan->repeated_ms = 0;
    plan->superseded_by = by;
    plan_revert_start(apply, plan, &(struct plan_recover){.policy = REVERT_KEEP});
    plan->last_reason =
        arena_printf(plan->arena, "superseded by %s%s", plan_stages_flags(plan) ? "" : "plan ", by);
    plan->last_actor = NULL;
    plan_tell_all_nodes(apply, plan);
    plan_record(apply, plan, NULL, EVENT_ROLLOUT_PLAN_CANCELLED, "supersede", plan->last_reason,
                "previous_phase", previous_phase, "new_phase", plan_phase_names[plan->phase], "superseded_by",
                by, NULL);
}
