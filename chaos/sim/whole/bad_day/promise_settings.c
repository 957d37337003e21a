/* The promise "It comes back", for settings: a host must serve if its worker would start with the
 * completed value, or with an unfinished value that has already served on that host. */
#include "chaos/sim/whole/bad_day/bad_day.h"

static uint64_t served[FLEET_HOSTS_MAX]; /* for each host, a bit for each value that has served there */

bool settings_would_start(uint32_t value)
{
    const enum sim_flaw flaw = day.values[value].flaw;
    return (flaw == FLAW_NONE || flaw == FLAW_ERRORS) && !day.values[value].is_outdated;
}

void settings_note_service(void)
{
    EACH_HOST (host) {
        const struct sim_program *program = &host->programs[PROGRAM_WEB];
        if (program->core.report.well && worker_serves(program))
            served[host - fleet.hosts] |= 1ull << worker_value(program);
    }
}

void settings_forget_host(const struct sim_host *host)
{
    served[host - fleet.hosts] = 0;
}

bool settings_are_owed(const struct sim_host *host)
{
    const struct sim_program *program = &host->programs[PROGRAM_WEB];
    const uint32_t linked = fleet_number(program->link.version);
    const struct sim_version *version = &day.versions[linked];
    if (worker_serves(program) || program->link.version[0] == '\0' || host->gone ||
        program_is_out(&host->programs[PROGRAM_WEB]) || linked < host->broken_below ||
        version->flaw != FLAW_NONE || version->is_outdated ||
        (settings_would_start(worker_value(program)) && settings_would_start(program_next_value(program))))
        return false;
    const struct day_settings orders = settings_read_orders();
    return !orders.is_paused && (settings_would_start(orders.completed) ||
                                 (settings_would_start(orders.pending) &&
                                  (served[host - fleet.hosts] >> orders.pending & 1) != 0));
}
