/* Whether work is finished: that of one plan, and that of the whole state. `autonomy wait` asks for both. */
#pragma once

#include "fsm/attention/conditions.h"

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

struct release_end {
    enum release_outcome outcome;
    const char *awaited; /* the hosts that it waits for, or that it has none; in the arena, or NULL */
};
/** @param finding  from release_find() */
struct release_end settled_judge_plan(struct view *view, const struct plan *plan,
                                      const struct finding *finding, uint64_t now_ms, struct arena *arena);

/** Are hosts changing or restarting, or about to be told to? */
bool settled_hosts_are_busy(struct view *view);
/** Appends a sentence to the array for each kind of work that needs neither a person nor a timer. Errors latch. */
void settled_list_work(struct view *view, struct json_t *sentences);
