#include "fsm/moment.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/kv/kv_recent.h"
#include "base/kv/kv_writes.h"

struct moments {
    struct kv *kv;
    uint64_t store_number;
    pthread_mutex_t lock;  /* also while the next one is made: else an older one might follow it */
    struct moment *newest; /* held; NULL: none yet */
    uint64_t writes;       /* that had ended before it was made */
    uint64_t tally[TALLY_COUNT];
    uint64_t next_index,
        next_tally[TALLY_COUNT]; /* of the group being written, which a snapshot may already have */
    /* Apart from `lock`, and nothing is taken under it: rows are also read during a scan, which holds the store's lock. */
    pthread_mutex_t rows_lock;
    const struct moment *rows_of; /* the newest */
    struct kv_recent *rows;       /* that were read at that one */
    struct kv_recent *memos;      /* that were worked out from it */
};

struct moments *moments_new(struct kv *kv)
{
    static _Atomic uint64_t opened;
    struct moments *self = memory_zero(1, sizeof *self);
    self->store_number = ++opened;
    self->kv = kv;
    self->rows = kv_recent_new();
    self->memos = kv_recent_new();
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    CHECK(pthread_mutex_init(&self->rows_lock, NULL) == 0, "a mutex needs only memory");
    return self;
}

void moments_free(struct moments *self)
{
    moment_drop(self->newest);
    kv_recent_free(self->rows);
    kv_recent_free(self->memos);
    pthread_mutex_destroy(&self->rows_lock);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

void moments_note_tally(struct moments *self, const struct store_meta *meta, bool is_written)
{
    pthread_mutex_lock(&self->lock);
    self->next_index = meta->index;
    memcpy(self->next_tally, meta->tally, sizeof self->next_tally);
    if (is_written)
        memcpy(self->tally, meta->tally, sizeof self->tally);
    pthread_mutex_unlock(&self->lock);
}

static struct moment *moment_new(struct moments *all)
{
    struct kv *kv = all->kv;
    struct moment *moment = memory_zero(1, sizeof *moment);
    moment->all = all;
    moment->kv = kv;
    moment->store_number = all->store_number;
    moment->snapshot = kv_snapshot_take(kv);
    atomic_init(&moment->holds, 1);
    moment->error.code = store_meta_read(kv, moment->snapshot, &moment->meta, &moment->error);
    memcpy(moment->meta.tally, moment->meta.index == all->next_index ? all->next_tally : all->tally,
           sizeof all->tally);
    return moment;
}

struct moment *moment_hold(struct moments *self)
{
    struct moment *replaced = NULL;
    pthread_mutex_lock(&self->lock);
    const uint64_t writes = kv_writes(self->kv);
    if (!self->newest || self->writes != writes || self->newest->error.code != ERROR_OK) {
        replaced = self->newest;
        self->newest = moment_new(self);
        pthread_mutex_lock(&self->rows_lock);
        self->rows_of = self->newest;
        kv_recent_clear(self->rows);
        kv_recent_clear(self->memos);
        pthread_mutex_unlock(&self->rows_lock);
        self->writes = writes;
    }
    struct moment *moment = self->newest;
    atomic_fetch_add(&moment->holds, 1);
    pthread_mutex_unlock(&self->lock);
    moment_drop(replaced);
    return moment;
}

enum error_code moment_get(struct moment *moment, struct span key, struct bytes *value, struct error *error)
{
    struct moments *all = moment->all;
    const uint32_t hash = (uint32_t)span_hash(key);
    const size_t before = value->length;
    pthread_mutex_lock(&all->rows_lock);
    const bool newest = all->rows_of == moment, kept = newest && kv_recent_get(all->rows, key, hash, value);
    pthread_mutex_unlock(&all->rows_lock);
    if (kept)
        return ERROR_OK;
    const enum error_code code = kv_get(moment->kv, moment->snapshot, key, value, error);
    if (code != ERROR_OK || !newest || value->overflow)
        return code;
    pthread_mutex_lock(&all->rows_lock);
    if (all->rows_of == moment)
        kv_recent_keep(all->rows, key, hash, span_of(value->data + before, value->length - before));
    pthread_mutex_unlock(&all->rows_lock);
    return ERROR_OK;
}

bool moment_recall(struct moment *moment, struct span key, uint64_t *out)
{
    struct moments *all = moment->all;
    struct bytes value;
    bytes_init(&value, 0);
    pthread_mutex_lock(&all->rows_lock);
    const bool is_kept =
        all->rows_of == moment && kv_recent_get(all->memos, key, (uint32_t)span_hash(key), &value);
    pthread_mutex_unlock(&all->rows_lock);
    if (is_kept)
        memcpy(out, value.data, sizeof *out);
    bytes_done(&value);
    return is_kept;
}

void moment_memorize(struct moment *moment, struct span key, uint64_t number)
{
    struct moments *all = moment->all;
    pthread_mutex_lock(&all->rows_lock);
    if (all->rows_of == moment)
        kv_recent_keep(all->memos, key, (uint32_t)span_hash(key), span_of(&number, sizeof number));
    pthread_mutex_unlock(&all->rows_lock);
}

void moment_drop(struct moment *moment)
{
    if (!moment || atomic_fetch_sub(&moment->holds, 1) > 1)
        return;
    kv_snapshot_release(moment->kv, moment->snapshot);
    free(moment);
}
