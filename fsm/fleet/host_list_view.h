/* Filters and counts the rows of GET /v1/hosts. Pure: the node and the command line both use it. */
#pragma once

#include "base/arena.h"
#include "base/schema/schema.h"

struct json_t;

struct host_filter { /* NULL: any */
    const char *artifact;
    const char *labels; /* KEY=VALUE,...; see host_filter_labels_valid() */
    const char *text;   /* see json_contains() */
    bool troubled_only; /* only the node can apply this filter */
};

bool host_filter_labels_valid(const char *labels);
/** A filter by artifact also removes the host's other artifacts, unless it is for troubled hosts.
 * @return whether the host matches */
bool host_filter_apply(const struct host_filter *self, struct json_t *host, struct arena *arena);

/* The answer of GET /v1/fleet/status, while it grows. */
struct host_counts {
    uint64_t hosts;
    struct json_t *artifacts, *to_adopt, *agents;
    struct json_t *rows; /* the rows of all three lists, by a key */
};
extern const struct schema host_counts_shape;

void host_counts_init(struct host_counts *self);
/** Reads `agent_version`, `silent_since`, `follows_cluster`, and each artifact's `name`, `version` and `state`. */
void host_counts_add(struct host_counts *self, const struct json_t *host);
/** Returns the answer as a new reference. `self` can't be used afterwards. */
struct json_t *host_counts_take(struct host_counts *self, bool is_pending);
