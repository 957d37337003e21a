/* Goal: releases, rollbacks and restarts never have more hosts out than their limit, and a stall always has a way out.
 * Method: six hosts in three pairs report as agents do, one step at a time; the tests look at which hosts would get an order. */
#include "fsm/attention/plan_status.h"
#include "fsm/rollout/view/budget_view.h"
#include "fsm/rollout/view/undo_view.h"
#include "fsm/rollout/view/view.h"
#include "unit/fsm/rollout/gates/agents.h"

/* --- releases --- */

static void fix_takes_the_host_that_is_down_first(void **state)
{
    (void)state;
    lose_second_host();
    release(3, 1, "");
    assert_turns("1");
    assert_string_equal(finish_all(1), "333333");
}

static void removing_a_host_frees_its_slot(void **state)
{
    (void)state;
    lose_second_host();
    agents[1].is_offline = true;
    assert_result(run(fixture, "host.remove", "{\"host_id\": \"h1\", \"reason\": \"r\"}"), RESULT_OK);
    assert_turns("2");
}

static void silent_host_holds_its_release_but_no_rollback(void **state)
{
    (void)state;
    lose_second_host();
    fall_silent(1);
    assert_stall(STALL_HOSTS_DOWN, "h1");
    steer(STAGED);
    assert_turns("0");
}

static void window_that_opens_keeps_the_pace(void **state)
{
    (void)state;
    release(2, 1, "");
    for (uint32_t i = 0; i < 3; i++) {
        assert_turns(TEXT("%u", i));
        wait_for_window(i);
    }
    assert_string_equal(finish_all(1), "111222");
    for (uint32_t i = 0; i < 3; i++)
        agents[i].waiting_id[0] = '\0';
    assert_string_equal(finish_all(1), "222222");
}

static void failed_trial_gives_a_waiting_host_no_slot(void **state)
{
    (void)state;
    release(2, 1, "");
    assert_turns("0");
    wait_for_window(0);
    assert_turns("1");
    agents[0].waiting_id[0] = '\0';
    agents[0].is_down = true;
    agents[0].more = ", \"facts\": {\"installed\": \"1\", \"next\": \"1\", \"health\": \"unknown\", "
                     "\"activity\": \"returning\", \"failure\": \"crash\"}";
    assert_turns("1");
    agents[0].is_down = false;
    agents[0].more = NULL;
    assert_string_equal(finish_all(1), "222222");
}

static void late_hosts_keep_the_pace_in_both_directions(void **state)
{
    (void)state;
    for (uint32_t back = 0; back < 2; back++) {
        for (uint32_t i = 0; i < 3; i++)
            fall_silent(i);
        if (back)
            steer(STAGED);
        else
            release(2, 1, "");
        assert_string_equal(finish_all(1), back ? "222111" : "111222");
        if (!back)
            steer(", \"strategy\": \"skip_failed\"");
        for (uint32_t i = 0; i < 3; i++)
            agents[i].is_offline = false;
        assert_string_equal(finish_all(1), back ? "111111" : "222222");
    }
}

static void partner_that_has_just_died_holds_its_pair(void **state)
{
    (void)state;
    agents[1].is_offline = true;
    release(2, 6, PAIRS);
    assert_string_equal(finish_all(2), "112222");
    assert_stall(STALL_PARTNER, "h1");
    steer(RETRY ", \"despite_one_per\": true");
    assert_turns("0");
}

static void partner_that_dies_during_the_release_holds_its_pair(void **state)
{
    (void)state;
    release(2, 1, PAIRS);
    assert_turns("1");
    agents[5].is_offline = true;
    assert_string_equal(finish_all(1), "222211");
    assert_stall(STALL_PARTNER, "h5");
    agents[5].is_offline = false;
    assert_string_equal(finish_all(1), "222222");
}

static void partner_with_nothing_installed_holds_its_pair(void **state)
{
    (void)state;
    assert_result(run(fixture, "host.remove", "{\"host_id\": \"h1\", \"reason\": \"r\"}"), RESULT_OK);
    agents[1].is_offline = true;
    release(2, 6, PAIRS);
    assert_string_equal(finish_all(3), "212222");
    agents[1] = (struct agent){.version = ""};
    assert_turns("1");
    restart();
    assert_turns("1");
    finish(1, ARRIVES);
    assert_turns("0");
}

