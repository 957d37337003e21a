/* Goal: an update waits for the window and for a sound `hold`, and begins only if it is still wanted then.
 * Method: a scripted host that serves version 2, and is offered others. */
#include "unit/agent/core/scripted_host.h"

static void make_worker_busy(void)
{
    host.traits[2].has_hold = true;
    host.hold_answer = ERROR_BUSY;
}

static void update_waits_for_the_window_and_then_for_the_node(void **state)
{
    (void)state;
    host.is_window_closed = true;
    UPDATE('3');
    EXPECT("", true);
    assert_string_equal(host.core.report.hold.id, "3");
    host.is_window_closed = false;
    EXPECT("", true);
    repeat_answer();
    EXPECT("stop2 start3 ", true);
    assert_string_equal(host.core.report.hold.id, "");
}

static void override_of_the_window_is_for_a_worker_that_fails_its_requests(void **state)
{
    (void)state;
    host.is_window_closed = true;
    host.counted = (struct worker_counts){.errors = 3000, .requests = 100000};
    send_offer('3', (struct offer){.despite_window = true});
    EXPECT_AFTER(30, "", true);
    repeat_answer();
    EXPECT("", true);
    host.counted = (struct worker_counts){.errors = 30000, .requests = 130000};
    EXPECT("", true);
    repeat_answer();
    EXPECT("stop2 start3 ", true);
}

static void busy_worker_is_asked_less_and_less_often(void **state)
{
    (void)state;
    make_worker_busy();
    UPDATE('3');
    EXPECT_AFTER(60, "", true);
    assert_in_range(host.holds, 7, 10);
    host.hold_answer = ERROR_OK;
    EXPECT_AFTER(11, "", true);
    repeat_answer();
    EXPECT("stop2 start3 ", true);
}

static void unhealthy_worker_holds_only_as_long_as_a_start_may_take(void **state)
{
    (void)state;
    make_worker_busy();
    host.hanging = "start2 ";
    UPDATE('3');
    EXPECT_AFTER(START_SECONDS - 5, "", false);
    repeat_answer();
    EXPECT_AFTER(10, "", false);
    repeat_answer();
    EXPECT("stop2 start3 ", true);
}

static void hold_that_gives_no_answer_is_passed_over(void **state)
{
    (void)state;
    host.traits[2].has_hold = true;
    host.hold_answer = ERROR_UNAVAILABLE;
    UPDATE('3');
    EXPECT_AFTER(10, "", true);
    assert_int_equal(host.holds, HOLD_MISSES_MAX);
    repeat_answer();
    EXPECT("stop2 start3 ", true);
}

static void neither_a_rollback_nor_a_command_waits(void **state)
{
    (void)state;
    make_worker_busy();
    host.is_window_closed = true;
    ROLL_BACK('1');
    EXPECT("stop2 start1 ", true);
    ACTIVATE('3');
    EXPECT("stop1 start3 ", true);
    assert_int_equal(host.holds, 0);
}

static void newer_offer_ends_the_wait_of_the_old_one_at_once(void **state)
{
    (void)state;
    make_worker_busy();
    UPDATE('3');
    EXPECT("", true);
    assert_false(unit_has_work(&host.core, &host.wishes));
    UPDATE('1');
    assert_true(unit_has_work(&host.core, &host.wishes));
    EXPECT("", true);
    host.hold_answer = ERROR_OK;
    EXPECT("", true);
    repeat_answer();
    EXPECT("stop2 start1 ", true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(update_waits_for_the_window_and_then_for_the_node, set_up),
        cmocka_unit_test_setup(override_of_the_window_is_for_a_worker_that_fails_its_requests, set_up),
        cmocka_unit_test_setup(busy_worker_is_asked_less_and_less_often, set_up),
        cmocka_unit_test_setup(unhealthy_worker_holds_only_as_long_as_a_start_may_take, set_up),
        cmocka_unit_test_setup(hold_that_gives_no_answer_is_passed_over, set_up),
        cmocka_unit_test_setup(neither_a_rollback_nor_a_command_waits, set_up),
        cmocka_unit_test_setup(newer_offer_ends_the_wait_of_the_old_one_at_once, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
