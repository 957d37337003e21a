/* Holds a plan's good outcome against the verdicts of its hosts, and against their answers to a wait's question. */
#pragma once

#include "fsm/attention/plan_status.h"
#include "fsm/attention/search.h"

#define CONFIRM_HOSTS_MAX   64u    /* that one wait asks */
#define CONFIRM_PATIENCE_MS 15000u /* for a host to answer, or to come up again */
#define CONFIRM_MOVE_MS                                                                                      \
    55000u /* for an agent to leave a node that hangs; wait.c begins a new question after a minute */

struct host_answers {
    const char *hosts[CONFIRM_HOSTS_MAX]; /* that were asked */
    bool
        has_answered[CONFIRM_HOSTS_MAX]; /* with a report that is newer than the question, and is on record */
    uint32_t count;
    bool has_hung_node; /* whose hosts haven't got the question */
    uint64_t waited_ms;
};

/** Sets `hosts` and `count`: the first of the plan's hosts that seem to be fine. Errors latch. */
void confirmation_choose_hosts(struct view *view, const char *plan_id, struct wall_time now,
                               struct arena *arena, struct host_answers *out);
/** Names the hosts that don't serve or don't answer. @param answers  NULL: no wait has asked
 * @return `outcome` if it holds; else failed, or none while that may still change */
enum release_outcome confirmation_judge(struct search *search, enum release_outcome outcome,
                                        const struct host_answers *answers);
