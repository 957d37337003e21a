/* YAML reads 1.10, +49 and True as numbers and booleans. The flagd format has places where only a text makes
 * sense, and there the text is what was meant. Each function walks a part of the file beside the same part as it
 * was written. */
#include <jansson.h>
#include <string.h>

#include "base/document/document.h"
#include "base/schema/json_text.h"
#include "tools/autonomy/flags/flags.h"

/* A number or boolean that JSON would spell another way: 1.10, but not 1.1 or true. */
static bool is_respelled(const json_t *value, const json_t *written)
{
    if (!json_is_number(value) && !json_is_boolean(value))
        return false;
    SCOPED_BYTES(text, 0);
    const bool same = json_text(value, JSON_ENCODE_ANY, &text) &&
                      span_equal(bytes_span(&text), span_text(json_string_value(written)));
    return !same;
}

static bool names_variant(const json_t *value, const json_t *written, const json_t *variants)
{
    return is_respelled(value, written) && json_object_get(variants, json_string_value(written)) != NULL;
}

/* A whole number that no integer holds is an id, and a double would be another one. */
static bool is_long_id(const json_t *value, const json_t *written)
{
    const char *digits = json_string_value(written);
    return json_is_real(value) && digits[strspn(digits, "0123456789")] == '\0';
}

/* Only what a rule answers can name a variant: in a condition, True is the boolean. */
static bool is_result(const char *operation, size_t place, size_t count)
{
    if (strcmp(operation, "if") == 0)
        return place % 2 == 1 || place + 1 == count;
    return strcmp(operation, "fractional") == 0 || (operation[0] == '\0' && place == 0);
}

static void keep_in_rule(json_t *rule, const json_t *written, const char *operation, const json_t *variants)
{
    const bool takes_texts = strcmp(operation, "sem_ver") == 0 || strcmp(operation, "starts_with") == 0 ||
                             strcmp(operation, "ends_with") == 0;
    const char *key;
    json_t *part;
    size_t i;
    json_object_foreach(rule, key, part) keep_in_rule(part, json_object_get(written, key), key, variants);
    json_array_foreach(rule, i, part)
    {
        json_t *text = json_array_get(written, i);
        const json_t *names = is_result(operation, i, json_array_size(rule)) ? variants : NULL;
        if (is_long_id(part, text) ||
            (takes_texts ? is_respelled(part, text) : names_variant(part, text, names)))
            json_array_set(rule, i, text);
        else
            keep_in_rule(part, text, "", names);
    }
}

static void keep_in_flag(json_t *flag, const json_t *written)
{
    static const char *const texts[] = {"key", "defaultVariant", "description", "owner", "tags"};
    const json_t *variants = json_object_get(flag, "variants");
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (json_object_get(flag, texts[i]) != NULL)
            json_object_set(flag, texts[i], json_object_get(written, texts[i]));
    if (names_variant(json_object_get(flag, "safe"), json_object_get(written, "safe"), variants))
        json_object_set(flag, "safe", json_object_get(written, "safe"));
    keep_in_rule(json_object_get(flag, "targeting"), json_object_get(written, "targeting"), "", variants);
}

void flag_file_keep_texts(struct document *file)
{
    json_t *flags = json_object_get(file->json, "flags"), *flag;
    const json_t *written = json_object_get(file->texts, "flags");
    const char *key;
    size_t i;
    json_object_foreach(flags, key, flag) keep_in_flag(flag, json_object_get(written, key));
    json_array_foreach(flags, i, flag) keep_in_flag(flag, json_array_get(written, i));
    keep_in_rule(json_object_get(file->json, "$evaluators"), json_object_get(file->texts, "$evaluators"), "",
                 NULL);
}
