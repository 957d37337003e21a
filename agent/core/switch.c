/* The switch to the journal's `next`:
 *
 *     `before` of the new version -> `drain` -> stop the worker -> switch `current` -> `apply` -> start the worker -> probe
 *
 * Beside (sides.h): `before` -> stop an earlier spare -> start the worker -> probe -> `compare` -> switch `current` -> flip
 *
 * A rollback runs no `before`. `apply` is that of the version which the host switches to, or if that has none, of the one that it leaves.
 * After a crash, a hook that hadn't finished runs again; `before` never does once the switch has begun. */
#include "agent/core/steps.h"

/* --- hooks --- */

bool switch_has_apply(const struct unit_core *self)
{
    return self->loaded.has_apply || (self->other.has_apply && !self->journal.borrowed_hook_failed);
}

/** Most `apply` hooks only reload a service. If the destination is gone from the host, so may be the version that made a backup. */
bool switch_restores_data(const struct unit_core *self)
{
    const bool may_have_backup =
        self->may_have_backup || (self->journal.goes_back && !self->journal.next_is_back);
    const bool may_have_data = (self->loaded.has_worker && !self->loaded.is_external) ||
                               self->loaded.says_restores || self->other.says_restores;
    const bool has_apply =
        self->loaded.has_apply || self->other.has_apply; /* one that has failed may have got that far */
    return !self->loaded.is_readable || (may_have_backup && may_have_data && has_apply);
}

bool switch_excuse_apply(struct unit_core *self, const struct unit_event *event)
{
    if (!has_failed(event) || self->interrupts != 0 || !self->loaded.is_readable || self->loaded.has_apply)
        return false;
    log_error("unit", "the `apply` hook of the version that it leaves has failed", "artifact=%s why=\"%s\"",
              self->report.name, event->error.message);
    self->journal.borrowed_hook_failed = self->journal.now.version[0] != '\0';
    return true;
}

struct keeper_command switch_find_hook(const struct unit_core *self)
{
    const struct journal *journal = &self->journal;
    const bool is_undone = journal->step != STEP_SWITCHING, is_before = self->state == STATE_RUNNING_BEFORE;
    const bool has_stayed = is_undone && (journal->owes_before || self->loaded.is_kept);
    const struct release *from = is_undone ? &journal->next : &journal->now,
                         *to = is_undone ? &journal->now : &journal->next;
    return (struct keeper_command){.kind = is_before ? "before" : "apply",
                                   .sha256 = is_before || self->loaded.has_apply ? to->sha256 : from->sha256,
                                   .from = from->version,
                                   .to = to->version,
                                   .direction = has_stayed                        ? "stay"
                                                : journal->goes_back != is_undone ? "back"
                                                                                  : "forward"};
}

/* --- a worker that starts --- */

/** The agent's own artifact has a probe, but no worker. */
bool switch_has_start(const struct unit_core *self)
{
    return self->loaded.has_worker || self->loaded.has_probe;
}

/** A worker may answer once, and exit: it is up when the same one runs at the next look, too. */
static bool is_up(struct unit_core *self, const struct unit_event *event)
{
    const struct keeper_status *status = &event->look.worker;
    if (status->worker == 0 || self->answered == status->worker)
        return status->worker > 0;
    const bool answers =
        self->loaded.has_probe ? event->probe.passed : event->now_ms > status->began_ms + UNIT_SETTLED_MS;
    self->answered =
        answers && self->answered == 0 ? status->worker : 0; /* a new worker's probe wasn't asked */
    return false;
}

