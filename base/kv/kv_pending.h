/* The newest writes of a store without a write-ahead log, before RocksDB gets them.
 *
 * Such a store is durable only at a flush, and most of its writes replace a row that was written a moment before. RocksDB would
 * insert each of them, and drop all but the last when it flushes. So whole batches gather here. RocksDB then gets each key's last
 * value, in key order and in one batch, so that it too only ever holds whole batches.
 *
 * Rows are only added, and never move. A view is therefore a layer of rows and a length, and keeps that layer after RocksDB has it.
 *
 * Threads: any, with one writer at a time. */
#pragma once

#include <stdint.h>

#include "base/kv/kv_rows.h"

struct kv_pending;
struct kv_layer;

struct kv_view {
    struct kv_layer *layer;
    uint32_t length;
};

struct kv_size {
    size_t row_count, bytes; /* at most; the bytes are those of keys and values */
};

/** @param bytes_max  the room for rows; with 0, no batch fits */
struct kv_pending *kv_pending_new(size_t bytes_max);
void kv_pending_free(struct kv_pending *self);

/* The writer adds a whole batch under the lock. A reader takes its view and its snapshot of RocksDB under the lock, so that no
 * layer is replaced between the two. */
void kv_pending_lock(struct kv_pending *self);
void kv_pending_unlock(struct kv_pending *self);

/** Whether such rows fit into an empty layer. */
bool kv_pending_can_take(const struct kv_pending *self, struct kv_size size);
/** Whether they fit into the present one. For the writer. */
bool kv_pending_has_room(const struct kv_pending *self, struct kv_size size);
/** Needs the lock, and room. */
void kv_pending_add(struct kv_pending *self, struct kv_row row);
/** Starts an empty layer, once RocksDB has the rows of the present one. */
void kv_pending_restart(struct kv_pending *self);

/** Needs the lock. @param view  the view to hold once more; NULL takes a new one */
struct kv_view kv_pending_hold(struct kv_pending *self, const struct kv_view *view);
void kv_pending_release(struct kv_pending *self, struct kv_view view);

/** Appends the value to `value`. @param view  NULL: the newest rows  @return false: only RocksDB knows the key */
bool kv_pending_get(struct kv_pending *self, const struct kv_view *view, struct span key, struct bytes *value,
                    bool *is_deleted);

struct kv_pending_walk {
    struct kv_rows rows;
    struct kv_pending *pending;
    struct kv_view view;
    struct kv_range range;
    struct span last_key; /* that the walk has passed; its data is NULL at the start */
    uint32_t place,
        key_count; /* the next place in the layer's order, which holds until the layer has more keys */
};

/** Deleted rows are included. The view and the range's keys must outlive the walk. @return the rows of `walk` */
struct kv_rows *kv_pending_walk(struct kv_pending_walk *walk, struct kv_pending *self, struct kv_view view,
                                struct kv_range range);
