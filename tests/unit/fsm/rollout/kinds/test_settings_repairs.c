/* Goal: a change of settings hurries when it repairs, tells an outage from its own harm, and judges hosts that come late.
 * Method: the hosts of starts.h; the tests look at the revision that each is ordered to take, and at the scope. */
#include "unit/fsm/rollout/kinds/settings_steps.h"

static void repair_waits_for_no_proof_and_no_dead_host(void **state)
{
    (void)state;
    agents[0].is_down = agents[1].is_down = agents[2].is_down = agents[3].is_down = agents[4].is_down = true;
    assert_turns("");
    fall_silent(5);
    (void)set_pool(1, "");
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(strlen(find_turns()), 1);
        end_order((uint32_t)(find_turns()[0] - '0'), ARRIVES);
    }
    assert_string_equal(end_all_orders(), "");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
}

static void only_sick_hosts_hurry(void **state)
{
    (void)state;
    agents[4].is_down = true;
    assert_turns("");
    (void)set_pool(1, "");
    assert_turns("0");
    end_order(0, ARRIVES);
    assert_turns("4");
    end_order(4, ARRIVES);
    assert_turns("");
}

static void late_host_gets_its_turn(void **state)
{
    (void)state;
    fall_silent(3);
    const char *revision = set_pool(1, "");
    assert_string_equal(end_all_orders(), "01245");
    assert_string_equal(read_scope().completed, revision);
    agents[3].is_offline = false;
    revisions[3] = revision;
    tell(3, ", \"is_behind\": true");
    assert_string_equal(end_all_orders(), "3");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
}

static void host_that_was_too_sick_for_it_gets_it_once_it_is_up(void **state)
{
    (void)state;
    agents[4].is_down = true;
    assert_turns("");
    const char *revision = set_pool(1, "");
    assert_turns("0");
    end_order(0, ARRIVES);
    assert_turns("4");
    end_order(4, STAYS_DOWN);
    for (const char *turns; *(turns = await_turns(150)) != '\0' && read_scope().pending != NULL;)
        end_order((uint32_t)(*turns - '0'), *turns == '4' ? STAYS_DOWN : ARRIVES);
    assert_string_equal(find_holders(revision), "111101");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
    assert_int_equal(find_restart(NULL).skipped.count, 1);
    agents[4].is_down = false;
    revisions[4] = revision;
    tell(4, ", \"is_behind\": true");
    assert_string_equal(end_all_orders(), "4");
}

static void host_that_fails_its_requests_is_repaired_before_one_that_is_down(void **state)
{
    (void)state;
    agents[1].is_down = true;
    agents[4].more = ", \"facts\": {\"installed\": \"2\", \"health\": \"healthy\", \"failing\": 2}";
    assert_turns("");
    (void)set_pool(1, "");
    assert_turns("0");
    end_order(0, ARRIVES);
    assert_turns(""); /* its errors may be those of an outage that has just ended */
    assert_string_equal(await_turns(10), "4");
    end_order(4, ARRIVES);
    assert_turns("1");
}

static void arrive_failing(uint32_t i)
{
    assert_string_equal(await_turns(150), TEXT("%u", i));
    end_order(i, ARRIVES);
    agents[i].more = TEXT("%s" FAILING, agents[i].more);
}

static void fail_everywhere(void)
{
    for (uint32_t i = 0; i < HOSTS; i++)
        tell(i, FAILING);
    assert_turns("");
}

/* The first host goes back before the next one has its try. */
static void hand_over(uint32_t i, const char *way_back)
{
    arrive_failing(i);
    assert_string_equal(await_turns(30), TEXT("%u", i));
    assert_ordered(i, way_back);
    arrive_failing(i);
}

