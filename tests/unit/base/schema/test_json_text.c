/* JSON as text: fractions as people write them, everything else as it was. */
#include "base/schema/json_text.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>

#include <cmocka.h>

static char *written(const char *text)
{
    struct bytes out;
    json_t *json = json_loads(text, JSON_DECODE_ANY, NULL);
    assert_non_null(json);
    bytes_init(&out, 0);
    assert_true(json_text(json, JSON_COMPACT | JSON_ENCODE_ANY, &out));
    json_decref(json);
    return (char *)bytes_take(&out, &(size_t){0});
}

/* Goal: a fraction keeps its look, and what only looks like one stays.
 * Method: numbers of every form, strings that hold long fractions, quotes and backslashes. */
static void fractions_keep_their_look(void **state)
{
    (void)state;
    static const char *const rows[] = {
        "0.1",
        "-0.1",
        "1.0",
        "100000.3",
        "1.5e300",
        "0.30000000000000004", /* that is another number than 0.3 */
        "12345678901234567",
        "{\"a\":[0.1,0.2,{\"b\":-2.75}],\"c\":\"0.10000000000000001\"}",
        "[0.7,\"\\\\\",\"say \\\"0.10000000000000001\\\"\",0.7]",
        "\"2026-01-02T03:04:05.678Z\"",
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char *text = written(rows[i]);
        if (strcmp(rows[i], "1.5e300") == 0)
            assert_string_equal(text, "1.5e+300");
        else
            assert_string_equal(text, rows[i]);
        free(text);
    }
}

/* Goal: no number changes.
 * Method: doubles of random bits, written and read back. */
static void every_number_reads_back(void **state)
{
    (void)state;
    uint64_t seed = 20261220;
    for (int i = 0; i < 20000; i++) {
        double value;
        seed = seed * 6364136223846793005u + 1442695040888963407u;
        const uint64_t bits = seed ^ (seed >> 29);
        memcpy(&value, &bits, sizeof value);
        json_t *json = json_real(value); /* NULL: not a number */
        if (!json)
            continue;
        struct bytes out;
        bytes_init(&out, 0);
        assert_true(json_text(json, JSON_ENCODE_ANY, &out));
        char *text = (char *)bytes_take(&out, &(size_t){0});
        json_t *again = json_loads(text, JSON_DECODE_ANY, NULL);
        assert_true(json_is_real(again));
        const double got = json_real_value(again);
        assert_memory_equal(&got, &value, sizeof value);
        json_decref(again);
        json_decref(json);
        free(text);
    }
}

/* Goal: a buffer with a bound says that it is full. */
static void full_buffer_is_told(void **state)
{
    (void)state;
    struct bytes out;
    json_t *json = json_string("longer than that");
    bytes_init(&out, 4);
    assert_false(json_text(json, JSON_ENCODE_ANY, &out));
    bytes_done(&out);
    json_decref(json);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(fractions_keep_their_look),
                                       cmocka_unit_test(every_number_reads_back),
                                       cmocka_unit_test(full_buffer_is_told)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
