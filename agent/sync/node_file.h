/* Keeps the members' addresses in `state_dir`/nodes, so that a host finds its cluster after all listed nodes were replaced.
 *
 * The first line is a hash of `urls`, and each further line an address. After `urls` was edited, the file is ignored.
 *
 * Threads: the main one. */
#pragma once

#include "agent/sync/sync_state.h"

void node_file_write(const struct edge_settings *settings, const struct sync_answer *answer);
void node_file_recall(const struct edge_settings *settings, struct sync_state *state);
