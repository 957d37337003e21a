/* Walks through a store in key order: RocksDB's rows, the pending rows over them, and perhaps an overlay's over both. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/kv/kv_internal.h"

struct kv_iterator {
    struct kv_rows stored; /* RocksDB's rows alone */
    struct kv *kv;
    struct kv_range range;  /* its keys are copies in `bounds`, because RocksDB keeps pointing at them */
    rocksdb_iterator_t *at; /* NULL: the store isn't open */
    rocksdb_readoptions_t *read;
    rocksdb_iterator_t *guard; /* the same walk, but through deleted ranges too; NULL: the store has none */
    rocksdb_readoptions_t *guard_read;
    bool started;

    struct kv_pending_walk pending;
    struct kv_merge with_pending, with_cover;
    void (*release_cover)(struct kv_rows *cover); /* NULL: there is no cover */
    struct kv_rows *rows;                         /* what the caller sees */
    uint8_t bounds[];
};

/* --- RocksDB's rows --- */

static struct span key_at(const rocksdb_iterator_t *at)
{
    struct span key;
    key.data = rocksdb_iter_key(at, &key.bytes);
    return key;
}

static void seek_start(const struct kv_range *range, rocksdb_iterator_t *at)
{
    if (!range->backwards) {
        rocksdb_iter_seek(at, range->first.data, range->first.bytes);
        return;
    }
    if (range->limit.bytes == 0) {
        rocksdb_iter_seek_to_last(at);
        return;
    }
    rocksdb_iter_seek_for_prev(at, range->limit.data, range->limit.bytes);
    if (rocksdb_iter_valid(at) && kv_key_compare(key_at(at), range->limit) >= 0)
        rocksdb_iter_prev(at);
}

static void move_on(const struct kv_iterator *self, rocksdb_iterator_t *at)
{
    if (!self->started)
        seek_start(&self->range, at);
    else if (rocksdb_iter_valid(at))
        self->range.backwards ? rocksdb_iter_prev(at) : rocksdb_iter_next(at);
}

/* Takes the guard to the walk's key, or with NULL to the end.
 * @return false if the guard met damage, which the walk may have passed over */
static bool guard_follows(const struct kv_iterator *self, const struct span *key)
{
    char *text = NULL;
    while (rocksdb_iter_valid(self->guard)) {
        const int order = key != NULL ? kv_key_compare(key_at(self->guard), *key) : 0;
        if (key != NULL && (self->range.backwards ? order <= 0 : order >= 0))
            return true;
        move_on(self, self->guard);
    }
    rocksdb_iter_get_error(self->guard, &text);
    const bool is_sound = text == NULL;
    rocksdb_free(text);
    return is_sound;
}

static bool next_stored(struct kv_rows *rows, struct kv_row *out)
{
    struct kv_iterator *self = (struct kv_iterator *)rows;
    if (self->guard != NULL) /* first, so that the walk finds the guard's blocks in the cache */
        move_on(self, self->guard);
    move_on(self, self->at);
    self->started = true;
    *out = (struct kv_row){.key = rocksdb_iter_valid(self->at) ? key_at(self->at) : span_of(NULL, 0)};
    const bool has_more = rocksdb_iter_valid(self->at) && kv_range_has(&self->range, out->key);
    if ((self->guard != NULL && !guard_follows(self, has_more ? &out->key : NULL)) || !has_more)
        return false;
    out->value.data = rocksdb_iter_value(self->at, &out->value.bytes);
    return true;
}

/* --- a whole walk --- */

static rocksdb_readoptions_t *make_options(const struct kv_iterator *self, const struct kv_snapshot *snapshot)
{
    const struct kv_range *range = &self->range;
    rocksdb_readoptions_t *read = kv_read_options(self->kv);
    if (snapshot != NULL)
        rocksdb_readoptions_set_snapshot(read, snapshot->snapshot);
    if (snapshot != NULL && snapshot->spares_cache)
        rocksdb_readoptions_set_fill_cache(read, 0);
    if (range->first.bytes > 0)
        rocksdb_readoptions_set_iterate_lower_bound(read, range->first.data, range->first.bytes);
    if (range->limit.bytes > 0)
        rocksdb_readoptions_set_iterate_upper_bound(read, range->limit.data, range->limit.bytes);
    return read;
}

