/* Goal: an ordinary plan without a limit has the budget of a release, and a rollback without a pace is staged.
 * Method: the hosts of agents.h, in plans that leave both out; the tests look at which hosts have an order. */
#include "unit/fsm/rollout/kinds/starts.h"

#define DEADLINE   "\"deadline_seconds\": 100, \"on_deadline\": \"rollback\", \"healthy_seconds\": 1, "
#define HEALTH     "\"gates\": [{\"kind\": \"health\"}]"
#define RATIO(min) "\"gates\": [{\"kind\": \"success_ratio\", \"min_percent\": " #min "}]"

static void execute_rollback(void)
{
    assert_result(run(fixture, "rollback.execute",
                      "{\"target\": \"rollout_plan\", \"resource\": \"p2\", \"strategy\": \"rollback\", "
                      "\"reason\": \"r\"}"),
                  RESULT_OK);
}

/* --- the budget --- */

static void plan_and_its_rollback_take_one_host_at_a_time(void **state)
{
    (void)state;
    create("p2", 2, MANUAL, "");
    assert_string_equal(finish_all(1), "222222");
    execute_rollback();
    assert_string_equal(finish_all(1), "111111");
}

static void begin_watch_of_rollback(const char *more)
{
    create("p2", 2, "", GUARD);
    for (uint32_t i = 0; i < HOSTS; i++) {
        assert_int_equal(strlen(await_turns(150)), 1);
        finish((uint32_t)(find_turns()[0] - '0'), ARRIVES);
    }
    steer(TEXT(STAGED "%s", more));
    assert_turns("0");
    finish(0, ARRIVES);
    wait_seconds(16);
}

static void first_host_back_is_watched_for_a_minute(void **state)
{
    (void)state;
    begin_watch_of_rollback("");
    wait_seconds(40);
    assert_turns("");
    wait_seconds(5);
    assert_turns("1");
}

static void host_that_falls_sick_ends_the_long_watch(void **state)
{
    (void)state;
    begin_watch_of_rollback("");
    assert_turns("");
    agents[4].is_crashing = true;
    wait_seconds(1);
    assert_int_equal(strlen(find_turns()), 1);
}

static void down_host_is_the_canary_however_wide_the_budget(void **state)
{
    (void)state;
    for (uint32_t i = 1; i < HOSTS; i++)
        agents[i].is_down = true;
    wait_seconds(70);
    create("p2", 2, "", ", \"guard\": {\"prove_seconds\": 60, \"max_parallel\": 9}");
    wait_seconds(20);
    assert_int_equal(strlen(find_turns()), 1);
    assert_string_not_equal(find_turns(), "0");
}

static void failing_host_is_the_canary_however_wide_the_budget(void **state)
{
    (void)state;
    for (uint32_t i = 1; i < HOSTS; i++)
        agents[i].more = ", \"facts\": {\"installed\": \"1\", \"health\": \"healthy\", \"failing\": 2}";
    wait_seconds(70);
    create("p2", 2, "", ", \"guard\": {\"prove_seconds\": 60, \"max_parallel\": 9}");
    wait_seconds(40);
    assert_int_equal(strlen(find_turns()), 1);
    assert_string_not_equal(find_turns(), "0");
}

static void last_host_goes_back_after_all_that_are_down(void **state)
{
    (void)state;
    char tried[HOSTS + 1] = "000000";
    ship(1, "");
    for (uint32_t i = 1; i < HOSTS; i++)
        agents[i].is_down = true;
    wait_seconds(70);
    steer(STAGED);
    for (uint32_t round = 0; round < 60 && strchr(find_turns(), '0') == NULL; round++, wait_seconds(20))
        for (const char *turn = find_turns(); *turn != '\0'; turn++) {
            tried[*turn - '0'] = '1';
            finish((uint32_t)(*turn - '0'), STAYS_DOWN);
        }
    assert_string_equal(tried, "011111");
}

static void worker_that_has_long_been_down_needs_no_witness(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].is_down = true;
    wait_seconds(10);
    assert_refused(0, "", "no other host can serve web");
    wait_seconds(60);
    assert_string_equal(ask_turn(0, ""), "");
}

static void first_installations_take_no_turns(void **state)
{
    (void)state;
    create("p2", 2, MANUAL, "");
    assert_turns("012345");
}

