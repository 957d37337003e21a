/* Goal: a prefetch runs nothing, is never reported, and gives way to anything else.
 * Method: the scripted host, which serves 2 and is told that 3 will come. */
#include "unit/agent/core/scripted_host.h"

#define ANNOUNCE(version) send_offer(version, (struct offer){.is_prefetch = true})

static void begin_long_prefetch(void)
{
    host.hanging = "prefetch3 ";
    ANNOUNCE('3');
    run_until(STATE_PREFETCHING);
    take_steps(5);
}

static void version_is_fetched_once_and_stays_for_its_offer(void **state)
{
    (void)state;
    ANNOUNCE('3');
    EXPECT_AFTER(300, "prefetch3 ", true);
    assert_string_equal(host.disk.offer_id, "");
    const uint32_t sweeps = host.sweeps;
    UPDATE('3');
    run_until(STATE_CHECKING);
    assert_int_equal(host.sweeps, sweeps);
    EXPECT("stop2 start3 ", true);
}

static void failure_is_not_reported_and_the_offer_tries_again(void **state)
{
    (void)state;
    take_steps(5);
    host.core.has_news = false;
    host.broken = "prefetch3 ";
    ANNOUNCE('3');
    EXPECT_AFTER(300, "prefetch3 ", true);
    assert_false(host.core.has_news || host.core.report.failed);
    UPDATE('3');
    EXPECT("stop2 start3 ", true);
}

static void busy_nodes_are_asked_less_and_less(void **state)
{
    (void)state;
    host.broken = "busy3 ";
    ANNOUNCE('3');
    EXPECT_AFTER(30, "prefetch3 prefetch3 prefetch3 ", true);
}

static void rollback_cancels_it_and_waits_for_no_sweep(void **state)
{
    (void)state;
    begin_long_prefetch();
    const uint32_t sweeps = host.sweeps;
    ROLL_BACK('1');
    run_until(STATE_BEGINNING);
    assert_int_equal(host.sweeps, sweeps);
    EXPECT("cancel3 stop2 start1 ", true);
}

static void offer_of_another_version_gets_its_room(void **state)
{
    (void)state;
    host.disk.kept[1] = (struct release){0};
    start_agent();
    begin_long_prefetch();
    UPDATE('1');
    run_until(STATE_CLEARING);
    assert_string_equal(host.core.prefetch.wish.release.sha256, "");
}

static void failing_worker_cancels_it(void **state)
{
    (void)state;
    begin_long_prefetch();
    host.hanging = "prefetch3 start2 ";
    EXPECT("cancel3 ", false);
    host.hanging = NULL;
    EXPECT("prefetch3 ", true);
}

static void it_waits_for_the_end_of_a_trial(void **state)
{
    (void)state;
    host.settings.limits.crash_seconds = 60;
    host.disk.on_trial = true;
    start_agent();
    ANNOUNCE('3');
    EXPECT_AFTER(50, "", true);
    EXPECT_AFTER(20, "prefetch3 ", true);
}

static void it_is_swept_only_when_a_current_node_drops_it(void **state)
{
    (void)state;
    ANNOUNCE('3');
    EXPECT("prefetch3 ", true);
    const uint32_t sweeps = host.sweeps;
    wishes_take_answer(&host.wishes, NULL, true, "", host.now_ms);
    EXPECT("", true);
    assert_int_equal(host.sweeps, sweeps);
    wishes_take_answer(&host.wishes, NULL, false, "", host.now_ms);
    EXPECT("", true);
    assert_int_equal(host.sweeps, sweeps + 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(version_is_fetched_once_and_stays_for_its_offer, set_up),
        cmocka_unit_test_setup(failure_is_not_reported_and_the_offer_tries_again, set_up),
        cmocka_unit_test_setup(busy_nodes_are_asked_less_and_less, set_up),
        cmocka_unit_test_setup(rollback_cancels_it_and_waits_for_no_sweep, set_up),
        cmocka_unit_test_setup(offer_of_another_version_gets_its_room, set_up),
        cmocka_unit_test_setup(failing_worker_cancels_it, set_up),
        cmocka_unit_test_setup(it_waits_for_the_end_of_a_trial, set_up),
        cmocka_unit_test_setup(it_is_swept_only_when_a_current_node_drops_it, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
