#include "base/kv/kv_recent.h"

#include <stdlib.h>

#include "base/check.h"

#define PLACES        1024u
#define ROW_BYTES_MAX 2047u /* key and value; so all of them take 2 MiB at most */

struct kv_recent {
    uint32_t hashes[PLACES]; /* apart: most writes look at nothing else */
    struct place {
        struct bytes row; /* the key, then the value */
        size_t key_bytes; /* 0: empty */
    } places[PLACES];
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
    for (uint32_t i = 0; i < PLACES; i++)
        self->places[i].key_bytes = 0;
}

static bool has(const struct kv_recent *self, struct span key, uint32_t hash)
{
    const struct place *place = &self->places[hash % PLACES];
    return self->hashes[hash % PLACES] == hash && place->key_bytes > 0 &&
           span_equal(span_of(place->row.data, place->key_bytes), key);
}

bool kv_recent_get(const struct kv_recent *self, struct span key, uint32_t hash, struct bytes *value)
{
    const struct bytes *row = &self->places[hash % PLACES].row;
    if (!has(self, key, hash))
        return false;
    bytes_append(value, row->data + key.bytes, row->length - key.bytes);
    return true;
}

void kv_recent_keep(struct kv_recent *self, struct span key, uint32_t hash, struct span value)
{
    struct place *place = &self->places[hash % PLACES];
    self->hashes[hash % PLACES] = hash;
    bytes_clear(&place->row);
    bytes_append(&place->row, key.data, key.bytes);
    bytes_append(&place->row, value.data, value.bytes);
    place->key_bytes = place->row.overflow ? 0 : key.bytes;
}

void kv_recent_follow(struct kv_recent *self, struct span key, uint32_t hash, const struct span *value)
{
    if (!has(self, key, hash))
        return;
    if (value)
        kv_recent_keep(self, key, hash, *value);
    else
        self->places[hash % PLACES].key_bytes = 0;
}
