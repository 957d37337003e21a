#include "base/evaluation/compose.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/evaluation/flag_file.h"
#include "base/evaluation/rule.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"
#include "base/semver.h"

/* Fuzzed by: targeting */

#define SOURCE     "$source"
#define FLAG_DEPTH 2u /* objects around a flag, in the file */

struct composition {
    json_t *flags, *rules;
    json_t *replaced; /* flags as the shared file has them */
    const json_t *versions;
};

static json_t *parse_member(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    struct error error = {0};
    json_t *json = NULL;
    return text != NULL && json_parse(span_text(text), &json, &error) == ERROR_OK ? json : NULL;
}

static bool meets_needs(const json_t *flag, const json_t *versions)
{
    const char *artifact;
    json_t *need;
    bool meets = true;
    json_object_foreach(json_object_get(flag, FLAG_FILE_NEEDS), artifact, need)
    {
        const json_t *running = json_object_get(versions, artifact);
        meets &= json_array_size(running) > 0;
        for (size_t i = 0; i < json_array_size(running); i++)
            meets &= semver_meets(json_string_value(json_array_get(running, i)), json_string_value(need));
    }
    return meets;
}

/* @return whether the definition is in effect */
static bool replace_flag(const struct composition *self, const char *key, json_t *definition)
{
    json_t *before = json_object_get(self->flags, key);
    if (before == NULL || host_flag_is_held(before) || !json_is_object(definition) ||
        flag_depth(definition) + FLAG_DEPTH > FLAG_FILE_DEPTH_MAX)
        return false;
    const bool is_met = meets_needs(definition, self->versions);
    json_t *flag = json_copy(definition);
    if (!is_met)
        host_flag_await_needs(flag);
    rule_share(flag, self->rules);
    if (json_object_get(self->replaced, key) == NULL)
        json_object_set(self->replaced, key, before);
    json_object_set_new(self->flags, key, flag);
    return is_met;
}

static bool replace_flags(const struct composition *self, json_t *definitions)
{
    const char *key;
    json_t *definition;
    bool are_in_effect = json_object_size(definitions) > 0;
    json_object_foreach(definitions, key, definition)
    {
        are_in_effect &= replace_flag(self, key, definition);
    }
    return are_in_effect;
}

struct json_t *flag_file_compose(const struct json_t *shared, struct host_flags host)
{
    json_t *needs = json_object_get(shared, FLAG_FILE_NEEDS), *change;
    size_t i;
    if (json_object_size(needs) + json_array_size(host.staged) == 0)
        return NULL;
    json_t *file = json_copy((json_t *)(uintptr_t)shared);
    const struct composition self = {json_copy(json_object_get(shared, "flags")), json_object(),
                                     json_object(), host.versions};
    json_object_update(self.rules, json_object_get(shared, RULE_EVALUATORS));
    (void)replace_flags(&self, needs);
    json_array_foreach(host.staged, i, change)
    {
        json_t *definitions = parse_member(change, "flags");
        json_object_set_new(change, "in_effect", json_boolean(replace_flags(&self, definitions)));
        json_decref(definitions);
    }
    json_t *source = json_pack("{s:o, s:O*, s:O*}", "replaced", self.replaced, "staged", host.staged,
                               "versions", host.versions);
    SCOPED_BYTES(text, 0);
    if (json_text(source, JSON_COMPACT, &text))
        json_object_set_new(file, SOURCE, json_stringn((const char *)text.data, text.length));
    json_object_set_new(file, "flags", self.flags);
    json_object_set_new(file, RULE_EVALUATORS, self.rules);
    json_decref(source);
    return file;
}

struct host_flags flag_file_decompose(struct json_t *file)
{
    json_t *source = parse_member(file, SOURCE), *flags = json_object_get(file, "flags"), *flag;
    const struct host_flags host = {json_incref(json_object_get(source, "staged")),
                                    json_incref(json_object_get(source, "versions"))};
    const char *key;
    json_object_foreach(json_object_get(source, "replaced"), key, flag)
    {
        if (!host_flag_is_held(
                json_object_get(flags, key))) /* by an older agent, since the file was composed */
            json_object_set(flags, key, flag);
    }
    json_object_del(file, SOURCE);
    json_decref(source);
    return host;
}

void flag_staged_complete(struct json_t *staged, const struct json_t *earlier)
{
    for (size_t i = 0; i < json_array_size(staged); i++)
        for (size_t j = 0; j < json_array_size(earlier); j++) {
            json_t *change = json_array_get(staged, i), *known = json_array_get(earlier, j);
            if (json_equal(json_object_get(change, "name"), json_object_get(known, "name")))
                json_object_update_missing(change, known);
        }
}

struct json_t *flag_staged_report(const struct json_t *change, bool is_written)
{
    const bool is_healthy = is_written && json_is_true(json_object_get(change, "in_effect"));
    return json_pack("{s:O, s:O, s:O*, s:o, s:O*}", "name", json_object_get(change, "name"), "offer_id",
                     json_object_get(change, "offer_id"), "version",
                     is_healthy ? json_object_get(change, "version") : NULL, "files", json_true(), "readers",
                     json_object_get(change, "readers"));
}
