/* The scenario `one-offs`: people run and cancel commands, release and undo, while nodes, links, agents and machines fail.
 * Starts are counted on the hosts, and compared with all that the cluster ever says of them. */
#include <string.h>

#include "agent/core/steps.h"
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/bad_day/bad_day.h"
#include "chaos/sim/whole/scenarios.h"
#include "chaos/sim/whole/wrap.h"

#define CALM_MS (5 * MINUTE_MS)

static json_t *starts,
    *denials; /* the ids that have started, and those of which the cluster has said that they didn't */

WRAP(one_off_decide, enum one_off_step, struct unit_core *self, const struct unit_wishes *wishes)
{
    struct one_off_report *own = &self->report.one_off;
    if (mutant_is("one-off-id-forgotten") && !one_off_is_open(own->state))
        own->id[0] = '\0';
    return REAL(one_off_decide)(self, wishes);
}

WRAP(hold_wait, enum hold_verdict, struct unit_core *self, enum hold_cause cause, const char *reason,
     uint64_t now_ms)
{
    return cause == HOLD_ONE_OFF && mutant_is("release-ignores-one-off")
               ? HOLD_IS_OVER
               : REAL(hold_wait)(self, cause, reason, now_ms);
}

/* --- checks --- */

static void count_start(const struct sim_program *program)
{
    const char *id = program->one_off.record.id;
    world_note("one-off-starts", WORLD_OUTSIDE, (uint64_t)(program->host - fleet.hosts), 0);
    REQUIRE(json_object_get(starts, id) == NULL, "one-off/twice", "%s starts %s again", program->host->name,
            id);
    REQUIRE(json_object_get(denials, id) == NULL, "one-off/denied",
            "%s starts %s, which was called not started", program->host->name, id);
    json_object_set_new(starts, id, json_true());
}

static void check_switch(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    const bool is_update =
        core->state == STATE_BEGINNING && !offer_is_urgent(&core->offer) && !core->offer.remove;
    REQUIRE(!is_update || !alarm_is_set(&program->one_off.end), "one-off/release",
            "%s begins an update while a command runs", program->host->name);
    REQUIRE(!core->report.is_switching || !alarm_is_set(&program->one_off.end) ||
                program->one_off.result != ONE_OFF_NONE,
            "one-off/rollback", "%s leaves its version, and doesn't stop its command", program->host->name);
}

/** @return the number of commands that are still open */
static uint32_t check_records(void)
{
    uint32_t open = 0;
    EACH_HOST (host) {
        SCOPED_ARENA(arena, FLEET_ARENA);
        const struct host_artifact *row =
            host_read_artifact(view_reader(reference_view()), host->name, "web", &arena);
        const struct one_off_outcome said = row != NULL ? row->run.outcome : (struct one_off_outcome){0};
        const bool has_started = json_object_get(starts, said.id) != NULL;
        REQUIRE(said.state != ONE_OFF_NOT_STARTED || !has_started, "one-off/denied",
                "%s has started %s, which is called not started", host->name, said.id);
        REQUIRE(said.state < ONE_OFF_RUNNING || said.state > ONE_OFF_FAILED || has_started,
                "one-off/invented", "%s never started %s, which is called %s", host->name, said.id,
                one_off_state_names[said.state]);
        if (said.state == ONE_OFF_NOT_STARTED)
            json_object_set_new(denials, said.id, json_true());
        open += one_off_is_open(said.state);
    }
    return open;
}

static void pass_time(uint64_t ms)
{
    for (const uint64_t end_ms = world.now_ms + ms; world.now_ms < end_ms; world_run(50))
        (void)check_records();
}

/* --- events --- */

static void tell_host(const struct sim_host *host, const char *verb, const char *json)
{
    world_tell(&world.processes[world_draw(0, world.count - 1)],
               (struct question){.method = "POST",
                                 .path = text_of("/v1/hosts/%s/runs/web%s", host->name, verb),
                                 .json = json});
}

static void harm_host(struct sim_host *host)
{
    const uint32_t kind = world_draw(0, 3);
    world.report.faults++;
    host->is_disk_full = kind == 0;
    if (kind == 1)
        agent_disconnect(host, world_draw(100, 25000));
    if (kind >= 2)
        agent_crash(host, world_draw(100, 15000));
    if (kind == 3) {
        worker_kill(&host->programs[PROGRAM_WEB]);
        one_off_kill(&host->programs[PROGRAM_WEB]);
    }
}

/* Faults come within moments of the order, so that they hit every step of it. */
static void play_round(void)
{
    struct sim_host *host = &fleet.hosts[world_draw(0, fleet.count - 1)];
    const uint32_t kind = world_draw(0, 19);
    if (kind < 3)
        harm_host(host);
    tell_host(host, "",
              text_of("{'command': 'sleep', 'arguments': ['%u'], 'reason': 'r'}",
                      world_draw(0, 1) * world_draw(0, 40)));
    pass_time(world_chance(50) ? 0 : world_draw(0, 3000));
    world_run(world_draw(0, 60));
    if (kind >= 3 && kind < 9)
        harm_host(host);
    else if (kind == 9 || kind == 10)
        tell_host(host, "/cancel", "{'reason': 'r'}");
    else if (kind == 11 && fleet.shipped + 1 < DAY_VERSIONS_MAX)
        fleet.shipped -= !people_release((struct sim_version){0}, true);
    else if (kind == 12)
        people_undo(NULL);
    pass_time(world_draw(0, 8000));
    host->is_disk_full = false;
}

void play_one_offs(void)
{
    starts = json_object();
    denials = json_object();
    day.is_calm = true; /* this scenario injects its own faults */
    day.max_parallel = 1;
    day_form_cluster(3);
    fleet.watch_action = check_switch;
    fleet.watch_one_off = count_start;
    fleet_open(3);
    faults_begin();
    for (const uint64_t end_ms = world.now_ms + 5 * world.options.minutes * MINUTE_MS; world.now_ms < end_ms;)
        play_round();
    faults_end();
    AWAIT(check_records() == 0, CALM_MS, "one-off/open", "a command stays open after the trouble");
    for (const uint64_t end_ms = world.now_ms + CALM_MS; json_object_size(starts) == 0;
         pass_time(SECOND_MS)) {
        REQUIRE(world.now_ms < end_ms, "one-off/never", "no command starts, even without trouble");
        tell_host(fleet.hosts, "", "{'command': 'sleep', 'arguments': ['0'], 'reason': 'r'}");
    }
    world_note("one-offs", WORLD_OUTSIDE, json_object_size(starts), json_object_size(denials));
}