static void version_that_failed_in_an_outage_can_be_released_again(void **state)
{
    (void)state;
    struct plan plan;
    create("p1", 1, "", "");
    assert_turns("");
    release(2, 1, "");
    assert_turns("0");
    finish(0, RETURNS);
    agents[0].is_down = true;
    assert_turns("");
    steer(STAGED);
    assert_turns("");
    struct view *view = view_open(fixture->fsm);
    assert_true(plan_read(view_reader(view), "p2", &fixture->arena, &plan));
    const char *text = budget_say_host(view_reader(view), &plan, "h0", &fixture->arena);
    view_close(view);
    assert_string_equal(text, "h0 is down on 1, after 2 failed there");
    create("again", 2, "\"max_parallel\": 1", "");
    assert_string_equal(finish_all(1), "222222");
}

static void dry_run_says_why_a_host_has_no_way_back(void **state)
{
    (void)state;
    struct error error = {0};
    struct plan_refusal refusal = {0};
    struct plan_create request;
    json_t *answer,
        *body = json_loads("{\"plan_id\": \"p3\", \"artifact\": {\"name\": \"web\", \"version\": \"3\"}, "
                           "\"guard\": {\"prove_seconds\": 10}, \"stages\": [{}]}",
                           0, NULL);
    assert_int_equal(schema_from_json(&plan_create_schema, body, &fixture->arena, &request, &error),
                     ERROR_OK);
    json_decref(body);
    create("p1", 1, "", "");
    assert_turns("");
    act(fixture, "p1", "rollout.recover", ROLLBACK);
    assert_turns("");
    bytes_init(&refusal.body, 0);
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_plan_trial(view, &request, "ann", "", 0, &refusal, &answer, &error), ERROR_OK);
    view_close(view);
    bytes_done(&refusal.body);
    assert_int_equal(refusal.code, RESULT_OK);
    assert_string_equal(
        json_string_value(json_array_get(json_object_get(answer, "warnings"), 0)),
        "some hosts have no earlier version that works, so a rollback would leave them on this one");
    json_decref(answer);
}

/* --- rollbacks --- */

static void undo_asks_about_a_release_that_is_held_up(void **state)
{
    (void)state;
    struct error error = {0};
    json_t *answer;
    ship(6, "");
    agents[1].is_offline = true;
    create("p3", 3, "\"target\": {\"nodes\": [\"h0\"]}", PAIRS);
    assert_turns("");
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_undo_with(view, "web", &(struct undo_request){0}, &answer, &error), ERROR_OK);
    view_close(view);
    assert_int_equal(json_array_size(json_object_get(answer, "choices")), 2);
    json_decref(answer);
}

static void undo_names_the_pace_of_a_running_rollback(void **state)
{
    (void)state;
    struct error error = {0};
    json_t *answer = NULL;
    ship(2, PAIRS);
    steer(STAGED);
    assert_int_equal(strlen(find_turns()), 1);
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_undo(view, "web", "2", &answer, &error), ERROR_OK);
    view_close(view);
    assert_non_null(
        strstr(json_string_value(json_at(answer, "if_staged")), "2 hosts at a time, but only one per pair."));
    assert_non_null(strstr(json_string_value(json_at(answer, "if_despite_one_per")), "2 hosts at a time."));
    json_decref(answer);
}

static void fail_canary(enum end end)
{
    ship(2, "");
    steer(STAGED);
    assert_turns("0");
    finish(0, end);
    assert_stall(STALL_FIRST_FAILED, "h0");
}

static void stall_ends_when_the_canary_stays_up(void **state)
{
    (void)state;
    fail_canary(STAYS_DOWN);
    agents[0].is_down = false;
    agents[0].is_crashing = true;
    assert_turns("");
    wait_seconds(16);
    wait_for_next_turn();
    assert_turns("12");
}

static void operator_continues_past_the_canary(void **state)
{
    (void)state;
    fail_canary(RETURNS);
    steer(ROLLBACK ", \"despite_down\": true");
    assert_turns("1");
    assert_string_equal(finish_all(2), "211111");
}

