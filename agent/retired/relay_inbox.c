/* Converts the inbox of release 0.2.0, which noted a landing only under 'l' and the segment's key. */
#include "agent/relay/inbox_turn.h"
#include "agent/retired/retired.h"

#define LANDING_MEMORY 65536u

enum error_code retired_convert_landings(struct kv *arrived, uint64_t *turns, struct error *error)
{
    uint8_t turn[TURN_BYTES], other[PARTIAL_KEY_BYTES];
    struct span key, value;
    struct landing landing;
    struct error ignored = {0};
    SCOPED_ARENA(arena, LANDING_MEMORY);
    struct kv_batch *batch = kv_batch_new();
    struct kv_iterator *iterator = kv_iterate(arrived, NULL, span_text("l"), span_text("m"), false);
    while (kv_iterator_next(iterator, &key, &value)) {
        arena_clear(&arena);
        if (key.bytes != 1 + PARTIAL_KEY_BYTES ||
            schema_unpack(&landing_schema, value, &arena, &landing, &ignored) != ERROR_OK)
            continue;
        turn_make(&landing, (*turns)++, (const uint8_t *)key.data + 1, turn);
        if (turn_before(arrived, turn, other, &ignored) == ERROR_NOT_FOUND)
            kv_batch_put(batch, span_of(turn, sizeof turn), value);
    }
    enum error_code code = kv_iterator_close(iterator, error);
    if (code == ERROR_OK)
        code = kv_write(arrived, batch, (struct kv_write_options){.sync = false}, error);
    kv_batch_free(batch);
    return code;
}
