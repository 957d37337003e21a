/* audit.keep: while this node leads, it prunes the records that have expired (fsm/trail/expiry_view.h).
 *
 * Each step is an ordinary audit.prune up to a record's number, which does nothing the second time. Nothing is
 * remembered between steps, so the next leader continues from what the state says.
 *
 * Threads: the loop thread; the trail is read on the thread "checkpoints". */
#pragma once

#include <stdint.h>

struct retention;
struct service;

/** Expired records that aren't being pruned. */
struct retention_wait {
    uint64_t records;
    char why[320]; /* "": nothing waits */
};

struct retention *retention_open(struct service *service);
/** Called in each background pass while this node leads. */
void retention_turn(struct retention *self);
/** As of the last look; nothing waits on a node that doesn't lead. */
const struct retention_wait *retention_waiting(const struct retention *self);
/** After the thread "checkpoints" was drained, and every change was answered. */
void retention_close(struct retention *self);
