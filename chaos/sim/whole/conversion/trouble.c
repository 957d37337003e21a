/* Faults while nodes agree on a converter. Unlike those of ../faults.c, they start no node that the operator has stopped. */
#include "chaos/sim/whole/conversion/conversion.h"

#define AIMED_MAX 3u

enum harm { HARM_CRASH, HARM_ISOLATE, HARM_CUT, HARM_FREEZE, HARM_DISK, HARM_DELAY, HARMS };

static struct strike {
    struct alarm end; /* set while the fault lasts */
    enum harm harm;
    uint32_t other;
} strikes[WORLD_NODES_MAX];

static struct alarm next_random, next_aimed;
static uint32_t aimed;

static void switch_harm(struct process *node, bool is_on)
{
    const struct strike *strike = &strikes[node->number];
    world_note("harm", node->number, strike->harm, is_on);
    if (strike->harm == HARM_CRASH)
        (is_on ? machines_stop : process_start)(node);
    else if (strike->harm == HARM_ISOLATE)
        world_isolate(node->number, is_on);
    else if (strike->harm == HARM_CUT)
        world_cut(node->number, strike->other, is_on);
    node->is_frozen = is_on && strike->harm == HARM_FREEZE;
    node->disk_hangs = is_on && strike->harm == HARM_DISK;
    world.delay_ms[node->number] = is_on && strike->harm == HARM_DELAY ? world_draw(50, 900) : 0;
    world_apply_faults();
}

static void end_strike(void *context)
{
    switch_harm(context, false);
}

static void begin_strike(void *context)
{
    struct process *node = context;
    struct strike *strike = &strikes[node->number];
    if (node->node == NULL || node->runs_old_release || alarm_is_set(&strike->end))
        return;
    strike->harm = world_chance(30) ? HARM_CRASH : world_draw(0, HARMS - 1);
    strike->other = world_draw(0, world.count - 1);
    world.report.faults++;
    switch_harm(node, true);
    alarm_set(&strike->end, random_scale(&world.random, 500, 20000), end_strike, node);
}

static struct process *draw_node(void)
{
    return &world.processes[world_draw(0, world.count - 1)];
}

static void strike_at_random(void *context)
{
    begin_strike(draw_node());
    alarm_set(&next_random, random_scale(&world.random, 1000, 10000), strike_at_random, context);
}

void conversion_trouble_aim(uint64_t converter_id)
{
    if (!alarm_is_set(&next_random) || alarm_is_set(&next_aimed) || aimed == AIMED_MAX || world_chance(35))
        return;
    aimed++;
    struct process *victim = draw_node();
    EACH_PROCESS (node)
        victim = node->node_id == converter_id && world_chance(75) ? node : victim;
    alarm_set(&next_aimed, random_scale(&world.random, 2, 300) - 2, begin_strike, victim);
}

void conversion_trouble_begin(void)
{
    alarm_set(&next_random, world_draw(0, 3000), strike_at_random, NULL);
}

void conversion_trouble_end(void)
{
    alarm_clear(&next_random);
    alarm_clear(&next_aimed);
    EACH_PROCESS (node)
        if (alarm_is_set(&strikes[node->number].end)) {
            alarm_clear(&strikes[node->number].end);
            end_strike(node);
        }
}
