/* Answers that the Prometheus of the end-to-end tests doesn't give. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <jansson.h>

#include "node/monitor/prometheus_query.h"

#define SERIES(part, value)                                                                                  \
    "{\"metric\": {\"autonomy_part\": \"time_of_" part "\", \"host\": \"a1\"}, \"value\": [1, \"" value "\"" \
    "]}"
#define REQUESTS             SERIES("requests", "1800000009000")
#define ANSWER(more, series) "{" more "\"data\": {\"result\": [" series "]}}"

/* 0: the answer is refused */
static json_int_t read_newest_ms(const char *answer)
{
    struct prometheus_newest newest;
    struct error error = {0};
    if (prometheus_newest_read(span_text(answer), "host", &newest, &error) != ERROR_OK)
        return 0;
    const json_int_t newest_ms = json_integer_value(json_object_get(newest.by_label, "a1"));
    json_decref(newest.by_label);
    return newest_ms;
}

static void a_hint_is_no_partial_answer(void **state)
{
    (void)state;
    assert_int_equal(read_newest_ms(ANSWER("\"warnings\": [\"PromQL info: a hint\"],", REQUESTS)),
                     1800000009000);
    assert_int_equal(
        read_newest_ms(ANSWER("\"warnings\": [\"PromQL info: a hint\", \"no store\"],", REQUESTS)), 0);
    assert_int_equal(read_newest_ms(ANSWER("\"isPartial\": true,", REQUESTS)), 0);
}

static void late_errors_hold_the_window_back(void **state)
{
    (void)state;
    assert_int_equal(read_newest_ms(ANSWER("", REQUESTS "," SERIES("errors", "1800000002000"))),
                     1800000002000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_hint_is_no_partial_answer),
                                       cmocka_unit_test(late_errors_hold_the_window_back)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