enum start_verdict switch_judge_start(struct unit_core *self, const struct unit_event *event,
                                      char why[KEEPER_REASON_BYTES])
{
    const struct keeper_status *status = &event->look.worker;
    const uint64_t start_ms =
        retry_start_ms(&self->loaded, self->state == STATE_STARTING ? self->slow_starts : 0);
    if (self->start_began_ms == 0)
        self->start_began_ms = event->now_ms;
    if (self->sides.is_reusing || (status->exits == 0 && is_up(self, event)))
        return START_UP;
    const bool is_cancelled = unit_must_cancel(self, event->wishes);
    if (self->interrupts & INTERRUPT_STOP)
        return START_ABANDONED;
    if (has_failed(event))
        (void)text_print(why, KEEPER_REASON_BYTES, "%s", event->error.message);
    else if (status->exits > 0)
        (void)text_print(why, KEEPER_REASON_BYTES, "it stopped with %.80s", status->last);
    else if (event->now_ms > self->start_began_ms + start_ms)
        (void)text_print(why, KEEPER_REASON_BYTES, "it wasn't up within %" PRIu64 " s: %s",
                         (start_ms + 999) / 1000, event->probe.why);
    else if (is_cancelled)
        (void)text_print(why, KEEPER_REASON_BYTES, "another version was requested during its startup");
    else
        return START_PENDING;
    self->slow_starts += self->state == STATE_STARTING && status->exits == 0 && !is_cancelled;
    return START_FAILED;
}

/* --- its ends --- */

/** An update becomes a rollback if the node learns only then that the host is on a withdrawn version. */
static bool is_rollback_to(const struct offer *offer, const char *version)
{
    return offer->name[0] && offer->direction == DIRECTION_ROLLBACK &&
           strcmp(offer->release.version, version) == 0;
}

/** `next` is `now` from here on. */
static enum unit_state take_over(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    const char *version = journal->next.version;
    report_outcome(self, journal->next_offer, NULL);
    /* A plan may drop its offer of an older version only at a second report, which the trial's end then causes. */
    if (self->offer.is_retry)
        SET_TEXT(journal->detail, "it came up on a later try");

    journal->by_hand = false;
    if (!journal->next_offer[0])
        offer_overrule(self, event->wishes, version);
    journal->has_same_answers &= journal->is_beside;
    if (journal->is_beside)
        sides_flip(self, &journal->now);
    else if (sides_owe_first_port(self) && version[0])
        journal->drainer = journal->now;
    self->sides.is_reusing = false;
    journal->step = STEP_RESTING;
    journal->now = journal->next;
    journal->activated_ms = event->wall_ms;
    /* A failed trial would undo the rollback. */
    journal->on_trial =
        !journal->next_is_back && !journal->goes_back && !is_rollback_to(&event->wishes->offer, version);
    self->up_ms = event->now_ms;
    self->has_no_way_back = false;
    retry_note_outcome(self, version[0] && !(journal->goes_back && switch_restores_data(self)));
    undrain_forget_failures(self);
    journal_keep(journal, &journal->now, self->settings->limits.versions);
    for (size_t i = 1; i < JOURNAL_KEPT_MAX; i++)
        journal->kept[i].was_rolled_back |= journal->is_one_way;
    journal->is_removed &= !version[0];
    log_info("unit", version[0] ? "activated" : "removed", "artifact=%s version=%s", self->report.name,
             version);
    return STATE_RECORDING;
}

static enum unit_state turn_back(struct unit_core *self)
{
    self->journal.step = STEP_RETURNING;
    self->journal.borrowed_hook_failed = self->journal.is_beside = self->sides.is_reusing = false;
    return STATE_BEGINNING_BACK;
}

/** A rollback returns only to save a service that was up. An earlier agent may have got past `apply`. */
static bool must_stay(const struct unit_core *self)
{
    const struct journal *journal = &self->journal;
    const bool may_have_restored = switch_restores_data(self) && (self->was_applied || journal->tries > 1);
    return journal->is_one_way ||
           (journal->is_rollback && (!journal->was_serving || journal->is_immediate || may_have_restored ||
                                     (self->interrupts & INTERRUPT_OVERRULED)));
}

