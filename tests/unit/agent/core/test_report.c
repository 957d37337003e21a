/* Goal: the report says only what the agent knows, and the control plane hears of each change that matters.
 * Method: a scripted host; the report is read as the sync reads it. */
#include "unit/agent/core/scripted_host.h"

static enum artifact_activity read_activity(void)
{
    struct unit_report report = host.core.report;
    report_add_wishes(&report, &host.wishes);
    return report_activity(&report);
}

static void health_is_unknown_before_the_first_look_and_during_a_switch(void **state)
{
    (void)state;
    assert_int_equal(report_health(&host.core.report), ARTIFACT_HEALTH_UNKNOWN);
    EXPECT("", true);
    assert_int_equal(report_health(&host.core.report), ARTIFACT_HEALTHY);
    UPDATE('3');
    run_until(STATE_STARTING);
    assert_int_equal(report_health(&host.core.report), ARTIFACT_HEALTH_UNKNOWN);
}

static void reason_goes_when_the_worker_recovers(void **state)
{
    (void)state;
    host.hanging = "start2 ";
    EXPECT("", false);
    assert_int_equal(report_health(&host.core.report), ARTIFACT_UNHEALTHY);
    assert_string_equal(host.core.report.why, "its probe fails");
    host.hanging = NULL;
    EXPECT("", true);
    assert_string_equal(host.core.report.why, "");
}

static void activity_follows_an_update(void **state)
{
    (void)state;
    host.is_window_closed = true;
    host.broken = "start3 ";
    UPDATE('3');
    assert_int_equal(read_activity(), ACTIVITY_PREPARING);
    EXPECT("", true);
    assert_int_equal(read_activity(), ACTIVITY_WAITING);
    host.is_window_closed = false;
    EXPECT("", true);
    repeat_answer();
    run_until(STATE_STARTING);
    assert_int_equal(read_activity(), ACTIVITY_SWITCHING);
    run_until(STATE_STARTING_BACK);
    assert_int_equal(read_activity(), ACTIVITY_RETURNING);
    EXPECT("stop2 start3 stop3 start2 ", true);
    assert_int_equal(read_activity(), ACTIVITY_IDLE);
}

static void failed_update_says_where_and_why(void **state)
{
    static const struct {
        const char *broken, *detail;
        enum artifact_failure failure;
    } cases[] = {
        {"fetch3 ", "fetch3 fails", FAILURE_DOWNLOAD},
        {"check3 ", "check3 fails", FAILURE_CHECK},
        {"before3 ", "version 3 failed to start: before3 fails", FAILURE_HOOK},
        {"start3 ", "version 3 failed to start: it stopped with exit code 1", FAILURE_START},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        set_up(state);
        host.traits[3].has_before = true;
        host.broken = cases[i].broken;
        UPDATE('3');
        take_steps(SETTLE_STEPS);
        assert_int_equal(host.core.report.failure, cases[i].failure);
        assert_string_equal(host.core.report.detail, cases[i].detail);
        assert_false(host.core.report.rollback_has_failed);
    }
}

static void calm_host_has_no_news(void **state)
{
    (void)state;
    EXPECT("", true);
    assert_true(host.core.has_news);
    host.core.has_news = false;
    EXPECT_AFTER(100, "", true);
    assert_false(host.core.has_news);
}

static void clearing_a_failed_borrowed_hook_is_news(void **state)
{
    (void)state;
    host.traits[2].has_apply = true;
    host.broken = "apply2 ";
    ROLL_BACK('1');
    EXPECT("stop2 apply2 start1 ", true);
    assert_true(host.core.report.borrowed_hook_failed);
    host.core.has_news = false;
    ACTIVATE('1');
    EXPECT("", true);
    assert_false(host.core.report.borrowed_hook_failed);
    assert_true(host.core.has_news);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(health_is_unknown_before_the_first_look_and_during_a_switch, set_up),
        cmocka_unit_test_setup(reason_goes_when_the_worker_recovers, set_up),
        cmocka_unit_test_setup(activity_follows_an_update, set_up),
        cmocka_unit_test(failed_update_says_where_and_why),
        cmocka_unit_test_setup(calm_host_has_no_news, set_up),
        cmocka_unit_test_setup(clearing_a_failed_borrowed_hook_is_news, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
