/* Between two pieces of work: chooses the next one, and judges the version in use. */
#include "agent/core/steps.h"

#define TRIAL_EXITS_MAX 3u /* of a new version or revision that hasn't once run for limits.crash_seconds */

enum unit_state after_resting(struct unit_core *self, const struct unit_event *event)
{
    const struct unit_wishes *wishes = event->wishes;
    const struct offer *offer = wishes_first(wishes);
    self->is_idle = false;
    self->offer.name[0] = '\0';
    if (wishes->is_stopping)
        return STATE_EXITED;
    if (self->journal.step != STEP_RESTING) /* as the last agent has left it */
        return self->journal.step == STEP_SWITCHING ? switch_resume(self, event) : return_resume(self, event);
    if (revision_take_wish(self, wishes))
        return STATE_TAKING_SETTINGS;
    if (wishes->leave != LEAVE_NONE || self->report.absence == ABSENCE_OUT)
        return leave_follow(self, event);
    if (!self->report.was_looked_at || core_awaits_next_answer(self, wishes))
        return watch_begin(self, event);
    if (offer) {
        self->offer = *offer;
        return offer_begin(self, event);
    }
    self->is_idle = !restart_is_ordered(self, wishes);
    if (self->is_idle)
        hold_end(self);
    if (self->needs_sweep && (wishes->heard_ms != 0 || self->settings->url_count == 0)) {
        self->needs_sweep = false;
        return watch_sweep(self, event);
    }
    if (event->now_ms >= self->prefetch.retry_at_ms && prefetch_may_run(self, wishes))
        return STATE_PREFETCHING;
    return self->is_idle ? watch_begin(self, event) : restart_follow(self, event);
}

/** A journal that wasn't written still names on disk what it named before. */
enum unit_state watch_sweep(struct unit_core *self, const struct unit_event *event)
{
    self->is_prepared = false;
    return self->is_recorded ? STATE_SWEEPING : watch_begin(self, event);
}

/* --- an `apply` that is owed --- */

enum unit_state watch_begin(struct unit_core *self, const struct unit_event *event)
{
    if (!self->journal.owes_apply || event->now_ms < self->apply_at_ms)
        return STATE_WATCHING;
    unit_note_journal(self, UNIT_RESTING);
    return STATE_LOADING_DEBT;
}

enum unit_state after_loading_debt(struct unit_core *self, const struct unit_event *event)
{
    return !has_failed(event) && switch_has_apply(self) ? STATE_REPAYING : after_repaying(self, event);
}

enum unit_state after_repaying(struct unit_core *self, const struct unit_event *event)
{
    return return_settle_debt(self, event) ? STATE_NOTING : STATE_WATCHING;
}

/* --- the trial of a new version or revision --- */

/** The time that it took to come up doesn't count. */
static bool has_passed_trial(const struct unit_core *self, uint64_t now_ms)
{
    const struct keeper_status *worker = &self->report.worker;
    const uint64_t up_ms = worker->began_ms > self->up_ms ? worker->began_ms : self->up_ms;
    return worker->worker != 0 && now_ms >= up_ms + self->settings->limits.crash_seconds * 1000;
}

enum trial_verdict watch_judge_trial(const struct unit_core *self, const struct unit_event *event,
                                     struct trial trial, char reason[ERROR_MESSAGE_BYTES])
{
    const struct keeper_status *worker = &self->report.worker;
    const struct edge_settings *settings = self->settings;
    if (trial.is_open && (trial.is_moot || event->has_staged_flags || has_passed_trial(self, event->now_ms)))
        return TRIAL_PASSED; /* after a staged flag, the flag may be to blame, so the plans decide */
    if (trial.is_open && worker->exits >= TRIAL_EXITS_MAX) {
        (void)text_print(reason, ERROR_MESSAGE_BYTES,
                         "%.100s ended %" PRIu32 " times and hasn't once run for %" PRIu64 " s: %.100s",
                         trial.subject, worker->exits, settings->limits.crash_seconds, worker->last);
        return TRIAL_KEEPS_EXITING;
    }
    if (trial.is_canary && trial.is_released)
        return TRIAL_RELEASED;
    if (!trial.is_canary || event->lost_ms == 0 ||
        event->now_ms < event->lost_ms + settings->limits.canary_seconds * 1000)
        return TRIAL_UNDECIDED;
    (void)text_print(reason, ERROR_MESSAGE_BYTES,
                     "this host was its canary, and reached no node for limits.canary_seconds");
    return TRIAL_CUT_OFF;
}

