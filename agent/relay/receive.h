/* The listener for other agents: it takes what frame.h says, from hosts that the settings name.
 *
 * Everything has a bound: connections, the time that one may be silent, frames in a request, the room on the disk.
 * Without `relay.accept.listen` there is none.
 *
 * Threads: one for each connection. */
#pragma once

#include "agent/relay/agent_identity.h"
#include "agent/relay/inbox.h"

#define RECEIVE_CONNECTIONS_MAX 256u

struct receiver;

/** @return ERROR_INVALID, ERROR_LOCKED: somebody else listens there; and the like */
enum error_code receiver_open(const struct relay_settings *settings, const struct agent_identity *identity,
                              struct inbox *inbox, struct receiver **out, struct error *error) MUST_USE;
void receiver_close(struct receiver *self);
