#include "fsm/fleet/settings/differences.h"

#include <string.h>

#include "base/hash.h"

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

uint64_t settings_digest_changes(const struct revision *from, const struct revision *to)
{
    SCOPED_BYTES(packed, 0);
    for (const struct setting *one = to->values; one < to->values + to->count; one++)
        if (!settings_are_same(one, settings_find_value(from->values, from->count, one->name)))
            schema_pack(&setting_schema, one, &packed);
    for (const struct setting *one = from->values; one < from->values + from->count; one++)
        if (settings_find_value(to->values, to->count, one->name) == NULL)
            bytes_append(&packed, one->name, strlen(one->name) + 1);
    uint8_t sum[DIGEST_BYTES];
    uint64_t digest = 1;
    hash_once(packed.data, packed.length, sum);
    for (size_t i = 0; i < 6; i++) /* a stored number has 53 bits */
        digest = digest << 8 | sum[i];
    return digest;
}
