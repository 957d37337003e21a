/* An operator finishes an upgrade while the scenario goes on: raises the level, and migrates the state. */
#include "chaos/sim/commands.h"
#include "chaos/sim/whole/fakes.h"
#include "fsm/fleet/restart.h"
#include "fsm/view.h"
#include "node/node_internal.h"

#define STEP_MAX_MS 10000u
#define PATIENCE_MS (30 * SECOND_MS) /* how long the operator waits for a restart that blocks the raise */
#define FINISH_MS   (5 * MINUTE_MS)

static struct alarm next_step;

static const struct store_meta *read_meta(void)
{
    return reader_meta(view_reader(reference_view()));
}

static bool is_upgraded(void)
{
    return read_meta()->level == FSM_LEVEL && read_meta()->schema == FSM_SCHEMA;
}

static void ignore_fate(void *context, const struct result *result, const struct error *error)
{
    (void)context, (void)result, (void)error;
}

static void propose_receipt(struct process *leader, const char *name, const char *json)
{
    struct error error = {0};
    SCOPED_BYTES(command, 0);
    sim_command(name, "", "olga", clock_utc_ms(), json, &command);
    if (consensus_propose(leader->node->service.consensus, command.data, command.length, ignore_fate, NULL,
                          &error) == ERROR_OK)
        fake_loop_touch(&leader->node->loop);
}

/* Simulated nodes make no backups and no rehearsals, so only the receipts of both enter the log. */
static void begin_migration(struct process *leader)
{
    const struct store_meta *meta = read_meta();
    propose_receipt(leader, "migration.rehearsed",
                    text_of("{\"from\": %u, \"to\": %u, \"index\": 1, \"digest\": \"00\", \"node\": \"n0\"}",
                            meta->schema, FSM_SCHEMA));
    propose_receipt(
        leader, "backup.created",
        text_of("{\"backup_id\": \"b\", \"node\": \"n0\", \"path\": \"/b\", \"checksum\": \"00\", "
                "\"cluster_id\": \"%s\", \"created_at\": \"2100-01-01T00:00:00Z\"}",
                meta->cluster_id));
    world_command("migration.begin", text_of("{'schema': %u, 'reason': 'r'}", meta->schema + 1));
}

static void stop_if_running(void *context, const struct restart *restart, struct arena *arena)
{
    (void)context, (void)arena;
    if (restart->phase == RESTART_RUNNING && world_leader() != NULL)
        world_tell(world_leader(),
                   (struct question){.method = "POST",
                                     .path = text_of("/v1/restarts/%s/stop", restart->request.artifact),
                                     .json = "{'reason': 'it holds up the upgrade'}"});
}

/* The raise is refused while a restart runs. As the refusal advises, the operator waits for the restart
 * to finish, and stops it if it takes too long. */
static void raise_level(void)
{
    static uint64_t first_ms;
    first_ms = first_ms != 0 ? first_ms : world.now_ms;
    if (world.now_ms > first_ms + PATIENCE_MS)
        restart_visit_all(view_reader(reference_view()), stop_if_running, NULL);
    world_command("level.raise", text_of("{'level': %u, 'reason': 'all nodes are new'}", FSM_LEVEL));
}

/* A request may be lost in a fault, so each is repeated until the state shows its effect. */
static void take_step(void *context)
{
    if (is_upgraded())
        return;
    if (read_meta()->level < FSM_LEVEL)
        raise_level();
    else if (world_leader() != NULL)
        begin_migration(world_leader());
    alarm_set(&next_step, world_draw(100, STEP_MAX_MS), take_step, context);
}

void upgrade_draw_level(uint32_t percent)
{
    world.first_level = world_chance(percent) ? LEVEL_FLOOR : 0;
}

void upgrade_begin(uint64_t within_ms)
{
    if (world.first_level != 0)
        alarm_set(&next_step, world_draw(0, (uint32_t)within_ms), take_step, NULL);
}

void upgrade_await(void)
{
    AWAIT(is_upgraded(), FINISH_MS, "upgrade", "the cluster stays at level %u and schema %u",
          read_meta()->level, read_meta()->schema);
}

void upgrade_stop(void)
{
    alarm_clear(&next_step);
}
