/* Counts hosts for plans whose open stage is a share of them, while this node leads: some at a time, so that the loop goes on.
 * What is found is proposed (fsm/rollout/commands/plan_share.h).
 *
 * Threads: the loop thread. */
#pragma once

struct service;
struct shares;

struct shares *shares_open(struct service *service);
void shares_close(struct shares *self);
/** Call it in each background pass. */
void shares_turn(struct shares *self);
