/* An operator ships random plans and rolls some back, while nodes fail and hosts have accidents. */
#include <inttypes.h>
#include <stdio.h>

#include "chaos/sim/operator.h"
#include "chaos/sim/whole/fleet.h"
#include "chaos/sim/whole/scenarios.h"

#define STEP_MAX_MS 6000u
#define SHIP_MAX    40u /* plans: the state looks at 64 that run and 64 that have ended */

/* The newest version before this plan that arrived everywhere; 0: what was there before all plans. */
static uint32_t find_good_version(uint64_t number)
{
    struct plan plan;
    uint32_t good = 0;
    SCOPED_ARENA(arena, FLEET_ARENA);
    while (--number > 0 && good == 0) {
        if (fleet_plan(reference_view(), number, &arena, &plan) && plan.phase == PLAN_COMPLETED)
            good = fleet_number(plan.artifact.version);
        arena_clear(&arena);
    }
    return good;
}

static void operate_plans(void)
{
    char json[OPERATOR_JSON_BYTES];
    const char *command = "rollout.create";
    if (fleet.shipped < 2 || (fleet.shipped < SHIP_MAX && world_chance(40))) {
        const uint64_t number = ++fleet.shipped;
        const struct operator_plan plan = {
            .plan_id = text_of("h%" PRIu64, number),
            .number = (uint32_t)number,
            .good = find_good_version(number),
            .monitor = world_chance(33) ? "{\"interval_ms\": 1000, \"watch_ms\": 8000}" : "null"};
        if (world_chance(25))
            snprintf(json, sizeof json,
                     "{'plan_id': 'h%u', 'artifact': {'name': 'web', 'version': '1.%u'}, 'publish': true, "
                     "'stages': [{%s}], 'guard': {'prove_seconds': 2}}",
                     plan.number, plan.number,
                     world_chance(30) ? "'target': {'labels': {'site': 'lab'}}" : "");
        else
            operator_plan(&world.random, &plan, json);
    } else {
        command = operator_verb(&world.random,
                                text_of("h%" PRIu64, fleet.shipped - world_draw(0, 2) % fleet.shipped), json);
    }
    world_command(command, json);
}

static void ship_other_program(void)
{
    world_command("rollout.create",
                  text_of("{'plan_id': 'a%" PRIu64 "', 'artifact': {'name': 'app', 'version': '2.%" PRIu64
                          "'}, 'publish': true, 'reason': 'r', "
                          "'stages': [{'stage_id': 'all', 'gates': []}]}",
                          world.now_ms, world.now_ms));
}

static void play_step(void)
{
    const uint32_t what = world_draw(0, 99);
    if (what < 50)
        operate_plans();
    else if (what < 54)
        ship_other_program();
    else
        fleet_accident();
    world_run(world_draw(0, world_chance(25) ? 50 : STEP_MAX_MS));
}

void play_random_plans(void)
{
    static const uint32_t sizes[] = {1, 3, 3, 3, 3, 5};
    world.settings = world_chance(50) ? "fleet:\n  stale_after: 5s\nrollout:\n  stuck_after: "
                                        "30s\nsnapshot_entries: 32\ntrailing_entries: 8\n"
                                      : NULL;
    upgrade_draw_level(40);
    world_form(world.options.nodes != 0 ? world.options.nodes : sizes[world_draw(0, 5)]);
    fleet_open(world_draw(1, 8));
    const uint32_t rounds = world_draw(1, 3);
    upgrade_begin(world.options.minutes * MINUTE_MS);
    for (uint32_t round = 0; round < rounds; round++) {
        faults_begin();
        for (const uint64_t end_ms = world.now_ms + world.options.minutes * MINUTE_MS / rounds;
             world.now_ms < end_ms;)
            play_step();
        faults_end();
        fleet_check_at_rest();
    }
    upgrade_await();
}