static struct span copy_bound(uint8_t *to, struct span bound)
{
    if (bound.bytes > 0)
        memcpy(to, bound.data, bound.bytes);
    return span_of(to, bound.bytes);
}

static void open_stored(struct kv_iterator *self)
{
    if (self->kv->db == NULL)
        return;
    self->at = rocksdb_create_iterator(self->kv->db, self->read);
    if (self->guard_read != NULL)
        self->guard = rocksdb_create_iterator(self->kv->db, self->guard_read);
}

struct kv_iterator *kv_iterate(struct kv *self, const struct kv_snapshot *snapshot, struct span first,
                               struct span limit, bool backwards)
{
    struct kv_iterator *iterator = memory_zero(1, sizeof *iterator + first.bytes + limit.bytes);
    iterator->stored.next = next_stored;
    iterator->kv = self;
    iterator->range = (struct kv_range){copy_bound(iterator->bounds, first),
                                        copy_bound(iterator->bounds + first.bytes, limit), backwards};
    iterator->read = make_options(iterator, snapshot);
    if (self->wal) {
        iterator->guard_read = make_options(iterator, snapshot);
        rocksdb_readoptions_set_ignore_range_deletions(iterator->guard_read, 1);
    }
    pthread_rwlock_rdlock(&self->use); /* until kv_iterator_close(), on the same thread */
    self->open++;
    if (snapshot != NULL)
        open_stored(iterator);
    kv_pending_lock(self->pending);
    const struct kv_view view = kv_pending_hold(self->pending, snapshot != NULL ? &snapshot->view : NULL);
    if (snapshot == NULL) /* RocksDB's iterator is its own snapshot */
        open_stored(iterator);
    kv_pending_unlock(self->pending);
    struct kv_rows *pending = kv_pending_walk(&iterator->pending, self->pending, view, iterator->range);
    iterator->rows = kv_merge_init(&iterator->with_pending, pending, &iterator->stored, backwards);
    return iterator;
}

void kv_iterator_cover(struct kv_iterator *iterator, struct kv_rows *newer,
                       void (*release)(struct kv_rows *newer))
{
    CHECK(iterator->release_cover == NULL && !iterator->started, "rows are laid over a walk that has begun");
    iterator->release_cover = release;
    iterator->rows = kv_merge_init(&iterator->with_cover, newer, iterator->rows, iterator->range.backwards);
}

bool kv_iterator_next(struct kv_iterator *iterator, struct span *key, struct span *value)
{
    struct kv_row row;
    if (iterator->at == NULL || !iterator->rows->next(iterator->rows, &row))
        return false; /* kv_iterator_close() reports a closed store */
    *key = row.key;
    *value = row.value;
    return true;
}

static enum error_code close_stored(struct kv_iterator *self, struct error *error)
{
    char *text = NULL;
    if (self->at == NULL)
        return kv_not_open(self->kv, error);
    rocksdb_iter_get_error(self->at, &text);
    if (text == NULL && self->guard != NULL)
        rocksdb_iter_get_error(self->guard, &text);
    rocksdb_iter_destroy(self->at);
    if (self->guard != NULL)
        rocksdb_iter_destroy(self->guard);
    return kv_done(self->kv, "can't read store", text, error);
}

enum error_code kv_iterator_close(struct kv_iterator *iterator, struct error *error)
{
    struct kv *self = iterator->kv;
    const enum error_code code = close_stored(iterator, error);
    if (iterator->release_cover != NULL)
        iterator->release_cover(iterator->with_cover.newer.source);
    kv_pending_release(self->pending, iterator->pending.view);
    self->open--;
    pthread_rwlock_unlock(&self->use);
    rocksdb_readoptions_destroy(iterator->read);
    if (iterator->guard_read != NULL)
        rocksdb_readoptions_destroy(iterator->guard_read);
    free(iterator);
    return code;
}
