/* What a host reports of one artifact. No I/O, clock or lock. */
#pragma once

#include "agent/install/unit.h"

struct json_t;

/** @param now_ms  by the steady clock
 * @return a new reference; NULL: there is nothing to report */
struct json_t *artifact_report(const struct unit_report *report, uint64_t node_level, bool flags_are_outdated,
                               uint64_t now_ms);
/** Appends to `memory.returns` the earlier versions that neither a rollback nor no_rollback has closed. */
void artifact_report_returns(const struct unit_report *report, struct json_t *returns);
