/* Goal: a restart gives each host one turn, waits for each proof, stops at a failure, and shares the budget with releases.
 * Method: the hosts of starts.h; the tests look at which of them has an order, and at the restart as people see it. */
#include "unit/fsm/rollout/kinds/starts.h"

static void next_host_waits_until_this_one_is_proven(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    end_order(0, ARRIVES);
    assert_string_equal(await_turns(50), "");
    assert_int_equal(find_restart(NULL).current.count, 1);
    assert_string_equal(end_all_orders(), "12345");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
    assert_int_equal(find_restart(NULL).restarted, HOSTS);
}

static void first_host_goes_alone_and_the_others_at_the_pace(void **state)
{
    (void)state;
    assert_result(
        run(fixture, "fleet.restart", "{\"artifact\": \"web\", \"reason\": \"r\", \"max_parallel\": 3}"),
        RESULT_CREATED);
    assert_turns("0");
    end_order(0, ARRIVES);
    assert_string_equal(await_turns(150), "123");
}

static void failure_stops_it_and_resume_passes_that_host(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    end_order(0, STAYS_DOWN);
    assert_string_equal(await_turns(300), "");
    assert_stands(RESTART_STOPPED, STOP_FAILURE);
    assert_string_equal(find_restart(NULL).why_stopped, "it failed on h0: it exits");
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(end_all_orders(), "12345");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
    assert_string_equal(find_restart(NULL).failed.named[0].host_id, "h0");
}

static void order_that_was_stopped_keeps_its_id(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    const char *id = TEXT("%s", agents[0].order_id);
    assert_result(VERB("stop"), RESULT_OK);
    assert_turns("");
    assert_stands(RESTART_STOPPED, STOP_BY_PERSON);
    assert_result(VERB("resume"), RESULT_OK);
    assert_turns("0");
    assert_string_equal(agents[0].order_id, id);
}

static void host_that_had_begun_when_it_stopped_gets_no_second_turn(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    assert_result(VERB("stop"), RESULT_OK);
    end_order(0, ARRIVES);
    assert_turns("");
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(end_all_orders(), "12345");
}

static void closed_window_holds_up_only_its_own_host(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    wait_for_window(0);
    assert_string_equal(end_all_orders(), "12345");
    assert_stands(RESTART_RUNNING, STOP_NONE);
    assert_string_equal(find_restart(NULL).current.named[0].detail, "window");
    agents[0].waiting_id[0] = '\0';
    assert_string_equal(end_all_orders(), "0");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
}

static void silent_host_is_skipped_and_not_restarted_later(void **state)
{
    (void)state;
    fall_silent(2);
    restart();
    assert_string_equal(end_all_orders(), "01345");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
    assert_string_equal(find_restart(NULL).skipped.named[0].detail, "it is silent");
    agents[2].is_offline = false;
    assert_string_equal(await_turns(60), "");
}

static void host_that_dies_before_its_proof_stops_it_until_it_is_back(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    end_order(0, ARRIVES);
    assert_turns("");
    fall_silent(0);
    assert_string_equal(await_turns(300), "");
    assert_stands(RESTART_STOPPED, STOP_FAILURE);
    agents[0].is_offline = false;
    assert_string_equal(end_all_orders(), "12345");
    assert_result(VERB("resume"), RESULT_OK); /* a script that resumes it has nothing to fear */
    assert_stands(RESTART_COMPLETED, STOP_NONE);
}

static void last_host_that_serves_is_spared(void **state)
{
    (void)state;
    for (uint32_t i = 1; i < HOSTS; i++)
        fall_silent(i);
    restart();
    assert_string_equal(await_turns(60), "");
    assert_stands(RESTART_STOPPED, STOP_LAST_HOST);
    assert_result(VERB("resume"), RESULT_OK);
    assert_turns("0");
}

