/* What the workers of one artifact have reported lately, as a struct pulse. Only the leader hears all hosts, so another node asks it,
 * and answers from its own readings if that fails.
 *
 * Threads: the loop thread. */
#pragma once

#include <stdint.h>

struct arena;
struct operation;
struct pulses;
struct readings;

/** Its room is the struct readings. */
void pulse_run(struct operation *operation);
/** Those of all artifacts at the leader, as a copy that another thread may read. */
const struct pulses *pulse_take_all(struct readings *readings, uint64_t now_ms, struct arena *arena);
