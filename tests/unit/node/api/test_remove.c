/* Taking back values, flags and kill switches over HTTP. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/support/http_fixture.h"

/* Goal: what a DELETE takes stands in its body or in the query, not in both; what is gone answers 404.
 * Method: a flag that is set and a switch that names it, from their making to their end; each answer in turn.
 */
static void what_is_deleted_is_gone(void **state)
{
    static const struct {
        const char *method, *path, *body;
        int status;
        const char *member, *value; /* of the answer */
    } rows[] = {
        {"PUT", "/v1/flags/RATE/definition", "{\"type\":\"integer\",\"default\":5}", 201, "version", "1"},
        {"PUT", "/v1/flags/RATE", "{\"value\":7,\"reason\":\"more\"}", 200, "value", "7"},
        {"PUT", "/v1/kill-switches/stop", "{\"flags\":[\"RATE\"]}", 201, "version", "1"},
        {"DELETE", "/v1/flags/RATE/value?reason=r&expected_version=1", NULL, 409, "code", "version_mismatch"},
        {"DELETE", "/v1/flags/RATE/value?reason=r&expected_version=0", NULL, 422, "code", "invalid_field"},
        {"DELETE", "/v1/flags/RATE/value?reason=r", "{\"reason\":\"r\"}", 422, "code", "invalid_field"},
        {"DELETE", "/v1/flags/RATE/value?expected_version=2", "{\"expected_version\":2}", 422, "code",
         "invalid_field"},
        {"DELETE", "/v1/flags/RATE/value?reason=r&expected_version=2", NULL, 200, "value", "5"},
        {"DELETE", "/v1/flags/RATE", NULL, 422, "code", "invalid_field"},
        {"DELETE", "/v1/flags/RATE", "{\"reason\":\"r\"}", 409, "switch", "stop"},
        {"DELETE", "/v1/kill-switches/stop?expected_version=1", NULL, 422, "code", "invalid_field"},
        {"DELETE", "/v1/kill-switches/stop?reason=r", NULL, 200, "name", "stop"},
        {"GET", "/v1/kill-switches/stop", NULL, 404, "code", "kill_switch_not_found"},
        {"DELETE", "/v1/flags/RATE?reason=r", NULL, 200, "version", "4"},
        {"GET", "/v1/flags/RATE", NULL, 404, "code", "flag_not_found"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct http_answer answer = fixture_send_as(*state, rows[i].method, rows[i].path,
                                                    "X-Autonomy-Operator: ann\r\n", rows[i].body);
        if (answer.status != rows[i].status)
            print_error("row %zu: %s\n", i, answer.body);
        assert_status(&answer, rows[i].status);
        assert_string_equal(json_text_at(answer.json, rows[i].member), rows[i].value);
        http_answer_done(&answer);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_is_deleted_is_gone, http_set_up, http_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
