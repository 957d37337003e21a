/* Goal: between a command and its effect on the hosts, no view reads as calm and no wait ends.
 * Method: views are read after the command and before any tick, or after each single step of a played fleet. */
#include "fsm/attention/hosts_view.h"
#include "fsm/attention/settled.h"
#include "support/fleet_fixture.h"

#define ALL     "[{\"stage_id\": \"all\"}]"
#define AT_ONCE "[{\"stage_id\": \"all\", \"max_parallel\": 100}]" /* so that h1 has no turn to wait for */
#define CANARY                                                                                               \
    "[{\"stage_id\": \"a\", \"target\": {\"nodes\": [\"h0\"]}, \"gates\": [{\"kind\": \"manual\"}]}, "       \
    "{\"stage_id\": \"b\"}]"

static struct fleet fleet;

/* @return a new reference: {work, plan, nodes, h1, hosts, artifacts, attention}, with the plan "p" */
static json_t *read_views(void)
{
    const struct page page = {.limit = 1000};
    struct attention_time time = {0, UINT64_MAX};
    struct attention_survey *survey = NULL;
    struct error error = {0};
    json_t *work = json_array(), *plan = NULL, *nodes = NULL, *host = NULL, *hosts = NULL, *artifacts = NULL;
    struct view *view = view_open(fleet.fixture->fsm);
    settled_list_work(view, work);
    assert_int_equal(view_plan(view, "p", &plan, &error), ERROR_OK);
    attention_describe_plan(view, reader_meta(view_reader(view))->time_ms, NULL, plan);
    assert_int_equal(view_plan_nodes(view, "p", NULL, &page, &nodes, &error), ERROR_OK);
    assert_int_equal(view_host(view, "h1", &host, &error), ERROR_OK);
    assert_int_equal(view_hosts(view, &page, &(struct host_filter){}, &hosts, &error), ERROR_OK);
    assert_int_equal(view_artifacts(view, &page, &time, &artifacts, &error), ERROR_OK);
    assert_int_equal(attention_survey_new(view, &time, &survey, &error), ERROR_OK);
    json_t *attention = attention_json(survey, &(struct attention_cluster){.name = "n1"}, 0);
    attention_survey_free(survey);
    view_close(view);
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "work", work, "plan", plan, "nodes", nodes, "h1",
                     host, "hosts", hosts, "artifacts", artifacts, "attention", attention);
}

static const char *shown(const char *path)
{
    json_t *all = read_views();
    const json_t *value = json_at(all, path);
    char *dump = json_dumps(value, JSON_ENCODE_ANY);
    const char *text = fixture_copy(fleet.fixture, json_is_string(value) ? json_string_value(value)
                                                   : dump                ? dump
                                                                         : "absent");
    free(dump);
    json_decref(all);
    return text;
}
#define assert_shown(path, text) assert_string_equal(shown(path), text)

static void check_flags(const char *pending)
{
    assert_shown("plan.pending", pending);
    assert_shown("nodes.pending", pending);
    assert_shown("hosts.pending", pending);
    assert_shown("artifacts.items.0.newest.pending", pending);
    assert_shown("attention.pending", pending);
}

static void run_ticks(void)
{
    while (next_deadline(fleet.fixture) == FSM_DEADLINE_SWEEP)
        tick(fleet.fixture);
}

/* h1 must read as busy at every step until it runs the version. */
static void follow_to(const char *version, const char *outcome)
{
    check_flags("true");
    assert_shown("h1.artifacts.0.wanted_version", version);
    for (uint32_t step = 0; strcmp(shown("h1.artifacts.0.version"), version) != 0; step++) {
        assert_true(step < 200);
        assert_string_not_equal(shown("h1.artifacts.0.state"), "current");
        assert_string_not_equal(shown("hosts.items.1.artifacts.0.state"), "current");
        assert_string_not_equal(shown("work"), "[]");
        assert_shown("attention.pending", "true");
        assert_shown("plan.outcome", "null");
        if (next_deadline(fleet.fixture) == FSM_DEADLINE_SWEEP)
            tick(fleet.fixture);
        else
            (void)fleet_sync(&fleet, &fleet.hosts[step % fleet.count]);
    }
    fleet_settle(&fleet);
    check_flags("false");
    assert_shown("h1.artifacts.0.state", "current");
    assert_shown("work", "[]");
    assert_shown("plan.outcome", outcome);
}

static void publish_and_rollback_are_pending_until_hosts_have_moved(void **state)
{
    publish(*state, "p", "3", NULL, ALL);
    assert_shown("plan.nodes_total", "8");
    assert_shown("h1.artifacts.0.state", "pending");
    assert_shown("plan.stages.0.no_host", "absent");
    follow_to("3", "completed");
    act(*state, "p", "rollout.recover", ROLLBACK);
    follow_to("2", "rolled_back");
}

