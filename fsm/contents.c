#include "fsm/contents.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/check.h"
#include "fsm/fsm_internal.h"

#define META_KEY "mmeta"

struct contents {
    struct kv *kv;
    struct kv_snapshot *snapshot;
    struct kv_overlay *overlay;
    uint64_t index, term;
    struct hash *hash;
    struct bytes next; /* the first key that hasn't been read */
    struct contents_progress progress;
};

static struct contents *contents_new(struct fsm *fsm)
{
    struct contents *self = memory_zero(1, sizeof *self);
    self->kv = store_kv(fsm_store(fsm));
    self->snapshot = kv_snapshot_take(self->kv);
    kv_snapshot_spare_cache(self->snapshot);
    self->overlay = kv_overlay_new_at(self->kv, self->snapshot);
    self->hash = hash_new();
    bytes_init(&self->next, 0);
    return self;
}

void contents_free(struct contents *self)
{
    if (self == NULL)
        return;
    kv_overlay_free(self->overlay);
    kv_snapshot_release(self->kv, self->snapshot);
    hash_free(self->hash);
    bytes_done(&self->next);
    free(self);
}

uint64_t contents_term(const struct contents *self)
{
    return self->term;
}

/* --- hashing --- */

static void hash_meta(struct contents *self, const struct store_meta *meta)
{
    const uint64_t numbers[] = {meta->schema,
                                meta->level,
                                meta->index,
                                meta->term,
                                meta->time_ms,
                                (uint64_t)meta->ahead_ms,
                                meta->audit_seq,
                                meta->request_count,
                                meta->member_count,
                                meta->active_switch_count,
                                meta->role_holder_count,
                                meta->break_glass_count};
    uint8_t packed[8];
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        put_u64(packed, numbers[i]);
        hash_update(self->hash, packed, sizeof packed);
    }
    hash_update(self->hash, meta->digest, DIGEST_BYTES);
    hash_update(self->hash, meta->audit_hash, DIGEST_BYTES);
    self->index = meta->index;
    self->term = meta->term;
}

static void hash_pair(struct contents *self, struct span key, struct span value)
{
    uint8_t lengths[8];
    put_u32(lengths, (uint32_t)key.bytes);
    put_u32(lengths + 4, (uint32_t)value.bytes);
    hash_update(self->hash, lengths, sizeof lengths);
    hash_update(self->hash, key.data, key.bytes);
    if (value.bytes > 0)
        hash_update(self->hash, value.data, value.bytes);
    self->progress.bytes += sizeof lengths + key.bytes + value.bytes;
}

/* Each call starts a new walk, because an open one would keep the files that merges have replaced. */
enum error_code contents_read(struct contents *self, uint64_t bytes_max, struct contents_progress *out,
                              struct error *error)
{
    CHECK(!self->progress.is_over, "the contents are read once");
    const uint64_t until_bytes = self->progress.bytes + bytes_max;
    struct kv_iterator *walk =
        kv_overlay_iterate(self->overlay, bytes_span(&self->next), span_of(NULL, 0), false);
    struct span key, value;
    bool has_more;
    while ((has_more = kv_iterator_next(walk, &key, &value)) && self->progress.bytes < until_bytes)
        if (!span_equal(key, span_text(META_KEY)))
            hash_pair(self, key, value);
    bytes_clear(&self->next);
    if (has_more)
        bytes_append(&self->next, key.data, key.bytes);
    const enum error_code code = kv_iterator_close(walk, error);
    if (code != ERROR_OK)
        return code;
    self->progress.is_over = !has_more;
    if (!has_more)
        hash_finish(self->hash, self->progress.hash);
    *out = self->progress;
    return ERROR_OK;
}

/* --- at one index --- */

void contents_want(struct fsm *fsm, uint64_t index)
{
    struct contents_keeper *keeper = fsm_contents_keeper(fsm);
    contents_free(atomic_exchange(&keeper->kept, NULL));
    atomic_store(&keeper->wanted_index, index);
}

struct contents *contents_take(struct fsm *fsm, uint64_t index)
{
    struct contents *self = atomic_exchange(&fsm_contents_keeper(fsm)->kept, NULL);
    struct store_meta meta;
    struct error error = {0};
    if (self != NULL && self->index == index)
        return self;
    contents_free(self);
    self = contents_new(fsm);
    if (store_meta_read(self->kv, self->snapshot, &meta, &error) != ERROR_OK ||
        (index != 0 && meta.index != index)) {
        contents_free(self);
        return NULL;
    }
    hash_meta(self, &meta);
    return self;
}

void contents_begin_group(struct fsm *fsm, uint64_t first_index, uint32_t count)
{
    struct contents_keeper *keeper = fsm_contents_keeper(fsm);
    const uint64_t index = atomic_load(&keeper->wanted_index);
    if (index < first_index || index - first_index >= count)
        return;
    keeper->growing = contents_new(fsm);
    keeper->growing->index = index;
}

void contents_note_entry(struct fsm *fsm, struct span ops, const struct store_key *digest_key)
{
    struct contents *self = fsm_contents_keeper(fsm)->growing;
    const struct store_meta *meta = store_meta(fsm_store(fsm));
    if (self == NULL || meta->index > self->index)
        return;
    for (struct store_op op; store_op_next(&ops, &op);)
        if (op.put)
            kv_overlay_put(self->overlay, op.key, op.value);
        else
            kv_overlay_delete(self->overlay, op.key);
    if (digest_key != NULL)
        kv_overlay_put(self->overlay, store_key_span(digest_key), span_of(meta->digest, DIGEST_BYTES));
    if (meta->index == self->index)
        hash_meta(self, meta);
}

void contents_end_group(struct fsm *fsm, bool is_written)
{
    struct contents_keeper *keeper = fsm_contents_keeper(fsm);
    if (keeper->growing != NULL)
        contents_free(is_written ? atomic_exchange(&keeper->kept, keeper->growing) : keeper->growing);
    keeper->growing = NULL;
}
