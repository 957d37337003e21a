/* Six hosts in three pairs, h0 to h5, that report the artifact "web" as agents do. A test moves them one step at a time, and looks at
 * which of them would get an order. The plan that releases version N is called pN. */
#pragma once

#include "fsm/rollout/view/budget_view.h"
#include "support/fleet_fixture.h"

#define HOSTS     6u
#define STAGED    ROLLBACK ", \"pace\": \"staged\""
#define PAIRS     ", \"one_per\": \"pair\""
#define GUARD     ", \"guard\": {\"prove_seconds\": 60}"
#define MANUAL    "\"gates\": [{\"kind\": \"manual\"}]"
#define PAIR(n)   "\"target\": {\"labels\": {\"pair\": \"" #n "\"}}"
#define HOST(n)   "\"target\": {\"nodes\": [\"h" #n "\"]}"
#define THEN      "}, {" /* between two stages */
#define TEXT(...) arena_printf(&fixture->arena, __VA_ARGS__)

static struct fixture *fixture;
static struct agent {
    /* JSON that begins with a comma, or NULL: */
    const char *more;      /* members of its artifact */
    const char *counters;  /* members of its worker */
    const char *host_more; /* members of its report */
    uint32_t exits;
    char version[8], offer_id[HOST_OFFER_BYTES + 1], waiting_id[HOST_OFFER_BYTES + 1];
    bool is_down, has_failed, is_offline, is_crashing, takes_leases, is_newest;
    bool is_old;                                  /* an agent before 0.4.0 answers no questions */
    char next[8], order_id[HOST_OFFER_BYTES + 1]; /* from its last answer */
} agents[HOSTS];

FIXTURE_FN const char *text_or_empty(const char *text)
{
    return text == NULL ? "" : text;
}

FIXTURE_FN const char *describe_artifact(const struct agent *self)
{
    const char *worker =
        TEXT(", \"worker\": {\"runs\": true, \"exits\": %u%s}", self->exits, text_or_empty(self->counters));
    return TEXT(
        "{\"name\": \"web\", \"%s\": \"%s\", \"offer_id\": \"%s\", \"failed\": %s, \"restarts\": %u%s%s%s}",
        self->is_down ? "on" : "version", self->version, self->offer_id, self->has_failed ? "true" : "false",
        self->is_crashing ? 3u : 0u, self->is_old ? "" : worker, text_or_empty(self->more),
        self->waiting_id[0] ? TEXT(", \"waiting_id\": \"%s\", \"waits\": \"window\"", self->waiting_id) : "");
}

FIXTURE_FN const char *describe_host(uint32_t i)
{
    const struct agent *self = &agents[i];
    return TEXT("{\"host_id\": \"h%u\", %s, \"labels\": {\"pair\": \"%u\"}, \"artifacts\": [%s]%s}", i,
                self->is_old         ? "\"agent_version\": \"0.3.0\""
                : self->is_newest    ? "\"agent_version\": \"0.8.0\", \"seen\": 1000000"
                : self->takes_leases ? "\"agent_version\": \"" AGENT_FLOOR "\", \"seen\": 1000000"
                                     : "\"agent_version\": \"0.5.0\", \"seen\": 1000000",
                i / 2, self->version[0] ? describe_artifact(self) : "", text_or_empty(self->host_more));
}

FIXTURE_FN const char *member_of(const json_t *list, const char *name)
{
    return text_or_empty(json_string_value(json_object_get(json_array_get(list, 0), name)));
}

/* @return whether it had news */
FIXTURE_FN bool poll_host(uint32_t i)
{
    const char *text = describe_host(i);
    struct agent *self = &agents[i];
    struct error error = {0};
    struct host_report report;
    struct host_orders orders;
    json_t *json = json_loads(text, 0, NULL);
    if (schema_from_json(&host_report_schema, json, &fixture->arena, &report, &error) != ERROR_OK)
        fail_msg("%s", error.message);
    json_decref(json);
    struct view *view = view_open(fixture->fsm);
    assert_int_equal(view_host_orders(view, &report, &orders, &error), ERROR_OK);
    view_close(view);
    text_print(self->next, sizeof self->next, "%s", member_of(orders.offers, "version"));
    text_print(self->order_id, sizeof self->order_id, "%s%s", member_of(orders.offers, "offer_id"),
               member_of(orders.restarts, "restart_id"));
    host_orders_done(&orders);
    if (orders.differs)
        assert_result(run(fixture, "host.report", "{\"hosts\": [%s]}", text), RESULT_OK);
    return orders.differs;
}

