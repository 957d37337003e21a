/* The retention, and how many host records it keeps and deletes. */
#pragma once

#include "fsm/view.h"

extern const struct schema retention_shape;

/** @param trial_seconds  counts as if this were the retention; 0: by the one that is set
 * @param now_ms         by the wall clock */
enum error_code view_retention(struct view *view, uint64_t trial_seconds, uint64_t now_ms,
                               struct json_t **out, struct error *error) MUST_USE;
