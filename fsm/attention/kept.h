/* Hosts that keep a version from a lost history, although the plans want another. */
#pragma once

#include "fsm/fleet/adoption.h"

/** @return false: the host follows the plans, or is about to */
bool kept_find_difference(struct reader reader, const char *host_id, const char *artifact,
                          struct arena *arena, struct version_difference *out);
/** What moves the host, as in "run autonomy rollout retry shop-1". */
const char *kept_say_remedy(const struct version_difference *difference, struct arena *arena);
