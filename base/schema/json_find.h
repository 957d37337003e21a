/* Searches a row of a list as `--find` does, in the command line or on a node. */
#pragma once

#include "base/arena.h"

struct json_t;

/** A value as a table shows it: a text as it is, a list of texts as "a, b", null as "", and anything else as JSON. */
const char *json_cell_text(const struct json_t *value, struct arena *arena);
/** @param wanted  part of a text that is no time, in any case; or KEY=VALUE, the whole cell of a member at any depth */
bool json_contains(struct json_t *json, const char *wanted, struct arena *arena);
