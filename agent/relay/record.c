#include "agent/relay/record.h"

#include <string.h>

#include "base/check.h"
#include "base/hash.h"

/* Fuzzed by: relay */

#define ATTEMPT_WHY_BYTES_MAX 400u
#define PRIORITY_LAST         254u
#define TAIL_BYTES            (1u + 8u + SEGMENT_ID_BYTES) /* priority, order, id */

const char *const record_states[RECORD_STATES] = {"scheduled", "inflight",   "acked",
                                                  "failed",    "deadletter", "dropped"};
const char *const attempt_outcomes[ATTEMPT_OUTCOMES] = {"under way",       "ack",    "failed", "abandoned",
                                                        "segment_missing", "forced", "dropped"};

#define NO (-1)
static const int next[RECORD_STATES][RECORD_EVENTS] = {
    /* TAKE, DELIVER, BREAK_OFF, REFUSE, GIVE_UP, WAKE, RETRY, REPEAT, DROP */
    [RECORD_SCHEDULED] = {RECORD_INFLIGHT, RECORD_ACKED, NO, NO, RECORD_DEADLETTER, NO, NO, NO,
                          RECORD_DROPPED},
    [RECORD_INFLIGHT] = {NO, RECORD_ACKED, RECORD_SCHEDULED, RECORD_FAILED, RECORD_DEADLETTER, NO, NO, NO,
                         NO},
    [RECORD_ACKED] = {NO, NO, NO, NO, NO, NO, NO, RECORD_SCHEDULED, NO},
    [RECORD_FAILED] = {NO, RECORD_ACKED, NO, NO, RECORD_DEADLETTER, RECORD_SCHEDULED, RECORD_SCHEDULED,
                       RECORD_SCHEDULED, RECORD_DROPPED},
    [RECORD_DEADLETTER] = {NO, NO, NO, NO, NO, NO, RECORD_SCHEDULED, RECORD_SCHEDULED, NO},
    [RECORD_DROPPED] = {NO, NO, NO, NO, NO, NO, NO, RECORD_SCHEDULED, NO},
};

bool record_is_open(uint32_t state)
{
    return state == RECORD_SCHEDULED || state == RECORD_INFLIGHT || state == RECORD_FAILED;
}

bool record_is_over(uint32_t state)
{
    return state == RECORD_ACKED || state == RECORD_DROPPED;
}

bool record_next(enum record_state state, enum record_event event, enum record_state *out)
{
    const int to = next[state][event];
    if (to != NO)
        *out = (enum record_state)to;
    return to != NO;
}

/* --- its bytes --- */

static const struct field attempt_fields[] = {
    ROW(attempt, number, FIELD_U64),
    ROW(attempt, started_ms, FIELD_TIME),
    ROW(attempt, completed_ms, FIELD_TIME),
    ROW(attempt, outcome, FIELD_ENUM, .names = attempt_outcomes, .names_count = ATTEMPT_OUTCOMES),
    ROW(attempt, why, FIELD_TEXT, .max = ATTEMPT_WHY_BYTES_MAX),
};
static const struct schema attempt_schema = SCHEMA("relay attempt", struct attempt, attempt_fields);

static const struct field fields[] = {
    ROW(record, segment, FIELD_STRUCT, .required = true, .schema = &segment_schema),
    ROW(record, peer, FIELD_NAME, .required = true),
    ROW(record, state, FIELD_ENUM, .names = record_states, .names_count = RECORD_STATES),
    ROW(record, priority, FIELD_U64, .max = 255),
    ROW(record, order, FIELD_U64),
    ROW(record, due_ms, FIELD_U64),
    ROW(record, updated_ms, FIELD_TIME),
    ROW(record, attempts, FIELD_U64),
    ROW(record, refusals, FIELD_U64),
    ROW(record, doubt, FIELD_BOOL),
    ROW(record, history, FIELD_LIST, .schema = &attempt_schema,
        .count_offset = offsetof(struct record, history_count), .max = RECORD_HISTORY_MAX),
    ROW(record, held, FIELD_U64, .max = SEGMENT_BYTES_MAX),
};
static const struct schema schema = SCHEMA("relay record", struct record, fields);

void record_pack(const struct record *record, struct bytes *out)
{
    schema_pack(&schema, record, out);
}

enum error_code record_unpack(struct span packed, struct arena *arena, struct record *out,
                              struct error *error)
{
    return schema_unpack(&schema, packed, arena, out, error);
}

/* --- attempts --- */

void record_begin(struct record *self, uint64_t wall_ms, struct arena *arena)
{
    const size_t kept =
        self->history_count < RECORD_HISTORY_MAX ? self->history_count : RECORD_HISTORY_MAX - 1;
    struct attempt *history = arena_new(arena, (kept + 1) * sizeof *history);
    if (kept > 0)
        memcpy(history, self->history + self->history_count - kept, kept * sizeof *history);
    history[kept] = (struct attempt){.number = ++self->attempts, .started_ms = wall_ms};
    self->history = history;
    self->history_count = kept + 1;
}

