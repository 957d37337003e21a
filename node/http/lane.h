/* A slow lane: one thread for work that looks at much, or waits. Each kind has its own, so that none queues behind another.
 *
 * Why it exists: each connection belongs to one of the server's few threads; a read of seconds there would
 * hold up all the others of that thread, health checks among them. Here such reads queue behind each other
 * instead, and the queue is bounded.
 *
 * Invariants:
 *   (1) jobs run in the order they came, one at a time;
 *   (2) at most LANE_JOBS_MAX wait: one more is refused, and HTTP says 503.
 *
 * Threads: lane_push() any; jobs run on the lane's own. The server's owner makes and frees it. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define LANE_JOBS_MAX 64u

struct lane;
enum lane_kind {
    LANE_SCAN,
    LANE_WALK,
    LANE_PREVIEW,
    LANE_STATUS,       /* waits for the loop */
    LANE_FILES,        /* waits for the disk */
    LANE_DOWNLOADS,    /* the same for agents, so that copies between nodes don't queue behind a fleet */
    LANE_UPLOADS,      /* may wait for another node's LANE_FILES */
    LANE_SWITCH_STORE, /* writes local activations of kill switches */
    LANE_SWITCH_WAIT,  /* waits for those writes, with a deadline */
    LANE_COUNT
};
typedef void lane_job_fn(void *context);

struct lane *lane_new(void) __attribute__((returns_nonnull));
/** Ends the thread; nothing may wait any more. */
void lane_free(struct lane *self);
/** How many jobs wait. */
uint32_t lane_count(struct lane *self);
/** @return false: full, and `job` will not run */
bool lane_push(struct lane *self, lane_job_fn *job, void *context);
