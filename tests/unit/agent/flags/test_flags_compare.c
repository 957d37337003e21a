/* Goal: a comparison names each difference, also under a kill switch or a lost lease, and shows a value only if setting it helps.
 * Method: pairs of small files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>

#include "agent/flags/flags_compare.h"
#include "base/evaluation/flag_file.h"
#include "base/evaluation/underlying.h"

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

static json_t *make_ruled_file(const char *rule_name, const char *variant)
{
    return json_pack("{s:{s:{s:{s:b, s:b}, s:s, s:s, s:s, s:{s:s}}}, s:{s:{s:[b, s]}}}", "flags", "cart",
                     "variants", "on", 1, "off", 0, "defaultVariant", "on", "safe", "off", "on_lease_loss",
                     "safe", "targeting", "$ref", rule_name, "$evaluators", rule_name, "if", 1, variant);
}

static void kill_cart(json_t *file, const char *name)
{
    json_t *news = json_pack("{s:{s:{s:{s:s}}}}", "flags", "cart", "metadata", "killSwitch", name);
    assert_true(flag_file_kill_too(file, news));
    json_decref(news);
}

/* @param text  of the only difference; NULL: there is none */
static void assert_difference(const json_t *own, const json_t *cluster, const char *list, const char *key,
                              const char *text)
{
    json_t *memory = json_object();
    flags_compare(own, cluster, memory);
    assert_int_equal(json_integer_value(json_object_get(memory, "difference_count")), text != NULL);
    if (text != NULL)
        assert_string_equal(json_string_value(json_object_get(json_object_get(memory, list), key)), text);
    json_decref(memory);
}

static void held_flag_is_compared_by_its_rules_and_all_switches(void **state)
{
    json_t *own = make_ruled_file("a", "on"), *same = make_ruled_file("b", "on"),
           *other = make_ruled_file("a", "off");
    (void)state;
    assert_true(flag_file_lose_lease(own));
    assert_difference(own, same, NULL, NULL, NULL);
    assert_difference(own, other, "flags", "cart", "other");
    kill_cart(own, "WIDE");
    kill_cart(same, "WIDE");
    kill_cart(other, "WIDE");
    assert_difference(own, same, NULL, NULL, NULL);
    assert_difference(own, other, "flags", "cart", "other");
    kill_cart(own, "STOP");
    assert_difference(own, same, "switches", "STOP", "cart");
    assert_difference(same, own, "lacks", "STOP", "cart");
    json_object_del(json_object_get(json_object_get(same, "flags"), "cart"), HOST_FLAG_UNDERLYING);
    assert_difference(same, same, "flags", "cart", "unknown");
    assert_difference(other, same, "flags", "cart", "unknown");
    json_decref(own);
    json_decref(same);
    json_decref(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(held_flag_is_compared_by_its_rules_and_all_switches),
                                       cmocka_unit_test(disabled_flag_shows_no_value)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
