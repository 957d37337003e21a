/* The status of one plan: what holds it, how it has ended, where its version may still run, and what will happen automatically. */
#pragma once

#include "fsm/attention/conditions.h"
#include "fsm/rollout/gates/blockers.h"
#include "fsm/rollout/health/monitor_signal.h"

enum release_outcome {
    RELEASE_OUTCOME_COMPLETED,
    RELEASE_OUTCOME_ROLLED_BACK, /* or cancelled; no host runs its version */
    RELEASE_OUTCOME_KEPT,        /* rolled back, and hosts keep its version as asked */
    RELEASE_OUTCOME_FAILED,      /* some hosts didn't get its version, or didn't leave it */
    RELEASE_OUTCOME_SUPERSEDED,
    RELEASE_OUTCOME_COUNT,
    RELEASE_OUTCOME_NONE = RELEASE_OUTCOME_COUNT
};
extern const char *const release_outcome_names[RELEASE_OUTCOME_COUNT];

/** What the cluster does with a plan if no operator acts. */
enum plan_course { COURSE_NONE, COURSE_START, COURSE_CONTINUE, COURSE_WAIT, COURSE_ROLL_BACK, COURSE_COUNT };

struct plan_status {
    struct finding finding;
    uint64_t blockers;
    enum release_outcome outcome;
    const char *awaited; /* the hosts that it waits for, or that it has none; in the arena, or NULL */
    uint64_t may_run;    /* hosts that run its version, or may */
    enum plan_course course;
    struct monitor_signal on_errors;
    enum deadline_act on_deadline;
    struct wall_time deadline;
};

/** @param answers  to a wait's question; may be NULL */
struct plan_status plan_status(struct view *view, const struct plan *plan, struct wall_time now,
                               const struct host_answers *answers, struct arena *arena);

extern const struct schema plan_blocker_shape, plan_automatic_shape;
