/* Goal: only a chosen host is the canary, it needs a witness like any other, and a retry ends a choice that can't be met.
 * Method: the hosts of agents.h fail before or after the release. No dry run comes first, so nothing is refused. */
#include "unit/fsm/rollout/gates/agents.h"

#include "fsm/rollout/gates/blockers.h"

static void choose(const char *canary, const char *more)
{
    create("p2", 2, "", TEXT(", \"guard\": {\"prove_seconds\": 1, \"canary\": \"%s\"}%s", canary, more));
}

static void assert_no_canary(void)
{
    wait_seconds(16);
    assert_turns("");
    const struct plan plan = read_plan("p2");
    assert_int_equal(guard_find_blocker(&plan), BLOCKER_NO_CANARY);
}

static void label_passes_over_its_dead_host(void **state)
{
    (void)state;
    agents[4].is_offline = true;
    choose("pair=2", "");
    wait_seconds(16);
    assert_turns("5");
}

static void dead_host_is_awaited_until_it_returns(void **state)
{
    (void)state;
    agents[3].is_offline = true;
    choose("h3", "");
    assert_no_canary();
    agents[3].is_offline = false;
    assert_turns("3");
}

static void retry_ends_a_choice_that_matches_nothing(void **state)
{
    (void)state;
    choose("pai=2", "");
    assert_no_canary();
    steer(RETRY ", \"despite_window\": true");
    assert_no_canary();
    steer(RETRY);
    assert_turns("0");
}

static void retry_keeps_a_choice_that_was_met(void **state)
{
    (void)state;
    choose("h3", "");
    assert_turns("3");
    steer(RETRY);
    assert_turns("3");
    assert_string_equal(read_plan("p2").guard.spec.canary, "h3");
}

static void last_serving_host_is_spared(void **state)
{
    (void)state;
    choose("h3", "");
    assert_turns("3");
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].is_down = i != 3;
    (void)find_turns();
    agents[3].more = ", \"lease\": 1";
    assert_turns("");
    assert_int_not_equal(read_row(3).lease, LEASE_HELD);
    agents[3].more = NULL;
    assert_stall(STALL_LAST_HOST, "h0");
    steer(RETRY);
    assert_turns("0");
}

static void partner_that_is_down_holds_the_choice(void **state)
{
    (void)state;
    agents[2].is_down = true;
    (void)find_turns();
    choose("h3", PAIRS);
    assert_stall(STALL_PARTNER, "h2");
    steer(RETRY);
    assert_int_equal(strlen(find_turns()), 1);
    assert_string_not_equal(find_turns(), "3");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(label_passes_over_its_dead_host),
        TEST(dead_host_is_awaited_until_it_returns),
        TEST(retry_ends_a_choice_that_matches_nothing),
        TEST(retry_keeps_a_choice_that_was_met),
        TEST(last_serving_host_is_spared),
        TEST(partner_that_is_down_holds_the_choice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
