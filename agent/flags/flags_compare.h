/* Says how this host's flags differ from those of a cluster that went back in time. No I/O, clock or lock. */
#pragma once

struct json_t;

/** Sets `flags`, `switches`, `lacks` and `difference_count` in a report's `memory`. A held flag is compared by its
 * underlying value and all its switches. An unknown value is a difference.
 * @param own  NULL: the host has no flags */
void flags_compare(const struct json_t *own, const struct json_t *cluster, struct json_t *memory);
