/* What breaks on a bad day: the surroundings, the way back, hosts, and one node at a time. */
#include "chaos/sim/whole/bad_day/bad_day.h"
#include "chaos/sim/whole/releases.h"

#define BUFFERED_MS  (30 * SECOND_MS) /* a node that is frozen for longer loses what its peers send */
#define NODE_REST_MS (20 * SECOND_MS) /* between two faults of nodes */

static struct alarm next_trouble, next_outage, next_sickness, outage_end, node_end,
    host_ends[FLEET_HOSTS_MAX];

static void trouble_node(void);

static uint32_t draw_duration_ms(void)
{
    return world_draw(5000, world_chance(75) ? 60000 : 10 * MINUTE_MS);
}

/* --- the surroundings, and the way back --- */

void trouble_set_outage(enum sim_outage outage)
{
    world_note("outage", WORLD_OUTSIDE, outage, 0);
    fleet.outage = outage;
    EACH_HOST (host)
        worker_meet_outage(&host->programs[PROGRAM_WEB]);
}

static void end_outage(void *context)
{
    (void)context;
    trouble_set_outage(OUTAGE_NONE);
}

static void begin_outage(void *context)
{
    if (fleet.outage != OUTAGE_NONE)
        return;
    trouble_set_outage(world_draw(1, OUTAGE_COUNT - 1));
    alarm_set(&outage_end, draw_duration_ms(), end_outage, context);
    if (world_chance(50))
        trouble_node();
    if (fleet.count < FLEET_HOSTS_MAX && world_chance(20)) { /* an autoscaler answers the errors */
        fleet.starts_empty = true;
        fleet_add_host();
    }
}

static void spoil_old_version(void)
{
    const uint32_t age = world_draw(1, 2);
    if (age > fleet.shipped)
        return;
    struct sim_version *version = &day.versions[fleet.shipped - age];
    *(world_chance(70) ? &version->is_outdated : &version->is_lost) = true;
    world_note("version-spoilt", WORLD_OUTSIDE, fleet.shipped - age, version->is_outdated);
}

/* --- hosts --- */

enum host_trouble {
    FULL_DISK,
    READ_ERRORS,
    STUCK_WORKER,
    JOBS,
    CLOSED_WINDOW,
    AGENT_CRASHES,
    AGENT_STOPS,
    REBOOT,
    MACHINE_DIES, /* with its poll open, and for long enough to fall silent */
    FAILING_REQUESTS,
    OFFLINE,
    HOST_TROUBLES
};

static void set_host_trouble(struct sim_host *host, enum host_trouble trouble)
{
    struct sim_program *program = &host->programs[PROGRAM_WEB];
    if (host->gone)
        return;
    way_up_note_service(); /* a change may have ended since the last look */
    world_note("host-trouble", WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts), trouble);
    host->is_disk_full = trouble == FULL_DISK;
    host->has_read_errors = trouble == READ_ERRORS;
    host->has_stuck_worker = trouble == STUCK_WORKER;
    host->has_jobs = trouble == JOBS;
    host->is_outside_window = trouble == CLOSED_WINDOW;
    host->crash_percent = trouble == AGENT_CRASHES ? world_draw(5, 30) : 0;
    program->wishes.is_stopping |= trouble == AGENT_STOPS && program->is_open;
    worker_fail_requests(program, trouble == FAILING_REQUESTS);
    if (trouble == REBOOT || trouble == MACHINE_DIES) {
        agent_crash(host, trouble == REBOOT ? world_draw(5000, 40000) : world_draw(45000, 100000));
        worker_kill(program);
    }
    if (trouble == OFFLINE)
        agent_disconnect(host, draw_duration_ms());
    program_wake(program);
}

static void heal_host(void *context)
{
    set_host_trouble(context, HOST_TROUBLES);
}

/* It prefers a host in the middle of a switch. A window or a job often holds several. */
static void trouble_hosts(void)
{
    const enum host_trouble trouble = world_draw(0, HOST_TROUBLES - 1);
    const uint32_t lasts_ms = draw_duration_ms() + (trouble == FAILING_REQUESTS ? 60000 : 0);
    const struct sim_host *chosen = &fleet.hosts[world_draw(0, fleet.count - 1)];
    EACH_HOST (host)
        chosen = program_is_switching(&host->programs[PROGRAM_WEB]) && world_chance(70) ? host : chosen;
    EACH_HOST (host)
        if (host == chosen || ((trouble == JOBS || trouble == CLOSED_WINDOW) && world_chance(50))) {
            set_host_trouble(host, trouble);
            alarm_set(&host_ends[host - fleet.hosts], lasts_ms, heal_host, host);
        }
}

