/* Starts, runs and crashes nodes, in place of node/main.c and the kernel. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "chaos/sim/commands.h"
#include "chaos/sim/fake_disk.h"
#include "chaos/sim/fake_worker.h"
#include "chaos/sim/whole/fakes.h"
#include "chaos/sim/whole/wrap.h"
#include "node/node_internal.h"
#include "node/split_brain/rejoin.h"

#define SLOW_TICK_MS 500u

static struct machine real_machine;

/* The first election sets a new cluster's level. */
static void announce_leader(void *context, uint64_t node_id, uint64_t term, const char *cause,
                            uint64_t time_ms, struct bytes *command)
{
    if (world.report.elections++ > 0 || world.first_level == 0)
        real_machine.elected(context, node_id, term, cause, time_ms, command);
    else
        sim_command("leader.elected", "", "system", time_ms,
                    text_of("{\"node_id\": %" PRIu64 ", \"term\": %" PRIu64
                            ", \"cause\": \"%s\", \"version\": \"0.7.0\", \"level\": %u}",
                            node_id, term, cause, world.first_level),
                    command);
}

static uint64_t read_wall_clock(void *context)
{
    const struct process *self = context;
    return (uint64_t)((int64_t)clock_utc_ms() + self->clock_off_ms);
}

WRAP(consensus_open, enum error_code, const struct consensus_options *options, struct consensus **out,
     struct error *error)
{
    struct consensus_options changed = *options;
    real_machine = options->machine;
    changed.machine.elected = announce_leader;
    changed.clock.wall_ms = read_wall_clock;
    changed.clock.context = world.starting;
    changed.rules_off = world.options.rules_off;
    return REAL(consensus_open)(&changed, out, error);
}

/* Only the watch comes later. Work that is due, and news, get their pass as soon as on a real node. */
WRAP(agenda_next_ms, uint64_t, const struct agenda *agenda)
{
    const uint64_t real_ms = REAL(agenda_next_ms)(agenda);
    if (!world.ticks_slowly || agenda->has_news || agenda->backs_off)
        return real_ms;
    return amount_max(real_ms, amount_min(agenda->due_ms, agenda->ended_ms + SLOW_TICK_MS));
}

WRAP(agenda_begin_pass, bool, struct agenda *self, uint64_t now_ms)
{
    const bool is_early = world.ticks_slowly && now_ms < agenda_next_ms(self) &&
                          now_ms < self->ended_ms + SLOW_TICK_MS - AGENDA_EARLY_MS;
    return !is_early && REAL(agenda_begin_pass)(self, now_ms);
}

static void read_settings(struct process *self)
{
    struct error error = {0};
    SCOPED_BYTES(text, 0);
    bytes_printf(&text, "name: %s\ndata_dir: %s\napi:\n  listen: %s\nwire:\n  listen: 127.0.0.1:%u\n%s%s",
                 self->name, self->data_dir, self->url + strlen("http://"), 7201 + self->number,
                 world.settings != NULL ? world.settings : "", self->settings);
    if (world.ticks_slowly)
        bytes_printf(&text, "heartbeat_ms: %u\nelection_timeout_ms: %u\n", SLOW_TICK_MS, 3 * SLOW_TICK_MS);
    bytes_append_text(&text, self->number == 0 ? "bootstrap: true\n" : "join:\n");
    for (uint32_t i = 0; i < self->number; i++)
        bytes_printf(&text, "  - %s\n", world.processes[i].url);
    CHECK(config_parse(self->name, (const char *)text.data, text.length, &self->config, &error) == ERROR_OK,
          "%s", error.message);
}

void process_start(struct process *self)
{
    struct error error = {0};
    world_note("start", self->number, 0, 0);
    read_settings(self);
    REQUIRE(rejoin_prepare(&self->config, &error) == ERROR_OK, "start", "%s: %s", self->name, error.message);
    world.starting = self;
    self->node = node_new(&self->config);
    REQUIRE(steps_start(self->node, NULL, &error) == EXIT_CLEAN, "start", "%s: %s", self->name,
            error.message);
    self->node->serving = true;
    self->node_id = consensus_node_id(self->node->service.consensus);
    world_apply_faults();
}

static struct process *add_machine(const char *settings)
{
    CHECK(world.count < WORLD_NODES_MAX, "%u nodes", world.count);
    struct process *self = &world.processes[world.count];
    self->number = world.count++;
    self->runs_old_release = world.installs_old_release;
    snprintf(self->name, sizeof self->name, "n%c", '0' + (int)self->number);
    snprintf(self->url, sizeof self->url, "http://127.0.0.1:%u", 7101 + self->number);
    snprintf(self->data_dir, sizeof self->data_dir, "/nonexistent/n%u", self->number);
    snprintf(self->settings, sizeof self->settings, "%s", settings);
    return self;
}

