#include "base/document/variables.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/schema/schema.h"

static const char *find_value(const char *prefix, const struct field_pair *others, const char *name)
{
    char variable[2 * NAME_BYTES_MAX];
    snprintf(variable, sizeof variable, "%s%s", prefix, name);
    const char *value = getenv(variable);
    for (; value == NULL && others != NULL && others->key != NULL; others++)
        if (strcmp(others->key, name) == 0)
            value = others->value;
    return value != NULL && strstr(value, "${") == NULL ? value : NULL;
}

bool variables_fill(const char **text, const char *prefix, const struct field_pair *others,
                    struct arena *arena, char missing[NAME_BYTES_MAX + 1])
{
    const char *rest = *text, *begin, *end;
    bool whole = true;
    SCOPED_BYTES(filled, 0);
    while (whole && rest != NULL && (begin = strstr(rest, "${")) != NULL &&
           (end = strchr(begin, '}')) != NULL) {
        snprintf(missing, NAME_BYTES_MAX + 1, "%.*s", (int)(end - begin - 2), begin + 2);
        const char *value = find_value(prefix, others, missing);
        bytes_printf(&filled, "%.*s%s", (int)(begin - rest), rest, value != NULL ? value : "");
        whole = value != NULL && arena_has_room(arena, filled.length);
        rest = end + 1;
    }
    if (whole && rest != *text) {
        bytes_append(&filled, rest, strlen(rest) + 1);
        *text = arena_text(arena, (const char *)filled.data, filled.length - 1);
    }
    return whole;
}
