/* Goal: a host that is silent or keeps crashing counts as down, and a stalled plan names the host that it waits for.
 * Method: the hosts of agents.h fail in one way each, under a limit of one host at a time. */
#include "fsm/fleet/restart_budget.h"
#include "unit/fsm/rollout/gates/agents.h"

/* --- which hosts are down --- */

static void host_that_falls_silent_after_its_switch_counts_as_down(void **state)
{
    (void)state;
    release(2, 1, "");
    assert_turns("0");
    finish(0, ARRIVES);
    assert_turns("1");
    fall_silent(0);
    finish(1, ARRIVES);
    assert_stall(STALL_HOSTS_DOWN, "h0");
    agents[0].is_offline = false;
    assert_turns("2");
}

static void silent_partner_counts_as_down(void **state)
{
    (void)state;
    fall_silent(1);
    release(2, 6, PAIRS);
    assert_string_equal(finish_all(2), "112222");
    assert_stall(STALL_PARTNER, "h1");
}

static void crashing_host_keeps_its_slot_until_it_stays_up(void **state)
{
    (void)state;
    release(2, 1, "");
    assert_turns("0");
    finish(0, ARRIVES);
    agents[0].is_crashing = true;
    assert_turns("");
    wait_seconds(16);
    assert_turns("1");
}

/* --- whom a plan waits for --- */

static void stall_names_its_own_host_despite_an_older_plan(void **state)
{
    (void)state;
    release(1, 6, "");
    assert_turns("");
    lose_second_host();
}

static void stall_names_the_host_that_a_restart_took_down(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    agents[0].is_down = true;
    agents[0].more =
        TEXT(", \"restart\": {\"restart_id\": \"%s\", \"outcome\": \"failed\"}", agents[0].order_id);
    assert_turns("");
    create("p2", 2, "\"max_parallel\": 1, " PAIR(1), "");
    assert_stall(STALL_HOSTS_DOWN, "h0");
}

static void stall_names_a_host_of_another_plan_of_the_same_undo(void **state)
{
    (void)state;
    create("p2", 2, "\"max_parallel\": 1, " PAIR(1), "");
    create("p3", 3, "\"max_parallel\": 1, " PAIR(0), "");
    assert_string_equal(finish_all(2), "332211");
    act(fixture, "p3", "rollout.recover", STAGED ", \"with_plans\": [\"p2\"]");
    assert_turns("0");
    finish(0, ARRIVES);
    wait_for_next_turn();
    assert_turns("1");
    finish(1, STAYS_DOWN);
    assert_stall(STALL_HOSTS_DOWN, "h1");
}

static void stall_names_the_down_host_of_an_overlapping_plan_but_not_its_silent_one(void **state)
{
    (void)state;
    create("earlier", 3, "\"max_parallel\": 2", "");
    assert_turns("01");
    finish(0, STAYS_DOWN);
    finish(1, STAYS_DOWN);
    assert_turns("");
    fall_silent(0);
    create("p2", 2, "\"max_parallel\": 1, " PAIR(1), "");
    assert_stall(STALL_HOSTS_DOWN, "h1");
}

static void artifact_that_was_never_restarted_has_no_hosts_out(void **state)
{
    (void)state;
    struct view *view = view_open(fixture->fsm);
    const struct budget_restarts found = budget_read_restarts(view_reader(view), "web", &fixture->arena);
    view_close(view);
    assert_int_equal(found.count, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(host_that_falls_silent_after_its_switch_counts_as_down),
        TEST_OLD_AGENTS(silent_partner_counts_as_down, FSM_LEVEL),
        TEST(crashing_host_keeps_its_slot_until_it_stays_up),
        TEST(stall_names_its_own_host_despite_an_older_plan),
        TEST(stall_names_the_host_that_a_restart_took_down),
        TEST(stall_names_a_host_of_another_plan_of_the_same_undo),
        TEST(stall_names_the_down_host_of_an_overlapping_plan_but_not_its_silent_one),
        TEST(artifact_that_was_never_restarted_has_no_hosts_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
