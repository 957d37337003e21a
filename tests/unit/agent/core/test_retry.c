/* Goal: a host asks again for a version that it gave up, but only while nothing serves.
 * Method: a scripted host on which version 2 doesn't run, and version 3 fails at one step. */
#include "unit/agent/core/scripted_host.h"

static void versions_alternate_while_neither_starts(void **state)
{
    (void)state;
    host.broken = "start2 start3 ";
    UPDATE('3');
    EXPECT("stop2 start3 stop3 start2 ", false);
    send_offer('3', (struct offer){.is_retry = true}); /* too early */
    EXPECT("", false);
    assert_true(host.core.report.wants_retry);
    host.broken = "start2 ";
    send_offer('3', (struct offer){.is_retry = true});
    EXPECT("stop2 start3 ", true);
    assert_false(host.core.report.wants_retry || host.core.report.failed);
}

/* The node chooses among the versions by that count, so a step of two would skip one of them for ever. */
static void try_that_starts_and_fails_its_trial_counts_once(void **state)
{
    (void)state;
    host.settings.limits.crash_seconds = 30;
    host.broken = "start2 start3 ";
    UPDATE('3');
    EXPECT("stop2 start3 stop3 start2 ", false);
    EXPECT("", false);
    host.broken = "start2 ";
    send_offer('3', (struct offer){.is_retry = true});
    EXPECT("stop2 start3 ", true);
    host.broken = "start2 start3 ";
    EXPECT("stop3 start2 ", false);
    assert_int_equal(host.core.report.retries, 1);
}

static void restored_data_bars_a_retry(void **state)
{
    (void)state;
    host.traits[2].has_apply = host.has_backup = true;
    host.broken = "start2 start3 ";
    UPDATE('3');
    take_steps(50 * SETTLE_STEPS);
    assert_false(host.core.report.wants_retry);
}

static void refused_update_is_retried_but_no_refused_rollback(void **state)
{
    (void)state;
    host.broken = "start2 fetch1 fetch3 ";
    UPDATE('3');
    EXPECT_AFTER(10, "", false);
    assert_true(host.core.report.wants_retry);
    ROLL_BACK('1');
    EXPECT_AFTER(100, "", false);
    assert_false(host.core.report.wants_retry);
}

static void serving_host_asks_for_no_retry(void **state)
{
    (void)state;
    host.broken = "start3 ";
    UPDATE('3');
    EXPECT_AFTER(100, "stop2 start3 stop3 start2 ", true);
    assert_false(host.core.report.wants_retry);
}

static void slow_worker_gets_its_time_to_start_before_a_retry(void **state)
{
    (void)state;
    host.hanging = "start2 ";
    host.broken = "fetch3 ";
    UPDATE('3');
    EXPECT_AFTER(START_SECONDS - 1, "", false);
    assert_false(host.core.report.wants_retry);
    EXPECT("", false);
    assert_true(host.core.report.wants_retry);
}

static void retry_is_dropped_if_the_worker_recovers_during_the_download(void **state)
{
    (void)state;
    host.broken = "start2 fetch3 ";
    UPDATE('3');
    EXPECT_AFTER(10, "", false);
    host.hanging = "fetch3 ";
    send_offer('3', (struct offer){.is_retry = true});
    run_until(STATE_FETCHING);
    host.broken = NULL;
    EXPECT("", true);
    host.hanging = NULL;
    EXPECT("", true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(versions_alternate_while_neither_starts, set_up),
        cmocka_unit_test_setup(try_that_starts_and_fails_its_trial_counts_once, set_up),
        cmocka_unit_test_setup(restored_data_bars_a_retry, set_up),
        cmocka_unit_test_setup(refused_update_is_retried_but_no_refused_rollback, set_up),
        cmocka_unit_test_setup(serving_host_asks_for_no_retry, set_up),
        cmocka_unit_test_setup(slow_worker_gets_its_time_to_start_before_a_retry, set_up),
        cmocka_unit_test_setup(retry_is_dropped_if_the_worker_recovers_during_the_download, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