static void queued_host_is_pending(void **state)
{
    publish(*state, "p", "3", NULL, "[{\"stage_id\": \"all\", \"max_parallel\": 1}]");
    follow_to("3", "completed");
}

static void approval_and_staged_rollback_are_pending(void **state)
{
    publish(*state, "p", "3", "2", CANARY);
    assert_shown("h1.artifacts.0.state", "current");
    fleet_settle(&fleet);
    assert_shown("work", "[]");
    assert_shown("plan.outcome", "null");
    act(*state, "p", "rollout.gate.approve", ", \"stage_id\": \"a\"");
    follow_to("3", "completed");
    act(*state, "p", "rollout.recover", ROLLBACK ", \"pace\": \"staged\"");
    run_ticks();
    assert_shown("hosts.items.0.artifacts.0.wanted_version", "2");
    assert_shown("hosts.items.1.artifacts.0.wanted_version", "2");
}

static void resume_is_pending(void **state)
{
    publish(*state, "p", "3", NULL, AT_ONCE);
    act(*state, "p", "rollout.pause", "");
    fleet_settle(&fleet);
    act(*state, "p", "rollout.resume", "");
    follow_to("3", "completed");
}

static void retry_of_a_completed_plan_is_pending(void **state)
{
    fleet.broken = "3";
    publish(*state, "p", "3", NULL, ALL);
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "failed");
    fleet.broken = NULL;
    act(*state, "p", "rollout.recover", RETRY);
    follow_to("3", "completed");
    publish(*state, "next", "4", NULL, ALL);
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "superseded");
}

static void retry_of_a_completed_plan_takes_the_healthy_time(void **state)
{
    fleet.broken = "3";
    publish(*state, "p", "3", NULL, "[{\"stage_id\": \"all\", \"healthy_seconds\": 15}]");
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "failed");
    fleet.broken = NULL;
    pass_time(*state, 1000);
    act(*state, "p", "rollout.recover", RETRY);
    fleet_settle(&fleet);
    assert_int_equal(fleet_on(&fleet, "3"), fleet.count);
    assert_shown("plan.outcome", "null");
    fleet_prove(&fleet);
    assert_shown("plan.outcome", "completed");
}

static void unhealthy_host_keeps_a_completed_plan_open(void **state)
{
    publish(*state, "p", "3", NULL, ALL);
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "completed");
    fleet.hosts[1].unhealthy = true;
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "null");
    assert_shown("plan.awaited", "h1 (not serving)");
    fleet.hosts[1].unhealthy = false;
    fleet.hosts[1].restarts = 2;
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "null");
    fleet.hosts[1].restarts = 0;
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "completed");
}

static void share_is_pending_until_it_is_counted(void **state)
{
    publish(*state, "p", "3", NULL, "[{\"stage_id\": \"a\", \"target\": {\"percent\": 25}}]");
    for (int turn = 0; turn < 2; turn++) {
        check_flags("true");
        assert_shown("plan.nodes_total", "2");
        assert_shown("h1.artifacts.0.state", "pending");
        assert_shown("h1.artifacts.0.wanted_version", "null");
        run_ticks();
    }
    fleet_settle(&fleet);
    check_flags("false");
    assert_shown("plan.nodes_total", "2");
}

static void first_release_adds_a_row_to_the_host(void **state)
{
    assert_result(
        run(*state, "rollout.create",
            "{\"plan_id\": \"p\", \"artifact\": {\"name\": \"db\", \"version\": \"7\"}, \"stages\": " ALL
            ", \"publish\": true}"),
        RESULT_CREATED);
    assert_shown("h1.artifacts.0.state", "current");
    assert_shown("h1.artifacts.1.state", "pending");
    assert_shown("h1.artifacts.1.wanted_version", "7");
}

static void new_label_is_work(void **state)
{
    publish(*state, "p", "3", NULL, "[{\"stage_id\": \"a\", \"target\": {\"labels\": {\"site\": \"lab\"}}}]");
    fleet_settle(&fleet);
    assert_shown("work", "[]");
    snprintf(fleet.hosts[1].labels, sizeof fleet.hosts[1].labels, "\"site\": \"lab\"");
    (void)fleet_sync(&fleet, &fleet.hosts[1]);
    assert_shown("h1.artifacts.0.state", "changing");
    assert_shown("work.0", "1 host is changing: h1");
    fixture_restart(*state, true);
    assert_shown("work.0", "1 host is changing: h1");
}

static void rollback_waits_for_a_host_that_was_switching(void **state)
{
    publish(*state, "p", "3", NULL, AT_ONCE);
    run_ticks();
    fleet.hosts[1].unhealthy = true; /* it has stopped the old worker */
    (void)fleet_sync(&fleet, &fleet.hosts[1]);
    act(*state, "p", "rollout.recover", ROLLBACK);
    run_ticks();
    assert_shown("h1.artifacts.0.state", "changing");
    assert_null(strstr(shown("plan.revert"), "stays on"));
    assert_shown("plan.outcome", "null");
    assert_shown("plan.awaited", "h1");
    fleet.hosts[1].unhealthy = false;
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "rolled_back");
}