void trouble_sicken_hosts(void)
{
    const uint32_t percent = world_chance(50) ? 100 : 30;
    const struct sim_host *spared = &fleet.hosts[world_draw(0, fleet.count - 1)];
    way_up_note_service(); /* a change may have ended since the last look */
    EACH_HOST (host) {
        if (host == spared || !worker_serves(&host->programs[PROGRAM_WEB]) || !world_chance(percent))
            continue;
        const uint32_t kind = world_draw(0, 9);
        world_note("host-sickens", WORLD_OUTSIDE, (uint64_t)(host - fleet.hosts), kind);
        host->broken_below = kind < 2 ? DAY_VERSIONS_MAX : kind < 7 ? (uint32_t)fleet.shipped + 1 : 0;
        host->must_replay = kind == 2;
        if (kind < 8)
            worker_crash(&host->programs[PROGRAM_WEB]);
        else
            program_set_unhealthy(&host->programs[PROGRAM_WEB], true);
    }
}

void trouble_reboot_machine(struct sim_host *host)
{
    set_host_trouble(host, REBOOT);
}

void trouble_destroy_machine(struct sim_host *host)
{
    host->gone = true;
    host->broken_below = DAY_VERSIONS_MAX;
    agent_crash(host, FOR_LONG_MS);
    worker_kill(&host->programs[PROGRAM_WEB]);
}

/* It takes a host with the newest version, such as the canary, and only one in a day. */
static void destroy_machine(void)
{
    struct sim_host *chosen = fleet.hosts;
    EACH_HOST (host) {
        if (host->gone)
            return;
        chosen = host->newest_tried > chosen->newest_tried ? host : chosen;
    }
    trouble_destroy_machine(chosen);
}

/* --- nodes --- */

static void heal_node(void *context)
{
    struct process *node = context;
    world_note("node-healed", node->number, 0, 0);
    day.sick_until_ms = world.now_ms;
    node->is_frozen = node->disk_hangs = false;
    world_isolate(node->number, false);
    if (node->node == NULL)
        process_start(node);
}

/* It takes the place of a node's fault, because the stop is promised under only one. */
static void trouble_streams(void)
{
    const bool stalls = world_chance(50);
    const uint32_t lasts_ms = world_draw(3000, 50000);
    world_note("stream-trouble", WORLD_OUTSIDE, stalls, lasts_ms);
    *(stalls ? &fleet.streams_stall_until_ms : &fleet.streams_break_until_ms) = world.now_ms + lasts_ms;
}

static void trouble_node(void)
{
    if (world.count < 3 || world.now_ms < day.sick_until_ms + NODE_REST_MS ||
        world.now_ms < fleet.streams_stall_until_ms + NODE_REST_MS ||
        world.now_ms < fleet.streams_break_until_ms + NODE_REST_MS)
        return;
    if (world_chance(20)) {
        trouble_streams();
        return;
    }
    struct process *node = agent_home(&fleet.hosts[world_draw(0, fleet.count - 1)]);
    const uint32_t what = world_draw(0, 5), lasts_ms = world_draw(10000, 4 * MINUTE_MS);
    world_note("node-trouble", node->number, what, lasts_ms);
    day.sick_node = node;
    day.sick_ms = world.now_ms;
    day.sick_until_ms = world.now_ms + lasts_ms;
    node->is_frozen = what < 3;
    node->disk_hangs = what == 3;
    world_isolate(node->number, what == 4 || (node->is_frozen && lasts_ms > BUFFERED_MS));
    if (what == 5)
        process_crash(node);
    alarm_set(&node_end, lasts_ms, heal_node, node);
}

/* --- the schedule --- */

static void cause_trouble(void *context)
{
    const uint32_t what = world_draw(0, 99);
    world.report.faults++;
    if (what < 10)
        begin_outage(context);
    else if (what < 18)
        spoil_old_version();
    else if (what < 26 && day.is_sick)
        trouble_sicken_hosts();
    else if (what < 70)
        trouble_hosts();
    else
        trouble_node();
    trouble_begin();
}

void trouble_begin(void)
{
    alarm_set(&next_trouble, world_draw(0, 30000), cause_trouble, NULL);
}

static void strike_fleet(void *context)
{
    const uint32_t what = world_draw(0, 9);
    if (what < 5)
        begin_outage(context);
    else if (what < 9)
        trouble_sicken_hosts();
    else
        destroy_machine();
}

void trouble_invite(void)
{
    if (day.is_calm)
        return;
    if (day.is_sick && world_chance(60))
        alarm_set(&next_sickness, world_draw(1000, 20000), strike_fleet, NULL);
    if (world_chance(30))
        trouble_node();
    if (world_chance(25))
        alarm_set(&next_outage, world_draw(0, 15000), begin_outage, NULL);
    else if (world_chance(40))
        alarm_set(&next_trouble, world_draw(0, 3000), cause_trouble, NULL);
}

static void ring_now(struct alarm *alarm)
{
    if (alarm_is_set(alarm))
        alarm_set(alarm, 0, alarm->ring, alarm->context);
}

void trouble_end(void)
{
    alarm_clear(&next_trouble);
    alarm_clear(&next_outage);
    alarm_clear(&next_sickness);
    ring_now(&outage_end);
    ring_now(&node_end);
    fleet.streams_stall_until_ms = fleet.streams_break_until_ms = 0;
    EACH_HOST (host) {
        ring_now(&host_ends[host - fleet.hosts]);
        agent_reconnect(host);
    }
}