/** The journal's `detail` says why. */
static enum unit_state abandon_next(struct unit_core *self, enum artifact_failure failure)
{
    report_failure(self, self->journal.next_offer, failure);
    self->was_applied = self->state == STATE_STARTING;
    if (self->journal.is_beside && self->interrupts == 0 && must_stay(self)) {
        /* The version in use must go all the same. */
        self->journal.is_beside = self->sides.was_beside = self->sides.is_reusing = false;
        return STATE_BEGINNING;
    }
    return must_stay(self) ? STATE_READING_LINK : turn_back(self);
}

/** Once the link has moved, the failed version stays, and its keeper keeps restarting it. */
enum unit_state after_reading_link(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    const struct release left = journal->now;
    char reason[DETAIL_BYTES];
    if (!event->release.sha256[0] || strcmp(event->release.sha256, journal->next.sha256) != 0)
        return turn_back(self);
    SET_TEXT(reason, "%s", journal->detail);
    (void)take_over(self, event);
    report_outcome(self, journal->next_offer, reason);
    journal->on_trial = false;
    journal->may_retry = journal->is_rollback && !switch_restores_data(self);
    journal->next = left; /* its `apply` is then owed as if the opposite switch had been undone */
    journal->goes_back = !journal->goes_back;
    journal->owes_apply = !self->was_applied;
    return STATE_RECORDING;
}

/** A lone member of a quorum runs, but never passes its probe. */
static const char *suggest_quorum(const struct unit_core *self, const struct unit_event *event)
{
    const bool is_first = self->journal.next_offer[0] && !self->journal.now.version[0];
    const bool has_timed_out = self->state == STATE_STARTING && self->interrupts == 0 &&
                               event->look.worker.worker > 0 && event->look.worker.exits == 0;
    return is_first && has_timed_out
               ? "; if it needs a quorum, install it on all members at once, as recipes.md does for etcd"
               : "";
}

/** An agent that stops leaves the switch to the next one. */
static enum unit_state fail_switch(struct unit_core *self, const struct unit_event *event, const char *why)
{
    struct journal *journal = &self->journal;
    char reason[ERROR_MESSAGE_BYTES];
    if (event->wishes->is_stopping)
        return STATE_EXITED;
    if ((self->interrupts & INTERRUPT_WITHDRAWN) ||
        (self->interrupts != 0 && core_is_aborted(self, event->wishes))) {
        journal->next_offer[0] = '\0'; /* so it doesn't count as failed: its plan may only be paused */
        journal->is_canary = false;
    }
    if (self->state == STATE_DRAINING)
        SET_TEXT(reason, "version %.100s wasn't stopped: %s%s", journal->now.version, why,
                 self->interrupts == 0 ? "; if the hook is broken, release with --despite drain" : "");
    else if (journal->next.version[0])
        SET_TEXT(reason, "version %.100s failed to start: %s%s", journal->next.version, why,
                 suggest_quorum(self, event));
    else
        SET_TEXT(reason, "it can't be removed: %s", why);
    report_describe(journal->detail, reason, event->output);
    return abandon_next(self, unit_states[self->state].action == ACTION_HOOK ? FAILURE_HOOK : FAILURE_START);
}

/* --- its beginning --- */

/** A worker without a probe looks healthy between two crashes. One whose manifest can't be read isn't probed. */
static bool is_serving(const struct unit_core *self, uint64_t now_ms)
{
    const struct unit_report *report = &self->report;
    const bool is_steady = self->loaded.has_probe || report->worker.exits == 0 ||
                           now_ms > report->worker.began_ms + UNIT_SETTLED_MS;
    return is_steady && (report->well || (report->unreadable && report->worker.worker > 0));
}

static enum unit_state refuse_switch(struct unit_core *self, const char *reason)
{
    memcpy(self->untouched.kept, self->journal.kept,
           sizeof self->journal.kept); /* the driver may have made room */
    self->journal = self->untouched;
    self->sides.obstacle = NULL;
    self->sides.is_reusing = false;
    report_failure(self, self->offer.offer_id, FAILURE_VERIFICATION);
    report_outcome(self, self->offer.offer_id, reason);
    return STATE_REFUSING;
}

