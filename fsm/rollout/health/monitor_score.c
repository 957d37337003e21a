#include "fsm/rollout/health/monitor_score.h"

#include "fsm/rollout/health/monitor_rule.h"

#define PPM      1000000u /* rates are in millionths */
#define PARTS    64u      /* of a request: scaling a check down loses nothing that matters */
#define LOG_BITS 30u      /* a logarithm is a multiple of 2^-30 */
#define SURE     ((INT64_C(5) * PARTS) << LOG_BITS) /* log2(32) */
#define ERRORS   20u                                /* that a check weighs at most, at the allowed rate */

void monitor_counts_add(struct monitor_counts *self, struct monitor_counts more)
{
    const uint64_t requests = more.requests > more.errors ? more.requests : more.errors;
    if (self->requests + requests <= MONITOR_COUNT_MAX)
        *self = (struct monitor_counts){self->errors + more.errors, self->requests + requests};
}

static int64_t clamp(int64_t value, int64_t least, int64_t most)
{
    return value < least ? least : value > most ? most : value;
}

/* log2 of 1 <= x < 2^31, by squaring; that of 0 is taken as that of 1. */
static int64_t log2_of(uint64_t x)
{
    x += x == 0;
    uint64_t result = 63u - (uint64_t)__builtin_clzll(x), m = x << (31 - result);
    for (uint32_t i = 0; i < LOG_BITS; i++) {
        m = m * m >> 31;
        const uint64_t bit = m >> 32;
        m >>= bit;
        result = result << 1 | bit;
    }
    return (int64_t)result;
}

/* What the requests say for an error rate against the allowed one. */
static int64_t weigh(const struct monitor_counts *now, uint64_t allowed, uint64_t other)
{
    const uint64_t most = ERRORS * PPM / allowed, full = most == 0 ? 1 : most;
    const uint64_t all = PARTS * (now->requests < full ? now->requests : full),
                   bad = now->errors * all / now->requests;
    return clamp((int64_t)bad * (log2_of(other) - log2_of(allowed)) +
                     (int64_t)(all - bad) * (log2_of(PPM - other) - log2_of(PPM - allowed)),
                 -SURE, SURE);
}

static uint64_t rate_of(const struct monitor_counts *counts)
{
    return counts->requests == 0 ? 0 : counts->errors * PPM / counts->requests;
}

/* How often the old version fails: now, or in the recent past, whichever is more. */
static uint64_t old_rate(struct monitor_score *self, uint64_t full, const struct monitor_counts *old)
{
    if (old->requests > 0) {
        const uint64_t parts = PARTS * (old->requests < full ? old->requests : full);
        self->old.errors += old->errors * parts / old->requests;
        self->old.requests += parts;
    }
    if (self->old.requests > PARTS * full) {
        self->old.errors = self->old.errors * PARTS * full / self->old.requests;
        self->old.requests = PARTS * full;
    }
    const uint64_t now = rate_of(old), before = rate_of(&self->old);
    return now > before ? now : before;
}

static uint64_t find_allowed(uint64_t least, uint64_t old)
{
    const uint64_t as_old = old + old / 4, above = as_old > least ? as_old : least;
    return above < PPM ? above : PPM;
}

static uint64_t round_up_to_bps(uint64_t rate)
{
    return (rate * MONITOR_BPS + PPM - 1) / PPM;
}

uint64_t monitor_score_allowed_bps(const struct monitor_score *self, uint64_t rate_bps)
{
    return round_up_to_bps(find_allowed(rate_bps * (PPM / MONITOR_BPS), rate_of(&self->old)));
}

uint64_t monitor_score_add(struct monitor_score *self, uint64_t rate_bps, uint64_t window_checks,
                           const struct monitor_counts *now, const struct monitor_counts *old)
{
    const uint64_t least = rate_bps * (PPM / MONITOR_BPS),
                   allowed = find_allowed(least, old_rate(self, monitor_score_full(rate_bps), old)),
                   room = PPM - allowed, worse = allowed + (allowed < room ? allowed : room) / 4;
    if (now->requests > 0) {
        self->bad = clamp(self->bad + weigh(now, allowed, worse), -(int64_t)(window_checks + 2) * SURE, SURE);
        self->fine = clamp(self->fine + weigh(now, least, least / 4), -SURE, SURE);
        self->requests = self->requests < MONITOR_COUNT_MAX - now->requests ? self->requests + now->requests
                                                                            : MONITOR_COUNT_MAX;
    }
    return round_up_to_bps(allowed);
}

bool monitor_score_bad(const struct monitor_score *self)
{
    return self->bad >= SURE;
}

bool monitor_score_fine(const struct monitor_score *self)
{
    return self->fine >= SURE || self->bad <= -SURE;
}

uint64_t monitor_score_full(uint64_t rate_bps)
{
    return (uint64_t)ERRORS * MONITOR_BPS / rate_bps;
}
