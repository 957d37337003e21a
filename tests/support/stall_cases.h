/* Cases of test_attention.c: stalled, paused and unserved plans, and their remedies. */
#pragma once

#include "support/attention_fixture.h"

#define STAGED ROLLBACK ", \"pace\": \"staged\""

static int set_up_budget(void **state)
{
    set_up(state);
    fixture_tear_down(state);
    *state = fixture_new();
    fixture_found(*state, FSM_LEVEL);
    return 0;
}

static void stalled_rollback_names_its_host_and_remedies(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    publish(self, "p", "2", "1", OPEN);
    fleet_prove(&fleet);
    fleet.broken = "1";
    act(self, "p", "rollout.recover", STAGED);
    assert_string_equal(page_at(self, "actions"), "[\"rollback\",\"pause\"]");
    fleet_settle(&fleet);
    assert_plan("harm: web 2 could not be rolled back: 1 no longer starts on h0; the others stay on 2 | The "
                "rollback is stalled. h0: it didn't come up.");
    assert_string_equal(page_at(self, "outcome"), "failed");
    assert_string_equal(answer_at(self, "items.0.remedies.3"),
                        "give up, and keep this version, though its fault stays: autonomy rollout recover p "
                        "rollback --policy keep --reason REASON");
    assert_done(run(self, "rollback.execute",
                    "{\"target\": \"rollout_plan\", \"resource\": \"p\", \"reason\": \"r\"}"));
    fleet_settle(&fleet);
    assert_string_equal(page_at(self, "revert.pace"), "staged");
    assert_done(verb(self, "pause"));
    fleet_settle(&fleet);
    assert_plan(
        "waits: web 2 is paused in its rollback: 8 of 8 hosts still run it | No further host switches.");
    assert_string_equal(page_at(self, "outcome"), "null");
    assert_string_equal(page_at(self, "actions"), "[\"rollback\",\"resume\",\"repeat\",\"give_up\"]");
}

static void failure_in_one_zone_stalls_the_other(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    publish(self, "p", "2", "1", "[{\"target\": {\"nodes\": [\"h0\"]}}]");
    publish(self, "q", "2", "1", "[{\"target\": {\"nodes\": [\"h1\"]}}]");
    fleet_prove(&fleet);
    fleet.broken = "1";
    act(self, "q", "rollout.recover", STAGED ", \"with_plans\": [\"p\"]");
    fleet_settle(&fleet);
    assert_non_null(strstr(plan_says(self, "p"), "1 no longer starts on h1"));
    assert_string_equal(page_at(self, "outcome"), "failed");
    assert_non_null(
        strstr(page_at(self, "remedies.1"), "recover q rollback --with p --pace staged --despite down"));
    fleet.broken = NULL;
    act(self, "q", "rollout.recover", STAGED ", \"with_plans\": [\"p\"], \"despite_down\": true");
    fleet_settle(&fleet);
    assert_string_equal(page_at(self, "outcome"), "rolled_back");
}

static void unpaid_undrain_fails_a_rollback_and_has_a_row(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet = {.fixture = self};
    struct fleet_host *host = fleet_add(&fleet, "h0", "1");
    fleet_settle(&fleet);
    publish(self, "p", "2", "1", OPEN);
    fleet_prove(&fleet);
    act(self, "p", "rollout.recover", STAGED);
    tick(self);
    assert_true(fleet_sync(&fleet, host));
    assert_done(
        run(self, "host.report",
            "{\"hosts\": [{\"host_id\": \"h0\", \"artifacts\": [{\"name\": \"web\", \"offer_id\": \"%s\", "
            "\"facts\": {\"installed\": \"1\", \"health\": \"unhealthy\", \"owes_undrain\": true}}]}]}",
            host->offer_id));
    assert_row("hosts/drained", "harm: 1 of 1 host is still drained, because undrain fails: h0 | web 1 on "
                                "h0: its `undrain` hook fails. The agent keeps trying.");
    assert_string_equal(page_at(self, "outcome"), "null");
    pass_time(self, MINUTE_MS);
    assert_string_equal(page_at(self, "outcome"), "failed");
    json_t *page = page_get(self, "p");
    assert_string_equal(read_out(self, page), "harm: web 2 was taken back, but undrain fails on h0 | ");
    json_decref(page);
    fleet_settle(&fleet);
    assert_string_equal(page_at(self, "outcome"), "rolled_back");
}

