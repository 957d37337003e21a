/* Drills, alone and among random faults. The wrappers watch what nodes really do to themselves, and stand in for the parts of a
 * fault that need threads or signals. */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "chaos/sim/whole/fleet.h"
#include "chaos/sim/whole/scenarios.h"
#include "chaos/sim/whole/wrap.h"

#include "fsm/drill/drill.h"
#include "node/drill/drills.h"
#include "node/node_internal.h"

#define RESTART_MS     (5 * SECOND_MS)  /* as the package's unit */
#define LATE_MS        200u             /* for a loop to get to the end of a fault */
#define RETURN_MS      (12 * SECOND_MS) /* to notice a hung disk, end the fault, and elect a leader */
#define BLOCKED_GAP_MS 3600u            /* twelve election timeouts */

static struct injection {
    const struct node *node; /* NULL: it has no fault */
    uint64_t round_seq;
    struct alarm alarm;
} injections[WORLD_NODES_MAX];
static struct process *running; /* whose turn it is */
static uint64_t fault_ms;       /* of every drill of this seed */

/* --- what nodes do to themselves --- */

static struct injection *note_injection(const struct process *process)
{
    const struct reader reader = view_reader(reference_view());
    struct injection *self = &injections[process->number];
    const uint64_t earlier_seq = self->round_seq;
    struct drill drill;
    SCOPED_ARENA(arena, DRILL_ARENA_BYTES);
    REQUIRE(drill_read(reader, drill_summary_read(reader).newest_id, &arena, &drill), "drill",
            "a fault without a drill");
    self->round_seq = drill.rounds[drill.round].began_seq;
    REQUIRE(self->round_seq > earlier_seq &&
                drill_find_target(&drill.rounds[drill.round], process->name) != NULL,
            "drill-replay", "%s injects a fault again", process->name);
    world.report.faults++;

    return self;
}

static bool has_fault(const struct process *process)
{
    return process->node != NULL && injections[process->number].node == process->node;
}

static void check_fault_has_ended(void *context)
{
    struct process *process = context;
    REQUIRE(!has_fault(process) || process->is_frozen || world.now_ms < process->thawed_ms + LATE_MS,
            "drill-limit", "the fault of %s outlasts its limit", process->name);
    if (has_fault(process))
        alarm_set(&injections[process->number].alarm, LATE_MS, check_fault_has_ended, process);
}

WRAP(drills_turn, void, struct drills *self)
{
    for (uint32_t i = 0; i < world.count; i++)
        if (world.processes[i].node != NULL && world.processes[i].node->drills == self)
            running = &world.processes[i];
    REAL(drills_turn)(self);
}

WRAP(consensus_inject, void, struct consensus *self, struct consensus_fault fault)
{
    struct process *process = running;
    struct injection *injection = &injections[process->number];
    injection->node =
        fault.is_cut || process->is_server_frozen || fault.sync_delay_ms != 0 ? process->node : NULL;
    alarm_clear(&injection->alarm);
    if (injection->node != NULL)
        alarm_set(&note_injection(process)->alarm, fault_ms + LATE_MS, check_fault_has_ended, process);
    process->drill_sync_ms = fault.sync_delay_ms;
    fault.sync_delay_ms = 0;
    world_apply_faults();
    REAL(consensus_inject)(self, fault);
}

WRAP(http_server_freeze, void, struct http_server *self, uint64_t until_ms)
{
    (void)self;
    running->is_server_frozen = until_ms != 0;
}

static void restart_process(void *context)
{
    struct process *process = context;
    if (process->node == NULL)
        process_start(process);
}

static void crash_process(void *context)
{
    struct process *process = context;
    process_crash(process);
    alarm_set(&injections[process->number].alarm, RESTART_MS, restart_process, process);
}

WRAP(raise, int, int number)
{
    if (number != SIGKILL || running == NULL)
        return REAL(raise)(number);
    alarm_set(&note_injection(running)->alarm, 0, crash_process, running);
    return 0;
}

/* --- the operator --- */

static void prepare_cluster(uint32_t count, uint64_t for_ms)
{
    fault_ms = for_ms;
    setenv("AUTONOMY_SUPERVISED", "1", 1);
    world.settings =
        world_chance(50) ? "drills: on\n" : "drills: on\nsnapshot_entries: 128\ntrailing_entries: 16\n";
    while (world.count < count) {
        (void)process_add(text_of("zone: z%u\n", world.count % 3));
        (void)world_await_leader();
    }
    world_form(count);
    fleet_open(count);
    world_run(3 * SECOND_MS);
}

static const char *draw_request(uint32_t first_fault, uint32_t last_fault)
{
    static const char *const targets[] = {"'node': 'leader'", "'node': 'follower'", "'node': 'n2'",
                                          "'zone': 'z0'"};
    const uint32_t fault = world_draw(first_fault, last_fault);
    return text_of("{'fault': '%s', %s, 'for_ms': %" PRIu64 ", 'reason': 'r'}", drill_fault_names[fault],
                   targets[fault == DRILL_HANDOVER ? 0 : world_draw(0, 3)], fault_ms);
}

