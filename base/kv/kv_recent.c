#include "base/kv/kv_recent.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define BYTES_PER_BUCKET 256u
#define ROW_SHARE        64u /* a row takes at most this fraction of the room */

struct recent_row {
    struct recent_row *next; /* in its bucket */
    uint64_t since;          /* version */
    uint32_t key_bytes, value_bytes;
    bool is_absent, was_used;
    uint8_t data[]; /* the key, then the value */
};

struct kv_recent {
    pthread_mutex_t lock;
    _Atomic uint64_t version; /* odd during a write */
    size_t bytes, bytes_max;
    uint32_t bucket_count, hand; /* the bucket that is thinned next */
    struct recent_row *buckets[];
};

static struct recent_row **find_row(struct kv_recent *self, struct span key)
{
    struct recent_row **at = &self->buckets[(uint32_t)span_hash(key) % self->bucket_count];
    while (*at != NULL && !span_equal(span_of((*at)->data, (*at)->key_bytes), key))
        at = &(*at)->next;
    return at;
}

static void drop_row(struct kv_recent *self, struct recent_row **at)
{
    struct recent_row *row = *at;
    *at = row->next;
    self->bytes -= sizeof *row + row->key_bytes + row->value_bytes;
    free(row);
}

/* A row that was used since the hand last passed it stays for another round. */
static void shrink_to(struct kv_recent *self, size_t bytes)
{
    for (; self->bytes > bytes; self->hand = (self->hand + 1) % self->bucket_count)
        for (struct recent_row **at = &self->buckets[self->hand]; *at != NULL;) {
            if (!(*at)->was_used) {
                drop_row(self, at);
                continue;
            }
            (*at)->was_used = false;
            at = &(*at)->next;
        }
}

static void insert_row(struct kv_recent *self, struct recent_row **at, uint64_t since, struct span key,
                       const struct span *value)
{
    const size_t value_bytes = value != NULL ? value->bytes : 0,
                 bytes = sizeof **at + key.bytes + value_bytes;
    if (key.bytes == 0 || bytes > self->bytes_max / ROW_SHARE)
        return;
    struct recent_row *row = memory_new(bytes);
    *row = (struct recent_row){.next = *at,
                               .since = since,
                               .key_bytes = (uint32_t)key.bytes,
                               .value_bytes = (uint32_t)value_bytes,
                               .is_absent = value == NULL};
    memcpy(row->data, key.data, key.bytes);
    if (value_bytes > 0)
        memcpy(row->data + key.bytes, value->data, value_bytes);
    *at = row;
    self->bytes += bytes;
    shrink_to(self, self->bytes_max);
}

struct kv_recent *kv_recent_new(size_t bytes_max)
{
    const uint32_t bucket_count = (uint32_t)(bytes_max / BYTES_PER_BUCKET) | 1;
    struct kv_recent *self = memory_zero(1, sizeof *self + bucket_count * sizeof(struct recent_row *));
    CHECK(pthread_mutex_init(&self->lock, NULL) == 0, "a mutex needs only memory");
    self->bytes_max = bytes_max;
    self->bucket_count = bucket_count;
    return self;
}

void kv_recent_free(struct kv_recent *self)
{
    shrink_to(self, 0);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

uint64_t kv_recent_version(const struct kv_recent *self)
{
    return self->version;
}

enum kv_recalled kv_recent_get(struct kv_recent *self, uint64_t version, struct span key, struct bytes *value)
{
    enum kv_recalled recalled = KV_UNKNOWN;
    pthread_mutex_lock(&self->lock);
    struct recent_row *row = *find_row(self, key);
    if (row != NULL && row->since <= version) {
        row->was_used = true;
        recalled = row->is_absent ? KV_ABSENT : KV_PRESENT;
        if (!row->is_absent)
            bytes_append(value, row->data + row->key_bytes, row->value_bytes);
    }
    pthread_mutex_unlock(&self->lock);
    return recalled;
}

void kv_recent_keep(struct kv_recent *self, uint64_t version, struct span key, const struct span *value)
{
    pthread_mutex_lock(&self->lock);
    struct recent_row **at = find_row(self, key);
    if (*at == NULL && version == self->version && version % 2 == 0)
        insert_row(self, at, version, key, value);
    pthread_mutex_unlock(&self->lock);
}

void kv_recent_clear(struct kv_recent *self)
{
    pthread_mutex_lock(&self->lock);
    shrink_to(self, 0);
    self->version += 2;
    pthread_mutex_unlock(&self->lock);
}

void kv_recent_begin_write(struct kv_recent *self)
{
    const uint64_t version = ++self->version;
    CHECK(version % 2 == 1, "two writes at once");
}

/* No reader has the next version until the write has ended. */
void kv_recent_change(struct kv_recent *self, struct span key, const struct span *value)
{
    pthread_mutex_lock(&self->lock);
    struct recent_row **at = find_row(self, key);
    if (*at != NULL && value != NULL && !(*at)->is_absent && (*at)->value_bytes == value->bytes) {
        memcpy((*at)->data + key.bytes, value->data, value->bytes);
        (*at)->since = self->version + 1;
    } else if (*at != NULL) {
        drop_row(self, at);
        insert_row(self, at, self->version + 1, key, value);
    }
    pthread_mutex_unlock(&self->lock);
}

void kv_recent_end_write(struct kv_recent *self, bool has_succeeded)
{
    if (!has_succeeded)
        kv_recent_clear(self);
    self->version++;
}
