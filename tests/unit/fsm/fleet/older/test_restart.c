/* Goal: a restart gives each host one turn, a few at a time, stops at a failure, and is nothing to plans; a host that waits
 * says why, and is left in peace.
 * Method: reports of hosts as a node commits them, ticks, and what the state has for each host afterwards. */
#include "fsm/fleet/older/older.h"
#include "support/fleet_fixture.h"

#define HOSTS 6u

static const char *report_of(struct fixture *fixture, uint32_t host, const char *agent, const char *more)
{
    return arena_printf(&fixture->arena,
                        "{\"host_id\": \"h%u\", \"agent_version\": \"%s\", \"labels\": {\"site\": \"%s\"}, "
                        "\"artifacts\": [{\"name\": \"web\", \"version\": \"1\"%s}]}",
                        host, agent, host % 2 == 0 ? "lab" : "shop", more);
}

static void say_as(struct fixture *fixture, uint32_t host, const char *agent, const char *more)
{
    assert_result(run(fixture, "host.report", "{\"hosts\": [%s]}", report_of(fixture, host, agent, more)),
                  RESULT_OK);
}

static bool is_tick_due(struct fixture *fixture)
{
    struct view *view = view_open(fixture->fsm);
    const uint64_t deadline_ms = view_next_deadline_ms(view, 0);
    view_close(view);
    return deadline_ms == FSM_DEADLINE_SWEEP;
}

static void run_ticks(struct fixture *fixture)
{
    for (uint32_t round = 0; is_tick_due(fixture); round++) {
        assert_true(round < 50);
        tick(fixture);
    }
}

static void say(struct fixture *fixture, uint32_t host, const char *more)
{
    say_as(fixture, host, "0.3.0", more);
    run_ticks(fixture);
}

struct asked {
    struct host_orders orders; /* without its lists */
    const char *restart_id, *offer_id;
};

static struct asked ask(struct fixture *fixture, uint32_t host, const char *more)
{
    struct error error = {0};
    struct host_report report;
    struct asked asked = {0};
    json_t *json = NULL;
    assert_int_equal(json_parse(span_text(report_of(fixture, host, "0.3.0", more)), &json, &error), ERROR_OK);
    assert_int_equal(schema_from_json(&host_report_schema, json, &fixture->arena, &report, &error), ERROR_OK);
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_host_orders(view, &report, &asked.orders, &error), ERROR_OK);
    view_close(view);
    if (json_array_size(asked.orders.restarts) > 0)
        asked.restart_id =
            fixture_copy(fixture, json_string_value(json_at(asked.orders.restarts, "0.restart_id")));
    if (json_array_size(asked.orders.offers) > 0)
        asked.offer_id = fixture_copy(fixture, json_string_value(json_at(asked.orders.offers, "0.offer_id")));
    json_decref(json);
    json_decref(asked.orders.offers);
    json_decref(asked.orders.relay_orders);
    json_decref(asked.orders.restarts);
    return asked;
}

/* The numbers of the hosts that are told to restart: "12". */
static const char *ordered(struct fixture *fixture)
{
    const char *hosts = "";
    for (uint32_t i = 0; i < HOSTS; i++)
        if (ask(fixture, i, "").restart_id != NULL)
            hosts = arena_printf(&fixture->arena, "%s%u", hosts, i);
    return hosts;
}

static const char *text_at(struct fixture *fixture, json_t *json, const char *path)
{
    char *text = json_dumps(json_at(json, path), JSON_ENCODE_ANY | JSON_COMPACT);
    const char *copy = fixture_copy(
        fixture, json_is_string(json_at(json, path)) ? json_string_value(json_at(json, path)) : text);
    free(text);
    json_decref(json);
    return copy;
}

static const char *shown(struct fixture *fixture, const char *path)
{
    struct error error = {0};
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_restart(view, &(struct restart_verb){.artifact = "web"}, &json, &error), ERROR_OK);
    view_close(view);
    return text_at(fixture, json, path);
}

static const char *ended(struct fixture *fixture, const char *outcome)
{
    return arena_printf(
        &fixture->arena,
        ", \"restart\": {\"restart_id\": \"%s\", \"outcome\": \"%s\", \"detail\": \"no database\"}",
        shown(fixture, "restart_id"), outcome);
}

static const char *waiting(struct fixture *fixture, const char *id)
{
    return arena_printf(&fixture->arena, ", \"waiting_id\": \"%s\", \"waits\": \"busy: a call\"", id);
}

static void finish(struct fixture *fixture, uint32_t host)
{
    say(fixture, host, ended(fixture, "restarted"));
}

static struct result command(struct fixture *fixture, const char *name, const char *more)
{
    const struct result result = run(fixture, name, "{\"artifact\": \"web\", \"reason\": \"r\"%s}", more);
    const struct result kept = {.code = result.code};
    run_ticks(fixture);
    return kept;
}

