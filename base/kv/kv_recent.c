#include "base/kv/kv_recent.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define PLACES        1024u
#define WAYS          4u    /* places that a key may have */
#define ROW_BYTES_MAX 2047u /* key and value; so all of them take 2 MiB at most */

struct kv_recent {
    uint32_t tags[PLACES]; /* apart: most writes look at nothing else. 0: empty */
    struct place {
        struct bytes row; /* the key, then the value */
        size_t key_bytes;
    } places[PLACES];
    uint32_t turn; /* which of a key's places is taken next when none is empty */
};

struct kv_recent *kv_recent_new(void)
{
    struct kv_recent *self = memory_zero(1, sizeof *self);
    for (uint32_t i = 0; i < PLACES; i++)
        bytes_init(&self->places[i].row, ROW_BYTES_MAX);
    return self;
}

void kv_recent_free(struct kv_recent *self)
{
    for (uint32_t i = 0; self && i < PLACES; i++)
        bytes_done(&self->places[i].row);
    free(self);
}

void kv_recent_clear(struct kv_recent *self)
{
    memset(self->tags, 0, sizeof self->tags);
}

static uint32_t first_place(uint32_t hash)
{
    return hash % PLACES / WAYS * WAYS;
}

static uint32_t tag_of(uint32_t hash)
{
    return hash | 1;
}

/* @return PLACES: it isn't kept */
static uint32_t find_place(const struct kv_recent *self, struct span key, uint32_t hash)
{
    for (uint32_t at = first_place(hash); at < first_place(hash) + WAYS; at++)
        if (self->tags[at] == tag_of(hash) &&
            span_equal(span_of(self->places[at].row.data, self->places[at].key_bytes), key))
            return at;
    return PLACES;
}

static uint32_t choose_place(struct kv_recent *self, uint32_t hash)
{
    for (uint32_t at = first_place(hash); at < first_place(hash) + WAYS; at++)
        if (self->tags[at] == 0)
            return at;
    return first_place(hash) + self->turn++ % WAYS;
}

static void fill_place(struct kv_recent *self, uint32_t at, struct span key, uint32_t hash, struct span value)
{
    struct place *place = &self->places[at];
    bytes_clear(&place->row);
    bytes_append(&place->row, key.data, key.bytes);
    bytes_append(&place->row, value.data, value.bytes);
    place->key_bytes = key.bytes;
    self->tags[at] = place->row.overflow ? 0 : tag_of(hash);
}

bool kv_recent_get(const struct kv_recent *self, struct span key, uint32_t hash, struct bytes *value)
{
    const uint32_t at = find_place(self, key, hash);
    if (at == PLACES)
        return false;
    bytes_append(value, self->places[at].row.data + key.bytes, self->places[at].row.length - key.bytes);
    return true;
}

void kv_recent_keep(struct kv_recent *self, struct span key, uint32_t hash, struct span value)
{
    const uint32_t at = find_place(self, key, hash);
    fill_place(self, at != PLACES ? at : choose_place(self, hash), key, hash, value);
}

void kv_recent_follow(struct kv_recent *self, struct span key, uint32_t hash, const struct span *value)
{
    const uint32_t at = find_place(self, key, hash);
    if (at != PLACES && value)
        fill_place(self, at, key, hash, *value);
    else if (at != PLACES)
        self->tags[at] = 0;
}
