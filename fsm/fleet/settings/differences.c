#include "fsm/fleet/settings/differences.h"

#include <string.h>

#define NAMES_BYTES_MAX 250u /* of a list in a sentence */

const struct setting *settings_find_value(const struct setting *values, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(values[i].name, name) == 0)
            return &values[i];
    return NULL;
}

bool settings_are_same(const struct setting *one, const struct setting *other)
{
    return other != NULL && text_same(one->value, other->value) && span_equal(one->sealed, other->sealed);
}

const char *settings_name_differences(const struct revision *these, const struct revision *those,
                                      bool counts_values, struct arena *arena)
{
    const char *names = NULL;
    size_t more = 0;
    for (const struct setting *one = these->values; one < these->values + these->count; one++) {
        const struct setting *other = settings_find_value(those->values, those->count, one->name);
        if (counts_values ? settings_are_same(one, other) : other != NULL)
            continue;
        if (names != NULL && strlen(names) > NAMES_BYTES_MAX)
            more++;
        else
            names = arena_printf(arena, "%s%s%s%s", names != NULL ? names : "", names != NULL ? ", " : "",
                                 one->name, one->is_secret ? " (secret)" : "");
    }
    return more > 0 ? arena_printf(arena, "%s and %zu more", names, more) : names;
}

const char *settings_describe_changes(const struct revision *from, const struct revision *to,
                                      struct arena *arena)
{
    const char *set = settings_name_differences(to, from, true, arena),
               *removed = settings_name_differences(from, to, false, arena);
    if (removed == NULL)
        return set != NULL ? arena_printf(arena, "sets %s", set) : NULL;
    return set != NULL ? arena_printf(arena, "sets %s, and removes %s", set, removed)
                       : arena_printf(arena, "removes %s", removed);
}