struct process *process_add(const char *settings)
{
    struct process *self = add_machine(settings);
    process_start(self);
    return self;
}

struct process *process_copy(const struct process *original)
{
    struct process *self = add_machine(original->settings);
    world_note("copy", self->number, original->number, 0);
    memcpy(self->name, original->name, sizeof self->name);
    self->node_id = original->node_id;
    fake_disk_copy(original->data_dir, self->data_dir);
    read_settings(self);
    return self;
}

/* The node's memory is abandoned: freeing it would run code that a crash doesn't. */
void process_crash(struct process *self)
{
    if (self->node == NULL)
        return;
    world_note("crash", self->number, 0, 0);
    world.report.restarts++;
    fake_worker_abandon(&self->node->loop);
    fake_network_unplug(world.network, self->node_id, self->config.wire_advertise);
    fake_http_crash(self);
    const uint32_t logged = world_draw(0, 2);
    fake_disk_crash_flushed(self->data_dir, logged, logged == 0 ? 0 : world_draw(0, 63));
    self->node = NULL;
    self->is_frozen = self->is_server_frozen = false;
    self->drill_sync_ms = 0;
}

static enum error_code force_quorum(struct service *service, void *context, struct error *error)
{
    const struct process *node = context;
    SCOPED_BYTES(record, 0);
    sim_command("quorum.force", "force-quorum/2", "olga", clock_utc_ms(),
                text_of("{\"node_id\": %" PRIu64
                        ", \"generation\": 2, \"term\": 1, \"lost\": \"the others\", \"reason\": \"r\"}",
                        node->node_id),
                &record);
    return consensus_force_quorum(service->consensus, bytes_span(&record), error);
}

void process_force_quorum(struct process *self)
{
    struct error error = {0};
    world.starting = self;
    REQUIRE(node_visit(&self->config, force_quorum, self, &error) == EXIT_CLEAN, "recovery", "%s",
            error.message);
}

void process_turn(struct process *self)
{
    struct node *node = self->node;
    if (node->phase != PHASE_OVER)
        fake_loop_turn(self->loop);
    if (node->phase != PHASE_OVER)
        return;
    REQUIRE(node->code == EXIT_AGAIN, "fatal", "%s exits with %d: %s", self->name, node->code,
            node->error.message);
    steps_end(node);
    node_free(node);
    process_start(self);
}

bool process_is_awake(const struct process *self)
{
    return self->node != NULL && !self->is_frozen;
}

struct process *process_at(const char *url)
{
    for (uint32_t i = 0; i < world.count; i++)
        if (strcmp(world.processes[i].url, url) == 0)
            return &world.processes[i];
    return NULL;
}

struct process *process_with(const char *path)
{
    for (uint32_t i = 0; i < world.count; i++)
        if (strncmp(path, world.processes[i].data_dir, strlen(world.processes[i].data_dir)) == 0)
            return &world.processes[i];
    return NULL;
}

struct process *world_leader(void)
{
    struct process *leader = NULL;
    for (struct process *process = world.processes; process < world.processes + world.count; process++)
        if (process_is_awake(process) && process->node->service.now.role == CONSENSUS_LEADER &&
            process->node->service.now.ready &&
            (leader == NULL || process->node->service.now.term > leader->node->service.now.term))
            leader = process;
    return leader;
}

struct process *world_await_leader(void)
{
    AWAIT(world_leader() != NULL, MINUTE_MS, "availability", "no leader is elected");
    return world_leader();
}

static uint32_t count_voters(void)
{
    const struct consensus_status *status = &world_await_leader()->node->service.now;
    uint32_t voters = 0;
    for (uint32_t i = 0; i < status->member_count; i++)
        voters += status->members[i].role == MEMBER_VOTER;
    return voters;
}

void world_form(uint32_t count)
{
    while (world.count < count) {
        (void)process_add("");
        (void)world_await_leader();
    }
    AWAIT(count_voters() >= count - (count + 1) % 2, MINUTE_MS, "availability",
          "%u nodes don't form a cluster", count);
    world_run(SECOND_MS);
}

void world_apply_faults(void)
{
    for (const struct process *from = world.processes; from < world.processes + world.count; from++) {
        for (const struct process *to = world.processes; to < world.processes + world.count; to++) {
            fake_network_cut(world.network, from->node_id, to->node_id, world.cut[from->number][to->number]);
            fake_network_shape(world.network, from->node_id, to->node_id,
                               world.delay_ms[from->number] + world.delay_ms[to->number], 0);
        }
        fake_network_pause(world.network, from->node_id, from->is_frozen);
        if (from->node == NULL)
            continue;
        fake_worker_hold_all(&from->node->loop, from->is_frozen || from->disk_hangs);
        fake_worker_pace(fake_worker_find(&from->node->loop, "log"), from->sync_ms + from->drill_sync_ms);
    }
}
