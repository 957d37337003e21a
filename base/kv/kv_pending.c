#include "base/kv/kv_pending.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define NONE          UINT32_MAX
#define BYTES_PER_KEY 256u /* bounds a layer's keys, and with them the cost of keeping their order */

struct stored_row {
    uint32_t older; /* the offset of the key's previous row, or NONE */
    uint32_t slot;
    uint32_t key_bytes, value_bytes; /* a deleted row has NONE for its value */
    uint8_t data[];                  /* the key, then the value */
};

struct slot {
    uint32_t hash;
    uint32_t newest; /* the offset of the key's newest row; NONE in a free slot */
};

struct kv_layer {
    uint32_t holds;
    uint32_t length, key_count;
    uint8_t *rows;
    struct slot *slots; /* a hash table with linear probing, at most half full */
    uint32_t *order;    /* the offset of each key's first row, sorted by key */
};

struct kv_pending {
    pthread_mutex_t lock;
    uint32_t bytes_max, keys_max, slot_count;
    struct kv_layer *layer;
    struct kv_layer *spare; /* a new layer would cost a page fault for every 4 KiB */
};

/* --- layers --- */

static struct stored_row *row_at(const struct kv_layer *layer, uint32_t offset)
{
    return (struct stored_row *)(void *)(layer->rows + offset);
}

static struct span key_of(const struct stored_row *row)
{
    return span_of(row->data, row->key_bytes);
}

static void start_layer(struct kv_pending *self)
{
    struct kv_layer *layer = self->spare;
    if (layer == NULL) {
        layer = memory_new(sizeof *layer);
        layer->rows = memory_new(self->bytes_max);
        layer->slots = memory_new(self->slot_count * sizeof *layer->slots);
        layer->order = memory_new(self->keys_max * sizeof *layer->order);
    }
    memset(layer->slots, 0xff, self->slot_count * sizeof *layer->slots);
    layer->holds = 1;
    layer->length = layer->key_count = 0;
    self->layer = layer;
    self->spare = NULL;
}

static void free_layer(struct kv_layer *layer)
{
    if (layer == NULL)
        return;
    free(layer->rows);
    free(layer->slots);
    free(layer->order);
    free(layer);
}

static void drop_layer(struct kv_pending *self, struct kv_layer *layer)
{
    if (--layer->holds > 0)
        return;
    free_layer(self->spare);
    self->spare = layer;
}

struct kv_pending *kv_pending_new(size_t bytes_max)
{
    CHECK(bytes_max < NONE / 2, "%zu bytes of pending rows", bytes_max);
    struct kv_pending *self = memory_zero(1, sizeof *self);
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    self->bytes_max = (uint32_t)bytes_max;
    self->keys_max = self->bytes_max / BYTES_PER_KEY;
    self->slot_count = 2 * self->keys_max + 1;
    start_layer(self);
    return self;
}

