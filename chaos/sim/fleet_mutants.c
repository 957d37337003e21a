/* Planted mistakes in what hosts should run (fsm/rollout/wanted/wanted.c) and in how they follow it (plan_follow.c): the linker
 * leads calls of these functions here, so all nodes and the reference make the same mistake. */
#include <string.h>

#include "base/arena.h"
#include "chaos/sim/mutants.h"
#include "fsm/rollout/wanted/seat.h"

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker looks for these names */
struct wanted __real_wanted_version(const struct wanted_plan *plans, size_t plan_count,
                                    const struct wanted_host *host, bool all_turns);
struct wanted __wrap_wanted_version(const struct wanted_plan *plans, size_t plan_count,
                                    const struct wanted_host *host, bool all_turns);
uint64_t __real_plan_room(const struct plan *plan, uint64_t stage);
uint64_t __wrap_plan_room(const struct plan *plan, uint64_t stage);
void __real_plan_round_begin(struct apply *apply, const char *artifact);
void __wrap_plan_round_begin(struct apply *apply, const char *artifact);
void __real_plan_host_settle_all(struct apply *apply, const char *host_id);
void __wrap_plan_host_settle_all(struct apply *apply, const char *host_id);
bool __real_host_offer(struct apply *apply, const char *host_id, const char *artifact, const char *version,
                       const char *plan_id, enum host_action action);
bool __wrap_host_offer(struct apply *apply, const char *host_id, const char *artifact, const char *version,
                       const char *plan_id, enum host_action action);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static void spoil_plan(struct wanted_plan *plan)
{
    plan->keeps |= mutant_is("bad-version-stays");
    if (mutant_is("way-back-forgotten"))
        plan->previous_version = NULL;
    if (mutant_is("refusal-forgotten"))
        plan->failed_ms = 0;
    if (mutant_is("pause-forgotten")) {
        plan->halted = false;
        plan->phase = plan->phase == PLAN_PAUSED ? PLAN_ACTIVE : plan->phase;
    }
    if (mutant_is("target-forgotten") && plan->started_ms != 0)
        plan->may_have = plan->has = plan->offers = true;
}

/* The same plan where the caller has it. @param reversed  they were asked in the other order */
static const struct wanted_plan *original(const struct wanted_plan *plans, size_t plan_count,
                                          const struct wanted_plan *spoilt, const struct wanted_plan *found,
                                          bool reversed)
{
    if (found == NULL)
        return NULL;
    const size_t place = (size_t)(found - spoilt);
    return &plans[reversed ? plan_count - 1 - place : place];
}

struct wanted __wrap_wanted_version(const struct wanted_plan *plans, size_t plan_count,
                                    const struct wanted_host *host, bool all_turns)
{
    const bool reversed = mutant_is("oldest-plan-first");
    struct wanted_plan spoilt[PLAN_STARTED_MAX];
    struct wanted_host is = *host;
    for (size_t i = 0; i < plan_count; i++) {
        spoilt[i] = plans[reversed ? plan_count - 1 - i : i];
        spoil_plan(&spoilt[i]);
    }
    if (mutant_is("hand-forgotten"))
        is.by_hand_ms = 0;
    struct wanted wanted =
        __real_wanted_version(spoilt, plan_count, &is, all_turns || mutant_is("turns-for-all"));
    wanted.by = original(plans, plan_count, spoilt, wanted.by, reversed);
    wanted.waits_for = original(plans, plan_count, spoilt, wanted.waits_for, reversed);
    return wanted;
}

uint64_t __wrap_plan_room(const struct plan *plan, uint64_t stage)
{
    return mutant_is("room-for-all") ? UINT64_MAX : __real_plan_room(plan, stage);
}

void __wrap_plan_round_begin(struct apply *apply, const char *artifact)
{
    if (!mutant_is("round-forgotten"))
        __real_plan_round_begin(apply, artifact);
}

void __wrap_plan_host_settle_all(struct apply *apply, const char *host_id)
{
    if (!mutant_is("labels-unheard"))
        __real_plan_host_settle_all(apply, host_id);
}

bool __wrap_host_offer(struct apply *apply, const char *host_id, const char *artifact, const char *version,
                       const char *plan_id, enum host_action action)
{
    return __real_host_offer(apply, host_id, artifact, version, plan_id,
                             mutant_is("return-offered-as-new") ? HOST_ACTIVATE : action);
}
