/* Targeting rules: what each operator answers, what is refused before it is evaluated, and the bounds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "base/check.h"
#include "base/evaluation/logic.h"
#include "base/schema/schema.h"
#include "support/parse.h"

#define ARENA_BYTES (4u * 1024u * 1024u)

static struct logic *compile(const char *rule)
{
    struct error error = {0};
    struct logic *logic = NULL;
    json_t *json = parse(rule);
    if (logic_compile(json, &logic, &error) != ERROR_OK)
        fail_msg("%s: %s", rule, error.message);
    json_decref(json);
    return logic;
}

/* "null", or the result; with `problem`, whether there was one. */
static void assert_evaluates(const char *rule, const char *context, const char *expected, bool problem)
{
    struct logic *logic = compile(rule);
    json_t *json = parse(context);
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    const struct logic_subject subject = {.context = json, .flag_key = "f1", .wall_s = 1767225600};
    const struct logic_outcome outcome = logic_evaluate(logic, &subject, &arena);
    const char *result = outcome.result != NULL ? outcome.result : "null";
    if (strcmp(result, expected) != 0 || (outcome.problem != NULL) != problem)
        fail_msg("%s with %s: %s, not %s; problem: %s", rule, context, result, expected,
                 outcome.problem != NULL ? outcome.problem : "none");
    arena_done(&arena);
    json_decref(json);
    logic_free(logic);
}

/* Goal: every operator answers as the format says, with JavaScript's idea of equal, true and smaller.
 * Method: rules with their context and result. */