/* Lets reports and ticks come to rest. @return the numbers of the hosts that have an order and don't wait with it */
FIXTURE_FN const char *find_turns(void)
{
    const char *turns = "";
    bool has_changed = true;
    for (uint32_t round = 0; has_changed; round++) {
        assert_true(round < 50);
        pass_time(fixture, 10);
        has_changed = next_deadline(fixture) == FSM_DEADLINE_SWEEP;
        tick(fixture);
        for (uint32_t i = 0; i < HOSTS; i++)
            has_changed |= !agents[i].is_offline && poll_host(i);
        has_changed |= next_deadline(fixture) == FSM_DEADLINE_SWEEP;
    }
    for (uint32_t i = 0; i < HOSTS; i++)
        if (agents[i].order_id[0] && !agents[i].waiting_id[0] && !agents[i].is_offline)
            turns = TEXT("%s%u", turns, i);
    return turns;
}
#define assert_turns(turns) assert_string_equal(find_turns(), turns)

FIXTURE_FN void wait_seconds(uint64_t seconds)
{
    (void)find_turns();
    pass_time(fixture, seconds * 1000);
    (void)find_turns();
}

enum end { ARRIVES, RETURNS, STAYS_DOWN };

FIXTURE_FN void finish(uint32_t i, enum end end)
{
    struct agent *self = &agents[i];
    assert_true(self->next[0] != '\0');
    memcpy(self->offer_id, self->order_id, sizeof self->offer_id);
    if (end != RETURNS)
        memcpy(self->version, self->next, sizeof self->version);
    self->has_failed = end != ARRIVES;
    self->is_down = end == STAYS_DOWN;
}

FIXTURE_FN bool is_first_return_watched(void)
{
    const char *plan_ids[8];
    struct plan plan;
    bool is_watched = false;
    struct view *view = view_open(fixture->fsm);
    const uint32_t count = plan_started(view_reader(view), "web", &fixture->arena, 8, plan_ids);
    for (uint32_t i = 0; i < count && plan_read(view_reader(view), plan_ids[i], &fixture->arena, &plan); i++)
        is_watched |= plan.budget.canary_ms != 0;
    view_close(view);
    return is_watched;
}

/* Until a host that has just switched holds up no other. */
FIXTURE_FN void wait_for_next_turn(void)
{
    wait_seconds(16);
    if (is_first_return_watched())
        wait_seconds(45);
}

/* @return the version of each host */
FIXTURE_FN const char *finish_all(size_t at_most)
{
    const char *versions = "";
    for (const char *turns; *(turns = find_turns()) != '\0'; wait_for_next_turn()) {
        assert_in_range(strlen(turns), 1, at_most);
        for (; *turns != '\0'; turns++)
            finish((uint32_t)(*turns - '0'), ARRIVES);
    }
    for (uint32_t i = 0; i < HOSTS; i++)
        versions = TEXT("%s%s", versions, agents[i].version);
    return versions;
}

/* --- operators --- */

FIXTURE_FN void create(const char *plan_id, uint32_t version, const char *stage, const char *more)
{
    assert_result(run(fixture, "rollout.create",
                      "{\"plan_id\": \"%s\", \"artifact\": {\"name\": \"web\", \"version\": \"%u\"}, "
                      "\"publish\": true, \"stages\": [{%s}]%s}",
                      plan_id, version, stage, more),
                  RESULT_CREATED);
}

FIXTURE_FN void release(uint32_t version, uint32_t limit, const char *more)
{
    create(TEXT("p%u", version), version, TEXT("\"max_parallel\": %u", limit), more);
}

FIXTURE_FN void ship(uint32_t limit, const char *more)
{
    release(2, limit, more);
    assert_string_equal(finish_all(limit), "222222");
}

FIXTURE_FN void steer(const char *how)
{
    act(fixture, "p2", "rollout.recover", how);
}

FIXTURE_FN void assert_stall(enum stall stall, const char *host_id)
{
    struct plan plan;
    wait_seconds(200);
    assert_turns("");
    struct view *view = view_open(fixture->fsm);
    assert_true(plan_read(view_reader(view), "p2", &fixture->arena, &plan));
    const enum stall found = budget_find_stall(&plan, view_wall_ms(view));
    const struct budget_wait wait = budget_find_wait(view_reader(view), &plan, found, &fixture->arena);
    view_close(view);
    assert_int_equal(found, stall);
    assert_string_equal(wait.host_id, host_id);
}

