/* The bugs that can be planted in whole nodes and agents. The linker leads calls here, so all nodes and the reference make
 * the same mistake. */
#include <string.h>

#include "agent/sync/node_choice.h"
#include "base/arena.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"
#include "node/requests/service.h"

/* clang-format off */
const struct mutant sim_mutants[] = {
    HOOK("bad-version-stays", "a rollback lets all hosts keep what they run",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("way-back-forgotten", "no plan knows what ran before it",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("refusal-forgotten", "a host is offered what it has given up",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("pause-forgotten", "plans that are paused or halted go on to offer their version",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("target-forgotten", "every plan that has started has every host",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("oldest-plan-first", "the oldest plan decides what a host runs",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("hand-forgotten", "what was changed on a host by hand is changed back",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("turns-for-all", "hosts are offered a version before it is their turn",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("room-for-all", "a stage lets any number of hosts change at the same time",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("round-forgotten", "hosts aren't compared when a plan has changed",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("labels-unheard", "hosts aren't compared when they are new, or have other labels",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("return-offered-as-new", "a host that shall go back is told to go forward",
         .caught_by = "fleet", .seeds = 200, .faults = "handover", .scenario = "plans", .nodes = 1),
    HOOK("offers-unconfirmed", "a node hands out a version without asking whether it is up to date",
         .caught_by = "fleet", .seeds = 200, .faults = "isolate,hung-disk,slow-disk,far", .scenario = "plans", .nodes = 3),
    HOOK("timer-proves", "a host counts without answering",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "dead-canary", .nodes = 1),
    HOOK("asked-once", "a stage doesn't ask again before the next one opens",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "dead-canary", .nodes = 1),
    HOOK("quota-forgotten", "a guarded release offers to all hosts at once",
         .caught_by = "fleet", .seeds = 30, .faults = "handover", .scenario = "releases", .nodes = 1),
    HOOK("errors-ignored", "a guarded release sees no errors",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "releases", .nodes = 1),
    HOOK("offline-awaited", "a guarded release waits for hosts that are offline",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "releases", .nodes = 1),
    HOOK("pace-forgotten", "a staged rollback switches a whole stage at once",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "overtaking", .nodes = 1),
    HOOK("never-superseded", "an overtaken plan keeps running",
         .caught_by = "release", .seeds = 30, .faults = "handover", .scenario = "overtaking", .nodes = 1),
    HOOK("agents-stay", "agents stay at a stale node",
         .caught_by = "lasting", .seeds = 20, .scenario = "sick-node"),
    RULE("knows-stale", KNOWS_STALE, "a sick node takes itself for current",
         .caught_by = "lasting", .seeds = 20, .scenario = "sick-node"),
    RULE("adaptive-timeouts", ADAPTIVE_TIMEOUTS, "elections keep their timeout on slow disks",
         .caught_by = "lasting", .seeds = 20, .scenario = "slow-disks"),
    {0},
};
/* clang-format on */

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

WRAP(wanted_version, struct wanted, const struct wanted_plan *plans, size_t plan_count,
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
        REAL(wanted_version)(spoilt, plan_count, &is, all_turns || mutant_is("turns-for-all"));
    wanted.by = original(plans, plan_count, spoilt, wanted.by, reversed);
    wanted.waits_for = original(plans, plan_count, spoilt, wanted.waits_for, reversed);
    return wanted;
}

WRAP(plan_room, uint64_t, const struct plan *plan, uint64_t stage)
{
    return mutant_is("room-for-all") ? UINT64_MAX : REAL(plan_room)(plan, stage);
}

WRAP(plan_round_begin, void, struct apply *apply, const char *artifact)
{
    if (!mutant_is("round-forgotten"))
        REAL(plan_round_begin)(apply, artifact);
}

WRAP(plan_host_settle_all, void, struct apply *apply, const char *host_id)
{
    if (!mutant_is("labels-unheard"))
        REAL(plan_host_settle_all)(apply, host_id);
}

WRAP(host_offer, bool, struct apply *apply, const char *host_id, const char *artifact, const char *version,
     const char *plan_id, enum host_action action)
{
    return REAL(host_offer)(apply, host_id, artifact, version, plan_id,
                            mutant_is("return-offered-as-new") ? HOST_ACTIVATE : action);
}

WRAP(service_confirm, enum error_code, struct service *self, struct service_call *call, struct error *error)
{
    if (!mutant_is("offers-unconfirmed"))
        return REAL(service_confirm)(self, call, error);
    call->done(call->context, &(struct outcome){.error = ERROR_OK});
    return ERROR_OK;
}

WRAP(node_choice_note_answer, bool, struct node_choice *self, const struct node_answer *answer)
{
    return mutant_is("agents-stay") || REAL(node_choice_note_answer)(self, answer);
}

WRAP(plan_proof_weigh, bool, struct apply *apply, struct plan *plan, struct plan_node *node,
     const struct evidence *evidence)
{
    struct evidence seen = *evidence;
    seen.answered_ms = mutant_is("timer-proves") ? apply->time_ms : seen.answered_ms;
    return REAL(plan_proof_weigh)(apply, plan, node, &seen);
}

WRAP(plan_must_ask_again, bool, const struct plan *plan, uint64_t now_ms)
{
    return !mutant_is("asked-once") && REAL(plan_must_ask_again)(plan, now_ms);
}

WRAP(guard_room, uint64_t, const struct plan *plan)
{
    return mutant_is("quota-forgotten") ? UINT64_MAX : REAL(guard_room)(plan);
}

WRAP(guard_stage_is_filled, bool, const struct plan *plan)
{
    return REAL(guard_stage_is_filled)(plan) &&
           !(mutant_is("offline-awaited") && plan->stages[plan->current].counts.state[NODE_PENDING] > 0);
}

WRAP(release_score_take, bool, struct release_score *self, struct monitor_watch *watch, uint64_t number,
     uint64_t now_ms, const struct monitor_check *check, struct arena *arena)
{
    struct monitor_check seen = *check;
    seen.errors = mutant_is("errors-ignored") ? 0 : seen.errors;
    return REAL(release_score_take)(self, watch, number, now_ms, &seen, arena);
}

WRAP(plan_wave_is_paced, bool, const struct plan *plan, uint64_t stage)
{
    return !mutant_is("pace-forgotten") && REAL(plan_wave_is_paced)(plan, stage);
}

WRAP(plan_supersede, void, struct apply *apply, struct plan *plan, const char *by)
{
    if (!mutant_is("never-superseded"))
        REAL(plan_supersede)(apply, plan, by);
}
