/* The variables that tell a program about its host: EDGED_HOST, EDGED_FLAGS_URL and EDGED_LABELS.
 * They never fill `${...}` in a manifest, or the cluster could edit a signed command through a label. */
#pragma once

#include "agent/settings.h"

/** In the agent, before there are other threads. Keepers inherit them. */
void host_variables_export(const struct edge_settings *settings);
/** In the agent: notes the labels that the cluster has for this host, for each next start. */
void host_variables_store_labels(const struct edge_settings *settings, const char *labels);
/** In a keeper, before it is confined. @param folder  of the artifact  @return ends with a NULL key; a value may be NULL */
const struct field_pair *host_variables_read(const char *folder, struct arena *arena);
