#include "chaos/sim/whole/bad_day/settings_steps.h"

#include "chaos/sim/whole/releases.h"

uint64_t tried[DAY_VERSIONS_MAX], returned;

void note_values(void)
{
    truth_update();
    for (uint32_t i = 0; i < fleet.count; i++) {
        if (WEB(i)->keeper.status.worker == 0)
            continue;
        tried[worker_value(WEB(i))] |= 1ull << i;
        returned |= worker_value(WEB(i)) == 1 ? tried[2] & 1ull << i : 0;
    }
}

uint32_t count_tried_value(uint32_t value)
{
    return (uint32_t)__builtin_popcountll(tried[value]);
}

uint32_t count_on_value(uint32_t value)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < fleet.count; i++)
        count += worker_serves(WEB(i)) && worker_value(WEB(i)) == value;
    return count;
}

void await_value(uint32_t value, uint32_t hosts, uint64_t seconds)
{
    for (const uint64_t end_ms = world.now_ms + seconds * SECOND_MS; count_on_value(value) < hosts;
         pass_seconds(1))
        REQUIRE(world.now_ms < end_ms, "rules", "%u hosts serve with value %u after %u s, and %u should",
                count_on_value(value), value, (uint32_t)seconds, hosts);
}

void await_completed(uint32_t value, uint64_t seconds)
{
    for (; settings_read_orders().is_unfinished && seconds > 0; seconds--)
        pass_seconds(1);
    const struct day_settings orders = settings_read_orders();
    REQUIRE(!orders.is_unfinished && orders.completed == value, "rules",
            "the settings should have come to rest on value %u; they have completed %u, and are %s", value,
            orders.completed, orders.is_unfinished ? "unfinished" : "at rest");
}

void set_value(struct sim_value value, uint32_t prove_seconds)
{
    day.prove_seconds = prove_seconds;
    const char *refusal = people_set(value);
    REQUIRE(refusal == NULL, "rules", "the settings are refused: %s", refusal);
    day.prove_seconds = 0;
}

void undo_value(void)
{
    const char *refusal = people_undo_settings();
    REQUIRE(refusal == NULL, "rules", "the undo of the settings is refused: %s", refusal);
}

void complete_value(void)
{
    set_value((struct sim_value){0}, 5);
    await_completed(day.value_count, 120);
    pass_seconds(70);
}

void open_with_settings(uint32_t hosts)
{
    fleet.reports_usage = true;
    open_fleet(hosts);
    world.after_alarm = note_values;
    complete_value();
}

void expect_rollback(uint64_t seconds)
{
    await_completed(1, seconds);
    REQUIRE(settings_read_orders().is_rolled_back, "rules", "the settings weren't rolled back");
    await_value(1, fleet.count, 60);
}

void revoke_password(bool exits)
{
    day.values[1] = (struct sim_value){.is_outdated = exits, .fails_from_ms = exits ? 0 : world.now_ms};
    for (uint32_t i = 0; i < fleet.count; i++) {
        WEB(i)->keeper.has_errors = !exits && WEB(i)->keeper.is_up;
        (exits ? worker_crash : program_wake)(WEB(i));
    }
    pass_seconds(world_draw(45, 90));
}

void begin_beside_code(bool old_version_starts)
{
    open_with_settings(3);
    complete_release((struct sim_version){0});
    day.versions[1].is_outdated = !old_version_starts;
}

void spoil_value(uint32_t value)
{
    day.values[value].fails_from_ms = world.now_ms;
    for (uint32_t i = 0; i < fleet.count; i++) {
        WEB(i)->keeper.has_errors = worker_value(WEB(i)) == value;
        program_wake(WEB(i));
    }
}
