/* The file of flags that hosts have: what holds for everybody, and what an agent changes in it by itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "base/evaluation/flag_file.h"
#include "base/evaluation/ofrep.h"
#include "base/evaluation/snapshot.h"
#include "base/schema/schema.h"
#include "support/parse.h"

/* What a program gets for `f`, as it stands in the answer. */
static void assert_answer(const json_t *file, const char *expected)
{
    struct flag_snapshot *flags = flag_file_compile(file);
    const struct ofrep_question question = {.key = "f", .wall_s = 1767225600, .metadata = ""};
    struct bytes out;
    bytes_init(&out, 0);
    assert_int_equal(ofrep_answer(flags, &question, &out), 200);
    bytes_append(&out, "", 1);
    assert_string_equal((const char *)out.data, expected);
    bytes_done(&out);
    flag_snapshot_release(flags);
}

#define VARIANTS "\"variants\": {\"on\": true, \"off\": false}, \"defaultVariant\": \"on\", \"safe\": \"off\""

static void what_is_fixed_holds_for_everybody(void **state)
{
    json_t *file =
        parse("{\"flags\": {\"f\": {" VARIANTS ", \"metadata\": {\"team\": \"web\"}, \"targeting\": "
              "{\"if\": [true, \"on\"]}}}}");
    json_t *flag = json_object_get(json_object_get(file, "flags"), "f"), *other = json_string("other");
    (void)state;
    assert_answer(file, "{\"key\":\"f\",\"reason\":\"TARGETING_MATCH\",\"value\":true,\"variant\":\"on\","
                        "\"metadata\":{\"team\":\"web\"}}");
    host_flag_fix(flag, json_false(), "set");
    assert_answer(file,
                  "{\"key\":\"f\",\"reason\":\"STATIC\",\"value\":false,\"variant\":\"off\",\"metadata\":"
                  "{\"team\":\"web\"}}");
    host_flag_fix(flag, other, "on"); /* a value without a variant, and the name is taken */
    assert_answer(file, "{\"key\":\"f\",\"reason\":\"STATIC\",\"value\":\"other\",\"variant\":\"on-2\","
                        "\"metadata\":{\"team\":\"web\"}}");
    host_flag_kill(flag, NULL, "checkout"); /* without a safe value, the one in the program's code holds */
    assert_answer(file,
                  "{\"key\":\"f\",\"reason\":\"DISABLED\",\"metadata\":{\"team\":\"web\",\"killSwitch\":"
                  "\"checkout\"}}");
    json_decref(other);
    json_decref(file);
}

/* Goal: a safe value isn't taken for the name of a variant.
 * Method: a text that is both. */
static void safe_value_gets_a_variant(void **state)
{
    json_t *flag =
        parse("{\"variants\": {\"a\": \"b\", \"b\": \"dangerous\"}, \"defaultVariant\": \"b\", \"safe\": "
              "\"b\"}");
    json_t *b = json_string("b"), *none = json_string("none");
    (void)state;
    host_flag_name_safe(flag, b);
    assert_string_equal(json_string_value(json_object_get(flag, "safe")), "a");
    host_flag_name_safe(flag, none);
    assert_string_equal(json_string_value(json_object_get(flag, "safe")), "safe");
    assert_true(json_equal(json_object_get(json_object_get(flag, "variants"), "safe"), none));
    host_flag_name_safe(flag, NULL);
    assert_true(json_is_null(json_object_get(flag, "safe")));
    json_decref(flag);
    json_decref(none);
    json_decref(b);
}

/* Goal: an evaluation that makes as much as it may has its answer.
 * Method: texts around the bound, which targeting doubles. */
static void largest_result_is_answered(void **state)
{
    json_t *file =
        parse("{\"flags\": {\"f\": {" VARIANTS ", \"targeting\": {\"cat\": [{\"var\": \"a\"}, {\"var\": "
              "\"a\"}]}}}}");
    struct flag_snapshot *flags = flag_file_compile(file);
    (void)state;
    for (size_t length = 524272; length <= 524296; length += 8) {
        struct bytes body, out;
        bytes_init(&body, 0);
        bytes_init(&out, 0);
        bytes_append_text(&body, "{\"context\": {\"a\": \"");
        memset(bytes_extend(&body, length), 'x', length);
        bytes_append_text(&body, "\"}}");
        const struct ofrep_question question = {.key = "f", .body = bytes_span(&body), .metadata = ""};
        assert_int_equal(ofrep_answer(flags, &question, &out), 200);
        bytes_append(&out, "", 1);
        assert_non_null(strstr((const char *)out.data, "\"problem\""));
        bytes_done(&out);
        bytes_done(&body);
    }
    flag_snapshot_release(flags);
    json_decref(file);
}

