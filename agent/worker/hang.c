#include "agent/worker/hang.h"

#include "base/backoff.h"

static uint64_t draw_deadline(const struct hang *self, const struct hang_look *look)
{
    const uint64_t started_ms = self->was_up ? 0 : look->began_ms + look->start_within_ms;
    const uint64_t delay_ms = backoff_ms(look->restart_after_ms, HANG_DELAY_MAX_MS, self->restarts);
    return (started_ms > look->now_ms ? started_ms : look->now_ms) +
           backoff_spread(2 * delay_ms, look->random);
}

bool hang_is_due(struct hang *self, const struct hang_look *look)
{
    const struct probe_result *probe = look->probe;
    const bool has_failed = probe->failures >= PROBE_FAILURES_UNWELL,
               is_healthy = probe->passed && !has_failed;
    if (self->began_ms != look->began_ms)
        *self = (struct hang){.began_ms = look->began_ms, .restarts = self->restarts + self->was_ordered};
    self->was_up |= probe->passed && probe->failures == 0;
    if (!is_healthy || self->healthy_ms == 0)
        self->healthy_ms = is_healthy ? look->now_ms : 0;
    if (is_healthy && look->now_ms >= self->healthy_ms + HANG_CALM_MS)
        self->restarts = 0;
    if (!has_failed || !probe->is_unanswered) {
        self->due_ms = 0;
        return false;
    }
    if (self->due_ms == 0)
        self->due_ms = draw_deadline(self, look);
    self->was_ordered |= look->now_ms >= self->due_ms;
    return look->now_ms >= self->due_ms;
}
