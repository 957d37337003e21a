/* Fills in from a host's record what its agent says only once it knows the node's level. */
#pragma once

#include "fsm/fleet/host.h"

/** For a report that may be an agent's first: copies `is_unconfined` and `lacks_flag_port` from the host's
 * record, if they are set there. */
void report_recall_lacks(struct reader reader, struct host_report *report);
/** Joins the report's labels in the format of EDGED_LABELS. */
const char *report_join_labels(const struct host_report *report, struct arena *arena);
