/* Goal: a plan moves hosts in the order of its stages, and asks for a tick whenever it has something to do.
 * Method: the hosts of agents.h are slow, silent or late; the tests look at which of them have an order. */
#include "unit/fsm/rollout/gates/agents.h"

/* --- rollbacks --- */

/* The first stage has h0 and h1. The limit has room for hosts of the second one. */
static void ship_in_two_stages(void)
{
    create("p2", 2, PAIR(0) ", \"max_parallel\": 3" THEN "\"max_parallel\": 3", "");
    assert_string_equal(finish_all(6), "222222");
}

static void roll_back_first_host(const char *how)
{
    steer(how);
    assert_turns("0");
    finish(0, ARRIVES);
    wait_for_next_turn();
}

static void stage_that_still_switches_holds_the_next_although_a_host_is_silent(void **state)
{
    (void)state;
    ship_in_two_stages();
    fall_silent(5);
    roll_back_first_host(STAGED);
    assert_turns("1");
    finish(1, ARRIVES);
    assert_turns("234");
}

static void slow_host_holds_the_next_stage_only_until_the_wave_timeout(void **state)
{
    (void)state;
    ship_in_two_stages();
    roll_back_first_host(STAGED ", \"wave_seconds\": 60");
    assert_turns("1");
    wait_seconds(61);
    assert_turns("123");
}

/* --- deadlines --- */

static void host_that_enrols_after_the_deadline_gets_one_of_its_own(void **state)
{
    (void)state;
    remove_host(5);
    create("p2", 2, "\"deadline_seconds\": 100, " MANUAL, "");
    assert_string_equal(finish_all(5), "222221");
    wait_seconds(100);
    enrol_host(5, "1");
    wait_seconds(50);
    assert_string_equal(read_state("p2", 5), "offered");
    wait_seconds(150);
    assert_string_equal(read_state("p2", 5), "failed");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(stage_that_still_switches_holds_the_next_although_a_host_is_silent),
        TEST(slow_host_holds_the_next_stage_only_until_the_wave_timeout),
        TEST(host_that_enrols_after_the_deadline_gets_one_of_its_own),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
