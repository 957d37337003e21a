/* Flags for the programs of this host, as OpenFeature's clients ask for them:
 *
 *     POST /ofrep/v1/evaluate/flags/KEY    one
 *     POST /ofrep/v1/evaluate/flags        all
 *
 * on the agent's socket, and at `flags.listen` for clients that know no Unix sockets. The answers are those of a node, but
 * that nobody is told of changes.
 *
 * Threads: any. */
#pragma once

#include "agent/flags/flags.h"
#include "agent/serve/serve.h"

/** Their context is a struct edge_flags. */
extern const struct serve_route flags_routes[];
