#include "base/evaluation/rule.h"

#include <ctype.h>
#include <jansson.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/evaluation/logic.h"
#include "base/hash.h"
#include "base/schema/json_text.h"

#define NAME_DIGITS        12u /* of the digest in a name */
#define REFERENCE          "$ref"
#define WITHIN_MAX         16u             /* shared rules that name each other */
#define EXPANDED_MAX       20000u          /* values of a rule when all it names stands in it ... */
#define EXPANDED_BYTES_MAX (1024u * 1024u) /* ... and their texts */

struct naming { /* which rules are being put in: one that names itself has no end */
    const struct naming *within;
    const char *name;
    uint32_t depth;
};

struct expansion {
    const json_t *evaluators;
    json_t *used; /* gets each that is named; NULL: nobody asks */
    uint32_t values;
    size_t bytes;
    struct error *error;
};

static json_t *expand(struct expansion *self, const json_t *rule, const struct naming *within);

static json_t *expand_reference(struct expansion *self, const json_t *reference, const struct naming *within)
{
    const char *name = json_string_value(reference);
    json_t *evaluator = name != NULL ? json_object_get(self->evaluators, name) : NULL;
    if (evaluator == NULL) {
        (void)error_set(self->error, ERROR_INVALID, "%s: there is no rule \"%.64s\" in " RULE_EVALUATORS,
                        REFERENCE, name != NULL ? name : "");
        return NULL;
    }
    const struct naming here = {
        .within = within, .name = name, .depth = within != NULL ? within->depth + 1 : 1};
    for (const struct naming *each = within; each != NULL; each = each->within)
        if (strcmp(each->name, name) == 0) {
            (void)error_set(self->error, ERROR_INVALID, "%s: rule \"%.64s\" names itself", REFERENCE, name);
            return NULL;
        }
    if (here.depth > WITHIN_MAX) {
        (void)error_set(self->error, ERROR_INVALID, "%s: more than %u rules stand in each other", REFERENCE,
                        WITHIN_MAX);
        return NULL;
    }
    if (self->used != NULL)
        json_object_set(self->used, name, evaluator);
    return expand(self, evaluator, &here);
}

static json_t *expand_object(struct expansion *self, const json_t *rule, const struct naming *within)
{
    const json_t *reference = json_object_get(rule, REFERENCE);
    if (reference != NULL && json_object_size(rule) == 1)
        return expand_reference(self, reference, within);
    json_t *out = json_object(), *value;
    const char *key;
    json_object_foreach((json_t *)(uintptr_t)rule, key, value)
    {
        self->bytes += strlen(key);
        json_t *part = expand(self, value, within);
        if (part == NULL) {
            json_decref(out);
            return NULL;
        }
        json_object_set_new(out, key, part);
    }
    return out;
}

/* A rule with all that it names in place: a new reference, or NULL and an error. */
static json_t *expand(struct expansion *self, const json_t *rule, const struct naming *within)
{
    self->bytes += json_string_length(rule);
    if (++self->values > EXPANDED_MAX || self->bytes > EXPANDED_BYTES_MAX) {
        (void)error_set(self->error, ERROR_INVALID,
                        "the rule has more than %u parts, or %u bytes of texts, with all that it names",
                        EXPANDED_MAX, EXPANDED_BYTES_MAX);
        return NULL;
    }
    if (json_is_object(rule))
        return expand_object(self, rule, within);
    if (!json_is_array(rule))
        return json_incref((json_t *)(uintptr_t)rule);
    json_t *out = json_array(), *value;
    size_t i;
    json_array_foreach(rule, i, value)
    {
        json_t *part = expand(self, value, within);
        if (part == NULL) {
            json_decref(out);
            return NULL;
        }
        json_array_append_new(out, part);
    }
    return out;
}

struct json_t *rule_expand(const struct json_t *targeting, const struct json_t *evaluators)
{
    struct error ignored = {0};
    return expand(&(struct expansion){.evaluators = evaluators, .error = &ignored}, targeting, NULL);
}

enum error_code rule_compile(const struct json_t *targeting, const struct json_t *evaluators,
                             struct json_t *used, struct logic **out, struct error *error)
{
    *out = NULL;
    if (targeting == NULL || json_is_null(targeting) ||
        (json_is_object(targeting) && json_object_size(targeting) == 0))
        return ERROR_OK;
    if (!json_is_object(targeting))
        return error_set(error, ERROR_INVALID, "it is no object");
    struct expansion expansion = {.evaluators = evaluators, .used = used, .error = error};
    json_t *whole = expand(&expansion, targeting, NULL);
    if (whole == NULL)
        return ERROR_INVALID;
    const enum error_code code = logic_compile(whole, out, error);
    json_decref(whole);
    return code;
}

/* A copy in which `$ref`s of these shared rules have other names. */
static json_t *with_names(const json_t *rule, const json_t *names)
{
    const char *key;
    json_t *value, *out;
    size_t i;
    if (json_is_array(rule)) {
        out = json_array();
        json_array_foreach(rule, i, value) json_array_append_new(out, with_names(value, names));
        return out;
    }
    if (!json_is_object(rule))
        return json_incref((json_t *)(uintptr_t)rule);
    const char *named = json_string_value(json_object_get(rule, REFERENCE));
    json_t *other = named != NULL && json_object_size(rule) == 1 ? json_object_get(names, named) : NULL;
    if (other != NULL)
        return json_pack("{s:O}", REFERENCE, other);
    out = json_object();
    json_object_foreach((json_t *)(uintptr_t)rule, key, value)
    {
        json_object_set_new(out, key, with_names(value, names));
    }
    return out;
}

/* By what a rule says with all that it names: flags that came with the same one share it again. Only letters, digits, -
 * and _, since other readers take names for patterns. */
static json_t *new_name(const char *name, const json_t *rule, const json_t *own)
{
    struct error error;
    struct expansion expansion = {.evaluators = own, .error = &error};
    json_t *whole = expand(&expansion, rule, NULL);
    uint8_t digest[DIGEST_BYTES];
    char hex[NAME_DIGITS + 1], plain[33] = "";
    struct bytes text;
    bytes_init(&text, 0);
    const bool written =
        json_text(whole != NULL ? whole : rule, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY, &text);
    CHECK(written, "a rule has a text");
    hash_once(text.data, text.length, digest);
    bytes_done(&text);
    json_decref(whole);
    hex_encode(digest, NAME_DIGITS / 2, hex);
    for (size_t i = 0; i < sizeof plain - 1 && name[i] != '\0'; i++)
        plain[i] = isalnum((unsigned char)name[i]) ? name[i] : '_';
    return json_sprintf("%s-%s", plain, hex);
}

void rule_share(struct json_t *flag, struct json_t *shared)
{
    json_t *own = json_object_get(flag, RULE_EVALUATORS), *rule;
    const char *name;
    bool differs = false;
    json_object_foreach(own, name, rule)
    {
        const json_t *other = json_object_get(shared, name);
        differs = differs || (other != NULL && !json_equal(other, rule));
    }
    json_t *names = json_object();
    json_object_foreach(own, name, rule)
    {
        if (differs)
            json_object_set_new(names, name, new_name(name, rule, own));
    }
    json_object_foreach(own, name, rule)
    {
        const char *fresh = json_string_value(json_object_get(names, name));
        json_object_set_new(shared, fresh != NULL ? fresh : name, with_names(rule, names));
    }
    if (differs)
        json_object_set_new(flag, "targeting", with_names(json_object_get(flag, "targeting"), names));
    json_decref(names);
    json_object_del(flag, RULE_EVALUATORS);
}
