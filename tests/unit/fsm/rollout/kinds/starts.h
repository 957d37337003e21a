/* The hosts of agents.h under restarts and changes of settings. Each has completed the release of version 2. */
#pragma once

#include <inttypes.h>

#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/view/view.h"
#include "unit/fsm/rollout/gates/agents.h"

#define VERB(name) run(fixture, "fleet.restart." name, "{\"artifact\": \"web\", \"reason\": \"r\"}")

static const char *revisions[HOSTS]; /* that each has; NULL: none */

FIXTURE_FN struct restart find_restart(const char *restart_id)
{
    struct restart found;
    struct view *view = view_open(fixture->fsm);
    const bool is_there =
        restart_find(view_reader(view), &(struct restart_verb){.artifact = "web", .restart_id = restart_id},
                     &fixture->arena, &found);
    if (is_there)
        restart_name_hosts(view_reader(view), &found, &fixture->arena);
    view_close(view);
    assert_true(is_there);
    return found;
}
#define assert_stands(phase_, stop_)                                                                         \
    do {                                                                                                     \
        assert_string_equal(restart_phase_names[find_restart(NULL).phase], restart_phase_names[phase_]);     \
        assert_string_equal(restart_stop_names[find_restart(NULL).stop], restart_stop_names[stop_]);         \
    } while (false)

FIXTURE_FN struct settings_scope read_scope(void)
{
    struct view *view = view_open(fixture->fsm);
    const struct settings_scope scope =
        settings_read_scope(view_reader(view), "web", NULL, 0, &fixture->arena);
    view_close(view);
    return scope;
}

/* @return its revision */
FIXTURE_FN const char *set_pool(uint32_t size, const char *more)
{
    assert_result(run(fixture, "settings.set",
                      "{\"artifact\": \"web\", \"reason\": \"r\", \"prove_seconds\": 20, \"values\": "
                      "[{\"name\": \"POOL\", \"value\": \"%u\"}]%s}",
                      size, more),
                  RESULT_CREATED);
    return read_scope().pending;
}

FIXTURE_FN void tell(uint32_t i, const char *more)
{
    agents[i].more = TEXT(
        "%s%s", revisions_are_same(revisions[i], NULL) ? "" : TEXT(", \"revision\": \"%s\"", revisions[i]),
        more);
}

/* As an agent does: a worker that doesn't start takes the host back to the revision that it had. */
FIXTURE_FN void end_order(uint32_t i, enum end end)
{
    const struct host_start order = read_row(i).start;
    assert_string_equal(agents[i].order_id, order.id);
    if (end == ARRIVES && order.revision != NULL)
        revisions[i] = order.revision;
    agents[i].is_down = end == STAYS_DOWN;
    tell(i, TEXT(", \"restart\": {\"restart_id\": \"%s\", \"outcome\": \"%s\", \"detail\": \"it exits\"}",
                 order.id, end == ARRIVES ? "restarted" : "failed"));
}

/* The leader's part of each monitor, whose checks count these. */
FIXTURE_FN void watch(uint32_t errors, uint32_t requests)
{
    struct monitor_task *tasks = arena_new(&fixture->arena, MONITOR_TASKS_MAX * sizeof *tasks);
    struct view *view = view_open(fixture->fsm);
    const size_t count = view_monitor_tasks(view, "", &fixture->arena, tasks);
    view_close(view);
    for (const struct monitor_task *task = tasks; task < tasks + count; task++)
        if (task->watch == 0)
            (void)run(fixture, "monitor.start",
                      "{\"plan_id\": \"%s\", \"stage_id\": \"%s\", \"settings\": {\"watch_ms\": %" PRIu64
                      ", \"interval_ms\": 5000}}",
                      task->plan_id, task->stage_id, task->settings.watch_ms);
        else if (!task->over)
            (void)run(fixture, "monitor.check",
                      "{\"plan_id\": \"%s\", \"watch\": %" PRIu64 ", \"number\": %" PRIu64
                      ", \"sums\": {\"hosts\": 1, \"counting\": %d, \"errors\": %u, \"requests\": %u}}",
                      task->plan_id, task->watch, task->next_number, requests > 0, errors, requests);
}

/* Lets time pass until a host has an order. @return as find_turns() */
FIXTURE_FN const char *await_turns(uint32_t seconds)
{
    for (uint32_t passed = 0; passed < seconds && *find_turns() == '\0'; passed += 5) {
        watch(0, 0);
        wait_seconds(5);
    }
    return find_turns();
}

/* @return the hosts, in the order of their turns */
FIXTURE_FN const char *end_all_orders(void)
{
    const char *order = "";
    for (const char *turns; *(turns = await_turns(150)) != '\0'; order = TEXT("%s%s", order, turns)) {
        assert_int_equal(strlen(turns), 1);
        end_order((uint32_t)(*turns - '0'), ARRIVES);
    }
    return order;
}

/* @return a digit for each host: 1 if it has the revision */
FIXTURE_FN const char *find_holders(const char *revision)
{
    const char *holders = "";
    for (uint32_t i = 0; i < HOSTS; i++)
        holders = TEXT("%s%d", holders, revisions_are_same(revisions[i], revision));
    return holders;
}

FIXTURE_FN int set_up_starts(void **state)
{
    set_up(state);
    for (uint32_t i = 0; i < HOSTS; i++)
        revisions[i] = NULL;
    ship(1, "");
    wait_seconds(70);
    return 0;
}

#define START_TEST_AT(name, level)                                                                           \
    ((struct CMUnitTest){#name, name, set_up_starts, plan_tear_down,                                         \
                         &(struct test_setting){level, {.version = "1", .takes_leases = true}}})
#define START_TEST(name) START_TEST_AT(name, FSM_LEVEL)
