/* What clients felt during one round of a drill, or during a probe, and whether that is good enough.
 *
 * node/probe measures it. Its times count from the start of the measurement. */
#pragma once

#include "base/schema/schema.h"

#define MEASUREMENT_STEPS_MAX 160u /* of a chart */
#define DRILL_BOUND_MAX_MS    3600000u

struct drill_bounds {
    uint64_t gap_ms, switch_ms, catch_up_ms;
};

struct measured_node {
    const char *name;
    uint64_t changes, longest_wait_ms;
    struct span waits_ms; /* a packed list: the longest wait in each step */
    bool is_silent;       /* at the end */
};

struct measurement {
    uint64_t duration_ms, step_ms;
    uint64_t changes, reads, lost, doubled, stale_reads;
    const char *violation; /* in the checker's words; NULL: none */
    uint64_t gap_ms;
    uint64_t hosts, programs;                             /* that the test switch had to reach */
    uint64_t switch_ms;                                   /* 0: not measured */
    const char *missed;                                   /* who didn't get it in time; NULL: all did */
    uint64_t fault_began_ms, fault_ended_ms, catch_up_ms; /* 0 in a probe */
    struct measured_node *nodes;
    size_t node_count;
    uint64_t switch_began_ms, absent_hosts;
    bool was_late; /* the fault ended before those in `missed` had the switch */
};
extern const struct schema drill_bounds_schema, measurement_schema;

/** Fills in the defaults. @param freeze_ms  how long a node is frozen or unplugged: its programs wait for it */
struct drill_bounds drill_bounds_complete(struct drill_bounds given, uint64_t freeze_ms);
/** @param bounds  complete  @return why it fails, in the arena; NULL: it passes */
const char *measurement_judge(const struct measurement *self, struct drill_bounds bounds,
                              struct arena *arena);
/** The figures as one sentence, for the audit trail. */
const char *measurement_summary(const struct measurement *self, struct arena *arena);
