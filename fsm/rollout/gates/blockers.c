#include "fsm/rollout/gates/blockers.h"

#include "base/check.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/compare_gate.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/record/plan_table.h"

#define PERSON true

/* The trail stores the texts from canary_silent to hosts_unavailable, so they are part of the digest. docs/reference/waits.md lists the
 * names; a test compares the two. */
/* clang-format off */
static const struct blocker_rule rules[BLOCKER_COUNT] = {
    [BLOCKER_ENDED]             = {"ended",             false,  "it has ended"},
    [BLOCKER_DRAFT]             = {"draft",             PERSON, "it isn't published"},
    [BLOCKER_SCHEDULED]         = {"scheduled",         false,  "its start time hasn't come"},
    [BLOCKER_HALTED]            = {"halted",            PERSON, "it is halted"},
    [BLOCKER_PAUSED]            = {"paused",            PERSON, "it is paused"},
    [BLOCKER_FROZEN]            = {"frozen",            false,  "it is frozen"},
    [BLOCKER_DOUBTED]           = {"doubted",           PERSON, "another plan of this version was rolled back"},
    [BLOCKER_COMPARING]         = {"comparing",         false,  "the cluster is working out which hosts it affects"},
    [BLOCKER_CATCHING_UP]       = {"catching_up",       false,  "the cluster is carrying out its last change"},
    [BLOCKER_NO_HOST]           = {"no_host",           false,  "its stage has no host yet"},
    [BLOCKER_APPROVAL]          = {"approval",          PERSON, "it needs an approval"},
    [BLOCKER_COMPARE_GATE]      = {"compare_gate",      false,  "the comparison of its answers hasn't passed"},
    [BLOCKER_UNFILLED]          = {"unfilled",          false,  "its stage needs more hosts"},
    [BLOCKER_MONITOR]           = {"monitor",           false,  "its monitor hasn't passed"},
    [BLOCKER_SOAK]              = {"soak",              false,  "its soak time isn't over"},
    [BLOCKER_HOST_GATE]         = {"host_gate",         false,  "too few hosts have proven healthy"},
    [BLOCKER_LAST_ANSWERS]      = {"last_answers",      false,  "hosts of its last stage haven't answered"},
    [BLOCKER_FRESH_ANSWERS]     = {"fresh_answers",     false,  "its hosts must report that they are still healthy"},
    [BLOCKER_CANARY_SILENT]     = {"canary_silent",     PERSON, "its canary has gone silent"},
    [BLOCKER_ANSWERS_DIFFER]    = {"answers_differ",    PERSON, "its answers differ from the old version's"},
    [BLOCKER_NOT_COMPARED]      = {"not_compared",      PERSON, "its answers couldn't be compared with the old version's"},
    [BLOCKER_UNMEASURED]        = {"unmeasured",        PERSON, "its request counters can't be read"},
    [BLOCKER_NO_REQUESTS]       = {"no_requests",       PERSON, "it gets no requests, although the old version does"},
    [BLOCKER_UNDECIDED]         = {"undecided",         PERSON, "it has too many errors to pass, and too few for a rollback"},
    [BLOCKER_NO_BASELINE]       = {"no_baseline",       PERSON, "over 20% of its requests fail, and there is no old version to compare with"},
    [BLOCKER_SIGN]              = {"sign_of_harm",      PERSON, "its canary shows a sign of harm whose cause is unclear"},
    [BLOCKER_OLD_SICK]          = {"old_hosts_failing", PERSON, "most hosts on the old version have begun to fail"},
    [BLOCKER_FAILED_HOSTS]      = {"failed_hosts",      PERSON, "it has failed on too many hosts to pass, and on too few for a rollback"},
    [BLOCKER_NO_READER]         = {"no_reader",         PERSON, "one of its readers has no available host"},
    [BLOCKER_NO_CANARY]         = {"no_canary",         PERSON, "its chosen canary is offline, down, on hold, outside its update window or out of its scope"},
    [BLOCKER_EMPTY_SCOPE]       = {"empty_scope",       PERSON, "no host is in its scope"},
    [BLOCKER_HOSTS_UNAVAILABLE] = {"hosts_unavailable", PERSON, "too many hosts are offline, on hold or outside their update window"},
    [BLOCKER_GATE_FAILED]       = {"gate_failed",       PERSON, "it has failed on more hosts than its gate allows"},
    [BLOCKER_HOSTS_DOWN]        = {"hosts_down",        PERSON, "too many hosts are down to stop another"},
    [BLOCKER_PARTNER_DOWN]      = {"partner_down",      PERSON, "its next host has a partner under one_per that is down"},
    [BLOCKER_MONITOR_STOPPED]   = {"monitor_stopped",   PERSON, "its monitor was stopped"},
    [BLOCKER_WATCH_ENDED]       = {"watch_ended",       PERSON, "it wasn't healthy when its watch ended"},
    [BLOCKER_FEW_REQUESTS]      = {"few_requests",      PERSON, "it has had too few requests to be judged"},
    [BLOCKER_STUCK]             = {"stuck",             PERSON, "its stage is stuck"},
};
/* clang-format on */