static void host_that_forgets_its_refusal_needs_a_new_turn(void **state)
{
    (void)state;
    ship(1, "");
    steer(STAGED);
    assert_turns("0");
    finish(0, ARRIVES);
    wait_for_next_turn();
    finish(1, RETURNS);
    assert_turns("2");
    agents[1] = (struct agent){.version = "2"};
    (void)poll_host(1);
    assert_string_equal(agents[1].next, "");
    assert_string_equal(finish_all(1), "111111");
}

static void immediate_pace_lifts_a_stall(void **state)
{
    (void)state;
    fail_canary(RETURNS);
    steer(ROLLBACK);
    assert_turns("012345");
}

static void giving_up_leaves_room_for_a_fix(void **state)
{
    (void)state;
    fail_canary(STAYS_DOWN);
    steer(ROLLBACK ", \"policy\": \"keep\"");
    assert_turns("");
    release(3, 1, "");
    assert_string_equal(finish_all(1), "333333");
}

static void repeat_strands_no_further_host(void **state)
{
    (void)state;
    create("p0", 0, "", "");
    assert_string_equal(finish_all(6), "000000");
    create("p1", 1, "", "");
    assert_string_equal(finish_all(6), "111111");
    fail_canary(STAYS_DOWN);
    agents[1].is_down = true;
    steer(STAGED);
    assert_stall(STALL_FIRST_FAILED, "h0");
    steer(STAGED ", \"with_plans\": [\"p1\"]");
    assert_string_equal(finish_all(2), "000000");
}

static void giving_up_names_the_hosts_that_are_down(void **state)
{
    (void)state;
    struct plan plan;
    create("p2", 2, "\"target\": {\"nodes\": [\"h0\"]}", "");
    assert_string_equal(finish_all(1), "211111");
    steer(STAGED);
    assert_turns("0");
    finish(0, STAYS_DOWN);
    assert_turns("");
    steer(ROLLBACK ", \"policy\": \"keep\"");
    assert_turns("");
    struct view *view = view_open(fixture->fsm);
    assert_true(plan_read(view_reader(view), "p2", &fixture->arena, &plan));
    const struct plan_status status =
        plan_status(view, &plan, (struct wall_time){view_wall_ms(view)}, NULL, &fixture->arena);
    view_close(view);
    assert_int_equal(status.outcome, RELEASE_OUTCOME_KEPT);
    assert_non_null(status.awaited);
}

/* The restart's survey puts both waiting hosts back into the wave, which has stopped at the last one. */
static void wave_continues_past_a_host_that_waits_for_its_partner(void **state)
{
    (void)state;
    ship(3, PAIRS);
    agents[2].is_offline = agents[4].is_offline = true;
    steer(STAGED);
    assert_string_equal(finish_all(1), "112222");
    restart();
    for (uint32_t ticks = 0; next_deadline(fixture) == FSM_DEADLINE_SWEEP; ticks++) {
        assert_true(ticks < 20);
        tick(fixture);
    }
}

static void earlier_exits_do_not_fail_a_release_of_the_same_version(void **state)
{
    (void)state;
    struct plan plan;
    ship(6, "");
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].exits = 5;
    assert_turns("");
    create("again", 2, "", ", \"guard\": {\"prove_seconds\": 10}");
    wait_seconds(11);
    struct view *view = view_open(fixture->fsm);
    assert_true(plan_read(view_reader(view), "again", &fixture->arena, &plan));
    view_close(view);
    assert_false(plan_is_withdrawn(&plan));
}

static void destination_that_dies_at_once_takes_one_host(void **state)
{
    (void)state;
    ship(2, "");
    steer(STAGED);
    assert_turns("0");
    finish(0, ARRIVES);
    assert_turns("");
    agents[0].is_down = true;
    assert_stall(STALL_FIRST_FAILED, "h0");
}

static void half_of_a_dead_fleet_tries_first(void **state)
{
    (void)state;
    ship(1, "");
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].is_down = true;
    assert_turns("");
    steer(STAGED);
    assert_turns("012");
    finish(0, RETURNS);
    assert_turns("12");
    finish(1, ARRIVES);
    assert_turns("2345");
    assert_string_equal(finish_all(4), "111111");
}

