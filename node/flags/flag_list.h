/* Reads all flags for the hosts' file in one scan. Every change of a flag needs that, and the pages of GET /v1/flags cost much more. */
#pragma once

#include "base/error.h"

struct json_t;
struct view;

/** @param environment  NULL: production
 * @param out  [{key, stored, default, safe, description, definition?}], with the values and the order of GET /v1/flags */
enum error_code flag_list_read(struct view *view, const char *environment, struct json_t **out,
                               struct error *error) MUST_USE;
