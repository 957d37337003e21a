/* Arithmetic on counts and times, which are never negative. */
#pragma once

#include <stdint.h>

static inline uint64_t amount_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t amount_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/** By how much `a` exceeds `b`, or 0. */
static inline uint64_t amount_above(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}
