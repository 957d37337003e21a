/* The headers that a client may send. The answer to a browser's preflight and the OpenAPI document both come from this table.
 *
 * tests/tidy/headers.py fails if the node reads a header that has no row.
 *
 * Threads: any. */
#pragma once

#include <stdint.h>

#include "base/arena.h"

#define OFREP_PREFIX "/ofrep/" /* the flag API for programs, which include web pages */

/** The routes for which the OpenAPI document lists a header as a parameter. */
enum header_of { OF_UNLISTED, OF_ALL, OF_CHANGES, OF_FORETOLD, OF_LISTS, OF_OFREP, OF_ONE };

struct header_row {
    const char *id, *name;
    enum header_of of;
    const char *path; /* the route's path, for OF_ONE */
    const char *type;
    uint64_t min, max; /* a text's length in characters, or a number's value; `max` 0: no limit */
    const char *pattern, *help;
    const char *words[3];
};
extern const struct header_row header_rows[]; /* ends with a row without a name */

/** All names, with commas between. */
const char *header_rows_join(struct arena *arena);
