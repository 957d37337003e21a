#include "chaos/sim/whole/world.h"

#include <time.h>

#include "base/logger.h"
#include "chaos/sim/fake_worker.h"
#include "chaos/sim/whole/fakes.h"
#include "chaos/sim/whole/wrap.h"

#define UPTIME_MS 1000000u /* of the machines when a run begins */

struct world world;
static struct random entropy;

/* --- clocks and chance --- */

WRAP(clock_gettime, int, clockid_t id, struct timespec *out)
{
    if (world.now_ms == 0) /* the parent of all seeds */
        return REAL(clock_gettime)(id, out);
    const uint64_t ms = world.now_ms + (id == CLOCK_REALTIME ? WORLD_WALL_MS : 0);
    *out = (struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
    return 0;
}

WRAP(random_bytes, void, void *out, size_t length)
{
    for (size_t i = 0; i < length; i++)
        ((uint8_t *)out)[i] = (uint8_t)random_next(&entropy);
}

WRAP(random_id, void, char out[33])
{
    const uint64_t bits[] = {random_next(&entropy), world.now_ms};
    hex_encode((const uint8_t *)bits, sizeof bits, out);
}

/* --- alarms --- */

bool alarm_is_set(const struct alarm *self)
{
    return self->link.next != NULL && !link_is_empty(&self->link);
}

void alarm_clear(struct alarm *self)
{
    if (alarm_is_set(self))
        link_remove(&self->link);
}

void alarm_set(struct alarm *self, uint64_t after_ms, void (*ring)(void *context), void *context)
{
    alarm_clear(self);
    *self = (struct alarm){.at_ms = world.now_ms + after_ms, .ring = ring, .context = context};
    struct link *later = world.alarms.next;
    while (later != &world.alarms && ((struct alarm *)later)->at_ms <= self->at_ms)
        later = later->next;
    link_init(&self->link);
    link_append(later, &self->link);
}

/* --- events --- */

void world_note(const char *kind, uint32_t node, uint64_t a, uint64_t b)
{
    trace_add(&world.trace, world.now_ms - UPTIME_MS, kind, node, a, b);
}

static void deliver_frame(void)
{
    const uint64_t node_id = fake_network_deliver(world.network);
    for (uint32_t i = 0; i < world.count; i++)
        if (world.processes[i].node_id == node_id && process_is_awake(&world.processes[i]))
            process_turn(&world.processes[i]);
}

static struct process *find_next_loop(uint64_t *at_ms)
{
    struct process *next = NULL;
    *at_ms = UINT64_MAX;
    for (struct process *process = world.processes; process < world.processes + world.count; process++)
        if (process_is_awake(process) && fake_loop_next_ms(process->loop) < *at_ms) {
            *at_ms = fake_loop_next_ms(process->loop);
            next = process;
        }
    return next;
}

static uint64_t earlier_ms(uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

bool world_step(uint64_t until_ms)
{
    uint64_t loop_ms;
    struct process *process = find_next_loop(&loop_ms);
    struct alarm *alarm = link_is_empty(&world.alarms) ? NULL : (struct alarm *)world.alarms.next;
    const uint64_t frame_ms = fake_network_next_ms(world.network), job_ms = fake_worker_next_ms();
    const uint64_t at_ms = earlier_ms(earlier_ms(loop_ms, alarm != NULL ? alarm->at_ms : UINT64_MAX),
                                      earlier_ms(frame_ms, job_ms));
    if (at_ms > until_ms)
        return false;
    world.now_ms = at_ms > world.now_ms ? at_ms : world.now_ms;
    world.report.virtual_ms = world.now_ms - UPTIME_MS;
    world.report.events++;
    if (process != NULL && at_ms == loop_ms) {
        process_turn(process);
    } else if (at_ms == frame_ms) {
        deliver_frame();
    } else if (at_ms == job_ms) {
        (void)fake_worker_run_due();
    } else if (alarm != NULL) {
        alarm_clear(alarm);
        alarm->ring(alarm->context);
        if (world.after_alarm != NULL)
            world.after_alarm();
    }
    return true;
}

void world_run(uint64_t ms)
{
    const uint64_t until_ms = world.now_ms + ms;
    while (world_step(until_ms))
        continue;
    world.now_ms = until_ms;
}

void world_open(const struct sim_options *options)
{
    world = (struct world){.options = *options,
                           .report.seed = options->seed,
                           .random = random_of(options->seed, 1),
                           .now_ms = UPTIME_MS};
    entropy = random_of(options->seed, 2);
    link_init(&world.alarms);
    trace_init(&world.trace, options->trace);
    logger_level_set(options->trace ? LOGGER_INFO : LOGGER_ERROR);
    world.network = fake_network_new(&(struct fake_network_options){.clock = clock_system(),
                                                                    .seed = options->seed,
                                                                    .delay_min_ms = 1,
                                                                    .delay_max_ms = world_draw(1, 5),
                                                                    .keep_order = true});
    fake_worker_time(clock_system(), options->seed, world_draw(0, 5));
    fake_worker_on_done(fake_loop_touch);
    reference_open();
}
