#include "base/schema/json_find.h"

#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/schema/json_text.h"

/* Fuzzed by: route */

static bool is_list_of_texts(const json_t *value)
{
    for (size_t i = 0; i < json_array_size(value); i++)
        if (!json_is_string(json_array_get(value, i)))
            return false;
    return json_is_array(value);
}

const char *json_cell_text(const json_t *value, struct arena *arena)
{
    if (value == NULL || json_is_null(value))
        return "";
    if (json_is_string(value))
        return json_string_value(value);
    SCOPED_BYTES(text, 0);
    if (is_list_of_texts(value))
        for (size_t i = 0; i < json_array_size(value); i++)
            bytes_printf(&text, "%s%s", i > 0 ? ", " : "", json_string_value(json_array_get(value, i)));
    else
        CHECK(json_text(value, JSON_COMPACT | JSON_ENCODE_ANY, &text), "a JSON value that can't be written");
    return text.length > 0 ? arena_text(arena, (const char *)text.data, text.length) : "";
}

bool json_contains(json_t *json, const char *wanted, struct arena *arena)
{
    const size_t key_bytes = strcspn(wanted, "=");
    const char *key, *text = json_string_value(json);
    json_t *value;
    uint64_t ms;
    if (text != NULL) /* every time contains most digits */
        return wanted[key_bytes] == '\0' && strcasestr(text, wanted) != NULL && time_parse(text, &ms) != 0;
    for (size_t i = 0; i < json_array_size(json); i++)
        if (json_contains(json_array_get(json, i), wanted, arena))
            return true;
    json_object_foreach(json, key, value)
    {
        const bool is_named =
            wanted[key_bytes] == '=' && strlen(key) == key_bytes && strncmp(key, wanted, key_bytes) == 0;
        if ((is_named && strcmp(json_cell_text(value, arena), wanted + key_bytes + 1) == 0) ||
            json_contains(value, wanted, arena))
            return true;
    }
    return false;
}
