/* Everything that holds a plan in its stage, as a set. The stage is done when the set is empty. Pure.
 *
 * `now_ms` follows the plan's own clock: the state's in a command, the wall clock in a view. */
#pragma once

#include "fsm/clocks.h"
#include "fsm/rollout/record/plan.h"

enum plan_blocker {
    /* Each of these keeps the stage open. The cheaper tests come first. */
    BLOCKER_ENDED,
    BLOCKER_DRAFT,
    BLOCKER_SCHEDULED,
    BLOCKER_HALTED,
    BLOCKER_PAUSED,
    BLOCKER_FROZEN,
    BLOCKER_DOUBTED,
    BLOCKER_COMPARING,
    BLOCKER_CATCHING_UP,
    BLOCKER_NO_HOST,
    BLOCKER_APPROVAL,
    BLOCKER_COMPARE_GATE,
    BLOCKER_UNFILLED,
    /* So do these, unless it is a guarded stage that adds no host. */
    BLOCKER_MONITOR,
    BLOCKER_SOAK,
    BLOCKER_HOST_GATE,
    BLOCKER_LAST_ANSWERS,
    BLOCKER_FRESH_ANSWERS,
    /* These say why one of the above doesn't clear, and never appear alone. */
    BLOCKER_CANARY_SILENT,
    BLOCKER_ANSWERS_DIFFER,
    BLOCKER_NOT_COMPARED,
    BLOCKER_UNMEASURED,
    BLOCKER_NO_REQUESTS,
    BLOCKER_UNDECIDED,
    BLOCKER_NO_BASELINE,
    BLOCKER_SIGN,
    BLOCKER_OLD_SICK,
    BLOCKER_FAILED_HOSTS,
    BLOCKER_NO_READER,
    BLOCKER_NO_CANARY,
    BLOCKER_EMPTY_SCOPE,
    BLOCKER_HOSTS_UNAVAILABLE,
    BLOCKER_GATE_FAILED,
    BLOCKER_HOSTS_DOWN,
    BLOCKER_PARTNER_DOWN,
    BLOCKER_MONITOR_STOPPED,
    BLOCKER_WATCH_ENDED,
    BLOCKER_FEW_REQUESTS,
    BLOCKER_STUCK,
    BLOCKER_COUNT,
    BLOCKER_NONE = BLOCKER_COUNT
};

/** A set is the union of such bits. */
#define BLOCKED_BY(blocker) (UINT64_C(1) << (blocker))

struct blocker_rule {
    const char *name;
    bool needs_person;
    const char *text; /* a clause about the plan */
};
const struct blocker_rule *blocker_rule(enum plan_blocker blocker);

/** All that follow from the plan's record. Its monitor's record may add one: watch_find_blocker(). */
uint64_t plan_blockers(const struct plan *plan, uint64_t now_ms);
/** Is plan_blockers() empty? Cheaper, since it stops at the first. */
bool plan_stage_done(const struct plan *plan, uint64_t now_ms);
/** The test for one that keeps the stage open, whether or not the stage is omitted. */
bool plan_test_blocker(const struct plan *plan, enum plan_blocker blocker, uint64_t now_ms);
/** Why a guarded plan waits for a person, or BLOCKER_NONE. */
enum plan_blocker guard_find_blocker(const struct plan *plan);
/** Why the watch of the open stage doesn't pass, or BLOCKER_NONE. */
enum plan_blocker watch_find_blocker(const struct monitor_watch *watch, struct state_time now);

/** The one to tell an operator about: the first that needs a person now, a start time or a freeze.
 * @return BLOCKER_NONE: the plan is under way, or has ended */
enum plan_blocker blockers_find_wait(const struct plan *plan, uint64_t blockers);
