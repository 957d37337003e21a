/* The scenario `explore`: one event happens at every point of one change.
 *
 * The simulator has one thread and keeps everything in memory, so fork() is a snapshot. The change runs undisturbed. Whenever its
 * situation is new, or has lasted for a while, a copy meets the event and plays on until all is at rest. Situations are compared
 * without their timers, so this is a systematic search and no proof.
 *
 * The first seeds are all pairs of a change and an event, on three hosts and then on two. Later ones also draw the fleet, and an earlier event. */
#include <stdio.h>
#include <string.h>

#include "base/amount.h"
#include "chaos/sim/children.h"
#include "chaos/sim/whole/bad_day/events.h"
#include "chaos/sim/whole/bad_day/truth.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"

#define TICK_MS        250u
#define SETTLED_MS     (30 * SECOND_MS)
#define QUIET_MS       (45 * SECOND_MS) /* without a change, if all is well; otherwise four times that */
#define PATIENCE_MS    (12 * MINUTE_MS)
#define SITUATIONS_MAX 1024u

static struct {
    const struct day_event *event; /* NULL: it has happened in this copy */
    uint64_t seen[SITUATIONS_MAX];
    uint32_t seen_count, copies;
    uint64_t began_ms;
    char story[200];
} search;

/* --- situations --- */

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * 0x9e3779b97f4a7c15u;
    return hash ^ hash >> 29;
}

static uint64_t hash_host(const struct sim_host *host)
{
    const struct sim_program *web = &host->programs[PROGRAM_WEB];
    const uint64_t facts[] = {fleet_number(web->link.version),
                              worker_serves(web),
                              web->core.report.doing >= UNIT_SWITCHING,
                              web->core.report.lease != 0,
                              web->core.journal.failed,
                              web->restart.order.id[0] ? 1 + web->restart.step : 0,
                              host->broken_below,
                              host->is_offline,
                              host->failing_ms != 0,
                              host->leave,
                              worker_value(web),
                              web->revisions.is_pending};
    uint64_t hash = 1;
    for (size_t i = 0; i < sizeof facts / sizeof facts[0]; i++)
        hash = mix(hash, facts[i]);
    return hash;
}

static uint64_t hash_plans(void)
{
    static uint64_t index, hash;
    struct plan plan;
    if (index == reference_index())
        return hash;
    index = reference_index();
    hash = 0;
    SCOPED_ARENA(arena, FLEET_ARENA);
    for (uint32_t number = 1; number <= fleet.shipped; number++)
        if (fleet_plan(reference_view(), number, &arena, &plan))
            hash = mix(mix(mix(hash, plan.phase), plan.revert.state), plan.current);
    return hash;
}

/* Hosts are alike, so their order doesn't count. */
static uint64_t hash_situation(void)
{
    uint64_t hosts = 0;
    EACH_HOST (host)
        hosts += hash_host(host);
    return mix(mix(hash_plans(), fleet.outage), hosts);
}

static bool is_new(uint64_t situation)
{
    for (uint32_t i = 0; i < search.seen_count; i++)
        if (search.seen[i] == situation)
            return false;
    REQUIRE(search.seen_count < SITUATIONS_MAX, "progress", "the change has no end of situations");
    search.seen[search.seen_count++] = situation;
    return true;
}

/* --- copies --- */

static void tell_event(const struct day_event *event, const struct sim_host *host)
{
    const size_t used = strlen(search.story);
    (void)text_print(search.story + used, sizeof search.story - used, "%s`%s`%s%s at %.2f s",
                     used > 0 ? ", " : "", event->name, event->is_local ? " on " : "",
                     event->is_local ? host->name : "", (double)(world.now_ms - search.began_ms) / 1000);
}

static void play_event(const struct day_event *event, struct sim_host *host)
{
    tell_event(event, host);
    if (world.options.trace)
        fprintf(stderr, "explore: %s\n", search.story);
    event->play(host);
}

/* Its violation is ours, and so are its expected failures. */
static void await_copy(struct child *copy, const struct sim_host *host)
{
    struct sim_report report;
    if (!child_end(copy, &report)) {
        char violation[sizeof report.violation];
        tell_event(search.event, host);
        (void)text_print(violation, sizeof violation, "%.280s (%s; --only %u)", report.violation,
                         search.story, search.copies);
        memcpy(report.violation, violation, sizeof violation);
        child_show(copy->said);
        child_exit(&report);
    }
    fclose(copy->said);
    world.report.expected |= report.expected;
    world.report.faults++;
}

