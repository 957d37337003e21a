/* Goal: a selector means what it means to Prometheus, or is refused with the place of the problem.
 * Method: tables of selectors, and of label values that they accept and reject. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "base/archive/artifact.h"
#include "base/archive/selector.h"

static void matchers_accept_what_prometheus_accepts(void **state)
{
    static const struct {
        const char *selector, *accepted, *rejected;
    } rows[] = {
        {"m{a=\"500\"}", "500", "5000"},
        {" a:b { a != '' , } ", "x", ""},
        {"m{a=\"\\\"\\\\\\n\"}", "\"\\\n", "\"\\n"},
        {"m{a=`\\n`}", "\\n", "\n"},
        {"m{a=~\"5..\"}", "503", "1503"},
        {"m{a!~\"2..|3..\"}", "2000", "301"},
        {"m{a=~\"^5\\\\d{2}$|^429$\"}", "429", "5dd"},
        {"m{a=~`(?:get|put)+?/[^\\d/]*`}", "getput/a\\", "get/1"},
        {"m{a=~`[\\]\\-^a-c\\w-]`}", "]", "\\"},
        {"m{a=~`[+-\\-]`}", ",", "."},
        {"m{a=~`\\<a\\.\\}`}", "<a.}", "a.}"},
        {"m{a=~`k.ln`}", "köln", "koeln"},
        {"m{a=~`[äö]ü{2}`}", "öüü", "öü"},
        {"m{a=~`\\W\\S`}", "ö\v", "o\v"},
        {"m{a=~`a.*`}", "a\nb", "b\na"},
        {"m{a=~`a`}", "a", "a\n"},
        {"m{a=~`|a`}", "", "b"},
        {"m{a=~``}", "", "a"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct selector selector;
        struct error error = {0};
        if (selector_init(&selector, rows[i].selector, &error) != ERROR_OK)
            fail_msg("%s: %s", rows[i].selector, error.message);
        const bool right = selector.matcher_count == 1 &&
                           matcher_accepts(selector.matchers, rows[i].accepted) &&
                           !matcher_accepts(selector.matchers, rows[i].rejected);
        selector_done(&selector);
        if (!right)
            fail_msg("%s is misread", rows[i].selector);
    }
}

static void other_syntax_is_refused(void **state)
{
    static const char *const rows[][2] = {
        {"", "a metric name at the end"},
        {"{a=\"b\"}", "a metric name"},
        {"sum(m)", "at `(m)`"},
        {"m[5m]", "at `[5m]`"},
        {"m{} or n", "at `or n`"},
        {"m{a=500}", "a value in quotes"},
        {"m{a==\"5\"}", "a value in quotes"},
        {"m{a=“5”}", "a value in quotes"},
        {"m{a>\"5\"}", "=, !=, =~ or !~"},
        {"m{a=\"5\" b=\"6\"}", "a comma or }"},
        {"m{a=\"5\"", "a comma or } at the end"},
        {"m{a=\"5}", "a closing quote"},
        {"m{a=\"\\", "a doubled backslash"},
        {"m{a=~\"5\\d\"}", "a doubled backslash"},
        {"m{,}", "a label name"},
        {"m{__name__=\"n\"}", "__name__"},
        {"m{a=~`(?i)get`}", "at `(?i)get`"},
        {"m{a=~`a\\b`}", "at `\\b`"},
        {"m{a=~`(a)\\1`}", "at `\\1`"},
        {"m{a=~`[[:alpha:]]`}", "at `[[:alpha:]]`"},
        {"m{a=~`[\\D]`}", "at `[\\D]`"},
        {"m{a=~`[b-a]`}", "at `[b-a]`"},
        {"m{a=~`[a-ö]`}", "at `[a-ö]`"},
        {"m{a=~`[a`}", "at `[a`"},
        {"m{a=~`*a`}", "at `*a`"},
        {"m{a=~`a*+`}", "at `+`"},
        {"m{a=~`a{,2}`}", "at `{,2}`"},
        {"m{a=~`a{02}`}", "at `{02}`"},
        {"m{a=~`a{65}`}", "at `{65}`"},
        {"m{a=~`(a){2}`}", "at `{2}`"},
        {"m{a=~`a^b`}", "at `^b`"},
        {"m{a=~`a)|(b`}", "at `)|(b`"},
        {"m{a=~`(((((a)))))`}", "at `(a)))))`"},
        {"m{a=~`.*`,b=~`(a`}", "lacks a `)`"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct selector selector;
        struct error error = {0};
        if (selector_init(&selector, rows[i][0], &error) != ERROR_INVALID ||
            !strstr(error.message, rows[i][1]))
            fail_msg("%s: %s", rows[i][0], error.message);
    }
}

/* Earlier releases packed any text as a counter, and agents have such artifacts installed. */
static void artifact_with_a_bad_selector_loads_but_is_not_packed(void **state)
{
    static const char *const rows[][2] = {
        {"errors: 'e{code=500}', requests: r", "worker.metrics.errors: expected a value in quotes at `500}`"},
        {"errors: e, requests: sum(r)", "worker.metrics.requests: expected"},
        {"errors: e, requests: r, duration: 'd{le=\"1\"}', slow_after: 1s",
         "worker.metrics.duration: remove the label le"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char text[256];
        struct arena arena;
        struct artifact artifact;
        struct error error = {0};
        snprintf(text, sizeof text, "name: a\nversion: '1'\nworker: {command: [x], metrics: {url: u, %s}}\n",
                 rows[i][0]);
        arena_init(&arena, ARTIFACT_MEMORY);
        assert_int_equal(artifact_parse(span_text(text), &arena, &artifact, &error), ERROR_OK);
        assert_int_equal(artifact_check_new(&artifact, &error), ERROR_INVALID);
        assert_non_null(strstr(error.message, rows[i][1]));
        arena_done(&arena);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(matchers_accept_what_prometheus_accepts), cmocka_unit_test(other_syntax_is_refused),
        cmocka_unit_test(artifact_with_a_bad_selector_loads_but_is_not_packed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
