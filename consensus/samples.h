/* The last few measurements of a duration. Their minimum is the typical value: one pause doesn't move it. */
#pragma once

#include <stdint.h>

#define SAMPLES_KEPT 3u

struct samples {
    uint64_t ms[SAMPLES_KEPT]; /* the newest first */
    uint32_t count;
};

static inline void samples_add(struct samples *self, uint64_t ms)
{
    for (uint32_t i = SAMPLES_KEPT - 1; i > 0; i--)
        self->ms[i] = self->ms[i - 1];
    self->ms[0] = ms;
    self->count += self->count < SAMPLES_KEPT;
}

/** 0 while there are none. */
static inline uint64_t samples_typical_ms(const struct samples *self)
{
    uint64_t least = self->ms[0];
    for (uint32_t i = 1; i < self->count; i++)
        least = self->ms[i] < least ? self->ms[i] : least;
    return least;
}
