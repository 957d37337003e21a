/* Goal: a change of settings is proven as a release is, and is rolled back only to settings that serve.
 * Method: the hosts of starts.h; the tests look at the revision that each is ordered to take, and at the scope. */
#include "unit/fsm/rollout/kinds/settings_steps.h"

static void first_host_that_returns_rolls_it_back(void **state)
{
    (void)state;
    const char *good = complete_pool(5);
    (void)set_pool(1, "");
    assert_turns("0");
    end_order(0, RETURNS);
    assert_string_equal(await_turns(60), "");
    assert_true(find_restart(NULL).is_rolled_back);
    assert_null(read_scope().pending);
    assert_false(read_scope().is_unsettled);
    assert_string_equal(find_holders(good), "111111");
    assert_result(VERB("resume"), RESULT_RESTART_PHASE);
}

static void first_host_that_fails_after_its_proof_takes_the_others_back(void **state)
{
    (void)state;
    const char *good = complete_pool(5);
    (void)set_pool(1, "");
    const char *change = find_restart(NULL).restart_id;
    arrive(0);
    arrive(1);
    crash(0);
    assert_ordered(0, good);
    assert_true(read_row(0).start.is_urgent);
    assert_false(find_restart(change).is_rolled_back);
    assert_string_equal(end_all_orders(), "01");
    assert_true(find_restart(change).is_rolled_back);
    assert_string_equal(find_holders(good), "111111");
    assert_null(read_scope().withdrawn);
}

static void host_that_is_unhealthy_again_stops_the_spread(void **state)
{
    (void)state;
    (void)set_pool(1, "");
    arrive(0);
    arrive(1);
    agents[0].is_down = true;
    assert_string_equal(await_turns(100), "");
    assert_string_equal(await_turns(30), "0");
    assert_string_equal(read_row(0).start.revision, REVISION_NONE);
}

static void monitor_sends_the_first_host_back(void **state)
{
    (void)state;
    agents[0].counters = ", \"counts\": true, \"requests\": 10000";
    report_detail(0);
    (void)set_pool(1, "");
    assert_turns("0");
    end_order(0, ARRIVES);
    for (uint32_t check = 0; check < 4 && *find_turns() == '\0'; check++) {
        wait_seconds(5);
        watch(150, 1000);
    }
    assert_ordered(0, REVISION_NONE);
    assert_string_equal(end_all_orders(), "0");
    assert_true(find_restart(NULL).is_rolled_back);
}

static void later_host_returns_and_the_plan_waits(void **state)
{
    (void)state;
    const char *revision = set_pool(1, "");
    arrive(0);
    assert_string_equal(await_turns(150), "1");
    end_order(1, RETURNS);
    assert_string_equal(await_turns(300), "");
    assert_stands(RESTART_STOPPED, STOP_FAILURE);
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(end_all_orders(), "2345");
    assert_string_equal(read_scope().completed, revision);
    assert_string_equal(read_row(1).start.refused, revision);
    assert_result(run(fixture, "settings.apply", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    assert_string_equal(end_all_orders(), "1");
    assert_null(read_row(1).start.refused);
}

static void host_that_is_down_on_both_tries_both(void **state)
{
    (void)state;
    const char *revision = set_pool(1, "");
    assert_turns("0");
    end_order(0, STAYS_DOWN);
    assert_string_equal(await_turns(50), "");
    assert_stands(RESTART_STOPPED, STOP_FAILURE);
    assert_string_equal(await_turns(20), "0");
    assert_ordered(0, revision);
    assert_stands(RESTART_STOPPED, STOP_FAILURE); /* each try would otherwise raise an alert */
    assert_string_equal(end_all_orders(), "012345");
    assert_string_equal(read_scope().completed, revision);
}

static void revision_stays_if_the_way_back_does_not_start(void **state)
{
    (void)state;
    const char *revision = set_pool(1, "");
    arrive(0);
    crash(0);
    assert_ordered(0, REVISION_NONE);
    end_order(0, RETURNS);
    assert_string_equal(await_turns(10), "");
    assert_stands(RESTART_RUNNING, STOP_NONE);
    assert_string_equal(end_all_orders(), "12345");
    assert_string_equal(read_scope().completed, revision);
}

static void scope_whose_hosts_are_away_stays_open(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < HOSTS; i++)
        fall_silent(i);
    const char *revision = set_pool(1, "");
    assert_string_equal(await_turns(300), "");
    assert_stands(RESTART_STOPPED, STOP_UNPROVEN);
    assert_null(read_scope().completed);
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].is_offline = false;
    assert_string_equal(end_all_orders(), "012345");
    assert_string_equal(read_scope().completed, revision);
}