static void timeout_frees_only_a_host_that_does_not_answer(void **state)
{
    (void)state;
    ship(1, "");
    steer(STAGED ", \"wave_seconds\": 20");
    for (uint32_t i = 0; i < 8; i++) {
        agents[0].is_offline = i >= 4;
        wait_seconds(11);
        assert_true(i >= 4 || strcmp(find_turns(), "0") == 0);
    }
    agents[0].is_offline = false;
    assert_turns("1");
    assert_string_equal(finish_all(1), "111111");
}

static void plans_of_one_undo_share_pace_and_pause(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 3; i++)
        create(TEXT("p%u", i), 2,
               TEXT("\"max_parallel\": %u, \"target\": {\"labels\": {\"pair\": \"%u\"}}", i + 1, i), "");
    assert_turns("02345");
    assert_string_equal(finish_all(5), "222222");
    assert_result(run(fixture, "rollout.recover",
                      "{\"plan_id\": \"p2\", \"reason\": \"r\", \"with_plans\": [\"p1\", \"typo\"]" STAGED
                      "}"),
                  RESULT_PLAN_NOT_FOUND);
    assert_turns("");
    steer(STAGED ", \"with_plans\": [\"p1\", \"p0\"]");
    act(fixture, "p0", "rollout.pause", "");
    assert_string_equal(finish_all(1), "222212");
    act(fixture, "p2", "rollout.resume", "");
    assert_string_equal(finish_all(1), "111111");
}

/* --- restarts --- */

