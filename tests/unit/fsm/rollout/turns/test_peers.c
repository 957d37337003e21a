/* Goal: a host of another environment never stands in for the last one that serves.
 * Method: each pair of agents.h becomes an environment after a release to all hosts. Production is h0 and h1, and h1 is down. */
#include "unit/fsm/rollout/gates/agents.h"

static void split_fleet(void)
{
    ship(6, "");
    assert_result(run(fixture, "label.set", "{\"environments\": \"pair=0,1,2\", \"reason\": \"r\"}"),
                  RESULT_OK);
    wait_seconds(PLAN_HEALTHY_SECONDS_DEFAULT + 1);
    agents[1].is_down = true;
    assert_turns("");
}

static void drain_needs_a_host_of_its_environment(void **state)
{
    (void)state;
    split_fleet();
    assert_refused(0, "", "no other host can serve web, since h1 is down");
    assert_string_equal(ask_turn(2, ""), "");
}

static void release_lets_the_down_host_of_the_environment_go_first(void **state)
{
    (void)state;
    split_fleet();
    release(3, 1, "");
    assert_turns("1");
    assert_string_equal(finish_all(1), "333333");
}

static void restart_spares_the_last_host_of_an_environment(void **state)
{
    (void)state;
    split_fleet();
    restart();
    assert_null(strchr(find_turns(), '0'));
}

static void staging_stands_in_below_level_8(void **state)
{
    (void)state;
    split_fleet();
    assert_string_equal(ask_turn(0, ""), "");
}

/* Their names lie before and between those of production's hosts. */
static void other_environments_crowd_out_no_peer(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 80; i++)
        assert_result(
            run(fixture, "host.report",
                "{\"hosts\": [{\"host_id\": \"%s-%u\", \"labels\": {\"pair\": \"1\"}, \"artifacts\": "
                "[{\"name\": \"web\", \"version\": \"2\"}]}]}",
                i % 2 == 0 ? "a" : "h0", i),
            RESULT_OK);
    split_fleet();
    assert_refused(0, "", "no other host can serve web, since h1 is down");
}

#define AT(name, level) TEST_WITH(name, level, .version = "1", .takes_leases = true)

int main(void)
{
    const struct CMUnitTest tests[] = {
        AT(drain_needs_a_host_of_its_environment, FSM_LEVEL),
        AT(release_lets_the_down_host_of_the_environment_go_first, FSM_LEVEL),
        AT(restart_spares_the_last_host_of_an_environment, FSM_LEVEL),
        AT(staging_stands_in_below_level_8, LEVEL_FLOOR),
        AT(other_environments_crowd_out_no_peer, FSM_LEVEL),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
