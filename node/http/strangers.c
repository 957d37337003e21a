#include "node/http/strangers.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/trail/audit_store.h"

#define STRANGERS_MAX 64u
/* A refused agent pauses up to 30 s, and then asks the next node. */
#define STAYS_MS      (NODES_MAX * 30000u)

struct strangers {
    pthread_mutex_t lock;
    struct stranger {
        char host_id[NAME_BYTES_MAX + 1];
        uint64_t until_ms;
    } all[STRANGERS_MAX];
};

struct strangers *strangers_new(void)
{
    struct strangers *self = memory_zero(1, sizeof *self);
    pthread_mutex_init(&self->lock, NULL);
    return self;
}

void strangers_free(struct strangers *self)
{
    if (self == NULL)
        return;
    pthread_mutex_destroy(&self->lock);
    free(self);
}

void strangers_note(struct strangers *self, const char *host_id, uint64_t now_ms)
{
    if (!name_valid(host_id))
        return;
    pthread_mutex_lock(&self->lock);
    struct stranger *place = self->all;
    for (size_t i = 1; i < STRANGERS_MAX && strcmp(place->host_id, host_id) != 0; i++)
        if (strcmp(self->all[i].host_id, host_id) == 0 || self->all[i].until_ms < place->until_ms)
            place = &self->all[i];
    (void)text_print(place->host_id, sizeof place->host_id, "%s", host_id);
    place->until_ms = now_ms + STAYS_MS;
    pthread_mutex_unlock(&self->lock);
}

void strangers_list(struct strangers *self, struct view *view, uint64_t now_ms, struct arena *arena,
                    struct attention_cluster *out)
{
    const struct reader reader = view_reader(view);
    struct stranger *all = arena_new(arena, sizeof self->all);
    pthread_mutex_lock(&self->lock);
    memcpy(all, self->all, sizeof self->all);
    pthread_mutex_unlock(&self->lock);
    out->strangers = arena_new(arena, STRANGERS_MAX * sizeof *out->strangers);
    for (const struct stranger *one = all; one < all + STRANGERS_MAX; one++) {
        const struct store_key key = host_key(one->host_id);
        if (now_ms < one->until_ms && !reader_has(reader, &key) &&
            audit_last_of(reader, one->host_id, UINT64_MAX) == 0) /* else it was removed */
            out->strangers[out->stranger_count++] = one->host_id;
    }
}
