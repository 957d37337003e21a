#include "chaos/sim/whole/bad_day/rule_steps.h"

#include "chaos/sim/whole/releases.h"

uint64_t starts[DAY_VERSIONS_MAX];
const struct sim_host *first_stopped;

static void watch_action(const struct sim_program *program)
{
    const enum unit_state state = program->core.state;
    if (program != &program->host->programs[PROGRAM_WEB])
        return;
    if (program->action.kind == ACTION_LINK)
        starts[fleet_number(program->action.release->version)]++;
    if (first_stopped == NULL && (state == STATE_STOPPING || state == STATE_RESTART_STOPPING))
        first_stopped = program->host;
    promises_watch_action(program);
}

/* The checks of the views know only `web`. */
void pass_seconds(uint64_t seconds)
{
    for (; seconds > 0; seconds--) {
        world_run(SECOND_MS);
        (fleet.hosts->programs[PROGRAM_APP].is_open ? promises_note_hosts : promises_check_views)();
    }
}

uint32_t count_serving(uint32_t version)
{
    uint32_t count = 0;
    EACH_HOST (host)
        count += worker_serves(&host->programs[PROGRAM_WEB]) &&
                 fleet_number(host->programs[PROGRAM_WEB].keeper.version) == version;
    return count;
}

void await_serving(uint32_t version, uint32_t hosts, uint64_t minutes)
{
    for (const uint64_t end_ms = world.now_ms + minutes * MINUTE_MS; count_serving(version) < hosts;
         pass_seconds(1))
        REQUIRE(world.now_ms < end_ms, "rules", "%u hosts serve 1.%u, and %u should", count_serving(version),
                version, hosts);
}

void complete_release(struct sim_version version)
{
    (void)people_release(version, true);
    await_serving((uint32_t)fleet.shipped, fleet.count, 5);
    expect_outcome(fleet.shipped, "completed");
    pass_seconds(70);
    first_stopped = NULL;
}

void open_fleet(uint32_t hosts)
{
    world.report.checks_promises = day.is_sick = day.is_calm = true;
    day.max_parallel = 1;
    day_form_cluster(1);
    fleet.watch_action = watch_action;
    fleet_open(hosts);
    complete_release((struct sim_version){0});
}

void have_outage(uint64_t seconds)
{
    trouble_set_outage(OUTAGE_EXITS);
    pass_seconds(seconds);
    trouble_set_outage(OUTAGE_NONE);
}

void fail_requests_everywhere(bool fails)
{
    EACH_HOST (host)
        worker_fail_requests(&host->programs[PROGRAM_WEB], fails);
}

void roll_back(const char *more)
{
    const char *refusal =
        people_send("/v1/rollouts/h2/recover",
                    text_of("{'strategy': 'rollback', 'pace': 'staged', 'reason': 'r'%s}", more));
    REQUIRE(refusal == NULL, "rules", "the rollback is refused: %s", refusal);
}

void install_app(void)
{
    views_stop();
    EACH_HOST (host)
        program_preinstall(&host->programs[PROGRAM_APP], "1.0");
    pass_seconds(30);
}
