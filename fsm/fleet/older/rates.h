/* How level 7 goes by a worker's totals, where later levels ask fsm/fleet/evidence.h. */
#pragma once

struct apply;
struct plan;

/** Must a rollback watch its first host for longer, since that has too few requests for a rate? Then the host is asked again.
 * From level 8 on, never. */
bool slots_await_rate(struct apply *apply, const struct plan *plan);
