#include "fsm/rollout/health/past.h"

#include <string.h>

#include "fsm/rollout/health/release_score.h"

#define SLICE_MS 20000u

static uint64_t hash_text(const char *text)
{
    return span_hash(span_text(text != NULL ? text : ""));
}

static bool is_full(const struct past_slice *slice)
{
    return slice->to_ms >= slice->from_ms + SLICE_MS;
}

void past_add(struct past *self, const struct monitor_reading *reading, uint64_t now_ms)
{
    const struct usage total = monitor_reading_usage(reading);
    const uint64_t version = hash_text(reading->version), process = hash_text(reading->process);
    struct past_slice *newest = self->slices;
    if (version != self->version)
        self->count = 0;
    if (monitor_reading_is_blank(reading))
        return;
    if (self->count == 0)
        *self = (struct past){version, process, total, {{.from_ms = now_ms, .to_ms = now_ms}}, 1};
    if (is_full(newest)) {
        memmove(newest + 1, newest, (PAST_SLICES - 1) * sizeof *newest);
        self->count += self->count < PAST_SLICES;
        *newest = (struct past_slice){.from_ms = newest->to_ms};
    }
    if (process == self->process && !usage_was_reset(&total, &self->total)) {
        const struct usage news = usage_since(&total, &self->total);
        usage_extend(&newest->usage, &news);
    }
    newest->to_ms = now_ms;
    self->process = process;
    self->total = total;
}

static bool was_outage(const struct usage *slice, const struct usage *since)
{
    return since->requests >= USAGE_REQUESTS_MIN &&
           (release_has_got_worse((struct monitor_counts){slice->errors, slice->requests},
                                  (struct monitor_counts){since->errors, since->requests}) ||
            release_has_got_worse((struct monitor_counts){slice->slow, slice->requests},
                                  (struct monitor_counts){since->slow, since->requests}));
}

/* The newest slice may hold the end of an outage that the agent's shorter window has left behind. */
static struct usage trim_outage(struct usage slice, struct rate_counts window)
{
    const struct monitor_counts since = {window.errors, window.requests};
    if (window.requests >= USAGE_REQUESTS_MIN &&
        release_has_got_worse((struct monitor_counts){slice.errors, slice.requests}, since))
        slice.errors = slice.requests * release_rate_bps(since) / MONITOR_BPS;
    return slice;
}

struct baseline past_find_baseline(const struct past *self, const struct monitor_reading *reading)
{
    struct baseline found = {.fewest_good = MONITOR_COUNT_MAX,
                             .counters_id = reading->counters_id,
                             .definitions = reading->definitions,
                             .is_reversible = reading->is_reversible,
                             .has_recycled = reading->has_recycled};
    uint32_t count = self->count;
    while (count > 0 && self->slices[count - 1].usage.requests == 0) /* before its traffic began */
        count--;
    count = count == 0 ? self->count : count;
    for (uint32_t i = 0; i < count && !was_outage(&self->slices[i].usage, &found.usage); i++) {
        const uint64_t good = usage_good_a_minute(&self->slices[i].usage);
        const struct usage slice = trim_outage(self->slices[i].usage, reading->window);
        usage_extend(&found.usage, &slice);
        if (i + 1 < count && self->slices[i].usage.ms >= SLICE_MS / 2 && good < found.fewest_good)
            found.fewest_good = good;
    }
    if (self->count == 0 ||
        (self->count == 1 && !is_full(self->slices))) /* this node has only just met the worker */
        found.usage = monitor_reading_usage(reading);
    return found;
}

/* @return how many slices cover the time; 0: there are too few */
static uint32_t count_slices(const struct past *self, uint64_t ms)
{
    for (uint32_t i = 0; i < self->count; i++)
        if (self->slices[0].to_ms >= self->slices[i].from_ms + ms || i + 1 == PAST_SLICES)
            return i + 1;
    return 0;
}

struct usage past_sum(const struct past *self, uint64_t ms)
{
    struct usage sum = {0};
    for (uint32_t i = count_slices(self, ms); i > 0; i--)
        usage_extend(&sum, &self->slices[i - 1].usage);
    return sum;
}

bool past_is_failing(const struct past *self, uint64_t ms, uint64_t limit_bps)
{
    const struct usage sum = past_sum(self, ms);
    for (uint32_t i = count_slices(self, ms); i > 0; i--) {
        const struct usage *slice = &self->slices[i - 1].usage;
        if (slice->requests >= USAGE_REQUESTS_MIN &&
            !monitor_above(slice->errors, slice->requests, limit_bps))
            return false;
    }
    return release_is_excess((struct monitor_counts){sum.errors, sum.requests}, limit_bps);
}
