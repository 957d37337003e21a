/* The room of leadership and members. This file is what only the leader does in the background.
 *
 * The leader lets time pass in the state (a tick at its earliest deadline), looks after the membership
 * (membership.h), prunes expired audit records (retention.h), and finishes what its predecessors left open.
 * All of it is a command or a change of the membership, so doing it twice, or on two nodes, is harmless.
 *
 * The room owns what the leader has under way, the file of quorum losses (quorum.h), and the way of a node
 * into its cluster (join.h, bootstrap_check.h).
 *
 * Threads: the loop thread. It may call the rooms from http/ down. */
#pragma once

#include <stdint.h>

#include "node/membership/retention.h"

struct service;
struct leader;

struct leader *leader_open(struct service *service);
/** Called in each background pass, after service->now was refreshed; does nothing unless this node leads and is
 * ready. */
void leader_turn(struct leader *self);
void leader_close(struct leader *self);

/** Why expired audit records aren't being pruned. @param self  may be NULL */
const struct retention_wait *leader_prune_wait(const struct leader *self);

/** An operation of this process will close the action that was requested at `index`: leave it alone.
 * @param index  0: none will */
void leader_own_action(struct leader *self, uint64_t index);