static void operators_answer_as_the_format_says(void **state)
{
    static const struct {
        const char *rule, *context, *expected;
    } cases[] = {
        {"{\"var\": \"user.name\"}", "{\"user\": {\"name\": \"ann\"}}", "ann"},
        {"{\"var\": [\"user.age\", \"none\"]}", "{\"user\": {\"name\": \"ann\"}}", "none"},
        {"{\"var\": \"list.1\"}", "{\"list\": [\"a\", \"b\"]}", "b"},
        {"{\"var\": \"list.2\"}", "{\"list\": [\"a\", \"b\"]}", "null"},
        {"{\"var\": \"$flagd.flagKey\"}", "{}", "f1"},
        {"{\"var\": \"$flagd.timestamp\"}", "{}", "1767225600"},
        {"{\"if\": [{\"var\": \"a\"}, \"yes\", \"no\"]}", "{\"a\": \"0\"}", "yes"},
        {"{\"if\": [{\"var\": \"a\"}, \"yes\", \"no\"]}", "{\"a\": []}", "no"},
        {"{\"if\": [false, \"a\", true, \"b\", \"c\"]}", "{}", "b"},
        {"{\"if\": [false, \"a\"]}", "{}", "null"},
        {"{\"==\": [{\"var\": \"a\"}, 1]}", "{\"a\": \"1\"}", "true"},
        {"{\"===\": [{\"var\": \"a\"}, 1]}", "{\"a\": \"1\"}", "false"},
        {"{\"==\": [{\"var\": \"a\"}, false]}", "{}", "false"},
        {"{\"!=\": [{\"var\": \"a\"}, null]}", "{}", "false"},
        {"{\"!==\": [1, 2]}", "{}", "true"},
        {"{\"<\": [1, {\"var\": \"a\"}, 3]}", "{\"a\": 2}", "true"},
        {"{\"<\": [1, {\"var\": \"a\"}, 3]}", "{\"a\": 3}", "false"},
        {"{\"<=\": [\"10\", \"9\"]}", "{}", "true"},
        {"{\"<=\": [\"10\", 9]}", "{}", "false"},
        {"{\">\": [{\"var\": \"a\"}, 1]}", "{\"a\": \"text\"}", "false"},
        {"{\">=\": [2, 2]}", "{}", "true"},
        {"{\"and\": [true, \"\", \"x\"]}", "{}", ""},
        {"{\"or\": [0, \"x\", \"y\"]}", "{}", "x"},
        {"{\"!\": [[]]}", "{}", "true"},
        {"{\"!\": true}", "{}", "false"},
        {"{\"!!\": \"0\"}", "{}", "true"},
        {"{\"in\": [\"@faas.com\", {\"var\": \"email\"}]}", "{\"email\": \"a@faas.com\"}", "true"},
        {"{\"in\": [{\"var\": \"site\"}, [\"lab\", \"fra\"]]}", "{\"site\": \"fra\"}", "true"},
        {"{\"in\": [{\"var\": \"site\"}, [\"lab\", \"fra\"]]}", "{}", "false"},
        {"{\"in\": [{\"var\": \"a\"}, \"abc\"]}", "{}", "false"},
        {"{\"cat\": [\"a\", 1, 1.5, true, null, [1, 2]]}", "{}", "a11.5true1,2"},
        {"{\"starts_with\": [{\"var\": \"id\"}, \"abc\"]}", "{\"id\": \"abcd\"}", "true"},
        {"{\"ends_with\": [{\"var\": \"id\"}, \"abc\"]}", "{\"id\": \"abcd\"}", "false"},
        {"{\"substr\": [\"jsonl\\u00f6gic\", 4]}", "{}", "l\xc3\xb6gic"},
        {"{\"substr\": [\"jsonl\\u00f6gic\", -4, 2]}", "{}", "\xc3\xb6g"},
        {"{\"substr\": [\"jsonlogic\", 4, -3]}", "{}", "lo"},
        {"{\"+\": [1, \"2\", 3]}", "{}", "6"},
        {"{\"-\": [2]}", "{}", "-2"},
        {"{\"-\": [5, 2]}", "{}", "3"},
        {"{\"*\": [2, 3, 4]}", "{}", "24"},
        {"{\"/\": [1, 4]}", "{}", "0.25"},
        {"{\"/\": [1, 0]}", "{}", "null"},
        {"{\"%\": [7, 4]}", "{}", "3"},
        {"{\"min\": [3, 1, 2]}", "{}", "1"},
        {"{\"max\": [3, 1, 2]}", "{}", "3"},
        {"{\"cat\": [{\"map\": [{\"var\": \"l\"}, {\"*\": [{\"var\": \"\"}, 2]}]}]}", "{\"l\": [1, 2]}",
         "2,4"},
        {"{\"cat\": [{\"filter\": [{\"var\": \"l\"}, {\">\": [{\"var\": \"n\"}, 1]}]}]}",
         "{\"l\": [{\"n\": 1}]}", ""},
        {"{\"reduce\": [{\"var\": \"l\"}, {\"+\": [{\"var\": \"current\"}, {\"var\": \"accumulator\"}]}, 0]}",
         "{\"l\": [1, 2, 3]}", "6"},
        {"{\"all\": [{\"var\": \"l\"}, {\">\": [{\"var\": \"\"}, 0]}]}", "{\"l\": []}", "false"},
        {"{\"all\": [[1, 2], {\">\": [{\"var\": \"\"}, 0]}]}", "{}", "true"},
        {"{\"some\": [[0, 2], {\">\": [{\"var\": \"\"}, 1]}]}", "{}", "true"},
        {"{\"none\": [[0, 2], {\">\": [{\"var\": \"\"}, 2]}]}", "{}", "true"},
        {"{\"cat\": {\"merge\": [1, [2, 3], [[4]]]}}", "{}", "1,2,3,[...]"},
        {"{\"cat\": {\"missing\": [\"a\", \"b\"]}}", "{\"a\": 1}", "b"},
        {"{\"cat\": {\"missing_some\": [1, [\"a\", \"b\"]]}}", "{\"a\": 1}", ""},
        {"{\"cat\": {\"missing_some\": [2, [\"a\", \"b\"]]}}", "{\"a\": 1}", "b"},
        {"null", "{}", "null"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_evaluates(cases[i].rule, cases[i].context, cases[i].expected, false);
}

/* Goal: versions compare as semver.org has it; what is none makes the answer null, with the reason.
 * Method: neighbours in the order that semver.org gives, both ways; odd texts. */
static void versions_are_in_their_order(void **state)
{
    static const char *const order[] = {"1.0.0-alpha",
                                        "1.0.0-alpha.1",
                                        "1.0.0-alpha.beta",
                                        "1.0.0-beta",
                                        "1.0.0-beta.2",
                                        "1.0.0-beta.11",
                                        "1.0.0-rc.1",
                                        "1.0.0",
                                        "1.0.1",
                                        "1.2",
                                        "2",
                                        "v10.0.0+build.7"};
    static const char *const none[] = {
        "",       "x",        "1.",    "1.2.3.4",    "01.2.3",
        "1.2.3-", "1.2.3-01", "1.2-a", "1.0.0-a..b", "99999999999999999999.0.0",
        "1.0.0 "};
    char rule[256];
    (void)state;
    for (size_t i = 0; i + 1 < sizeof order / sizeof order[0]; i++) {
        snprintf(rule, sizeof rule, "{\"sem_ver\": [\"%s\", \"<\", \"%s\"]}", order[i], order[i + 1]);
        assert_evaluates(rule, "{}", "true", false);
        snprintf(rule, sizeof rule, "{\"sem_ver\": [\"%s\", \"<=\", \"%s\"]}", order[i + 1], order[i]);
        assert_evaluates(rule, "{}", "false", false);
    }
    for (size_t i = 0; i < sizeof none / sizeof none[0]; i++) {
        snprintf(rule, sizeof rule, "{\"sem_ver\": [\"%s\", \"=\", \"1.0.0\"]}", none[i]);
        assert_evaluates(rule, "{}", "null", true);
    }
    assert_evaluates("{\"sem_ver\": [{\"var\": \"v\"}, \"~\", \"3.0.0\"]}", "{\"v\": \"3.0.9\"}", "true",
                     false);
    assert_evaluates("{\"sem_ver\": [{\"var\": \"v\"}, \"~\", \"3.0.0\"]}", "{\"v\": \"3.1.0\"}", "false",
                     false);
    assert_evaluates("{\"sem_ver\": [{\"var\": \"v\"}, \"^\", \"3.0.0\"]}", "{\"v\": \"3.1.0\"}", "true",
                     false);
    /* as in flagd, and unlike in needs, a range has no lower bound */
    assert_evaluates("{\"sem_ver\": [\"2.4.0\", \"^\", \"2.4.3\"]}", "{}", "true", false);
    assert_evaluates("{\"sem_ver\": [\"2.4.0\", \"~\", \"2.4.3\"]}", "{}", "true", false);
    assert_evaluates("{\"sem_ver\": [{\"var\": \"v\"}, \"!=\", \"1\"]}", "{\"v\": 1.2}", "true", false);
    assert_evaluates("{\"sem_ver\": [{\"var\": \"v\"}, {\"var\": \"o\"}, \"1\"]}",
                     "{\"v\": \"1\", \"o\": \"==\"}", "null", true);
}

static uint32_t share_of(const struct logic *logic, const char *result, uint32_t subjects)
{
    struct arena arena;
    uint32_t count = 0;
    arena_init(&arena, ARENA_BYTES);
    for (uint32_t i = 0; i < subjects; i++) {
        char key[32];
        snprintf(key, sizeof key, "user-%u", i);
        json_t *context = json_pack("{s:s}", "targetingKey", key);
        const struct logic_subject subject = {.context = context, .flag_key = "f1"};
        const struct logic_outcome outcome = logic_evaluate(logic, &subject, &arena);
        assert_non_null(outcome.result);
        count += strcmp(outcome.result, result) == 0 ? 1 : 0;
        arena_clear(&arena);
        json_decref(context);
    }
    arena_done(&arena);
    return count;
}

/* Goal: shares are as large as their weights say, a subject stays in its share when it grows, and each gets the share
 * that other clients of the format give it.
 * Method: 20,000 subjects; known ones of MurmurHash3, which tests of other implementations have, too. */
static void shares_are_as_large_as_their_weights(void **state)
{
    (void)state;
    struct logic *tenth = compile("{\"fractional\": [[\"on\", 10], [\"off\", 90]]}");
    struct logic *fifth = compile("{\"fractional\": [[\"on\", 20], [\"off\", 80]]}");
    const uint32_t ten = share_of(tenth, "on", 20000), twenty = share_of(fifth, "on", 20000);
    assert_in_range(ten, 1800, 2200);
    assert_in_range(twenty, 3700, 4300);
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    for (uint32_t i = 0; i < 2000; i++) {
        json_t *context = json_pack("{s:o}", "targetingKey", json_sprintf("user-%u", i));
        const struct logic_subject subject = {.context = context, .flag_key = "f1"};
        if (strcmp(logic_evaluate(tenth, &subject, &arena).result, "on") == 0)
            assert_string_equal(logic_evaluate(fifth, &subject, &arena).result, "on");
        arena_clear(&arena);
        json_decref(context);
    }
    arena_done(&arena);
    logic_free(tenth);
    logic_free(fifth);
    /* murmur3_32("") is 0, of "hello" 0x248bfa47, of "hello, world" 0x149bbb7f: places within 2^31 - 1 shares */
    assert_evaluates("{\"fractional\": [\"hello\", [\"a\", 306576675], [\"b\", 1], [\"c\", 1840906971]]}",
                     "{}", "b", false);
    assert_evaluates(
        "{\"fractional\": [\"hello, world\", [\"a\", 172875199], [\"b\", 1], [\"c\", 1974608447]]}", "{}",
        "b", false);
    assert_evaluates("{\"fractional\": [\"\", [\"a\", 1], [\"b\", 2147483646]]}", "{}", "a", false);
}

/* Goal: without a subject, with odd weights and with none there is no share, and it is said why.
 * Method: contexts and weights of all kinds. */
static void odd_shares_answer_null(void **state)
{
    (void)state;
    assert_evaluates("{\"fractional\": [[\"on\"], [\"off\"]]}", "{}", "null", true);
    assert_evaluates("{\"fractional\": [[\"on\"], [\"off\"]]}", "{\"targetingKey\": \"\"}", "null", true);
    assert_evaluates("{\"fractional\": [{\"var\": \"id\"}, [\"on\"]]}",
                     "{\"id\": 7, \"targetingKey\": \"a\"}", "null", true);
    assert_evaluates("{\"fractional\": [{\"var\": \"id\"}, [\"on\"]]}", "{\"targetingKey\": \"a\"}", "on",
                     false);
    assert_evaluates("{\"fractional\": [\"a\", [\"on\", 0], [\"off\", 0]]}", "{}", "null", false);
    assert_evaluates("{\"fractional\": [\"a\", [\"on\", {\"var\": \"w\"}], [\"off\", 1]]}", "{\"w\": -5}",
                     "off", false);
    assert_evaluates("{\"fractional\": [\"a\", [\"on\", {\"var\": \"w\"}]]}", "{\"w\": 1.5}", "null", true);
    assert_evaluates("{\"fractional\": [\"a\", [\"on\", 2147483647], [\"off\", 2147483647]]}", "{}", "null",
                     true);
}

/* Goal: what can't mean anything is refused when it is defined, and the error says where.
 * Method: one mistake at a time. */
static void mistakes_are_refused_with_their_place(void **state)
{
    static const struct {
        const char *rule, *error;
    } cases[] = {
        {"{\"equals\": [1, 1]}", "unknown operator \"equals\""},
        {"{\"if\": [{\"==\": [{\"vra\": \"a\"}, 1]}, \"on\"]}", "if[0].==[0]: unknown operator \"vra\""},
        {"{}", "a rule is an object with one operator, such as {\"var\": \"email\"}; this has 0"},
        {"{\"if\": [{\"var\": \"a\", \"==\": 1}]}",
         "if[0]: a rule is an object with one operator, such as {\"var\": \"email\"}; this has 2"},
        {"{\"==\": [1]}", "==: it takes 2 arguments, not 1"},
        {"{\"<\": [1]}", "<: it takes at least 2 arguments, not 1"},
        {"{\"<\": [1, 2, 3, 4]}", "<: it takes at most 3 arguments, not 4"},
        {"{\"if\": []}", "if: it takes at least 1 argument, not 0"},
        {"{\"sem_ver\": [\"1\", \"==\", \"1\"]}",
         "sem_ver: it compares with =, !=, <, <=, >, >=, ^ and ~ only"},
        {"{\"fractional\": [{\"var\": \"a\"}, \"on\", 50]}",
         "fractional: each share is a list such as [\"on\", 10]: a result and its weight"},
        {"{\"fractional\": [[\"on\", 1, 2]]}",
         "fractional: each share is a list such as [\"on\", 10]: a result and its weight"},
        {"{\"fractional\": [[\"on\", -1]]}", "fractional: a weight is a whole number within 0 .. 2147483647"},
        {"{\"fractional\": [[{\"var\": \"a\"}, 0.5]]}",
         "fractional: a weight is a whole number within 0 .. 2147483647"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct error error = {0};
        struct logic *logic = NULL;
        json_t *json = parse(cases[i].rule);
        assert_int_equal(logic_compile(json, &logic, &error), ERROR_INVALID);
        assert_string_equal(error.message, cases[i].error);
        json_decref(json);
    }
}

/* Goal: no context makes a rule take long or fill the memory.
 * Method: lists in lists in lists; a text that doubles at each step. */
static void evaluation_has_bounds(void **state)
{
    (void)state;
    char context[4096] = "{\"l\": [0";
    for (int i = 1; i < 200; i++)
        snprintf(context + strlen(context), sizeof context - strlen(context), ",%d", i);
    snprintf(context + strlen(context), sizeof context - strlen(context), "]}");
    assert_evaluates("{\"all\": [{\"var\": \"l\"}, {\"==\": [1, 1]}]}", context, "true", false);
    json_t *json = parse(context);
    char *text = json_dumps(json_object_get(json, "l"), JSON_COMPACT);
    json_decref(json);
    char rule[8192];
    snprintf(rule, sizeof rule, "{\"all\": [%s, {\"all\": [%s, {\"all\": [%s, {\"==\": [1, 1]}]}]}]}", text,
             text, text);
    assert_evaluates(rule, "{}", "null", true);
    snprintf(
        rule, sizeof rule,
        "{\"reduce\": [%s, {\"cat\": [{\"var\": \"accumulator\"}, {\"var\": \"accumulator\"}]}, \"ab\"]}",
        text);
    assert_evaluates(rule, "{}", "null", true);
    free(text);
}

static bool gather(void *context, const char *result)
{
    bytes_printf(context, "%s ", result);
    return strcmp(result, "stop") != 0;
}

/* Goal: constants that a rule may end with are known before it is evaluated, and conditions are none of them.
 * Method: nested choices and shares. */
static void constant_results_are_known(void **state)
{
    struct bytes found;
    (void)state;
    bytes_init(&found, 0);
    struct logic *logic =
        compile("{\"if\": [{\"==\": [{\"var\": \"a\"}, \"x\"]}, \"one\", {\"var\": \"b\"}, {\"fractional\": "
                "[[\"two\", 1], [{\"if\": [true, \"three\", null]}, {\"var\": \"w\"}]]}, true]}");
    assert_true(logic_results(logic, gather, &found));
    assert_true(span_equal(bytes_span(&found), span_text("one two three true ")));
    logic_free(logic);
    logic = compile("{\"if\": [true, \"stop\", \"after\"]}");
    assert_false(logic_results(logic, gather, &found));
    logic_free(logic);
    bytes_done(&found);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(operators_answer_as_the_format_says),
        cmocka_unit_test(versions_are_in_their_order),
        cmocka_unit_test(shares_are_as_large_as_their_weights),
        cmocka_unit_test(odd_shares_answer_null),
        cmocka_unit_test(mistakes_are_refused_with_their_place),
        cmocka_unit_test(evaluation_has_bounds),
        cmocka_unit_test(constant_results_are_known),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