static void start(struct fixture *fixture, const char *more)
{
    assert_result(command(fixture, "fleet.restart", more), RESULT_CREATED);
}

static void fall_silent(struct fixture *fixture, uint32_t host)
{
    assert_result(run(fixture, "host.silent", "{\"hosts\": [\"h%u\"]}", host), RESULT_OK);
    run_ticks(fixture);
}

static void first_host_goes_alone_and_each_has_one_turn(void **state)
{
    struct fixture *fixture = *state;
    start(fixture, ", \"max_parallel\": 2");
    assert_string_equal(ordered(fixture), "0");
    assert_true(ask(fixture, 0, "").orders.news);
    assert_true(ask(fixture, 0, ended(fixture, "restarted")).orders.differs);
    assert_null(ask(fixture, 0, ended(fixture, "restarted")).restart_id);
    assert_result(command(fixture, "fleet.restart", ""), RESULT_RESTART_PHASE);
    finish(fixture, 0);
    assert_false(ask(fixture, 0, ended(fixture, "restarted")).orders.differs);
    finish(fixture, 0); /* it goes on saying so */
    assert_string_equal(ordered(fixture), "12");
    fixture_restart(fixture, true);
    finish(fixture, 2);
    assert_string_equal(ordered(fixture), "13");
    finish(fixture, 1);
    finish(fixture, 3);
    finish(fixture, 4);
    assert_string_equal(shown(fixture, "phase"), "running");
    finish(fixture, 5);
    assert_string_equal(shown(fixture, "phase"), "completed");
    assert_string_equal(shown(fixture, "restarted"), "6");
    assert_int_equal(fixture_count(fixture, "fleet.restart.started", AUDIT_SUCCESS), 1);
    assert_int_equal(fixture_count(fixture, "fleet.restart.completed", AUDIT_SUCCESS), 1);
    check_replay(fixture);

    const char *before = ended(fixture, "restarted");
    start(fixture, "");
    say(fixture, 0, before);
    assert_string_equal(ordered(fixture), "0");
}

static void failure_stops_it_until_somebody_resumes(void **state)
{
    struct fixture *fixture = *state;
    assert_result(command(fixture, "fleet.restart.resume", ""), RESULT_RESTART_NOT_FOUND);
    start(fixture, ", \"max_parallel\": 3");
    assert_result(command(fixture, "fleet.restart.resume", ""), RESULT_RESTART_PHASE);
    finish(fixture, 0);
    say(fixture, 1, ended(fixture, "failed"));
    assert_string_equal(shown(fixture, "why_stopped"), "it failed on h1: no database");
    assert_int_equal(fixture_count(fixture, "fleet.restart.failed", AUDIT_FAILURE), 1);
    assert_string_equal(ordered(fixture), "");
    finish(fixture, 2); /* it had begun */
    assert_string_equal(shown(fixture, "restarted"), "2");
    assert_string_equal(ordered(fixture), "");
    assert_result(command(fixture, "fleet.restart.resume", ""), RESULT_OK);
    assert_string_equal(ordered(fixture), "345");
}

static void stopped_one_gives_way_to_another(void **state)
{
    struct fixture *fixture = *state;
    start(fixture, "");
    const char *waits = waiting(fixture, shown(fixture, "restart_id"));
    say(fixture, 0, waits);
    assert_string_equal(shown(fixture, "current_hosts.0.detail"), "busy: a call");
    assert_int_equal(ask(fixture, 0, waits).orders.waiting, 1);
    assert_result(command(fixture, "fleet.restart.stop", ""), RESULT_OK);
    assert_true(ask(fixture, 0, waits).orders.withdrawn);
    const char *late = ended(fixture, "failed");
    start(fixture, ", \"labels\": {\"site\": \"shop\"}");
    say(fixture, 0, late);
    assert_string_equal(ordered(fixture), "1");
    finish(fixture, 1);
    assert_string_equal(ordered(fixture), "3");
}

static void who_cannot_restart_is_skipped_and_not_counted(void **state)
{
    struct fixture *fixture = *state;
    say_as(fixture, 0, "0.2.0", "");
    fall_silent(fixture, 1);
    start(fixture, ", \"max_parallel\": 4");
    assert_string_equal(ordered(fixture), "2");
    assert_result(run(fixture, "host.remove", "{\"host_id\": \"h2\", \"reason\": \"r\"}"), RESULT_OK);
    run_ticks(fixture);
    assert_string_equal(ordered(fixture), "3"); /* nobody has gone first yet */
    say_as(fixture, 3, "0.2.0", "");
    run_ticks(fixture);
    say(fixture, 4, waiting(fixture, shown(fixture, "restart_id")));
    fall_silent(fixture, 4);
    say(fixture, 5, ended(fixture, "skipped"));
    assert_string_equal(shown(fixture, "phase"), "completed");
    assert_string_equal(shown(fixture, "restarted"), "0");
    assert_string_equal(shown(fixture, "skipped"), "6");
    assert_non_null(strstr(shown(fixture, "skipped_hosts.0.detail"), "older than 0.3.0"));
}

