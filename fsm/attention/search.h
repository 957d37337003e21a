/* A bounded search for the first few hosts to name. */
#pragma once

#include <string.h>

#include "fsm/attention/conditions.h"
#include "fsm/clocks.h"

#define LOOKS_MAX 1024u /* at hosts, for one answer */

struct search {
    struct view *view;
    struct arena *arena;
    const struct plan *plan;
    struct wall_time now;
    const char *names[NAMES_SHOWN]; /* as shown */
    const char *ids[NAMES_SHOWN];   /* without their remarks */
    uint32_t count, looks;
    bool has_more; /* than `names` has room for */
};

/* @param name  NULL: this one doesn't match  @return whether the search continues */
static inline bool note_match(struct search *self, const char *name)
{
    self->has_more |= name != NULL && self->count == NAMES_SHOWN;
    if (name != NULL && self->count < NAMES_SHOWN) {
        self->names[self->count] = self->ids[self->count] = arena_printf(self->arena, "%s", name);
        self->count++;
    }
    return !self->has_more && ++self->looks < LOOKS_MAX;
}

/* Names a host as "web-1 (silent)".  @param remark  NULL: this one doesn't match */
static inline bool note_host(struct search *self, const char *host_id, const char *remark)
{
    const uint32_t at = self->count;
    const bool continues = note_match(self, remark != NULL ? host_id : NULL);
    if (self->count > at)
        self->names[at] = arena_printf(self->arena, "%s (%s)", host_id, remark);
    return continues;
}

static inline bool search_has_named(const struct search *self, const char *host_id)
{
    for (uint32_t i = 0; i < self->count; i++)
        if (strcmp(self->ids[i], host_id) == 0)
            return true;
    return false;
}
