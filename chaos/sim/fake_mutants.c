/* Which bug is planted, and the hooks of those that the simulated disk carries. */
#include <stddef.h>
#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/entry.h"
#include "base/hash.h"
#include "base/schema/schema.h"
#include "chaos/sim/fake_disk_internal.h"
#include "chaos/sim/mutants.h"

static const struct mutant *planted;

void mutant_plant(const struct mutant *mutant)
{
    planted = mutant;
}

bool mutant_is(const char *name)
{
    return planted != NULL && strcmp(planted->name, name) == 0;
}

/* --- a log's promise: the record "m" of its store, as consensus/log_record.c writes it
 * ------------------------------- */

#define PROMISE_MEMORY 16384u

struct promise {
    uint64_t term, vote, generation, node_id, start_counter;
    const char *cluster_id, *incarnation;
};
#define NUMBER(member)                                                                                       \
    {.name = #member, .type = FIELD_U64, .offset = offsetof(struct promise, member), .max = UINT64_MAX}
#define TEXT(member, bytes)                                                                                  \
    {.name = #member, .type = FIELD_TEXT, .offset = offsetof(struct promise, member), .max = (bytes)}
static const struct field promise_fields[] = {
    NUMBER(term),          NUMBER(vote),          NUMBER(generation),
    NUMBER(node_id),       NUMBER(start_counter), TEXT(cluster_id, CLUSTER_ID_BYTES - 1),
    TEXT(incarnation, 32),
};
static const struct schema promise_schema = SCHEMA("log identity", struct promise, promise_fields);

/* The record without its vote. */
static struct fake_blob *without_vote(struct span value)
{
    struct promise promise = {0};
    struct error error;

    SCOPED_ARENA(arena, PROMISE_MEMORY);
    SCOPED_BYTES(packed, 0);
    bytes_extend(&packed, 4);
    const enum error_code code = schema_unpack(
        &promise_schema, span_of((const uint8_t *)value.data + 4, value.bytes - 4), &arena, &promise, &error);
    CHECK(code == ERROR_OK, "the log's record of its promise: %s", error.message);
    promise.vote = 0;
    schema_pack(&promise_schema, &promise, &packed);
    put_u32(packed.data, crc32c(crc32c(0, "m", 1), packed.data + 4, packed.length - 4));
    return fake_blob_new(bytes_span(&packed));
}

static void forget_vote(struct fake_table *table)
{
    const struct fake_pair *found = fake_table_find(table, span_text("m"));
    if (found != NULL)
        fake_table_put(table, span_text("m"), without_vote(fake_blob_span(found->value)));
}

/* --- the disk's hooks
 * ------------------------------------------------------------------------------------------------- */

static bool touches(const struct fake_changes *changes, const char *key)
{
    for (size_t i = 0; i < changes->count; i++)
        if (changes->items[i].kind == FAKE_PUT &&
            span_equal(fake_blob_span(changes->items[i].key), span_text(key)))
            return true;
    return false;
}

/* A range of entries that goes away with a snapshot: up to eight more go. */
static void cut_deeper(struct fake_store *store, const struct fake_changes *changes)
{
    for (size_t i = 0; i < changes->count; i++) {
        uint8_t limit[9];
        const struct fake_change *change = &changes->items[i];
        if (change->kind != FAKE_DELETE_RANGE || change->other->bytes != sizeof limit)
            continue;
        memcpy(limit, change->other->data, sizeof limit);
        put_u64(limit + 1, get_u64(limit + 1) + 8);
        fake_table_remove(&store->live, fake_blob_span(change->key), span_of(limit, sizeof limit));
    }
}

bool fake_mutant_write(struct fake_store *store, const struct fake_changes *changes, bool sync)
{
    if (planted == NULL || !store->wal || !sync)
        return false;
    if (mutant_is("ack-before-sync") && !touches(changes, "m")) {
        fake_store_sync(store); /* what came before */
        fake_store_write(store, changes);
        return true;
    }
    if (mutant_is("term-and-vote-in-two-writes") && touches(changes, "m")) {
        fake_store_write(store, changes);
        fake_store_sync(store);
        forget_vote(&store->durable);
        return true;
    }
    if (mutant_is("truncate-past-the-mark") && touches(changes, "s")) {
        fake_store_write(store, changes);
        cut_deeper(store, changes);
        fake_table_clear(&store->durable);
        fake_table_copy(&store->durable, &store->live);
        return false; /* and the batch itself once more */
    }
    return false;
}

void fake_mutant_view(const struct fake_store *store, struct fake_table *table)
{
    const struct fake_pair *meta = fake_table_find(&store->live, span_text("mmeta"));

    if (!mutant_is("view-of-the-last-flush") || store->wal || meta == NULL)
        return;
    fake_table_clear(table);
    fake_table_copy(table, &store->durable);
    fake_table_put(table, span_text("mmeta"), fake_blob_keep(meta->value));
}

bool fake_mutant_drops(struct span key, struct span value)
{
    if (planted == NULL || key.bytes == 0)
        return false;
    switch (*(const char *)key.data) {
    case 'r':
    case 'R':
        return mutant_is("requests-forgotten");
    case 'f':
        return mutant_is("flag-write-lost") && crc32c(0, value.data, value.bytes) % 8 == 0;
    case 'a':
        return mutant_is("record-lost") && crc32c(0, value.data, value.bytes) % 8 == 0;
    default:
        return false;
    }
}

/* Audit records of the last writes, which are not there yet. */
static void forget_records(struct fake_table *durable, const struct fake_table *before)
{
    for (size_t last = fake_table_lower(durable, span_text("b")); last > 0; last--) {
        const struct fake_pair *pair = fake_table_at(durable, last - 1);
        const struct span key = fake_blob_span(pair->key);
        if (key.bytes == 0 || *(const char *)key.data != 'a' || fake_table_find(before, key) != NULL)
            return;
        struct fake_blob *copy = fake_blob_new(key);
        fake_table_remove_one(durable, fake_blob_span(copy));
        fake_blob_drop(copy);
    }
}

void fake_mutant_synced(struct fake_store *store, const struct fake_table *before)
{
    if (planted == NULL || strncmp(store->path, "/node", 5) != 0)
        return;
    if (store->wal && mutant_is("vote-not-persisted"))
        forget_vote(&store->durable);
    if (store->wal)
        return;
    const struct fake_pair *meta = fake_table_find(before, span_text("mmeta"));
    if (mutant_is("apply-twice-after-restart") && meta != NULL)
        fake_table_put(&store->durable, span_text("mmeta"), fake_blob_keep(meta->value));
    if (mutant_is("record-outside-the-group"))
        forget_records(&store->durable, before);
}
