/* A cluster of the newest level, and agents that poll it. They answer questions and take the offers that they get.
 *
 * JSON is written with ' for ". Commands come from ann, unless they name another sender. */
#pragma once

#include "fsm/attention/hosts_view.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/view/view.h"
#include "support/access_fixture.h"
#include "support/plan_fixture.h"

#define AGENTS_MAX 8u

#define TEXT(...)                  arena_printf(&fixture->arena, __VA_ARGS__)
#define SEND_AS(sender, name, ...) access_run(fixture, name, sender, 0, TEXT(__VA_ARGS__))
#define SEND(name, ...)            SEND_AS("ann", name, __VA_ARGS__)
#define assert_ok(answer)          assert_result(answer, RESULT_OK)

struct agent {
    const char *name, *labels;
    const char *version; /* of the artifact "web"; NULL: it has none */
    const char *members; /* more members of its report, each after a comma */
    const char *web;     /* the same for its artifact */
    const char *failure; /* why it gives up each offer; NULL: it takes them */
    bool is_down;        /* its worker is unhealthy */
    bool is_busy;        /* it polls, but begins nothing */
    bool is_offline;
    bool has_failed;
    const char *offer_id; /* the last one that it has dealt with */
};

/** What a node would answer to a report. */
struct reply {
    bool differs, is_twin;
    const char *version, *offer_id, *restart_id; /* "": none */
};

static struct fixture *fixture;
static struct agent agents[AGENTS_MAX];
static size_t agent_count;

/* --- reading --- */

/** The value at a path, as text with ' for "; "missing" if there is none. */
FIXTURE_FN const char *read_path(json_t *json, const char *path)
{
    const json_t *value = json_at(json, path);
    if (value == NULL || json_is_string(value))
        return value == NULL ? "missing" : fixture_copy(fixture, json_string_value(value));
    char *dump = json_dumps(value, JSON_ENCODE_ANY | JSON_SORT_KEYS);
    for (char *at = dump; (at = strchr(at, '"')) != NULL;)
        *at = '\'';
    const char *text = fixture_copy(fixture, dump);
    free(dump);
    return text;
}

/** The same for the answer of a view. Releases both. */
FIXTURE_FN const char *take_path(struct view *view, json_t *json, const char *path)
{
    const char *text = read_path(json, path);
    json_decref(json);
    view_close(view);
    return text;
}

/** @return "gone" if the fleet has no such host */
FIXTURE_FN const char *read_host(const char *host_id, const char *path)
{
    json_t *json = NULL;
    struct view *view = view_open(fixture->fsm);
    const enum error_code code = view_host(view, host_id, &json, &(struct error){0});
    const char *text = take_path(view, json, path);
    assert_true(code == ERROR_OK || code == ERROR_NOT_FOUND);
    return code == ERROR_OK ? text : "gone";
}

FIXTURE_FN const char *read_plan(const char *plan_id, const char *path)
{
    json_t *json = plan_get(fixture, plan_id);
    const char *text = read_path(json, path);
    json_decref(json);
    return text;
}

/** A field of the newest audit record of this event; "no record" if there is none. */
FIXTURE_FN const char *read_record(const char *event_name, const char *field)
{
    const struct fixture_records *records =
        fixture_records(fixture, &(struct audit_filter){.event_type = event_name});
    return records->count == 0 ? "no record" : fixture_field(&records->rows[records->count - 1], field);
}

FIXTURE_FN void parse_body(const struct schema *schema, const char *text, void *body)
{
    struct error error = {0};
    json_t *json = json_loads(access_json(fixture, "%s", text), 0, NULL);
    if (schema_from_json(schema, json, &fixture->arena, body, &error) != ERROR_OK)
        fail_msg("%s: %s", text, error.message);
    json_decref(json);
}

/* --- single reports --- */

/** For fields that only a node sets, and for bodies that a view has made. */
FIXTURE_FN struct result send_as_node(const char *name, const void *body)
{
    struct bytes encoded;
    bytes_init(&encoded, 0);
    assert_int_equal(command_encode(command_by_name(name), "", "system", fixture->log->wall_ms, body,
                                    &encoded, &(struct error){0}),
                     ERROR_OK);
    fixture_append(fixture->log, ENTRY_COMMAND, encoded.data, encoded.length);
    bytes_done(&encoded);
    fixture_apply(fixture, 1);
    return fixture->results[0];
}

FIXTURE_FN const char *read_order(json_t *orders, const char *path)
{
    return json_array_size(orders) == 0 ? "" : read_path(orders, path);
}

FIXTURE_FN struct host_report *parse_report(const char *text)
{
    struct host_report *parsed = arena_new(&fixture->arena, sizeof *parsed);
    parse_body(&host_report_schema, text, parsed);
    return parsed;
}

