/* What somebody changes on a host by hand stays, is on record, and ends when an operator says so; and what operators can do
 * about hosts once a plan is over. */
#include "fsm/attention/hosts_view.h"
#include "support/fleet_fixture.h"

#define ALL_AT_ONCE "[{\"stage_id\": \"all\", \"max_parallel\": 64, \"gates\": [{\"kind\": \"health\"}]}]"

/* `edgectl activate` or `revert`; "": `uninstall`. The agent counts what it was offered as left. */
static void change_by_hand(struct fleet *fleet, struct fleet_host *host, const char *version)
{
    snprintf(host->version, sizeof host->version, "%s", version);
    host->by_hand = true;
    host->failed = host->offer_id[0] != '\0';
    fleet_settle(fleet);
}

/* What `fleet list` says. */
static const char *host_says(struct fixture *fixture, const char *host_id, const char *member)
{
    struct error error = {0};
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_host(view, host_id, &json, &error), ERROR_OK);
    view_close(view);
    const char *value = json_string_value(json_object_get(json_at(json, "artifacts.0"), member)),
               *text = value == NULL ? NULL : fixture_copy(fixture, value);
    json_decref(json);
    return text;
}

/* Why the only plan that has stood still for an hour does. */
static const char *stuck_reason(struct fixture *fixture)
{
    struct error error = {0};
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_stuck(view, 3600000, fixture->log->wall_ms, &json, &error), ERROR_OK);
    view_close(view);
    const char *reason =
        fixture_copy(fixture, json_string_value(json_at(json, "stuck_plans.0.stuck_reason")));
    json_decref(json);
    return reason;
}

static const char *state_of(struct fixture *fixture, const char *host_id)
{
    return host_says(fixture, host_id, "state");
}

static size_t count_troubled(struct fixture *fixture)
{
    struct error error = {0};
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_hosts(view, &(struct page){.limit = 100},
                                &(struct host_filter){.troubled_only = true}, &json, &error),
                     ERROR_OK);
    view_close(view);
    const size_t count = json_array_size(json_object_get(json, "items"));
    json_decref(json);
    return count;
}

static const char *recovered(struct fixture *fixture, const char *plan_id, const char *how)
{
    pass_time(fixture, 1000);
    const struct result answer =
        run(fixture, "rollout.recover", "{\"plan_id\": \"%s\", \"reason\": \"r\"%s}", plan_id, how);
    assert_result(answer, RESULT_OK);
    return fixture_text(fixture, answer, "message");
}

/* Goal: a host is listed as troubled while what it was given by hand doesn't run well.
 * Method: no plan has the host, so no offer has failed there. */
static void unwell_version_by_hand_is_trouble(void **state)
{
    struct fleet fleet;
    fleet_start(&fleet, *state);
    change_by_hand(&fleet, &fleet.hosts[4], "7");
    assert_int_equal(count_troubled(*state), 0);
    fleet.hosts[4].unhealthy = true;
    fleet_settle(&fleet);
    assert_int_equal(count_troubled(*state), 1);
}

/* Goal: what somebody changes on a host stays, counts as it is, and is on record once for each change.
 * Method: another version, which runs well and unwell in turn; none; then a newer plan has the host. */
