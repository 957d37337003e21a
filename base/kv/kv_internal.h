/* What the files of base/kv share. */
#pragma once

#include <pthread.h>
#include <rocksdb/c.h>

#include "base/kv/kv.h"
#include "base/kv/kv_pending.h"
#include "base/kv/kv_recent.h"

struct kv {
    rocksdb_t *db;               /* NULL while a recovery has failed */
    enum error_code closed_code; /* why it has failed */
    rocksdb_options_t *options;
    rocksdb_readoptions_t *read;
    char *folder;
    bool wal;
    bool read_only;
    bool is_full; /* its write-ahead log has found no space */
    pthread_rwlock_t
        use; /* held for reading while `db` is used, and for writing while kv_recover() replaces it */
    _Atomic unsigned open; /* snapshots and iterators, none of which may outlive the store */
    _Atomic uint64_t writes;
    /* Readers ask `pending`, then `recent`, then `db`. In a store with a write-ahead log, the first two have no room. */
    struct kv_pending *pending;
    struct kv_recent *recent;
    struct kv_batch *batch;     /* takes the pending rows to RocksDB, and keeps its memory */
    pthread_mutex_t write_lock; /* for writes to those four, and for `is_full` */
    pthread_mutex_t flush_lock; /* one flush at a time: see flush_begin() */
    pthread_mutex_t damage_lock;
    struct error damage; /* the first that was found */
};

struct kv_batch {
    rocksdb_writebatch_t *batch;
    bool deletes_range;
};

struct kv_snapshot {
    struct kv_view view;
    uint64_t version; /* of `recent` */
    const rocksdb_snapshot_t *snapshot;
    rocksdb_readoptions_t *read;
    bool spares_cache;
};

/** Turns RocksDB's error text into an error, and frees it. @return ERROR_OK if `text` is NULL */
enum error_code kv_done(struct kv *self, const char *what, char *text, struct error *error);
enum error_code kv_not_open(const struct kv *self, struct error *error);
rocksdb_readoptions_t *kv_read_options(const struct kv *self);

/** Writes the rows as one batch. */
enum error_code kv_write_rows(struct kv *self, struct kv_rows *rows, struct kv_size size,
                              struct kv_write_options options, struct error *error) MUST_USE;
/** Hands the pending rows to RocksDB, or keeps them all. Needs the write lock. @return RocksDB's error text, or NULL */
char *kv_write_pending(struct kv *self);

/** Lays newer rows over a walk that hasn't begun. The walk calls `release` when it is closed. */
void kv_iterator_cover(struct kv_iterator *iterator, struct kv_rows *newer,
                       void (*release)(struct kv_rows *newer));
