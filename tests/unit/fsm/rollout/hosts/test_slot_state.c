/* Goal: a host holds a slot of the budget exactly while it may be out because of a plan.
 * Method: under a limit of one, the hosts of agents.h fall silent, wait or fail; the tests look at which host is next. */
#include "unit/fsm/rollout/gates/agents.h"

static void host_that_falls_silent_before_it_begins_frees_its_slot(void **state)
{
    (void)state;
    ship(1, "");
    steer(STAGED);
    assert_turns("0");
    fall_silent(0);
    assert_turns("1");
}

static void old_agent_keeps_its_slot_until_the_wave_timeout(void **state)
{
    (void)state;
    ship(1, "");
    steer(STAGED);
    assert_turns("0");
    report_detail(0);
    assert_turns("0");
    wait_seconds(PLAN_WAVE_SECONDS_DEFAULT + 1);
    assert_turns("01");
}

/* A guarded plan calls the hosts, and these agents can't answer. */
static void old_agent_that_was_asked_still_needs_a_slot(void **state)
{
    (void)state;
    create("guarded", 3, "", GUARD);
    for (uint32_t i = 0; i < HOSTS; i++)
        wait_seconds(16);
    act(fixture, "guarded", "rollout.cancel", "");
    assert_int_not_equal(read_row(0).evidence.asked, 0);
    release(2, 1, "");
    assert_turns("0");
    assert_int_equal(read_plan("p2").budget.slots[SLOT_SWITCHING], 1);
    assert_string_equal(finish_all(1), "222222");
}

static void host_that_was_down_already_frees_its_slot_while_it_waits(void **state)
{
    (void)state;
    agents[0].is_down = true;
    assert_turns("");
    release(2, 1, "");
    assert_turns("0");
    wait_for_window(0);
    assert_turns("1");
    agents[0].waiting_id[0] = '\0';
    assert_turns("1");
    assert_string_equal(finish_all(1), "222222");
}

static void host_that_is_down_is_not_asked_again_and_again(void **state)
{
    (void)state;
    lose_second_host();
    const uint64_t asked_ms = read_row(1).evidence.asked_ms;
    wait_seconds(PLAN_WAVE_SECONDS_DEFAULT);
    report_detail(1);
    assert_int_equal(read_row(1).evidence.asked_ms, asked_ms);
}

static void agent_that_returns_by_its_own_decision_takes_no_slot(void **state)
{
    (void)state;
    release(1, 6, "");
    assert_turns("");
    ship(6, "");
    agents[0].has_failed = agents[0].is_down = true;
    agents[0].more = ", \"detail\": \"it keeps exiting\"";
    text_print(agents[0].version, sizeof agents[0].version, "unknown");
    assert_turns("0");
    assert_string_equal(agents[0].next, "1");
    report_detail(0);
    create("p3", 3, "\"max_parallel\": 1, " PAIR(1), "");
    assert_turns("02");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(host_that_falls_silent_before_it_begins_frees_its_slot),
        TEST_OLD_AGENTS(old_agent_keeps_its_slot_until_the_wave_timeout, FSM_LEVEL),
        TEST_OLD_AGENTS(old_agent_that_was_asked_still_needs_a_slot, FSM_LEVEL),
        TEST(host_that_was_down_already_frees_its_slot_while_it_waits),
        TEST(host_that_is_down_is_not_asked_again_and_again),
        TEST(agent_that_returns_by_its_own_decision_takes_no_slot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
