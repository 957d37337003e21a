/* Goal: a host leaves an unproven revision for the same reasons as a version, and ends on the revision that serves.
 * Method: a scripted host that serves version 2 with revision 1, and is ordered to take revision 2. */
#include "base/logger.h"
#include "support/histories.h"
#include "unit/agent/core/scripted_host.h"

#define OLD           "0000000a.1"
#define NEW           "0000000a.2"
#define TO_OLD        "stop2 start2 with1 "
#define TO_NEW        "stop2 start2 with2 "
#define CRASH_SECONDS 30u

static int set_up_settings(void **state)
{
    (void)set_up(state);
    host.settings.limits.crash_seconds = CRASH_SECONDS;
    host.disk_revisions = (struct revisions){.current = OLD};
    give_settings(false);
    start_agent();
    return 0;
}

static void order_revision(struct restart_order order)
{
    (void)text_print(order.id, sizeof order.id, "r1");
    (void)text_print(order.revision, sizeof order.revision, NEW);
    host.wishes.restart = order;
    repeat_answer();
}

static void take_turn(void)
{
    order_revision((struct restart_order){0});
    EXPECT(TO_NEW, true);
}

/* As a node does once the change has completed. */
static void wish_for_new_revision(void)
{
    host.wishes.revision = (struct revision_wish){.id = NEW, .answer = 1};
}

static void turn_ends_once_the_worker_is_up_whatever_its_errors(void **state)
{
    (void)state;
    host.counted = (struct worker_counts){.errors = 30, .requests = 30};
    take_turn();
    assert_int_equal(host.core.report.restart.step, RESTART_DONE);
    EXPECT_AFTER(100, "", true);
    assert_false(unit_awaits_time(&host.core));
}

static void error_limit_holds_at_level_7(void **state)
{
    (void)state;
    order_revision((struct restart_order){.healthy_seconds = 10});
    EXPECT(TO_NEW, true);
    host.counted = (struct worker_counts){.errors = 30, .requests = 30};
    EXPECT(TO_OLD, true);
    assert_string_equal(host.core.report.restart.detail, "its new worker failed 30 of 30 requests");
}

static void revision_has_no_trial_at_level_7(void **state)
{
    (void)state;
    host.wishes.is_settings_canary = true;
    order_revision((struct restart_order){.healthy_seconds = 1});
    EXPECT(TO_NEW, true);
    host.broken = "with2 ";
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(100, "", false);
}

static void worker_that_does_not_start_returns_in_its_turn(void **state)
{
    (void)state;
    host.broken = "with2 ";
    order_revision((struct restart_order){0});
    EXPECT(TO_NEW TO_OLD, true);
    assert_int_equal(host.core.report.restart.step, RESTART_FAILED);
    host.broken = "with1 with2 ";
    EXPECT_AFTER(200, "", false);
}

static void failure_is_reported_with_the_health_after_the_return(void **state)
{
    (void)state;
    order_revision((struct restart_order){0});
    run_until(STATE_RESTART_LOADING);
    host.broken = "with2 ";
    for (uint32_t steps = 0; host.core.report.restart.step != RESTART_FAILED; take_step())
        assert_true(++steps < SETTLE_STEPS);
    assert_int_equal(report_health(&host.core.report), ARTIFACT_HEALTHY);
}

static void worker_that_keeps_exiting_returns_and_says_why(void **state)
{
    (void)state;
    take_turn();
    host.exits = 2;
    EXPECT("", true);
    host.broken = "with2 ";
    run_until(STATE_RESTART_RETURNING);
    assert_int_equal(report_activity(&host.core.report), ACTIVITY_RESTARTING);
    EXPECT(TO_OLD, true);
    assert_string_equal(host.core.report.revision, OLD);
    assert_string_equal(host.core.report.revision_fault,
                        "its worker ended 3 times and hasn't once run for 30 s: exit code 1");
    repeat_answer();
    EXPECT("", true);
    assert_string_equal(host.core.report.revision_fault, "");
    wish_for_new_revision();
    EXPECT_AFTER(200, "", true);
    assert_string_equal(host.core.report.revision, OLD);
}

static void proven_revision_stays(void **state)
{
    (void)state;
    take_turn();
    EXPECT_AFTER(CRASH_SECONDS, "", true);
    start_agent();
    host.broken = "with2 ";
    EXPECT_AFTER(200, "", false);
}

