/* Plays one seed with whole nodes: the seed chooses a scenario, and everything within it. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "chaos/sim/children.h"
#include "chaos/sim/whole/fleet.h"
#include "chaos/sim/whole/scenarios.h"

const char sim_program[] = "sim --whole";
const char sim_summary[] = "whole nodes and their hosts in one thread and virtual time";

static const struct scenario {
    const char *name;
    void (*play)(void);
    uint32_t weight; /* its seeds in each round */
} scenarios[] = {
    {"plans", play_random_plans, 8},
    {"sick-node", play_sick_node, 4},
    {"slow-disks", play_slow_disks, 1},
    {"member-changes", play_interrupted_member_changes, 1},
    {"dead-voter", play_dead_voter, 1},
    {"healthy-searches", play_healthy_searches, 1},
    {"deaf-leader", play_deaf_leader, 1},
    {"forced-fork", play_forced_fork, 1},
    {"releases", play_releases, 2},
    {"later-trouble", play_later_trouble, 1},
    {"overtaking", play_overtaking, 1},
    {"dead-canary", play_dead_canary, 1},
    {"late-silence", play_late_silence, 1},
    {"first-release", play_first_release, 1},
    {"raised-level", play_raised_level, 1},
    {"hardships", play_hardships, 2},
    {"freeze", play_freeze, 1},
    {"one-way", play_one_way, 1},
    {"staged-flag", play_staged_flag, 1},
    {"flag-conflicts", play_flag_conflicts, 1},
    {"flag-needs", play_flag_needs, 1},
    {"flag-differences", play_flag_differences, 1},
    {"drills", play_healthy_drills, 1},
    {"drills-among-faults", play_drills_among_faults, 1},
    {"second-failure", play_second_failure, 1},
    {"switch-race", play_switch_race, 2},
    {"bad-day", play_bad_day, 0}, /* only by name */
    {"recovery", play_recovery, 0},
    {"held-flags", play_held_flags, 0},
    {"environments", play_environments, 0},
    {"blocked-port", play_blocked_port, 0},
    {"blocked-zone-drills", play_blocked_zone_drills, 0},
    {"churn", play_churn, 0},
    {"wrong-silence", play_wrong_silence, 0},
    {"sick-day", play_sick_day, 0},
    {"ports-day", play_ports_day, 0},
    {"drain-day", play_drain_day, 0},
    {"stop-day", play_stop_day, 0},
    {"one-offs", play_one_offs, 0},
    {"tight-spot", play_tight_spot, 0},
    {"situations", play_situation, 0},
    {"rules", play_rules, 0},
    {"settings-rules", play_settings_rules, 0},
    {"settings-outages", play_settings_outages, 0},
    {"explore", play_explore, 0},
    {"explore-settings", play_explore_settings, 0},
    {"cross-check", play_cross_check, 0},
    {"stops", play_stops, 0},
    {"copied-disks", play_copied_disks, 0},
    {"conversion", play_conversion, 0},
    {"ended-canary", play_ended_canary, 0},
    {"ended-hosts", play_ended_hosts, 0},
    {"waiting-releases", play_waiting_releases, 0},
};
#define SCENARIOS (sizeof scenarios / sizeof scenarios[0])

static const struct scenario *playing;

const char *sim_scenario_name(uint32_t position)
{
    return position < SCENARIOS ? scenarios[position].name : NULL;
}

static const struct scenario *choose_scenario(const struct sim_options *options)
{
    uint64_t round = 0;
    for (size_t i = 0; i < SCENARIOS; i++) {
        if (options->scenario != NULL && strcmp(options->scenario, scenarios[i].name) == 0)
            return &scenarios[i];
        round += scenarios[i].weight;
    }
    const struct scenario *scenario = scenarios;
    for (uint64_t place = options->seed % round; place >= scenario->weight; scenario++)
        place -= scenario->weight;
    return scenario;
}

static void fill_report(bool hashed, struct sim_report *report)
{
    *report = world.report;
    report->nodes = world.count;
    report->hashed = hashed;
    if (hashed)
        trace_done(&world.trace, report->hash);
}

bool sim_interrupted(bool whole, struct sim_report *report)
{
    if (playing == NULL)
        return false;
    fprintf(stderr, "scenario %s with %u nodes fails after %.3f s: %s\n", playing->name, world.count,
            (double)world.report.virtual_ms / 1000, world.report.violation);
    playing = NULL;
    fleet_print();
    trace_print_last(&world.trace);
    fill_report(whole, report);
    return true;
}

void world_fail(const char *check, const char *format, ...)
{
    struct sim_report report;
    char text[400];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    world.report.violated = true;
    snprintf(world.report.violation, sizeof world.report.violation, "%s: %s", check, text);
    report = world.report;
    (void)sim_interrupted(true, &report);
    child_exit(&report);
}

bool sim_run(const struct sim_options *options, struct sim_report *report)
{
    world_open(options);
    playing = choose_scenario(options);
    playing->play();
    fill_report(true, report);
    return true;
}
