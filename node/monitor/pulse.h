/* What the workers of one artifact have reported lately, as a struct pulse. Only the leader hears all hosts, so another node asks it,
 * and answers from its own readings if that fails.
 *
 * Threads: the loop thread. */
#pragma once

struct operation;

/** Its room is the struct readings. */
void pulse_run(struct operation *operation);
