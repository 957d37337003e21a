/* Rows in key order, and the merge of two such sources. A reader sees up to three: its overlay, the pending rows, and RocksDB. */
#pragma once

#include "base/bytes.h"

struct kv_row {
    struct span key, value;
    bool is_deleted; /* the row hides an older one, and has no value */
};

struct kv_range {
    struct span first, limit; /* first <= key < limit; an empty limit means to the end */
    bool backwards;
};

/** A source of rows. It is the first member of the struct that implements it. */
struct kv_rows {
    /** The row is borrowed until the next call. @return false at the end */
    bool (*next)(struct kv_rows *self, struct kv_row *out);
};

struct kv_merge_side {
    struct kv_rows *source;
    struct kv_row row;
    bool is_loaded, has_ended;
};

struct kv_merge {
    struct kv_rows rows;
    struct kv_merge_side newer, older;
    bool backwards;
};

/** Where both sources have a key, the newer row counts. Deleted rows are left out. @return the rows of `self` */
struct kv_rows *kv_merge_init(struct kv_merge *self, struct kv_rows *newer, struct kv_rows *older,
                              bool backwards);

/** Orders keys as unsigned bytes, the shorter first. */
int kv_key_compare(struct span a, struct span b);
bool kv_range_has(const struct kv_range *self, struct span key);
