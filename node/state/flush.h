/* Makes the store durable now and then, on a worker.
 *
 * The store has no log of its own: after kill -9 the node applies again, from the Raft log, what the store
 * held beyond its last flush. Consensus flushes at snapshots, which may be tens of thousands of entries
 * apart. These flushes keep that work at a start down to a few seconds.
 *
 * Threads: the loop thread; the flush itself runs on the worker. */
#pragma once

#include "base/clock.h"

struct flush;
struct state;
struct worker;

/** @param worker  must be drained before flush_close() */
struct flush *flush_open(struct state *state, struct worker *worker, struct clock clock);
/** Flushes when enough has been applied since the last time, or a little has waited long; call it every now and then. */
void flush_turn(struct flush *self);
void flush_close(struct flush *self);
