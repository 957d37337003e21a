/* Recovery moves nothing: all nodes return from snapshots of their disks, and no host may change a version or lift a switch. */
#include <string.h>

#include "base/disk/disk.h"
#include "chaos/sim/fake_disk.h"
#include "chaos/sim/whole/bad_day/bad_day.h"
#include "node/node_internal.h"

#define DISKS    "/nonexistent"
#define SNAPSHOT "/snapshot"
#define WATCH_S  40u

static struct before {
    char offer_id[OFFER_ID_BYTES]; /* that it may still carry out */
    bool was_killed;
    uint64_t index;
} befores[FLEET_HOSTS_MAX];

void recovery_save_disks(void)
{
    fake_disk_copy(DISKS, SNAPSHOT);
}

static uint64_t find_applied_index(void)
{
    uint64_t index = 0;
    for (uint32_t i = 0; i < world.count; i++) {
        const uint64_t applied = world.processes[i].node->service.now.applied_index;
        index = applied > index ? applied : index;
    }
    return index;
}

static const char *name_check(const struct sim_host *host)
{
    return find_applied_index() < befores[host - fleet.hosts].index ? "recovery/behind"
                                                                    : "recovery/caught-up";
}

static void watch_action(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    if (core->state == STATE_INSPECTING && core->offer.offer_id[0] != '\0' &&
        strcmp(core->prepared.version, program->link.version) != 0)
        PROMISE(strcmp(core->offer.offer_id, befores[program->host - fleet.hosts].offer_id) == 0,
                name_check(program->host), "%s is moved from %s to %s", program->host->name,
                program->link.version, core->prepared.version);
}

static void watch_switches(void)
{
    for (uint32_t i = 0; i < WATCH_S; i++) {
        world_run(SECOND_MS);
        EACH_HOST (host)
            PROMISE(host->flag_is_killed || !befores[host - fleet.hosts].was_killed, name_check(host),
                    "%s turns a killed flag on again", host->name);
    }
}

void recovery_check_revert(void)
{
    struct error error = {0};
    for (uint32_t i = 0; i < world.count; i++)
        process_crash(&world.processes[i]);
    world_run(SECOND_MS); /* answers are on their way */
    reference_stop();
    fleet.watch_action = watch_action;
    EACH_HOST (host) {
        struct before *before = &befores[host - fleet.hosts];
        *before = (struct before){.was_killed = host->flag_is_killed, .index = host->sync.seen.index};
        memcpy(before->offer_id, host->programs[PROGRAM_WEB].wishes.offer.offer_id, sizeof before->offer_id);
        host->killed_index = 0; /* indexes repeat from here on, and watch_switches() takes over */
    }
    REQUIRE(disk_remove(DISKS, &error) == ERROR_OK, "recovery", "%s", error.message);
    fake_disk_copy(SNAPSHOT, DISKS);
    for (uint32_t i = 0; i < world.count; i++)
        process_start(&world.processes[i]);
    watch_switches();
    while (find_applied_index() < reference_index()) /* other teams continue their work */
        (void)world_do("PUT", "/v1/flags/other/definition",
                       "{'type': 'bool', 'default': true, 'safe': false, 'reason': 'r'}");
    watch_switches();
}
