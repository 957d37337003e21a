/* The console: the files of node/console/, compiled in by cmake/embed.cmake, and the routes that serve them.
 *
 * Threads: any. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct request;

struct console_file {
    const char *name; /* NULL: the table has ended */
    const char *etag;
    const uint8_t *data;
    size_t bytes;
};
extern const struct console_file console_files[];

void console_page(struct request *request);
void console_part(struct request *request);
/** Leads to the page: only behind the slash do its relative addresses fit. */
void console_way(struct request *request);
/** The media types of its files; NULL past the last. */
const char *console_content_type(uint32_t position);
