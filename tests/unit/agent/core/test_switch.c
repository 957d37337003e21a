/* Goal: a switch tells its hooks where the host goes, notes what was rolled back, and is cut short only for a reason.
 * Method: a scripted host that serves version 2, and switches to another one. */
#include "unit/agent/core/scripted_host.h"

static void apply_is_told_the_direction_of_the_offer(void **state)
{
    static const char *const told[] = {[DIRECTION_FORWARD] = "forward",
                                       [DIRECTION_BACKWARD] = "back",
                                       [DIRECTION_ESCAPE_FORWARD] = "forward",
                                       [DIRECTION_ESCAPE_BACKWARD] = "back",
                                       [DIRECTION_ROLLBACK] = "back"};
    for (enum offer_direction direction = DIRECTION_FORWARD; direction <= DIRECTION_ROLLBACK; direction++) {
        set_up(state);
        host.traits[3].has_apply = true;
        send_offer('3', (struct offer){.direction = direction});
        EXPECT("stop2 apply3 start3 ", true);
        assert_string_equal(host.direction, told[direction]);
    }
}

static void apply_is_told_back_after_a_failed_start(void **state)
{
    (void)state;
    host.traits[2].has_apply = true;
    host.broken = "start3 ";
    UPDATE('3');
    EXPECT("stop2 apply2 start3 stop3 apply2 start2 ", true);
    assert_string_equal(host.direction, "back");
}

static void apply_is_told_stay_after_a_failed_before(void **state)
{
    (void)state;
    host.traits[2].has_apply = host.traits[3].has_before = true;
    host.broken = "before3 ";
    UPDATE('3');
    EXPECT("before3 apply2 ", true);
    assert_string_equal(host.direction, "stay");
}

/* `edgectl` never chooses a marked version as the one to revert to. */
static void only_the_cluster_marks_a_version_as_rolled_back(void **state)
{
    (void)state;
    REVERT('1');
    EXPECT("stop2 start1 ", true);
    assert_string_equal(host.core.report.kept[1].version, "2");
    assert_false(host.core.report.kept[1].was_rolled_back);
    ROLL_BACK('2');
    EXPECT("stop1 start2 ", true);
    assert_string_equal(host.core.report.kept[1].version, "1");
    assert_true(host.core.report.kept[1].was_rolled_back);
}

static void stopping_agent_leaves_the_start_to_the_next_one(void **state)
{
    (void)state;
    host.hanging = "start3 ";
    UPDATE('3');
    EXPECT("stop2 start3 ", false);
    host.wishes.is_stopping = true;
    run_until(STATE_EXITED);
    start_agent();
    host.hanging = NULL;
    EXPECT("", true);
    assert_string_equal(host.core.report.now.version, "3");
}

static void worker_that_does_not_stop_is_tried_every_five_seconds(void **state)
{
    (void)state;
    host.broken = "start3 stop3 ";
    UPDATE('3');
    EXPECT_AFTER(14, "stop2 start3 stop3 stop3 stop3 ", false);
    host.broken = NULL;
    EXPECT("stop3 start2 ", true);
}

/* An agent that has just started has no offer either. */
static void before_is_cancelled_only_when_a_node_withdraws_the_offer(void **state)
{
    (void)state;
    host.traits[3].has_before = true;
    host.hanging = "before3 ";
    UPDATE('3');
    kill_agent_in(STATE_RUNNING_BEFORE, 1);
    EXPECT("", false);
    wishes_take_answer(&host.wishes, NULL, false, host.core.report.offer_id, host.now_ms);
    EXPECT("before3 ", true);
    assert_false(host.core.report.failed);
}

static void start_is_aborted_only_for_its_own_version(void **state)
{
    (void)state;
    host.hanging = "start3 ";
    UPDATE('3');
    EXPECT("stop2 start3 ", false);
    send_offer('1', (struct offer){.aborts = true});
    EXPECT("", false);
    send_offer('3', (struct offer){.aborts = true});
    EXPECT("stop3 start2 ", true);
    assert_false(host.core.report.failed);
}

static void command_interrupts_an_update_but_not_itself(void **state)
{
    (void)state;
    host.hanging = "start1 start3 ";
    UPDATE('3');
    EXPECT("stop2 start3 ", false);
    ACTIVATE('1');
    host.wishes.command.release.sha256[0] = '\0'; /* a version on disk needs no digest */
    EXPECT("stop3 start2 stop2 start1 ", false);
}

static void full_disk_refuses_an_update_before_anything_is_touched(void **state)
{
    (void)state;
    host.is_disk_full = true;
    UPDATE('3');
    EXPECT("", true);
    assert_non_null(strstr(host.core.report.detail, "the journal can't be written"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(apply_is_told_the_direction_of_the_offer),
        cmocka_unit_test_setup(apply_is_told_back_after_a_failed_start, set_up),
        cmocka_unit_test_setup(apply_is_told_stay_after_a_failed_before, set_up),
        cmocka_unit_test_setup(only_the_cluster_marks_a_version_as_rolled_back, set_up),
        cmocka_unit_test_setup(stopping_agent_leaves_the_start_to_the_next_one, set_up),
        cmocka_unit_test_setup(worker_that_does_not_stop_is_tried_every_five_seconds, set_up),
        cmocka_unit_test_setup(before_is_cancelled_only_when_a_node_withdraws_the_offer, set_up),
        cmocka_unit_test_setup(start_is_aborted_only_for_its_own_version, set_up),
        cmocka_unit_test_setup(command_interrupts_an_update_but_not_itself, set_up),
        cmocka_unit_test_setup(full_disk_refuses_an_update_before_anything_is_touched, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
