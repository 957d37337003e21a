/* The leader's last census (fsm/attention/census.h), so that a scrape never reads the fleet, and nothing is counted while nobody scrapes.
 *
 * Threads: any. */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

struct bulletin;
struct service;

struct bulletin *bulletin_new(void);
void bulletin_free(struct bulletin *self);
/** Was it read lately, and is it time for a new one? */
bool bulletin_is_due(struct service *service);
void bulletin_post(struct service *service, struct span census);
/** Appends it, unless it is out of date. */
void bulletin_read(struct service *service, struct bytes *out);
