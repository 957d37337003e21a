/* Numbers that were worked out from one state, so that a thousand hosts which ask the same thing cost one answer.
 *
 * They are forgotten at the next write, or earlier. So a number may depend on the stored state, but not on the time.
 * Only views have them: applying an entry never depends on what is kept here.
 *
 * Threads: any. */
#pragma once

#include "fsm/view.h"

enum memo_kind { MEMO_AUDIT_HASH, MEMO_SWITCHES_HASH, MEMO_PLAN_HAS_ENDED, MEMO_PREFETCHED_ARTIFACTS };

/** @param self  NULL: nothing is kept  @param key  no longer than a name */
bool view_recall(struct view *self, enum memo_kind kind, struct span key, uint64_t *out);
/** Keeps nothing once a read of this view has failed. */
void view_memorize(struct view *self, enum memo_kind kind, struct span key, uint64_t number);