/** Commits nothing. */
FIXTURE_FN struct reply preview_parsed(const struct host_report *parsed)
{
    struct host_orders orders;
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_host_orders(view, parsed, &orders, &(struct error){0}), ERROR_OK);
    view_close(view);
    const struct reply reply = {orders.differs, orders.is_twin, read_order(orders.offers, "0.version"),
                                read_order(orders.offers, "0.offer_id"),
                                read_order(orders.restarts, "0.restart_id")};
    host_orders_done(&orders);
    return reply;
}

FIXTURE_FN struct reply preview_report(const char *text)
{
    return preview_parsed(parse_report(text));
}

FIXTURE_FN void commit_report(const char *text)
{
    assert_ok(SEND("host.report", "{'hosts': [%s]}", text));
}

/* --- agents --- */

FIXTURE_FN const char *describe_agent(const struct agent *self)
{
    const char *web =
        self->version == NULL
            ? ""
            : TEXT("{'name': 'web', '%s': '%s', 'offer_id': '%s', 'worker': {'runs': true}%s%s}",
                   self->is_down ? "on" : "version", self->version, self->offer_id,
                   self->has_failed ? TEXT(", 'failed': true, 'detail': '%s'", self->failure) : "",
                   self->web);
    return TEXT("{'host_id': '%s', 'agent_version': '0.5.0', 'seen': 1000000, 'labels': {%s}, "
                "'artifacts': [%s]%s}",
                self->name, self->labels, web, self->members);
}

/** @return whether anything has changed */
FIXTURE_FN bool poll_once(struct agent *self)
{
    const char *text = describe_agent(self);
    const struct reply reply = preview_report(text);
    if (reply.differs)
        commit_report(text);
    if (reply.differs || self->is_busy || !text_given(reply.version))
        return reply.differs;
    self->offer_id = reply.offer_id;
    self->has_failed = self->failure != NULL;
    self->version = self->has_failed ? self->version : reply.version;
    return true;
}

/** Lets ticks and polls run until nothing changes. */
FIXTURE_FN void settle(void)
{
    bool has_changed = true;
    for (uint32_t round = 0; has_changed; round++) {
        assert_true(round < 50);
        pass_time(fixture, 10);
        assert_ok(SEND("tick", "{}"));
        has_changed = false;
        for (size_t i = 0; i < agent_count; i++)
            has_changed |= !agents[i].is_offline && poll_once(&agents[i]);
        has_changed |= next_deadline(fixture) == FSM_DEADLINE_SWEEP;
    }
}

/** Enrols a host with version 1. */
FIXTURE_FN struct agent *add_agent(const char *name, const char *labels)
{
    assert_true(agent_count < AGENTS_MAX);
    struct agent *self = &agents[agent_count++];
    *self = (struct agent){name, labels, .version = "1", .members = "", .web = "", .offer_id = ""};
    commit_report(describe_agent(self));
    return self;
}

FIXTURE_FN void fall_silent(struct agent *self)
{
    self->is_offline = true;
    assert_ok(SEND("host.silent", "{'hosts': ['%s']}", self->name));
}

/* --- plans --- */

/** Publishes a plan of one stage without gates, whose id is "p" and the version. */
FIXTURE_FN void publish_version(const char *version, const char *stage, const char *members)
{
    assert_result(SEND("rollout.create",
                       "{'plan_id': 'p%s', 'artifact': {'name': 'web', 'version': '%s'}, 'stages': [{%s}], "
                       "'publish': true%s}",
                       version, version, stage, members),
                  RESULT_CREATED);
    settle();
}

/** The leader's part of each monitor. No check finds a fault. */
FIXTURE_FN void run_monitors(void)
{
    struct monitor_task *tasks = arena_new(&fixture->arena, MONITOR_TASKS_MAX * sizeof *tasks);
    struct view *view = view_open(fixture->fsm);
    const size_t count = view_monitor_tasks(view, "", &fixture->arena, tasks);
    view_close(view);
    for (const struct monitor_task *task = tasks; task < tasks + count; task++)
        if (task->watch == 0)
            (void)send_as_node("monitor.start",
                               &(struct monitor_start){task->plan_id, task->stage_id, task->settings});
        else
            (void)send_as_node("monitor.check",
                               &(struct monitor_report){task->plan_id, task->watch, task->next_number, {0}});
}

/** Lets time pass until the plan shows this value. */
FIXTURE_FN void await_plan(const char *plan_id, const char *path, const char *value)
{
    for (uint32_t second = 0; strcmp(read_plan(plan_id, path), value) != 0; second++) {
        if (second == 100)
            fail_msg("%s of %s doesn't become %s: %s", path, plan_id, value, read_plan(plan_id, "guard"));
        pass_time(fixture, 1000);
        run_monitors();
        settle();
    }
}

/* --- tests --- */

FIXTURE_FN void found_cluster(void **state, uint32_t level)
{
    *state = fixture = fixture_new();
    agent_count = 0;
    fixture_found(fixture, level);
}

FIXTURE_FN int agent_set_up(void **state)
{
    found_cluster(state, FSM_LEVEL);
    return 0;
}

#define AGENT_TEST(name) cmocka_unit_test_setup_teardown(name, agent_set_up, plan_tear_down)