static void change_by_hand_stays_and_is_on_record(void **state)
{
    static const char *const ways[][2] = {{"2", "1"}, {"1", "none"}, {"none", "3"}};
    struct fleet fleet;
    fleet_start(&fleet, *state);
    struct fleet_host *host = &fleet.hosts[4];
    publish(*state, "p2", "2", "1", ALL_AT_ONCE);
    fleet_settle(&fleet);
    change_by_hand(&fleet, host, "1");
    for (uint32_t i = 0; i < 4; i++) {
        host->unhealthy = i % 2 == 0;
        fleet_settle(&fleet);
        assert_string_equal(state_of(*state, "h4"), "by_hand");
    }
    json_t *plan = plan_get(*state, "p2");
    assert_string_equal(json_string_value(json_at(plan, "nodes.0.state")), "failed");
    assert_string_equal(json_string_value(json_at(plan, "nodes.0.detail")), "it was changed on the host");
    json_decref(plan);
    change_by_hand(&fleet, host, "");
    change_by_hand(&fleet, host, "3");
    assert_int_equal(fleet_on(&fleet, "2"), 7);
    const struct audit_filter filter = {.event_type = "host.version.changed"};
    const struct fixture_records *records = fixture_records(*state, &filter);
    assert_int_equal(records->count, 3);
    for (uint32_t i = 0; i < 3; i++) {
        assert_string_equal(records->rows[i].resource, "h4");
        assert_string_equal(fixture_field(&records->rows[i], "artifact"), "web");
        assert_string_equal(fixture_field(&records->rows[i], "from"), ways[i][0]);
        assert_string_equal(fixture_field(&records->rows[i], "to"), ways[i][1]);
    }
    publish(*state, "p4", "4", "2", ALL_AT_ONCE);
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "4"), 8);
    assert_string_equal(state_of(*state, "h4"), "current");
}

/* Goal: whoever looks at a host, or at the plan that waits for it, learns that its worker keeps ending.
 * Method: it ends once more after each report, and then no longer. */
static void worker_that_keeps_ending_is_named(void **state)
{
    struct fleet fleet;
    fleet_start(&fleet, *state);
    publish(*state, "p2", "2", "1", ALL_AT_ONCE);
    fleet_settle(&fleet);
    for (uint32_t restarts = 3; restarts < 5; restarts++) {
        char expected[96];
        snprintf(expected, sizeof expected,
                 "its worker keeps ending: %u times since 2026-01-02T03:04:05.000Z", restarts);
        fleet.hosts[4].restarts = restarts;
        fleet_settle(&fleet);
        json_t *plan = plan_get(*state, "p2");
        assert_string_equal(json_string_value(json_at(plan, "nodes.4.detail")), expected);
        assert_string_equal(host_says(*state, "h4", "detail"), expected);
        json_decref(plan);
    }
    assert_int_equal(fixture_count(*state, "host.worker.ending", AUDIT_SUCCESS), 1);
    fleet.hosts[4].unhealthy = true;
    fleet_settle(&fleet);
    pass_time(*state, 7200000);
    tick(*state);
    assert_non_null(
        strstr(stuck_reason(*state), "no answer yet from h4 (its worker keeps ending: 4 times since 2026-"));
    fleet.hosts[4].unhealthy = false;
    fleet.hosts[4].restarts = 0;
    fleet_settle(&fleet);
    json_t *plan = plan_get(*state, "p2");
    assert_true(json_is_null(json_at(plan, "nodes.4.detail")));
    json_decref(plan);
}

/* Goal: many changes at once are on record, and no entry is too big for them.
 * Method: a tool removes two artifacts on 80 hosts. */
static void many_changes_by_hand_share_a_record(void **state)
{
    struct fixture *fixture = *state;
    static const char *const says[] = {"\"version\": \"1\"", "\"by_hand\": true"};
    for (uint32_t round = 0; round < 2; round++) {
        struct bytes json;
        bytes_init(&json, 0);
        bytes_append_text(&json, "{\"hosts\": [");
        for (uint32_t i = 0; i < 80; i++)
            bytes_printf(
                &json,
                "%s{\"host_id\": \"h%u\", \"artifacts\": [{\"name\": \"a\", %s}, {\"name\": \"b\", %s}]}",
                i == 0 ? "" : ", ", i, says[round], says[round]);
        bytes_append(&json, "]}", 3);
        assert_result(fixture_run(fixture, "host.report", (const char *)json.data), RESULT_OK);
        bytes_done(&json);
    }
    const struct audit_filter filter = {.event_type = "host.version.changed"};
    const struct fixture_records *records = fixture_records(fixture, &filter);
    assert_int_equal(records->count, 101);
    assert_string_equal(fixture_field(&records->rows[100], "changes"), "60");
    assert_non_null(strstr(fixture_field(&records->rows[100], "host_ids"), "h50, h51, "));
}

