/* Goal: a serving host gets its lease only while the budget, its partners and a witness allow the stop.
 * Method: the hosts of agents.h fail or vanish between an offer and the request for its lease. */
#include "unit/fsm/rollout/gates/agents.h"

/* It asks three times, since its partners and its witness have to answer first. */
static bool gets_lease(uint32_t i)
{
    static uint32_t request;
    for (uint32_t tries = 0; tries < 3; tries++) {
        agents[i].more = TEXT(", \"lease\": %u", ++request);
        (void)find_turns();
        if (read_row(i).lease == LEASE_HELD)
            return true;
    }
    return false;
}

static void take_down(const char *numbers)
{
    for (; *numbers != '\0'; numbers++)
        agents[*numbers - '0'].is_down = true;
    (void)find_turns();
}

static void slot_is_kept_until_the_lease_is_given_back(void **state)
{
    (void)state;
    release(2, 1, "");
    assert_turns("0");
    assert_true(gets_lease(0));
    finish(0, ARRIVES);
    assert_turns("");
    agents[0].more = NULL;
    assert_turns("1");
}

static void last_host_yields_to_one_that_is_down(void **state)
{
    (void)state;
    release(2, 1, "");
    assert_turns("0");
    take_down("12345");
    assert_false(gets_lease(0));
    agents[0].more = NULL;
    assert_turns("1");
    assert_string_equal(finish_all(1), "222222");
}

static void two_hosts_are_not_each_others_witness(void **state)
{
    (void)state;
    take_down("2345");
    release(2, 2, "");
    assert_turns("01");
    assert_false(gets_lease(0));
    const bool has_second = gets_lease(1);
    assert_true(gets_lease(0) != has_second);
    assert_int_not_equal(read_row(0).lease, read_row(1).lease);
}

static void release_waits_for_peers_that_do_not_answer(void **state)
{
    (void)state;
    take_down("2345");
    release(2, 1, "");
    assert_turns("0");
    agents[1].is_offline = true;
    for (uint32_t i = 2; i < HOSTS; i++)
        fall_silent(i);
    assert_false(gets_lease(0));
    wait_seconds(16);
    assert_false(gets_lease(0));
    agents[0].more = NULL;
    fall_silent(1);
    assert_stall(STALL_LAST_HOST, "h1");
    steer(", \"strategy\": \"retry\", \"despite_down\": true");
    assert_turns("0");
    assert_true(gets_lease(0));
}

static void hosts_that_are_down_go_before_the_last_one_at_any_limit(void **state)
{
    (void)state;
    create("p2", 2, "", ", \"guard\": {\"prove_seconds\": 1, \"max_parallel\": 6}");
    assert_turns("0");
    finish(0, ARRIVES);
    wait_seconds(2);
    steer(", \"strategy\": \"skip_failed\"");
    assert_turns("1");
    take_down("02345");
    assert_false(gets_lease(1));
}

static void dead_machine_is_no_witness_beside_hosts_that_are_down(void **state)
{
    (void)state;
    take_down("2345");
    release(2, 1, "");
    assert_turns("0");
    agents[1].is_offline = true;
    assert_false(gets_lease(0));
    wait_seconds(16);
    assert_false(gets_lease(0));
    assert_string_equal(read_plan("p2").budget.spared, "h0");
}

static void host_that_fails_meanwhile_uses_up_the_budget(void **state)
{
    (void)state;
    release(2, 1, "");
    assert_turns("0");
    finish(0, ARRIVES);
    assert_turns("1");
    take_down("0");
    assert_false(gets_lease(1));
    assert_stall(STALL_HOSTS_DOWN, "h0");
}

static void partner_that_has_just_died_is_noticed(void **state)
{
    (void)state;
    release(2, 1, PAIRS);
    const uint32_t first = (uint32_t)(*find_turns() - '0');
    wait_seconds(2);
    agents[first ^ 1].is_offline = true;
    assert_false(gets_lease(first));
    wait_seconds(16);
    assert_false(gets_lease(first));
}

static void override_excuses_only_hosts_that_were_down_then(void **state)
{
    (void)state;
    take_down("2345");
    release(2, 1, "");
    steer(", \"strategy\": \"retry\", \"despite_down\": true");
    wait_seconds(1);
    take_down("1");
    assert_false(gets_lease(0));
}

