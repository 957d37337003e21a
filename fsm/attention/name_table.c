#include "fsm/attention/name_table.h"

#include <string.h>

#include "base/bytes.h"

static uint32_t find_slot(const struct name_table *self, const char *name)
{
    uint32_t slot = (uint32_t)(span_hash(span_text(name)) % NAME_SLOTS);
    while (self->names[slot] != NULL && strcmp(self->names[slot], name) != 0)
        slot = (slot + 1) % NAME_SLOTS;
    return slot;
}

uint32_t name_table_add(struct name_table *self, const char *name, struct arena *arena)
{
    const uint32_t slot = find_slot(self, name);
    if (self->names[slot] != NULL)
        return slot;
    if (self->count == NAME_TABLE_MAX)
        return NAME_SLOTS;
    self->names[slot] = arena_printf(arena, "%s", name);
    self->count++;
    return slot;
}
