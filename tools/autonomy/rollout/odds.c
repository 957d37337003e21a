#include "tools/autonomy/rollout/odds.h"

#include <math.h>

#define MANY 25.0 /* from so many on, a normal distribution is near enough */

/* splitmix64 */
double draw(uint64_t *seed)
{
    uint64_t mixed = *seed += 0x9e3779b97f4a7c15u;
    mixed = (mixed ^ mixed >> 30) * 0xbf58476d1ce4e5b9u;
    mixed = (mixed ^ mixed >> 27) * 0x94d049bb133111ebu;
    return (double)((mixed ^ mixed >> 31) >> 11) / 9007199254740992.0;
}

static uint64_t draw_normal(uint64_t *seed, double mean, double variance)
{
    const double turn = 2 * M_PI * draw(seed), length = sqrt(-2 * log(1 - draw(seed)));
    const double drawn = mean + sqrt(variance) * length * cos(turn);
    return drawn < 0.5 ? 0 : (uint64_t)(drawn + 0.5);
}

uint64_t draw_arrivals(uint64_t *seed, double mean)
{
    if (mean > MANY)
        return draw_normal(seed, mean, mean);
    double left = draw(seed), chance = exp(-mean);
    uint64_t count = 0;
    for (; left > chance && chance > 0; count++) {
        left -= chance;
        chance *= mean / (double)(count + 1);
    }
    return count;
}

uint64_t draw_errors(uint64_t *seed, uint64_t requests, double rate)
{
    const double all = (double)requests;
    if (rate >= 1 || requests == 0)
        return requests;
    if (rate > 0.5)
        return requests - draw_errors(seed, requests, 1 - rate);
    if (all * rate * (1 - rate) > MANY) {
        const uint64_t errors = draw_normal(seed, all * rate, all * rate * (1 - rate));
        return errors < requests ? errors : requests;
    }
    double left = draw(seed), chance = exp(all * log1p(-rate));
    uint64_t errors = 0;
    for (; left > chance && errors < requests; errors++) {
        left -= chance;
        chance *= (all - (double)errors) / (double)(errors + 1) * rate / (1 - rate);
    }
    return errors;
}

uint64_t overlap_ms(uint64_t from_ms, uint64_t to_ms, uint64_t begin_ms, uint64_t end_ms)
{
    const uint64_t from = from_ms > begin_ms ? from_ms : begin_ms, to = to_ms < end_ms ? to_ms : end_ms;
    return to > from ? to - from : 0;
}
