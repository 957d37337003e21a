/* How level 7 goes by a worker's totals, where later levels ask fsm/fleet/evidence.h. */
#pragma once

#include <stdint.h>

struct apply;
struct host_artifact;
struct plan;

/** Must a rollback watch its first host for longer, since that host has too few requests for a rate? Then
 * the host is asked again. From level 8 on, never. */
bool older_awaits_rate(struct apply *apply, const struct plan *plan);
/** Have the row's worker processes failed too many requests in their last minutes to stand in for a
 * drained host? From level 8 on, never. */
bool older_has_failed_lately(const struct host_artifact *row, uint32_t level);
