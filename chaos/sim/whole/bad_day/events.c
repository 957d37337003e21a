#include "chaos/sim/whole/bad_day/events.h"

#include "base/amount.h"
#include "chaos/sim/whole/releases.h"

static uint64_t end_ms;

uint64_t events_end_ms(void)
{
    return end_ms;
}

/* --- changes --- */

static bool release_version(struct sim_version version)
{
    const bool is_taken = people_release(version, true);
    fleet.shipped -= !is_taken;
    return is_taken;
}

static void outdate_old_versions(struct sim_host *host)
{
    (void)host;
    for (uint32_t number = 0; number < fleet.shipped; number++)
        day.versions[number].is_outdated = true;
}

static void release_good(struct sim_host *host)
{
    (void)host;
    (void)release_version((struct sim_version){.has_apply = true, .has_drain = true});
}

static void release_migration(struct sim_host *host)
{
    if (release_version((struct sim_version){.has_before = true}))
        outdate_old_versions(host);
}

static void release_broken(struct sim_host *host)
{
    (void)host;
    (void)release_version((struct sim_version){.flaw = FLAW_NO_START});
}

static void release_one_way(struct sim_host *host)
{
    (void)host;
    (void)release_version((struct sim_version){.no_rollback = true});
}

static void release_errors(struct sim_host *host)
{
    (void)host;
    (void)release_version((struct sim_version){.flaw = FLAW_ERRORS});
}

static void undo_release(struct sim_host *host)
{
    (void)host;
    people_undo("staged");
}

static void restart_workers(struct sim_host *host)
{
    (void)host;
    people_restart();
}

static void set_setting(enum sim_flaw flaw)
{
    const uint32_t usual_seconds = day.prove_seconds;
    day.prove_seconds = 20;
    (void)people_set((struct sim_value){.flaw = flaw});
    day.prove_seconds = usual_seconds;
}

static void set_good_setting(struct sim_host *host)
{
    (void)host;
    set_setting(FLAW_NONE);
}

static void set_fatal_setting(struct sim_host *host)
{
    (void)host;
    set_setting(FLAW_NO_START);
}

static void set_failing_setting(struct sim_host *host)
{
    (void)host;
    set_setting(FLAW_ERRORS);
}

static void undo_settings(struct sim_host *host)
{
    (void)host;
    (void)people_undo_settings();
}

static void crash_agent(struct sim_host *host)
{
    agent_crash(host, 2 * SECOND_MS);
}

/* --- trouble everywhere --- */

static void kill_newest_version(struct sim_host *unused)
{
    (void)unused;
    day.versions[fleet.shipped].is_outdated = true;
    EACH_HOST (host)
        if (fleet_number(host->programs[PROGRAM_WEB].keeper.version) == fleet.shipped)
            worker_crash(&host->programs[PROGRAM_WEB]);
}

static void end_outage(void *context)
{
    (void)context;
    trouble_set_outage(OUTAGE_NONE);
}

static void begin_outage(uint64_t lasts_ms)
{
    static struct alarm end;
    trouble_set_outage(OUTAGE_EXITS);
    alarm_set(&end, lasts_ms, end_outage, NULL);
    end_ms = amount_max(end_ms, world.now_ms + lasts_ms);
}

static void begin_short_outage(struct sim_host *host)
{
    (void)host;
    begin_outage(15 * SECOND_MS);
}

static void begin_long_outage(struct sim_host *host)
{
    (void)host;
    begin_outage(200 * SECOND_MS);
}

static void poison_workers(struct sim_host *host)
{
    (void)host;
    fleet.poisons_workers = true;
}

/* --- trouble on one host --- */

static void break_host(struct sim_host *host)
{
    host->broken_below = DAY_VERSIONS_MAX;
    worker_crash(&host->programs[PROGRAM_WEB]);
}

static void sicken_host(struct sim_host *host)
{
    host->broken_below = (uint32_t)amount_max(host->broken_below, fleet.shipped + 1);
    worker_crash(&host->programs[PROGRAM_WEB]);
}

static void fail_requests(struct sim_host *host)
{
    worker_fail_requests(&host->programs[PROGRAM_WEB], true);
}

static void cut_host_off(struct sim_host *host)
{
    agent_disconnect(host, 100 * SECOND_MS);
    end_ms = amount_max(end_ms, world.now_ms + 100 * SECOND_MS);
}

void events_end(void)
{
    drains_end();
    fleet.poisons_workers = false;
    EACH_HOST (host)
        worker_fail_requests(&host->programs[PROGRAM_WEB], false);
}

const struct day_event day_events[DAY_EVENTS] = {
    {"release", release_good, false},
    {"migration", release_migration, false},
    {"broken release", release_broken, false},
    {"one-way release", release_one_way, false},
    {"undo", undo_release, false},
    {"restart", restart_workers, false},
    {"drain", drains_take_host, true},
    {"release with errors", release_errors, false},
    {"the newest version dies", kill_newest_version, false},
    {"old versions no longer start", outdate_old_versions, false},
    {"short outage", begin_short_outage, false},
    {"long outage", begin_long_outage, false},
    {"nothing starts", break_host, true},
    {"only a newer version starts", sicken_host, true},
    {"requests fail", fail_requests, true},
    {"the machine dies", trouble_destroy_machine, true},
    {"reboot", trouble_reboot_machine, true},
    {"cut off", cut_host_off, true},
    {"new workers fail requests", poison_workers, false},
};

const struct day_event settings_events[SETTINGS_EVENTS] = {
    {"good settings", set_good_setting, false},
    {"settings that don't start", set_fatal_setting, false},
    {"settings with errors", set_failing_setting, false},
    {"release", release_good, false},
    {"undo", undo_release, false},
    {"undo of settings", undo_settings, false},
    {"restart", restart_workers, false},
    {"drain", drains_take_host, true},
    {"the agent crashes", crash_agent, true},
    {"reboot", trouble_reboot_machine, true},
    {"cut off", cut_host_off, true},
    {"short outage", begin_short_outage, false},
    {"long outage", begin_long_outage, false},
    {"broken release", release_broken, false},
    {"the newest version dies", kill_newest_version, false},
    {"nothing starts", break_host, true},
    {"only a newer version starts", sicken_host, true},
    {"requests fail", fail_requests, true},
    {"the machine dies", trouble_destroy_machine, true},
    {"new workers fail requests", poison_workers, false},
};