enum unit_state switch_begin(struct unit_core *self, const struct unit_event *event)
{
    if (self->offer.offer_id[0] && is_rollback_to(&event->wishes->offer, self->prepared.version))
        self->offer.direction = DIRECTION_ROLLBACK;
    const struct offer *offer = &self->offer;
    const bool is_offered = offer->offer_id[0] != '\0', is_rollback = offer->direction == DIRECTION_ROLLBACK;
    struct journal *journal = &self->journal;
    journal->kept[0].was_rolled_back |= is_offered && offer_is_urgent(offer);
    self->untouched = *journal;
    journal->step = STEP_SWITCHING;
    journal->tries = 0;
    journal->next = self->prepared;
    SET_TEXT(journal->next_offer, "%s", offer->offer_id);
    journal->next_is_back = is_rollback && journal_find(journal, journal->next.version, journal->next.sha256);
    journal->goes_back = offer_goes_back(offer);
    journal->is_one_way = !journal->goes_back && (offer->no_rollback || self->other.no_rollback);
    journal->owes_before = !journal->goes_back && self->other.has_before;
    journal->owes_apply = journal->borrowed_hook_failed = false;
    journal->is_rollback = is_offered && is_rollback;
    journal->is_immediate = journal->is_rollback && offer->is_immediate;
    journal->was_serving = is_serving(self, event->now_ms) && !offer->is_final; /* so it stays */
    journal->is_canary =
        event->wishes->is_canary && is_offered && !is_rollback && !offer->remove && !journal->is_one_way;
    journal->shadow = journal->goes_back ? SHADOW_NONE : offer->shadow;
    journal->has_same_answers = false;
    const bool may_have_users =
        journal->was_serving || (sides_may_have_users(self, event->now_ms) && !offer->is_final);
    sides_choose(self, event, may_have_users && !journal->is_immediate,
                 journal->goes_back && sides_hold(self, &journal->next, self->revisions.current));
    if (journal->shadow == SHADOW_ONLY && self->other.ports[0] != 0 && self->sides.obstacle != NULL) {
        char reason[ERROR_MESSAGE_BYTES];
        SET_TEXT(reason, "nothing was touched: this rehearsal would get users, because %s",
                 self->sides.obstacle);
        return refuse_switch(self, reason);
    }
    return switch_resume(self, event);
}

enum unit_state switch_resume(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    if (event->wishes->is_stopping)
        return STATE_EXITED;
    unit_note_journal(self, UNIT_SWITCHING);
    if (++journal->tries <= JOURNAL_TRIES_MAX || journal->is_rollback || !journal->next.version[0])
        return STATE_BEGINNING;
    SET_TEXT(journal->detail, "the agent was ended %u times while %s came up", JOURNAL_TRIES_MAX,
             journal->next.version);
    return abandon_next(self, FAILURE_START);
}

/** A write that failed may have reached the disk all the same, so the refusal is written over it.
 * The version in use may be on trial, which ends on the terms of its own switch. */
enum unit_state after_beginning(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    if (!has_failed(event))
        return journal->owes_before ? STATE_RUNNING_BEFORE : STATE_CLAIMING;
    if (--journal->tries > 0)
        return STATE_STALLED;
    return refuse_switch(self,
                         "nothing was touched: the journal can't be written; `edgectl doctor` says more");
}

/* --- its steps --- */

enum unit_state after_running_before(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    if (!has_failed(event)) {
        journal->owes_before = false;
        return STATE_NOTING_BEFORE;
    }
    return fail_switch(self, event, event->error.message);
}

enum unit_state after_noting_before(struct unit_core *self, const struct unit_event *event)
{
    self->journal.owes_before = has_failed(event);
    return has_failed(event) ? fail_switch(self, event, "the journal can't be written") : STATE_CLAIMING;
}

