/* What follows from any change of a plan: its moment, a round over the hosts, and the time of its next tick. */
#include "fsm/rollout/gates/gates.h"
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

/* All artifacts are gone through after the level was raised: see stay(). */
void plan_take_over(struct apply *apply)
{
    char artifact[NAME_BYTES_MAX + 1] = "";
    if (apply->level < LEVEL_3 || store_meta(apply->store)->moment_ms != 0)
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

void plan_save(struct apply *apply, struct plan *plan)
{
    follow_freeze(apply, plan);
    if (plan->level >= LEVEL_3 && plan->started && plan->revision != plan->stored.revision) {
        plan_round_begin(apply, plan->artifact.name);
        plan->unsettled = plan_round_waits(apply_reader(apply), plan->artifact.name);
    }
    plan->due_ms = plan_due_ms(plan, apply->time_ms);
    plan_write(apply, plan);
}