/** There is nothing to go back to, so its keeper keeps restarting it. */
static enum unit_state keep_failed_version(struct unit_core *self)
{
    report_outcome(self, self->journal.offer_id, self->reason);
    self->journal.on_trial = false;
    return STATE_RECORDING;
}

static enum unit_state fail_trial(struct unit_core *self, const struct unit_event *event, const char *reason)
{
    const struct journal *journal = &self->journal;
    report_describe(self->reason, reason, event->output);
    if (!journal->by_hand)
        report_failure(self, journal->offer_id, FAILURE_CRASH);
    if (journal->is_one_way || self->has_no_way_back || !journal->kept[1].version[0])
        return keep_failed_version(self);
    unit_note_journal(self,
                      UNIT_SWITCHING); /* the cluster judges these exits only together with the return */
    return STATE_LOADING_PREVIOUS;
}

enum unit_state after_loading_previous(struct unit_core *self, const struct unit_event *event)
{
    return has_failed(event) ? keep_failed_version(self) : return_to_previous(self, self->reason);
}

/** The new version may have cut the host's network. But the cluster may also be down, so no failure is reported, and the offer
 * is forgotten: if the plan still wants the version, it comes again. */
static enum unit_state revert_canary(struct unit_core *self, const char *reason)
{
    self->journal.is_canary = false;
    self->journal.offer_id[0] = '\0';
    return return_to_previous(self, reason);
}

static enum unit_state watch_version(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    const struct unit_wishes *wishes = event->wishes;
    char reason[ERROR_MESSAGE_BYTES];
    const struct trial trial = {.subject = journal->now.version,
                                .is_open = journal->on_trial,
                                .is_canary = journal->is_canary,
                                .is_released = (wishes->heard_ms != 0 && !wishes->is_canary) ||
                                               journal->failed || journal->by_hand};
    switch (watch_judge_trial(self, event, trial, reason)) {
    case TRIAL_PASSED:
        journal->on_trial = false;
        if (self->report.retries > 0 && !journal->failed)
            journal->detail[0] = '\0';
        return STATE_NOTING;
    case TRIAL_KEEPS_EXITING:
        return fail_trial(self, event, reason);
    case TRIAL_RELEASED:
        journal->is_canary = false;
        return STATE_NOTING;
    case TRIAL_CUT_OFF:
        return revert_canary(self, reason);
    case TRIAL_UNDECIDED:
        break;
    }
    return restart_watch(self, event);
}

/* --- all of it --- */

bool watch_finds_it_up(const struct unit_core *self, const struct unit_event *event)
{
    const struct version_traits *traits = &event->loaded;
    return event->look.is_healthy && !(traits->is_external && self->journal.borrowed_hook_failed) &&
           (!traits->has_worker || traits->has_probe ||
            event->now_ms > event->look.worker.began_ms + UNIT_SETTLED_MS);
}

/** The destination of a rollback has come up after all. */
static enum unit_state note_arrival(struct unit_core *self)
{
    struct journal *journal = &self->journal;
    if (!journal->by_hand && strcmp(journal->offer_id, journal->next_offer) == 0)
        report_outcome(self, journal->offer_id, NULL);
    journal->next = journal->now;
    journal->goes_back = true;
    return STATE_NOTING;
}

/** The end of a switch or a restart is reported only here, together with the health that it has led to. */
enum unit_state after_watching(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    sides_owe_route(self, event);
    if (!journal_is_stranded(journal) && undrain_is_due(self, event))
        return STATE_LOADING_DRAINER;
    unit_note_journal(self, UNIT_RESTING);
    unit_note_look(self, event);
    restart_note_report(self);
    sides_note_report(self);
    retry_watch(self, event);
    lease_watch(self, event);
    if (journal_is_stranded(journal) && watch_finds_it_up(self, event))
        return note_arrival(self);
    const enum unit_state next = watch_version(self, event);
    return next == STATE_RESTING && sides_must_retire(self, event) ? STATE_RETIRING : next;
}
