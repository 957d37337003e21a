/* The parts of the promises that the product doesn't keep. Most are about old levels and old agents, and a sick day has neither. */
#include "chaos/sim/whole/bad_day/bad_day.h"

/* clang-format off */
const struct expected_failure sim_expected_failures[SIM_EXPECTED_MAX] = {
    {"stays-up/level-4", 400, .how = "at level 4, plans, rollbacks, restarts and late hosts share no budget"},
    {"stop/stall-at-level-4", 3000, .how = "at level 4, a host gets a rollback that the nodes had withheld only when it next asks"},
    {"green/past-fault", 2000, .how = "an old agent's report waits at a faulty node until the agent leaves it, so views and outages lag by up to 55 s more"},
    {"green/silent-past-fault", 3000, .how = "a live host with an old agent reads as silent while its request waits at a faulty node"},
    {"green/unprobed", 2000, .how = "below level 6 or with an old agent, a serving worker that its agent can't probe reads as down"},
    {"green/guessed", 800, .how = "at level 4 or with an agent before 0.5.0, down, changing and not installed can be mistaken for each other, and a long switch is noticed late"},
    {"green/loop-in-switch", 20000, .how = "below level 6 or with an old agent, a crash loop just before a switch reads as healthy while it is up"},
    {"recovery/old-agent", 800, .how = "an agent before 0.5.0 follows reverted disks if the log is as long as before when it returns, and it names no lost offer"},
    {"stays-up/silent-host", .is_current = true, .how = "a host that has been silent for a minute counts only against the change that stopped it"},
    {"comes-back/first-host", .is_current = true, .how = "an undo whose first host is replaced during its switch waits for a person"},
    {"way-out/slow", .is_current = true, .how = "a good version takes over 20 minutes to reach a sick fleet, although it keeps spreading"},
};
/* clang-format on */

void promise_break(const char *check, const char *text)
{
    const struct expected_failure *row = expected_find(check);
    if (row == NULL || row == world.options.enforced ||
        (day.is_sick && world.first_level == 0 && !row->is_current))
        world_fail(check, "%s", text);
    world.report.expected |= 1u << (row - sim_expected_failures);
}
