#include "fsm/request_filter.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/kv/kv_writes.h"

#define KEYS_A_WORD  4u     /* when it is full: one new request in 200 is looked up then */
#define KEYS_MIN     65536u /* 128 KiB; with REQUESTS_MAX it takes 4 MB */
#define ROWS_A_GROUP 512u   /* a quarter of a millisecond */

struct bloom {
    uint64_t *words; /* NULL: there is none */
    uint64_t word_count, key_count;
};

struct request_filter {
    struct store *store;
    struct bloom whole, filling;
    struct store_key next; /* the row that `filling` goes on with */
    uint64_t writes;       /* of the store, as far as they were followed */
};

struct request_filter *request_filter_new(struct store *store)
{
    struct request_filter *self = memory_zero(1, sizeof *self);
    self->store = store;
    return self;
}

static void bloom_done(struct bloom *self)
{
    free(self->words);
    *self = (struct bloom){0};
}

void request_filter_free(struct request_filter *self)
{
    bloom_done(&self->whole);
    bloom_done(&self->filling);
    free(self);
}

/* Behind its first byte a key is a hash already. @return the word in which it has `bits` */
static uint64_t *bloom_place(const struct bloom *self, const uint8_t *key, uint64_t *bits)
{
    *bits = 1ull << key[1] % 64 | 1ull << key[2] % 64 | 1ull << key[3] % 64 | 1ull << key[4] % 64;
    return &self->words[get_u32(key + 5) % self->word_count];
}

static void bloom_add(struct bloom *self, const uint8_t *key)
{
    uint64_t bits;
    if (!self->words)
        return;
    uint64_t *word = bloom_place(self, key, &bits);
    *word |= bits;
    self->key_count++;
}

bool request_filter_lacks(const struct request_filter *self, const struct store_key *key)
{
    uint64_t bits;
    if (!self || !self->whole.words || self->writes != kv_writes(store_kv(self->store)))
        return false;
    const uint64_t *word = bloom_place(&self->whole, key->data, &bits);
    return (*word & bits) != bits;
}

void request_filter_add(struct request_filter *self, const struct store_key *key)
{
    if (!self)
        return;
    bloom_add(&self->whole, key->data);
    bloom_add(&self->filling, key->data);
}

/* The rows of expiry have the keys, and are a tenth as long as the requests' own. */
static void fill_begin(struct request_filter *self)
{
    const struct store_meta *meta = store_meta(self->store);
    self->filling.word_count = (KEYS_MIN + 2 * meta->request_count) / KEYS_A_WORD;
    self->filling.words = memory_zero(self->filling.word_count, sizeof(uint64_t));
    self->next = store_key_u64('R', meta->next_expiry_ms);
}

/* What can't be read isn't judged here: whoever needs it will meet it. */
static void fill_some(struct request_filter *self)
{
    const struct store_key all = store_key1('R', span_of(NULL, 0)), limit = store_key_after(&all);
    struct kv_iterator *rows =
        kv_iterate(store_kv(self->store), NULL, store_key_span(&self->next), store_key_span(&limit), false);
    struct span key, value;
    struct error error = {0};
    uint32_t count = 0;
    bool more, sound = true;
    while ((more = kv_iterator_next(rows, &key, &value))) {
        sound = value.bytes == 1 + DIGEST_BYTES && key.bytes <= sizeof self->next.data;
        if (!sound || count++ == ROWS_A_GROUP)
            break;
        bloom_add(&self->filling, value.data);
    }
    if (more && sound)
        self->next = store_key1('R', span_of((const char *)key.data + 1, key.bytes - 1));
    if (kv_iterator_close(rows, &error) != ERROR_OK || !sound) {
        bloom_done(&self->filling);
    } else if (!more) {
        bloom_done(&self->whole);
        self->whole = self->filling;
        self->filling = (struct bloom){0};
    }
}

void request_filter_follow(struct request_filter *self)
{
    const uint64_t writes = kv_writes(store_kv(self->store));
    if (writes != self->writes + 1) { /* somebody else has written */
        bloom_done(&self->whole);
        bloom_done(&self->filling);
    }
    self->writes = writes;
    if (!self->filling.words && self->whole.key_count >= self->whole.word_count * KEYS_A_WORD)
        fill_begin(self);
    if (self->filling.words)
        fill_some(self);
}
