/* Packs a record that must be readable afterwards, without reading it back. */
#pragma once

#include "base/schema/schema.h"

/** Like schema_pack().
 * @return true: schema_unpack() will accept it, with an arena of `memory_max` bytes that holds the struct too.
 *         false: it breaks a bound or is very large, and schema_unpack() has to decide. */
bool schema_pack_checked(const struct schema *schema, const void *record, size_t memory_max,
                         struct bytes *out) MUST_USE;
