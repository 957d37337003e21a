/* Random faults of nodes and of the links between them. Most pass within seconds, and some last for a minute. */
#include "chaos/sim/whole/world.h"

#define OVERLAP_MAX  2u
#define LASTS_MAX_MS 60000u

enum fault_kind {
    CRASH,
    CRASH_ALL,
    FREEZE,
    ISOLATE,
    HALF_CUT,
    HUNG_DISK,
    SLOW_DISK,
    FAR,
    HANDOVER,
    BLOCK_API,
    BLOCK_CALLS,
    FAULT_KINDS
};
static const char *const fault_names[FAULT_KINDS] = {"crash",    "crash-all", "freeze",     "isolate",
                                                     "half-cut", "hung-disk", "slow-disk",  "far",
                                                     "handover", "block-api", "block-calls"};

struct fault {
    struct alarm end; /* set while it lasts */
    enum fault_kind kind;
    uint32_t node, other, ms;
};

static struct fault faults[OVERLAP_MAX];
static struct alarm next_fault;
static struct random schedule; /* its own stream, so that leaving a fault out changes no other */
static uint32_t every_ms;

const char *sim_fault_name(uint32_t kind)
{
    return kind < FAULT_KINDS ? fault_names[kind] : NULL;
}

void world_cut(uint32_t one, uint32_t other, bool cut)
{
    world.cut[one][other] = world.cut[other][one] = cut && one != other;
    world_apply_faults();
}

void world_isolate(uint32_t node, bool cut)
{
    for (uint32_t other = 0; other < world.count; other++)
        world_cut(node, other, cut);
}

void world_block(uint32_t node, bool is_blocked)
{
    for (uint32_t other = 0; other < world.count; other++)
        world.blocked[other][node] = is_blocked && other != node;
}

static void set_power(struct process *process, bool on)
{
    if (!on)
        process_crash(process);
    else if (process->node == NULL)
        process_start(process);
}

static void switch_fault(const struct fault *fault, bool on)
{
    struct process *process = &world.processes[fault->node];
    world_note(fault_names[fault->kind], fault->node, on, fault->other);
    switch (fault->kind) {
    case CRASH:
        set_power(process, !on);
        break;
    case CRASH_ALL:
        for (uint32_t i = 0; i < world.count; i++)
            set_power(&world.processes[i], !on);
        break;
    case FREEZE:
        process->is_frozen = on && process->node != NULL;
        process->thawed_ms = world.now_ms;
        break;
    case ISOLATE:
        world_isolate(fault->node, on);
        break;
    case HALF_CUT:
        world_cut(fault->node, fault->other, on);
        break;
    case BLOCK_API:
        world_block(fault->node, on);
        break;
    case BLOCK_CALLS:
        world.blocked[fault->other][fault->node] = on && fault->other != fault->node;
        break;
    case HUNG_DISK:
        process->disk_hangs = on;
        break;
    case SLOW_DISK:
        process->sync_ms = on ? 2 * fault->ms : 0;
        break;
    case FAR:
        world.delay_ms[fault->node] = on ? fault->ms : 0;
        break;
    default:
        if (on)
            world_tell(process, (struct question){.path = "/v1/ha/failover", .json = "{'reason': 'drill'}"});
    }
    world_apply_faults();
}

static void end_fault(void *context)
{
    switch_fault(context, false);
}

static bool is_chosen(uint32_t number, enum fault_kind kind)
{
    bool chosen = world.options.only == NULL;
    for (uint32_t i = 0; world.options.only != NULL && i < world.options.only_count; i++)
        chosen |= world.options.only[i] == number;
    return chosen && (world.options.faults >> kind & 1) != 0;
}

static void begin_fault(void *context)
{
    const uint32_t number = world.report.fault_count++;
    const struct process *leader = random_chance(&schedule, 40) ? world_leader() : NULL;
    struct fault drawn = {.kind = random_below(&schedule, FAULT_KINDS)},
                 *place = &faults[number % OVERLAP_MAX];
    drawn.node = random_below(&schedule, world.count);
    drawn.other = random_below(&schedule, world.count);
    drawn.ms = random_between(&schedule, 10, 200);
    const uint32_t lasts_ms = random_scale(&schedule, 500, LASTS_MAX_MS);
    alarm_set(&next_fault, random_below(&schedule, 2 * every_ms), begin_fault, context);
    if (alarm_is_set(&place->end) || !is_chosen(number, drawn.kind))
        return;
    *place = drawn;
    place->node = leader != NULL ? leader->number : drawn.node;
    world.report.faults++;
    world.report.met[drawn.kind]++;
    switch_fault(place, true);
    alarm_set(&place->end, lasts_ms, end_fault, place);
}

void faults_begin(void)
{
    schedule = random_of(world.options.seed, 3 + world.report.fault_count);
    every_ms = random_between(&schedule, 3000, 20000);
    alarm_set(&next_fault, random_below(&schedule, every_ms), begin_fault, NULL);
}

void faults_end(void)
{
    alarm_clear(&next_fault);
    for (struct fault *fault = faults; fault < faults + OVERLAP_MAX; fault++)
        if (alarm_is_set(&fault->end)) {
            alarm_clear(&fault->end);
            end_fault(fault);
        }
}
