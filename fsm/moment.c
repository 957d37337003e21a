#include "fsm/moment.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/kv/kv_recent.h"
#include "base/kv/kv_writes.h"

#define MEMO_BYTES (64u * 1024u)

struct moments {
    struct kv *kv;
    uint64_t store_number;
    pthread_mutex_t lock;  /* also while the next one is made: else an older one might follow it */
    struct moment *newest; /* held; NULL: none yet */
    uint64_t writes;       /* that had ended before it was made */
    uint64_t tally[TALLY_COUNT];
    uint64_t next_index,
        next_tally[TALLY_COUNT]; /* of the group being written, which a snapshot may already have */
    struct kv_recent *memos;     /* that were worked out from the newest */
};

struct moments *moments_new(struct kv *kv)
{
    static _Atomic uint64_t opened;
    struct moments *self = memory_zero(1, sizeof *self);
    self->store_number = ++opened;
    self->kv = kv;
    self->memos = kv_recent_new(MEMO_BYTES);
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    return self;
}

void moments_free(struct moments *self)
{
    moment_drop(self->newest);
    kv_recent_free(self->memos);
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
    kv_recent_clear(all->memos);
    moment->memo_version = kv_recent_version(all->memos);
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
        self->writes = writes;
    }
    struct moment *moment = self->newest;
    atomic_fetch_add(&moment->holds, 1);
    pthread_mutex_unlock(&self->lock);
    moment_drop(replaced);
    return moment;
}

bool moment_recall(struct moment *moment, struct span key, uint64_t *out)
{
    SCOPED_BYTES(value, 0);
    const bool is_kept = kv_recent_get(moment->all->memos, moment->memo_version, key, &value) == KV_PRESENT;
    if (is_kept)
        memcpy(out, value.data, sizeof *out);
    return is_kept;
}

void moment_memorize(struct moment *moment, struct span key, uint64_t number)
{
    kv_recent_keep(moment->all->memos, moment->memo_version, key, &(struct span){&number, sizeof number});
}

void moment_drop(struct moment *moment)
{
    if (!moment || atomic_fetch_sub(&moment->holds, 1) > 1)
        return;
    kv_snapshot_release(moment->kv, moment->snapshot);
    free(moment);
}
