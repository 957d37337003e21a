/* As much of ZooKeeper's client protocol as a closed loop needs: numbers in network order, each message after its length.
 *
 * A connection has one operation under way, so a request's xid is free to say how its reply has to be read. */
#pragma once

#include "base/bytes.h"
#include "tools/load/response.h"

/** A node, and what is written to it. */
struct znode {
    const char *path, *data;
};

/** The first request of a connection. */
void zookeeper_open_session(struct bytes *out);
void zookeeper_create(const struct znode *node, struct bytes *out);
void zookeeper_set(const struct znode *node, struct bytes *out);
/** One `multi`: both or neither. */
void zookeeper_set_and_create(const struct znode *set, const struct znode *created, struct bytes *out);
void zookeeper_get(const char *path, struct bytes *out);
/** A `sync`, and the `getData` right after it without waiting: the server keeps their order. */
void zookeeper_sync_and_get(const char *path, struct bytes *out);

/** As response_feed(), for the replies to one of these. The status is 200, or 500 when ZooKeeper reports an error. */
enum response_verdict zookeeper_feed(struct response *self, const char *data, size_t bytes);
