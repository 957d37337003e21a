/* Goal: an ordered restart happens once, and succeeds once the new worker is up; at level 7, only if it stays healthy.
 * Method: a scripted host that serves version 2, with a worker that fails in different ways after its restart. */
#include "unit/agent/core/scripted_host.h"

#define HEALTHY_SECONDS 10u

static void order_restart(void)
{
    host.wishes.restart = (struct restart_order){.id = "r1", .healthy_seconds = HEALTHY_SECONDS};
    repeat_answer();
}

static void restart_is_done_after_the_healthy_time(void **state)
{
    (void)state;
    order_restart();
    EXPECT_AFTER(HEALTHY_SECONDS, "stop2 start2 ", true);
    assert_int_equal(host.core.report.restart.step, RESTART_BEGUN);
    EXPECT("", true);
    assert_int_equal(host.core.report.restart.step, RESTART_DONE);
    start_agent();
    order_restart();
    EXPECT("", true);
}

static void restart_without_a_watch_is_done_once_the_worker_is_up(void **state)
{
    (void)state;
    host.wishes.restart = (struct restart_order){.id = "r1"};
    repeat_answer();
    run_until(STATE_RESTART_STARTING);
    host.hanging = "start2 ";
    start_agent();
    EXPECT_AFTER(START_SECONDS - 1, "stop2 start2 ", false);
    assert_int_equal(host.core.report.restart.step, RESTART_BEGUN);
    host.hanging = NULL;
    EXPECT_AFTER(1, "", true);
    assert_int_equal(host.core.report.restart.step, RESTART_DONE);
}

static void restart_drains_and_undrains(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = true;
    order_restart();
    EXPECT("drain2 stop2 start2 undrain2 ", true);
    assert_string_equal(host.direction, "stay");
}

static void drain_that_cannot_be_recorded_holds_an_order_but_no_command(void **state)
{
    (void)state;
    host.traits[2].has_drain = true;
    host.is_disk_full = true;
    order_restart();
    EXPECT("", true);
    assert_int_equal(host.core.report.restart.step, RESTART_FAILED);
    send_command('2', (struct offer){.restart = true});
    EXPECT("stop2 start2 ", true);
}

static void exit_fails_the_restart_although_the_worker_runs_again(void **state)
{
    (void)state;
    order_restart();
    EXPECT("stop2 start2 ", true);
    host.exits = 1;
    EXPECT("", true);
    assert_int_equal(host.core.report.restart.step, RESTART_FAILED);
}

static void failing_probe_fails_the_restart(void **state)
{
    (void)state;
    order_restart();
    EXPECT("stop2 start2 ", true);
    host.hanging = "start2 ";
    EXPECT("", false);
    assert_int_equal(host.core.report.restart.step, RESTART_FAILED);
}

static void next_agent_gives_the_new_worker_its_time_to_start(void **state)
{
    (void)state;
    order_restart();
    run_until(STATE_RESTART_STARTING);
    host.hanging = "start2 ";
    start_agent();
    EXPECT_AFTER(START_SECONDS - 1, "stop2 start2 ", false);
    assert_int_equal(host.core.report.restart.step, RESTART_BEGUN);
    EXPECT("", false);
    assert_int_equal(host.core.report.restart.step, RESTART_FAILED);
}

static void external_service_is_skipped(void **state)
{
    (void)state;
    host.traits[2].is_external = true;
    order_restart();
    EXPECT("", true);
    assert_int_equal(host.core.report.restart.step, RESTART_SKIPPED);
}

static void restart_waits_for_the_end_of_a_trial(void **state)
{
    (void)state;
    host.settings.limits.crash_seconds = 30;
    UPDATE('3');
    order_restart();
    EXPECT_AFTER(25, "stop2 start3 ", true);
    assert_string_equal(host.core.report.hold.id, "r1");
    repeat_answer();
    EXPECT_AFTER(10, "", true);
    repeat_answer();
    EXPECT("stop3 start3 ", true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(restart_is_done_after_the_healthy_time, set_up),
        cmocka_unit_test_setup(restart_without_a_watch_is_done_once_the_worker_is_up, set_up),
        cmocka_unit_test_setup(restart_drains_and_undrains, set_up),
        cmocka_unit_test_setup(drain_that_cannot_be_recorded_holds_an_order_but_no_command, set_up),
        cmocka_unit_test_setup(exit_fails_the_restart_although_the_worker_runs_again, set_up),
        cmocka_unit_test_setup(failing_probe_fails_the_restart, set_up),
        cmocka_unit_test_setup(next_agent_gives_the_new_worker_its_time_to_start, set_up),
        cmocka_unit_test_setup(external_service_is_skipped, set_up),
        cmocka_unit_test_setup(restart_waits_for_the_end_of_a_trial, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
