/* A good release meets trouble that isn't its fault, and must complete. */
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"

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

static void set_unhealthy(enum sim_program_kind program, bool unhealthy)
{
    EACH_HOST (host)
        program_set_unhealthy(&host->programs[program], unhealthy);
}

/* A database is down before the release, and for minutes after the canary has switched. */
static void fail_beforehand(void)
{
    set_unhealthy(PROGRAM_WEB, true);
    world_run(5 * SECOND_MS);
    start_release(1);
    AWAIT(fleet_count_running("1.1") == 1, MINUTE_MS, "release", "1.1 finds no canary");
    set_unhealthy(PROGRAM_WEB, true);
    world_run(3 * MINUTE_MS);
    set_unhealthy(PROGRAM_WEB, false);
}

static void break_other_program(void)
{
    EACH_HOST (host)
        program_preinstall(&host->programs[PROGRAM_APP], "2.0");
    start_release(1);
    AWAIT(count_tried(1) == 1, MINUTE_MS, "release", "1.1 finds no canary");
    set_unhealthy(PROGRAM_APP, true);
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
