/* Goal: a host's offer, and its state in each plan, follow from what it runs and what it has given up.
 * Method: the hosts of agents.h fail, enrol late or report again; the tests read their orders and their states. */
#include "unit/fsm/rollout/gates/agents.h"

#define assert_state(plan_id, host, state) assert_string_equal(read_state(plan_id, host), state)

/* --- failures --- */

static void each_retry_gives_a_failed_host_one_more_try(void **state)
{
    (void)state;
    create("p2", 2, HOST(0) ", " MANUAL, "");
    for (uint32_t tries = 0; tries < 3; tries++) {
        assert_turns("0");
        finish(0, RETURNS);
        assert_turns("");
        assert_state("p2", 0, "failed");
        steer(RETRY);
    }
}

static void rollback_that_is_under_way_has_not_failed(void **state)
{
    (void)state;
    ship(6, "");
    steer(ROLLBACK);
    assert_turns("012345");
    report_detail(0);
    assert_state("p2", 0, "revert_offered");
}

/* The hosts had nothing before version 2, so only a fix can take them off it. */
static void fix_that_failed_is_no_failed_rollback(void **state)
{
    (void)state;
    ship(6, "");
    steer(ROLLBACK);
    release(3, 1, "");
    for (uint32_t i = 0; i < 2; i++) {
        assert_turns(TEXT("%u", i));
        finish(i, RETURNS);
    }
    assert_string_equal(finish_all(1), "223333");
    act(fixture, "p3", "rollout.recover", RETRY);
    assert_turns("0");
    assert_state("p2", 1, "revert_offered");
}

/* --- offers --- */

static void host_that_waits_for_its_turn_has_no_offer(void **state)
{
    (void)state;
    release(2, 1, "");
    assert_turns("0");
    assert_null(read_row(1).offer_id);
}

static void empty_host_gets_no_version_that_no_plan_has_released(void **state)
{
    (void)state;
    remove_host(5);
    publish(fixture, "p2", "2", "1", "[{}]");
    assert_string_equal(finish_all(5), "222221");
    steer(ROLLBACK);
    assert_string_equal(finish_all(5), "111111");
    enrol_host(5, "");
    assert_turns("");
    assert_null(read_row(5).offer_id);
}

static void empty_host_waits_while_partners_are_surveyed(void **state)
{
    (void)state;
    remove_host(5);
    release(2, 6, PAIRS);
    assert_string_equal(finish_all(3), "222221");
    restart();
    enrol_host(5, "");
    (void)poll_host(5);
    assert_string_equal(agents[5].next, "");
    (void)find_turns();
    assert_string_equal(agents[5].next, "2");
}

/* --- which plans have a host on record --- */

static void new_host_is_counted_by_the_plan_of_its_version(void **state)
{
    (void)state;
    remove_host(5);
    release(2, 6, "");
    assert_string_equal(finish_all(5), "222221");
    create("p3", 3, MANUAL, "");
    enrol_host(5, "2");
    assert_state("p2", 5, "activated");
    assert_state("p3", 5, "offered");
}

static void plan_that_only_bars_a_rollback_does_not_count_the_host(void **state)
{
    (void)state;
    remove_host(5);
    release(1, 6, "");
    assert_turns("");
    assert_result(run(fixture, "rollout.create",
                      "{\"plan_id\": \"p2\", \"artifact\": {\"name\": \"web\", \"version\": \"2\", "
                      "\"no_rollback\": true}, "
                      "\"publish\": true, \"stages\": [{" MANUAL "}]}"),
                  RESULT_CREATED);
    act(fixture, "p2", "rollout.pause", "");
    create("p3", 3, HOST(5), "");
    act(fixture, "p3", "rollout.recover", ROLLBACK);
    enrol_host(5, "3");
    assert_turns("");
    assert_state("p2", 5, "none");
}

static void only_a_plan_that_covers_an_older_one_supersedes_it(void **state)
{
    (void)state;
    create("p2", 2, MANUAL, "");
    create("p3", 3, PAIR(0), "");
    assert_string_equal(finish_all(6), "332222");
    assert_string_equal(phase_of(fixture, "p3"), "completed");
    assert_string_equal(phase_of(fixture, "p2"), "active");
    release(4, 6, "");
    assert_string_equal(finish_all(6), "444444");
    assert_string_equal(phase_of(fixture, "p2"), "cancelled");
}

/* --- after a recovery --- */

static void releases_from_before_an_adoption_do_not_end_it(void **state)
{
    (void)state;
    for (uint32_t version = 2; version < 2 + EVIDENCE_RAN_MAX; version++) {
        release(version, 6, "");
        (void)finish_all(6);
    }
    agents[0].host_more = ", \"followed\": \"lost-2\"";
    text_print(agents[0].version, sizeof agents[0].version, "3"); /* the lost history has rolled 4 back */
    assert_turns("");
    assert_result(run(fixture, "fleet.adopt", "{\"cluster_id\": \"lost-2\", \"reason\": \"r\"}"), RESULT_OK);
    agents[0].host_more = NULL;
    assert_turns("");
    report_detail(0);
    assert_turns("");
    assert_non_null(read_row(0).adopted.version);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(each_retry_gives_a_failed_host_one_more_try),
        TEST(rollback_that_is_under_way_has_not_failed),
        TEST_WITH(fix_that_failed_is_no_failed_rollback, FSM_LEVEL, .version = ""),
        TEST(host_that_waits_for_its_turn_has_no_offer),
        TEST(empty_host_gets_no_version_that_no_plan_has_released),
        TEST_OLDER_ENGINE(empty_host_waits_while_partners_are_surveyed),
        TEST(new_host_is_counted_by_the_plan_of_its_version),
        TEST(plan_that_only_bars_a_rollback_does_not_count_the_host),
        TEST(only_a_plan_that_covers_an_older_one_supersedes_it),
        TEST(releases_from_before_an_adoption_do_not_end_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
