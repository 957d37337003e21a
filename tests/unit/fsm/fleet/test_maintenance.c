/* Goal: a drain gets its turn only beside hosts that serve, and the record follows what the agent says.
 * Method: the six hosts of agents.h, in three pairs. */
#include "fsm/fleet/maintenance.h"
#include "unit/fsm/rollout/gates/agents.h"

#define ANY_NUMBER ", \"despite_max_parallel\": true"
#define IS_OUT     ", \"drain\": \"finished\""

static struct host read_host(uint32_t i)
{
    struct host host;
    struct view *view = view_open(fixture->fsm);
    const bool is_there = host_read(view_reader(view), TEXT("h%u", i), &fixture->arena, &host);
    view_close(view);
    assert_true(is_there);
    return host;
}
#define assert_state(i, wanted) assert_int_equal(read_host(i).maintenance.state, wanted)

static void take_out(uint32_t i, const char *more)
{
    assert_string_equal(ask_turn(i, more), "");
    assert_state(i, MAINTENANCE_DRAINING);
    agents[i].host_more = IS_OUT;
    agents[i].is_down = true;
    (void)find_turns();
    assert_state(i, MAINTENANCE_OUT);
}

static void host_counts_until_it_serves_again(void **state)
{
    (void)state;
    ship(2, PAIRS);
    take_out(0, "");
    assert_refused(1, "", "h0 is in maintenance (override: --despite one_per");
    take_out(2, "");
    assert_refused(4, "", "allows 2 hosts");
    assert_result(run(fixture, "host.undrain", "{\"host_id\": \"h2\", \"reason\": \"r\"}"), RESULT_OK);
    agents[2].host_more = NULL;
    (void)find_turns();
    assert_refused(4, "", "h2 hasn't come back");
    agents[2].is_down = false;
    (void)find_turns();
    assert_state(2, MAINTENANCE_NONE);
    take_out(4, "");
}

static void release_holds_up_a_drain(void **state)
{
    (void)state;
    create("p2", 2, "", GUARD);
    assert_turns("0");
    assert_refused(3, "", "is under way");
    finish(0, ARRIVES);
    assert_refused(0, "", "canary of release p2");
}

static void partner_of_a_drained_host_gets_no_turn(void **state)
{
    (void)state;
    take_out(0, "");
    release(2, 1, PAIRS);
    assert_string_equal(finish_all(1), "112222");
    assert_stall(STALL_PARTNER, "h0");
}

static void rollback_spares_the_last_host_while_the_others_reboot(void **state)
{
    (void)state;
    create("p1", 1, "", "");
    ship(1, "");
    for (uint32_t i = 1; i < HOSTS; i++) {
        take_out(i, ANY_NUMBER);
        fall_silent(i);
    }
    assert_refused(0, ANY_NUMBER, "no other host can serve web");
    steer(STAGED);
    assert_stall(STALL_LAST_HOST, "h1");
    steer(STAGED ", \"despite_down\": true");
    assert_turns("0");
}

static void dead_machines_are_no_witnesses(void **state)
{
    (void)state;
    for (uint32_t i = 1; i < HOSTS; i++)
        agents[i].is_offline = true;
    for (uint32_t rounds = 0; rounds < 2; rounds++, wait_seconds(16))
        assert_string_equal(ask_turn(0, ""), "");
    assert_refused(0, "", "h1 doesn't answer");
    assert_refused(1, "", "its agent doesn't answer");
    take_out(0, ", \"despite_down\": true");
}

static void add_order(const struct host *host, const struct host_report *report, uint64_t now_ms,
                      struct host_orders *orders)
{
    orders->maintenance =
        maintenance_find_order(&(struct store_meta){.time_ms = now_ms}, host, NULL, report, orders);
}

