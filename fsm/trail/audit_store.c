/* The trail in the store.
 *
 * A record is stored under its seq; four indexes (audit_index.h) hold its seq under their value. Along the trail, time runs
 * backwards only where the wall clock was set. The records that say so divide it into stretches, and in each of them a
 * binary search finds a time. */
#include "fsm/trail/audit_store.h"

#include <string.h>

#include "base/check.h"
#include "fsm/trail/audit_index.h"
#include "fsm/view.h"

static void fail_missing(struct reader reader, uint64_t seq)
{
    struct error error = {0};
    (void)error_set(&error, ERROR_CORRUPT, "audit record %llu is missing", (unsigned long long)seq);
    if (reader.store)
        store_fail(reader.store, &error);
    else
        view_fail(reader.view, error.code, "%s", error.message);
}

/* --- appending --- */

static const char *text_bounded(struct arena *arena, const char *text, size_t bytes_max)
{
    if (!text || text[0] == '\0')
        return NULL;
    if (strlen(text) <= bytes_max)
        return text;
    return arena_text(arena, text, utf8_fit(text, bytes_max));
}

static void record_bound(struct arena *arena, struct audit_record *record)
{
    for (size_t i = 0; i < audit_schema.field_count; i++) {
        const struct field *field = &audit_schema.fields[i];
        if (field->type != FIELD_TEXT)
            continue;
        const char **text = (const char **)((uint8_t *)record + field->offset);
        *text = text_bounded(arena, *text, field->max);
    }
}

uint64_t audit_append(struct store *store, struct arena *arena, const struct audit_record *record)
{
    struct store_meta *meta = store_meta(store);
    struct audit_record whole = *record;
    uint8_t hash[DIGEST_BYTES];

    CHECK(whole.category < AUDIT_CATEGORY_COUNT && whole.outcome < AUDIT_OUTCOME_COUNT,
          "category %u, outcome %u", whole.category, whole.outcome);
    record_bound(arena, &whole);
    whole.seq = meta->audit_seq + 1;
    whole.prev_hash = span_of(meta->audit_hash, DIGEST_BYTES);

    SCOPED_BYTES(packed, 0);
    const bool fits = audit_seal(&whole, hash, &packed);
    const struct store_key key = store_key_u64('a', whole.seq);
    store_put_packed(store, &key, &audit_schema, bytes_span(&packed), fits);
    index_add(store, &whole);

    meta->audit_seq = whole.seq;
    memcpy(meta->audit_hash, hash, DIGEST_BYTES);
    return whole.seq;
}

void audit_remove(struct store *store, uint64_t seq)
{
    struct audit_record record;
    const struct store_key key = store_key_u64('a', seq);
    SCOPED_ARENA(arena, AUDIT_ARENA_BYTES);
    if (store_get_record(store, &key, &audit_schema, &arena, &record)) {
        store_delete(store, &key);
        index_remove(store, &record);
    } else {
        fail_missing((struct reader){.store = store}, seq);
    }
}

/* --- finding one record --- */

static bool keep_first(void *context, uint64_t seq)
{
    *(uint64_t *)context = seq;
    return false;
}

/* @return 0: there is none */
static uint64_t find_in_index(struct reader reader, enum index_kind kind, const char *value,
                              struct seq_range range, bool backwards)
{
    uint64_t seq = 0;
    const struct store_key prefix = index_prefix(kind, value);
    index_scan(reader, &prefix, range, backwards, keep_first, &seq);
    return seq;
}

uint64_t audit_first_of(struct reader reader, const char *resource, uint64_t first_seq)
{
    return find_in_index(reader, INDEX_RESOURCE, resource, (struct seq_range){first_seq, UINT64_MAX}, false);
}

uint64_t audit_first_named(struct reader reader, const char *event_name, uint64_t first_seq)
{
    return find_in_index(reader, INDEX_EVENT, event_name, (struct seq_range){first_seq, UINT64_MAX}, false);
}

uint64_t audit_last_of(struct reader reader, const char *resource, uint64_t limit_seq)
{
    return find_in_index(reader, INDEX_RESOURCE, resource, (struct seq_range){0, limit_seq}, true);
}

uint64_t audit_last_named(struct reader reader, const char *event_name, uint64_t limit_seq)
{
    return find_in_index(reader, INDEX_EVENT, event_name, (struct seq_range){0, limit_seq}, true);
}

/* --- a period as a range of seqs --- */

/* In a stretch without a clock that was set. */
static uint64_t seq_at(struct reader reader, uint64_t low, uint64_t high, uint64_t time_ms)
{
    SCOPED_ARENA(arena, AUDIT_ARENA_BYTES);
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        const struct store_key key = store_key_u64('a', middle);
        struct audit_record record;
        if (!reader_get_record(reader, &key, &audit_schema, &arena, &record)) {
            fail_missing(reader, middle);
            low = high;
        } else if (record.timestamp < time_ms) {
            low = middle + 1;
        } else {
            high = middle;
        }
        arena_clear(&arena);
    }
    return low;
}

/* Where the stretch ends that begins with `low`: at the next record about the clock, or at `high`. */
static uint64_t stretch_end(struct reader reader, uint64_t low, uint64_t high)
{
    const uint64_t seq =
        find_in_index(reader, INDEX_EVENT, EVENT_SYSTEM_CLOCK_SET, (struct seq_range){low + 1, high}, false);
    return seq != 0 ? seq : high;
}

uint64_t audit_seq_at(struct reader reader, uint64_t low, uint64_t high, uint64_t time_ms)
{
    while (low < high) {
        const uint64_t end = stretch_end(reader, low, high), seq = seq_at(reader, low, end, time_ms);
        if (seq < end)
            return seq;
        low = end;
    }
    return high;
}

uint64_t audit_seq_behind(struct reader reader, uint64_t low, uint64_t high, uint64_t time_ms)
{
    uint64_t behind = low;
    while (low < high) {
        const uint64_t end = stretch_end(reader, low, high), seq = seq_at(reader, low, end, time_ms + 1);
        if (seq > low)
            behind = seq;
        low = end;
    }
    return behind;
}