/** If the new version has a keeper already, the last agent got past `apply`. */
enum unit_state after_claiming(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        return fail_switch(self, event, event->error.message);
    if (self->journal.is_beside) { /* an agent that resumes a way back decides again */
        self->sides.is_reusing =
            self->journal.goes_back && sides_hold(self, &self->journal.next, self->revisions.current);
        return self->sides.is_reusing ? STATE_STARTING : STATE_STOPPING;
    }
    if (self->loaded.is_kept)
        return STATE_LINKING;
    return drain_begin(self, event) ? STATE_NOTING_DRAIN : STATE_STOPPING;
}

enum unit_state after_noting_drain(struct unit_core *self, const struct unit_event *event)
{
    return has_failed(event) ? fail_switch(self, event, "the journal can't be written") : STATE_DRAINING;
}

/** A broken `drain` must not keep a broken version in place, so it holds up only a plan's update of a good one. */
enum unit_state after_draining(struct unit_core *self, const struct unit_event *event)
{
    const struct journal *journal = &self->journal;
    const bool must_pass = journal->next_offer[0] && journal->was_serving && !journal->goes_back &&
                           !journal->kept[0].was_rolled_back && !self->offer.despite_drain &&
                           !event->wishes->offer.despite_drain;
    if (has_failed(event) && (must_pass || (self->interrupts & (INTERRUPT_STOP | INTERRUPT_OVERRULED))))
        return fail_switch(self, event, event->error.message);
    drain_log_failure(self, event);
    return STATE_STOPPING;
}

enum unit_state after_stopping(struct unit_core *self, const struct unit_event *event)
{
    if (has_failed(event))
        return fail_switch(self, event, event->error.message);
    return self->journal.is_beside ? STATE_STARTING : STATE_LINKING;
}

enum unit_state after_linking(struct unit_core *self, const struct unit_event *event)
{
    return !has_failed(event) && !self->loaded.is_kept && switch_has_apply(self)
               ? STATE_APPLYING
               : after_applying(self, event);
}

enum unit_state after_applying(struct unit_core *self, const struct unit_event *event)
{
    const bool is_excused =
        self->state == STATE_APPLYING && self->journal.goes_back && switch_excuse_apply(self, event);
    if (has_failed(event) && !is_excused)
        return fail_switch(self, event, event->error.message);
    return switch_has_start(self) && !self->journal.is_beside ? STATE_STARTING : take_over(self, event);
}

enum unit_state after_starting(struct unit_core *self, const struct unit_event *event)
{
    char why[KEEPER_REASON_BYTES] = "";
    if (sides_find_it_stale(self, event))
        return STATE_STOPPING;
    const enum start_verdict verdict = switch_judge_start(self, event, why);
    if (verdict != START_UP)
        return verdict == START_PENDING ? STATE_STARTING : fail_switch(self, event, why);
    if (!self->journal.is_beside)
        return take_over(self, event);
    return self->journal.shadow != SHADOW_NONE ? STATE_COMPARING : STATE_LINKING;
}

enum unit_state after_comparing(struct unit_core *self, const struct unit_event *event)
{
    struct journal *journal = &self->journal;
    const struct answer_diff *found = &event->comparison;
    if (has_failed(event))
        return fail_switch(self, event, event->error.message);
    const bool objects = found->verdict == COMPARISON_DIFFERENT || found->verdict == COMPARISON_UNMEASURED;
    if (journal->shadow == SHADOW_GATE && !objects) {
        journal->has_same_answers = found->verdict == COMPARISON_SAME;
        return STATE_LINKING;
    }
    self->report.comparison = *found;
    SET_TEXT(journal->detail, "version %.100s got no users, because %s%s%s", journal->next.version,
             journal->shadow == SHADOW_ONLY           ? "it was a rehearsal"
             : found->verdict == COMPARISON_DIFFERENT ? "its answers differ: "
                                                      : "its answers couldn't be compared: ",
             journal->shadow == SHADOW_ONLY ? "" : found->detail,
             journal->shadow == SHADOW_ONLY ? ""
                                            : "; if that is intended, release it with --despite compare");
    return abandon_next(self, FAILURE_COMPARE);
}
