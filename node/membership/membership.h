/* The leader's care for the membership. It records what Raft's configuration has become, finishes what
 * somebody asked for (fsm/cluster/member_change.c), makes voters of standbys that have caught up, and, where that is
 * configured, replaces or removes voters that stay away (away.h).
 *
 * It alters one thing at a time, and records that before the next one. All of it follows from the log's
 * configuration and the state, so a new leader goes on where the last one stopped, whatever that was doing.
 *
 * Threads: the loop thread. */
#pragma once

#include "fsm/fsm.h"
#include "node/requests/voters.h"

struct service;
struct membership;

struct membership *membership_open(struct service *service);
/** Does the next thing, if there is one; service->now is fresh. Only on a ready leader. */
void membership_turn(struct membership *self);
void membership_close(struct membership *self);

/** The members as `service->now` has them. */
void membership_voters(const struct service *service, struct voters *out);
/** May this step of `change` be done now? @return ERROR_CONFLICT and a sentence that says what to do */
enum error_code membership_check(const struct service *service, const struct voters *voters,
                                 const struct member_change *change, const struct voters_step *step,
                                 struct error *error) MUST_USE;
