/* The scenario `settings-outages`: as `settings-rules`, for changes that meet an outage of a dependency. */
#include "chaos/sim/whole/bad_day/settings_steps.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"

/* A try that has begun in the outage says nothing, so one host tries once more. */
static void undo_to_revoked_password_while_all_are_down(void)
{
    open_with_settings(3);
    complete_value();
    day.values[1].flaw = FLAW_NEVER_UP;
    trouble_set_outage(OUTAGE_EXITS);
    pass_seconds(30);
    undo_value();
    pass_seconds(world_draw(10, 240));
    trouble_set_outage(OUTAGE_NONE);
    await_value(2, 2, 90);
    uint32_t stops = 0;
    for (uint32_t second = 0, before = count_on_value(2); second < 600; second++, pass_seconds(1)) {
        REQUIRE(count_on_value(2) >= 2, "rules", "two hosts are down for the undo");
        stops += count_on_value(2) < before;
        before = count_on_value(2);
    }
    REQUIRE(stops <= 1, "rules", "the undo has stopped a serving host %u times", stops);
    await_completed(2, 1);
    await_value(2, 3, 1);
}

static void outage_after_a_repair_keeps_the_password(void)
{
    open_with_settings(3);
    revoke_password(world_chance(50));
    set_value((struct sim_value){0}, 60);
    await_value(2, 3, 100);
    pass_seconds(world_draw(40, 70));
    fail_requests_everywhere(true);
    pass_seconds(world_draw(25, 200));
    fail_requests_everywhere(false);
    await_value(2, 3, 30);
    await_completed(2, 600);
}

void play_settings_outages(void)
{
    static void (*const rows[])(void) = {
        undo_to_revoked_password_while_all_are_down,
        outage_after_a_repair_keeps_the_password,
    };
    rows[(world.options.seed - 1) % (sizeof rows / sizeof rows[0])]();
}
