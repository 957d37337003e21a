/* The last request of each host, so that its next one needs to carry only what has changed (base/schema/repeat.h).
 *
 * This is only a cache. A request that names a body which isn't here is refused, and the agent then sends it whole.
 *
 * Threads: any. */
#pragma once

#include "base/schema/repeat.h"
#include "node/requests/service.h"

#define REPEATS_BYTES_MAX (128u << 20) /* some 30,000 hosts with ten workers each */
#define REPEATS_KEEP_MS   120000u      /* a host asks again after 30 s */

struct http_server;
struct repeats;

/** What is kept beside a request. */
struct repeat_trace {
    char tag[REPEAT_TAG_BYTES]; /* of its body */
    size_t bytes;               /* of its whole record, packed */
    struct host_rest rest;      /* at first that of the request which it repeats */
};

/** A request as it has arrived. */
struct repeated_request {
    const struct schema *schema; /* with REPEAT_ROWS; each has its own last request */
    const char *host_id;
    struct span body;
    const struct json_t *json;  /* of the body */
    void *record;               /* of `json` */
    struct arena *arena;        /* of `record` */
    struct repeat_trace *trace; /* zeroed; it is filled in */
};

enum repeat_outcome {
    REPEAT_UNKNOWN,   /* the record is of no use */
    REPEAT_WHOLE,     /* the record is whole */
    REPEAT_REMEMBERED /* and the next request may repeat it */
};

struct repeats *repeats_new(size_t bytes_max);
void repeats_free(struct repeats *self);
struct repeats *server_repeats(struct http_server *self);
/** Adds what the request has left out to its record, and remembers the result if the request asks for that. */
enum repeat_outcome repeats_complete(struct repeats *self, const struct repeated_request *request,
                                     uint64_t now_ms);
/** Keeps the trace's `rest` for the next request, unless that has come already. */
void repeats_note_rest(struct repeats *self, const struct schema *schema, const char *host_id,
                       const struct repeat_trace *trace);
