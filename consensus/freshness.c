#include "consensus/freshness.h"

void freshness_note_commit(struct freshness *self, uint64_t commit_index)
{
    if (commit_index > self->commit_index)
        self->commit_index = commit_index;
}

void freshness_update(struct freshness *self, bool has_leader, uint64_t applied_index, uint64_t now_ms)
{
    /* A node that wakes up without a leader has missed the whole time that it stood still. */
    if (!self->lags && (has_leader || self->lags_since_ms == 0))
        self->lags_since_ms = now_ms;
    self->lags = !has_leader || applied_index < self->commit_index;
    if (!has_leader || applied_index < self->target_index)
        return;
    if (now_ms - self->target_ms < self->limit_ms)
        self->lags_since_ms = now_ms;
    self->target_index = self->commit_index;
    self->target_ms = now_ms;
}

uint64_t freshness_lag_ms(const struct freshness *self, uint64_t now_ms)
{
    return self->lags ? now_ms - self->lags_since_ms : 0;
}

bool freshness_is_stale(const struct freshness *self, uint64_t now_ms)
{
    return self->lags && freshness_lag_ms(self, now_ms) >= self->limit_ms;
}