void record_end(struct record *self, uint64_t wall_ms, enum attempt_outcome outcome, const char *why)
{
    struct attempt *last = self->history_count > 0 ? &self->history[self->history_count - 1] : NULL;
    if (!last || last->outcome != ATTEMPT_OPEN)
        return;
    last->completed_ms = wall_ms;
    last->outcome = outcome;
    last->why = why && why[0] ? why : NULL;
}

/* --- keys --- */

uint64_t record_name(const struct record *record)
{
    uint8_t digest[DIGEST_BYTES];
    struct hash *hash = hash_new();
    hash_update(hash, record->peer, strlen(record->peer) + 1);
    hash_update(hash, record->segment.stream, strlen(record->segment.stream) + 1);
    hash_update(hash, record->segment.name.data, record->segment.name.bytes);
    hash_finish(hash, digest);
    hash_free(hash);
    return get_u64(digest) | 1;
}

void record_key(struct span id, const char *peer, struct bytes *out)
{
    bytes_append_text(out, "r");
    bytes_append(out, id.data, id.bytes);
    bytes_append_text(out, peer);
}

void record_index_prefix(enum record_state state, const char *peer, struct bytes *out)
{
    const uint8_t head[2] = {'i', (uint8_t)state};
    bytes_append(out, head, sizeof head);
    if (peer)
        bytes_append(out, peer, strlen(peer) + 1);
}

void record_index_key(const struct record *record, struct bytes *out)
{
    uint8_t tail[TAIL_BYTES];
    const bool waits = record->state == RECORD_FAILED; /* these go by when they are due */
    record_index_prefix((enum record_state)record->state, record->peer, out);
    tail[0] = waits ? 0 : (uint8_t)record->priority;
    put_u64(tail + 1, waits ? record->due_ms : record->order);
    CHECK(record->segment.id.bytes == SEGMENT_ID_BYTES, "an id of %zu bytes", record->segment.id.bytes);
    memcpy(tail + 9, record->segment.id.data, SEGMENT_ID_BYTES);
    bytes_append(out, tail, sizeof tail);
}

bool record_index_read(struct span key, const char **peer, struct span *id, uint64_t *order)
{
    const char *data = key.data;
    if (key.bytes < 2 + 2 + TAIL_BYTES || data[0] != 'i' ||
        strnlen(data + 2, key.bytes - 2) != key.bytes - 2 - 1 - TAIL_BYTES)
        return false;
    *peer = data + 2;
    *order = get_u64((const uint8_t *)data + key.bytes - SEGMENT_ID_BYTES - 8);
    *id = span_of(data + key.bytes - SEGMENT_ID_BYTES, SEGMENT_ID_BYTES);
    return true;
}

void record_name_key(uint64_t name, uint64_t order, const void *id, uint8_t out[RECORD_NAME_KEY_BYTES])
{
    memset(out, 0, RECORD_NAME_KEY_BYTES);
    out[0] = 'n';
    put_u64(out + 1, name);
    put_u64(out + 1 + 8, order);
    if (id)
        memcpy(out + 1 + 8 + 8, id, SEGMENT_ID_BYTES);
}

uint64_t record_name_key_name(struct span key)
{
    CHECK(key.bytes == RECORD_NAME_KEY_BYTES, "a key of %zu bytes", key.bytes);
    return get_u64((const uint8_t *)key.data + 1);
}

struct span record_name_key_id(struct span key)
{
    CHECK(key.bytes == RECORD_NAME_KEY_BYTES, "a key of %zu bytes", key.bytes);
    return span_of((const uint8_t *)key.data + 1 + 8 + 8, SEGMENT_ID_BYTES);
}

void record_age_bound(uint32_t priority, uint64_t order, uint8_t out[RECORD_AGE_BOUND_BYTES])
{
    out[0] = 'o';
    out[1] = (uint8_t)(PRIORITY_LAST - priority);
    put_u64(out + 2, order);
}

uint64_t record_age_key_order(struct span key)
{
    CHECK(key.bytes > RECORD_AGE_BOUND_BYTES, "a key of %zu bytes", key.bytes);
    return get_u64((const uint8_t *)key.data + 2);
}

void record_age_key(const struct record *record, struct bytes *out)
{
    uint8_t head[RECORD_AGE_BOUND_BYTES];
    record_age_bound((uint32_t)record->priority, record->order, head);
    bytes_append(out, head, sizeof head);
    bytes_append(out, record->segment.id.data, record->segment.id.bytes);
    bytes_append_text(out, record->peer);
}