static void undo_has_no_trial(void **state)
{
    (void)state;
    host.wishes.is_settings_canary = true;
    order_revision((struct restart_order){.is_urgent = true});
    EXPECT(TO_NEW, true);
    host.broken = "with2 ";
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(100, "", false);
}

static void first_host_returns_once_it_is_cut_off(void **state)
{
    (void)state;
    host.wishes.is_settings_canary = true;
    take_turn();
    EXPECT_AFTER(100, "", true);
    start_agent();
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(CANARY_SECONDS - 1, "", true);
    EXPECT(TO_OLD, true);
    assert_non_null(strstr(host.core.report.revision_fault, "reached no node"));
    EXPECT_AFTER(200, "", true);
}

static void repaired_first_host_stays_without_contact(void **state)
{
    (void)state;
    host.wishes.is_settings_canary = true;
    host.counted = (struct worker_counts){.requests = 30};
    EXPECT_AFTER(30, "", true);
    host.counted = (struct worker_counts){.errors = 3000, .requests = 3030};
    EXPECT("", true);
    assert_int_equal(host.core.report.failing, FAILS_NEARLY_ALL);
    take_turn();
    host.counted = (struct worker_counts){.requests = 30};
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(CANARY_SECONDS + 100, "", true);
}

static void first_host_that_was_down_stays_without_contact(void **state)
{
    (void)state;
    host.wishes.is_settings_canary = true;
    host.broken = "with1 ";
    EXPECT_AFTER(30, "", false);
    take_turn();
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(CANARY_SECONDS + 100, "", true);
}

static void released_first_host_stays_without_contact(void **state)
{
    (void)state;
    host.wishes.is_settings_canary = true;
    take_turn();
    host.wishes.is_settings_canary = false;
    host.wishes.is_canary = true;
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(100, "", true);
}

static void broken_drain_holds_no_return_up(void **state)
{
    (void)state;
    host.wishes.is_settings_canary = true;
    take_turn();
    host.traits[2].has_drain = true;
    host.broken = "drain2 ";
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(CANARY_SECONDS + 4, "drain2 " TO_OLD, true);
}

static void short_outage_leaves_the_host_on_the_only_password_that_works(void **state)
{
    (void)state;
    take_turn();
    host.broken = "with1 with2 ";
    EXPECT(TO_OLD TO_NEW, false);
    host.broken = "with1 ";
    EXPECT_AFTER(200, "", true);
    assert_string_equal(host.core.report.revision, NEW);
    assert_string_equal(host.core.report.revision_fault, "");
}

static void host_that_is_down_on_both_tries_them_once_a_minute(void **state)
{
    (void)state;
    take_turn();
    host.broken = "with1 with2 ";
    EXPECT_AFTER(55, TO_OLD TO_NEW, false);
    EXPECT_AFTER(55, TO_OLD TO_NEW, false);
    host.broken = "with2 ";
    EXPECT_AFTER(200, TO_OLD, true);
}

static void completed_revision_is_tried_again_once_the_earlier_one_is_down(void **state)
{
    (void)state;
    order_revision((struct restart_order){0});
    run_until(STATE_RESTART_LOADING);
    host.broken = "with1 with2 ";
    EXPECT(TO_NEW TO_OLD, false);
    host.broken = "with1 ";
    wish_for_new_revision();
    EXPECT_AFTER(200, TO_NEW, true);
}

static void full_disk_delays_a_return_and_ends_a_trial(void **state)
{
    (void)state;
    host.wishes.is_settings_canary = true;
    take_turn();
    host.is_disk_full = true;
    EXPECT_AFTER(CRASH_SECONDS, "", true);
    assert_false(host.core.revisions.on_trial);
    host.lost_ms = host.now_ms;
    EXPECT_AFTER(100, "", true);
    assert_string_equal(host.core.report.revision, NEW);
    host.is_disk_full = false;
    EXPECT_AFTER(65, TO_OLD, true);
}

