/* Goal: whichever of two nodes' answers comes last, the newer one decides, also across a restart.
 * Method: the flags a and b, in answers with chosen positions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <jansson.h>

#include "agent/flags/flags_state.h"
#include "base/evaluation/flag_file.h"

#define KILLED      "{\"metadata\": {\"killSwitch\": \"k\"}}"
#define BOTH_ON     "{\"flags\": {\"a\": {}, \"b\": {}}}"
#define BOTH_KILLED "{\"flags\": {\"a\": " KILLED ", \"b\": " KILLED "}}"
#define LOCAL_A     "{\"local\": {\"id1\": {\"name\": \"k\", \"at_ms\": 5, \"flags\": [\"a\"]}}}"

static struct flags_state flags;

static void take_answer(bool killed_only, int index, const char *more)
{
    struct error error = {0};
    struct flags_news news;
    json_t *order = json_pack("{s:s, s:i, s:i, s:i, s:[]}", "cluster_id", "c", "generation", 1, "index",
                              index, "at_ms", index, "settled");
    json_object_update_new(order, json_loads(more, 0, NULL));
    assert_true(
        flags_news_read(span_text(killed_only ? BOTH_KILLED : BOTH_ON), killed_only, NULL, &news, &error));
    news.order = order;
    (void)!flags_state_take(&flags, &news, 1);
    flags_news_done(&news);
    json_decref(order);
}
#define take_file(index, more)   take_answer(false, index, more)
#define take_killed(index, more) take_answer(true, index, more)

static bool is_killed(const char *key)
{
    return host_flag_is_held(json_object_get(json_object_get(flags.file, "flags"), key));
}

static void restart_agent(void)
{
    struct flags_news stored = {.text = span_text("stored"), .file = json_deep_copy(flags.file)};
    flags_state_done(&flags);
    flags_state_init(&flags, 1000, 1000);
    flags_state_recall(&flags, &stored, 0, 1);
    flags_news_done(&stored);
}

static int set_up(void **state)
{
    (void)state;
    flags_state_init(&flags, 1000, 1000);
    take_file(10, "{}");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    flags_state_done(&flags);
    return 0;
}

static void only_a_newer_file_lifts_a_switch(void **state)
{
    (void)state;
    take_killed(12, "{}");
    restart_agent();
    take_file(11, "{}");
    assert_true(is_killed("a"));
    take_killed(14, "{}"); /* activated again, after a reset at 13 */
    take_file(13, "{}");
    assert_true(is_killed("a"));
    take_file(15, "{}");
    assert_false(is_killed("a"));
}

static void old_activation_is_ignored_unless_the_cluster_went_back(void **state)
{
    (void)state;
    take_killed(9, "{}");
    assert_false(is_killed("a"));
    take_killed(9, "{\"at_ms\": 50}");
    assert_true(is_killed("a"));
}

static void local_activation_holds_its_own_flags_until_it_is_settled(void **state)
{
    (void)state;
    take_killed(9, LOCAL_A);
    assert_true(is_killed("a") && !is_killed("b"));
    take_killed(11, LOCAL_A);
    restart_agent();
    take_file(12, "{}");
    assert_true(is_killed("a") && !is_killed("b"));
    take_file(13, "{\"settled\": [\"id1\"]}");
    take_killed(11, LOCAL_A);
    assert_false(is_killed("a"));
    assert_null(switch_order_report(&flags.order));
}

static void stale_node_renews_the_lease_but_not_the_canary(void **state)
{
    (void)state;
    flags_state_heard(&flags, false, 100);
    flags_state_heard(&flags, false, 600);
    assert_int_equal(flags.until_ms, 1600);
    assert_int_equal(flags.drop_ms, 1100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_newer_file_lifts_a_switch, set_up, tear_down),
        cmocka_unit_test_setup_teardown(old_activation_is_ignored_unless_the_cluster_went_back, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(local_activation_holds_its_own_flags_until_it_is_settled, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(stale_node_renews_the_lease_but_not_the_canary, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
