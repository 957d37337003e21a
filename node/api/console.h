/* The console: the files of node/console/, compiled in by cmake/embed.cmake, and the routes that serve them.
 *
 * Threads: any. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct console_file {
    const char *name; /* NULL: the table has ended */
    const char *etag;
    const uint8_t *data;
    size_t bytes;
};
extern const struct console_file console_files[];
