#include "base/rate.h"

#include "base/amount.h"

#define MARK_MS     (RATE_WINDOW_MS / 2)
#define MARK_MAX_MS 120000u
#define YOUNG_MS    RATE_WINDOW_MS /* the totals of a younger process fit into a window */
#define START_MS    15000u /* long enough that ten seconds of errors are less than three quarters of it */
#define ERRORS_MIN  10u    /* fewer may be chance */

struct rate_counts rate_measure(struct rate_meter *self, uint64_t process, struct rate_counts totals,
                                uint64_t now_ms)
{
    const struct rate_mark now = {now_ms, totals.errors, totals.requests};
    if (!self->has_begun || process != self->process) {
        const struct rate_mark start = {.at_ms = amount_above(now_ms, totals.ms)};
        const bool is_new = (self->has_begun && start.at_ms >= self->newer.at_ms) ||
                            (totals.ms != 0 && totals.ms <= YOUNG_MS);
        const struct rate_mark first = is_new ? start : now;
        *self = (struct rate_meter){true, process, first, first};
    }
    if (totals.requests < self->newer.requests || totals.errors < self->newer.errors)
        self->older = self->newer = now;
    const bool is_full = totals.requests >= self->newer.requests + RATE_REQUESTS_MIN;
    if (now_ms >= self->newer.at_ms + (is_full ? MARK_MS : MARK_MAX_MS)) {
        self->older = self->newer;
        self->newer = now;
    }
    return (struct rate_counts){amount_above(now_ms, self->older.at_ms), totals.errors - self->older.errors,
                                totals.requests - self->older.requests};
}

static bool fails_nearly_all(struct rate_counts counts)
{
    return counts.errors > counts.requests - counts.requests / 4;
}

enum failing rate_grade(struct rate_counts window)
{
    if (window.errors < ERRORS_MIN || window.errors <= window.requests / (10000 / RATE_FAILING_BPS))
        return FAILS_FEW;
    return fails_nearly_all(window) ? FAILS_NEARLY_ALL : FAILS_MANY;
}

bool rate_fails_most(struct rate_counts window)
{
    return 2 * window.errors > window.requests;
}

bool rate_is_overwhelming(struct rate_counts totals, uint64_t up_ms)
{
    return totals.ms >= up_ms + START_MS && totals.errors >= RATE_REQUESTS_MIN && fails_nearly_all(totals);
}