/* With --only, the run becomes that copy itself. @return whether this is a copy */
static bool branch(uint64_t situation)
{
    const struct day_event *event = search.event;
    const struct sim_options *options = &world.options;
    struct child copy;
    EACH_HOST (host) {
        if ((event->is_local && host->gone) || !is_new(mix(situation, event->is_local ? hash_host(host) : 0)))
            continue;
        search.copies++;
        if (options->only != NULL ? options->only_count > 0 && options->only[0] == search.copies
                                  : child_fork(options, &copy)) {
            search.event = NULL;
            play_event(event, host);
            return true;
        }
        if (options->only == NULL)
            await_copy(&copy, host);
    }
    return false;
}

/* --- one run --- */

static void pass_tick(void)
{
    world_run(TICK_MS);
    promises_note_hosts();
}

static bool is_all_well(void)
{
    EACH_HOST (host)
        if (!worker_serves(&host->programs[PROGRAM_WEB]) || truth_has_held(host, FACT_ERRORS, world.now_ms))
            return false;
    return has_ended(fleet.shipped);
}

static void play_until_rest(void)
{
    uint64_t last = 0, changed_ms = world.now_ms, event_ms = world.now_ms;
    for (bool is_settled = false;; pass_tick()) {
        const uint64_t situation = hash_situation();
        const bool has_changed = situation != last,
                   settles = !has_changed && !is_settled && world.now_ms >= changed_ms + SETTLED_MS;
        last = situation;
        is_settled = settles || (is_settled && !has_changed);
        changed_ms = has_changed ? world.now_ms : changed_ms;
        if ((has_changed || settles) && search.event != NULL && branch(situation + settles))
            event_ms = changed_ms = world.now_ms;
        const uint64_t still_ms = amount_above(world.now_ms, amount_max(changed_ms, events_end_ms()));
        if (still_ms > 4 * QUIET_MS || (still_ms > QUIET_MS && is_all_well()) ||
            world.now_ms > amount_max(event_ms, events_end_ms()) + PATIENCE_MS)
            return;
    }
}

static void open_fleet(uint32_t hosts, bool is_drawn)
{
    world.report.checks_promises = day.is_sick = day.is_calm = true;
    world.settings = "election_timeout_ms: 3000\nheartbeat_ms: 1000\n"; /* one node needs few heartbeats */
    day_form_cluster(1);
    fleet_open(hosts);
    day.max_parallel = is_drawn ? world_draw(1, 2) : 1;
    while (fleet.shipped < 2) {
        (void)people_release((struct sim_version){.has_apply = is_drawn && world_chance(50)}, true);
        expect_outcome(fleet.shipped, "completed");
    }
    for (const uint64_t end_ms = world.now_ms + 2 * MINUTE_MS; world.now_ms < end_ms;)
        pass_tick();
}

static void explore(const struct day_event *events, uint64_t change_count, uint32_t event_count)
{
    const uint64_t pairs = change_count * event_count, pair = (world.options.seed - 1) % pairs,
                   round = (world.options.seed - 1) / pairs;
    const bool is_drawn = round >= 2;
    open_fleet(is_drawn ? world_draw(2, 4) : 3 - (uint32_t)round, is_drawn);
    search.began_ms = world.now_ms;
    play_event(&events[pair / event_count], fleet.hosts);
    if (is_drawn) {
        for (uint32_t ticks = world_draw(0, world_chance(70) ? 80 : 320); ticks > 0; ticks--)
            pass_tick();
        play_event(&events[world_draw(0, event_count - 1)], &fleet.hosts[world_draw(0, fleet.count - 1)]);
    }
    search.event = &events[pair % event_count];
    play_until_rest();
    REQUIRE(search.copies > 0, "progress", "the event has met no situation");
    const bool needs_person = !is_all_well();
    events_end();
    day_await_comeback();
    views_stop();
    waits_stop();
    if (needs_person)
        way_out_check();
}

void play_explore(void)
{
    explore(day_events, DAY_CHANGES, DAY_EVENTS);
}

/* Whatever has happened, a bad value stays on no host. */
void play_explore_settings(void)
{
    day.has_settings = true;
    explore(settings_events, SETTINGS_CHANGES, SETTINGS_EVENTS);
    EACH_HOST (host) {
        const uint32_t value = worker_value(&host->programs[PROGRAM_WEB]);
        REQUIRE(day.values[value].flaw == FLAW_NONE, "settings/returns", "%s keeps the bad value %u",
                host->name, value);
    }
}
