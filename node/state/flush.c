#include "node/state/flush.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/logger.h"
#include "base/process/worker.h"
#include "node/state/state.h"

#define EVERY_MS 5000u
#define QUIET_MS 300000u /* less work waits so long at most, since a state may have to do without its log */
#define APPLY_US 50000u  /* what took less than this to apply is applied again as fast as a file is made */

struct flush {
    struct worker_job job; /* the first member */
    struct state *state;
    struct worker *worker;
    struct clock clock;
    bool busy;
    uint64_t ended_ms;
    uint64_t due_ms;   /* for what was applied since; 0: nothing was */
    uint64_t apply_us; /* what had been spent on applying when the last flush began */
};

static void flush_work(struct worker_job *job)
{
    struct flush *self = (struct flush *)job;
    struct error error = {0};
    struct state_hold *hold = state_hold(self->state);
    if (fsm_flush(state_held(hold), &error) != ERROR_OK)
        log_warn("state", "flush failed", "error=\"%s\"", error.message); /* the raft log has it all */
    state_release(self->state, hold);
}

static void flush_done(struct worker_job *job)
{
    struct flush *self = (struct flush *)job;
    self->busy = false;
    self->ended_ms = clock_now_ms(&self->clock);
}

struct flush *flush_open(struct state *state, struct worker *worker, struct clock clock)
{
    struct flush *self = memory_zero(1, sizeof *self);
    self->state = state;
    self->worker = worker;
    self->clock = clock;
    return self;
}

void flush_turn(struct flush *self)
{
    /* Time and not entries: one tick may do the work of a thousand. */
    const uint64_t apply_us = state_apply_times(self->state)->sum;
    const uint64_t now_ms = clock_now_ms(&self->clock);
    if (apply_us == self->apply_us)
        return;
    if (self->due_ms == 0)
        self->due_ms = now_ms + QUIET_MS;
    if (self->busy || now_ms < self->ended_ms + EVERY_MS ||
        (apply_us < self->apply_us + APPLY_US && now_ms < self->due_ms))
        return;
    self->busy = true;
    self->due_ms = 0;
    self->apply_us = apply_us;
    self->job = (struct worker_job){.work = flush_work, .done = flush_done};
    worker_submit(self->worker, &self->job);
}

void flush_close(struct flush *self)
{
    free(self);
}