static void silence_in_its_turn_is_a_failure(void **state)
{
    struct fixture *fixture = *state;
    start(fixture, "");
    fall_silent(fixture, 0);
    assert_string_equal(shown(fixture, "phase"), "stopped");
    say(fixture, 0, "");
    assert_result(command(fixture, "fleet.restart.resume", ""), RESULT_OK);
    assert_string_equal(ordered(fixture), "1");
}

static void tick_looks_at_a_part_of_a_large_fleet(void **state)
{
    struct fixture *fixture = *state;
    const char *hosts = "{\"host_id\": \"a\"}";
    for (uint32_t i = 0; i < RESTART_TICK_HOSTS_MAX; i++)
        hosts = arena_printf(&fixture->arena, "%s,{\"host_id\":\"a%u\"}", hosts, i);
    assert_result(
        fixture_run(fixture, "host.report", arena_printf(&fixture->arena, "{\"hosts\": [%s]}", hosts)),
        RESULT_OK);
    run_ticks(fixture);
    assert_result(run(fixture, "fleet.restart", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
    tick(fixture);
    assert_string_equal(ordered(fixture), "");
    tick(fixture);
    assert_string_equal(ordered(fixture), "0");
}

static const char *undo_text(struct fixture *fixture)
{
    struct error error = {0};
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_undo(view, "web", NULL, &json, &error), ERROR_OK);
    view_close(view);
    return text_at(fixture, json_pack("{s:o, s:o}", "undo", json, "plan", plan_get(fixture, "p")), "");
}

static void plans_and_undo_know_nothing_of_it(void **state)
{
    struct fixture *fixture = *state;
    publish(fixture, "p", "1", "0", "[{\"stage_id\": \"all\", \"gates\": [{\"kind\": \"manual\"}]}]");
    run_ticks(fixture);
    const char *before = undo_text(fixture);
    start(fixture, "");
    for (uint32_t i = 0; i < HOSTS; i++) {
        assert_null(ask(fixture, i, "").offer_id);
        finish(fixture, i);
    }
    assert_string_equal(undo_text(fixture), before);
}

static void offer_that_waits_is_explained_and_comes_before_a_restart(void **state)
{
    struct fixture *fixture = *state;
    publish(fixture, "p", "2", "1",
            "[{\"stage_id\": \"all\", \"deadline_seconds\": 60, \"gates\": [{\"kind\": \"health\"}]}]");
    run_ticks(fixture);
    start(fixture, "");
    const char *offer_id = ask(fixture, 0, "").offer_id, *waits = waiting(fixture, offer_id);
    assert_string_equal(ordered(fixture), "");
    assert_true(ask(fixture, 0, waits).orders.differs);
    say(fixture, 0, waits);
    const struct asked asked = ask(fixture, 0, waits);
    assert_string_equal(asked.offer_id, offer_id);
    assert_true(asked.orders.waiting == 1 && !asked.orders.differs && !asked.orders.withdrawn &&
                !asked.orders.news);
    assert_string_equal(plan_at(fixture, "nodes.0.detail"), "busy: a call");

    pass_time(fixture, 61000);
    tick(fixture);
    assert_string_equal(plan_at(fixture, "nodes.0.state"), "failed");
    assert_string_equal(plan_at(fixture, "nodes.0.detail"), "no answer within 60 s; busy: a call");
    assert_string_equal(ask(fixture, 0, waits).offer_id, offer_id);

    act(fixture, "p", "rollout.pause", "");
    assert_true(ask(fixture, 0, waits).orders.withdrawn);
    assert_string_equal(ordered(fixture), ""); /* its slot is kept until it has dropped the offer */
    say(fixture, 0, "");
    assert_string_equal(ordered(fixture), "0");
}

static int set_up_hosts(void **state)
{
    *state = fixture_new();
    fixture_found(*state, LEVEL_7);
    for (uint32_t i = 0; i < HOSTS; i++)
        say(*state, i, "");
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up_hosts, fixture_tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(first_host_goes_alone_and_each_has_one_turn),
        TEST(failure_stops_it_until_somebody_resumes),
        TEST(stopped_one_gives_way_to_another),
        TEST(who_cannot_restart_is_skipped_and_not_counted),
        TEST(silence_in_its_turn_is_a_failure),
        TEST(tick_looks_at_a_part_of_a_large_fleet),
        TEST(plans_and_undo_know_nothing_of_it),
        TEST(offer_that_waits_is_explained_and_comes_before_a_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
