/* The difference between two flag files: nodes make it, and agents apply it.
 *
 * A difference is a JSON list of the new file's parts. [offset, length] copies bytes of the old file, the base, and a text stands for
 * itself. Making one needs only the outline of the base: a short hash for each piece, which is a flag or part of a large flag.
 * Those hashes can collide, so a result counts only if it has the expected SHA-256.
 *
 * Threads: any. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

struct json_t;

/** @param text  UTF-8, at most FLAG_FILE_BYTES_MAX  @param out  initialized here */
void flag_outline_make(struct span text, struct bytes *out);
/** @param outline  of `text`  @return a new reference */
struct json_t *flag_difference_make(struct span base_outline, struct span outline, struct span text);
/** @param tag  the result's SHA-256 in hex; NULL matches nothing
 * @param out  initialized here, also on failure
 * @return false: the parts are malformed, or give another file */
bool flag_difference_apply(struct span base, const struct json_t *parts, const char *tag,
                           struct bytes *out) MUST_USE;
