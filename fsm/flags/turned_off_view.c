#include "fsm/flags/turned_off_view.h"

#include <jansson.h>

#include "base/evaluation/rule.h"
#include "fsm/flags/flag_internal.h"

#define RULES_MAX 4096u /* shared rules can multiply */

/* The ways in which a flag gives anything but one value. */
struct ways {
    size_t open;
    size_t closed; /* shares with a weight of 0 */
};

static bool is_other(const json_t *definition, const json_t *result, const json_t *value)
{
    const char *name =
        json_is_boolean(result) ? (json_is_true(result) ? "true" : "false") : json_string_value(result);
    return name == NULL || !json_equal(json_object_get(json_object_get(definition, "variants"), name), value);
}

static void add_branches(const json_t *arguments, json_t *rules)
{
    const size_t count = json_array_size(arguments);
    for (size_t i = 1; i < count; i += 2)
        json_array_append(rules, json_array_get(arguments, i));
    json_array_append(rules, count % 2 == 1 ? json_array_get(arguments, count - 1) : json_null());
}

/* @return how many shares of other values are closed */
static size_t add_shares(const json_t *definition, const json_t *shares, const json_t *value, json_t *rules)
{
    size_t closed = 0;
    for (size_t i = 0; i < json_array_size(shares); i++) {
        json_t *result = json_array_get(json_array_get(shares, i), 0);
        const json_t *weight = json_array_get(json_array_get(shares, i), 1);
        if (json_is_number(weight) && json_number_value(weight) <= 0)
            closed += is_other(definition, result, value);
        else if (result != NULL)
            json_array_append(rules, result);
    }
    return closed;
}

/* Conditions aren't evaluated, and a computed result counts as another value. */
static struct ways count_ways(const struct flag *flag, const json_t *value)
{
    json_t *definition = flag_value_json(flag->definition), *rules = json_array();
    json_t *plain = flag_value_json(flag->value.bytes > 0 ? flag->value : flag->fallback);
    json_t *targeting = json_object_get(definition, "targeting");
    struct ways ways = {0};
    json_array_append(rules,
                      flag->value.bytes == 0 && json_object_size(targeting) > 0 ? targeting : json_null());
    for (size_t i = 0; i < json_array_size(rules); i++) {
        const json_t *rule = json_array_get(rules, i);
        const char *shared = json_string_value(json_object_get(rule, "$ref"));
        if (json_array_size(rules) > RULES_MAX)
            ways.open++;
        else if (shared != NULL)
            json_array_append(rules, json_object_get(json_object_get(definition, RULE_EVALUATORS), shared));
        else if (json_object_get(rule, "if") != NULL)
            add_branches(json_object_get(rule, "if"), rules);
        else if (json_object_get(rule, "fractional") != NULL)
            ways.closed += add_shares(definition, json_object_get(rule, "fractional"), value, rules);
        else
            ways.open += json_is_null(rule) ? !json_equal(plain, value) : is_other(definition, rule, value);
    }
    json_decref(plain);
    json_decref(rules);
    json_decref(definition);
    return ways;
}

struct off_value {
    json_t *value;
    bool is_guess; /* it is only the default variant */
};

/* Without `safe` in a definition, the stored safe value is the default variant, even if that is on. */
static struct off_value find_off_value(const struct flag *flag)
{
    json_t *definition = flag_value_json(flag->definition);
    const bool lacks_safe = flag->definition.bytes > 0 && json_object_get(definition, "safe") == NULL;
    json_decref(definition);
    if (lacks_safe && flag->type == FLAG_BOOL)
        return (struct off_value){json_false(), false};
    return (struct off_value){flag_value_json(flag->safe), lacks_safe};
}

static const char *say_ways_closed(const struct flag *before, const struct flag *now, const json_t *off,
                                   struct arena *arena)
{
    const struct ways had = count_ways(before, off), has = count_ways(now, off);
    if (has.open >= had.open)
        return NULL;
    if (has.closed > had.closed)
        return arena_printf(arena, "set a share of %s to 0", now->key);
    if (has.open > 0)
        return NULL;
    json_t *safe = flag_value_json(now->safe);
    const bool is_safe = json_equal(safe, off);
    json_decref(safe);
    return is_safe ? arena_printf(arena, "set %s to its safe value, %s,", now->key,
                                  flag_value_say(arena, now->safe))
                   : arena_printf(arena, "turned %s off", now->key);
}

const char *flag_say_turned_off(const struct flag *before, const struct flag *now, struct arena *arena)
{
    if (before->off)
        return NULL;
    const struct off_value was = find_off_value(before), is = find_off_value(now);
    /* A change that has redefined the safe value may be the bad one itself. */
    const bool is_trusted = json_equal(was.value, is.value) || (was.is_guess && !is.is_guess);
    const char *text = NULL;
    if (now->off && (was.is_guess || count_ways(before, was.value).open > 0))
        text = arena_printf(arena, "disabled %s", now->key);
    else if (!now->off && is_trusted)
        text = say_ways_closed(before, now, is.value, arena);
    json_decref(was.value);
    json_decref(is.value);
    return text;
}