static void release_names_the_partner_that_it_waits_for(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet = {.fixture = self};
    strcpy(fleet_add(&fleet, "h0", "1")->labels, "\"pair\": \"a\"");
    strcpy(fleet_add(&fleet, "h1", "1")->labels, "\"pair\": \"a\"");
    fleet_settle(&fleet);
    fleet.hosts[1].silent = true;
    assert_done(run(self, "host.silent", "{\"hosts\": [\"h1\"]}"));
    assert_done(run(
        self, "rollout.create",
        "{\"plan_id\": \"p\", \"artifact\": {\"name\": \"web\", \"version\": \"2\"}, \"one_per\": \"pair\", "
        "\"publish\": true, \"stages\": [{\"stage_id\": \"all\", \"max_parallel\": 2}]}"));
    fleet_prove(&fleet);
    assert_plan("waits: web 2 is stuck in stage all, on 0 hosts so far | h1 is silent, and h0 waits for it "
                "(one_per: pair).");
    assert_non_null(strstr(page_at(self, "remedies.0"), "retry p --despite one_per"));
    act(self, "p", "rollout.recover", RETRY ", \"despite_one_per\": true");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "2"), 1);
}

#define stall_test(name) cmocka_unit_test_setup_teardown(name, set_up_budget, fixture_tear_down)
#define STALL_CASES                                                                                          \
    stall_test(stalled_rollback_names_its_host_and_remedies),                                                \
        stall_test(failure_in_one_zone_stalls_the_other),                                                    \
        stall_test(unpaid_undrain_fails_a_rollback_and_has_a_row),                                           \
        stall_test(release_names_the_partner_that_it_waits_for)

static void stopped_restart_says_how_to_continue(void **state)
{
    static const char body[] = "{\"artifact\": \"web\", \"reason\": \"r\"}";
    struct fixture *self = *state;
    host_says(self, "h1",
              "\"agent_version\": \"0.6.0\", \"artifacts\": [{\"name\": \"web\", \"version\": \"1\"}]");
    assert_done(run(self, "fleet.restart", "%s", body));
    tick(self);
    assert_row("restart/web", "no row");
    assert_done(run(self, "fleet.restart.stop", "%s", body));
    assert_non_null(strstr(row_says(self, "restart/web"), "stopped it: r"));
    assert_string_equal(
        answer_at(self, "items.0.remedies.0"),
        "continue, once the cause is fixed: autonomy fleet restarts resume web --reason REASON");
    pass_time(self, 25 * HOUR_MS);
    assert_row("restart/web", "no row");
}

static void rollback_that_has_ended_names_its_silent_host(void **state)
{
    struct fixture *self = *state;
    struct fleet fleet;
    fleet_start(&fleet, self);
    publish(self, "p", "2", "1", MANUAL);
    fleet_settle(&fleet);
    fleet.hosts[2].silent = true;
    assert_done(run(self, "host.silent", "{\"hosts\": [\"h2\"]}"));
    act(self, "p", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    assert_non_null(strstr(row_says(self, "rollout/p"), "is being rolled back"));
    pass_time(self, HOUR_MS);
    tick(self);
    assert_plan(
        "harm: web 2 was rolled back, but 1 of 8 hosts is silent, and may still run it | It goes back "
        "when it returns. oncall@example.com: r.");
    assert_non_null(strstr(answer_at(self, "items"), "autonomy fleet remove h2"));
}
