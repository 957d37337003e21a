/* What the agent's socket says of the relay, and takes for it.
 *
 * Threads: any. */
#pragma once

#include "agent/control/control.h"
#include "agent/serve/serve.h"

/** Their context is a struct relay. */
extern const struct serve_route control_relay_routes[];
/** On a host without one: a struct control_relay. */
extern const struct serve_route control_no_relay_routes[];