static void only_careful_flags_fall_back(void **state)
{
    static const struct {
        const char *file, *answer;
        bool changed;
    } cases[] = {
        {"{\"flags\": {\"f\": {" VARIANTS ", \"on_lease_loss\": \"safe\"}}}",
         "{\"key\":\"f\",\"reason\":\"STATIC\",\"value\":false,\"variant\":\"off\",\"metadata\":{"
         "\"leaseLost\":"
         "true}}",
         true},
        {"{\"flags\": {\"f\": {\"variants\": {\"a\": 1}, \"defaultVariant\": \"a\", \"safe\": null, "
         "\"on_lease_loss\": \"safe\"}}}",
         "{\"key\":\"f\",\"reason\":\"UNKNOWN\",\"metadata\":{\"leaseLost\":true}}", true},
        {"{\"flags\": {\"f\": {" VARIANTS ", \"on_lease_loss\": \"hold\"}}}",
         "{\"key\":\"f\",\"reason\":\"STATIC\",\"value\":true,\"variant\":\"on\",\"metadata\":{}}", false},
        {"{\"flags\": {\"f\": {" VARIANTS "}}}",
         "{\"key\":\"f\",\"reason\":\"STATIC\",\"value\":true,\"variant\":\"on\",\"metadata\":{}}", false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        json_t *file = parse(cases[i].file);
        assert_int_equal(flag_file_lose_lease(file), cases[i].changed);
        assert_int_equal(flag_file_lease_lost(file), cases[i].changed);
        assert_false(flag_file_lose_lease(file)); /* once */
        assert_answer(file, cases[i].answer);
        json_decref(file);
    }
}

static void what_may_be_old_turns_off_only(void **state)
{
    json_t *file = parse("{\"flags\": {\"f\": {" VARIANTS "}, \"g\": {" VARIANTS
                         ", \"metadata\": {\"killSwitch\": \"k\"}}}}");
    json_t *news =
        parse("{\"flags\": {\"f\": {\"variants\": {\"x\": 1}, \"defaultVariant\": \"x\"}, \"g\": {" VARIANTS
              "}, \"h\": {" VARIANTS "}}}");
    json_t *before = json_deep_copy(file), *none = json_integer(0);
    (void)state;
    assert_false(flag_file_kill_too(file, news));
    assert_true(json_equal(file, before));
    host_flag_kill(json_object_get(json_object_get(news, "flags"), "f"), none, "k2");
    assert_true(flag_file_kill_too(file, news));
    assert_false(flag_file_kill_too(file, news));
    assert_answer(file, "{\"key\":\"f\",\"reason\":\"STATIC\",\"value\":0,\"variant\":\"safe\",\"metadata\":"
                        "{\"killSwitch\":\"k2\"}}");
    json_decref(none);
    json_decref(before);
    json_decref(news);
    json_decref(file);
}

/* Whatever stands in the file, there is an answer, or there is no such flag. */
static void what_makes_no_sense_is_left_out(void **state)
{
    static const char *const files[] = {
        "{}", "{\"flags\": []}", "{\"flags\": {\"f\": 1, \"a b\": {}, \"g\": {\"variants\": 1}}}",
        "{\"flags\": {\"g\": {\"variants\": {\"a\": 1}, \"defaultVariant\": \"b\", \"metadata\": [1], "
        "\"targeting\": {\"none\": 1}, \"state\": 1}}}"};
    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        json_t *file = parse(files[i]);
        struct flag_snapshot *flags = flag_file_compile(file);
        const struct ofrep_question all = {.metadata = ""}, one = {.key = "f", .metadata = ""};
        struct bytes out;
        bytes_init(&out, 0);
        assert_int_equal(ofrep_answer(flags, &all, &out), 200);
        assert_int_equal(ofrep_answer(flags, &one, &out), 404);
        bytes_done(&out);
        flag_snapshot_release(flags);
        json_decref(file);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_fixed_holds_for_everybody),
        cmocka_unit_test(safe_value_gets_a_variant),
        cmocka_unit_test(largest_result_is_answered),
        cmocka_unit_test(only_careful_flags_fall_back),
        cmocka_unit_test(what_may_be_old_turns_off_only),
        cmocka_unit_test(what_makes_no_sense_is_left_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
