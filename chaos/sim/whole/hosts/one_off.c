/* The process of a one-off command, under the agent's real rules. Its one argument is the number of seconds that it takes. */
#include <stdlib.h>

#include "chaos/sim/whole/fleet.h"

static void end_process(void *context)
{
    struct sim_program *self = context;
    if (self->one_off.result == ONE_OFF_NONE)
        self->one_off.result = ONE_OFF_SUCCEEDED;
    program_wake(self);
}

static void look_at_process(struct sim_program *self)
{
    const struct sim_one_off *own = &self->one_off;
    if (one_off_is_open(self->core.report.one_off.state) && !alarm_is_set(&own->end))
        one_off_end(&self->core, own->result != ONE_OFF_NONE ? own->result : ONE_OFF_UNKNOWN, "it has ended");
}

void one_off_recall(struct sim_program *self)
{
    self->core.report.one_off = self->one_off.record;
    look_at_process(self);
}

static void start_process(struct sim_program *self)
{
    struct sim_one_off *own = &self->one_off;
    if (self->host->is_disk_full || alarm_is_set(&own->end)) {
        one_off_end(&self->core, ONE_OFF_NOT_STARTED, "it can't be recorded");
        return;
    }
    own->record = self->core.report.one_off;
    own->result = ONE_OFF_NONE;
    if (fleet.watch_one_off != NULL)
        fleet.watch_one_off(self);
    alarm_set(&own->end, strtoull(self->wishes.one_off.arguments, NULL, 10) * SECOND_MS, end_process, self);
}

void one_off_tend(struct sim_program *self)
{
    struct sim_one_off *own = &self->one_off;
    look_at_process(self);
    const enum one_off_step step = one_off_decide(&self->core, &self->wishes);
    if (step == ONE_OFF_SPAWN)
        start_process(self);
    if (step == ONE_OFF_SIGNAL && own->result == ONE_OFF_NONE) {
        own->result = ONE_OFF_FAILED;
        alarm_set(&own->end, world_draw(1, 3000), end_process, self);
    }
}

void one_off_kill(struct sim_program *self)
{
    if (alarm_is_set(&self->one_off.end))
        self->one_off.result = ONE_OFF_NONE;
    alarm_clear(&self->one_off.end);
}
