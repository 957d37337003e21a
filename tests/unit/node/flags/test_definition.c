/* Files of the flagd format: what is taken, what is refused and how that is said, and the way back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "base/evaluation/logic.h"
#include "base/schema/schema.h"
#include "node/flags/definition.h"
#include "support/parse.h"

static json_t *read_file(const char *text)
{
    struct error error = {0};
    json_t *file = parse(text), *flags = NULL;
    if (definitions_read(file, &flags, &error) != ERROR_OK)
        fail_msg("%s: %s", text, error.message);
    json_decref(file);
    return flags;
}

static void assert_json(const json_t *json, const char *expected)
{
    char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
    assert_string_equal(text != NULL ? text : "nothing", expected);
    free(text);
}

/* Goal: type, default and safe value come from the variants.
 * Method: a flag of each type; safe as a variant's name and as a value; no default. */
static void types_and_values_come_from_variants(void **state)
{
    static const struct {
        const char *flag, *type, *fallback, *safe;
    } cases[] = {
        {"{\"variants\": {\"on\": true, \"off\": false}, \"defaultVariant\": \"on\", \"safe\": \"off\"}",
         "\"bool\"", "true", "false"},
        {"{\"variants\": {\"a\": \"x\"}, \"defaultVariant\": \"a\", \"safe\": \"y\"}", "\"string\"", "\"x\"",
         "\"y\""},
        {"{\"variants\": {\"a\": 1, \"b\": 2}, \"defaultVariant\": \"b\"}", "\"integer\"", "2", "2"},
        {"{\"variants\": {\"a\": 1, \"b\": 0.5}, \"defaultVariant\": \"a\"}", "\"number\"", "1", "1"},
        {"{\"variants\": {\"a\": 0.5, \"b\": 1}, \"safe\": 3}", "\"number\"", "nothing", "3"},
        {"{\"variants\": {\"a\": {}}, \"defaultVariant\": null}", "\"object\"", "nothing", "nothing"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char file[512];
        snprintf(file, sizeof file, "{\"flags\": {\"f\": %s}}", cases[i].flag);
        json_t *flags = read_file(file), *flag = json_array_get(flags, 0);
        assert_json(json_object_get(flag, "type"), cases[i].type);
        assert_json(json_object_get(flag, "default"), cases[i].fallback);
        assert_json(json_object_get(flag, "safe"), cases[i].safe);
        json_decref(flags);
    }
}

#define ONE(members) "{\"flags\": {\"f\": {\"variants\": {\"on\": true, \"off\": false}" members "}}}"

/* Goal: whatever would not mean what its writer thinks is refused with the flag, the place and what to do.
 * Method: one mistake at a time, then several flags with one each. */
static void mistakes_are_named(void **state)
{
    static const struct {
        const char *file, *error;
    } cases[] = {
        {"{}", "flags: an object with flags by their keys is missing"},
        {"{\"flag\": {}}", "flag: unknown member; a file has flags, $evaluators and metadata"},
        {"{\"flags\": {\"f\": {}}}",
         "flags.f: variants: an object with one or more values by name is missing"},
        {"{\"flags\": {\"f\": {\"variants\": {\"a\": 1, \"b\": \"x\"}}}}",
         "flags.f: variants.b: it is a text, and others are a whole number"},
        {"{\"flags\": {\"f\": {\"variants\": {\"a\": [1]}}}}",
         "flags.f: variants.a: a variant has a name, and is true or false, a text, a number or an object"},
        {"{\"flags\": {\"a=b\": {}}}", "flags.a=b: a key begins with a letter or digit, and has up to 128 "
                                       "letters, digits, spaces and . _ - : /"},
        {"{\"flags\": [{\"variants\": {\"a\": 1}}]}", "flags.: a key begins with a letter or digit, and has "
                                                      "up to 128 letters, digits, spaces and . _ - : /"},
        {ONE(", \"defaultVariant\": \"of\""), "flags.f: defaultVariant: there is no variant \"of\""},
        {ONE(", \"defaultvariant\": \"on\""),
         "flags.f: defaultvariant: unknown member; a flag has state, "
         "variants, defaultVariant, targeting, metadata, safe, "
         "needs, staged_only, on_lease_loss, description, owner and tags"},
        {ONE(", \"on_lease_loss\": \"off\""), "flags.f: on_lease_loss: it is hold or safe"},
        {ONE(", \"state\": \"off\""), "flags.f: state: it is ENABLED or DISABLED"},
        {ONE(", \"safe\": \"of\""), "flags.f: safe: it is neither a variant's name nor true or false"},
        {ONE(", \"metadata\": {\"a\": null}"),
         "flags.f: metadata.a: it is true or false, a text or a number"},
        {ONE(", \"metadata\": {\"killSwitch\": \"no\"}"),
         "flags.f: metadata.killSwitch: answers use this name themselves; take another one"},
        {ONE(", \"tags\": \"a\""), "flags.f: tags: it is no list of texts"},
        {ONE(", \"targeting\": {\"if\": [{\"var\": \"a\"}, \"onn\"]}"),
         "flags.f: targeting: it ends with \"onn\", and there is no such variant"},
        {ONE(", \"targeting\": {\"iff\": []}"), "flags.f: targeting: unknown operator \"iff\""},
        {ONE(", \"targeting\": \"on\""), "flags.f: targeting: it is no object"},
        {ONE(", \"targeting\": {\"$ref\": \"r\"}"),
         "flags.f: targeting: $ref: there is no rule \"r\" in $evaluators"},
        {"{\"$evaluators\": {\"a\": {\"!\": {\"$ref\": \"b\"}}, \"b\": {\"!\": {\"$ref\": \"a\"}}}, "
         "\"flags\": {\"f\": "
         "{\"variants\": {\"on\": true}, \"targeting\": {\"$ref\": \"a\"}}}}",
         "flags.f: targeting: $ref: rule \"a\" names itself"},
        {"{\"flags\": {\"a\": {\"variants\": 1}, \"b\": {\"variants\": {\"x\": 1}, \"state\": 1}}}",
         "flags.a: variants: an object with one or more values by name is missing; flags.b: state: it is "
         "ENABLED or DISABLED"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct error error = {0};
        json_t *file = parse(cases[i].file), *flags = NULL;
        assert_int_equal(definitions_read(file, &flags, &error), ERROR_INVALID);
        assert_string_equal(error.message, cases[i].error);
        json_decref(file);
    }
}

/* Goal: rules that name each other many times over don't grow without end.
 * Method: each of 15 rules names the next one four times; then a chain that is too long. */
static void shared_rules_have_bounds(void **state)
{
    struct bytes text;
    (void)state;
    for (int wide = 0; wide < 2; wide++) {
        struct error error = {0};
        json_t *flags = NULL;
        bytes_init(&text, 0);
        bytes_append_text(&text, "{\"$evaluators\": {\"r0\": {\"var\": \"a\"}");
        for (int i = 1; i <= 20 - 5 * wide; i++)
            bytes_printf(
                &text,
                wide ? ", \"r%d\": {\"or\": [{\"$ref\": \"r%d\"}, {\"$ref\": \"r%d\"}, {\"$ref\": \"r%d\"}]}"
                     : ", \"r%d\": {\"!\": {\"$ref\": \"r%d\"}}",
                i, i - 1, i - 1, i - 1);
        bytes_printf(
            &text,
            "}, \"flags\": {\"f\": {\"variants\": {\"on\": true}, \"targeting\": {\"$ref\": \"r%d\"}}}}",
            20 - 5 * wide);
        char *whole = (char *)bytes_take(&text, &(size_t){0});
        json_t *file = parse(whole);
        free(whole);
        assert_int_equal(definitions_read(file, &flags, &error), ERROR_INVALID);
        assert_non_null(
            strstr(error.message, wide ? "more than 20000 parts" : "more than 16 rules stand in each other"));
        json_decref(file);
        bytes_done(&text);
    }
}

/* Goal: a long text that a rule names many times is refused, as many parts are.
 * Method: 30 KB, forty times. */
static void long_texts_count_each_time(void **state)
{
    struct error error = {0};
    struct bytes text;
    json_t *flags = NULL;
    (void)state;
    bytes_init(&text, 0);
    bytes_append_text(&text, "{\"$evaluators\": {\"t\": \"");
    memset(bytes_extend(&text, 30000), 'x', 30000);
    bytes_append_text(
        &text, "\"}, \"flags\": {\"f\": {\"variants\": {\"on\": true}, \"targeting\": {\"cat\": [\"\"");
    for (int i = 0; i < 40; i++)
        bytes_append_text(&text, ", {\"$ref\": \"t\"}");
    bytes_append(&text, "]}}}}", sizeof "]}}}}");
    json_t *file = parse((const char *)text.data);
    assert_int_equal(definitions_read(file, &flags, &error), ERROR_INVALID);
    assert_non_null(strstr(error.message, "1048576 bytes of texts"));
    json_decref(file);
    bytes_done(&text);
}

/* Goal: what was imported comes out again as it was, and may be imported again.
 * Method: flags with shared rules, those of two files under one name, one without variants, a=built-in one. */
static void export_is_what_was_imported(void **state)
{
    static const char first[] =
        "{\"$evaluators\":{\"staff\":{\"in\":[\"@a.com\",{\"var\":\"email\"}]}},\"flags\":{\"one\":{"
        "\"defaultVariant\":\"off\",\"state\":\"ENABLED\",\"targeting\":{\"if\":[{\"$ref\":\"staff\"},"
        "\"on\"]},\"variants\":{\"off\":false,\"on\":true}}}}";
    static const char second[] =
        "{\"$evaluators\":{\"staff\":{\"var\":\"staff\"}},\"metadata\":{\"team\":\"b\"},\"flags\":{"
        "\"two\":{\"variants\":{\"on\":true},\"targeting\":{\"if\":[{\"$ref\":\"staff\"},\"on\"]}}}}";
    (void)state;
    json_t *all = read_file(first), *more = read_file(second);
    json_array_extend(all, more);
    json_t *file = definitions_file(all);
    json_object_del(file, "$schema");
    json_t *one = parse(first);
    assert_true(json_equal(json_object_get(json_object_get(file, "flags"), "one"),
                           json_object_get(json_object_get(one, "flags"), "one")));
    assert_json(
        json_object_get(file, "$evaluators"),
        "{\"staff\":{\"in\":[\"@a.com\",{\"var\":\"email\"}]},\"staff-aed98c4e2518\":{\"var\":\"staff\"}}");
    assert_json(json_object_get(json_object_get(file, "flags"), "two"),
                "{\"metadata\":{\"team\":\"b\"},\"state\":\"ENABLED\",\"targeting\":{\"if\":[{\"$ref\":"
                "\"staff-aed98c4e2518\"},\"on\"]},"
                "\"variants\":{\"on\":true}}");
    json_decref(file);
    json_decref(one);
    json_decref(all);
    json_decref(more);
    json_t *plain = parse("[{\"key\": \"s\", \"default\": 1, \"safe\": 0, \"description\": \"d\"}, {\"key\": "
                          "\"b\", \"built_in\": true}]");
    file = definitions_file(plain);
    assert_json(json_object_get(file, "flags"),
                "{\"s\":{\"defaultVariant\":\"default\",\"description\":\"d\",\"safe\":\"safe\","
                "\"state\":\"ENABLED\",\"variants\":{\"default\":1,\"safe\":0}}}");
    json_decref(file);
    json_decref(plain);
}

/* Goal: a rule that gives way to another one of its name stays shared: else one import could make a file many times as long.
 * Method: of two flags of one file one names a second rule, too; a third flag has a rule of that name from elsewhere. */
static void rule_that_gives_way_stays_shared(void **state)
{
    (void)state;
    json_t *all =
        read_file("{\"$evaluators\":{\"land\":{\"var\":\"a\"}},\"flags\":{\"a\":{\"variants\":{\"on\":true},"
                  "\"targeting\":{\"if\":[{\"$ref\":\"land\"},\"on\"]}}}}");
    json_t *more =
        read_file("{\"$evaluators\":{\"land\":{\"var\":\"b\"},\"age\":{\"var\":\"c\"}},\"flags\":{"
                  "\"b\":{\"variants\":{\"on\":true},\"targeting\":{\"if\":[{\"$ref\":\"land\"},\"on\"]}},"
                  "\"c\":{\"variants\":{\"on\":true},\"targeting\":{\"if\":[{\"and\":[{\"$ref\":\"land\"},"
                  "{\"$ref\":\"age\"}]},\"on\"]}}}}");
    json_array_extend(all, more);
    json_t *file = definitions_file(all);
    assert_int_equal(json_object_size(json_object_get(file, "$evaluators")), 3);
    json_decref(file);
    json_decref(all);
    json_decref(more);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(types_and_values_come_from_variants),
        cmocka_unit_test(mistakes_are_named),
        cmocka_unit_test(shared_rules_have_bounds),
        cmocka_unit_test(long_texts_count_each_time),
        cmocka_unit_test(rule_that_gives_way_stays_shared),
        cmocka_unit_test(export_is_what_was_imported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
