#include "fsm/sealed.h"

#include <string.h>

#include "fsm/store.h"
#include "fsm/view_unsealer.h"

#define KEYS_ARENA_BYTES (1u << 20)

struct store_key sealed_older_keys_key(void)
{
    return store_key_named("older-keys", "");
}

struct span sealed_read_older_keys(struct reader reader, struct arena *arena)
{
    const struct store_key key = sealed_older_keys_key();
    struct span copy = {0};
    SCOPED_BYTES(value, 0);
    if (reader_get(reader, &key, &value) && value.length > 0)
        copy = span_of(memcpy(arena_new(arena, value.length), value.data, value.length), value.length);
    return copy;
}

const char *sealed_open(struct view *view, const char *binding, struct span sealed, struct arena *arena)
{
    const struct unsealer unsealer = view_unsealer(view);
    if (unsealer.open == NULL)
        return NULL;
    SCOPED_ARENA(keys, KEYS_ARENA_BYTES);
    return unsealer.open(unsealer.context, sealed_read_older_keys(view_reader(view), &keys), binding, sealed,
                         arena);
}