static void partner_of_a_dead_machine_is_spared(void **state)
{
    (void)state;
    release(3, 1, PAIRS);
    assert_string_equal(finish_all(1), "333333");
    agents[1].is_offline = true;
    restart();
    assert_string_equal(end_all_orders(), "2345");
    assert_stands(RESTART_STOPPED, STOP_PARTNER);
}

static void rollback_waits_for_its_slot_but_not_for_its_proof(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    steer(STAGED);
    assert_turns("0");
    assert_string_equal(agents[0].next, "");
    end_order(0, ARRIVES);
    assert_int_equal(strlen(find_turns()), 1);
    assert_string_equal(agents[find_turns()[0] - '0'].next, "1");
}

static void host_that_a_release_took_down_goes_first(void **state)
{
    (void)state;
    release(3, 1, "");
    assert_turns("0");
    finish(0, ARRIVES);
    assert_turns("1");
    finish(1, STAYS_DOWN);
    assert_turns("");
    restart();
    assert_turns("1");
}

static void release_counts_the_host_that_a_restart_took_down(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    end_order(0, STAYS_DOWN);
    assert_turns("");
    create("p3", 3, "\"max_parallel\": 1, " PAIR(1), "");
    assert_string_equal(await_turns(60), "");
}

static void twenty_are_kept_and_releases_notice_none(void **state)
{
    (void)state;
    const char *ids[100];
    for (uint32_t i = 0; i < 100; i++) {
        restart();
        ids[i] = find_restart(NULL).restart_id;
        assert_turns("0");
        assert_result(VERB("stop"), RESULT_OK);
        assert_turns("");
    }
    assert_int_equal(find_restart(ids[80]).stop, STOP_FOR_GOOD);
    struct view *view = view_open(fixture->fsm);
    assert_false(start_plan_read(view_reader(view), ids[79], &fixture->arena, &(struct plan){0}));
    assert_false(plan_read(view_reader(view), ids[99], &fixture->arena, &(struct plan){0}));
    view_close(view);
    assert_int_equal(count_keys(store_kv(fsm_store(fixture->fsm)), 'n'),
                     2 * HOSTS); /* the release's, and the newest one's */
    steer(STAGED);
    assert_string_equal(finish_all(2), "111111"); /* a slow host lets another pass */
}

static void restore_pauses_it(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    end_order(0, ARRIVES);
    assert_result(run(fixture, "backup.restored", "{\"backup_id\": \"b\", \"from_cluster\": \"abc\"}"),
                  RESULT_OK);
    assert_string_equal(await_turns(150), "");
    assert_stands(RESTART_STOPPED, STOP_PAUSED);
}

static void removed_host_leaves_no_record(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    remove_host(0);
    assert_string_equal(end_all_orders(), "12345");
    assert_int_equal(find_restart(NULL).skipped.count + find_restart(NULL).failed.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        START_TEST(next_host_waits_until_this_one_is_proven),
        START_TEST(first_host_goes_alone_and_the_others_at_the_pace),
        START_TEST(failure_stops_it_and_resume_passes_that_host),
        START_TEST(order_that_was_stopped_keeps_its_id),
        START_TEST(host_that_had_begun_when_it_stopped_gets_no_second_turn),
        START_TEST(closed_window_holds_up_only_its_own_host),
        START_TEST(silent_host_is_skipped_and_not_restarted_later),
        START_TEST(host_that_dies_before_its_proof_stops_it_until_it_is_back),
        START_TEST(last_host_that_serves_is_spared),
        START_TEST(partner_of_a_dead_machine_is_spared),
        START_TEST(rollback_waits_for_its_slot_but_not_for_its_proof),
        START_TEST(host_that_a_release_took_down_goes_first),
        START_TEST(release_counts_the_host_that_a_restart_took_down),
        START_TEST(twenty_are_kept_and_releases_notice_none),
        START_TEST(restore_pauses_it),
        START_TEST(removed_host_leaves_no_record),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
