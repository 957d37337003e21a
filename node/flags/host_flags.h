/* What is particular to one host's flags: for its agent, and for programs that ask a node and name their host.
 *
 * Threads: any. */
#pragma once

#include "fsm/view.h"

struct flag_snapshot;
struct host_told;
struct json_t;

/** The host's staged changes, as base/evaluation/compose.h takes them: a new array.
 * @param had  those that its agent has; they come without `flags`, unless a cross-check changes those */
struct json_t *host_flags_list_staged(struct view *view, const char *host_id,
                                      const struct host_told *const *had, size_t had_count);
/** The flags in which the host may differ from `all`. @param key  only this one; NULL: any
 * @return NULL: there are none; else until flag_snapshot_release() */
struct flag_snapshot *host_flags_compile(struct view *view, const struct flag_snapshot *all,
                                         uint32_t environment, const char *host_id, const char *key);
/** It changes with the host's staged changes, versions and given labels. */
uint64_t host_flags_stamp(struct view *view, const char *host_id);
