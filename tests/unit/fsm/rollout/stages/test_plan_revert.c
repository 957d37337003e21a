/* Goal: a rollback ends without its dead hosts, and still takes them back when they return.
 * Method: one of the hosts of agents.h falls silent before or in its turn. */
#include "fsm/drill/drill.h"
#include "unit/fsm/rollout/gates/agents.h"

#define WAVE_SECONDS (PLAN_WAVE_SECONDS_DEFAULT + 1)

static void assert_revert(enum revert_state state)
{
    assert_int_equal(read_plan("p2").revert.state, state);
    json_t *plan = plan_get(fixture, "p2");
    const char *shown = fixture_copy(fixture, json_string_value(json_at(plan, "revert.state")));
    json_decref(plan);
    assert_string_equal(shown, revert_state_names[state]);
}

static bool allows_drill(void)
{
    struct view *view = view_open(fixture->fsm);
    const bool does = drill_find_obstacle(view_reader(view), NULL, &fixture->arena) == NULL;
    view_close(view);
    return does;
}

static void roll_back_beside_dead_host(void)
{
    ship(1, "");
    fall_silent(5);
    steer(STAGED);
    assert_string_equal(finish_all(1), "111112");
    assert_revert(REVERT_RUNNING);
    assert_false(allows_drill());
}

static void dead_host_goes_back_after_the_end(void **state)
{
    (void)state;
    roll_back_beside_dead_host();
    wait_seconds(WAVE_SECONDS);
    assert_revert(REVERT_DONE);
    assert_true(allows_drill());
    assert_string_equal(read_state("p2", 5), "revert_offered");
    agents[5].is_offline = false;
    assert_turns("5");
    assert_revert(REVERT_RUNNING);
    assert_string_equal(finish_all(1), "111111");
    assert_revert(REVERT_DONE);
}

static void dead_host_keeps_it_open_below_level_8(void **state)
{
    (void)state;
    roll_back_beside_dead_host();
    wait_seconds(WAVE_SECONDS);
    assert_revert(REVERT_RUNNING);
}

static void pause_outlasts_the_wave(void **state)
{
    (void)state;
    roll_back_beside_dead_host();
    act(fixture, "p2", "rollout.pause", "");
    wait_seconds(WAVE_SECONDS);
    assert_revert(REVERT_RUNNING);
    assert_true(read_plan("p2").budget.is_paused);
}

/* Takes all hosts back, one at a time, up to this one's turn. */
static void reach_turn(uint32_t last)
{
    for (uint32_t i = 0; i < last; i++) {
        assert_turns(TEXT("%u", i));
        finish(i, ARRIVES);
        wait_for_next_turn();
    }
    assert_turns(TEXT("%u", last));
}

static void die_in_switch(uint32_t i)
{
    for (uint32_t request = 1; request <= 3 && read_row(i).lease != LEASE_HELD; request++) {
        agents[i].more = TEXT(", \"lease\": %u", request);
        (void)find_turns();
    }
    assert_int_equal(read_row(i).lease, LEASE_HELD);
    fall_silent(i);
    (void)find_turns();
}

static void host_that_answers_keeps_it_open(void **state)
{
    (void)state;
    ship(1, "");
    steer(STAGED);
    reach_turn(5);
    fall_silent(0);
    wait_seconds(WAVE_SECONDS);
    assert_revert(REVERT_RUNNING);
}

static void host_that_dies_in_its_switch_holds_up_no_later_drain(void **state)
{
    (void)state;
    ship(1, "");
    steer(STAGED);
    reach_turn(5);
    die_in_switch(5);
    agents[0].takes_leases = true;
    (void)find_turns();
    assert_refused(0, "", "has left hosts down");
    wait_seconds(WAVE_SECONDS);
    assert_revert(REVERT_DONE);
    assert_string_equal(ask_turn(0, ""), "");
}

static void host_that_dies_in_its_switch_holds_up_its_whole_undo(void **state)
{
    (void)state;
    ship(1, "");
    create("p3", 3, "\"max_parallel\": 1, " PAIR(0), "");
    assert_string_equal(finish_all(1), "332222");
    act(fixture, "p3", "rollout.recover", STAGED ", \"with_plans\": [\"p2\"]");
    reach_turn(1);
    die_in_switch(1);
    wait_seconds(WAVE_SECONDS);
    wait_seconds(WAVE_SECONDS);
    assert_turns("");
    assert_int_equal(read_plan("p3").revert.state, REVERT_RUNNING);
}

#define AT(name, level) TEST_WITH(name, level, .version = "1")

int main(void)
{
    const struct CMUnitTest tests[] = {
        AT(dead_host_goes_back_after_the_end, FSM_LEVEL),
        AT(dead_host_keeps_it_open_below_level_8, LEVEL_FLOOR),
        AT(pause_outlasts_the_wave, FSM_LEVEL),
        AT(host_that_answers_keeps_it_open, FSM_LEVEL),
        AT(host_that_dies_in_its_switch_holds_up_no_later_drain, FSM_LEVEL),
        AT(host_that_dies_in_its_switch_holds_up_its_whole_undo, FSM_LEVEL),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
