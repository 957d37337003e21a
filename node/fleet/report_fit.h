/* Cuts a host's report down to what the log can take. */
#pragma once

#include "fsm/fleet/host.h"
#include "node/flags/host_flags.h"

/** @param request_bytes  of the packed request that has it; a short one needn't be measured. 0: unknown */
void report_fit(struct host_report *report, size_t request_bytes, struct arena *arena);
void report_cut_text(struct arena *arena, const char **text, size_t bytes_max);
/** @return how many of its artifacts are staged flag changes */
size_t report_find_staged(const struct host_report *report,
                          const struct host_told *found[STAGED_CHANGES_MAX]);
