/* Recovery moves nothing: the cluster goes back in time, and no host changes a version, a flag or a kill switch until the
 * operator has chosen that. Afterwards, the fleet takes releases again. */
#include <stdlib.h>
#include <string.h>

#include "base/disk/disk.h"
#include "chaos/sim/fake_disk.h"
#include "chaos/sim/whole/bad_day/bad_day.h"
#include "chaos/sim/whole/releases.h"
#include "chaos/sim/whole/scenarios.h"
#include "fsm/fleet/adoption.h"
#include "node/backup/restore.h"
#include "node/node_internal.h"

#define DISKS    "/nonexistent"
#define SNAPSHOT "/snapshot"
#define BACKUP   "/backup"
#define WATCH_S  35u
#define LATE_MS  (80 * SECOND_MS)

static struct {
    enum recovery_kind kind;
    uint64_t saved_index; /* no node's log went further */
    bool is_pressed;      /* the operator has activated the kill switch since */
    bool flags_may_change;
    uint32_t first_release; /* of those since the recovery; 0: there is none yet */
    struct before {
        char offer_id[OFFER_ID_BYTES]; /* that it may still carry out */
        uint32_t version;              /* before the first release */
        bool was_killed;
        int64_t value;
        bool knows_more, was_found; /* than the cluster; and its record has said so */
    } hosts[FLEET_HOSTS_MAX];
} recovery;

void recovery_save_disks(void)
{
    world_note("backup", WORLD_OUTSIDE, reference_index(), 0);
    fake_disk_copy(DISKS, SNAPSHOT);
    reference_save(BACKUP);
    recovery.saved_index = reference_index();
    for (const struct process *node = world.processes; node < world.processes + world.count; node++) {
        struct consensus_status status = {0};
        if (node->node != NULL)
            consensus_status(node->node->service.consensus, &status);
        recovery.saved_index =
            status.last_index > recovery.saved_index ? status.last_index : recovery.saved_index;
    }
}

/* --- the checks --- */

static uint64_t find_applied_index(void)
{
    uint64_t index = 0;
    for (const struct process *node = world.processes; node < world.processes + world.count; node++)
        if (node->node != NULL && node->node->service.now.applied_index > index)
            index = node->node->service.now.applied_index;
    return index;
}

static struct before *before_of(const struct sim_host *host)
{
    return &recovery.hosts[host - fleet.hosts];
}

static void watch_action(const struct sim_program *program)
{
    const struct unit_core *core = &program->core;
    const struct before *before = before_of(program->host);
    if (core->state != STATE_INSPECTING || core->offer.offer_id[0] == '\0' || !before->knows_more ||
        strcmp(core->prepared.version, program->link.version) == 0)
        return;
    const uint32_t to = core->prepared.version[0] != '\0' ? fleet_number(core->prepared.version) : UINT32_MAX;
    const bool is_released = recovery.first_release != 0 &&
                             (to == before->version || (to >= recovery.first_release && to != UINT32_MAX));
    PROMISE(is_released || strcmp(core->offer.offer_id, before->offer_id) == 0, "recovery/moves",
            "%s is moved from %s to %s", program->host->name, program->link.version, core->prepared.version);
}

static bool is_ahead(const struct sim_host *host)
{
    const struct process *leader = world_await_leader();
    struct view *view = state_view(leader->node->service.state);
    struct host record;
    SCOPED_ARENA(arena, FLEET_ARENA);
    const bool found = host_read(view_reader(view), host->name, &arena, &record) && record.followed != NULL;
    state_view_close(leader->node->service.state, view);
    return found;
}

static void watch_flags(uint32_t seconds)
{
    for (uint32_t i = 0; i < seconds; i++) {
        world_run(SECOND_MS);
        EACH_HOST (host) {
            struct before *before = before_of(host);
            before->was_found |= is_ahead(host);
            if (!before->knows_more || recovery.flags_may_change)
                continue;
            PROMISE(host->flag_is_killed == before->was_killed ||
                        (host->flag_is_killed && recovery.is_pressed),
                    "recovery/moves", "%s turns a flag %s", host->name, before->was_killed ? "on" : "off");
            PROMISE(host->value == before->value, "recovery/moves", "a flag of %s has changed", host->name);
        }
    }
}

