#include "agent/core/hold.h"

#include "agent/core/steps.h"
#include "base/backoff.h"

#define PAUSE_MIN_MS 1000u /* before the command is asked again; twice as long each time */
#define PAUSE_MAX_MS 10000u
#define FREE_MS      10000u /* how long its "go ahead" is good */

/* --- the rules --- */

bool hold_waits_for_window(const struct hours *windows, size_t count, struct hours_time *time)
{
    for (uint32_t minutes = 0; count > 0 && minutes < HOURS_SEARCH_MINUTES; minutes++, hours_advance(time))
        for (size_t i = 0; i < count; i++)
            if (hours_contain(&windows[i], time))
                return minutes > 0;
    return count > 0;
}

const char *hold_overruled(const struct hold *self, uint32_t restarts, uint64_t unwell_ms_max,
                           uint64_t now_ms)
{
    if (restarts > 0)
        return "the worker keeps exiting";
    if (self->unwell_since_ms != 0 && now_ms >= self->unwell_since_ms + unwell_ms_max)
        return "the worker is unhealthy";
    if (self->misses >= HOLD_MISSES_MAX)
        return "the command gives no answer";
    if (self->busy_ms >= HOLD_BUSY_MS_MAX)
        return "it has been busy for a day";
    return NULL;
}

bool hold_is_news(const struct hold *self, enum hold_cause cause, uint64_t now_ms)
{
    return cause != self->cause || now_ms >= self->told_ms + HOLD_TELL_MS;
}

/* --- what others hear --- */

void hold_end(struct unit_core *self)
{
    self->has_news |= self->report.hold.told[0] != '\0';
    self->hold = (struct hold){0};
    self->report.hold = (struct hold_report){0};
}

static const char *find_waiting_id(const struct unit_core *self)
{
    return self->offer.name[0] ? self->offer.offer_id : self->restart.asked.id;
}

static void end_other_hold(struct unit_core *self)
{
    if (strcmp(self->report.hold.id, find_waiting_id(self)) != 0)
        hold_end(self);
}

enum hold_verdict hold_wait(struct unit_core *self, enum hold_cause cause, const char *reason,
                            uint64_t now_ms)
{
    struct hold_report *report = &self->report.hold;
    const char *told = cause == HOLD_UNCONFIRMED ? "" : reason;
    end_other_hold(self);
    const bool is_news = strcmp(report->told, told) != 0 && hold_is_news(&self->hold, cause, now_ms);
    SET_TEXT(report->id, "%s", find_waiting_id(self));
    SET_TEXT(report->reason, "%s", reason);
    self->hold.cause = cause;
    if (is_news) {
        SET_TEXT(report->told, "%s", told);
        self->hold.told_ms = now_ms;
        self->has_news = true;
        log_info("unit", "it waits", "artifact=%s for=%s why=\"%s\"", self->report.name, report->id, reason);
    }
    return HOLD_WAITS;
}

/* --- the decision --- */

static enum hold_verdict wait_for_window(struct unit_core *self, const struct unit_event *event)
{
    char time[HOURS_TEXT_BYTES], reason[HOLD_REASON_BYTES];
    hours_format(event->window_opens_minute, time);
    SET_TEXT(reason, "outside the window; it resumes at %s", time);
    self->hold.unwell_since_ms = 0; /* it isn't followed meanwhile */
    return hold_wait(self, HOLD_WINDOW, reason, event->now_ms);
}

/** What has waited may have been rolled back while the host heard nothing. */
static enum hold_verdict end_wait(struct unit_core *self, uint64_t now_ms)
{
    if (self->hold.cause == HOLD_NONE)
        return HOLD_IS_OVER;
    self->hold.free_ms = now_ms;
    return hold_wait(self, HOLD_UNCONFIRMED, "the control plane has yet to confirm that it is still wanted",
                     now_ms);
}

static bool must_ask_command(struct unit_core *self, uint64_t now_ms)
{
    struct hold *hold = &self->hold;
    if (!self->loaded.has_hold)
        return false;
    if (self->report.well || hold->unwell_since_ms == 0)
        hold->unwell_since_ms = self->report.well ? 0 : now_ms;
    const char *overruled = hold_overruled(hold, self->report.worker.restarts, self->loaded.start_ms, now_ms);
    if (overruled)
        log_warn("unit", "its hold is passed over", "artifact=%s why=\"%s\"", self->report.name, overruled);
    return !overruled;
}

enum hold_verdict hold_judge(struct unit_core *self, const struct unit_event *event)
{
    const struct hold *hold = &self->hold;
    end_other_hold(self);
    const bool serves = self->report.well && self->report.failing == FAILS_FEW;
    const bool despite_window =
        self->offer.name[0] ? self->offer.despite_window : self->restart.asked.despite_window;
    if (event->is_window_closed && !(despite_window && !serves))
        return wait_for_window(self, event);
    if (hold->cause == HOLD_UNCONFIRMED && event->wishes->heard_ms <= hold->free_ms)
        return HOLD_WAITS;
    if (hold->cause == HOLD_UNCONFIRMED && event->now_ms < hold->free_ms + FREE_MS)
        return HOLD_IS_OVER;
    if (!must_ask_command(self, event->now_ms))
        return end_wait(self, event->now_ms);
    return event->now_ms < hold->ask_at_ms ? HOLD_WAITS : HOLD_MUST_ASK;
}

enum hold_verdict hold_take_answer(struct unit_core *self, const struct unit_event *event)
{
    struct hold *hold = &self->hold;
    const bool is_busy = event->error.code == ERROR_BUSY;
    char reason[HOLD_REASON_BYTES];
    if (unit_must_cancel(self, event->wishes))
        return HOLD_WAITS;
    if (!has_failed(event))
        return end_wait(self, event->now_ms);
    const uint64_t busy_ms = hold->cause == HOLD_BUSY ? event->now_ms - hold->refused_ms : 0;
    SET_TEXT(reason, "%s: %s", is_busy ? "busy" : "its `hold` gives no answer", event->error.message);
    (void)hold_wait(self, HOLD_BUSY, reason, event->now_ms);
    hold->misses = is_busy ? 0 : hold->misses + 1;
    hold->busy_ms += busy_ms;
    hold->refused_ms = event->now_ms;
    hold->ask_at_ms = event->now_ms + backoff_ms(PAUSE_MIN_MS, PAUSE_MAX_MS, hold->asks++);
    return HOLD_WAITS;
}
