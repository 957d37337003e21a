/* What happens to hosts, whatever plans want: people change them by hand, relabel, reinstall or remove them, and some go
 * offline for a while, or for good. */
#include "chaos/sim/whole/fleet.h"

#define AWAY_MAX_MS 120000u

static const char *removal_path(const struct sim_host *host)
{
    return text_of("/v1/hosts/%s?reason=r", host->name);
}

/* Another version, or none. */
static void change_by_hand(struct sim_host *host)
{
    const char *version = world_chance(85) ? text_of("1.%u", world_draw(0, (uint32_t)fleet.shipped)) : "";
    program_command(&host->programs[PROGRAM_WEB],
                    (struct offer){.release = release_of(version), .remove = version[0] == '\0'});
}

static void reinstall_host(struct sim_host *host)
{
    agent_crash(host, 0);
    EACH_PROGRAM (program, host)
        program_erase(program);
}

void fleet_accident(void)
{
    static const char *const sites[] = {NULL, "lab", "shop"};
    const uint32_t number = world_draw(0, fleet.count - 1), what = world_draw(0, 11);
    struct sim_host *host = &fleet.hosts[number];
    world_note("accident", WORLD_OUTSIDE, number, what);
    if (host->gone || (what != 10 && program_is_busy(&host->programs[PROGRAM_WEB])))
        return;
    if (what < 3)
        host->site = sites[world_draw(0, 2)];
    else if (what < 6)
        change_by_hand(host);
    else if (what < 8)
        agent_disconnect(host, world_draw(0, AWAY_MAX_MS));
    else if (what == 8)
        reinstall_host(host);
    else if (what == 9)
        world_tell(&world.processes[number % world.count],
                   (struct question){.method = "DELETE", .path = removal_path(host)});
    else if (what == 10)
        host->gone = world_chance(50);
    if (host->gone)
        agent_disconnect(host, UINT32_MAX);
    agent_report(host);
}

void fleet_remove_gone(void)
{
    struct host known;
    SCOPED_ARENA(arena, FLEET_ARENA);
    EACH_HOST (host)
        if (host->gone && host_read(view_reader(reference_view()), host->name, &arena, &known))
            (void)world_insist((struct question){.method = "DELETE", .path = removal_path(host)});
}
