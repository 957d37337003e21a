/* Hosts that haven't reported since a restore. They may run any version of the lost history, whatever their records say.
 * Since level 5. */
#pragma once

#include "fsm/fleet/host.h"

struct kv_batch;

/** Marks every agent in a backup's state. */
void unheard_mark_all(struct view *view, struct kv_batch *batch);
/** The host has reported, or has left the fleet. */
void unheard_unmark(struct apply *apply, const char *host_id);
/** Visits the marked hosts until `visit` returns false. */
void unheard_each(struct view *view, bool (*visit)(void *context, const struct host *host), void *context);
