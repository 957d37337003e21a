/* Changes to the ledger that an operator asks for. */
#include <string.h>

#include "agent/relay/ledger_internal.h"
#include "agent/relay/marks.h"
#include "base/check.h"

/* Not fuzzed. Input: the digits of an id that its user types, up to the length of one */

void ledger_counts(struct ledger *self, uint64_t out[RECORD_STATES])
{
    pthread_mutex_lock(&self->lock);
    memcpy(out, self->counts, sizeof self->counts);
    out[RECORD_ACKED] = self->delivered;
    pthread_mutex_unlock(&self->lock);
}

static enum error_code find(struct ledger *self, struct span id, const char *peer, struct arena *arena,
                            struct record *out, struct error *error)
{
    char text[SEGMENT_ID_TEXT_BYTES];
    const enum error_code code = record_read(self, id, peer, arena, out, error);
    hex_encode(id.data, id.bytes, text);
    return code == ERROR_NOT_FOUND
               ? error_set(
                     error, code,
                     "there is no segment %s for the peer \"%.128s\"; see `edgectl relay deadletter list`",
                     text, peer)
               : ledger_mend(self, code, error);
}

enum error_code ledger_find(struct ledger *self, struct span id, const char *peer, struct arena *arena,
                            struct record *out, struct error *error)
{
    pthread_mutex_lock(&self->lock);
    const enum error_code code = find(self, id, peer, arena, out, error);
    pthread_mutex_unlock(&self->lock);
    return code;
}

enum error_code ledger_list(struct ledger *self, enum record_state state, size_t limit, struct arena *arena,
                            struct record **out, size_t *count, struct error *error)
{
    struct place places[LEDGER_BATCH_MAX];
    size_t found = 0;
    *count = 0;
    CHECK(limit <= LEDGER_BATCH_MAX, "%zu records", limit);
    *out = arena_new(arena, (limit + 1) * sizeof **out);
    pthread_mutex_lock(&self->lock);
    enum error_code code = places_read(self, state, NULL, UINT64_MAX, limit, arena, places, &found, error);
    for (size_t i = 0; i < found && code == ERROR_OK; i++) {
        code = record_read(self, places[i].id, places[i].peer, arena, &(*out)[*count], error);
        *count += code == ERROR_OK;
    }
    code = ledger_mend(self, code, error);
    pthread_mutex_unlock(&self->lock);
    return code;
}

static enum error_code order(struct ledger *self, struct record *record, enum record_event event,
                             struct error *error)
{
    if (event != RECORD_GIVE_UP && !is_peer(self, record->peer))
        return error_set(
            error, ERROR_INVALID,
            "relay.peers has no \"%s\" any more; add it to the settings and restart edged, or purge "
            "this segment",
            record->peer);
    if (event == RECORD_REPEAT && !segment_store_has(self->store, record->segment.id))
        return error_set(
            error, ERROR_CONFLICT,
            "its content is no longer on this host, as every peer has had it; drop the file again");
    struct change change = change_begin(self);
    const uint64_t wall_ms = clock_wall_ms(&self->clock);
    struct arena arena;
    arena_init(&arena, LEDGER_MEMORY);
    if (event == RECORD_GIVE_UP && record->state != RECORD_INFLIGHT)
        record_begin(record, wall_ms, &arena);
    if (event == RECORD_GIVE_UP)
        record_end(record, wall_ms, ATTEMPT_FORCED, "an operator ended it");
    record->refusals = 0;
    record->doubt = true;
    if (event == RECORD_REPEAT)
        record->segment.mark = marks_draw();
    const bool moved = record_move(&change, record, event);
    arena_done(&arena);
    if (moved)
        return change_end(&change, true, error);
    kv_batch_free(change.batch);
    if (event == RECORD_GIVE_UP && record->state == RECORD_DEADLETTER)
        return ERROR_OK;
    return error_set(error, ERROR_CONFLICT, "this segment is %s; %s", record_states[record->state],
                     record->state == RECORD_ACKED     ? "the peer has it"
                     : record->state == RECORD_DROPPED ? "drop the file again, or try --anyway"
                                                       : "it goes without that");
}