static void dead_canary_holds_up_neither_its_rollback_nor_the_next_attempt(void **state)
{
    (void)state;
    agents[0].takes_leases = true;
    create("p2", 2, "", GUARD);
    assert_turns("0");
    finish(0, ARRIVES);
    assert_turns("");
    agents[0].is_offline = true;
    steer(STAGED);
    assert_turns("");
    create("again", 2, "",
           ", \"reason\": \"r\", \"guard\": {\"prove_seconds\": 60, \"despite\": [\"withdrawn\"]}");
    wait_seconds(16);
    wait_seconds(16);
    assert_turns("1");
}

static void restart_yields_like_a_plan(void **state)
{
    (void)state;
    restart();
    assert_turns("0");
    take_down("12345");
    assert_false(gets_lease(0));
    assert_turns("");
}

static void worker_that_has_just_exited_is_no_witness(void **state)
{
    (void)state;
    take_down("2345");
    release(2, 1, "");
    assert_turns("0");
    agents[1].exits = 1;
    assert_false(gets_lease(0));
    wait_seconds(16);
    assert_true(gets_lease(0));
}

static void restart_passes_a_machine_that_died_before_its_lease(void **state)
{
    (void)state;
    agents[0].takes_leases = true;
    restart();
    assert_turns("0");
    fall_silent(0);
    assert_turns("1");
}

static void upgrade_agents(void)
{
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].takes_leases = true;
    assert_turns("");
}

/* Its canary is the first host that the rollback's round meets. */
static void begin_fix_and_rollback(void)
{
    ship(1, "");
    upgrade_agents();
    create("p3", 3, HOST(0) ", \"max_parallel\": 1", "");
    assert_turns("0");
    steer(STAGED);
    assert_turns("0");
    wait_seconds(16);
    assert_turns("01");
}

static void fix_that_still_downloads_lets_a_rollback_pass(void **state)
{
    (void)state;
    begin_fix_and_rollback();
    const struct plan fix = read_plan("p3");
    assert_int_equal(budget_count_unserved(&fix), 0);
    assert_true(gets_lease(1));
    assert_false(gets_lease(0));
}

static void host_that_gives_way_is_a_witness(void **state)
{
    (void)state;
    begin_fix_and_rollback();
    for (uint32_t i = 2; i < HOSTS; i++)
        remove_host(i);
    assert_true(gets_lease(1));
}

static void rollback_passes_its_own_host_that_still_downloads(void **state)
{
    (void)state;
    ship(1, "");
    upgrade_agents();
    steer(STAGED);
    assert_turns("0");
    wait_seconds(16);
    assert_turns("01");
    finish(1, ARRIVES);
    wait_for_next_turn();
    assert_turns("02");
    assert_false(gets_lease(0));
}

static void outage_does_not_send_all_preparing_hosts_to_an_untried_destination(void **state)
{
    (void)state;
    ship(1, "");
    upgrade_agents();
    steer(STAGED);
    for (uint32_t i = 0; i < HOSTS; i++)
        wait_seconds(16);
    assert_turns("012345");
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i].more =
            ", \"facts\": {\"installed\": \"2\", \"health\": \"unhealthy\", \"activity\": \"idle\"}";
    take_down("012345");
    assert_in_range(strlen(find_turns()), 1, BUDGET_FIRST_TRIES_MAX);
}

static void slow_download_keeps_its_slot_without_a_rollback(void **state)
{
    (void)state;
    upgrade_agents();
    release(2, 1, "");
    wait_seconds(60);
    assert_turns("0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(slot_is_kept_until_the_lease_is_given_back),
        TEST(last_host_yields_to_one_that_is_down),
        TEST(two_hosts_are_not_each_others_witness),
        TEST(release_waits_for_peers_that_do_not_answer),
        TEST(hosts_that_are_down_go_before_the_last_one_at_any_limit),
        TEST(dead_machine_is_no_witness_beside_hosts_that_are_down),
        TEST(host_that_fails_meanwhile_uses_up_the_budget),
        TEST(partner_that_has_just_died_is_noticed),
        TEST(override_excuses_only_hosts_that_were_down_then),
        TEST(dead_canary_holds_up_neither_its_rollback_nor_the_next_attempt),
        TEST_OLDER_ENGINE(restart_yields_like_a_plan),
        TEST(worker_that_has_just_exited_is_no_witness),
        TEST(restart_passes_a_machine_that_died_before_its_lease),
        TEST(fix_that_still_downloads_lets_a_rollback_pass),
        TEST(host_that_gives_way_is_a_witness),
        TEST(rollback_passes_its_own_host_that_still_downloads),
        TEST(outage_does_not_send_all_preparing_hosts_to_an_untried_destination),
        TEST(slow_download_keeps_its_slot_without_a_rollback),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
