#include "node/requests/bulletin.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"
#include "fsm/attention/pulses.h"
#include "node/requests/internal.h"

#define RENEW_MS        9000u
#define VALID_MS        60000u
#define WANTED_MS       600000u
#define PULSES_VALID_MS 6000u
#define PULSES_BYTES    (64u << 20)

struct shared_pulses {
    struct pulses pulses;
    struct arena arena;
    atomic_uint references;
};

struct bulletin {
    pthread_mutex_t lock;
    struct bytes census;
    uint64_t renew_ms, valid_until_ms, wanted_until_ms;
    struct pulses *pulses;
    uint64_t pulses_until_ms;
};

struct bulletin *bulletin_new(void)
{
    struct bulletin *self = memory_zero(1, sizeof *self);
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    bytes_init(&self->census, 0);
    return self;
}

void bulletin_free(struct bulletin *self)
{
    if (self == NULL)
        return;
    pthread_mutex_destroy(&self->lock);
    bytes_done(&self->census);
    bulletin_drop_pulses(self->pulses);
    free(self);
}

bool bulletin_is_due(struct service *service)
{
    struct bulletin *self = service->bulletin;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    pthread_mutex_lock(&self->lock);
    const bool is_due = now_ms < self->wanted_until_ms && now_ms >= self->renew_ms;
    pthread_mutex_unlock(&self->lock);
    return is_due;
}

void bulletin_post(struct service *service, struct span census)
{
    struct bulletin *self = service->bulletin;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    pthread_mutex_lock(&self->lock);
    self->census.length = 0;
    bytes_append(&self->census, census.data, census.bytes);
    self->renew_ms = now_ms + RENEW_MS;
    self->valid_until_ms = now_ms + VALID_MS;
    pthread_mutex_unlock(&self->lock);
}

void bulletin_read(struct service *service, struct bytes *out)
{
    struct bulletin *self = service->bulletin;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    pthread_mutex_lock(&self->lock);
    self->wanted_until_ms = now_ms + WANTED_MS;
    if (now_ms < self->valid_until_ms)
        bytes_append(out, self->census.data, self->census.length);
    pthread_mutex_unlock(&self->lock);
}

/* --- pulses --- */

static struct shared_pulses *shared_of(struct pulses *pulses)
{
    return (struct shared_pulses *)pulses;
}

struct pulses *bulletin_new_pulses(void)
{
    struct shared_pulses *shared = memory_zero(1, sizeof *shared);
    arena_init(&shared->arena, PULSES_BYTES);
    atomic_init(&shared->references, 1);
    return &shared->pulses;
}

struct arena *bulletin_pulses_arena(struct pulses *pulses)
{
    return &shared_of(pulses)->arena;
}

void bulletin_post_pulses(struct service *service, struct pulses *pulses)
{
    struct bulletin *self = service->bulletin;
    atomic_fetch_add(&shared_of(pulses)->references, 1);
    pthread_mutex_lock(&self->lock);
    struct pulses *old = self->pulses;
    self->pulses = pulses;
    self->pulses_until_ms = clock_now_ms(&service->clock) + PULSES_VALID_MS;
    pthread_mutex_unlock(&self->lock);
    bulletin_drop_pulses(old);
}

struct pulses *bulletin_hold_pulses(struct service *service)
{
    struct bulletin *self = service->bulletin;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    pthread_mutex_lock(&self->lock);
    struct pulses *pulses = now_ms < self->pulses_until_ms ? self->pulses : NULL;
    if (pulses != NULL)
        atomic_fetch_add(&shared_of(pulses)->references, 1);
    pthread_mutex_unlock(&self->lock);
    return pulses;
}

void bulletin_drop_pulses(struct pulses *pulses)
{
    if (pulses == NULL || atomic_fetch_sub(&shared_of(pulses)->references, 1) > 1)
        return;
    arena_done(&shared_of(pulses)->arena);
    free(pulses);
}
