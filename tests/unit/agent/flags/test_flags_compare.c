/* Goal: a flag that is disabled on one side isn't shown by its value, which both share.
 * Method: two files that differ only in that state. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>

#include "agent/flags/flags_compare.h"

static json_t *make_file(const char *state)
{
    return json_pack("{s:{s:{s:s, s:{s:b}, s:s}}}", "flags", "cart", "state", state, "variants", "on", 1,
                     "defaultVariant", "on");
}

static void disabled_flag_shows_no_value(void **state)
{
    json_t *off = make_file("DISABLED"), *on = make_file("ENABLED"), *memory = json_object();
    (void)state;
    flags_compare(off, on, memory);
    assert_string_equal(json_string_value(json_object_get(json_object_get(memory, "flags"), "cart")),
                        "disabled");
    flags_compare(on, off, memory);
    assert_string_equal(json_string_value(json_object_get(json_object_get(memory, "flags"), "cart")),
                        "other");
    json_decref(off);
    json_decref(on);
    json_decref(memory);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(disabled_flag_shows_no_value)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
