#include "agent/core/older/older.h"

#include "base/amount.h"

#define RATE_MAX_MS      60000u
#define LIMIT_MAX_BPS    5000u
#define LIMIT_MARGIN_BPS 100u
#define FAILING_BPS      2000u /* the error rate at which FAILS_MANY begins */
#define ERRORS_TO_SPARE  5u

/* The limit is twice the old error rate plus one percentage point, as for a release. A worker that is
 * down has no rate, so its replacement only has to avoid counting as failing. */
uint64_t older_find_error_limit_bps(const struct unit_report *report)
{
    const struct worker_counts *old = &report->sample.counted;
    if (!report->well || old->requests == 0)
        return FAILING_BPS;
    const uint64_t rate_bps = 10000 * amount_min(old->errors, old->requests) / old->requests;
    return report->failing != FAILS_FEW ? LIMIT_MAX_BPS
                                        : amount_min(2 * rate_bps + LIMIT_MARGIN_BPS, LIMIT_MAX_BPS);
}

static bool causes_errors(const struct unit_core *self)
{
    const struct worker_counts *counted = &self->report.sample.counted;
    const uint64_t limit_bps = self->revisions.error_limit_bps;
    /* Recent failures count, however long the worker was healthy before. */
    const enum failing too_many = limit_bps <= FAILING_BPS ? FAILS_MANY : FAILS_NEARLY_ALL;
    return revision_has_turn(self) &&
           (self->report.failing >= too_many ||
            counted->errors >= limit_bps * counted->requests / 10000 + ERRORS_TO_SPARE);
}

static enum unit_state fail_order(struct unit_core *self, const struct unit_event *event)
{
    const struct unit_report *report = &self->report;
    const bool has_exited = report->worker.exits > 0;
    char reason[ERROR_MESSAGE_BYTES], detail[DETAIL_BYTES];
    SET_TEXT(reason, "%.100s didn't run well for %" PRIu64 " s: %s%s", self->journal.now.version,
             self->restart.record.order.healthy_seconds, has_exited ? "it ended with " : "",
             has_exited ? report->worker.last : report->why);
    report_describe(detail, reason, event->output);
    return restart_fail(self, detail);
}

static enum unit_state fail_for_errors(struct unit_core *self)
{
    char detail[RESTART_DETAIL_BYTES];
    SET_TEXT(detail, "its new worker failed %" PRIu64 " of %" PRIu64 " requests",
             self->report.sample.counted.errors, self->report.sample.counted.requests);
    return restart_fail(self, detail);
}

enum unit_state older_watch_restart(struct unit_core *self, const struct unit_event *event)
{
    struct restart *restart = &self->restart;
    const struct restart_record *record = &restart->record;
    const struct unit_report *report = &self->report;
    if (strcmp(record->sha256, self->journal.now.sha256) != 0)
        return restart_fail(self, "it got another version before its worker had run well for long enough");
    if (revision_has_turn(self) && self->revisions.is_pending)
        return restart_begin(self, event);
    if (restart->watched_ms == 0 && record->worker_ms != 0 && record->worker_ms == report->worker.started_ms)
        return restart_begin(self, event); /* the previous agent didn't get as far as replacing the worker */
    if (restart->watched_ms == 0)
        restart->watched_ms = event->now_ms;
    if (restart->well_ms == 0 && report->well)
        restart->well_ms = event->now_ms;
    const bool must_be_well =
        restart->well_ms != 0 || event->now_ms > restart->watched_ms + self->loaded.start_ms;
    if (report->worker.exits > 0 || (must_be_well && !report->well))
        return fail_order(self, event);
    if (causes_errors(self))
        return fail_for_errors(self);
    const bool awaits_rate = record->order.awaits_rate && event->now_ms < restart->well_ms + RATE_MAX_MS &&
                             report->sample.counted.requests < RATE_REQUESTS_MIN;
    if (restart->well_ms != 0 && report->lease == 0 && !awaits_rate &&
        event->now_ms >= restart->well_ms + record->order.healthy_seconds * 1000)
        return restart_end(self, RESTART_DONE, "");
    return STATE_RESTING;
}

bool older_spares_worker(const struct unit_core *self)
{
    return restart_has_other_version(self) && self->report.well && self->report.failing == FAILS_FEW;
}
