/* A history as a file, in the form that README.md describes. */
#pragma once

#include "node/probe/check/history.h"

/** Reads `<folder>/history.jsonl`, or the file itself.
 * @return ERROR_IO, ERROR_NOT_FOUND; ERROR_CORRUPT naming the line */
enum error_code history_read(const char *path, struct history **out, struct error *error) MUST_USE;
/** Writes the same form. */
enum error_code history_write(const struct history *self, const char *path, struct error *error) MUST_USE;
