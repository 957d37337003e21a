/* Odd values are taken as nearly as possible; what is no JSON stays refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/schema/json_lenient.h"

static void odd_values_are_taken_and_others_untouched(void **state)
{
    static const struct {
        const char *given, *taken;
    } rows[] = {
        {"[9223372036854775808, 9223372036854775807, \"9223372036854775808\"]",
         "[9223372036854775808.0, 9223372036854775807, \"9223372036854775808\"]"},
        {"[-1e999, 1e-5]", "[-1.7976931348623157e308, 1e-5]"},
        {"[\"\\ud83d\", \"\\ude80\\ud83d\\ude80\", \"a\\u0000b\", \"\\\\u0000\\\"\"]",
         "[\"\\ufffd\", \"\\ufffd\\ud83d\\ude80\", \"a\\ufffdb\", \"\\\\u0000\\\"\"]"},
        {"{\"\\u0000\": \"\xc3\xa4\xf0\x9f\"}", "{\"\\ufffd\": \"\\u00e4\\ufffd\\ufffd\"}"},
        {"", NULL},
        {"[-]", NULL},
        {"\"\\ud83", NULL},
        {"\"\\", NULL},
        {"[1e999e]", NULL},
        {"{\"a\": 1, \"a\": 2}", NULL},
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct error error = {0};
        json_t *json = NULL, *wanted = rows[i].taken != NULL ? json_loads(rows[i].taken, 0, NULL) : NULL;
        const enum error_code code = json_parse_leniently(span_text(rows[i].given), &json, &error);
        if (rows[i].taken != NULL ? !json_equal(json, wanted) : code != ERROR_INVALID)
            fail_msg("row %zu: %s", i, error.message);
        json_decref(json);
        json_decref(wanted);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(odd_values_are_taken_and_others_untouched)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