/* A host that has seen nothing of the lost history can't be told from one that was only away. */
static void note_hosts(void)
{
    const uint64_t index =
        recovery.saved_index < reference_index() ? recovery.saved_index : reference_index();
    const uint64_t audit_seq = view_audit_last(reference_view_at(index));
    EACH_HOST (host) {
        struct before *before = before_of(host);
        *before = (struct before){.was_killed = host->flag_is_killed, .value = host->value};
        before->knows_more = recovery.kind == RECOVERY_RESTORE
                                 ? host->sync.seen.cluster_id != NULL
                                 : strtoull(host->sync.history, NULL, 16) > audit_seq;
        memcpy(before->offer_id, host->programs[PROGRAM_WEB].wishes.offer.offer_id, sizeof before->offer_id);
        host->killed_index = host->file_index = 0; /* indexes repeat from here on */
        if (world_chance(20))
            agent_disconnect(host, world_draw(0, LATE_MS));
        else if (world_chance(15) && !host->is_down)
            agent_crash(host, world_draw(0, 20000));
    }
}

/* --- three ways back in time --- */

static void restore_backup(struct process *node)
{
    struct error error = {0};
    struct fsm *fsm = NULL;
    struct fsm_state state;
    const char *folder = text_of("%s/state.0", node->data_dir);
    fake_disk_copy(BACKUP, folder);
    REQUIRE(fsm_open(folder, false, &fsm, &error) == ERROR_OK, "recovery", "%s", error.message);
    fsm_describe(fsm, &state);
    json_t *note = json_pack("{s:s, s:s, s:s, s:I, s:s, s:s, s:s}", "backup_id", "b", "from_cluster",
                             state.cluster_id, "checksum", "", "index", (json_int_t)state.index, "principal",
                             "olga", "reason", "r", "request_id", "");
    REQUIRE(adoption_prepare_restore(fsm, &error) == ERROR_OK && fsm_disown(fsm, &error) == ERROR_OK &&
                restore_note_write(node->data_dir, note, &error) == ERROR_OK,
            "recovery", "%s", error.message);
    json_decref(note);
    fsm_close(fsm);
}

void recovery_go_back(enum recovery_kind kind)
{
    struct error error = {0};
    REQUIRE(disk_remove(DISKS, &error) == ERROR_OK, "recovery", "%s", error.message);
    if (kind == RECOVERY_RESTORE)
        restore_backup(world.processes);
    else
        fake_disk_copy(SNAPSHOT, DISKS);
    if (kind == RECOVERY_FORCE)
        process_force_quorum(world.processes);
    for (uint32_t i = 0; i < (kind == RECOVERY_REVERT ? world.count : 1); i++) {
        process_start(&world.processes[i]);
        world_run(world_draw(0, 1) * world_draw(0, 15000));
    }
}

/* --- the operator --- */

static void press_switch(void)
{
    recovery.is_pressed = true;
    (void)world_insist(
        (struct question){.path = "/v1/kill-switches/stop/activate", .json = "{'reason': 'r'}"});
    watch_flags(WATCH_S);
    EACH_HOST (host)
        PROMISE(host->flag_is_killed || world.now_ms < host->absent_until_ms + MINUTE_MS, "recovery/stop",
                "%s doesn't obey a kill switch that was activated after the recovery", host->name);
}

/* @return how many lost histories there were */
static size_t adopt_hosts(const char *members)
{
    json_t *preview = json_incref(world_do("GET", "/v1/fleet/adoption", NULL)), *history;
    size_t i;
    json_array_foreach(json_object_get(preview, "histories"), i, history)
    {
        world_note("adopt", WORLD_OUTSIDE, member_number(preview, "level"), strlen(members));
        (void)world_do(
            "POST", "/v1/fleet/adopt",
            text_of("{'cluster_id': '%s', 'reason': 'r'%s}", member_text(history, "cluster_id"), members));
    }
    json_decref(preview);
    return i;
}

static void await_late_hosts(void)
{
    EACH_HOST (host)
        while (world.now_ms < host->absent_until_ms + WATCH_S * SECOND_MS)
            watch_flags(1);
}

