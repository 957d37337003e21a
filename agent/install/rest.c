/* While an artifact is well and nothing is wanted of it, its thread skips the looks that would find nothing new.
 *
 * It sleeps until a probe, a sample or a check of the files is due, until another thread wakes it, or until the worker
 * or its keeper ends. In any other state it looks every UNIT_LOOK_MS. */
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/pidfd.h>
#include <unistd.h>

#include "agent/install/unit_internal.h"
#include "base/amount.h"
#include "base/clock.h"

#define LATE_MS     10000u /* how long a keeper that an earlier agent started may still be on its way */
#define REST_MAX_MS 3600000u

enum { WAKE, WORKER, KEEPER, WATCHED };

static bool has_worker(const struct unit *self)
{
    return self->artifact.worker.command_count > 0;
}

/** Whether a look can find anything new only when something is due, or when a process has ended. */
static bool is_calm(const struct unit *self, uint64_t now_ms)
{
    const struct artifact_worker *worker = &self->artifact.worker;
    if (self->core.journal.step != STEP_RESTING || self->core.journal.is_canary ||
        unit_awaits_time(&self->core) || !activate_knows(self))
        return false;
    if (!has_worker(self))
        return now_ms >= self->opened_ms + LATE_MS && keeper_pid(self->keepers->worker) == 0;
    const bool keeper_probes = worker->probe.kind == PROBE_COMMAND || worker->probe.kind == PROBE_NOTIFY;
    return self->core.report.well && !self->core.journal.on_trial && !keeper_probes &&
           !worker->limits.memory && !worker->limits.cpu;
}

/** Moves the next sample forward to the next probe, so that one wake-up serves both. */
static uint64_t plan_next_look(struct unit *self, uint64_t now_ms)
{
    uint64_t due_ms = now_ms + REST_MAX_MS;
    if (self->core.journal.now.version[0])
        due_ms = amount_min(due_ms, self->drift_at_ms);
    if (!has_worker(self))
        return due_ms;
    if (self->artifact.worker.probe.kind != PROBE_NONE) {
        if (self->probe_at_ms <= now_ms + UNIT_LOOK_MS)
            return now_ms;
        self->sample_at_ms = amount_min(self->sample_at_ms, self->probe_at_ms);
    }
    return amount_min(due_ms, self->sample_at_ms);
}

/** @return false: one of them has gone, or the kernel can't tell when it ends */
static bool watch_processes(const struct unit *self, struct pollfd watched[WATCHED])
{
    watched[WORKER].fd = pidfd_open(self->core.report.worker.worker, 0);
    watched[KEEPER].fd = pidfd_open(keeper_pid(self->keepers->worker), 0);
    return watched[WORKER].fd >= 0 && watched[KEEPER].fd >= 0;
}

uint64_t rest_until_due(struct unit *self)
{
    struct pollfd watched[WATCHED] = {{self->wake_fd, POLLIN, 0}, {-1, POLLIN, 0}, {-1, POLLIN, 0}};
    const uint64_t now_ms = clock_monotonic_ms();
    const uint64_t due_ms = self->wake_fd >= 0 && is_calm(self, now_ms) ? plan_next_look(self, now_ms) : 0;
    eventfd_t wakes;
    int ready = -1;
    if (due_ms > now_ms + UNIT_LOOK_MS && (!has_worker(self) || watch_processes(self, watched)))
        ready = poll(watched, WATCHED, (int)(due_ms - now_ms));
    for (int i = WORKER; i < WATCHED; i++)
        if (watched[i].fd >= 0)
            close(watched[i].fd);
    if (ready == 0 || (watched[WAKE].revents && eventfd_read(self->wake_fd, &wakes) == 0))
        return 0;
    /* At the usual pace: the keeper needs a moment to say how its worker ended. */
    return UNIT_LOOK_MS - (clock_monotonic_ms() - now_ms) % UNIT_LOOK_MS;
}
