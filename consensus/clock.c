/* What time it is: for the machine, for the cluster, and for the state. */
#include "consensus/consensus_internal.h"

uint64_t consensus_now(const struct consensus *self)
{
    return self->options.clock.monotonic_ms(self->options.clock.context);
}

uint64_t consensus_own_wall_ms(struct consensus *self)
{
    const struct clock clock = self->options.clock;
    return wall_read(&self->wall, clock.monotonic_ms(clock.context), clock.wall_ms(clock.context));
}

/* The leader's idea of the time: its own clock without its jumps, or the median of the voters' when it is
 * more than 10 s off that. */
static uint64_t cluster_wall_ms(struct consensus *self)
{
    uint64_t wall_ms = consensus_own_wall_ms(self);

    if (!self->started || self->seen.configuration == NULL)
        return wall_ms;
    return (uint64_t)((int64_t)wall_ms + contact_wall_offset(&self->contact, self->seen.configuration));
}

/* --- the state's time --- */

static struct machine_clock machine_clock(const struct consensus *self)
{
    const struct machine *machine = &self->options.machine;
    struct machine_clock clock = {0};

    if (machine->clock != NULL)
        machine->clock(machine->context, &clock);
    return clock;
}

static uint64_t by_wall(struct consensus *self, const struct machine_clock *clock)
{
    const int64_t time_ms = (int64_t)cluster_wall_ms(self) + clock->ahead_ms;
    return time_ms < 0 ? 0 : (uint64_t)time_ms;
}

uint64_t consensus_time_ms(struct consensus *self)
{
    const struct machine_clock clock = machine_clock(self);
    const uint64_t now_ms = consensus_now(self), by_wall_ms = by_wall(self, &clock);

    if (clock.steady)
        return steady_read(&self->steady, now_ms, by_wall_ms, clock.time_ms);
    steady_set(&self->steady, now_ms, by_wall_ms);
    return by_wall_ms;
}

uint64_t consensus_heard_time_ms(const struct consensus *self)
{
    return self->steady.known ? (uint64_t)((int64_t)consensus_now(self) + self->steady.offset_ms) : 0;
}

bool consensus_clock_parted(struct consensus *self, int64_t *ahead_ms)
{
    const struct machine_clock clock = machine_clock(self);
    const uint64_t time_ms = consensus_time_ms(self), by_wall_ms = by_wall(self, &clock);

    *ahead_ms = clock.ahead_ms + (int64_t)(time_ms - by_wall_ms);
    return clock.steady && steady_apart(time_ms, by_wall_ms);
}

bool clock_ready(struct consensus *self)
{
    if (self->clock_begun || self->applied_index < self->replay_index)
        return self->clock_begun;
    const struct machine_clock clock = machine_clock(self);
    self->clock_begun = true;
    if (clock.time_ms != 0)
        wall_begin(&self->wall, consensus_now(self), (uint64_t)((int64_t)clock.time_ms - clock.ahead_ms),
                   self->options.clock.wall_ms(self->options.clock.context));
    return true;
}

void clock_tell(struct consensus *self)
{
    const struct configuration *configuration = self->seen.configuration;
    const uint64_t now_ms = consensus_now(self);

    if (self->seen.role != CONSENSUS_LEADER || self->elected_term != self->seen.term ||
        now_ms < self->clock_told_ms + CONTACT_CONDITION_MS)
        return;
    self->clock_told_ms = now_ms;
    const uint64_t time_ms = consensus_time_ms(self);
    for (uint32_t i = 0; i < configuration->count; i++) {
        struct message message = {
            .kind = MESSAGE_CLOCK, .term = self->seen.term, .clock = {.time_ms = time_ms}};
        if (configuration->members[i].node_id != self->identity.node_id)
            consensus_send(self, configuration->members[i].node_id, &message);
    }
}

void clock_heard(struct consensus *self, const struct message *message)
{
    if (message->from == self->seen.leader_id && message->term == self->seen.term)
        steady_set(&self->steady, consensus_now(self), message->clock.time_ms);
}
