/* The programs of a simulated host: how they switch, fail and count requests. */
#include <inttypes.h>
#include <string.h>

#include "chaos/sim/whole/fleet.h"

#define SWITCH_MAX_MS  4000u
#define SLOW_SWITCH_MS 200000u
#define REQUEST_MS     10u /* between two requests to a worker */

const char *const fleet_program_names[SIM_PROGRAMS] = {"web", "app"};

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

/* --- switching --- */

static void give_up(struct sim_program *program, const struct sim_program *offered)
{
    program->gave_up |= 1ull << fleet_number(offered->version) % 64;
    program->failed = true;
    memmove(program->offer_id, offered->offer_id, sizeof program->offer_id);
}

/* A frail version exits. Later the host reverts it, or gets it to run again. */
static void decay_program(void *context)
{
    struct sim_host *host = context;
    struct sim_program *program = &host->programs[PROGRAM_WEB];
    program->unhealthy = !program->unhealthy;
    program->started_ms = world.now_ms;
    if (program->unhealthy) {
        alarm_set(&host->decay, world_draw(100, 3000), decay_program, host);
    } else if (program->before[0] != '\0') {
        give_up(program, program);
        memcpy(program->version, program->before, sizeof program->version);
        program->before[0] = '\0';
        program->activated = false;
    }
    agent_report(host);
}

static void end_switch(void *context)
{
    struct sim_host *host = context;
    struct sim_program *program = &host->programs[host->program], *next = &host->next;
    const uint32_t kind = host->program == PROGRAM_WEB ? fleet_number(next->version) % 10 : 0;
    agent_report(host);
    if (kind == FLEET_BROKEN) {
        give_up(program, next);
        return;
    }
    next->gave_up = program->gave_up;
    next->started_ms = world.now_ms;
    if (!host->goes_back) /* else it isn't on trial */
        memcpy(next->before, program->version, sizeof next->before);
    *program = *next;
    if (kind == FLEET_FRAIL)
        alarm_set(&host->decay, world_draw(100, 5000), decay_program, host);
    else if (host->program == PROGRAM_WEB)
        alarm_clear(&host->decay);
}

void programs_take_offer(struct sim_host *host, const struct offer *offer, uint64_t index)
{
    const uint32_t program =
        strcmp(offer->name, fleet_program_names[PROGRAM_APP]) == 0 ? PROGRAM_APP : PROGRAM_WEB;
    if (alarm_is_set(&host->switching) || strcmp(host->programs[program].offer_id, offer->offer_id) == 0)
        return;
    if (host->is_outside_window) {
        (void)text_print(host->waiting_id, sizeof host->waiting_id, "%s", offer->offer_id);
        return;
    }
    host->program = program;
    host->goes_back = offer->direction == DIRECTION_ROLLBACK;
    host->next = (struct sim_program){.activated = !host->goes_back};
    (void)text_print(host->next.version, sizeof host->next.version, "%s",
                     offer->remove ? "" : offer->release.version);
    (void)text_print(host->next.offer_id, sizeof host->next.offer_id, "%s", offer->offer_id);
    world_note(host->goes_back ? "host-reverts" : "host-updates", WORLD_OUTSIDE,
               (uint64_t)(host - fleet.hosts), fleet_number(host->next.version));
    alarm_set(&host->switching, host->is_slow ? SLOW_SWITCH_MS : world_draw(20, SWITCH_MAX_MS), end_switch,
              host);
    if (program == PROGRAM_WEB && fleet_number(host->next.version) > host->newest_tried)
        host->newest_tried = fleet_number(host->next.version);
    if (program == PROGRAM_WEB)
        fleet_check_switch(host, index);
}

/* --- reporting --- */

static json_t *describe_sample(const struct sim_host *host, const struct sim_program *program)
{
    const json_int_t requests =
        host->gets_no_requests ? 0 : (json_int_t)((world.now_ms - program->started_ms) / REQUEST_MS);
    const json_int_t errors = fleet_number(program->version) % 10 == FLEET_SICK ? requests * 2 / 5 : 0;
    return json_pack("{s:o, s:I, s:s, s:I, s:I, s:b, s:b}", "process",
                     json_sprintf("%" PRIu64, program->started_ms), "seq", (json_int_t)world.now_ms,
                     "version", program->version, "requests", requests, "errors", errors, "counts", true,
                     "probe_ok", !program->unhealthy);
}

static json_t *describe_program(const struct sim_host *host, uint32_t kind)
{
    const struct sim_program *program = &host->programs[kind];
    const bool waits = host->is_outside_window && host->waiting_id[0] != '\0';
    return json_pack("{s:s, s:s, s:s, s:b, s:s, s:b, s:o*, s:s*, s:s*}", "name", fleet_program_names[kind],
                     "version", program->unhealthy ? "" : program->version, "offer_id", program->offer_id,
                     "failed", program->failed, "detail", program->failed ? "it didn't run" : "", "by_hand",
                     program->by_hand, "sample",
                     program->version[0] != '\0' ? describe_sample(host, program) : NULL, "waiting_id",
                     waits ? host->waiting_id : NULL, "waits", waits ? "its window is closed" : NULL);
}

json_t *programs_describe(const struct sim_host *host)
{
    json_t *artifacts = json_array();
    for (uint32_t i = 0; i < SIM_PROGRAMS; i++)
        if (host->programs[i].version[0] != '\0' || host->programs[i].offer_id[0] != '\0' ||
            host->programs[i].by_hand)
            json_array_append_new(artifacts, describe_program(host, i));
    return json_pack("{s:s, s:{s:s*}, s:o}", "host_id", host->name, "labels", "site", host->site, "artifacts",
                     artifacts);
}