/* Goal: a version that was put back by hand after its rollback stays until the rollback is repeated; hosts that an older
 * plan has moved since stay with that. */
static void repeated_rollback_ends_a_change_by_hand(void **state)
{
    struct fleet fleet;
    fleet_start(&fleet, *state);
    publish(
        *state, "p2", "2", "1",
        "[{\"stage_id\": \"one\", \"target\": {\"nodes\": [\"h0\"]}, \"gates\": [{\"kind\": \"manual\"}]}, "
        "{\"stage_id\": \"all\"}]");
    fleet_settle(&fleet);
    publish(*state, "p3", "3", "1", ALL_AT_ONCE);
    fleet_settle(&fleet);
    act(*state, "p3", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    act(*state, "p2", "rollout.gate.approve", ", \"stage_id\": \"one\"");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "2"), 8);
    change_by_hand(&fleet, &fleet.hosts[7], "3");
    assert_int_equal(fleet_on(&fleet, "3"), 1);
    assert_string_equal(state_of(*state, "h7"), "by_hand");
    json_t *plan = plan_get(*state, "p3");
    assert_non_null(
        strstr(json_string_value(json_at(plan, "revert.message")), "1 stays on version 3, by hand"));
    assert_true(json_is_false(json_at(plan, "revert.converged")));
    json_decref(plan);
    assert_string_equal(recovered(*state, "p3", ROLLBACK ", \"policy\": \"keep\""),
                        "version 3 stays on 1 host, as asked for");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "3"), 1);
    assert_non_null(strstr(recovered(*state, "p3", ROLLBACK), "1 have not answered yet"));
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "2"), 8);
}

/* Goal: hosts that came while a rollback let its version stay aren't moved when it is taken back after all.
 * Method: the plan names a previous version that they never had. */
static void hosts_that_came_meanwhile_stay(void **state)
{
    struct fleet fleet;
    fleet_start(&fleet, *state);
    publish(*state, "p2", "2", "0", ALL_AT_ONCE);
    fleet_settle(&fleet);
    act(*state, "p2", "rollout.recover", ROLLBACK ", \"policy\": \"keep\"");
    (void)fleet_add(&fleet, "new", "7");
    fleet_settle(&fleet);
    act(*state, "p2", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
    assert_int_equal(fleet_on(&fleet, "7"), 1);
}

/* Goal: a rollback of a cancelled plan removes its version, too.
 * Method: a host has taken its version too late, and once more by hand. */
static void repeated_rollback_reaches_a_cancelled_plan(void **state)
{
    struct fleet fleet;
    fleet_start(&fleet, *state);
    publish(*state, "p2", "2", "1", ALL_AT_ONCE);
    tick(*state);
    act(*state, "p2", "rollout.cancel", "");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
    change_by_hand(&fleet, &fleet.hosts[0], "2");
    assert_int_equal(fleet_on(&fleet, "2"), 1);
    assert_result(
        run(*state, "rollout.recover",
            "{\"plan_id\": \"p2\", \"reason\": \"r\", \"strategy\": \"rollback\", \"policy\": \"keep\"}"),
        RESULT_PLAN_TERMINAL);
    assert_string_equal(
        recovered(*state, "p2", ROLLBACK),
        "version 1 is back on 0 of 1 host; 0 have not answered yet, 1 wait for the offer, 0 failed");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
    assert_string_equal(phase_of(*state, "p2"), "cancelled");
}

/* Goal: a completed plan can be retried. Hosts that left its version or gave it up get it, and those that the rollback of a
 * newer plan has; not if that plan had brought the same version. */
static void completed_plan_is_retried(void **state)
{
    struct fleet fleet;
    fleet_start(&fleet, *state);
    publish(*state, "p2", "2", "1", ALL_AT_ONCE);
    fleet_settle(&fleet);
    change_by_hand(&fleet, &fleet.hosts[3], "1");
    assert_string_equal(recovered(*state, "p2", RETRY), "version 2 is offered again to 1 host");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "2"), 8);
    publish(*state, "p3", "3", "1", ALL_AT_ONCE);
    fleet_settle(&fleet);
    act(*state, "p3", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
    assert_string_equal(recovered(*state, "p2", RETRY), "version 2 is offered again to 8 hosts");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "2"), 8);
    assert_string_equal(phase_of(*state, "p2"), "completed");

    publish(*state, "p4", "2", "1", ALL_AT_ONCE);
    act(*state, "p4", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
    assert_string_equal(recovered(*state, "p2", RETRY), "version 2 is offered again to 0 hosts");
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "1"), 8);
    act(*state, "p2", "rollout.halt", "");
    const struct result halted =
        run(*state, "rollout.recover", "{\"plan_id\": \"p2\", \"reason\": \"r\"" RETRY "}");
    assert_result(halted, RESULT_STAGE_HALTED);
    assert_non_null(strstr(fixture_text(*state, halted, "detail"), "skip_failed"));
}