static const json_t *await_end(void)
{
    AWAIT(!drill_summary_read(view_reader(reference_view())).is_running, 3 * MINUTE_MS, "drill",
          "a drill doesn't end");
    return json_array_get(json_object_get(world_do("GET", "/v1/ha/drills", NULL), "items"), 0);
}

/* Each planted fault must fail the drill for its own reason. */
static const char *name_failure(const char *detail)
{
    return strstr(detail, "were lost") != NULL          ? "drill-lost"
           : strstr(detail, "applied twice") != NULL    ? "drill-doubled"
           : strstr(detail, "were stale") != NULL       ? "drill-stale"
           : strstr(detail, "not linearizable") != NULL ? "drill-stale"
           : strstr(detail, "reach host") != NULL       ? "drill-switch"
                                                        : "drill";
}

static void pass_drill(const char *request)
{
    (void)world_do("POST", "/v1/ha/drills", request);
    const json_t *drill = await_end();
    REQUIRE(strcmp(member_text(drill, "state"), "passed") == 0, name_failure(member_text(drill, "detail")),
            "a healthy cluster doesn't pass: %s", member_text(drill, "detail"));
}

void play_healthy_drills(void)
{
    prepare_cluster(world_chance(70) ? 3 : 5, world_draw(6000, 10000));
    for (uint32_t i = 0; i < 2; i++)
        pass_drill(draw_request(DRILL_HANDOVER, DRILL_BLOCK_API));
}

/* Four of the five nodes share their zone with another, so the leader is mostly blocked together with a follower. */
void play_blocked_zone_drills(void)
{
    prepare_cluster(5, world_draw(6000, 10000));
    for (uint32_t i = 0; i < 4; i++) {
        world_run(world_draw(0, 5000));
        pass_drill(text_of("{'fault': 'block-api', 'zone': 'z%u', 'for_ms': %" PRIu64
                           ", 'bounds': {'gap_ms': %u}, 'reason': 'r'}",
                           world_await_leader()->number % 3, fault_ms, BLOCKED_GAP_MS));
    }
}

void play_drills_among_faults(void)
{
    prepare_cluster(world_chance(70) ? 3 : 5, world_draw(1000, 20000));
    faults_begin();
    for (const uint64_t end_ms = world.now_ms + world.options.minutes * MINUTE_MS / 2; world.now_ms < end_ms;
         world_run(world_draw(0, 6000)))
        world_tell(&world.processes[world_draw(0, world.count - 1)],
                   (struct question){.path = "/v1/ha/drills",
                                     .json = draw_request(DRILL_HANDOVER, DRILL_BLOCK_API)});
    faults_end();
    (void)await_end();
    const json_t *drills = json_object_get(world_do("GET", "/v1/ha/drills", NULL), "items");
    for (size_t i = 0; i < json_array_size(drills); i++) {
        const char *detail = member_text(json_array_get(drills, i), "detail");
        REQUIRE(strstr(detail, "were ") == NULL && strstr(detail, "linearizable") == NULL,
                name_failure(detail), "%s", detail);
    }
}

static struct process *find_target(void)
{
    for (uint32_t i = 0; i < world.count; i++)
        if (has_fault(&world.processes[i]))
            return &world.processes[i];
    return NULL;
}

/* The second failure lasts, so the quorum returns only if the drill's fault ends. */
void play_second_failure(void)
{
    prepare_cluster(3, DRILL_FAULT_MAX_MS);
    (void)world_do("POST", "/v1/ha/drills",
                   world_chance(30) ? draw_request(DRILL_UNPLUG, DRILL_BLOCK_API)
                                    : draw_request(DRILL_ISOLATE, DRILL_FREEZE));
    AWAIT(find_target() != NULL, MINUTE_MS, "drill", "no fault is injected");
    const struct process *target = find_target();
    struct process *second = &world.processes[(target->number + world_draw(1, 2)) % 3];
    const uint32_t failure = world_draw(0, 3);
    world_run(world_draw(0, 5000));
    world_note("second-failure", second->number, failure, target->number);
    second->is_frozen = failure == 0;
    second->disk_hangs = failure == 1;
    world_isolate(second->number, failure == 2);
    if (failure == 3)
        process_crash(second);
    AWAIT(!drill_summary_read(view_reader(reference_view())).is_running && !has_fault(target), RETURN_MS,
          "drill-quorum", "the quorum doesn't return after failure %u of %s", failure, second->name);
    REQUIRE(strcmp(member_text(await_end(), "state"), "stopped") == 0, "drill",
            "the drill isn't recorded as stopped");
}
