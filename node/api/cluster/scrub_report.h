/* What nodes tell each other to compare their states; node/scrub/compare.c has the protocol. A request and its answer have
 * the same form.
 *
 * Threads: any. */
#pragma once

#include "base/schema/schema.h"

#define SCRUB_REPORT_PATH "/v1/internal/scrub"

enum scrub_order { ORDER_NONE, ORDER_HOLD, ORDER_HASH, ORDER_COUNT };
enum scrub_stage {
    SCRUB_OUT,     /* it takes no part in the round */
    SCRUB_PASSED,  /* it has applied beyond the index, and didn't keep the contents */
    SCRUB_WAITING, /* for the index */
    SCRUB_HOLDING, /* the contents, until it is told to hash them */
    SCRUB_HASHING,
    SCRUB_HASHED,
    SCRUB_STAGE_COUNT
};

struct scrub_report {
    const char *cluster_id;
    struct span node_id; /* 8 bytes, big-endian */
    uint64_t generation, method, applied_index;
    uint32_t order, stage;
    uint64_t round, index, term;
    struct span hash;
    bool is_copy;
    uint32_t trouble; /* enum state_trouble */
    const char *why;
};
extern const struct schema scrub_report_schema;
