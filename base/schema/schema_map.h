/* Reads a packed JSON object by a table, without making a tree of it. */
#pragma once

#include "base/schema/schema.h"

/** Sets the fields that the map names, and leaves the others as they are. For flat tables of up to 64 texts, integers and booleans.
 * @return false: a member is unknown or doesn't fit, or a required field has no value. schema_from_json() can tell why */
bool schema_from_map(const struct schema *schema, struct span map, struct arena *arena, void *record);