static void crash_at_any_step_changes_no_outcome(void **state)
{
    (void)state;
    static const struct {
        const char *broken, *hanging, *revision;
        bool is_cut_off;
    } stories[] = {{.revision = NEW},
                   {.broken = "with2 ", .revision = OLD},
                   {.is_cut_off = true, .revision = OLD},
                   {.is_cut_off = true, .broken = "with1 ", .revision = NEW},
                   {.is_cut_off = true, .hanging = "with1 ", .revision = NEW}};
    for (size_t i = 0; i < sizeof stories / sizeof stories[0]; i++)
        for (uint32_t crash_at = 0; crash_at < 900; crash_at++) {
            if (!history_is_played(crash_at + i))
                continue;
            (void)set_up_settings(state);
            host.wishes.is_settings_canary = true;
            order_revision((struct restart_order){0});
            run_until(STATE_RESTART_LOADING);
            for (uint32_t step = 0; step < 3000; step++, take_step()) {
                if (step == crash_at)
                    start_agent();
                if (step != SETTLE_STEPS)
                    continue;
                host.broken = stories[i].broken;
                host.hanging = stories[i].hanging;
                host.lost_ms = stories[i].is_cut_off ? host.now_ms : 0;
            }
            assert_string_equal(host.started.revision, stories[i].revision);
            assert_true(host.core.report.well && !host.core.report.is_behind &&
                        !host.disk_revisions.owes_restart);
            assert_int_equal(host.core.report.restart.step, RESTART_DONE);
        }
}

static void undo_of_code_at_any_step_takes_no_revision_back(void **state)
{
    (void)state;
    for (uint32_t steps = 0; steps < SETTLE_STEPS; steps++) {
        (void)set_up_settings(state);
        host.traits[2].has_drain = true;
        order_revision((struct restart_order){0});
        run_until(STATE_RESTART_LOADING);
        host.hanging = steps % 2 ? "start2 " : NULL;
        take_steps(steps / 2);
        const bool has_swapped = strcmp(host.core.revisions.current, NEW) == 0;
        ROLL_BACK('1');
        run_for_seconds(10);
        assert_true(host.core.report.well);
        assert_string_equal(host.core.report.now.version, "1");
        assert_true(!has_swapped || strcmp(host.started.revision, NEW) == 0);
        assert_int_equal(host.core.report.restart.step,
                         strcmp(host.started.revision, NEW) == 0 ? RESTART_DONE : RESTART_FAILED);
        assert_string_equal(host.core.revisions.failure, "");
    }
}

static void exits_of_another_version_do_not_count(void **state)
{
    (void)state;
    take_turn();
    ROLL_BACK('1');
    EXPECT("stop2 start1 with2 ", true);
    host.broken = "start1 ";
    EXPECT_AFTER(200, "", false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(turn_ends_once_the_worker_is_up_whatever_its_errors, set_up_settings),
        cmocka_unit_test_setup(error_limit_holds_at_level_7, set_up_settings),
        cmocka_unit_test_setup(revision_has_no_trial_at_level_7, set_up_settings),
        cmocka_unit_test_setup(worker_that_does_not_start_returns_in_its_turn, set_up_settings),
        cmocka_unit_test_setup(failure_is_reported_with_the_health_after_the_return, set_up_settings),
        cmocka_unit_test_setup(worker_that_keeps_exiting_returns_and_says_why, set_up_settings),
        cmocka_unit_test_setup(proven_revision_stays, set_up_settings),
        cmocka_unit_test_setup(undo_has_no_trial, set_up_settings),
        cmocka_unit_test_setup(first_host_returns_once_it_is_cut_off, set_up_settings),
        cmocka_unit_test_setup(repaired_first_host_stays_without_contact, set_up_settings),
        cmocka_unit_test_setup(first_host_that_was_down_stays_without_contact, set_up_settings),
        cmocka_unit_test_setup(released_first_host_stays_without_contact, set_up_settings),
        cmocka_unit_test_setup(broken_drain_holds_no_return_up, set_up_settings),
        cmocka_unit_test_setup(short_outage_leaves_the_host_on_the_only_password_that_works, set_up_settings),
        cmocka_unit_test_setup(host_that_is_down_on_both_tries_them_once_a_minute, set_up_settings),
        cmocka_unit_test_setup(completed_revision_is_tried_again_once_the_earlier_one_is_down,
                               set_up_settings),
        cmocka_unit_test_setup(full_disk_delays_a_return_and_ends_a_trial, set_up_settings),
        cmocka_unit_test_setup(crash_at_any_step_changes_no_outcome, set_up_settings),
        cmocka_unit_test_setup(undo_of_code_at_any_step_takes_no_revision_back, set_up_settings),
        cmocka_unit_test_setup(exits_of_another_version_do_not_count, set_up_settings),
    };
    logger_level_set(LOGGER_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