FIXTURE_FN void fall_silent(uint32_t i)
{
    agents[i].is_offline = true;
    assert_result(run(fixture, "host.silent", "{\"hosts\": [\"h%u\"]}", i), RESULT_OK);
}

FIXTURE_FN void restart(void)
{
    assert_result(run(fixture, "fleet.restart", "{\"artifact\": \"web\", \"reason\": \"r\"}"),
                  RESULT_CREATED);
}

/* A drain asks three times, since hosts have to answer first. @return the refusal; "": there was none */
FIXTURE_FN const char *ask_turn(uint32_t i, const char *more)
{
    const char *refusal = "";
    for (uint32_t tries = 0; tries < 3 && *refusal == '\0'; tries++) {
        const struct result result =
            run(fixture, "host.drain", "{\"host_id\": \"h%u\", \"reason\": \"r\"%s}", i, more);
        if (result.code != RESULT_OK)
            assert_true(value_get_text(result.body, "detail", &fixture->arena, &refusal));
        (void)find_turns();
    }
    return refusal;
}
#define assert_refused(i, more, words) assert_non_null(strstr(ask_turn(i, more), words))

FIXTURE_FN void lose_second_host(void)
{
    release(2, 1, "");
    assert_turns("0");
    finish(0, ARRIVES);
    assert_turns("1");
    finish(1, STAYS_DOWN);
    assert_stall(STALL_HOSTS_DOWN, "h1");
}

FIXTURE_FN void remove_host(uint32_t i)
{
    agents[i].is_offline = true;
    assert_result(run(fixture, "host.remove", "{\"host_id\": \"h%u\", \"reason\": \"r\"}", i), RESULT_OK);
}

/* @param version  "": it has nothing installed */
FIXTURE_FN void enrol_host(uint32_t i, const char *version)
{
    agents[i] = (struct agent){0};
    text_print(agents[i].version, sizeof agents[i].version, "%s", version);
    assert_true(poll_host(i));
}

/* News that changes nothing, but has the host compared with the plans again. */
FIXTURE_FN void report_detail(uint32_t i)
{
    agents[i].more = TEXT(", \"detail\": \"entry %u\"", fixture->log->count);
    assert_true(poll_host(i));
}

FIXTURE_FN void wait_for_window(uint32_t i)
{
    memcpy(agents[i].waiting_id, agents[i].order_id, sizeof agents[i].waiting_id);
}

/* --- what the cluster has on record --- */

FIXTURE_FN struct plan read_plan(const char *plan_id)
{
    struct plan plan;
    struct view *view = view_open(fixture->fsm);
    const bool is_there = plan_read(view_reader(view), plan_id, &fixture->arena, &plan);
    view_close(view);
    assert_true(is_there);
    return plan;
}

/* @return "none" if the plan has no record of the host */
FIXTURE_FN const char *read_state(const char *plan_id, uint32_t i)
{
    const struct plan plan = read_plan(plan_id);
    struct plan_node node;
    struct view *view = view_open(fixture->fsm);
    const bool is_there = plan_node_read(view_reader(view), &plan, TEXT("h%u", i), &fixture->arena, &node);
    view_close(view);
    return is_there ? node_state_names[node.state] : "none";
}

/* @return an empty one if the host has no row for the artifact */
FIXTURE_FN struct host_artifact read_row(uint32_t i)
{
    struct view *view = view_open(fixture->fsm);
    const struct host_artifact *row =
        host_read_artifact(view_reader(view), TEXT("h%u", i), "web", &fixture->arena);
    view_close(view);
    return row != NULL ? *row : (struct host_artifact){0};
}

/* --- setting up --- */

struct test_setting {
    uint32_t level;
    struct agent agent; /* each host begins like this */
};

FIXTURE_FN int set_up(void **state)
{
    const struct test_setting *setting = *state;
    fixture_set_up(state);
    fixture = *state;
    fixture_found(fixture, setting->level);
    for (uint32_t i = 0; i < HOSTS; i++)
        agents[i] = setting->agent;
    assert_turns("");
    return 0;
}

#define TEST_WITH(name, level, ...)                                                                          \
    ((struct CMUnitTest){#name, name, set_up, plan_tear_down, &(struct test_setting){level, {__VA_ARGS__}}})
#define TEST(name)                   TEST_WITH(name, FSM_LEVEL, .version = "1")
#define TEST_OLDER_ENGINE(name)      TEST_WITH(name, LEVEL_7, .version = "1")
#define TEST_OLD_AGENTS(name, level) TEST_WITH(name, level, .version = "1", .is_old = true)