static void order_that_was_not_taken_lapses(void **state)
{
    (void)state;
    struct host_orders early = {0}, late = {0}, restored = {0};
    assert_string_equal(ask_turn(0, ""), "");
    const struct host host = read_host(0);
    add_order(&host, &(struct host_report){0}, host.maintenance.ordered_ms + 9999, &early);
    add_order(&host, &(struct host_report){0}, host.maintenance.ordered_ms + 10000, &late);
    add_order(&host, &(struct host_report){.followed = "lost"}, host.maintenance.ordered_ms, &restored);
    assert_int_equal(early.maintenance, ORDER_DRAIN);
    assert_int_equal(late.maintenance, ORDER_NOTHING);
    assert_int_equal(restored.maintenance, ORDER_NOTHING);
    wait_seconds(31);
    assert_state(0, MAINTENANCE_NONE);
}

static void record_follows_the_agent(void **state)
{
    (void)state;
    agents[0].host_more = IS_OUT;
    restart();
    assert_true(poll_host(0));
    assert_state(0, MAINTENANCE_OUT);
    assert_turns("1");
    agents[0].host_more = NULL;
    assert_true(poll_host(0));
    assert_state(0, MAINTENANCE_NONE);
}

static void being_down_lifts_no_limit(void **state)
{
    (void)state;
    ship(1, PAIRS);
    take_out(0, "");
    agents[1].is_down = true;
    (void)find_turns();
    assert_refused(1, "", "--despite max_parallel");
    assert_refused(1, ANY_NUMBER, "--despite one_per");
}

static void peer_that_fails_requests_is_no_witness(void **state)
{
    (void)state;
    for (uint32_t i = 1; i < HOSTS; i++)
        agents[i].more = ", \"facts\": {\"installed\": \"1\", \"failing\": 2}";
    (void)ask_turn(0, "");
    assert_refused(0, "", "h1 fails requests");
}

/* The last minutes of all peers were bad. */
static void count_on_peers(uint32_t process, uint32_t requests)
{
    for (uint32_t i = 1; i < HOSTS; i++) {
        agents[i].counters = TEXT(", \"counts\": true, \"process\": %u, \"total_requests\": %u, "
                                  "\"recent\": {\"usage\": {\"requests\": 100, \"errors\": 90}}",
                                  process, requests);
        report_detail(i);
    }
}

static void drain_goes_by_the_rate_of_a_peers_present_process(void **state)
{
    (void)state;
    count_on_peers(1, 100);
    count_on_peers(2, 19);
    for (uint32_t tries = 0; tries < 3; tries++)
        assert_string_equal(ask_turn(0, ""), "");
    assert_state(0, MAINTENANCE_NONE);
    count_on_peers(2, 20);
    take_out(0, "");
}

static void reinstalled_host_stays_out(void **state)
{
    (void)state;
    struct host_orders orders = {0};
    ship(1, "");
    take_out(0, "");
    enrol_host(0, "");
    assert_turns("");
    const struct host host = read_host(0);
    add_order(&host, &(struct host_report){0}, UINT64_MAX, &orders);
    assert_int_equal(orders.maintenance, ORDER_DRAIN);
}

static void old_agent_is_refused(void **state)
{
    (void)state;
    assert_refused(0, "", "older than 0.6.0");
}

#define CURRENT(name) TEST_WITH(name, FSM_LEVEL, .version = "1", .takes_leases = true)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CURRENT(host_counts_until_it_serves_again),
        CURRENT(release_holds_up_a_drain),
        CURRENT(partner_of_a_drained_host_gets_no_turn),
        CURRENT(rollback_spares_the_last_host_while_the_others_reboot),
        CURRENT(dead_machines_are_no_witnesses),
        CURRENT(order_that_was_not_taken_lapses),
        CURRENT(record_follows_the_agent),
        CURRENT(being_down_lifts_no_limit),
        CURRENT(peer_that_fails_requests_is_no_witness),
        CURRENT(drain_goes_by_the_rate_of_a_peers_present_process),
        CURRENT(reinstalled_host_stays_out),
        TEST(old_agent_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