const struct blocker_rule *blocker_rule(enum plan_blocker blocker)
{
    CHECK(blocker < BLOCKER_COUNT && rules[blocker].name != NULL, "blocker %d", (int)blocker);
    return &rules[blocker];
}

/* --- the tests --- */

/* No stage passes before it has met a host; but an approval does for one that has none and asks for nothing else. */
static bool is_untested(const struct plan *plan, const struct plan_stage *stage)
{
    const bool is_approved =
        !stage->met && stage->approved && stage->spec.gate_count == 1 && plan->monitor.gate == PLAN_UNWATCHED;
    return !plan_hosts_known(plan) && !is_approved && !start_plan_has_nothing_to_do(plan);
}

/* A soak or a monitor needs healthy answers from most hosts. The other gates count them by their own rule. */
static bool lacks_answers(const struct plan *plan, const struct plan_stage *stage)
{
    return (stage_gate(stage, GATE_TIME_SOAK) != NULL || plan->monitor.gate != PLAN_UNWATCHED) &&
           stage->counts.unheard > 0 && 2 * stage->counts.unheard >= stage->counts.state[NODE_ACTIVATED];
}

static bool is_gate_shut(const struct plan *plan, enum gate_kind kind, uint64_t now_ms)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    const struct plan_gate *gate = stage_gate(stage, kind);
    return gate != NULL && !gate_passed(plan, stage, gate, now_ms, NULL);
}

/* The next ticks finish a skip or a thaw. */
static bool is_catching_up(const struct plan *plan, const struct plan_stage *stage)
{
    return plan->leaving != 0 || (plan_is_frozen(plan) && plan->frozen_by == NULL) ||
           (stage->phase != STAGE_OPEN && stage->phase != STAGE_HALTED);
}

bool plan_test_blocker(const struct plan *plan, enum plan_blocker blocker, uint64_t now_ms)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    switch (blocker) {
    case BLOCKER_ENDED:
        return plan_phase_terminal(plan->phase);
    case BLOCKER_DRAFT:
        return plan->phase == PLAN_DRAFT;
    case BLOCKER_SCHEDULED:
        return plan->phase == PLAN_PUBLISHED;
    case BLOCKER_HALTED:
        return plan_halted(plan);
    case BLOCKER_PAUSED:
        return plan->phase == PLAN_PAUSED;
    case BLOCKER_FROZEN:
        return plan->frozen_by != NULL;
    case BLOCKER_DOUBTED:
        return plan->doubted && plan->current + 1 < plan->stage_count;
    case BLOCKER_COMPARING:
        return plan->unsettled;
    case BLOCKER_CATCHING_UP:
        return is_catching_up(plan, stage);
    case BLOCKER_NO_HOST:
        return is_untested(plan, stage);
    case BLOCKER_APPROVAL:
        return guard_lacks_approval(plan);
    case BLOCKER_COMPARE_GATE:
        return compare_holds_stage(plan);
    case BLOCKER_UNFILLED:
        return plan_is_guarded(plan) && !guard_stage_is_filled(plan);
    case BLOCKER_MONITOR:
        return monitor_awaited(plan);
    case BLOCKER_SOAK:
        return is_gate_shut(plan, GATE_TIME_SOAK, now_ms);
    case BLOCKER_HOST_GATE:
        return is_gate_shut(plan, GATE_HEALTH, now_ms) || is_gate_shut(plan, GATE_SUCCESS_RATIO, now_ms);
    case BLOCKER_LAST_ANSWERS:
        return plan_count_last_awaited(plan) > 0;
    case BLOCKER_FRESH_ANSWERS:
        return lacks_answers(plan, stage);
    default:
        break;
    }
    CHECK(false, "blocker %d has no test of its own", (int)blocker);
}