/* Goal: once a version is taken back, no host is said to want it.
 * Method: all have given it up, and two were changed by hand since. */
static void version_that_was_taken_back_is_wanted_nowhere(void **state)
{
    struct fleet fleet;
    fleet_start(&fleet, *state);
    publish(*state, "p1", "1", "0", ALL_AT_ONCE);
    fleet_settle(&fleet);
    fleet.broken = "2";
    publish(*state, "p2", "2", "1", ALL_AT_ONCE);
    fleet_settle(&fleet);
    change_by_hand(&fleet, &fleet.hosts[3], "1");
    assert_string_equal(state_of(*state, "h2"), "failed");
    change_by_hand(&fleet, &fleet.hosts[4], "3");
    assert_string_equal(state_of(*state, "h3"), "by_hand");
    act(*state, "p2", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "1"), 7);
    assert_string_equal(state_of(*state, "h2"), "current");
    assert_string_equal(state_of(*state, "h3"), "current");
    assert_string_equal(state_of(*state, "h4"), "by_hand");
    assert_null(host_says(*state, "h4", "wanted_version"));
    publish(*state, "p5", "5", "1", ALL_AT_ONCE);
    tick(*state);
    assert_string_equal(state_of(*state, "h2"), "changing");
    act(*state, "p5", "rollout.recover", ROLLBACK); /* before any host has begun */
    fleet_settle(&fleet);
    assert_string_equal(state_of(*state, "h2"), "current");
    assert_string_equal(host_says(*state, "h2", "plan_id"), "p1");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(unwell_version_by_hand_is_trouble, fixture_set_up_founded,
                                        fixture_tear_down),
        cmocka_unit_test_setup_teardown(change_by_hand_stays_and_is_on_record, fixture_set_up_founded,
                                        fixture_tear_down),
        cmocka_unit_test_setup_teardown(worker_that_keeps_ending_is_named, fixture_set_up_founded,
                                        fixture_tear_down),
        cmocka_unit_test_setup_teardown(many_changes_by_hand_share_a_record, fixture_set_up_founded,
                                        fixture_tear_down),
        cmocka_unit_test_setup_teardown(repeated_rollback_ends_a_change_by_hand, fixture_set_up_founded,
                                        fixture_tear_down),
        cmocka_unit_test_setup_teardown(hosts_that_came_meanwhile_stay, fixture_set_up_founded,
                                        fixture_tear_down),
        cmocka_unit_test_setup_teardown(repeated_rollback_reaches_a_cancelled_plan, fixture_set_up_founded,
                                        fixture_tear_down),
        cmocka_unit_test_setup_teardown(completed_plan_is_retried, fixture_set_up_founded, fixture_tear_down),
        cmocka_unit_test_setup_teardown(version_that_was_taken_back_is_wanted_nowhere, fixture_set_up_founded,
                                        fixture_tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
