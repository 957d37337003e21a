#include "fsm/moment.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/kv/kv_writes.h"

struct moments {
    struct kv *kv;
    pthread_mutex_t lock;  /* also while the next one is made: else an older one might follow it */
    struct moment *newest; /* held; NULL: none yet */
    uint64_t writes;       /* that had ended before it was made */
};

struct moments *moments_new(struct kv *kv)
{
    struct moments *self = memory_zero(1, sizeof *self);
    self->kv = kv;
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    return self;
}

void moments_free(struct moments *self)
{
    moment_drop(self->newest);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

static struct moment *moment_new(struct kv *kv)
{
    struct moment *moment = memory_zero(1, sizeof *moment);
    moment->kv = kv;
    moment->snapshot = kv_snapshot_take(kv);
    atomic_init(&moment->holds, 1);
    moment->error.code = store_meta_read(kv, moment->snapshot, &moment->meta, &moment->error);
    return moment;
}

struct moment *moment_hold(struct moments *self)
{
    struct moment *replaced = NULL;
    pthread_mutex_lock(&self->lock);
    const uint64_t writes = kv_writes(self->kv);
    if (!self->newest || self->writes != writes || self->newest->error.code != ERROR_OK) {
        replaced = self->newest;
        self->newest = moment_new(self->kv);
        self->writes = writes;
    }
    struct moment *moment = self->newest;
    atomic_fetch_add(&moment->holds, 1);
    pthread_mutex_unlock(&self->lock);
    moment_drop(replaced);
    return moment;
}

void moment_drop(struct moment *moment)
{
    if (!moment || atomic_fetch_sub(&moment->holds, 1) > 1)
        return;
    kv_snapshot_release(moment->kv, moment->snapshot);
    free(moment);
}
