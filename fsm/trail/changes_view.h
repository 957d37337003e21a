/* What people and monitors have decided lately: the few rows of the trail that may explain an outage. */
#pragma once

#include "fsm/view.h"

#define CHANGES_LIMIT_MAX 50u
#define CHANGES_READ_MAX  1000u  /* records of one event name, for one answer */
#define CHANGES_SERIES_MS 60000u /* between two changes of one series */

/** {items, searched_to}, newest first. @param limit  1 .. CHANGES_LIMIT_MAX */
enum error_code view_changes(struct view *self, uint32_t limit, struct json_t **out,
                             struct error *error) MUST_USE;
extern const struct schema changes_shape;
