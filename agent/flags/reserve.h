/* Replaces a file even when the disk is full, with space that was set aside in PATH.reserve.
 *
 * Threads: one at a time for each path. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

/** Sets aside more than a file of this size needs, as far as the disk allows. */
void reserve_space(const char *path, size_t file_bytes);
/** As file_make() with `replace`. Afterwards it renews the reserve, from the space that the old file has freed. */
enum error_code reserve_replace(const char *path, struct span content, struct error *error) MUST_USE;
