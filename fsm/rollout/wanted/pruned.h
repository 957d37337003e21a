/* What remains of a plan's host records once the retention has deleted them: when that was, and where its rollback had led. */
#pragma once

#include "fsm/rollout/wanted/destinations.h"

/** Why such a plan refuses a request. The format takes the plan's id. */
#define PRUNED_FORMAT "the retention has deleted the host records of plan \"%s\""
#define PRUNED_RECOVERY_FORMAT                                                                               \
    PRUNED_FORMAT ", so it can't be rolled back or retried; release the version that hosts should run"

/** @param where  the last answer to DESTINATIONS_ALL */
void pruned_write(struct apply *apply, const struct plan *plan, const struct destinations *where);
/** When deleting began, by the wall clock. @return 0: the plan has all of its records */
uint64_t pruned_at_ms(struct reader reader, const struct plan *plan);
/** @return false: the plan has all of its records */
bool pruned_read_destinations(struct reader reader, const struct plan *plan, struct arena *arena,
                              struct destinations *out);
