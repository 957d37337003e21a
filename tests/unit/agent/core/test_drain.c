/* Goal: a version that may get traffic is drained before it stops, and every drain is followed by the right undrain.
 * Method: a scripted host, whose versions have one hook, both or none. */
#include "unit/agent/core/scripted_host.h"

static void drain_is_paid_after_a_crash_at_any_step(void **state)
{
    for (uint32_t steps = 0; steps < SETTLE_STEPS; steps++) {
        set_up(state);
        host.traits[2].has_drain = host.traits[2].has_undrain = true;
        UPDATE('3');
        take_steps(steps);
        start_agent();
        UPDATE('3');
        take_steps(SETTLE_STEPS);
        assert_non_null(strstr(host.deeds, "drain2 stop2 start3 undrain2 "));
        assert_true(host.core.report.well);
    }
}

static void failed_drain_holds_an_update_but_no_rollback(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = host.traits[1].has_undrain = true;
    host.broken = "drain2 ";
    UPDATE('3');
    EXPECT("drain2 undrain2 ", true);
    assert_int_equal(host.drain_seconds, 0);
    ROLL_BACK('1');
    EXPECT("drain2 stop2 start1 undrain1 ", true);
    assert_int_equal(host.drain_seconds, 7);
}

static void shutdown_limits_a_slow_drain(void **state)
{
    (void)state;
    host.traits[2].has_drain = true;
    host.traits[2].hooks_ms = 600000;
    host.wishes.leave = LEAVE_ANYWAY;
    EXPECT("drain2 stop2 ", false);
    assert_int_equal(host.drain_seconds, 120);
}

static void failed_undrain_is_no_failed_start(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = true;
    host.broken = "undrain2 ";
    ROLL_BACK('1');
    EXPECT("drain2 stop2 start1 undrain2 ", false);
    assert_true(host.core.report.owes_undrain);
    assert_false(host.core.report.failed);
    host.broken = NULL;
    EXPECT("undrain2 ", true);
}

static void version_without_a_worker_is_drained_too(void **state)
{
    (void)state;
    host.traits[2] = (struct version_traits){.has_drain = true, .has_undrain = true};
    host.keeper = (struct release){0};
    UPDATE('3');
    EXPECT("drain2 start3 undrain2 ", true);
}

/* Version 1 has no hooks, so it borrows an `undrain`. */
static void undrain_of_the_last_drained_version_replaces_a_broken_one(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = true;
    host.traits[3].has_drain = host.traits[3].has_undrain = true;
    host.broken = "undrain2 undrain3 ";
    UPDATE('3');
    EXPECT("drain2 stop2 start3 undrain3 ", false);
    host.broken = "undrain2 ";
    ROLL_BACK('1');
    EXPECT("drain3 stop3 start1 undrain3 ", true);
}

static void drain_without_an_undrain_keeps_the_earlier_debt(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = host.traits[3].has_drain = true;
    host.broken = "undrain2 ";
    UPDATE('3');
    EXPECT("drain2 stop2 start3 undrain2 ", false);
    host.broken = NULL;
    ROLL_BACK('1');
    EXPECT("drain3 stop3 start1 undrain2 ", true);
}

static void unreadable_manifest_postpones_the_undrain(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = host.traits[3].has_undrain = true;
    host.broken = "load3 ";
    UPDATE('3');
    EXPECT("drain2 stop2 start3 ", false);
    assert_true(host.core.report.is_drained);
    host.broken = NULL;
    EXPECT("undrain3 ", true);
}

static void manifest_of_the_drainer_is_needed_only_to_borrow_its_undrain(void **state)
{
    for (unsigned has_own = 0; has_own < 2; has_own++) {
        set_up(state);
        host.traits[2].has_drain = host.traits[2].has_undrain = true;
        host.traits[3].has_undrain = has_own;
        UPDATE('3');
        run_until(STATE_STARTING);
        host.broken = "load2 ";
        EXPECT(has_own ? "drain2 stop2 start3 undrain3 " : "drain2 stop2 start3 ", has_own);
    }
}

static void undrain_waits_for_an_owed_apply(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = host.traits[2].has_apply = true;
    host.traits[2].is_external = true;
    host.broken = "apply2 ";
    UPDATE('3');
    EXPECT("drain2 stop2 apply2 apply2 ", false);
    host.broken = NULL;
    EXPECT("apply2 start2 undrain2 ", true);
}

static void service_that_may_still_run_the_bad_version_stays_drained(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[2].has_undrain = host.traits[2].has_apply = true;
    host.traits[1].is_external = true;
    host.broken = "apply2 ";
    ROLL_BACK('1');
    EXPECT("drain2 stop2 apply2 start1 ", false);
    ACTIVATE('1');
    EXPECT("undrain2 ", true);
}

static void failed_drain_holds_no_command_and_no_update_of_an_unhealthy_worker(void **state)
{
    (void)state;
    host.traits[2].has_drain = host.traits[3].has_drain = true;
    host.broken = "drain2 drain3 ";
    host.hanging = "start2 ";
    UPDATE('3');
    EXPECT("drain2 stop2 start3 ", true);
    ACTIVATE('1');
    EXPECT("drain3 stop3 start1 ", true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(drain_is_paid_after_a_crash_at_any_step, set_up),
        cmocka_unit_test_setup(failed_drain_holds_an_update_but_no_rollback, set_up),
        cmocka_unit_test_setup(failed_undrain_is_no_failed_start, set_up),
        cmocka_unit_test_setup(shutdown_limits_a_slow_drain, set_up),
        cmocka_unit_test_setup(version_without_a_worker_is_drained_too, set_up),
        cmocka_unit_test_setup(undrain_of_the_last_drained_version_replaces_a_broken_one, set_up),
        cmocka_unit_test_setup(drain_without_an_undrain_keeps_the_earlier_debt, set_up),
        cmocka_unit_test_setup(unreadable_manifest_postpones_the_undrain, set_up),
        cmocka_unit_test(manifest_of_the_drainer_is_needed_only_to_borrow_its_undrain),
        cmocka_unit_test_setup(undrain_waits_for_an_owed_apply, set_up),
        cmocka_unit_test_setup(service_that_may_still_run_the_bad_version_stays_drained, set_up),
        cmocka_unit_test_setup(failed_drain_holds_no_command_and_no_update_of_an_unhealthy_worker, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
