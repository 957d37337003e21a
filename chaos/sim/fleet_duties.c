/* An operator who ships versions and takes some back, and what nodes do for plans and hosts: reports (node/fleet/hosts.c),
 * silent hosts (node/fleet/silence.c), ticks (node/membership/leader.c) and monitors (node/monitor/). */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "chaos/sim/commands.h"
#include "chaos/sim/fleet_internal.h"
#include "chaos/sim/operator.h"
#include "fsm/rollout/commands/plan_share.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/view.h"
#include "fsm/view.h"

#define DUTY_MS    250u
#define SHIP_MS    6000u
#define SOON_MS    50u
#define STUCK_MS   30000u
#define AGAIN_MS   1000u
#define SILENT_MS  10000u
#define SHIP_MAX   40u /* plans: the state looks at 64 that run and 64 that have ended */
#define DUTY_ARENA (64u << 20)

static void on_proposed(void *busy, const struct result *result, const struct error *error)
{
    (void)result, (void)error;
    if (busy != NULL)
        *(bool *)busy = false;
}

void fleet_propose(struct sim *self, uint32_t node, const char *name, const char *principal, const char *json,
                   bool *busy)
{
    struct consensus *consensus = self->cluster->nodes[node].consensus;
    struct error error = {0};
    struct bytes command;
    bytes_init(&command, 0);
    sim_command(name, "", principal, consensus_time_ms(consensus), json, &command);
    if (busy != NULL)
        *busy = true;
    if (consensus_propose(consensus, command.data, command.length, on_proposed, busy, &error) != ERROR_OK)
        on_proposed(busy, NULL, &error);
    bytes_done(&command);
}

static void propose_body(struct sim *self, uint32_t node, const char *name, const struct schema *schema,
                         const void *body, bool *busy)
{
    json_t *json = schema_to_json(schema, body);
    char *text = json_dumps(json, JSON_COMPACT);
    fleet_propose(self, node, name, "system", text, busy);
    free(text);
    json_decref(json);
}

/* --- the operator --- */

/* The newest version before this plan that arrived everywhere; 0: what was there before all plans. */
static uint32_t good_before(struct sim *self, uint64_t number)
{
    struct arena arena;
    struct plan plan;
    uint32_t good = 0;
    arena_init(&arena, DUTY_ARENA);
    while (--number > 0 && good == 0) {
        if (fleet_plan(self, number, &arena, &plan) && plan.phase == PLAN_COMPLETED)
            good = fleet_number(plan.artifact.version);
        arena_clear(&arena);
    }
    arena_done(&arena);
    return good;
}

static void operate(struct sim *self, uint32_t node)
{
    static const char *const monitors[] = {"null", "null", "{\"interval_ms\": 1000, \"watch_ms\": 8000}"};
    struct fleet *fleet = &self->fleet;
    struct random *random = &fleet->random;
    char json[OPERATOR_JSON_BYTES], plan_id[24];
    const char *command = "rollout.create";
    if (fleet->shipped < 2 || (fleet->shipped < SHIP_MAX && random_chance(random, 40))) {
        const uint64_t number = ++fleet->shipped;
        snprintf(plan_id, sizeof plan_id, "h%" PRIu64, number);
        operator_plan(random,
                      &(struct operator_plan){.plan_id = plan_id,
                                              .number = (uint32_t)number,
                                              .good = good_before(self, number),
                                              .monitor = monitors[random_below(random, 3)],
                                              .plain = fleet->level < LEVEL_3},
                      json);
    } else {
        snprintf(plan_id, sizeof plan_id, "h%" PRIu64,
                 fleet->shipped - random_below(random, 3) % fleet->shipped);
        command = operator_verb(random, plan_id, json);
    }
    fleet_propose(self, node, command, "olga", json, NULL);
}

/* --- nodes, for the hosts that ask them --- */

/* A report may go twice, and late: its node didn't hear what became of it. */
static void send_report(struct sim *self, struct sim_desk *desk, uint32_t leader)
{
    char json[FLEET_REPORT_BYTES + 20];
    snprintf(json, sizeof json, "{\"hosts\": [%s]}", desk->report);
    if (random_chance(&self->fleet.random, self->calm ? 0 : 10))
        desk->send_ms = sim_now(self) + random_scale(&self->fleet.random, AGAIN_MS, 10 * AGAIN_MS);
    else
        desk->report[0] = '\0';
    fleet_propose(self, leader, "host.report", "system", json, &desk->sent);
}

static void send_reports(struct sim *self, uint32_t leader)
{
    for (uint32_t node = 0; node < self->cluster->count; node++)
        for (uint32_t i = 0; i < self->fleet.count; i++) {
            struct sim_desk *desk = &self->fleet.desks[node][i];
            if (!cluster_running(self->cluster, node))
                desk->report[0] = '\0';
            else if (desk->report[0] != '\0' && !desk->sent && sim_now(self) >= desk->send_ms &&
                     !self->cluster->nodes[node].paused && !self->cut[node][leader])
                send_report(self, desk, leader);
        }
}

/* The leader has heard nothing of them; some are there all the same. */
static void tell_silent(struct sim *self, uint32_t leader)
{
    for (uint32_t i = 0; i < self->fleet.count; i++) {
        const struct sim_host *host = &self->fleet.hosts[i];
        char json[48];
        if (host->heard_ms == 0 || sim_now(self) < host->heard_ms + SILENT_MS)
            continue;
        snprintf(json, sizeof json, "{\"hosts\": [\"w%u\"]}", host->number);
        fleet_propose(self, leader, "host.silent", "system", json, NULL);
    }
}