void kv_pending_free(struct kv_pending *self)
{
    CHECK(self->layer->holds == 1, "%u views outlive their store", self->layer->holds - 1);
    free_layer(self->layer);
    free_layer(self->spare);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

void kv_pending_lock(struct kv_pending *self)
{
    pthread_mutex_lock(&self->lock);
}

void kv_pending_unlock(struct kv_pending *self)
{
    pthread_mutex_unlock(&self->lock);
}

struct kv_view kv_pending_hold(struct kv_pending *self, const struct kv_view *view)
{
    const struct kv_view held = view != NULL ? *view : (struct kv_view){self->layer, self->layer->length};
    held.layer->holds++;
    return held;
}

void kv_pending_release(struct kv_pending *self, struct kv_view view)
{
    kv_pending_lock(self);
    drop_layer(self, view.layer);
    kv_pending_unlock(self);
}

/* --- finding a key --- */

/* @return the key's slot, or the free one that it would take */
static struct slot *find_slot(const struct kv_pending *self, const struct kv_layer *layer, struct span key,
                              uint32_t hash)
{
    for (uint32_t i = hash % self->slot_count;; i = i + 1 < self->slot_count ? i + 1 : 0) {
        struct slot *slot = &layer->slots[i];
        if (slot->newest == NONE ||
            (slot->hash == hash && span_equal(key_of(row_at(layer, slot->newest)), key)))
            return slot;
    }
}

/* @return how many of the layer's keys are below `key`, or with `counts_equal` not above it */
static uint32_t find_place(const struct kv_layer *layer, struct span key, bool counts_equal)
{
    uint32_t low = 0, high = layer->key_count;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (kv_key_compare(key_of(row_at(layer, layer->order[middle])), key) < (counts_equal ? 1 : 0))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* @return false if the slot's key was first written after the view was taken */
static bool read_slot(struct kv_view view, const struct slot *slot, struct kv_row *out)
{
    uint32_t offset = slot->newest;
    while (offset != NONE && offset >= view.length)
        offset = row_at(view.layer, offset)->older;
    if (offset == NONE)
        return false;
    const struct stored_row *row = row_at(view.layer, offset);
    *out = (struct kv_row){.key = key_of(row), .is_deleted = row->value_bytes == NONE};
    if (!out->is_deleted)
        out->value = span_of(row->data + row->key_bytes, row->value_bytes);
    return true;
}

bool kv_pending_get(struct kv_pending *self, const struct kv_view *view, struct span key, struct bytes *value,
                    bool *is_deleted)
{
    const uint32_t hash = (uint32_t)span_hash(key);
    struct kv_row row;
    kv_pending_lock(self);
    const struct kv_view seen = view != NULL ? *view : (struct kv_view){self->layer, self->layer->length};
    const bool is_known = read_slot(seen, find_slot(self, seen.layer, key, hash), &row);
    if (is_known) {
        bytes_append(value, row.value.data, row.value.bytes);
        *is_deleted = row.is_deleted;
    }
    kv_pending_unlock(self);
    return is_known;
}

/* --- writing --- */

static bool fits_after(const struct kv_pending *self, struct kv_size size, uint32_t key_count,
                       uint32_t length)
{
    const size_t overhead = sizeof(struct stored_row) + alignof(struct stored_row);
    return key_count + size.row_count <= self->keys_max &&
           length + size.bytes + size.row_count * overhead <= self->bytes_max;
}

bool kv_pending_can_take(const struct kv_pending *self, struct kv_size size)
{
    return fits_after(self, size, 0, 0);
}

bool kv_pending_has_room(const struct kv_pending *self, struct kv_size size)
{
    return fits_after(self, size, self->layer->key_count, self->layer->length);
}

void kv_pending_add(struct kv_pending *self, struct kv_row row)
{
    CHECK(kv_pending_has_room(self, (struct kv_size){1, row.key.bytes + row.value.bytes}),
          "no room for a pending row");
    struct kv_layer *layer = self->layer;
    const uint32_t hash = (uint32_t)span_hash(row.key), offset = layer->length;
    struct slot *slot = find_slot(self, layer, row.key, hash);
    struct stored_row *stored = row_at(layer, offset);
    *stored = (struct stored_row){.older = slot->newest,
                                  .slot = (uint32_t)(slot - layer->slots),
                                  .key_bytes = (uint32_t)row.key.bytes,
                                  .value_bytes = row.is_deleted ? NONE : (uint32_t)row.value.bytes};
    if (row.key.bytes > 0)
        memcpy(stored->data, row.key.data, row.key.bytes);
    if (row.value.bytes > 0)
        memcpy(stored->data + row.key.bytes, row.value.data, row.value.bytes);
    if (slot->newest == NONE) {
        const uint32_t place = find_place(layer, row.key, false);
        memmove(&layer->order[place + 1], &layer->order[place],
                (layer->key_count++ - place) * sizeof *layer->order);
        layer->order[place] = offset;
    }
    *slot = (struct slot){.hash = hash, .newest = offset};
    const size_t step = alignof(struct stored_row), bytes = sizeof *stored + row.key.bytes + row.value.bytes;
    layer->length += (uint32_t)((bytes + step - 1) / step * step);
}

void kv_pending_restart(struct kv_pending *self)
{
    kv_pending_lock(self);
    drop_layer(self, self->layer);
    start_layer(self);
    kv_pending_unlock(self);
}

/* --- walking --- */

/* A walk backwards reads the key before its place. */
static uint32_t find_walk_place(const struct kv_pending_walk *walk)
{
    const struct kv_layer *layer = walk->view.layer;
    const struct kv_range *range = &walk->range;
    if (walk->last_key.data != NULL)
        return find_place(layer, walk->last_key, !range->backwards);
    if (!range->backwards)
        return find_place(layer, range->first, false);
    return range->limit.bytes > 0 ? find_place(layer, range->limit, false) : layer->key_count;
}

static bool next_pending(struct kv_rows *rows, struct kv_row *out)
{
    struct kv_pending_walk *walk = (struct kv_pending_walk *)rows;
    const struct kv_layer *layer = walk->view.layer;
    const bool backwards = walk->range.backwards;
    bool is_found = false;
    kv_pending_lock(walk->pending);
    if (walk->key_count != layer->key_count)
        walk->place = find_walk_place(walk);
    walk->key_count = layer->key_count;
    while (!is_found && walk->place != (backwards ? 0 : layer->key_count)) {
        const struct stored_row *first =
            row_at(layer, layer->order[backwards ? --walk->place : walk->place++]);
        if (!kv_range_has(&walk->range, key_of(first)))
            break;
        walk->last_key = key_of(first);
        is_found = read_slot(walk->view, &layer->slots[first->slot], out);
    }
    kv_pending_unlock(walk->pending);
    return is_found;
}

struct kv_rows *kv_pending_walk(struct kv_pending_walk *walk, struct kv_pending *self, struct kv_view view,
                                struct kv_range range)
{
    *walk =
        (struct kv_pending_walk){.rows.next = next_pending, .pending = self, .view = view, .range = range};
    return &walk->rows;
}
