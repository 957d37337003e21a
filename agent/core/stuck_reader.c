#include "agent/core/stuck_reader.h"

#include "agent/core/steps.h"

#define PROBE_LAG_MS 30000u /* a probe must fail three times, so harm may show only after the withdrawal */

/** A worker that has exited or started since then needs no help. */
static bool was_harmed_by_flag(const struct stuck_reader *self, const struct unit_event *event)
{
    const struct keeper_status *worker = &event->look.worker;
    return event->loaded.has_probe && !event->loaded.is_external && worker->worker != 0 &&
           worker->began_ms <= event->flag_withdrawn_ms && self->failed_ms != 0 &&
           self->failed_ms >= event->flag_staged_ms &&
           self->failed_ms <= event->flag_withdrawn_ms + PROBE_LAG_MS;
}

bool stuck_reader_needs_restart(struct stuck_reader *self, const struct unit_event *event, const char *host)
{
    if (event->look.is_healthy || self->was_healthy)
        self->failed_ms = event->look.is_healthy ? 0 : event->now_ms;
    self->was_healthy = event->look.is_healthy;
    if (event->flag_withdrawn_ms <= self->treated_ms || !was_harmed_by_flag(self, event))
        return false;
    /* A `hold` protects an unhealthy worker for start_ms, too. */
    const uint64_t start_ms = event->loaded.start_ms,
                   spread_ms = span_hash(span_text(host)) % (start_ms / 2 + 1);
    const uint64_t since_ms =
        self->failed_ms > event->flag_withdrawn_ms ? self->failed_ms : event->flag_withdrawn_ms;
    if (event->now_ms < since_ms + start_ms + spread_ms)
        return false;
    self->treated_ms = event->flag_withdrawn_ms;
    return true;
}
