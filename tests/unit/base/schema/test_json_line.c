/* The fast way to compact JSON writes what Jansson writes. */
#include "base/schema/json_line.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>

#include <cmocka.h>

#include "base/schema/json_text.h"
#include "base/schema/schema.h"
#include "base/schema/value_line.h"

static void assert_alike(json_t *json)
{
    struct bytes fast, slow;
    assert_non_null(json);
    bytes_init(&fast, 0);
    bytes_init(&slow, 0);
    assert_true(json_line(json, &fast));
    assert_true(json_text(json, JSON_COMPACT | JSON_ENCODE_ANY, &slow));
    assert_int_equal(fast.length, slow.length);
    assert_memory_equal(fast.data, slow.data, slow.length);
    bytes_done(&fast);
    bytes_done(&slow);
    json_decref(json);
}

/* Goal: each kind of value, also empty and nested. Method: a row for each. */
static void every_kind_of_value(void **state)
{
    static const char *const rows[] = {
        "[null,true,false,0,7,-7,9223372036854775807,-9223372036854775808]",
        "[0.1,-2.75,1.0,0.30000000000000004]",
        "{\"z\":{},\"a\":[],\"\":\"\",\"k\\\"\\n\":[{\"b\":[[1],{\"c\":null}]}]}",
        "\"text\"",
    };
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_alike(json_loads(rows[i], JSON_DECODE_ANY, NULL));
}

/* Goal: texts are looked at eight bytes at a time, and none that needs an escape slips through.
 * Method: each ASCII character at each place, among plain letters and among bytes above 127. */
static void every_character_at_every_place(void **state)
{
    (void)state;
    for (int character = 0; character < 128; character++) {
        for (size_t at = 0; at < 18; at++) {
            char plain[] = "abcdefghijklmnopqr",
                 wide[] = "\u00a2\u00dc\u00a2\u00dc\u00a2\u00dc\u00a2\u00dc\u00a2";
            plain[at] = wide[at] = wide[at ^ 1] = (char)character;
            assert_alike(json_stringn(plain, 18));
            assert_alike(json_stringn(wide, 18));
        }
    }
}

/* Goal: what can't be written is told. Method: too little room; a text that isn't UTF-8. */
static void failure_is_told(void **state)
{
    struct bytes out;
    json_t *fine = json_pack("{s:[s]}", "key", "value"),
           *broken = json_pack("[o]", json_string_nocheck("\xff"));
    (void)state;
    bytes_init(&out, strlen("{\"key\":[\"value\"]}") - 1);
    assert_false(json_line(fine, &out));
    bytes_clear(&out);
    assert_false(json_line(broken, &out));
    bytes_done(&out);
    json_decref(fine);
    json_decref(broken);
}

/* Goal: of a packed map the named members are left out, at the top only; anything else leaves no trace.
 * Method: a map, each beginning of it, and a list. */
static void packed_map_is_left_open(void **state)
{
    static const char *const without[] = {"index", NULL};
    static const char expected[] = "{\"a\":{\"index\":1},\"z\":\"\\n\",";
    struct bytes packed, out;
    json_t *json = json_pack("{s:{s:i}, s:[i], s:s}", "a", "index", 1, "index", 2, "z", "\n");
    (void)state;
    bytes_init(&packed, 0);
    bytes_init(&out, 0);
    assert_int_equal(value_from_json(json, &packed, NULL), ERROR_OK);
    for (size_t length = 0; length < packed.length; length++)
        assert_false(value_open_line(span_of(packed.data, length), without, &out));
    assert_false(value_open_line(span_text("\x91\x01"), without, &out));
    assert_true(value_open_line(bytes_span(&packed), without, &out));
    assert_true(span_equal(bytes_span(&out), span_text(expected)));
    bytes_done(&packed);
    bytes_done(&out);
    json_decref(json);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_kind_of_value),
        cmocka_unit_test(every_character_at_every_place),
        cmocka_unit_test(failure_is_told),
        cmocka_unit_test(packed_map_is_left_open),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
