#include "chaos/sim/whole/fleet.h"

#include <string.h>

struct fleet fleet;
const char *const fleet_program_names[SIM_PROGRAMS] = {"web", "app"};

const char *fleet_name_file(uint32_t number)
{
    if (world.options.seed % 2 == 0)
        return "";
    return text_of(", 'url': 'http://127.0.0.1:9/web', 'sha256': '%s'",
                   release_of(text_of("1.%u", number)).sha256);
}

uint32_t fleet_number(const char *version)
{
    uint64_t number = 0;
    if (strncmp(version, "1.", 2) == 0)
        (void)parse_u64(version + 2, UINT32_MAX, &number);
    return (uint32_t)number;
}

uint32_t fleet_count_running(const char *version)
{
    uint32_t count = 0;
    EACH_HOST (host)
        count += strcmp(host->programs[PROGRAM_WEB].version, version) == 0;
    return count;
}

void fleet_add_host(void)
{
    struct sim_host *host = &fleet.hosts[fleet.count];
    host->site = world_chance(40) ? "lab" : NULL;
    (void)text_print(host->name, sizeof host->name, "w%u", fleet.count++);
    agent_flags_init(host);
    EACH_PROGRAM (program, host) {
        *program = (struct sim_program){.host = host, .name = fleet_program_names[program - host->programs]};
        bytes_init(&program->journal, 0);
    }
    if (!fleet.starts_empty)
        program_preinstall(&host->programs[PROGRAM_WEB], "1.0");
    agent_crash(host, world_draw(0, 1000));
}

void fleet_open(uint32_t count)
{
    while (fleet.count < count)
        fleet_add_host();
    AWAIT(json_array_size(json_object_get(world_do("GET", "/v1/hosts", NULL), "items")) == count, MINUTE_MS,
          "fleet", "a host isn't on record");
}
