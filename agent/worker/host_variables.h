/* The variables that tell a program about its host: EDGED_HOST, EDGED_FLAGS_URL and EDGED_LABELS.
 * They never fill `${...}` in a manifest, or the cluster could edit a signed command through a label. */
#pragma once

#include "agent/settings.h"

/** In the agent, before it starts anything. They are files, because a keeper outlives the agent and its settings. */
void host_variables_store(const struct edge_settings *settings);
/** In the agent: notes the labels that the cluster has for this host, for each next start. */
void host_variables_store_labels(const struct edge_settings *settings, const char *labels);
/** In a keeper, before it is confined. @param folder  of the artifact  @return ends with a NULL key; the last of a name counts */
const struct field_pair *host_variables_read(const char *folder, struct arena *arena);
