#include "node/scrub/pace.h"

#define SLICE_BYTES_MAX (64u * 1024u) /* a change may have to wait for the processor that reads it */
#define SLICES_A_SECOND 10u           /* at least, so that a low rate is even, too */

bool pace_begin_slice(struct pace *self)
{
    const uint64_t now_ms = clock_now_ms(&self->service->clock);
    if (self->is_busy || !agenda_is_due(&self->service->agenda, self->next_ms, now_ms))
        return false;
    self->is_busy = true;
    self->began_ms = now_ms;
    return true;
}

void pace_end_slice(struct pace *self, uint64_t bytes)
{
    self->is_busy = false;
    self->next_ms = self->began_ms + bytes * 1000 / self->service->config->scrub_bytes_per_s;
    agenda_add(&self->service->agenda, self->next_ms);
}

uint64_t pace_slice_bytes(const struct pace *self)
{
    const uint64_t bytes = self->service->config->scrub_bytes_per_s / SLICES_A_SECOND;
    return bytes < SLICE_BYTES_MAX ? bytes : SLICE_BYTES_MAX;
}
