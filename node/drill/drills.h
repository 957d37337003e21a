/* This node's part in drills (fsm/drill/drill.h). No node is in charge: in each pass, every voter compares the drill on record
 * with what it sees, and reports the next step if that is its job.
 *
 * Invariants:
 *   (1) A node injects only a fault that this process has claimed, and only once.
 *   (2) A fault ends by this node's monotonic clock, whatever else happens.
 *   (3) A fault holds only while every voter without one answers the roll call and is healthy. The roll call bypasses both the fault
 *       and the log, so it works when a second failure has taken the quorum.
 *
 * Threads: the loop thread. */
#pragma once

struct drills;
struct http_server;
struct local_switches;
struct operation;
struct service;

/** @param http  where the node keeps its server, which opens later */
struct drills *drills_open(struct service *service, struct local_switches *switches,
                           struct http_server *const *http);
/** Call it in each background pass, also while the node is frozen. */
void drills_turn(struct drills *self);
/** After the client was closed. */
void drills_close(struct drills *self);

void drill_start_run(struct operation *operation);     /* SERVICE_DRILL */
void drill_roll_call_run(struct operation *operation); /* SERVICE_ROLL_CALL */
void drill_live_run(struct operation *operation);      /* SERVICE_DRILL_LIVE */
