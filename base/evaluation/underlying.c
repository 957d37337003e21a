#include "base/evaluation/underlying.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/evaluation/flag_file.h"
#include "base/evaluation/rule.h"
#include "base/hash.h"

#define VALUE_BYTES_MAX    100u
#define SHORT_DIGEST_BYTES 12u

/* --- the value --- */

static char *write_canonical(const json_t *json)
{
    return json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
}

/* The names of shared rules depend on the file's other flags. @return NULL: its rule is invalid */
static char *write_with_rules(const json_t *definition, const json_t *evaluators)
{
    const json_t *targeting = json_object_get(definition, "targeting");
    json_t *whole = json_copy((json_t *)(uintptr_t)definition);
    json_object_del(whole, RULE_EVALUATORS);
    const bool is_valid =
        targeting == NULL || json_object_set_new(whole, "targeting", rule_expand(targeting, evaluators)) == 0;
    char *text = is_valid ? write_canonical(whole) : NULL;
    json_decref(whole);
    return text;
}

json_t *underlying_summarize(const json_t *definition, const json_t *evaluators)
{
    const char *state = json_string_value(json_object_get(definition, "state"));
    const bool is_disabled = state != NULL && strcmp(state, "DISABLED") == 0;
    const bool has_rules = json_object_get(definition, "targeting") != NULL ||
                           json_object_get(definition, FLAG_FILE_NEEDS) != NULL;
    const json_t *value = host_flag_value(definition);
    char *text = has_rules ? write_with_rules(definition, evaluators)
                           : write_canonical(value != NULL ? value : json_null());
    uint8_t digest[DIGEST_BYTES];
    char hex[2 * SHORT_DIGEST_BYTES + 1];
    if (text == NULL)
        return NULL;
    hash_once(text, strlen(text), digest);
    hex_encode(digest, SHORT_DIGEST_BYTES, hex);
    const bool is_shown = !has_rules && value != NULL && strlen(text) <= VALUE_BYTES_MAX;
    json_t *summary = json_pack("{s:s, s:s*, s:o*}", "digest", hex, "value", is_shown ? text : NULL,
                                "disabled", is_disabled ? json_true() : NULL);
    free(text);
    return summary;
}

json_t *underlying_find(const json_t *file, const char *key)
{
    const json_t *flag = json_object_get(json_object_get(file, "flags"), key),
                 *needy = json_object_get(json_object_get(file, FLAG_FILE_NEEDS), key);
    if (flag == NULL || host_flag_is_held(flag))
        return json_incref(json_object_get(flag, HOST_FLAG_UNDERLYING));
    return underlying_summarize(needy != NULL ? needy : flag, json_object_get(file, RULE_EVALUATORS));
}

/* --- the switches --- */

json_t *underlying_list_switches(const json_t *flag)
{
    const char *more = json_string_value(json_object_get(flag, HOST_FLAG_MORE_SWITCHES));
    json_t *names = json_object();
    if (host_flag_switch(flag) == NULL)
        return names;
    json_object_set_new(names, host_flag_switch(flag), json_true());
    char *copy = text_copy(more != NULL ? more : ""), *rest = copy;
    for (const char *name; (name = strsep(&rest, ",")) != NULL;)
        if (name_valid(name))
            json_object_set_new(names, name, json_true());
    free(copy);
    return names;
}

bool underlying_add_switches(json_t *flag, const json_t *other)
{
    json_t *known = underlying_list_switches(flag), *told = underlying_list_switches(other), *unused;
    const char *name;
    bool has_new = false;
    json_object_foreach(told, name, unused)
    {
        const char *more = json_string_value(json_object_get(flag, HOST_FLAG_MORE_SWITCHES));
        if (json_object_get(known, name) != NULL)
            continue;
        json_object_set_new(flag, HOST_FLAG_MORE_SWITCHES,
                            more != NULL ? json_sprintf("%s,%s", more, name) : json_string(name));
        has_new = true;
    }
    json_decref(known);
    json_decref(told);
    return has_new;
}
