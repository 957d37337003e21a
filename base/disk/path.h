/* Paths of files in a data folder, a backup or a checkpoint.
 *
 * Threads: any. */
#pragma once

#include "base/error.h"

/** What configuration, commands and requests may name as a folder has at most 1,024 bytes; with what we put
 * below it, it fits here. */
#define PATH_TEXT_BYTES 1600u
/** FOLDER/NAME; aborts where it doesn't fit: a path cut short would be another one. */
void path_join(char out[PATH_TEXT_BYTES], const char *folder, const char *name);
/** What errno says about `path`: ERROR_NO_SPACE or ERROR_IO. */
enum error_code path_error(struct error *error, const char *path);
/** Makes the names in a folder durable. */
enum error_code path_sync(const char *folder, struct error *error) MUST_USE;
