/* The return to the journal's `now` after a switch or a trial has failed; the journal's `detail` says why.
 *
 * Only a worker that can't be stopped holds it up: a worker without its links is better than none. */
#include "agent/core/steps.h"

#define APPLY_AGAIN_MS 5000u

static void log_trouble(const struct unit_core *self, const char *what, const char *why)
{
    log_error("unit", what, "artifact=%s version=%s why=\"%s\"", self->report.name, self->journal.now.version,
              why);
}

enum unit_state return_to_previous(struct unit_core *self, const char *reason)
{
    struct journal *journal = &self->journal;
    journal->step = STEP_RETURNING;
    journal->next = journal->now;
    journal->now = journal->kept[1];
    SET_TEXT(journal->next_offer, "%s", journal->offer_id);
    SET_TEXT(journal->detail, "%s", reason);
    self->sides.is_reusing = sides_hold(self, &journal->now, self->revisions.current);
    if (self->sides.is_reusing)
        sides_flip(self, &journal->next);
    memmove(&journal->kept[0], &journal->kept[1], sizeof journal->kept - sizeof journal->kept[0]);
    journal->kept[JOURNAL_KEPT_MAX - 1] = (struct release){0};
    return STATE_BEGINNING_BACK;
}

/** It ends as a failed trial does. But the version may have served for long, so only a rollback may restore its data. */
enum unit_state return_to_older(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    const struct release *older = journal_find(journal, self->prepared.version, self->prepared.sha256);
    char reason[ERROR_MESSAGE_BYTES];
    if (older == NULL || journal->is_one_way || switch_restores_data(self)) {
        retry_note_outcome(self, journal->may_retry);
        return watch_begin(self, event);
    }
    journal_keep(journal, older, JOURNAL_KEPT_MAX);
    journal_keep(journal, &journal->now, JOURNAL_KEPT_MAX);
    journal->goes_back = journal->is_rollback = journal->owes_before = false;
    SET_TEXT(reason, "%.100s was down for a minute: %s", journal->now.version, self->report.why);
    report_describe(self->reason, reason, self->report.output);
    report_failure(self, journal->offer_id, self->report.worker.exits > 0 ? FAILURE_CRASH : FAILURE_START);
    return return_to_previous(self, self->reason);
}

/** It doesn't need the journal on disk, so a full disk doesn't keep a host on a failed version. */
enum unit_state return_resume(struct unit_core *self, const struct unit_event *event)
{
    if (event->wishes->is_stopping)
        return STATE_EXITED;
    unit_note_journal(self, UNIT_RETURNING);
    return STATE_LOADING_BACK;
}

enum unit_state after_loading_back(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        log_trouble(self, "the version before isn't whole", event->error.message);
    if (self->loaded.is_kept)
        return STATE_LINKING_BACK;
    return drain_begin(self, event) ? STATE_NOTING_DRAIN_BACK : STATE_STOPPING_BACK;
}

enum unit_state after_noting_drain_back(struct unit_core *self, const struct unit_event *event)
{
    drain_log_failure(self, event);
    return has_failed(event) ? STATE_STOPPING_BACK : STATE_DRAINING_BACK;
}

enum unit_state after_draining_back(struct unit_core *self, const struct unit_event *event)
{
    if (event->wishes->is_stopping)
        return STATE_EXITED;
    drain_log_failure(self, event);
    return STATE_STOPPING_BACK;
}

enum unit_state after_stopping_back(struct unit_core *self, const struct unit_event *event)
{
    if (!has_failed(event))
        return STATE_LINKING_BACK;
    log_trouble(self, "the way back is barred", event->error.message);
    return STATE_STALLED_BACK;
}

/** Without the manifest, only an agent that has seen the whole return knows that no `apply` ran. */
static bool may_have_restored(const struct unit_core *self)
{
    return !self->journal.owes_before && switch_restores_data(self) &&
           (switch_has_apply(self) || !self->report.was_looked_at);
}

static enum unit_state end_return(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    report_outcome(self, journal->next_offer, journal->detail);
    if (!journal->failed)
        journal->detail[0] = '\0'; /* it was no offer */
    /* A rollback's destination isn't tried again once it has failed to start. Without its manifest, that is only a guess. */
    const bool has_failed_back = journal->goes_back && self->loaded.is_readable && self->was_applied;
    const bool may_retry = !journal->now.version[0] || (!has_failed_back && !may_have_restored(self));
    if (journal->next_offer[0])
        retry_note_outcome(self, may_retry);
    else if (self->offer.name[0] &&
             self->offer.offer_id[0]) /* it was withdrawn, perhaps for a plan that gives it no turn */
        journal->may_retry |= may_retry;
    undrain_forget_failures(self);
    if (sides_owe_first_port(self) && journal->now.version[0] && !self->loaded.is_kept)
        journal->drainer = journal->next;
    journal->has_same_answers = self->sides.is_reusing = false;
    journal->step = STEP_RESTING;
    journal->activated_ms = event->wall_ms;
    journal->on_trial = false; /* if it keeps exiting, that isn't the activation's fault */
    return STATE_REFUSING;
}

static enum unit_state start_previous(struct unit_core *self, const struct unit_event *event)
{
    return switch_has_start(self) ? STATE_STARTING_BACK : end_return(self, event);
}

enum unit_state after_linking_back(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        log_trouble(self, "the version before isn't whole", event->error.message);
    self->journal.owes_apply = switch_has_apply(self);
    return self->journal.owes_apply ? STATE_APPLYING_BACK : start_previous(self, event);
}

bool return_settle_debt(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    const bool has_crossed = journal->is_one_way && journal->goes_back; /* so this is no way back */
    journal->owes_apply = has_failed(event) && (has_crossed || !switch_excuse_apply(self, event));
    self->apply_at_ms = journal->owes_apply ? event->now_ms + APPLY_AGAIN_MS : 0;
    if (journal->owes_apply)
        log_trouble(self, "the version in use can't be applied", event->error.message);
    return !journal->owes_apply;
}

enum unit_state after_applying_back(struct unit_core *self, const struct unit_event *event)
{
    return return_settle_debt(self, event) ? start_previous(self, event) : end_return(self, event);
}

enum unit_state after_starting_back(struct unit_core *self, const struct unit_event *event)
{
    char why[KEEPER_REASON_BYTES];
    if (sides_find_it_stale(self, event))
        return STATE_STOPPING_BACK;
    const enum start_verdict verdict = switch_judge_start(self, event, why);
    if (verdict == START_PENDING || verdict == START_ABANDONED)
        return verdict == START_PENDING ? STATE_STARTING_BACK : STATE_EXITED;
    if (verdict == START_FAILED)
        log_trouble(self, "the previous version doesn't start either", why);
    return end_return(self, event);
}

/** While the disk says "switching", the next agent would go forward. So the failure isn't reported before it is written. */
enum unit_state after_refusing(struct unit_core *self, const struct unit_event *event)
{
    return has_failed(event) && event->may_be_switching ? STATE_STALLED_REFUSING : watch_sweep(self, event);
}

enum unit_state after_stalled_refusing(struct unit_core *self, const struct unit_event *event)
{
    return unit_must_cancel(self, event->wishes) ? STATE_EXITED : STATE_REFUSING;
}
