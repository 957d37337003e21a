/* The variables that tell a program about its host: EDGED_HOST, EDGED_FLAGS_URL and EDGED_LABELS.
 * They never fill `${...}` in a manifest, or the cluster could edit a signed command through a label. */
#pragma once

#include "agent/settings.h"

/** Call in the agent, before it starts anything. The variables are stored in files, because a keeper
 * outlives the agent and its settings. */
void host_variables_store(const struct edge_settings *settings);
/** In the agent: notes the labels that the cluster has for this host, for each next start. */
void host_variables_store_labels(const struct edge_settings *settings, const char *labels);
/** Call in a keeper, before it is confined.
 * @param folder  the artifact's folder
 * @return a list that ends with a NULL key; if a name repeats, its last value counts */
const struct field_pair *host_variables_read(const char *folder, struct arena *arena);
