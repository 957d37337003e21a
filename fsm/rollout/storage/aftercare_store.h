/* The index of completed releases that are still watched: for a day, and for as long as they fail. Since level 5. */
#pragma once

#include "fsm/rollout/storage/storage.h"

/** The plan has just completed. This also drops a few whose day is over. */
void aftercare_file(struct apply *apply, const struct plan *plan);
/** Its regression has begun or ended. */
void aftercare_file_regression(struct apply *apply, const struct plan *plan);
/** @param after  the key of the last one, or empty; it is moved on  @return a plan's id; NULL: there are no more */
const char *aftercare_find_next(struct view *view, uint64_t time_ms, struct store_key *after,
                                struct arena *arena);
