/* The part of environment.h that reads no state. The command line links it. */
#include <string.h>

#include "base/levels.h"
#include "fsm/environment.h"

static const struct field fields[] = {
    ROW(environments, label, FIELD_NAME),
    ROW(environments, names, FIELD_TEXTS, .count_offset = offsetof(struct environments, count),
        .max = ENVIRONMENTS_MAX, .help = "production first"),
    ROW(environments, index, FIELD_U64, .hidden = true),
};
const struct schema environments_schema = SCHEMA("environments", struct environments, fields);

uint32_t environment_find(const struct environments *self, const char *name)
{
    for (uint32_t i = 0; i < self->count; i++)
        if (strcmp(self->names[i], name) == 0)
            return i;
    return ENVIRONMENTS_MAX;
}

const char *environments_text(const struct environments *self, struct arena *arena)
{
    const char *text = self->count == 0 ? ENVIRONMENTS_NONE : self->label;
    for (size_t i = 0; i < self->count; i++)
        text = arena_printf(arena, "%s%c%s", text, i == 0 ? '=' : ',', self->names[i]);
    return text;
}

bool environments_keep(const struct environments *before, const struct environments *after,
                       uint32_t environment)
{
    const uint32_t place = environment_find(after, before->names[environment]);
    return place != PRODUCTION && place != ENVIRONMENTS_MAX && strcmp(before->label, after->label) == 0;
}

/* --- labels --- */

static const char *find_value(const char *key, const struct field_pair *labels, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(labels[i].key, key) == 0)
            return labels[i].value;
    return NULL;
}

static uint32_t find_named(const struct environments *self, const struct field_pair *labels, size_t count)
{
    const char *value = self->count > 0 ? find_value(self->label, labels, count) : NULL;
    return value != NULL ? environment_find(self, value) : ENVIRONMENTS_MAX;
}

bool environment_is_named(const struct environments *self, const struct field_pair *labels, size_t count)
{
    return find_named(self, labels, count) != ENVIRONMENTS_MAX;
}

uint32_t environment_of_labels(const struct environments *self, const struct field_pair *labels, size_t count)
{
    const uint32_t named = find_named(self, labels, count);
    return named != ENVIRONMENTS_MAX ? named : PRODUCTION;
}

bool environment_scope_has(const struct environments *self, const struct field_pair *scope,
                           size_t scope_count, const struct field_pair *labels, size_t label_count)
{
    for (const struct field_pair *wanted = scope; scope_count > 0 && wanted < scope + scope_count; wanted++) {
        const char *value = environment_is_named(self, wanted, 1)
                                ? self->names[environment_of_labels(self, labels, label_count)]
                                : find_value(wanted->key, labels, label_count);
        if (value == NULL || strcmp(value, wanted->value) != 0)
            return false;
    }
    return true;
}

/* --- scoped names --- */

const char *environment_qualify(const struct environments *self, uint32_t environment, const char *name,
                                struct arena *arena)
{
    return environment == PRODUCTION ? name : arena_printf(arena, "%s@%s", name, self->names[environment]);
}

const char *environment_suffix(const char *name)
{
    const char *at = strchr(name, '@');
    return at != NULL ? at + 1 : NULL;
}

uint32_t environment_of_name(const struct environments *self, const char *name)
{
    return environment_suffix(name) == NULL ? PRODUCTION : environment_find(self, environment_suffix(name));
}

const char *environment_strip(const char *name, struct arena *arena)
{
    return environment_suffix(name) == NULL ? name : arena_text(arena, name, strcspn(name, "@"));
}
