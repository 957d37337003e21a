/* The cluster's label as people see it: GET /v1/cluster, and what /v1/health and the event stream show of it.
 *
 * Threads: any. */
#pragma once

#include "node/http/request.h"

/** With a name also while none is set. A copy of a cluster (node/backup/copy.h) never passes for the original: it
 * is "copy-of-NAME", grey, and has no URL. */
struct cluster_label cluster_shown(const struct service_status *node, const struct cluster_label *label);
