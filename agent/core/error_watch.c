#include "agent/core/error_watch.h"

#define MARK_MS     10000u
#define MARK_MAX_MS 120000u
#define ERRORS_MIN  10u /* fewer may be chance */

enum failing error_watch_note(struct error_watch *self, uint64_t process, const struct worker_counts *counted,
                              uint64_t now_ms)
{
    if (process != self->process)
        *self = (struct error_watch){.process = process, .newer.at_ms = now_ms};
    if (counted->requests < self->newer.requests || counted->errors < self->newer.errors)
        self->older = self->newer = (struct error_mark){now_ms, counted->errors, counted->requests};
    const bool has_rate = counted->requests >= self->newer.requests + ERROR_WATCH_REQUESTS_MIN;
    if (now_ms >= self->newer.at_ms + (has_rate ? MARK_MS : MARK_MAX_MS)) {
        self->older = self->newer;
        self->newer = (struct error_mark){now_ms, counted->errors, counted->requests};
    }
    const uint64_t errors = counted->errors - self->older.errors,
                   requests = counted->requests - self->older.requests;
    if (errors < ERRORS_MIN || errors <= requests / 5)
        return FAILS_FEW;
    return errors > requests - requests / 4 ? FAILS_NEARLY_ALL : FAILS_MANY;
}