static void undo_in_an_outage_stays_on_one_host_which_returns(void **state)
{
    (void)state;
    (void)complete_pool(5);
    const char *working = complete_pool(6);
    fail_everywhere();
    assert_result(run(fixture, "settings.undo", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    arrive_failing(0);
    assert_string_equal(await_turns(200), "");
    assert_stands(RESTART_STOPPED, STOP_UNPROVEN);
    assert_string_equal(find_holders(working), "011111");
    for (uint32_t i = 0; i < HOSTS; i++)
        tell(i, i == 0 ? FAILING : "");
    assert_string_equal(await_turns(60), "0");
    assert_ordered(0, working);
}

static void later_host_that_fails_its_requests_takes_the_blame(void **state)
{
    (void)state;
    agents[0].counters = ", \"counts\": true, \"requests\": 10000";
    report_detail(0);
    (void)set_pool(1, "");
    assert_turns("0");
    end_order(0, ARRIVES);
    for (uint32_t checks = 0; checks < 40 && *find_turns() == '\0'; checks++) {
        wait_seconds(5);
        watch(0, 1000);
    }
    arrive_failing(1);
    for (uint32_t checks = 0; checks < 10; checks++) {
        wait_seconds(5);
        watch(0, 1000);
        assert_turns("");
    }
    for (uint32_t checks = 0; checks < 10 && *find_turns() == '\0'; checks++) {
        watch(500, 1000);
        wait_seconds(5);
    }
    assert_ordered(1, REVISION_NONE);
}

static void late_hosts_wait_for_each_others_rates(void **state)
{
    (void)state;
    fall_silent(3);
    fall_silent(4);
    const char *revision = set_pool(1, "");
    assert_string_equal(end_all_orders(), "0125");
    for (uint32_t i = 3; i <= 4; i++) {
        agents[i].is_offline = false;
        revisions[i] = revision;
        tell(i, ", \"is_behind\": true");
    }
    arrive_failing(3);
    assert_string_equal(await_turns(60), "3");
    assert_ordered(3, REVISION_NONE);
    assert_string_equal(read_row(3).start.refused, revision); /* or its next start would bring it back */
    end_order(3, ARRIVES);
    assert_string_equal(await_turns(200), "");
    assert_stands(RESTART_STOPPED, STOP_FAILURE);
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(end_all_orders(), "4");
    assert_string_equal(find_holders(revision), "111011");
}

/* @param i  has been silent during the change */
static void arrive_late(uint32_t i, const char *revision)
{
    agents[i].is_offline = false;
    revisions[i] = revision;
    tell(i, ", \"is_behind\": true");
    arrive(i);
}

static void late_host_that_goes_down_tries_both(void **state)
{
    (void)state;
    const char *earlier = complete_pool(5);
    fall_silent(3);
    const char *revision = set_pool(1, "");
    assert_string_equal(end_all_orders(), "01245");
    arrive_late(3, revision);
    assert_string_equal(await_turns(10), "");
    agents[3].is_down = true;
    assert_string_equal(await_turns(30), "3");
    assert_ordered(3, earlier);
    end_order(3, ARRIVES);
    agents[3].is_down = true;
    assert_string_equal(await_turns(100), "3");
    assert_ordered(3, revision);
}

static void late_host_keeps_it_once_it_is_proven(void **state)
{
    (void)state;
    fall_silent(3);
    const char *revision = set_pool(1, "");
    assert_string_equal(end_all_orders(), "01245");
    arrive_late(3, revision);
    assert_string_equal(await_turns(80), "");
    agents[3].is_down = true;
    assert_string_equal(await_turns(200), "");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
}

static void outage_that_ends_on_the_way_back_costs_a_second_turn(void **state)
{
    (void)state;
    const char *revision = set_pool(1, "");
    for (uint32_t turn = 0; turn < 2; turn++) {
        assert_string_equal(await_turns(30), "0");
        assert_ordered(0, revision);
        end_order(0, STAYS_DOWN);
        assert_string_equal(await_turns(30), "");
        assert_stands(RESTART_STOPPED, STOP_FAILURE);
        agents[0].is_down = false;
    }
    assert_string_equal(await_turns(30), "");
    assert_true(find_restart(NULL).is_rolled_back);
}

static void fail_in_outage(const char *way_back)
{
    (void)set_pool(1, "");
    arrive(0);
    arrive(1);
    for (uint32_t i = 1; i < HOSTS; i++)
        agents[i].is_down = true;
    assert_turns(""); /* none hurries, since the first host may only be slow to report */
    crash(0);
    assert_string_equal(await_turns(30), "0");
    assert_ordered(0, way_back);
}

static void outage_of_all_hosts_takes_no_change_back(void **state)
{
    (void)state;
    fail_in_outage(complete_pool(5));
    const char *revision = read_scope().pending;
    for (uint32_t i = 1; i < HOSTS; i++)
        agents[i].is_down = false;
    end_order(0, ARRIVES);
    (void)end_all_orders();
    assert_string_equal(read_scope().completed, revision);
    assert_string_equal(find_holders(revision), "111111");
}

static void host_on_a_revoked_password_leaves_it_when_the_outage_ends(void **state)
{
    (void)state;
    fail_in_outage(complete_pool(5));
    end_order(0, ARRIVES);
    agents[0].is_down = true;
    assert_string_equal(await_turns(15), "");
    agents[1].is_down = false;
    assert_string_equal(await_turns(10), "0");
    assert_ordered(0, read_scope().pending);
}

static void restart_leaves_sick_hosts_to_a_change_of_settings(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].is_down = true;
    wait_seconds(20);
    restart();
    assert_string_equal(await_turns(30), "0");
    const char *revision = set_pool(1, "");
    end_order(0, STAYS_DOWN);
    const char *turns = await_turns(30);
    assert_int_equal(strlen(turns), 1);
    assert_string_equal(read_row((uint32_t)(*turns - '0')).start.revision, revision);
}

static void correction_does_not_wait_for_the_down_host_of_a_typo(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].is_down = true;
    wait_seconds(20);
    (void)set_pool(1, "");
    assert_string_equal(await_turns(30), "0");
    tell(0, ", \"facts\": {\"installed\": \"2\", \"activity\": \"restarting\"}");
    assert_turns("0");
    const char *revision = set_pool(2, "");
    wait_seconds(5);
    assert_string_equal(read_row(1).start.revision, revision);
}

