/* Cuts the offers in an answer down to what an agent can read. */
#pragma once

#include <stddef.h>

#include "base/arena.h"

struct json_t;

bool offer_is_revert(const struct json_t *offer);
/** Offers that revert a host are never dropped, however many there are. */
void offers_drop_new(struct json_t *offers, size_t count_max);
/** An agent would refuse the whole answer for one offer that it can't read. An offer that was cut fails on the host, with a
 * reason; one for which there is no room comes later. */
void offers_keep_readable(struct json_t *offers, struct arena *arena);