static void scope_that_has_never_served_needs_no_proof(void **state)
{
    (void)state;
    (void)set_pool(1, ", \"labels\": {\"pair\": \"7\"}");
    assert_turns("");
    assert_stands(RESTART_COMPLETED, STOP_NONE);
}

static void restart_of_one_host_does_not_end_it(void **state)
{
    (void)state;
    const char *revision = set_pool(1, "");
    arrive(0);
    assert_result(VERB("stop"), RESULT_OK);
    assert_result(
        run(fixture, "fleet.restart", "{\"artifact\": \"web\", \"reason\": \"r\", \"host\": \"h3\"}"),
        RESULT_CREATED);
    assert_string_equal(end_all_orders(), "3");
    assert_stands(RESTART_STOPPED, STOP_BY_PERSON);
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(end_all_orders(), "12345");
    assert_string_equal(read_scope().completed, revision);
}

static void two_scopes_change_side_by_side(void **state)
{
    (void)state;
    (void)set_pool(1, ", \"labels\": {\"pair\": \"0\"}");
    (void)set_pool(2, ", \"labels\": {\"pair\": \"1\"}");
    assert_turns("02");
}

static void undo_moves_only_the_hosts_that_took_it(void **state)
{
    (void)state;
    const char *good = complete_pool(5);
    (void)set_pool(1, "");
    arrive(0);
    arrive(1);
    assert_result(run(fixture, "settings.undo", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    assert_string_equal(end_all_orders(), "01");
    assert_string_equal(find_holders(good), "111111");
    assert_false(read_scope().is_unsettled);
}

static void undo_of_code_changes_no_revision(void **state)
{
    (void)state;
    const char *revision = set_pool(1, "");
    arrive(0);
    steer(STAGED);
    assert_turns("0");
    finish(0, STAYS_DOWN);
    crash(0);
    assert_string_equal(await_turns(150), "");
    assert_string_equal(read_row(0).start.revision, revision);
    assert_int_equal(find_restart(NULL).failed.count, 0);
}

static void freeze_pauses_it_at_its_next_turn(void **state)
{
    (void)state;
    (void)set_pool(1, "");
    arrive(0);
    (void)(run(fixture, "switch.define",
               "{\"name\": \"stop\", \"artifacts\": [\"web\"], \"reason\": \"r\"}"));
    (void)(run(fixture, "switch.activate", "{\"name\": \"stop\", \"reason\": \"r\"}"));
    assert_string_equal(await_turns(150), "");
    assert_stands(RESTART_STOPPED, STOP_PAUSED);
    assert_result(VERB("resume"), RESULT_SWITCH_ACTIVE);
}

static void first_host_may_reboot_but_not_stay_away(void **state)
{
    (void)state;
    (void)set_pool(1, "");
    arrive(0);
    fall_silent(0);
    assert_string_equal(await_turns(40), "");
    assert_stands(RESTART_RUNNING, STOP_NONE);
    assert_string_equal(await_turns(140), "");
    assert_stands(RESTART_STOPPED, STOP_FAILURE);
}

static void failed_correction_leaves_the_hosts_of_the_unfinished_change(void **state)
{
    (void)state;
    const char *completed = complete_pool(5), *unfinished = set_pool(6, "");
    arrive(0);
    arrive(1);
    assert_result(VERB("stop"), RESULT_OK);
    (void)set_pool(1, "");
    const char *correction = find_restart(NULL).restart_id;
    arrive(0);
    crash(0);
    assert_ordered(0, unfinished);
    end_order(0, ARRIVES);
    assert_string_equal(await_turns(300), "");
    assert_true(find_restart(correction).is_rolled_back);
    assert_stands(RESTART_STOPPED, STOP_PAUSED);
    assert_string_equal(find_holders(unfinished), "110000");
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(end_all_orders(), "01");
    assert_string_equal(find_holders(completed), "111111");
}

static void crashes_with_it_are_no_excuse_for_the_first_host(void **state)
{
    (void)state;
    const char *good = complete_pool(5);
    (void)set_pool(1, "");
    arrive(0);
    crash(0);
    assert_ordered(0, good);
    end_order(0, ARRIVES);
    assert_string_equal(await_turns(300), "");
    assert_true(find_restart(NULL).is_rolled_back);
}

static void host_that_takes_it_again_by_itself_is_not_sent_back(void **state)
{
    (void)state;
    const char *earlier = complete_pool(5), *revision = set_pool(1, "");
    arrive(0);
    revisions[0] = earlier;
    agents[0].is_down = true;
    tell(0, "");
    assert_string_equal(await_turns(15), "");
    revisions[0] = revision;
    agents[0].is_down = false;
    tell(0, "");
    assert_string_equal(end_all_orders(), "12345");
}

static void stalled_rollback_continues_once_the_settings_are_undone(void **state)
{
    (void)state;
    (void)complete_pool(5);
    steer(STAGED);
    assert_turns("0");
    finish(0, RETURNS);
    assert_stall(STALL_FIRST_FAILED, "h0");
    assert_result(run(fixture, "settings.undo", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    assert_turns("0");
    end_order(0, ARRIVES);
    assert_string_equal(await_turns(5), "");
    assert_string_equal(await_turns(15), "0");
    assert_string_equal(agents[0].next, "1");
}

static void second_undo_says_that_it_would_bring_the_change_back(void **state)
{
    (void)state;
    static const char request[] = "{\"artifact\": \"web\", \"reason\": \"r\"}";
    const char *detail;
    (void)complete_pool(5);
    (void)complete_pool(6);
    assert_result(run(fixture, "settings.undo", request), RESULT_CREATED);
    assert_string_equal(end_all_orders(), "012345");
    assert_true(
        value_get_text(run(fixture, "settings.undo", request).body, "detail", &fixture->arena, &detail));
    assert_non_null(strstr(detail, "To bring revision 2 back instead, add --revision 3"));
}

static void running_change_is_followed_or_replaced(void **state)
{
    (void)state;
    const char *first = set_pool(1, ""), *change = find_restart(NULL).restart_id;
    assert_string_equal(set_pool(1, ""), first);
    assert_string_equal(find_restart(NULL).restart_id, change);
    const char *second = set_pool(2, "");
    assert_int_equal(find_restart(change).stop, STOP_FOR_GOOD);
    assert_string_equal(end_all_orders(), "012345");
    assert_string_equal(find_holders(second), "111111");
}

static void last_host_that_fails_every_request_is_not_spared(void **state)
{
    (void)state;
    (void)complete_pool(5);
    for (uint32_t i = 1; i < HOSTS; i++)
        fall_silent(i);
    tell(0, FAILING);
    wait_seconds(20);
    (void)set_pool(6, "");
    assert_string_equal(await_turns(30), "0");
}

static void passed_host_keeps_and_returns_to_what_it_serves_with(void **state)
{
    (void)state;
    const char *working = complete_pool(5), *passed = set_pool(6, "");
    arrive(0);
    assert_string_equal(await_turns(150), "1");
    end_order(1, RETURNS);
    assert_string_equal(await_turns(30), "");
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(end_all_orders(), "2345");
    (void)set_pool(7, "");
    arrive(0);
    arrive(1);
    crash(1);
    assert_ordered(1, working);
    end_order(1, ARRIVES);
    assert_string_equal(await_turns(30), "");
    const struct host_artifact row = read_row(1);
    assert_true(settings_have_failed(&row, passed));
}

static void correction_may_drop_a_name_that_the_stopped_change_has_added(void **state)
{
    (void)state;
    (void)set_pool(1, "");
    assert_result(VERB("stop"), RESULT_OK);
    assert_result(run(fixture, "settings.set",
                      "{\"artifact\": \"web\", \"reason\": \"r\", \"unset\": [\"POOL\"], \"values\": "
                      "[{\"name\": \"A\", \"value\": \"1\"}]}"),
                  RESULT_CREATED);
}

static void undo_that_has_failed_on_every_host_is_not_resumed(void **state)
{
    (void)state;
    (void)set_pool(5, "");
    arrive(0);
    assert_result(run(fixture, "settings.undo", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    assert_string_equal(await_turns(30), "0");
    end_order(0, RETURNS);
    assert_string_equal(await_turns(30), "");
    assert_result(VERB("resume"), RESULT_RESTART_PHASE);
}

static void release_is_refused_while_a_stopped_change_leaves_hosts_unequal(void **state)
{
    (void)state;
    static const char request[] =
        "{\"plan_id\": \"p3\", \"artifact\": {\"name\": \"web\", \"version\": \"3\"}, \"reason\": \"r\", "
        "\"publish\": true, \"stages\": [{}], \"guard\": {\"prove_seconds\": 20, \"despite\": [%s]}}";
    (void)set_pool(1, "");
    arrive(0);
    assert_result(VERB("stop"), RESULT_OK);
    assert_result(run(fixture, "rollout.create", request, ""), RESULT_INVALID);
    assert_result(run(fixture, "rollout.create", request, "\"settings\""), RESULT_CREATED);
    assert_string_equal(await_turns(30), "1"); /* it has the settings of most */
}

static void rollback_continues_past_the_host_with_unproven_settings(void **state)
{
    (void)state;
    (void)set_pool(1, "");
    arrive(0);
    assert_result(VERB("stop"), RESULT_OK);
    steer(STAGED);
    assert_turns("0");
    finish(0, RETURNS);
    assert_string_equal(await_turns(30), "1");
    finish(1, RETURNS);
    assert_string_equal(await_turns(200), "");
}

static void first_host_is_not_drained_before_its_proof(void **state)
{
    (void)state;
    (void)set_pool(1, "");
    arrive(0);
    const struct result result = run(fixture, "host.drain", "{\"host_id\": \"h0\", \"reason\": \"r\"}");
    assert_non_null(strstr(fixture_json_text(result.body), "first host of a change"));
}

static void restore_pauses_it_until_a_person_resumes(void **state)
{
    (void)state;
    (void)set_pool(1, "");
    arrive(0);
    assert_result(run(fixture, "backup.restored", "{\"backup_id\": \"b\", \"from_cluster\": \"abc\"}"),
                  RESULT_OK);
    assert_string_equal(await_turns(150), "");
    assert_stands(RESTART_STOPPED, STOP_PAUSED);
    assert_result(VERB("resume"), RESULT_OK);
    assert_string_equal(end_all_orders(), "12345");
}

#define SET_POOL(more)                                                                                       \
    run(fixture, "settings.set",                                                                             \
        "{\"artifact\": \"web\", \"reason\": \"r\", \"values\": [{\"name\": \"POOL\", \"value\": "           \
        "\"6\"}]" more "}")

static void repeated_job_overrides_neither_a_stop_nor_an_undo(void **state)
{
    (void)state;
    (void)complete_pool(5);
    const char *revision = set_pool(6, "");
    arrive(0);
    assert_result(VERB("stop"), RESULT_OK);
    assert_result(SET_POOL(""), RESULT_CREATED);
    assert_string_equal(read_scope().pending, revision);
    assert_stands(RESTART_STOPPED, STOP_BY_PERSON);
    assert_result(run(fixture, "settings.undo", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    assert_string_equal(end_all_orders(), "0");
    assert_result(SET_POOL(""), RESULT_NEEDS_OVERRIDE);
    (void)set_pool(6, ", \"despite\": [\"withdrawn\"]");
    assert_string_equal(end_all_orders(), "012345");
    assert_result(run(fixture, "settings.undo", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    assert_string_equal(end_all_orders(), "012345");
    assert_result(SET_POOL(""), RESULT_NEEDS_OVERRIDE);
    assert_result(run(fixture, "settings.set",
                      "{\"artifact\": \"web\", \"reason\": \"r\", \"prove_seconds\": 20, \"values\": "
                      "[{\"name\": \"LOG\", \"value\": \"debug\"}]}"),
                  RESULT_CREATED);
    assert_string_equal(end_all_orders(), "012345");
    assert_result(SET_POOL(""), RESULT_NEEDS_OVERRIDE);
    (void)set_pool(7, "");
}

static void repeated_job_replaces_no_correction(void **state)
{
    (void)state;
    (void)complete_pool(5);
    for (uint32_t try = 0; try < 2; try++) { /* with nothing in between, its cause may have been fixed */
        (void)set_pool(6, "");
        end_order((uint32_t)(*await_turns(30) - '0'), RETURNS);
        assert_string_equal(await_turns(60), "");
        assert_true(find_restart(NULL).is_rolled_back);
    }
    (void)set_pool(7, "");
    assert_result(SET_POOL(""), RESULT_NEEDS_OVERRIDE);
}

#define UNDO(more) run(fixture, "settings.undo", "{\"artifact\": \"web\", \"reason\": \"r\"" more "}")

static void undone_revision_is_stored_until_another_completes(void **state)
{
    (void)state;
    (void)complete_pool(5);
    const char *revision = set_pool(6, "");
    arrive(0);
    assert_result(UNDO(""), RESULT_CREATED);
    assert_string_equal(end_all_orders(), "0");
    assert_string_equal(read_scope().undone, revision);
    (void)complete_pool(7);
    assert_null(read_scope().undone);
}

static void completed_revision_is_undone_only_once_a_later_change_has_stopped(void **state)
{
    (void)state;
    (void)complete_pool(5);
    (void)complete_pool(1);
    (void)set_pool(6, "");
    arrive(0);
    assert_result(UNDO(", \"revision\": 2"), RESULT_RESTART_PHASE);
    assert_result(VERB("stop"), RESULT_OK);
    assert_result(UNDO(", \"revision\": 2"), RESULT_CREATED);
    assert_string_equal(end_all_orders(), "012345");
    assert_result(run(fixture, "settings.set",
                      "{\"artifact\": \"web\", \"reason\": \"r\", \"values\": [{\"name\": \"POOL\", "
                      "\"value\": \"5\"}]}"),
                  RESULT_SETTINGS_UNCHANGED);
}

static void undo_of_a_repair_needs_its_number(void **state)
{
    (void)state;
    (void)complete_pool(1);
    for (uint32_t i = 0; i < HOSTS; i++) {
        agents[i].is_down = true;
        assert_true(poll_host(i));
    }
    (void)set_pool(6, "");
    assert_string_equal(await_turns(150), "0");
    end_order(0, ARRIVES);
    assert_true(poll_host(0));
    assert_result(UNDO(""), RESULT_NEEDS_OVERRIDE);
    assert_true(find_restart(NULL).has_met_trouble); /* so `status` doesn't blame it for the earlier errors */
    (void)end_all_orders();
    assert_null(read_scope().pending);
    assert_result(UNDO(""), RESULT_NEEDS_OVERRIDE);
    assert_result(UNDO(", \"revision\": 2"), RESULT_CREATED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        START_TEST(first_host_that_returns_rolls_it_back),
        START_TEST(first_host_that_fails_after_its_proof_takes_the_others_back),
        START_TEST(host_that_is_unhealthy_again_stops_the_spread),
        START_TEST(monitor_sends_the_first_host_back),
        START_TEST(later_host_returns_and_the_plan_waits),
        START_TEST(host_that_is_down_on_both_tries_both),
        START_TEST(revision_stays_if_the_way_back_does_not_start),
        START_TEST(scope_whose_hosts_are_away_stays_open),
        START_TEST(scope_that_has_never_served_needs_no_proof),
        START_TEST(restart_of_one_host_does_not_end_it),
        START_TEST(two_scopes_change_side_by_side),
        START_TEST(undo_moves_only_the_hosts_that_took_it),
        START_TEST(undo_of_code_changes_no_revision),
        START_TEST(freeze_pauses_it_at_its_next_turn),
        START_TEST(first_host_may_reboot_but_not_stay_away),
        START_TEST(failed_correction_leaves_the_hosts_of_the_unfinished_change),
        START_TEST(crashes_with_it_are_no_excuse_for_the_first_host),
        START_TEST(repeated_job_overrides_neither_a_stop_nor_an_undo),
        START_TEST(repeated_job_replaces_no_correction),
        START_TEST(undone_revision_is_stored_until_another_completes),
        START_TEST(completed_revision_is_undone_only_once_a_later_change_has_stopped),
        START_TEST(undo_of_a_repair_needs_its_number),
        START_TEST(host_that_takes_it_again_by_itself_is_not_sent_back),
        START_TEST(stalled_rollback_continues_once_the_settings_are_undone),
        START_TEST(second_undo_says_that_it_would_bring_the_change_back),
        START_TEST(running_change_is_followed_or_replaced),
        START_TEST(last_host_that_fails_every_request_is_not_spared),
        START_TEST(passed_host_keeps_and_returns_to_what_it_serves_with),
        START_TEST(correction_may_drop_a_name_that_the_stopped_change_has_added),
        START_TEST(undo_that_has_failed_on_every_host_is_not_resumed),
        START_TEST(release_is_refused_while_a_stopped_change_leaves_hosts_unequal),
        START_TEST(rollback_continues_past_the_host_with_unproven_settings),
        START_TEST(first_host_is_not_drained_before_its_proof),
        START_TEST(restore_pauses_it_until_a_person_resumes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
