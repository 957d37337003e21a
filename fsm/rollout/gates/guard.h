/* The rules of a guarded plan, which `autonomy release`, `settings set` and `fleet restart` create. Pure.
 *
 * Only evidence of health promotes it, and only evidence of harm rolls it back. With neither, it waits for a person.
 *
 * Its stages have the same target, the scope, and each has a quota. Hosts wait in the last stage, and move to the open one when
 * they get their turn. So a stage consists of hosts that were there, and offline hosts hold nothing up. */
#pragma once

#include "fsm/rollout/kinds/kinds.h"

#define GUARD_EARLY_PERCENT   5u
#define GUARD_QUARTER_PERCENT 25u
#define GUARD_MISSES_MAX      12u /* looks in a row without the canary's answer */

struct host;

/** How many of so many hosts have the version after this stage. */
uint64_t guard_quota(const struct plan_guard_spec *spec, uint64_t hosts, uint64_t stage);
/** How many of so many hosts may switch at a time, in either direction. */
uint64_t guard_pace(const struct plan_guard_spec *spec, uint64_t hosts);
uint64_t guard_count_scope(const struct plan *plan);
/** The scope without the hosts that views show as silent, by which the pace and the quotas go. */
uint64_t guard_count_live(const struct plan *plan);
/** Hosts that were offered the version, and haven't gone on to another. */
uint64_t guard_count_reached(const struct plan *plan);
/** How many more hosts may get their turn now. */
uint64_t guard_room(const struct plan *plan);
/** How many more hosts that have nothing to lose may go ahead of the proof, once the first host has a good rate. */
uint64_t guard_room_for_repairs(const struct plan *plan);
/** Does the open stage have all the hosts that it can get, and enough of them? */
bool guard_stage_is_filled(const struct plan *plan);
/** Does the open stage add no host? Once it is filled, it is omitted. */
bool guard_stage_is_empty(const struct plan *plan);
/** Does the open stage need an approval that it doesn't have? An omitted stage keeps its approval. */
bool guard_lacks_approval(const struct plan *plan);
/** May this host be the canary? All may, unless the release has chosen some. */
bool guard_allows_canary(const struct plan *plan, const struct host *host);
/** Has the release chosen its canary, and yet to reach it? */
bool guard_awaits_chosen_canary(const struct plan *plan);
/** May its canary be switched twice more (health/signs.h)? */
bool guard_may_cross_check(const struct plan *plan);
/** Should this host run the old version now, for a cross-check? */
bool guard_sends_back(const struct plan *plan, const char *host_id);
/** Why it waits for a person; NULL: it doesn't, or isn't guarded. */
const char *guard_find_wait(const struct plan *plan);
/** When its guard needs a tick; 0: never. */
uint64_t guard_due_ms(const struct plan *plan);
