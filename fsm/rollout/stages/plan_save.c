/* What follows from any change of a plan: its moment, a round over the hosts, and the time of its next tick. */
#include "fsm/flags/flag_undo.h"
#include "fsm/flags/staging.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

/* Moments are times of the state, raised where needed: a change of a plan is later than all that happened on hosts before
 * it, and earlier than all that happens there afterwards, also within a millisecond. */
static uint64_t next_moment(struct apply *apply)
{
    struct store_meta *meta = store_meta(apply->store);
    meta->moment_ms = apply->time_ms > meta->moment_ms ? apply->time_ms + 1 : meta->moment_ms + 2;
    return meta->moment_ms;
}

uint64_t plan_moment(struct apply *apply)
{
    plan_take_over(apply);
    return next_moment(apply);
}

/* These rounds move no host that is at rest: see stay() in hosts/plan_follow.c. */
void plan_take_over(struct apply *apply)
{
    char artifact[NAME_BYTES_MAX + 1] = "";
    if (store_meta(apply->store)->moment_ms != 0)
        return;
    const uint64_t raised_ms = next_moment(apply);
    while (plan_artifact_after(apply_reader(apply), artifact, artifact))
        plan_round_begin_raised(apply, artifact, raised_ms);
}

/* The new revision has its hosts compared again. */
static void follow_freeze(const struct apply *apply, struct plan *plan)
{
    if (plan->phase != PLAN_ACTIVE || plan->was_frozen == (plan->frozen_by != NULL))
        return;
    plan->was_frozen = !plan->was_frozen;
    plan->revision++;
    if (plan->was_frozen)
        return;
    plan->thawed_ms = apply->time_ms;
    plan_move(apply, plan);
}

static void end_staged_change(struct apply *apply, const struct plan *plan)
{
    const struct plan_flags *flags = &plan->flags;
    if (plan->phase == PLAN_COMPLETED) {
        staging_complete(apply, plan->plan_id, plan->created_by, plan->reason);
        return;
    }
    staging_drop(apply, plan->plan_id);
    for (size_t i = 0;
         i < flags->key_count && plan->superseded_by == NULL && plan->stored.phase != PLAN_CANCELLED; i++) {
        flag_undo_hide(apply, flags->keys[i]);
        if (plan->guard.has_started && !flags->was_killed)
            staging_withdraw(apply, flags->keys[i], flags->digest);
    }
}

void plan_save(struct apply *apply, struct plan *plan)
{
    const bool has_ended_flags = plan_stages_flags(plan) && plan_phase_terminal(plan->phase);
    if (has_ended_flags && plan->phase != plan->stored.phase)
        end_staged_change(apply, plan);
    follow_freeze(apply, plan);
    if (plan->started && plan->revision != plan->stored.revision) {
        plan_round_begin(apply, plan->artifact.name);
        plan->unsettled = plan_round_waits(apply_reader(apply), plan->artifact.name);
    }
    if (plan_orders_starts(plan))
        start_plan_follow(apply, plan);
    plan->due_ms = plan_due_ms(plan, apply->time_ms);
    plan_write(apply, plan);
    if (has_ended_flags && plan_flags_count_holders(plan) + plan->flags.unserved == 0 &&
        !round_read(apply, plan->artifact.name).runs && !plan_round_has_lists(apply, plan->artifact.name))
        plan_unfile(apply, plan);
}
