/* Fills in from a host's record what its agent says only once it knows the node's level. */
#pragma once

#include "fsm/fleet/host.h"

/** For a report that may be its agent's first: a host that lacks confinement or its flag port on record still does. */
void report_recall_lacks(struct reader reader, struct host_report *report);
/** As EDGED_LABELS has them. */
const char *report_join_labels(const struct host_report *report, struct arena *arena);
