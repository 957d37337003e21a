#include "fsm/retired/converted.h"

#include "base/levels.h"
#include "fsm/cluster/leadership.h"
#include "fsm/commands.h"
#include "fsm/fsm_internal.h"
#include "fsm/view.h"

/* Not fuzzed. Input: the node's own log and state, which have checksums */

#define EPOCH_ARENA_BYTES   65536u
#define COMMAND_ARENA_BYTES (16u << 20)

static struct store_key mark_key(void)
{
    return store_key1('m', span_text("converted"));
}

enum error_code converted_mark(struct fsm *fsm, struct error *error)
{
    const struct store_key key = mark_key();
    struct kv_batch *batch = kv_batch_new();
    uint8_t level[4];
    put_u32(level, LEVEL_FLOOR + 1);
    kv_batch_put(batch, store_key_span(&key), span_of(level, sizeof level));
    const enum error_code code =
        kv_write(store_kv(fsm_store(fsm)), batch, (struct kv_write_options){0}, error);
    kv_batch_free(batch);
    return code;
}

static uint32_t read_mark(struct view *view)
{
    const struct store_key key = mark_key();
    SCOPED_BYTES(value, 0);
    return view_get(view, &key, &value) && value.length == 4 ? get_u32(value.data) : 0;
}

uint32_t converted_stamp_level(struct fsm *fsm)
{
    struct view *view = view_open(fsm);
    const uint32_t level = read_mark(view);
    view_close(view);
    return level;
}

static bool is_command(const struct entry *entry, const struct command_type *type)
{
    struct command command;
    SCOPED_ARENA(arena, COMMAND_ARENA_BYTES);
    return entry->type == ENTRY_COMMAND && command_decode(entry->data, &arena, &command, NULL) == ERROR_OK &&
           command.type == type;
}

bool converted_is_missed(struct fsm *fsm, const struct entry *entries, uint32_t count)
{
    if (store_meta(fsm_store(fsm))->level != LEVEL_FLOOR)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        const struct span data = entries[i].data;
        if (entries[i].type != ENTRY_COMMAND || command_level(data.data, data.bytes) <= LEVEL_FLOOR ||
            !is_command(&entries[i], &leader_elected_command))
            continue;
        for (uint32_t before = 0; before < i; before++)
            if (is_command(&entries[before], &level_raise_command))
                return false; /* every leader stamps the cluster's level */
        return true;
    }
    return false;
}

bool converted_has_old_leader(struct view *view)
{
    const uint32_t level = read_mark(view);
    struct epoch epoch;
    SCOPED_ARENA(arena, EPOCH_ARENA_BYTES);
    return level != 0 && epoch_last(view_reader(view), &arena, &epoch) && epoch.level < level;
}
