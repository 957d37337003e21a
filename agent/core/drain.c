/* `drain` before a planned stop, and the `undrain` that it owes.
 *
 * The debt is the journal's `drainer`, which is on disk before the hook runs. It is paid in one place: at rest, once the version in
 * use is up. So it doesn't matter how the stop has ended, or whether the agent has crashed since. */
#include "agent/core/steps.h"
#include "base/clock.h"

#define UNDRAIN_AGAIN_MS 5000u
#define AFTER_REPORT     UINT64_MAX /* the pause begins when the failure has been reported */

/* --- drain --- */

/** A restart leaves the version that it loads. */
static const struct version_traits *find_leaving_traits(const struct unit_core *self)
{
    return self->journal.step == STEP_RESTING ? &self->loaded : &self->other;
}

static const struct release *find_leaving(const struct journal *journal)
{
    return journal->step == STEP_RETURNING ? &journal->next : &journal->now;
}

bool drain_begin(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    const struct version_traits *traits = find_leaving_traits(self);
    const struct release *leaving = find_leaving(journal);
    const bool is_drained = journal_is_drained(journal);
    if (!leaving->sha256[0] || !traits->has_drain ||
        (traits->has_worker && !traits->is_external && !event->has_keeper))
        return false;
    if (journal->step == STEP_SWITCHING && journal->is_immediate)
        return false;
    if (journal->step == STEP_RETURNING && is_drained &&
        strcmp(journal->drainer.sha256, leaving->sha256) != 0)
        return false; /* the failed version was never undrained */
    if (!is_drained || traits->has_undrain)
        journal->drainer = *leaving;
    return true;
}

struct keeper_command drain_find_hook(const struct unit_core *self)
{
    const struct journal *journal = &self->journal;
    const bool is_switch = journal->step == STEP_SWITCHING, is_return = journal->step == STEP_RETURNING;
    const bool is_hurried = is_return || (is_switch && journal->goes_back);
    const uint64_t stop_ms = find_leaving_traits(self)->stop_ms;
    return (struct keeper_command){.kind = "drain",
                                   .sha256 = find_leaving(journal)->sha256,
                                   .seconds = !is_hurried      ? 0
                                              : stop_ms > 1000 ? (stop_ms + 999) / 1000
                                                               : 1,
                                   .from = find_leaving(journal)->version,
                                   .to = is_switch ? journal->next.version : journal->now.version,
                                   .direction = journal->step == STEP_RESTING     ? "stay"
                                                : journal->goes_back != is_return ? "back"
                                                                                  : "forward"};
}

void drain_note_failure(struct unit_core *self, const struct unit_event *event, const char *cause)
{
    char time[TIME_TEXT_BYTES], dated[DETAIL_BYTES];
    time_format(event->wall_ms, time);
    SET_TEXT(dated, "at %s, %s", time, cause);
    report_describe(self->report.drain_failure, dated, event->output);
}

void drain_log_failure(const struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        log_warn("unit", "the worker is stopped although it isn't drained", "artifact=%s why=\"%s\"",
                 self->report.name, event->error.message);
}

/* --- undrain --- */

void undrain_forget_failures(struct unit_core *self)
{
    self->undrain_at_ms = 0;
    self->undrain_has_failed = false;
}

bool undrain_is_due(struct unit_core *self, const struct unit_event *event)
{
    if (self->undrain_at_ms == AFTER_REPORT)
        self->undrain_at_ms = event->now_ms + UNDRAIN_AGAIN_MS;
    return journal_is_drained(&self->journal) && event->wishes->leave == LEAVE_NONE &&
           event->now_ms >= self->undrain_at_ms && watch_finds_it_up(self, event);
}

struct keeper_command undrain_find_hook(const struct unit_core *self)
{
    const struct journal *journal = &self->journal;
    /* After a return, `next` is the version that the host has left. */
    const bool is_undone = strcmp(journal->next.sha256, journal->now.sha256) != 0;
    return (struct keeper_command){
        .kind = "undrain",
        .sha256 = self->loaded.has_undrain && !sides_owe_first_port(self) ? journal->now.sha256
                                                                          : journal->drainer.sha256,
        .from = journal->drainer.version,
        .to = journal->now.version,
        .direction = strcmp(journal->drainer.sha256, journal->now.sha256) == 0 ? "stay"
                     : journal->goes_back != is_undone                         ? "back"
                                                                               : "forward"};
}

static enum unit_state put_off_undrain(struct unit_core *self, const char *why)
{
    log_error("unit", "the host stays drained", "artifact=%s why=\"%s\"", self->report.name, why);
    self->undrain_has_failed |= self->interrupts == 0;
    self->undrain_at_ms = AFTER_REPORT;
    return STATE_WATCHING;
}

enum unit_state after_loading_drainer(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event) || (!self->loaded.has_undrain && !self->other.is_readable))
        return put_off_undrain(self, "an artifact.yaml can't be read");
    return self->loaded.has_undrain || self->other.has_undrain ? STATE_UNDRAINING
                                                               : after_undraining(self, event);
}

enum unit_state after_undraining(struct unit_core *self, const struct unit_event *event)
{
    self->sides.owes_first_port = sides_owe_first_port(self);
    if (has_failed(event) && self->interrupts == 0 &&
        !self->report.drain_failure[0]) /* each new text is a record in the log */
        drain_note_failure(self, event, event->error.message);
    if (has_failed(event))
        return put_off_undrain(self, event->error.message);
    if (self->undrain_has_failed)
        self->report.drain_failure[0] = '\0';
    const bool owes_own = self->loaded.has_undrain && sides_owe_first_port(self);
    self->journal.drainer = owes_own ? self->journal.now : (struct release){0};
    self->sides.spare_has_users = false;
    if (self->sides.routed_ms == 0) {
        self->sides.routed_ms = event->now_ms;
        self->sides.routed_wall_ms = event->wall_ms;
    }
    self->needs_sweep = true;
    undrain_forget_failures(self);
    return STATE_NOTING;
}
