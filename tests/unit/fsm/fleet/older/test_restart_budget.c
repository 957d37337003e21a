/* Goal: a restart takes no serving host down while its partner is out, and stops only where waiting can't help.
 * Method: two hosts of one pair have a release with one_per; the tests look at which of them has an order to restart. */
#include "fsm/fleet/restart.h"
#include "unit/fsm/fleet/agent_fixture.h"

static const char *read_restart(const char *path)
{
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_restart(view, &(struct restart_verb){.artifact = "web"}, &json, &(struct error){0}),
                     ERROR_OK);
    return take_path(view, json, path);
}

/** @return the names of the hosts that have an order */
static const char *list_ordered(void)
{
    const char *names = "";
    settle();
    for (size_t i = 0; i < agent_count; i++)
        if (text_given(preview_report(describe_agent(&agents[i])).restart_id))
            names = TEXT("%s%s", names, agents[i].name);
    return names;
}

static void start_restart(void)
{
    settle();
    assert_result(SEND("fleet.restart", "{'artifact': 'web', 'max_parallel': 4, 'reason': 'r'}"),
                  RESULT_CREATED);
}

static void finish_restart(struct agent *host)
{
    host->is_down = false;
    host->web = TEXT(", 'restart': {'restart_id': '%s', 'outcome': 'restarted'}", read_restart("restart_id"));
}

static void host_that_is_down_does_not_wait_for_its_partner(void **state)
{
    (void)state;
    agents[0].is_down = agents[1].is_down = true;
    start_restart();
    assert_string_equal(list_ordered(), "a");
}

static void restart_waits_for_a_partner_that_is_switching(void **state)
{
    (void)state;
    agents[1].is_busy = true;
    publish_version("3", "'target': {'nodes': ['b']}", ", 'one_per': 'pair'");
    start_restart();
    assert_string_equal(list_ordered(), "");
    assert_string_equal(read_restart("phase"), "running");
    agents[1].is_busy = false;
    assert_string_equal(list_ordered(), "a");
}

static void partner_that_is_down_goes_first(void **state)
{
    (void)state;
    agents[1].is_down = true;
    start_restart();
    assert_string_equal(list_ordered(), "b");
    finish_restart(&agents[1]);
    assert_string_equal(list_ordered(), "a");
}

static void restart_stops_at_a_silent_partner(void **state)
{
    (void)state;
    fall_silent(&agents[1]);
    start_restart();
    assert_string_equal(list_ordered(), "");
    assert_string_equal(read_restart("phase"), "stopped");
}

static int set_up(void **state)
{
    found_cluster(state, LEVEL_7);
    add_agent("a", "'pair': '1'");
    add_agent("b", "'pair': '1'");
    publish_version("2", "", ", 'one_per': 'pair'");
    pass_time(fixture, 60000);
    settle();
    assert_string_equal(agents[1].version, "2");
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, plan_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(host_that_is_down_does_not_wait_for_its_partner),
        TEST(restart_waits_for_a_partner_that_is_switching),
        TEST(partner_that_is_down_goes_first),
        TEST(restart_stops_at_a_silent_partner),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