static bool is_any_host_switching(void)
{
    EACH_HOST (host)
        if (program_is_switching(&host->programs[PROGRAM_WEB]))
            return true;
    return false;
}

/* Nobody can accept a host's version until its switch has ended, and a start may take half an hour. */
static void accept_differences(void)
{
    const uint64_t end_ms = world.now_ms + 35 * MINUTE_MS;
    recovery.flags_may_change = true;
    for (uint32_t round = 0; adopt_hosts(", 'accept_flags': true"); round += !is_any_host_switching()) {
        REQUIRE(round < 4 && world.now_ms < end_ms, "recovery/held",
                "hosts stay held, although the operator has accepted all differences");
        watch_flags(WATCH_S);
    }
    const bool is_killed =
        json_is_true(json_object_get(world_do("GET", "/v1/kill-switches/stop", NULL), "active"));
    EACH_HOST (host)
        PROMISE(host->flag_is_killed == is_killed, "recovery/held",
                "%s doesn't get the cluster's flags after adoption", host->name);
}

void recovery_check(enum recovery_kind kind)
{
    recovery.kind = kind;
    upgrade_stop();
    world_note("recovery", WORLD_OUTSIDE, kind, recovery.saved_index);
    for (uint32_t i = 0; i < world.count; i++)
        process_crash(&world.processes[i]);
    world_run(SECOND_MS); /* answers are on their way */
    reference_stop();
    note_hosts();
    fleet.watch_action = watch_action;
    recovery_go_back(kind);
    watch_flags(world_draw(0, WATCH_S));
    while (find_applied_index() < reference_index()) /* other teams continue their work */
        (void)world_do("PUT", "/v1/flags/other/definition",
                       "{'type': 'bool', 'default': true, 'safe': false, 'reason': 'r'}");
    watch_flags(WATCH_S);
    if (kind != RECOVERY_RESTORE && world_chance(30))
        press_switch();
    if (world_chance(30))
        (void)world_insist((struct question){.path = "/v1/ha/level",
                                             .json = text_of("{'level': %u, 'reason': 'r'}", FSM_LEVEL)});
    (void)adopt_hosts("");
    watch_flags(WATCH_S);
    if (world_chance(30) && adopt_hosts("") > 0)
        press_switch();
    await_late_hosts();
    accept_differences();
}

/* A bad release returns each host to what it had, and a good one reaches all. */
void recovery_check_releases(void)
{
    if (fleet.shipped + 3 >= DAY_VERSIONS_MAX)
        return;
    (void)world_insist(
        (struct question){.path = "/v1/kill-switches/freeze/reset",
                          .json = "{'reason': 'r', 'approver': 'second@example.com', 'root_cause': 'c'}"});
    EACH_HOST (host) {
        const char *version = host->programs[PROGRAM_WEB].link.version;
        before_of(host)->version = version[0] != '\0' ? fleet_number(version) : UINT32_MAX;
        (void)world_insist((struct question){.method = "DELETE",
                                             .path = text_of("/v1/hosts/%s/pins/web", host->name),
                                             .json = "{'reason': 'r'}"});
        before_of(host)->knows_more &= before_of(host)->was_found;
    }
    recovery.first_release = (uint32_t)fleet.shipped + 1;
    for (uint32_t i = 0; i < recovery.first_release; i++)
        if (day.versions[i].flaw >=
            FLAW_APPLY) /* later versions borrow these hooks, so any release would fail */
            day.versions[i].flaw = FLAW_NONE;
    for (uint32_t i = 0; i < 2; i++) {
        if (!people_release((struct sim_version){.flaw = i == 0 ? FLAW_FRAIL : FLAW_NONE}, true))
            return; /* a plan from before the recovery is in its way */
        for (uint32_t seconds = 0; i == 0 && seconds < 4 * WATCH_S && !has_ended(fleet.shipped); seconds += 5)
            watch_flags(5);
        watch_flags(10);
    }
    const char *version = text_of("1.%u", (uint32_t)fleet.shipped);
    char wanted[SIM_VERSION_BYTES];
    (void)text_print(wanted, sizeof wanted, "%s", version);
    AWAIT(fleet_count_running(wanted) == fleet.count, 20 * MINUTE_MS, "recovery/release",
          "a good release doesn't reach all hosts after adoption");
}