static void host_that_stays_down_holds_up_no_other_repair(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].is_down = true;
    wait_seconds(20);
    (void)set_pool(1, "");
    assert_string_equal(await_turns(30), "0");
    end_order(0, ARRIVES);
    assert_turns("1");
    for (uint32_t i = 0; i < 4; i++)
        wait_seconds(5);
    assert_turns("12");
}

static void failing_late_host_gets_the_completed_settings_beside_a_stopped_change(void **state)
{
    (void)state;
    fall_silent(3);
    const char *completed = set_pool(5, "");
    assert_string_equal(end_all_orders(), "01245");
    (void)set_pool(6, "");
    assert_result(VERB("stop"), RESULT_OK);
    agents[3].is_offline = false;
    agents[3].is_down = true;
    revisions[3] = completed;
    tell(3, ", \"is_behind\": true");
    assert_string_equal(await_turns(10), "3");
    assert_ordered(3, completed);
}

static void sick_first_host_returns_once_the_others_recover_without_it(void **state)
{
    (void)state;
    fail_everywhere();
    (void)set_pool(1, "");
    arrive_failing(0);
    assert_turns("");
    for (uint32_t i = 1; i < HOSTS; i++)
        tell(i, "");
    assert_string_equal(await_turns(30), "0");
    assert_ordered(0, REVISION_NONE);
}

static void no_host_hurries_while_the_first_fails_too(void **state)
{
    (void)state;
    (void)set_pool(1, "");
    arrive(0);
    arrive(1);
    tell(0, FAILING);
    assert_turns("");
    tell(4, FAILING);
    assert_string_equal(await_turns(10), "");
}

static void three_first_hosts_that_fail_as_before_stop_it_until_a_person_resumes(void **state)
{
    (void)state;
    fail_everywhere();
    const char *revision = set_pool(1, "");
    hand_over(0, REVISION_NONE);
    hand_over(1, REVISION_NONE);
    arrive_failing(2);
    assert_string_equal(await_turns(200), "");
    assert_string_equal(find_holders(revision), "001000");
    assert_stands(RESTART_STOPPED, STOP_UNPROVEN);
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(await_turns(5), "3");
}

