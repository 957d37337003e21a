/* What the clients ask for: a request is a function of the workload and of a number that is given out once.
 */
#pragma once

#include <stdint.h>

#include "base/bytes.h"
#include "tools/load/response.h"

#define WORKLOAD_RECORD_BYTES                                                                                \
    300u /* the second put of an etcd transaction: about what a record of the audit takes */
#define WORKLOAD_VALUE_BYTES_MAX 8192u

struct workload {
    const char *name;
    const char *help;
    /* The requests that must succeed once for each of the keys before the load; NULL: no more. */
    void (*prepare[2])(const struct workload *self, uint64_t number, struct bytes *out);
    void (*request)(const struct workload *self, uint64_t number, struct bytes *out);
    /** Looks at the body of an answer 2xx; NULL: nobody does. */
    void (*answer)(const struct workload *self, uint64_t number, struct span body);
    /** The first request of each connection, which isn't counted; NULL: there is none. */
    void (*greet)(struct bytes *out);
    /** Reads answers; workload_find() makes it response_feed() where a workload names none. */
    enum response_verdict (*feed)(struct response *self, const char *data, size_t bytes);
    /* With gRPC, `request` and `prepare` encode only the message for these methods. NULL: not gRPC. */
    const char *grpc_method, *grpc_prepare_method;
    uint32_t value_bytes;
    uint32_t keys;           /* flags, or etcd's keys, that writes and reads are spread over */
    uint32_t hosts;          /* of the workload `fleet`, */
    uint64_t plan_every_ms;  /* and how often it gets a plan; 0: never */
    char run[17];            /* sets this run's plans apart from another's */
    char authorization[256]; /* the value of that header; "": none */
};

/** @return false when there is no such workload; out->value_bytes and what follows are the caller's to set */
bool workload_find(const char *name, struct workload *out);

/** The `index`th name and what it does; NULL past the last. */
const struct workload *workload_at(uint32_t index);
