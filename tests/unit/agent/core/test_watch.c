/* Goal: a new version is given up only for its own crashes, or as a canary that is cut off; and no sweep comes too early.
 * Method: a scripted host that leaves version 2, and whose new worker or network then fails. */
#include "unit/agent/core/scripted_host.h"

static void begin_trial(void)
{
    host.settings.limits.crash_seconds = 30;
    UPDATE('3');
    EXPECT("stop2 start3 ", true);
}

/* --- the trial --- */

static void version_that_keeps_exiting_is_reverted(void **state)
{
    (void)state;
    begin_trial();
    host.broken = "start3 ";
    EXPECT("stop3 start2 ", true);
    assert_int_equal(host.core.report.failure, FAILURE_CRASH);
}

static void version_with_no_rollback_stays_although_it_keeps_exiting(void **state)
{
    (void)state;
    host.traits[3].no_rollback = true;
    begin_trial();
    host.broken = "start3 ";
    EXPECT("", false);
    assert_int_equal(host.core.report.failure, FAILURE_CRASH);
}

static void refuse_on_full_disk(struct offer offer)
{
    host.is_disk_full = true;
    send_offer('1', offer);
    EXPECT("", true);
    host.is_disk_full = false;
}

static void refused_switch_does_not_lift_no_rollback(void **state)
{
    (void)state;
    host.traits[3].no_rollback = true;
    begin_trial();
    refuse_on_full_disk((struct offer){0});
    host.broken = "start3 ";
    EXPECT("", false);
}

static void refused_rollback_does_not_change_how_a_trial_ends(void **state)
{
    (void)state;
    begin_trial();
    host.traits[2].has_apply = true;
    refuse_on_full_disk((struct offer){.direction = DIRECTION_ROLLBACK});
    host.broken = "start3 ";
    EXPECT("stop3 apply2 start2 ", true);
    assert_string_equal(host.direction, "back");
}

static void older_version_gets_no_trial(void **state)
{
    (void)state;
    host.settings.limits.crash_seconds = 30;
    send_offer('1', (struct offer){.direction = DIRECTION_BACKWARD});
    EXPECT("stop2 start1 ", true);
    host.broken = "start1 ";
    EXPECT("", false);
}

static void staged_flag_ends_the_trial(void **state)
{
    (void)state;
    begin_trial();
    host.has_staged_flags = true;
    host.broken = "start3 ";
    EXPECT("", false);
    assert_false(host.core.report.failed);
}

/* --- a canary --- */

static void canary_is_reverted_only_after_it_has_lost_contact(void **state)
{
    (void)state;
    host.wishes.is_canary = true;
    UPDATE('3');
    EXPECT_AFTER(100, "stop2 start3 ", true);
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(CANARY_SECONDS - 1, "", true);
    EXPECT("stop3 start2 ", true);
    assert_false(host.core.report.failed);
}

static void lost_contact_undoes_no_rollback(void **state)
{
    (void)state;
    host.wishes.is_canary = true;
    ROLL_BACK('1');
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(100, "stop2 start1 ", true);
}

static void released_canary_stays_without_contact(void **state)
{
    (void)state;
    host.wishes.is_canary = true;
    UPDATE('3');
    EXPECT("stop2 start3 ", true);
    host.wishes.is_canary = false;
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(100, "", true);
}

/* --- the sweep after the agent's start --- */

/* The first answer may ask for a version that the last agent has downloaded. */
static void first_sweep_waits_for_a_node(void **state)
{
    (void)state;
    EXPECT("", true);
    assert_int_equal(host.sweeps, 0);
    repeat_answer();
    EXPECT("", true);
    assert_int_equal(host.sweeps, 1);
}

static void host_without_a_cluster_sweeps_at_once(void **state)
{
    (void)state;
    host.settings.url_count = 0;
    EXPECT("", true);
    assert_int_equal(host.sweeps, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(version_that_keeps_exiting_is_reverted, set_up),
        cmocka_unit_test_setup(version_with_no_rollback_stays_although_it_keeps_exiting, set_up),
        cmocka_unit_test_setup(refused_switch_does_not_lift_no_rollback, set_up),
        cmocka_unit_test_setup(refused_rollback_does_not_change_how_a_trial_ends, set_up),
        cmocka_unit_test_setup(older_version_gets_no_trial, set_up),
        cmocka_unit_test_setup(staged_flag_ends_the_trial, set_up),
        cmocka_unit_test_setup(canary_is_reverted_only_after_it_has_lost_contact, set_up),
        cmocka_unit_test_setup(lost_contact_undoes_no_rollback, set_up),
        cmocka_unit_test_setup(released_canary_stays_without_contact, set_up),
        cmocka_unit_test_setup(first_sweep_waits_for_a_node, set_up),
        cmocka_unit_test_setup(host_without_a_cluster_sweeps_at_once, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
