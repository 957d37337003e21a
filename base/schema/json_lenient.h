/* JSON that programs make of their users' data, where one odd value mustn't cost all the others. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

struct json_t;

/** As json_parse(), but takes what that refuses as nearly as it can: a whole number past 64 bits as a double, a
 * number past those as the largest, and U+FFFD for \u0000, half a surrogate pair and bytes that aren't UTF-8. */
enum error_code json_parse_leniently(struct span text, struct json_t **out, struct error *error) MUST_USE;
