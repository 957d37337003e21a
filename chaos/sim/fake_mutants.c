/* The planted bugs, and the hooks of those that the simulated disk carries. */
#include <stddef.h>
#include <string.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/entry.h"
#include "base/hash.h"
#include "base/schema/schema.h"
#include "chaos/sim/fake_disk_internal.h"
#include "chaos/sim/mutants.h"
#include "consensus/rules.h"

/* clang-format off */
#define HOOK(mutant_name, text, ...) {.name = mutant_name, .how = text, __VA_ARGS__}
#define RULE(rule_name, rule, text, ...) {.name = "rule-" rule_name, .how = text, .rules_off = RULE_##rule, __VA_ARGS__}

static const struct mutant mutants[] = {
    HOOK("ack-before-sync", "the log says that entries are synced when they are written",
         .caught_by = "start|committed|fatal", .seeds = 20),
    HOOK("vote-not-persisted", "the vote is not on the disk, only the term",
         .caught_by = "start", .seeds = 20),
    HOOK("term-and-vote-in-two-writes", "the term is synced, then the vote written",
         .caught_by = "start", .seeds = 20),
    HOOK("apply-twice-after-restart", "the applied index is written apart from what was applied",
         .caught_by = "digest|availability", .seeds = 20, .faults = "stop,crash", .nodes = 3),
    HOOK("requests-lost-at-snapshot", "a transferred state lacks the remembered requests",
         .caught_by = "final-state|digest|exactly-once", .seeds = 20),
    HOOK("snapshot-before-flush", "the log's head goes before the store is flushed",
         .caught_by = "start|availability|recovery", .seeds = 20),
    HOOK("read-without-confirmation", "a leader answers reads without asking whether it still leads",
         .caught_by = "linearizable", .seeds = 20, .faults = "pause", .nodes = 3),
    HOOK("read-unseen-by-index", "the same, and the check that compares indexes looks away",
         .caught_by = "history", .seeds = 20, .faults = "pause", .nodes = 3),
    HOOK("digest-not-checked", "a state is installed though a bit of it flipped on the way",
         .caught_by = "final-state|digest|read-value", .seeds = 20),
    HOOK("record-outside-the-group", "audit records are written apart from what they tell of",
         .caught_by = "final-state", .seeds = 20),
    HOOK("truncate-past-the-mark", "the log's head goes further than the snapshot covers",
         .caught_by = "start", .seeds = 20),
    HOOK("answers-mixed-up", "two commands of a group get each other's answers",
         .caught_by = "digest", .seeds = 20),
    HOOK("refusal-arrives-as-vote", "a candidate takes a refused vote for a granted one",
         .caught_by = "one-leader|log-matching", .seeds = 20, .faults = "isolate,crash", .nodes = 5),
    HOOK("votes-for-everybody", "a node gives its vote to every candidate of a term",
         .caught_by = "one-vote", .seeds = 20),
    HOOK("entry-changes-on-the-way", "half of the nodes get another command than the others",
         .caught_by = "log-matching", .seeds = 20, .nodes = 5),
    HOOK("requests-forgotten", "no node remembers a request past its group",
         .caught_by = "exactly-once|final-state", .seeds = 20),
    HOOK("unknown-told-as-refused", "a client is told for sure that nothing happened, though it may have",
         .caught_by = "refused", .seeds = 20),
    HOOK("refusal-told-as-success", "a write against another version counts as done",
         .caught_by = "model", .seeds = 20),
    HOOK("flag-write-lost", "every state machine forgets some writes of flags",
         .caught_by = "model|read-value", .seeds = 20),
    HOOK("view-of-the-last-flush", "readers see what was flushed, and that it is the newest",
         .caught_by = "read-value", .seeds = 20),
    HOOK("answer-of-another", "a client gets the answer of the command behind its own",
         .caught_by = "acknowledged", .seeds = 20),
    HOOK("record-lost", "every state machine forgets some audit records",
         .caught_by = "audit-chain", .seeds = 20),
    HOOK("answer-names-next-record", "answers name the audit record after theirs",
         .caught_by = "audit-once", .seeds = 20),
    HOOK("offers-kept-for-later", "a host begins with a version that it was offered a while ago",
         .caught_by = "fleet", .seeds = 40),
    HOOK("bad-version-stays", "a rollback lets all hosts keep what they run",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("way-back-forgotten", "no plan knows what ran before it",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("refusal-forgotten", "a host is offered what it has given up",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("pause-forgotten", "plans that are paused or halted go on to offer their version",
         .caught_by = "fleet", .seeds = 60, .faults = "transfer"),
    HOOK("target-forgotten", "every plan that has started has every host",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("oldest-plan-first", "the oldest plan decides what a host runs",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("hand-forgotten", "what was changed on a host by hand is changed back",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("turns-for-all", "hosts are offered a version before it is their turn",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("room-for-all", "a stage lets any number of hosts change at the same time",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("round-forgotten", "hosts aren't compared when a plan has changed",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("labels-unheard", "hosts aren't compared when they are new, or have other labels",
         .caught_by = "fleet", .seeds = 20, .faults = "transfer"),
    HOOK("return-offered-as-new", "a host that shall go back is told to go forward",
         .caught_by = "fleet", .seeds = 60, .faults = "transfer"),
    RULE("two-cursors", TWO_CURSORS, "configurations are fed at apply, from where the store was (R1)",
         .caught_by = "invariant|membership", .seeds = 20),
    RULE("apply-durable", APPLY_DURABLE, "entries are applied before they are durable here (R2)",
         .caught_by = "cluster", .seeds = 1, .scenario = "stalled-disk"),
    RULE("claim-durable", CLAIM_DURABLE, "entries are acknowledged to the leader when they are queued (R3)",
         .caught_by = "cluster", .seeds = 1, .scenario = "half-synced-follower"),
    RULE("split-appends", SPLIT_APPENDS, "appends reach the engine as they came: commit index, changes, old entries (R4)",
         .caught_by = "invariant|membership", .seeds = 5),
    RULE("pending-configuration", PENDING_CONFIGURATION, "the engine keeps a configuration that was rolled back (R5)",
         .caught_by = "cluster", .seeds = 1, .scenario = "rolled-back-change"),
    RULE("sole-voter-term", SOLE_VOTER_TERM, "a sole voter leads in its old term again (R6)",
         .caught_by = "cluster", .seeds = 1, .scenario = "sole-voter-dies"),
    RULE("one-change", ONE_CHANGE, "changes of several members at once; answers matched by index alone (R7)",
         .caught_by = "cluster", .seeds = 1, .scenario = "overwritten-proposal"),
    RULE("readiness", READINESS, "a new leader acts before its own first command is applied (R8)",
         .caught_by = "cluster", .seeds = 1, .scenario = "two-memberships"),
    RULE("vote-results", VOTE_RESULTS, "vote results reach whoever, answers to lower terms carry what was in memory (R9)",
         .caught_by = "cluster", .seeds = 1, .scenario = "late-append"),
    RULE("all-vote", ALL_VOTE, "a voter that does not know yet that it is one does not vote (R11)",
         .caught_by = "cluster", .seeds = 1, .scenario = "dies-while-promoting"),
    RULE("change-synced", CHANGE_SYNCED, "a configuration leaves before it is synced here (R13)",
         .caught_by = "cluster", .seeds = 1, .scenario = "dies-while-demoting"),
    RULE("fatal-errors", FATAL_ERRORS, "a node goes on though its engine met a contradiction (R10)",
         .caught_by = "cluster", .seeds = 1, .scenario = "contradicted-entry"),
    RULE("pre-vote-terms", PRE_VOTE_TERMS, "a refused pre-vote does not tell the higher term (R12)",
         .caught_by = "cluster", .seeds = 1, .scenario = "higher-term-shorter-log"),
    RULE("new-confirmation", NEW_CONFIRMATION, "a read joins a round of confirmation that began before it",
         .caught_by = "cluster", .seeds = 1, .scenario = "read-after-thaw"),
    RULE("vote-synced", VOTE_SYNCED, "a vote leaves before it is on the disk",
         .caught_by = "cluster", .seeds = 1, .scenario = "vote-on-a-hung-disk"),
    RULE("adaptive-timeouts", ADAPTIVE_TIMEOUTS, "elections keep their timeout on slow disks",
         .caught_by = "cluster", .seeds = 1, .scenario = "slow-disks"),
    RULE("flow-control", FLOW_CONTROL, "entries are sent again while they are on their way",
         .caught_by = "cluster", .seeds = 1, .scenario = "narrow-links"),
    RULE("placement", PLACEMENT, "a slow leader stays in office",
         .caught_by = "cluster", .seeds = 1, .scenario = "slow-leader"),
    RULE("knows-stale", KNOWS_STALE, "a sick node takes itself for current",
         .caught_by = "cluster", .seeds = 1, .scenario = "sick-follower"),
};
/* clang-format on */
#define MUTANTS (sizeof mutants / sizeof mutants[0])

static const struct mutant *planted;

const struct mutant *mutant_at(uint32_t position)
{
    return position < MUTANTS ? &mutants[position] : NULL;
}

const struct mutant *mutant_find(const char *name)
{
    for (uint32_t i = 0; i < MUTANTS; i++)
        if (strcmp(mutants[i].name, name) == 0)
            return &mutants[i];
    return NULL;
}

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
    {                                                                                                        \
        .name = #member, .type = FIELD_U64, .offset = offsetof(struct promise, member), .max = UINT64_MAX    \
    }
#define TEXT(member, bytes)                                                                                  \
    {                                                                                                        \
        .name = #member, .type = FIELD_TEXT, .offset = offsetof(struct promise, member), .max = (bytes)      \
    }
static const struct field promise_fields[] = {
    NUMBER(term),          NUMBER(vote),          NUMBER(generation),
    NUMBER(node_id),       NUMBER(start_counter), TEXT(cluster_id, CLUSTER_ID_BYTES - 1),
    TEXT(incarnation, 32),
};
static const struct schema promise_schema = SCHEMA("log identity", struct promise, promise_fields);

/* The record without its vote. */
static struct fake_blob *without_vote(struct span value)
{
    struct arena arena;
    struct promise promise = {0};
    struct error error;
    struct bytes packed;

    arena_init(&arena, PROMISE_MEMORY);
    bytes_init(&packed, 0);
    bytes_extend(&packed, 4);
    const enum error_code code = schema_unpack(
        &promise_schema, span_of((const uint8_t *)value.data + 4, value.bytes - 4), &arena, &promise, &error);
    CHECK(code == ERROR_OK, "the log's record of its promise: %s", error.message);
    promise.vote = 0;
    schema_pack(&promise_schema, &promise, &packed);
    put_u32(packed.data, crc32c(crc32c(0, "m", 1), packed.data + 4, packed.length - 4));
    struct fake_blob *blob = fake_blob_new(bytes_span(&packed));
    bytes_done(&packed);
    arena_done(&arena);
    return blob;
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
