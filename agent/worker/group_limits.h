/* `worker.limits`: what the kernel lets the processes in a worker's control group use.
 *
 * The agent turns the controllers on, and the keeper sets the limits before each start.
 *
 * systemd starts the agent in the home itself, and the kernel lets no process into a group that has controllers turned on.
 * So they are turned off whenever the agent ends, which takes the limits from workers that run: the next agent sets them
 * again. The kernel then counts only the memory that is taken from there on, so the keeper adds up all of it from the
 * agent's end until the worker's.
 *
 * Threads: any; one for each struct. */
#pragma once

#include "agent/worker/group.h"
#include "agent/worker/keeper.h"
#include "base/archive/artifact.h"

/** For the agent: turns on the controllers that these limits need. Without limits nothing is touched.
 * @return ERROR_UNAVAILABLE: this host can't apply them, and why */
enum error_code group_limits_allow(const struct artifact_limits *limits, struct error *error) MUST_USE;
/** Turns them off, so that the next agent can be started. */
void group_limits_release(void);
/** Sets those that the group hasn't yet. Fine when there is no such group. */
enum error_code group_limits_set(const struct group *group, const struct artifact_limits *limits,
                                 struct error *error) MUST_USE;

/** A keeper's eye on the memory of one start of its worker. */
struct group_memory {
    const struct group *group;
    uint64_t limit_bytes; /* 0: none */
    ino_t counter;        /* the file that has counted from the start; 0: there was none */
    uint64_t look_at_ms;  /* monotonic; 0: there is nothing to look at */
    bool was_over;        /* at the last look; one sum may be wrong, since processes fork and end meanwhile */
    bool killed;          /* by group_memory_look() */
};

/** Before the worker starts. @param group  must outlive it */
void group_memory_begin(struct group_memory *self, const struct group *group, uint64_t limit_bytes);
/** Kills a worker that is over its limit where the kernel can't tell.
 * @return the bytes that it uses, without caches that the kernel can take back; 0: unknown */
uint64_t group_memory_look(struct group_memory *self);
/** After the worker's end. @return whether it was killed for its memory; `out` says so then */
bool group_memory_blame(const struct group_memory *self, char out[KEEPER_REASON_BYTES]);
