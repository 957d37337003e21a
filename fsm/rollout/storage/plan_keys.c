/* The keys of plans, of their nodes and of their indexes. */
#include "base/check.h"
#include "fsm/rollout/storage/storage.h"

/* Fuzzed by: state, command */

struct store_key plan_key(const char *plan_id)
{
    return store_key1('p', span_text(plan_id));
}

struct store_key plan_phase_key(enum plan_phase phase, const char *plan_id)
{
    const uint8_t byte = (uint8_t)phase;
    struct store_key key = store_key1('P', span_of(&byte, 1));
    store_key_append(&key, span_text(plan_id));
    return key;
}

struct store_key plan_node_key(const char *plan_id, const char *node_id)
{
    struct store_key key = store_key1('n', span_text(plan_id));
    store_key_append_u8(&key, 0);
    store_key_append(&key, span_text(node_id));
    return key;
}

struct store_key plan_exposed_key(const char *plan_id, uint64_t stage, const char *node_id)
{
    struct store_key key = store_key1('N', span_text(plan_id));
    store_key_append_u8(&key, 0);
    store_key_append_u8(&key, (uint8_t)(stage >> 8));
    store_key_append_u8(&key, (uint8_t)stage);
    store_key_append(&key, span_text(node_id));
    return key;
}

struct store_key plan_state_prefix(const char *plan_id, uint32_t state)
{
    struct store_key key = store_key1('s', span_text(plan_id));
    store_key_append_u8(&key, 0);
    store_key_append_u8(&key, (uint8_t)state);
    return key;
}

struct store_key plan_state_key(const char *plan_id, uint32_t state, uint64_t stage, const char *node_id)
{
    struct store_key key = plan_state_prefix(plan_id, state);
    store_key_append_u8(&key, (uint8_t)(stage >> 8));
    store_key_append_u8(&key, (uint8_t)stage);
    store_key_append(&key, span_text(node_id));
    return key;
}

struct store_key plan_due_key(uint64_t due_ms, const char *plan_id)
{
    struct store_key key = store_key_u64('D', due_ms);
    store_key_append(&key, span_text(plan_id));
    return key;
}

struct store_key plan_start_key(uint64_t start_ms, const char *plan_id)
{
    struct store_key key = store_key_u64('S', start_ms);
    store_key_append(&key, span_text(plan_id));
    return key;
}

struct store_key plan_unmoved_key(bool recorded, uint64_t filed_ms, const char *plan_id)
{
    const uint8_t byte = recorded ? 1 : 0;
    struct store_key key = store_key1('u', span_of(&byte, 1));
    store_key_append_u64(&key, filed_ms);
    store_key_append(&key, span_text(plan_id));
    return key;
}

struct store_key plan_share_key(const char *plan_id)
{
    return store_key1('z', span_text(plan_id));
}

void plan_time_key_read(struct span key, size_t head, struct arena *arena, uint64_t *time_ms,
                        const char **plan_id)
{
    const uint8_t *data = key.data;
    CHECK(key.bytes > head + 8, "a time key of %zu bytes", key.bytes);
    *time_ms = get_u64(data + head);
    *plan_id = arena_text(arena, (const char *)data + head + 8, key.bytes - head - 8);
}

struct node_ids {
    struct arena *arena;
    size_t head;
    const char **out;
    uint32_t count, count_max;
};

static bool take_node_id(void *context, struct span key, struct span value)
{
    struct node_ids *ids = context;
    (void)value;
    CHECK(key.bytes > ids->head, "a key of %zu bytes", key.bytes);
    ids->out[ids->count++] =
        arena_text(ids->arena, (const char *)key.data + ids->head, key.bytes - ids->head);
    return ids->count < ids->count_max;
}

uint32_t plan_node_ids(struct apply *apply, const struct store_key *first, const struct store_key *limit,
                       size_t head, struct arena *arena, uint32_t count_max, const char **out)
{
    struct node_ids ids = {.arena = arena, .head = head, .out = out, .count_max = count_max};
    store_scan_range(apply->store, first, limit, false, take_node_id, &ids);
    return ids.count;
}
