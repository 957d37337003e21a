/* A good release meets trouble that isn't its fault, and must complete. */
#include "chaos/sim/whole/bad_day/bad_day.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"
#include "fsm/rollout/gates/guard.h"

static void close_windows(void)
{
    for (uint32_t i = 0; i < fleet.count / 2; i++)
        fleet.hosts[i].is_outside_window = true;
    start_release(1);
}

static void switch_slowly(void)
{
    fleet.hosts[0].is_slow = true;
    start_release(1);
}

static void get_no_requests(void)
{
    EACH_HOST (host)
        host->gets_no_requests = true;
    start_release(1);
}

/* A database is down before the release, and for minutes after the canary has switched. */
static void fail_beforehand(void)
{
    trouble_set_outage(OUTAGE_PROBES);
    world_run(5 * SECOND_MS);
    start_release(1);
    AWAIT(count_tried(1) == 1, MINUTE_MS, "release", "1.1 finds no canary");
    world_run(3 * MINUTE_MS);
    trouble_set_outage(OUTAGE_NONE);
}

static void break_other_program(void)
{
    EACH_HOST (host)
        program_preinstall(&host->programs[PROGRAM_APP], "2.0");
    start_release(1);
    AWAIT(count_tried(1) == 1, MINUTE_MS, "release", "1.1 finds no canary");
    EACH_HOST (host)
        program_set_unhealthy(&host->programs[PROGRAM_APP], true);
}

void play_hardships(void)
{
    static void (*const hardships[])(void) = {close_windows, switch_slowly, get_no_requests, fail_beforehand,
                                              break_other_program};
    world_form(1);
    fleet_open(world_draw(2, 5));
    world_run(2 * SECOND_MS);
    hardships[world_draw(0, sizeof hardships / sizeof hardships[0] - 1)]();
    expect_outcome(1, "completed");
    EACH_HOST (host)
        host->is_outside_window = false;
    expect_everywhere(1);
}

/* --- machines that an autoscaler ends --- */

static uint64_t time_release(const char *despite, uint32_t version)
{
    const uint64_t began_ms = world.now_ms;
    (void)world_do(
        "POST", "/v1/rollouts",
        text_of("{'plan_id': 'h%u', 'artifact': {'name': 'web', 'version': '1.%u'}, 'publish': true, "
                "'reason': 'r', 'stages': [{}], 'guard': {'prove_seconds': %u, 'despite': [%s]}}",
                (uint32_t)++fleet.shipped, version, PROVE_S, despite));
    expect_outcome(fleet.shipped, "completed");
    return world.now_ms - began_ms;
}

/* The canary is gone for good, and the same version is released again. */
void play_ended_canary(void)
{
    world_form(1);
    fleet_open(world_draw(2, 6));
    world_run(2 * SECOND_MS);
    start_release(1);
    AWAIT(count_tried(1) == 1, MINUTE_MS, "release", "1.1 finds no canary");
    struct sim_host *canary = fleet.hosts;
    while (canary->newest_tried != 1)
        canary++;
    world_run(world_draw(0, 3 * PROVE_S * SECOND_MS));
    agent_disconnect(canary, FOR_LONG_MS);
    fleet_add_host();
    world_run(world_draw(0, 4 * MINUTE_MS));
    if (!has_ended(1))
        (void)world_do("POST", "/v1/rollouts/h1/recover",
                       "{'reason': 'r', 'strategy': 'rollback', 'pace': 'staged'}");
    else if (fleet_count_running("1.1") > 1)
        return; /* it has completed */
    world_run(world_chance(30) ? 0 : world_draw(0, 4 * MINUTE_MS));
    (void)time_release("'withdrawn'", 1);
}

/* Two thirds of the machines are gone, and views show that before the hosts are on record as silent. */
void play_ended_hosts(void)
{
    const uint32_t living = FLEET_HOSTS_MAX / 3;
    struct plan plan;
    world_form(world.options.nodes != 0 ? world.options.nodes : 3);
    fleet_open(FLEET_HOSTS_MAX);
    for (uint32_t i = living; i < fleet.count; i++)
        agent_disconnect(&fleet.hosts[i], FOR_LONG_MS);
    world_run(50 * SECOND_MS);
    start_release(1);
    for (const uint64_t end_ms = world.now_ms + END_MS; fleet_count_running("1.1") < living; world_run(100)) {
        uint32_t switching = 0;
        EACH_HOST (host)
            switching += program_is_switching(&host->programs[PROGRAM_WEB]);
        REQUIRE(switching <= 1, "release", "%u of %u living hosts switch together", switching, living);
        REQUIRE(world.now_ms < end_ms, "release", "1.1 doesn't reach the living hosts");
    }
    expect_everywhere(1);
    SCOPED_ARENA(arena, FLEET_ARENA);
    const bool counts_all =
        fleet_plan(reference_view(), 1, &arena, &plan) && guard_count_live(&plan) == fleet.count;
    REQUIRE(counts_all, "release", "hosts that have returned don't count as alive");
}

/* Releases that wait for their hosts don't slow another one down. */
void play_waiting_releases(void)
{
    world_form(1);
    fleet_open(4);
    world_run(MINUTE_MS);
    const uint64_t alone_ms = time_release("", 10);
    for (uint32_t i = 0; i < 32; i++) /* their host never comes */
        (void)world_do(
            "POST", "/v1/rollouts",
            text_of(
                "{'plan_id': 'waits%u', 'artifact': {'name': 'other%u', 'version': '1'}, 'publish': true, "
                "'stages': [{'target': {'nodes': ['absent']}, 'gates': [{'kind': 'health'}]}], 'monitor': "
                "{}}",
                i, i));
    world_run(MINUTE_MS);
    const uint64_t beside_ms = time_release("", 20);
    REQUIRE(4 * beside_ms < 5 * alone_ms, "release",
            "a release takes %u s alone, and %u s beside waiting ones", (uint32_t)(alone_ms / SECOND_MS),
            (uint32_t)(beside_ms / SECOND_MS));
}