static void restart_and_release_wait_for_each_other(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    release(2, 1, "");
    assert_turns("0");
    assert_string_equal(agents[0].next, "");
    assert_result(run(fixture, "fleet.restart.stop", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_OK);
    assert_turns("0");
    finish(0, ARRIVES);
    assert_turns("1");
    restart();
    assert_turns("1");
}

static void stopped_restart_keeps_its_slot_until_the_host_answers(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    agents[0].is_offline = true;
    create("p2", 2, "\"max_parallel\": 1, \"target\": {\"labels\": {\"pair\": \"1\"}}", "");
    assert_result(run(fixture, "fleet.restart.stop", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_OK);
    assert_turns("");
    agents[0].is_offline = false;
    assert_turns("2");
}

static void waiting_restart_frees_no_slot_of_a_rollback(void **state)
{
    (void)state;
    ship(1, "");
    restart();
    assert_turns("0");
    wait_for_window(0);
    assert_turns("");
    steer(STAGED);
    assert_turns("");
    assert_string_equal(agents[0].next, "1");
}

static void restart_takes_the_host_that_is_down_first(void **state)
{
    (void)state;
    lose_second_host();
    restart();
    assert_turns("1");
}

static void release_inherits_the_host_that_a_restart_took_down(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    agents[0].is_down = true;
    agents[0].more =
        TEXT(", \"restart\": {\"restart_id\": \"%s\", \"outcome\": \"failed\"}", agents[0].order_id);
    assert_turns("");
    release(2, 1, "");
    assert_turns("0");
    finish(0, STAYS_DOWN);
    assert_stall(STALL_HOSTS_DOWN, "h0");
}

static void set_unhealthy(uint32_t i, bool is_down)
{
    agents[i].is_down = is_down;
    agents[i].more =
        is_down ? TEXT(", \"facts\": {\"installed\": \"%s\", \"health\": \"unhealthy\"}", agents[i].version)
                : NULL;
}

static void host_that_recovers_before_its_restart_keeps_the_slot(void **state)
{
    (void)state;
    set_unhealthy(0, true);
    assert_turns("");
    restart();
    assert_turns("0");
    create("p2", 2, "\"max_parallel\": 1, \"target\": {\"labels\": {\"pair\": \"1\"}}", "");
    set_unhealthy(0, false);
    assert_turns("0");
}

/* An agent before 0.5.0 sends no facts, so nothing says whether its worker has recovered or was restarted. */
static void old_agent_keeps_the_slot_until_its_restart_has_ended(void **state)
{
    (void)state;
    agents[0].is_down = true;
    assert_turns("");
    restart();
    assert_turns("0");
    create("p2", 2, "\"max_parallel\": 1, \"target\": {\"labels\": {\"pair\": \"1\"}}", "");
    agents[0].is_down = false;
    assert_turns("0");
    agents[0].more =
        TEXT(", \"restart\": {\"restart_id\": \"%s\", \"outcome\": \"restarted\"}", agents[0].order_id);
    assert_turns("2");
}

static void host_that_recovers_is_not_restarted_while_another_is_down(void **state)
{
    (void)state;
    create("p2", 2, "\"max_parallel\": 1, \"target\": {\"labels\": {\"pair\": \"1\"}}", "");
    assert_turns("2");
    finish(2, STAYS_DOWN);
    set_unhealthy(0, true);
    assert_turns("");
    restart();
    assert_turns("0");
    set_unhealthy(0, false);
    assert_true(poll_host(0));
    assert_string_equal(agents[0].order_id, "");
    assert_turns("");
}

static void restart_spares_the_partner_of_a_dead_machine(void **state)
{
    (void)state;
    ship(3, PAIRS);
    agents[1].is_offline = true;
    restart();
    wait_seconds(16);
    assert_turns("");
    assert_result(run(fixture, "fleet.restart",
                      "{\"artifact\": \"web\", \"reason\": \"r\", \"despite_one_per\": true}"),
                  RESULT_CREATED);
    assert_turns("0");
}

static void restart_asks_the_partner_again_after_a_window(void **state)
{
    (void)state;
    ship(3, PAIRS);
    restart();
    assert_turns("0");
    wait_for_window(0);
    wait_seconds(60);
    agents[1].is_offline = true;
    agents[0].waiting_id[0] = '\0';
    assert_turns("");
    wait_seconds(16);
    agents[1].is_offline = false;
    assert_turns("");
    assert_result(run(fixture, "fleet.restart.resume", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_OK);
    assert_turns("0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(fix_takes_the_host_that_is_down_first),
        TEST(removing_a_host_frees_its_slot),
        TEST(silent_host_holds_its_release_but_no_rollback),
        TEST(window_that_opens_keeps_the_pace),
        TEST(failed_trial_gives_a_waiting_host_no_slot),
        TEST(late_hosts_keep_the_pace_in_both_directions),
        TEST(partner_that_has_just_died_holds_its_pair),
        TEST(partner_that_dies_during_the_release_holds_its_pair),
        TEST_OLDER_ENGINE(partner_with_nothing_installed_holds_its_pair),
        TEST(version_that_failed_in_an_outage_can_be_released_again),
        TEST(dry_run_says_why_a_host_has_no_way_back),
        TEST(undo_asks_about_a_release_that_is_held_up),
        TEST_OLDER_ENGINE(restart_asks_the_partner_again_after_a_window),
        TEST(stall_ends_when_the_canary_stays_up),
        TEST(operator_continues_past_the_canary),
        TEST(host_that_forgets_its_refusal_needs_a_new_turn),
        TEST(immediate_pace_lifts_a_stall),
        TEST(giving_up_leaves_room_for_a_fix),
        TEST(repeat_strands_no_further_host),
        TEST(giving_up_names_the_hosts_that_are_down),
        TEST(wave_continues_past_a_host_that_waits_for_its_partner),
        TEST(earlier_exits_do_not_fail_a_release_of_the_same_version),
        TEST(destination_that_dies_at_once_takes_one_host),
        TEST(half_of_a_dead_fleet_tries_first),
        TEST(timeout_frees_only_a_host_that_does_not_answer),
        TEST(undo_names_the_pace_of_a_running_rollback),
        TEST(plans_of_one_undo_share_pace_and_pause),
        TEST(restart_and_release_wait_for_each_other),
        TEST(stopped_restart_keeps_its_slot_until_the_host_answers),
        TEST_OLDER_ENGINE(waiting_restart_frees_no_slot_of_a_rollback),
        TEST(restart_takes_the_host_that_is_down_first),
        TEST(release_inherits_the_host_that_a_restart_took_down),
        TEST_OLDER_ENGINE(host_that_recovers_before_its_restart_keeps_the_slot),
        TEST_OLDER_ENGINE(old_agent_keeps_the_slot_until_its_restart_has_ended),
        TEST_OLDER_ENGINE(host_that_recovers_is_not_restarted_while_another_is_down),
        TEST_OLDER_ENGINE(restart_spares_the_partner_of_a_dead_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
