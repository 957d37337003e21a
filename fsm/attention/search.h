/* A bounded search for the first few hosts to name. */
#pragma once

#include "fsm/attention/conditions.h"
#include "fsm/clocks.h"

#define LOOKS_MAX 1024u /* at hosts, for one answer */

struct search {
    struct view *view;
    struct arena *arena;
    const struct plan *plan;
    struct wall_time now;
    const char *names[NAMES_SHOWN];
    uint32_t count, looks;
    bool has_more; /* than `names` has room for */
};

/* @param name  NULL: this one doesn't match  @return whether the search continues */
static inline bool note_match(struct search *self, const char *name)
{
    self->has_more |= name != NULL && self->count == NAMES_SHOWN;
    if (name != NULL && self->count < NAMES_SHOWN)
        self->names[self->count++] = arena_printf(self->arena, "%s", name);
    return !self->has_more && ++self->looks < LOOKS_MAX;
}