static void host_with_a_fault_of_its_own_keeps_no_repair_from_the_others(void **state)
{
    (void)state;
    fail_everywhere();
    const char *revision = set_pool(1, "");
    hand_over(0, REVISION_NONE);
    for (const char *turns; *(turns = await_turns(25)) != '\0';)
        if (*turns == '0')
            arrive_failing(0);
        else
            end_order((uint32_t)(*turns - '0'), ARRIVES);
    assert_string_equal(find_holders(revision), "111111");
    assert_string_equal(end_all_orders(), "");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
    assert_int_equal(find_restart(NULL).skipped.count, 1);
}

static void restart_passes_a_host_that_fails_as_before(void **state)
{
    (void)state;
    fail_everywhere();
    restart();
    arrive_failing(0);
    assert_string_equal(await_turns(25), "1");
}

static void repaired_first_host_waits_a_minute_in_an_outage_of_all(void **state)
{
    (void)state;
    fail_everywhere();
    const char *revision = set_pool(1, "");
    for (uint32_t i = 0; i < HOSTS; i++)
        end_order((uint32_t)(*await_turns(25) - '0'), ARRIVES);
    assert_turns("");
    tell(0, FAILING);
    assert_string_equal(await_turns(20), ""); /* the others may only be slow to show it */
    for (uint32_t checks = 0; checks < 6; checks++) {
        fail_everywhere();
        watch(1000, 1000);
        wait_seconds(5);
    }
    assert_string_equal(find_holders(revision), "111111");
    assert_int_equal(find_restart(NULL).failed.count, 0);
    assert_string_equal(await_turns(20), "0");
    assert_int_equal(find_restart(NULL).failed.count, 1);
}

static void correction_does_not_await_a_start_that_is_in_vain(void **state)
{
    (void)state;
    const char *first = complete_pool(5);
    agents[0].is_newest = true;
    for (uint32_t undoes = 0; undoes < 2; undoes++) {
        revisions[0] = set_pool(6 + undoes, "");
        assert_string_equal(await_turns(150), "0");
        agents[0].is_down = true;
        tell(0, ", \"facts\": {\"installed\": \"2\", \"activity\": \"restarting\"}");
        wait_seconds(5);
        if (undoes)
            assert_result(run(fixture, "settings.undo", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                          RESULT_CREATED);
        first = undoes ? first : set_pool(8, "");
        wait_seconds(5);
        assert_ordered(0, first);
        assert_string_equal(end_all_orders(), undoes ? "0" : "012345");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        START_TEST(correction_does_not_await_a_start_that_is_in_vain),
        START_TEST(repair_waits_for_no_proof_and_no_dead_host),
        START_TEST(only_sick_hosts_hurry),
        START_TEST(late_host_gets_its_turn),
        START_TEST(host_that_was_too_sick_for_it_gets_it_once_it_is_up),
        START_TEST(host_that_fails_its_requests_is_repaired_before_one_that_is_down),
        START_TEST(undo_in_an_outage_stays_on_one_host_which_returns),
        START_TEST(later_host_that_fails_its_requests_takes_the_blame),
        START_TEST(late_hosts_wait_for_each_others_rates),
        START_TEST(late_host_that_goes_down_tries_both),
        START_TEST(late_host_keeps_it_once_it_is_proven),
        START_TEST(outage_that_ends_on_the_way_back_costs_a_second_turn),
        START_TEST(outage_of_all_hosts_takes_no_change_back),
        START_TEST(host_on_a_revoked_password_leaves_it_when_the_outage_ends),
        START_TEST(restart_leaves_sick_hosts_to_a_change_of_settings),
        START_TEST(correction_does_not_wait_for_the_down_host_of_a_typo),
        START_TEST(host_that_stays_down_holds_up_no_other_repair),
        START_TEST(failing_late_host_gets_the_completed_settings_beside_a_stopped_change),
        START_TEST(sick_first_host_returns_once_the_others_recover_without_it),
        START_TEST(no_host_hurries_while_the_first_fails_too),
        START_TEST(three_first_hosts_that_fail_as_before_stop_it_until_a_person_resumes),
        START_TEST(host_with_a_fault_of_its_own_keeps_no_repair_from_the_others),
        START_TEST(restart_passes_a_host_that_fails_as_before),
        START_TEST(repaired_first_host_waits_a_minute_in_an_outage_of_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