enum error_code ledger_order(struct ledger *self, struct span id, const char *peer, enum record_event event,
                             struct error *error)
{
    struct record record;
    SCOPED_ARENA(arena, LEDGER_MEMORY);
    pthread_mutex_lock(&self->lock);
    enum error_code code = find(self, id, peer, &arena, &record, error);
    if (code == ERROR_OK)
        code = order(self, &record, event, error);
    pthread_mutex_unlock(&self->lock);
    return code;
}

enum error_code records_purge(struct ledger *self, const struct record *records, size_t count,
                              struct error *error)
{
    /* The content first: the next start would send what is here without a record. */
    for (size_t i = 0; i < count; i++)
        if (!content_needed(self, records[i].segment.id, records[i].peer))
            segment_store_remove(self->store, records[i].segment.id);
    if (segment_store_sync(self->store, NULL, error) != ERROR_OK)
        return error->code;
    struct change change = change_begin(self);
    for (size_t i = 0; i < count; i++)
        record_forget(&change, &records[i]);
    return change_end(&change, true, error);
}

static enum error_code purge(struct ledger *self, const struct record *record, bool really,
                             struct error *error)
{
    if (record->state != RECORD_DEADLETTER)
        return error_set(
            error, ERROR_CONFLICT,
            "this segment is %s, not a dead letter; `edgectl relay deadletter force` makes it one",
            record_states[record->state]);
    return really ? records_purge(self, record, 1, error) : ERROR_OK;
}

enum error_code ledger_purge(struct ledger *self, struct span id, const char *peer, bool really,
                             struct error *error)
{
    struct record record;
    SCOPED_ARENA(arena, LEDGER_MEMORY);
    pthread_mutex_lock(&self->lock);
    enum error_code code = find(self, id, peer, &arena, &record, error);
    if (code == ERROR_OK)
        code = purge(self, &record, really, error);
    pthread_mutex_unlock(&self->lock);
    return code;
}

static enum error_code resolve(struct ledger *self, const char *digits, const char *peer, uint8_t *out,
                               struct error *error)
{
    char text[SEGMENT_ID_TEXT_BYTES];
    struct span key, value;
    uint8_t first[1 + SEGMENT_ID_BYTES] = {'r'};
    const size_t whole = strlen(digits) / 2;
    size_t found = 0;
    char even[SEGMENT_ID_TEXT_BYTES];
    memcpy(even, digits, 2 * whole);
    even[2 * whole] = '\0';
    if (!hex_decode(even, first + 1, whole))
        return error_set(error, ERROR_INVALID, "\"%.80s\" is no id of a segment", digits);
    struct kv_iterator *iterator =
        kv_iterate(self->kv, NULL, span_of(first, 1 + whole), span_text("s"), false);
    while (found < 2 && kv_iterator_next(iterator, &key, &value) && key.bytes > 1 + SEGMENT_ID_BYTES) {
        const uint8_t *id = (const uint8_t *)key.data + 1;
        hex_encode(id, SEGMENT_ID_BYTES, text);
        if (strncmp(text, digits, strlen(digits)) != 0)
            break;
        if (!span_equal(span_of(id + SEGMENT_ID_BYTES, key.bytes - 1 - SEGMENT_ID_BYTES), span_text(peer)))
            continue;
        memcpy(out, id, SEGMENT_ID_BYTES);
        found++;
    }
    if (kv_iterator_close(iterator, error) != ERROR_OK)
        return error->code;
    return found == 1 ? ERROR_OK
           : found == 0
               ? error_set(
                     error, ERROR_NOT_FOUND,
                     "there is no segment %s for the peer \"%.128s\"; see `edgectl relay deadletter list`",
                     digits, peer)
               : error_set(error, ERROR_INVALID, "several segments begin with %s; write more of the id",
                           digits);
}

enum error_code ledger_resolve(struct ledger *self, const char *digits, const char *peer,
                               uint8_t out[SEGMENT_ID_BYTES], struct error *error)
{
    if (strlen(digits) < LEDGER_DIGITS_MIN || strlen(digits) >= SEGMENT_ID_TEXT_BYTES)
        return error_set(error, ERROR_INVALID, "\"%.80s\" is no id of a segment: it has %u to %u hex digits",
                         digits, LEDGER_DIGITS_MIN, SEGMENT_ID_TEXT_BYTES - 1);
    pthread_mutex_lock(&self->lock);
    const enum error_code code = ledger_mend(self, resolve(self, digits, peer, out, error), error);
    pthread_mutex_unlock(&self->lock);
    return code;
}