static void running_plan_keeps_its_pace_but_goes_back_within_the_budget(void **state)
{
    (void)state;
    create("p2", 2, PAIR(0) ", " MANUAL THEN MANUAL, "");
    assert_string_equal(finish_all(2), "221111");
    fixture_raise(fixture, FSM_LEVEL);
    act(fixture, "p2", "rollout.gate.approve", ", \"stage_id\": \"stage-1\"");
    assert_turns("2345");
    assert_string_equal(finish_all(4), "222222");
    execute_rollback();
    assert_string_equal(finish_all(1), "111111");
}

/* --- the pace --- */

static void repeat_leaves_an_immediate_rollback_immediate(void **state)
{
    (void)state;
    ship(1, "");
    steer(ROLLBACK ", \"pace\": \"immediate\"");
    execute_rollback();
    assert_int_equal(read_plan("p2").revert.pace, REVERT_IMMEDIATE);
    assert_turns("012345");
}

static void execute_is_immediate_at_level_7(void **state)
{
    (void)state;
    ship(1, "");
    execute_rollback();
    assert_turns("012345");
}

/* --- deadlines --- */

static void each_host_gets_a_whole_period_from_its_turn(void **state)
{
    (void)state;
    create("p2", 2, DEADLINE HEALTH, "");
    for (uint32_t i = 0; i < HOSTS; i++) {
        assert_turns(TEXT("%u", i));
        wait_seconds(45);
        wait_seconds(45);
        finish(i, ARRIVES);
    }
    wait_seconds(5);
    assert_int_equal(read_plan("p2").phase, PLAN_COMPLETED);
}

static void late_host_passes_its_turn_on(void **state)
{
    (void)state;
    create("p2", 2, DEADLINE RATIO(80), "");
    assert_turns("0");
    wait_seconds(101);
    assert_string_equal(read_state("p2", 0), "failed");
    assert_int_equal(read_plan("p2").phase, PLAN_ACTIVE);
    assert_non_null(strchr(find_turns(), '1'));
}

static void gate_that_cannot_pass_ends_the_plan_at_its_deadline(void **state)
{
    (void)state;
    create("p2", 2, DEADLINE HEALTH, "");
    assert_turns("0");
    finish(0, ARRIVES);
    assert_turns("1");
    finish(1, ARRIVES);
    assert_turns("2");
    wait_seconds(90);
    finish(2, RETURNS);
    assert_turns("3");
    wait_seconds(11);
    assert_int_equal(read_plan("p2").phase, PLAN_ROLLED_BACK);
    assert_int_equal(read_plan("p2").revert.pace, REVERT_STAGED);
}

static void stall_ends_the_plan_at_its_deadline(void **state)
{
    (void)state;
    create("p2", 2, DEADLINE RATIO(50), "");
    assert_turns("0");
    finish(0, STAYS_DOWN);
    wait_seconds(99);
    assert_int_equal(read_plan("p2").phase, PLAN_ACTIVE);
    wait_seconds(2);
    assert_int_equal(read_plan("p2").phase, PLAN_ROLLED_BACK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(plan_and_its_rollback_take_one_host_at_a_time),
        TEST(first_host_back_is_watched_for_a_minute),
        TEST(host_that_falls_sick_ends_the_long_watch),
        TEST_WITH(last_host_goes_back_after_all_that_are_down, FSM_LEVEL, .version = "1",
                  .takes_leases = true),
        TEST_WITH(failing_host_is_the_canary_however_wide_the_budget, FSM_LEVEL, .version = "1",
                  .takes_leases = true),
        TEST_WITH(down_host_is_the_canary_however_wide_the_budget, FSM_LEVEL, .version = "1",
                  .takes_leases = true),
        TEST_WITH(worker_that_has_long_been_down_needs_no_witness, FSM_LEVEL, .version = "1",
                  .takes_leases = true),
        TEST_WITH(first_installations_take_no_turns, FSM_LEVEL, .version = ""),
        TEST_WITH(running_plan_keeps_its_pace_but_goes_back_within_the_budget, LEVEL_7, .version = "1"),
        TEST(repeat_leaves_an_immediate_rollback_immediate),
        TEST_WITH(execute_is_immediate_at_level_7, LEVEL_7, .version = "1"),
        TEST(each_host_gets_a_whole_period_from_its_turn),
        TEST(late_host_passes_its_turn_on),
        TEST(gate_that_cannot_pass_ends_the_plan_at_its_deadline),
        TEST(stall_ends_the_plan_at_its_deadline),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
