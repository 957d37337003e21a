/* Writes to a store. A batch goes straight to RocksDB. An overlay's rows first gather in kv_pending.h, if they fit there. */
#include <stdlib.h>

#include "base/check.h"
#include "base/kv/kv_internal.h"
#include "base/kv/kv_writes.h"

#define PERF_LEVEL_NONE 1

struct kv_batch *kv_batch_new(void)
{
    struct kv_batch *batch = memory_zero(1, sizeof(*batch));
    batch->batch = rocksdb_writebatch_create();
    return batch;
}

void kv_batch_free(struct kv_batch *batch)
{
    if (!batch)
        return;
    rocksdb_writebatch_destroy(batch->batch);
    free(batch);
}

void kv_batch_clear(struct kv_batch *batch)
{
    rocksdb_writebatch_clear(batch->batch);
    batch->deletes_range = false;
}

void kv_batch_put(struct kv_batch *batch, struct span key, struct span value)
{
    rocksdb_writebatch_put(batch->batch, key.data, key.bytes, value.data, value.bytes);
}

void kv_batch_delete(struct kv_batch *batch, struct span key)
{
    rocksdb_writebatch_delete(batch->batch, key.data, key.bytes);
}

void kv_batch_delete_range(struct kv_batch *batch, struct span first, struct span limit)
{
    rocksdb_writebatch_delete_range(batch->batch, first.data, first.bytes, limit.data, limit.bytes);
    batch->deletes_range = true;
}

/* --- into RocksDB --- */

static void note_put(void *recent, const char *key, size_t key_bytes, const char *value, size_t value_bytes)
{
    kv_recent_change(recent, span_of(key, key_bytes), &(struct span){value, value_bytes});
}

static void note_delete(void *recent, const char *key, size_t key_bytes)
{
    kv_recent_change(recent, span_of(key, key_bytes), NULL);
}

/* @return RocksDB's error text, or NULL; likewise below */
static char *write_to_database(struct kv *self, const struct kv_batch *batch, bool sync)
{
    char *text = NULL;
    rocksdb_writeoptions_t *options = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_sync(options, sync);
    rocksdb_writeoptions_disable_WAL(options, !self->wal);
    rocksdb_set_perf_level(PERF_LEVEL_NONE); /* otherwise this thread counts every comparison of keys */
    rocksdb_write(self->db, options, batch->batch, &text);
    rocksdb_writeoptions_destroy(options);
    return text;
}

static char *write_with_recent(struct kv *self, const struct kv_batch *batch)
{
    kv_recent_begin_write(self->recent);
    rocksdb_writebatch_iterate(batch->batch, self->recent, note_put, note_delete);
    char *text = write_to_database(self, batch, false);
    kv_recent_end_write(self->recent, text == NULL);
    return text;
}

static void fill_batch(struct kv_batch *batch, struct kv_rows *rows)
{
    kv_batch_clear(batch);
    for (struct kv_row row; rows->next(rows, &row);)
        if (row.is_deleted)
            kv_batch_delete(batch, row.key);
        else
            kv_batch_put(batch, row.key, row.value);
}

char *kv_write_pending(struct kv *self)
{
    struct kv_pending_walk walk;
    kv_pending_lock(self->pending);
    const struct kv_view view = kv_pending_hold(self->pending, NULL);
    kv_pending_unlock(self->pending);
    fill_batch(self->batch, kv_pending_walk(&walk, self->pending, view, (struct kv_range){}));
    kv_pending_release(self->pending, view);
    if (view.length == 0)
        return NULL;
    char *text = write_with_recent(self, self->batch);
    if (text == NULL)
        kv_pending_restart(self->pending);
    return text;
}

/* --- a batch --- */

static char *write_after_pending(struct kv *self, const struct kv_batch *batch)
{
    char *text = kv_write_pending(self);
    return text != NULL ? text : write_with_recent(self, batch);
}

static enum error_code begin_write(struct kv *self, struct error *error)
{
    pthread_rwlock_rdlock(&self->use);
    pthread_mutex_lock(&self->write_lock);
    if (self->db == NULL)
        return kv_not_open(self, error);
    if (self->is_full)
        return error_set(error, ERROR_NO_SPACE, "can't write store %s: No space left on device",
                         self->folder);
    return ERROR_OK;
}

static enum error_code note_result(struct kv *self, char *text, struct error *error)
{
    self->writes++;
    const enum error_code code = kv_done(self, "can't write store", text, error);
    self->is_full = code == ERROR_NO_SPACE && self->wal;
    return code;
}

static void end_write(struct kv *self)
{
    pthread_mutex_unlock(&self->write_lock);
    pthread_rwlock_unlock(&self->use);
}

enum error_code kv_write(struct kv *self, struct kv_batch *batch, struct kv_write_options options,
                         struct error *error)
{
    CHECK(!options.sync || self->wal, "a synced write to %s, which keeps no write-ahead log", self->folder);
    CHECK(!batch->deletes_range || self->wal, "a range is deleted in %s, whose readers ignore deleted ranges",
          self->folder);
    enum error_code code = begin_write(self, error);
    if (code == ERROR_OK)
        code = note_result(
            self, self->wal ? write_to_database(self, batch, options.sync) : write_after_pending(self, batch),
            error);
    end_write(self);
    return code;
}

/* --- an overlay's rows --- */

/* While merges lag, RocksDB makes a writer wait in proportion to its batch. Gathered rows would turn many short waits into one long one. */
static bool slows_writers(const struct kv *self)
{
    uint64_t rate = 0;
    return rocksdb_property_int(self->db, "rocksdb.actual-delayed-write-rate", &rate) == 0 && rate != 0;
}

static char *add_to_pending(struct kv *self, struct kv_rows *rows, struct kv_size size)
{
    /* RocksDB refuses even an empty batch once a flush has met a full disk, or a merge a damaged block. */
    kv_batch_clear(self->batch);
    char *text = write_to_database(self, self->batch, false);
    if (text == NULL && (!kv_pending_has_room(self->pending, size) || slows_writers(self)))
        text = kv_write_pending(self);
    if (text != NULL)
        return text;
    kv_pending_lock(self->pending);
    for (struct kv_row row; rows->next(rows, &row);)
        kv_pending_add(self->pending, row);
    kv_pending_unlock(self->pending);
    return NULL;
}

enum error_code kv_write_rows(struct kv *self, struct kv_rows *rows, struct kv_size size,
                              struct kv_write_options options, struct error *error)
{
    enum error_code code;
    if (options.sync || !kv_pending_can_take(self->pending, size)) {
        struct kv_batch *batch = kv_batch_new();
        fill_batch(batch, rows);
        code = kv_write(self, batch, options, error);
        kv_batch_free(batch);
        return code;
    }
    code = begin_write(self, error);
    if (code == ERROR_OK)
        code = note_result(self, add_to_pending(self, rows, size), error);
    end_write(self);
    return code;
}

uint64_t kv_writes(struct kv *self)
{
    return self->writes;
}
