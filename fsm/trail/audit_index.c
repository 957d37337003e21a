#include "fsm/trail/audit_index.h"

#include <string.h>

/* Fuzzed by: state */

#define BLOCK_RECORDS 1024u

struct block { /* which of its records have a value */
    uint8_t bits[BLOCK_RECORDS / 8];
    size_t bytes; /* of them; the others are 0 */
};

struct store_key index_prefix(enum index_kind kind, const char *value)
{
    struct store_key key = store_key1('A', span_of(NULL, 0));
    store_key_append_u8(&key, (uint8_t)kind);
    store_key_append(&key, span_text(value));
    store_key_append_u8(&key, 0);
    return key;
}

static struct store_key row_key(enum index_kind kind, const char *value, uint64_t seq)
{
    struct store_key key = index_prefix(kind, value);
    store_key_append_u64(&key, seq);
    return key;
}

static uint64_t block_last(uint64_t seq)
{
    return seq | (BLOCK_RECORDS - 1);
}

static bool block_has(const struct block *self, uint64_t seq)
{
    return self->bits[seq % BLOCK_RECORDS / 8] >> seq % 8 & 1;
}

static void block_add(struct block *self, uint64_t seq)
{
    const size_t at = seq % BLOCK_RECORDS / 8;
    self->bits[at] |= (uint8_t)(1u << seq % 8);
    if (self->bytes <= at)
        self->bytes = at + 1;
}

static void block_remove(struct block *self, uint64_t seq)
{
    self->bits[seq % BLOCK_RECORDS / 8] &= (uint8_t)~(1u << seq % 8);
}

/* @param seq  that of the row's key */
static struct block block_of_row(struct reader reader, uint64_t seq, struct span value)
{
    struct block block = {.bytes = 0};
    if (value.bytes == 0) {
        block_add(&block, seq);
    } else if (value.bytes <= sizeof block.bits && seq == block_last(seq)) {
        memcpy(block.bits, value.data, value.bytes);
        block.bytes = value.bytes;
    } else {
        reader_damaged(reader, "an index of the audit trail has a row of unknown form");
    }
    return block;
}

/* --- writing --- */

/* The record of the election that founds the cluster is written before the cluster has a level. */
static bool has_blocks(struct store *store)
{
    return store_meta(store)->level >= LEVEL_FLOOR;
}

static struct block block_read(struct store *store, const struct store_key *key, uint64_t seq)
{
    struct span value;
    if (!store_peek(store, key, &value))
        return (struct block){.bytes = 0};
    return block_of_row((struct reader){.store = store}, block_last(seq), value);
}

static void block_write(struct store *store, const struct store_key *key, const struct block *block)
{
    static const struct block empty;
    if (memcmp(block->bits, empty.bits, sizeof empty.bits) != 0)
        store_put(store, key, span_of(block->bits, block->bytes));
    else
        store_delete(store, key);
}

/* With many resources, most records begin a row. To find that it is missing, RocksDB would ask each of its tables.
 * @return false: the row certainly didn't exist until now */
static bool note_row(struct index_filter *filter, const struct store_key *key, uint64_t seq)
{
    const uint64_t bit = span_hash(store_key_span(key)) % (8 * sizeof filter->bits);
    const bool may_exist = filter->block_last != block_last(seq) || (filter->bits[bit / 8] >> bit % 8 & 1);
    filter->bits[bit / 8] |= (uint8_t)(1u << bit % 8);
    return may_exist;
}

static void add_seq(struct store *store, enum index_kind kind, const char *value, uint64_t seq)
{
    const struct store_key key = row_key(kind, value, has_blocks(store) ? block_last(seq) : seq);
    if (!has_blocks(store)) {
        store_put(store, &key, span_of(NULL, 0));
        return;
    }
    struct block block = note_row(store_index_filter(store), &key, seq) ? block_read(store, &key, seq)
                                                                        : (struct block){.bytes = 0};
    block_add(&block, seq);
    block_write(store, &key, &block);
}