/* --- the leader --- */

struct watching {
    struct sim *sim;
    const struct monitor_task *task;
    struct monitor_check sums;
};

/* What the host really runs decides what it counts. */
static bool add_host(void *context, const char *name)
{
    struct watching *watching = context;
    const struct sim_host *host = &watching->sim->fleet.hosts[name[1] - '0'];
    const bool sick = fleet_number(host->programs[PROGRAM_WEB].version) % 10 == FLEET_SICK;
    const struct monitor_sample sample = {.errors = sick ? 40 : 0, .requests = 100, .probe_ok = true};
    char problem[MONITOR_PROBLEM_BYTES];
    (void)monitor_check_add(&watching->task->settings, &watching->sums, &sample, problem);
    return true;
}

static void watch(struct sim *self, uint32_t node, struct view *view, const struct monitor_task *task)
{
    if (task->watch == 0) {
        struct monitor_start body = {
            .plan_id = task->plan_id, .stage_id = task->stage_id, .settings = task->settings};
        monitor_settings_resolve(&body.settings);
        propose_body(self, node, "monitor.start", &monitor_start_schema, &body, &self->fleet.busy);
    } else if (!task->over && consensus_time_ms(self->cluster->nodes[node].consensus) >= task->next_ms) {
        struct watching watching = {.sim = self, .task = task};
        view_monitor_hosts(view, task, add_host, &watching);
        const struct monitor_report body = {.plan_id = task->plan_id,
                                            .watch = task->watch,
                                            .number = task->next_number,
                                            .sums = watching.sums};
        if (watching.sums.hosts > 0)
            propose_body(self, node, "monitor.check", &monitor_report_schema, &body, &self->fleet.busy);
    }
}

static void count_share(struct sim *self, uint32_t node, struct view *view, struct arena *arena)
{
    struct share_count count = {.stage = 0};
    struct plan_share share;
    if (view_share_count(view, &count, FLEET_HOSTS_MAX + 1, arena, &share))
        propose_body(self, node, "rollout.share", &plan_share_schema, &share, &self->fleet.busy);
    share_count_end(&count);
}

static void lead(struct sim *self, uint32_t node)
{
    struct arena arena;
    char json[64];
    arena_init(&arena, DUTY_ARENA);
    struct view *view = view_open(cluster_fsm_of(&self->cluster->nodes[node]));
    struct monitor_task *tasks = arena_new(&arena, MONITOR_TASKS_MAX * sizeof *tasks);
    const uint32_t count = view_monitor_tasks(view, "", &arena, tasks);
    const uint64_t due_ms = view_next_deadline_ms(view, STUCK_MS);
    self->fleet.level = reader_meta(view_reader(view))->level;
    self->fleet.compared = plan_rounds_wait(view);
    self->fleet.watched = false;
    for (uint32_t i = 0; i < count; i++)
        self->fleet.watched =
            self->fleet.watched || (!tasks[i].over && !tasks[i].passed && tasks[i].hosts > 0);
    if (due_ms != 0 && due_ms <= consensus_time_ms(self->cluster->nodes[node].consensus)) {
        snprintf(json, sizeof json, "{\"stuck_after_ms\": %u}", STUCK_MS);
        fleet_propose(self, node, "tick", "system", json, &self->fleet.busy);
    }
    for (uint32_t i = 0; i < count && !self->fleet.busy; i++)
        watch(self, node, view, &tasks[i]);
    if (!self->fleet.busy)
        count_share(self, node, view, &arena);
    view_close(view);
    arena_done(&arena);
}

/* Whoever is new enough understands level 3; the clients' part of an upgrade is in clients.c. */
static void raise_level(struct sim *self, uint32_t node)
{
    char json[64];
    snprintf(json, sizeof json, "{\"level\": %u, \"reason\": \"all are new\"}", LEVEL_3);
    fleet_propose(self, node, "level.raise", "olga", json, NULL);
}

static void play(struct sim *self, uint32_t leader)
{
    struct fleet *fleet = &self->fleet;
    if (fleet->level >= 2 && sim_now(self) >= fleet->ship_ms) {
        fleet->ship_ms = sim_now(self) + (random_chance(&fleet->random, 25) ? SOON_MS : SHIP_MS / 2) +
                         random_below(&fleet->random, SHIP_MS);
        operate(self, leader);
        if (fleet->level < LEVEL_3 && random_chance(&fleet->random, 10))
            raise_level(self, leader);
    }
    if (fleet->level >= LEVEL_3 && sim_now(self) >= fleet->accident_ms) {
        fleet->accident_ms = sim_now(self) + random_below(&fleet->random, 2 * SHIP_MS);
        fleet_accident(self, leader);
    }
}

void fleet_duties(struct sim *self)
{
    struct fleet *fleet = &self->fleet;
    const int leader = cluster_leader(self->cluster);
    fleet->duty_ms = sim_now(self) + DUTY_MS;
    if (leader < 0 || self->cluster->nodes[leader].paused || self->cluster->nodes[leader].dead ||
        cluster_status(self->cluster, (uint32_t)leader).state_lost)
        return;
    send_reports(self, (uint32_t)leader);
    if (!fleet->busy)
        lead(self, (uint32_t)leader);
    if (fleet->level >= 2)
        tell_silent(self, (uint32_t)leader);
    if (self->calm)
        fleet_remove_gone(self, (uint32_t)leader);
    else
        play(self, (uint32_t)leader);
}