/* h1 stops its worker for the plan's version, and is never heard again. */
static void lose_host_in_switch(struct fixture *fixture, const char *plan_id)
{
    publish(fixture, plan_id, "3", "2", AT_ONCE);
    run_ticks();
    fleet.hosts[1].unhealthy = true;
    (void)fleet_sync(&fleet, &fleet.hosts[1]);
    fleet.hosts[1].silent = true;
    pass_time(fixture, 1000);
    act(fixture, plan_id, "rollout.recover", ROLLBACK ", \"wave_seconds\": 20");
    fleet_settle(&fleet);
}

static void roll_back_later_plan(struct fixture *fixture, const char *plan_id)
{
    publish(fixture, plan_id, "4", "2", ALL);
    fleet_settle(&fleet);
    act(fixture, plan_id, "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
}

static void host_that_is_lost_in_its_switch_fails_the_rollback(void **state)
{
    lose_host_in_switch(*state, "p");
    assert_shown("plan.text", "was rolled back by oncall@example.com, but may still run on h1");
    assert_shown("plan.outcome", "null");
    pass_time(*state, 21000);
    assert_result(run(*state, "host.silent", "{\"hosts\": [\"h1\"]}"), RESULT_OK);
    assert_shown("plan.outcome", "failed");
    roll_back_later_plan(*state, "later");
    assert_shown("plan.outcome", "failed");
    assert_shown("plan.awaited", "h1");
    fleet.hosts[1].silent = fleet.hosts[1].unhealthy = false;
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "rolled_back");
}

static void host_that_was_lost_in_an_earlier_switch_holds_up_no_rollback(void **state)
{
    lose_host_in_switch(*state, "earlier");
    roll_back_later_plan(*state, "p");
    assert_shown("plan.outcome", "rolled_back");
}

static void setting_the_clock_does_not_hide_a_host_that_is_lost_in_its_switch(void **state)
{
    lose_host_in_switch(*state, "p");
    assert_result(run(*state, "clock.set", "{\"ahead_ms\": -3600000}"), RESULT_OK);
    assert_shown("plan.condition", "unconfirmed");
    roll_back_later_plan(*state, "later");
    assert_result(run(*state, "clock.set", "{\"ahead_ms\": 3600000}"), RESULT_OK);
    assert_shown("plan.condition", "unconfirmed");
}

static void host_that_never_answers_fails_the_rollback(void **state)
{
    publish(*state, "p", "3", "2", ALL);
    fleet_settle(&fleet);
    fleet.hosts[1].silent = true;
    act(*state, "p", "rollout.recover", ROLLBACK);
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "null");
    pass_time(*state, PLAN_WAVE_SECONDS_DEFAULT * 1000 + 1);
    tick(*state);
    fleet_settle(&fleet);
    assert_shown("plan.outcome", "failed");
    assert_shown("plan.awaited", "h1");
}

static void hosts_beyond_the_budget_are_pending(void **state)
{
    for (uint32_t i = 0; i < 1100; i++)
        assert_result(run(*state, "host.report",
                          "{\"hosts\": [{\"host_id\": \"x%u\", \"artifacts\": [{\"name\": \"web\", "
                          "\"version\": \"2\"}]}]}",
                          i),
                      RESULT_OK);
    publish(*state, "p", "3", NULL, ALL);
    assert_in_range(strtoul(shown("plan.nodes_total"), NULL, 10), 1, 1100);
    assert_shown("hosts.items.999.artifacts.0.state", "pending");
    assert_shown("hosts.items.999.artifacts.0.wanted_version", "null");
}

static int set_up(void **state)
{
    fixture_set_up_founded(state);
    fleet_start(&fleet, *state);
    publish(*state, "base", "2", NULL, ALL);
    fleet_settle(&fleet);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, plan_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(publish_and_rollback_are_pending_until_hosts_have_moved),
        TEST(queued_host_is_pending),
        TEST(approval_and_staged_rollback_are_pending),
        TEST(resume_is_pending),
        TEST(retry_of_a_completed_plan_is_pending),
        TEST(retry_of_a_completed_plan_takes_the_healthy_time),
        TEST(unhealthy_host_keeps_a_completed_plan_open),
        TEST(share_is_pending_until_it_is_counted),
        TEST(first_release_adds_a_row_to_the_host),
        TEST(new_label_is_work),
        TEST(rollback_waits_for_a_host_that_was_switching),
        TEST(host_that_is_lost_in_its_switch_fails_the_rollback),
        TEST(host_that_was_lost_in_an_earlier_switch_holds_up_no_rollback),
        TEST(setting_the_clock_does_not_hide_a_host_that_is_lost_in_its_switch),
        TEST(host_that_never_answers_fails_the_rollback),
        TEST(hosts_beyond_the_budget_are_pending),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