static void remove_seq(struct store *store, enum index_kind kind, const char *value, uint64_t seq)
{
    const struct store_key key = row_key(kind, value, block_last(seq)), own = row_key(kind, value, seq);
    struct block block = has_blocks(store) ? block_read(store, &key, seq) : (struct block){.bytes = 0};
    if (!block_has(&block, seq)) {
        store_delete(store, &own);
        return;
    }
    block_remove(&block, seq);
    block_write(store, &key, &block);
}

static void each_index(struct store *store, const struct audit_record *record,
                       void (*change)(struct store *store, enum index_kind kind, const char *value,
                                      uint64_t seq))
{
    const char *const values[] = {[INDEX_CATEGORY] = audit_category_name(record->category),
                                  [INDEX_EVENT] = record->event_name,
                                  [INDEX_ACTOR] = record->actor,
                                  [INDEX_RESOURCE] = record->resource};
    for (enum index_kind kind = INDEX_CATEGORY; kind <= INDEX_RESOURCE; kind++)
        if (values[kind])
            change(store, kind, values[kind], record->seq);
}

void index_add(struct store *store, const struct audit_record *record)
{
    if (record->seq % BLOCK_RECORDS == 0)
        *store_index_filter(store) = (struct index_filter){.block_last = block_last(record->seq)};
    each_index(store, record, add_seq);
}

void index_remove(struct store *store, const struct audit_record *record)
{
    each_index(store, record, remove_seq);
}

/* --- reading --- */

struct scan {
    struct reader reader;
    const struct store_key *prefix;
    struct seq_range range;
    bool backwards;
    index_visit_fn *visit;
    void *context;
    bool stopped;
};

static void scan_seq(struct scan *self, uint64_t seq)
{
    if (seq >= self->range.first && seq < self->range.limit)
        self->stopped = !self->visit(self->context, seq);
}

static bool scan_row(void *context, struct span key, struct span value)
{
    struct scan *self = context;
    if (key.bytes != self->prefix->length + sizeof(uint64_t)) {
        reader_damaged(self->reader, "an index of the audit trail has a key of unknown form");
        self->stopped = true;
        return false;
    }
    const uint64_t row_seq = get_u64((const uint8_t *)key.data + self->prefix->length);
    if (value.bytes == 0) {
        scan_seq(self, row_seq);
        return !self->stopped;
    }
    const struct block block = block_of_row(self->reader, row_seq, value);
    const uint64_t first = row_seq - row_seq % BLOCK_RECORDS, count = block.bytes * 8;
    for (uint64_t i = 0; i < count && !self->stopped; i++) {
        const uint64_t seq = first + (self->backwards ? count - 1 - i : i);
        if (block_has(&block, seq))
            scan_seq(self, seq);
    }
    return !self->stopped;
}

/* The row of the block in which the range ends has its key beyond the range. Walking there would pass single rows. */
static void scan_last_block(struct scan *self)
{
    struct store_key key = *self->prefix;
    if (self->stopped || self->range.limit % BLOCK_RECORDS == 0)
        return;
    store_key_append_u64(&key, block_last(self->range.limit));
    SCOPED_BYTES(value, 0);
    if (reader_get(self->reader, &key, &value))
        (void)scan_row(self, store_key_span(&key), bytes_span(&value));
}

static void scan_rows(struct scan *self)
{
    struct store_key first = *self->prefix, limit = *self->prefix;
    if (self->stopped)
        return;
    store_key_append_u64(&first, self->range.first);
    store_key_append_u64(&limit, self->range.limit);
    if (self->reader.store)
        store_scan_range(self->reader.store, &first, &limit, self->backwards, scan_row, self);
    else
        view_scan_range(self->reader.view, &first, &limit, self->backwards, scan_row, self);
}

void index_scan(struct reader reader, const struct store_key *prefix, struct seq_range range, bool backwards,
                index_visit_fn *visit, void *context)
{
    struct scan scan = {
        reader, prefix, range, backwards, visit, context, .stopped = range.first >= range.limit};
    if (backwards)
        scan_last_block(&scan);
    scan_rows(&scan);
    if (!backwards)
        scan_last_block(&scan);
}