enum plan_blocker watch_find_blocker(const struct monitor_watch *watch, struct state_time now)
{
    if (watch->phase == MONITOR_STOPPED)
        return BLOCKER_MONITOR_STOPPED;
    if (watch->phase == MONITOR_EXPIRED_DEGRADED)
        return BLOCKER_WATCH_ENDED;
    if (!monitor_watch_lacks_requests(watch, now.state_ms))
        return BLOCKER_NONE;
    return watch->unmeasured ? BLOCKER_UNMEASURED : BLOCKER_FEW_REQUESTS;
}

/* --- the set --- */

static enum plan_blocker find_last_test(const struct plan *plan)
{
    if (plan->phase != PLAN_ACTIVE && plan->phase != PLAN_PAUSED)
        return BLOCKER_FROZEN; /* it has no open stage */
    return plan_is_guarded(plan) && guard_stage_is_empty(plan) ? BLOCKER_UNFILLED : BLOCKER_FRESH_ANSWERS;
}

static uint64_t run_tests(const struct plan *plan, uint64_t now_ms, bool wants_all)
{
    const enum plan_blocker last = find_last_test(plan);
    uint64_t found = 0;
    for (enum plan_blocker blocker = 0; blocker <= last && (wants_all || found == 0); blocker++)
        if (plan_test_blocker(plan, blocker, now_ms))
            found |= BLOCKED_BY(blocker);
    return found;
}

bool plan_stage_done(const struct plan *plan, uint64_t now_ms)
{
    return run_tests(plan, now_ms, false) == 0;
}

uint64_t plan_blockers(const struct plan *plan, uint64_t now_ms)
{
    uint64_t found = run_tests(plan, now_ms, true);
    if (found == 0 || plan->phase != PLAN_ACTIVE)
        return found;
    const enum plan_blocker reason = guard_find_blocker(plan);
    if (reason != BLOCKER_NONE)
        found |= BLOCKED_BY(reason);
    if ((found & BLOCKED_BY(BLOCKER_HOST_GATE)) && !plan_is_guarded(plan) && plan_has_failed_gate(plan))
        found |= BLOCKED_BY(BLOCKER_GATE_FAILED);
    const enum stall stall =
        plan_has_place(plan, plan->current) ? budget_find_stall(plan, now_ms) : STALL_NONE;
    if (stall != STALL_NONE)
        found |= BLOCKED_BY(stall == STALL_PARTNER ? BLOCKER_PARTNER_DOWN : BLOCKER_HOSTS_DOWN);
    return plan->stuck_recorded ? found | BLOCKED_BY(BLOCKER_STUCK) : found;
}

static bool blockers_await_approval(const struct plan *plan, uint64_t blockers)
{
    /* A guarded stage may still gain hosts while they are compared. */
    const uint64_t earlier = BLOCKED_BY(BLOCKER_UNFILLED) | BLOCKED_BY(BLOCKER_MONITOR) |
                             BLOCKED_BY(BLOCKER_SOAK) | BLOCKED_BY(BLOCKER_HOST_GATE) |
                             BLOCKED_BY(BLOCKER_COMPARE_GATE) |
                             (plan_is_guarded(plan) ? BLOCKED_BY(BLOCKER_COMPARING) : 0);
    return (blockers & BLOCKED_BY(BLOCKER_APPROVAL)) && !(blockers & earlier);
}

enum plan_blocker blockers_find_wait(const struct plan *plan, uint64_t blockers)
{
    for (enum plan_blocker blocker = 0; blocker < BLOCKER_STUCK; blocker++)
        if ((blockers & BLOCKED_BY(blocker)) && blocker != BLOCKER_APPROVAL &&
            (rules[blocker].needs_person || blocker == BLOCKER_SCHEDULED || blocker == BLOCKER_FROZEN))
            return blocker;
    if (blockers_await_approval(plan, blockers))
        return BLOCKER_APPROVAL;
    return blockers & BLOCKED_BY(BLOCKER_STUCK) ? BLOCKER_STUCK : BLOCKER_NONE;
}
