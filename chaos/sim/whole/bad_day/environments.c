/* Staging is the hosts at the site `lab`. Its value of FLEET_STAGED is set, staged and undone while nodes and agents crash, and the
 * cluster then goes back in time. Production has the value 1 throughout. */
#include <inttypes.h>
#include <string.h>

#include "chaos/sim/whole/bad_day/bad_day.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"

#define FLAG_PATH "/v1/flags/" FLEET_STAGED
#define IN_LAB    "'scope': {'site': 'lab'}, 'reason': 'r'"

static void watch_production(uint64_t ms)
{
    for (const uint64_t end_ms = world.now_ms + ms; world.now_ms < end_ms; world_run(100))
        EACH_HOST (host)
            REQUIRE(host->site != NULL || host->value == 1, "environments",
                    "%s is in production, and has staging's value %" PRId64, host->name, host->value);
}

static void set_value(int64_t value)
{
    (void)world_insist((struct question){
        .method = "PUT", .path = FLAG_PATH, .json = text_of("{'value': %" PRId64 ", " IN_LAB "}", value)});
}

static void expect_in_staging(int64_t value)
{
    const uint64_t end_ms = world.now_ms + 5 * MINUTE_MS;
    EACH_HOST (host)
        while (host->site != NULL && host->value != value) {
            REQUIRE(world.now_ms < end_ms, "environments", "%s doesn't get staging's value %" PRId64,
                    host->name, value);
            watch_production(SECOND_MS);
        }
}

/* Some of these are refused, such as an undo with nothing to undo. */
static void make_changes(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const int value = world_chance(30) ? -1 : (int)world_draw(2, 9);
        const char *change = text_of("'changes': [{'key': '" FLEET_STAGED "', 'value': %d}]", value);
        const struct question questions[] = {
            {.method = "PUT", .path = FLAG_PATH, .json = text_of("{'value': %d, " IN_LAB "}", value)},
            {.path = "/v1/flag-releases",
             .json = text_of("{%s, 'guard': {'prove_seconds': %u}, " IN_LAB "}", change, PROVE_S)},
            {.path = FLAG_PATH "/undo", .json = "{" IN_LAB "}"}};
        (void)world_insist(questions[world_draw(0, 2)]);
        if (world_chance(30))
            agent_crash(&fleet.hosts[world_draw(0, fleet.count - 1)], world_draw(0, 5000));
        if (world_chance(30)) {
            struct process *node = &world.processes[world_draw(0, world.count - 1)];
            process_crash(node);
            process_start(node);
        }
        watch_production(world_draw(0, 4 * PROVE_S * SECOND_MS));
    }
}

/* As `fleet adopt` advises: what the hosts have is set again, where the preview says. */
static void follow_the_preview(void)
{
    json_t *preview = json_incref(world_do("GET", "/v1/fleet/adoption", NULL)), *history, *flag;
    size_t i, j;
    json_array_foreach(json_object_get(preview, "histories"), i, history)
    {
        json_array_foreach(json_object_get(history, "flags"), j, flag)(void)
            world_do("PUT", text_of("/v1/flags/%s", member_text(flag, "key")),
                     text_of("{'value': %s, %s}", member_text(flag, "on_hosts"),
                             strcmp(member_text(flag, "scope"), "site=lab") == 0 ? IN_LAB : "'reason': 'r'"));
        (void)world_do("POST", "/v1/fleet/adopt",
                       text_of("{'cluster_id': '%s', 'reason': 'r', 'accept_flags': true}",
                               member_text(history, "cluster_id")));
    }
    json_decref(preview);
}

void play_environments(void)
{
    const enum recovery_kind kind = world_draw(RECOVERY_REVERT, RECOVERY_FORCE);
    world_form(kind == RECOVERY_FORCE ? 3 : 1);
    (void)world_do("PUT", "/v1/cluster", "{'environments': 'site=shop,lab', 'reason': 'r'}");
    (void)world_do("PUT", FLAG_PATH "/definition",
                   "{'type': 'integer', 'default': 1, 'safe': 0, 'reason': 'r'}");
    for (uint32_t count = world_draw(3, 8); fleet.count < count;) {
        fleet_add_host();
        fleet.hosts[fleet.count - 1].site = fleet.count % 2 == 0 ? "lab" : NULL;
    }
    fleet_open(fleet.count);
    EACH_HOST (host)
        AWAIT(host->value == 1, MINUTE_MS, "environments", "%s gets no flags", host->name);
    make_changes(world_draw(0, 6));
    recovery_save_disks();
    make_changes(world_draw(0, 4));
    set_value(10);
    expect_in_staging(10);

    for (uint32_t i = 0; i < world.count; i++)
        process_crash(&world.processes[i]);
    world.report.faults++;
    watch_production(SECOND_MS);
    reference_stop();
    EACH_HOST (host)
        host->killed_index = host->file_index = 0; /* indexes repeat from here on */
    recovery_go_back(kind);
    for (uint32_t i = 0; i < 3; i++) {
        watch_production(MINUTE_MS);
        follow_the_preview();
    }
    watch_production(MINUTE_MS);
    set_value(11);
    expect_in_staging(11);
}
