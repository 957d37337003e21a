/* Checks hosts that run two workers. The checks go by where the proxy sends the users, and which keepers
 * are alive. */
#include "chaos/sim/whole/bad_day/truth.h"

#define RETIRE_MS (SIM_WARM_MS + SIM_STOP_MS)

static struct route {
    bool is_second;
    bool was_hurried;  /* the last move was at the immediate pace, or its agent is gone */
    uint64_t moved_ms; /* when the users last changed sides */
    uint64_t calm_ms;  /* since when the host has rested, served and been no canary */
} routes[FLEET_HOSTS_MAX];

static struct route *route_of(const struct sim_program *program)
{
    return &routes[program->host - fleet.hosts];
}

static bool has_ports(const struct sim_program *program, const struct sim_keeper *keeper)
{
    return program_version(program, keeper->version).has_ports;
}

static void check_keepers(const struct sim_program *program)
{
    const struct sim_keeper *own = &program->keeper, *spare = &program->spare,
                            *second = program->has_users_on_second ? own : spare;
    const char *name = program->host->name;
    PROMISE(own->version[0] == '\0' || spare->version[0] == '\0' ||
                (has_ports(program, own) && has_ports(program, spare)),
            "sides/overlap", "%s runs %s beside %s, and one of them has no ports", name, own->version,
            spare->version);
    PROMISE(second->version[0] == '\0' || has_ports(program, second), "sides/first",
            "%s runs %s, which has no ports, on the second side", name, second->version);
}

static void check_route(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    const char *name = program->host->name;
    if (core->state == STATE_RESTING && core->report.well)
        PROMISE(core->journal.is_second == program->has_users_on_second, "sides/route",
                "%s says that it serves, and its users are on the other side", name);
    if (core->state == STATE_UNDRAINING && program->action.is_second != program->has_users_on_second)
        PROMISE(program->spare.is_up || !worker_serves(program), "sides/unproven",
                "%s sends its users from a worker that serves to one that isn't up", name);
}

static void check_retirement(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    struct route *route = route_of(program);
    if ((core->state != STATE_RESTING && core->state != STATE_WATCHING) || !core->report.well ||
        core->journal.is_canary || core->revisions.is_canary || program->spare.version[0] == '\0')
        route->calm_ms = world.now_ms;
    PROMISE(world.now_ms < route->calm_ms + RETIRE_MS, "sides/retired", "%s keeps its spare for good",
            program->host->name);
}

void sides_watch_action(const struct sim_program *program)
{
    struct route *route = route_of(program);
    if (!day.has_ports || program != &program->host->programs[PROGRAM_WEB])
        return;
    if (route->is_second != program->has_users_on_second) {
        route->is_second = program->has_users_on_second;
        route->moved_ms = world.now_ms;
    }
    if (program->core.state == STATE_LINKING)
        route->was_hurried = program->core.journal.is_immediate;
    check_keepers(program);
    check_route(program);
    check_retirement(program);
}

void sides_watch_stop(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    const struct route *route = route_of(program);
    const bool is_aside = core->journal.is_beside || core->state == STATE_RETIRING;
    if (!is_aside)
        return;
    if (program->action.is_second == program->has_users_on_second)
        PROMISE(!worker_serves(program), "sides/users", "%s stops a spare that still has the users",
                program->host->name);
    else if (program->spare.is_up && program->spare.status.began_ms < route->moved_ms && !route->was_hurried)
        PROMISE(world.now_ms >= route->moved_ms + SIM_STOP_MS, "sides/grace",
                "%s stops a spare whose last requests may still run", program->host->name);
}
