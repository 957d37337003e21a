/* The random days: `bad-day`, `sick-day`, `ports-day`, `drain-day`, `stop-day` and `recovery`. */
#include "base/amount.h"
#include "chaos/sim/whole/bad_day/truth.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"

#define STEP_MAX_S  25u
#define COMEBACK_MS (5 * MINUTE_MS)
#define RESCUE_MS   (12 * MINUTE_MS) /* for each stranded host, whose pauses grow to ten minutes */
#define ERRORS_S    120u
#define CALM_MS     (20 * SECOND_MS)

struct bad_day day;

void day_pass_second(void)
{
    world_run(SECOND_MS);
    promises_check_views();
}

void day_form_cluster(uint32_t nodes)
{
    world_form(nodes);
    (void)world_do("PUT", "/v1/flags/" FLEET_FLAG "/definition",
                   "{'type': 'bool', 'default': true, 'safe': false}");
    (void)world_do("PUT", "/v1/kill-switches/stop", "{'flags': ['" FLEET_FLAG "']}");
    (void)world_do("PUT", "/v1/kill-switches/freeze", "{'artifacts': ['web']}");
    fleet.versions = day.versions;
    fleet.values = day.values;
    fleet.watch_action = promises_watch_action;
    world.after_alarm = truth_update;
    fleet.resets_switches = true;
}

/* @param nodes  0: any number */
static void open_day(uint32_t nodes)
{
    world.report.checks_promises = true;
    if (!day.is_sick)
        upgrade_draw_level(35);
    if (nodes == 0)
        nodes = world.options.nodes != 0 ? world.options.nodes : world_chance(25) ? 3 : 1;
    world.ticks_slowly = nodes == 1;
    day_form_cluster(nodes);
    fleet.starts_empty = world_chance(50);
    fleet_open(world_chance(70) ? world_draw(1u + day.is_sick, 3) : world_draw(4, 12));
    day.max_parallel = world_draw(1, 1 + fleet.count / 4);
    day.has_one_per = world_chance(35);
    day.max_parallel += day.has_one_per;
    for (uint32_t i = 0; day.is_sick && day.has_one_per && i < 2; i++) {
        fleet.hosts[i].site = "lab";
        agent_report(&fleet.hosts[i]);
    }
    for (uint32_t releases = world_draw(0, 2); releases > 0; releases--) {
        people_release((struct sim_version){.has_hold = world_chance(30), .has_drain = releases == 1}, true);
        AWAIT(has_ended(fleet.shipped), END_MS, "release", "a release doesn't end on a calm day");
    }
}

void day_await_comeback(void)
{
    uint64_t end_ms = world.now_ms + COMEBACK_MS, down_ms = world.now_ms;
    const uint64_t rescued_ms = end_ms + fleet.count * RESCUE_MS;
    for (;; day_pass_second()) { /* the last second counts, too: a rollback may continue in it */
        const bool is_stranded = way_up_is_owed();
        end_ms = is_stranded ? rescued_ms : end_ms;
        down_ms = promises_are_all_served() && !is_stranded ? down_ms : world.now_ms;
        if (world.now_ms >= amount_min(down_ms + CALM_MS, end_ms) &&
            world.now_ms >= fleet.replayed_ms + CALM_MS) /* for its probe and its `undrain` */
            break;
    }
    promises_check_comeback();
    way_up_check();
}

/* Amid the trouble, few workers run for long enough that their errors must show, alert and clear. */
static void fail_requests_at_rest(void)
{
    struct sim_program *program = &fleet.hosts[world_draw(0, fleet.count - 1)].programs[PROGRAM_WEB];
    for (uint32_t second = 0; second < 2 * ERRORS_S; second++) {
        worker_fail_requests(program, second < ERRORS_S);
        day_pass_second();
    }
}

/* The day is twice as long as the minutes of the run, since trials and outages take minutes. */
void day_play_trouble(void)
{
    (void)world_do("PUT", "/v1/alerts/targets/pager", "{'url': 'http://127.0.0.1:9/alerts', 'reason': 'r'}");
    day.has_pager = true;
    stop_watch_begin();
    trouble_begin();
    const bool is_unattended = day.is_sick && world_chance(30);
    if (is_unattended)
        people_release_next();
    for (const uint64_t end_ms = world.now_ms + 2 * world.options.minutes * MINUTE_MS;
         world.now_ms < end_ms;) {
        if (!is_unattended)
            people_act();
        for (uint32_t seconds = world_draw(0, STEP_MAX_S); seconds > 0; seconds--)
            day_pass_second();
    }
    trouble_end();
    drains_end();
    day_await_comeback();
    stop_watch_end();
    if (!day.is_sick && world_chance(20))
        fail_requests_at_rest();
    views_stop();
    waits_stop();
}

/* Half of these days have workers with a latency, so that changes also meet signs and cross-checks. */
static void invite_settings(void)
{
    day.has_settings = !world.options.releases_only;
    fleet.reports_usage = day.has_settings && world_chance(50);
}

void play_bad_day(void)
{
    invite_settings();
    open_day(0);
    recovery_save_disks();
    upgrade_begin(2 * world.options.minutes * MINUTE_MS);
    day_play_trouble();
    upgrade_await();
    if (world_chance(25))
        recovery_check(RECOVERY_REVERT);
}

void play_sick_day(void)
{
    invite_settings();
    day.is_sick = true;
    if (world.options.seed % 4 == 0 && !day.has_ports) {
        neighbours_play_day();
        return;
    }
    open_day(0);
    if (world_chance(75))
        trouble_sicken_hosts();
    for (uint32_t seconds = world_draw(0, 40); seconds > 0; seconds--)
        day_pass_second();
    day_play_trouble();
    way_out_check();
}

void play_ports_day(void)
{
    day.has_ports = day.versions[0].has_ports = true;
    fleet.watch_stop = sides_watch_stop;
    play_sick_day();
}

void play_drain_day(void)
{
    invite_settings();
    day.is_sick = true;
    open_day(0);
    if (world_chance(25))
        trouble_sicken_hosts();
    drains_begin();
    day_play_trouble();
    if (world_chance(50))
        drains_take_host(&fleet.hosts[world_draw(0, fleet.count - 1)]);
    way_out_check();
}

void play_stop_day(void)
{
    day.stops_service = true;
    play_drain_day();
}

static void let_people_act(uint32_t times)
{
    for (; times > 0; times--) {
        people_act();
        if (world_chance(20))
            (void)world_do("PUT", "/v1/flags/" FLEET_STAGED,
                           text_of("{'value': %u, 'reason': 'r'}", world_draw(1, 3)));
        world_run(world_draw(0, 1) * world_draw(0, STEP_MAX_S * SECOND_MS) + world_draw(0, 300));
    }
}

/* The cluster is saved, and lost, at any moment of the operator's work. */
void play_recovery(void)
{
    const enum recovery_kind kind = world_draw(RECOVERY_REVERT, RECOVERY_FORCE);
    day.is_calm = true;
    open_day(kind == RECOVERY_FORCE ? 3 : 0);
    (void)world_do("PUT", "/v1/flags/" FLEET_STAGED "/definition",
                   "{'type': 'integer', 'default': 1, 'safe': 0}");
    upgrade_begin(MINUTE_MS);
    let_people_act(world_draw(0, 6));
    recovery_save_disks();
    let_people_act(world_draw(0, 10));
    recovery_check(kind);
    recovery_check_releases();
}
