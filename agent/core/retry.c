/* A host on which nothing serves asks for another version: the one that it gave up, or one that has served on it. The cause may have
 * been an outage, and the installed version may no longer start. The node chooses (fsm/rollout/wanted/rescue.h). */
#include "agent/core/steps.h"
#include "base/backoff.h"

#define PAUSE_MIN_MS 5000u
#define PAUSE_MAX_MS 60000u
#define FALLBACK_PAUSE_MAX_MS                                                                                \
    600000u /* a broken host mustn't run a withdrawn version's hooks every minute for ever */
#define START_MAX_MS 1800000u

uint64_t retry_start_ms(const struct version_traits *traits, uint64_t failures)
{
    return traits->start_ms >= START_MAX_MS ? traits->start_ms
                                            : backoff_ms(traits->start_ms, START_MAX_MS, failures);
}

void retry_note_outcome(struct unit_core *self, bool may_retry)
{
    self->report.retries = self->offer.is_retry ? self->report.retries + !self->is_try_counted : 0;
    self->is_try_counted = true;
    self->has_fallen_back = self->offer.is_retry && (self->has_fallen_back || self->offer.lease.is_needed);
    self->retry_at_ms = self->down_ms = 0;
    self->journal.may_retry = may_retry;
    self->has_news |= self->report.wants_retry;
    self->report.wants_retry = false;
}

bool retry_finds_it_down(const struct unit_core *self, uint64_t now_ms)
{
    const struct keeper_status *worker = &self->report.worker;
    return self->down_ms != 0 && ((worker->restarts > 0 && worker->worker == 0) ||
                                  now_ms > self->down_ms + retry_start_ms(&self->loaded, self->slow_starts));
}

void retry_watch(struct unit_core *self, const struct unit_event *event)
{
    const struct journal *journal = &self->journal;
    struct unit_report *report = &self->report;
    const bool is_empty = !journal->now.version[0];
    const bool is_down = is_empty || (!event->look.is_healthy && !report->unreadable);
    self->slow_starts = is_down ? self->slow_starts : 0;
    if (!is_down || self->down_ms == 0)
        self->down_ms = is_down ? event->now_ms : 0;
    self->has_fallen_back &= is_down || journal->on_trial;
    if (self->retry_at_ms == 0)
        self->retry_at_ms =
            event->now_ms + backoff_ms(PAUSE_MIN_MS,
                                       self->has_fallen_back ? FALLBACK_PAUSE_MAX_MS : PAUSE_MAX_MS,
                                       self->report.retries);
    const bool has_had_its_chance = is_empty || retry_finds_it_down(self, event->now_ms);
    const bool wants = journal->may_retry && !journal->by_hand && is_down &&
                       (report->wants_retry || (has_had_its_chance && event->now_ms >= self->retry_at_ms));
    self->has_news |= wants != report->wants_retry;
    report->wants_retry = wants;
}
