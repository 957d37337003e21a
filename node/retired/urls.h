/* The API addresses of members that only the log knows, because they joined after the stored state.
 *
 * A retired state applies no entries, so without these, the founder of a cluster might know no node to fetch from.
 *
 * Threads: any; reading waits for the disk. */
#pragma once

#include <stdint.h>

struct logged_urls {        /* all zero at first */
    struct json_t *by_node; /* the keys are ids */
    uint64_t read_index;    /* the last log index that was read */
};

/** Reads the log entries after `after_index` that no earlier call has read. Stops at a damaged entry. */
void urls_read(struct logged_urls *self, const char *data_dir, uint64_t after_index);
/** @return the node's URL, valid until the next urls_read(); NULL if it is unknown */
const char *urls_find(const struct logged_urls *self, uint64_t node_id);
void urls_done(struct logged_urls *self);
