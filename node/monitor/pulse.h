/* Sums up a node's readings as the pulses of all artifacts (fsm/attention/pulses.h).
 *
 * Threads: the loop thread. */
#pragma once

#include <stdint.h>

struct arena;
struct pulses;
struct readings;
struct view;

/** Fills in `artifacts`, as a copy that other threads may read.
 * @param inherited  the last leader's, for workers whose error rate this node doesn't know yet; may be NULL
 * @param out        has `wall_ms` and `records_are_behind` already */
void pulse_collect(struct readings *readings, struct view *view, const struct pulses *inherited,
                   uint64_t now_ms, struct arena *arena, struct pulses *out);
