/* From an offer or a command to the beginning of its switch. A failure here changes nothing on the host. */
#include "agent/core/steps.h"

static bool is_rollback(const struct unit_core *self)
{
    return self->offer.direction == DIRECTION_ROLLBACK;
}

static bool is_in_use(const struct unit_core *self)
{
    return strcmp(self->prepared.sha256, self->journal.now.sha256) == 0;
}

static const struct release *find_kept(const struct unit_core *self)
{
    const struct release *offered = &self->offer.release;
    return journal_find(&self->journal, offered->version, offered->sha256[0] ? offered->sha256 : NULL);
}

/* --- its ends --- */

/** It waits, or isn't wanted any more. */
static enum unit_state put_aside(struct unit_core *self, const struct unit_event *event)
{
    self->needs_sweep = true;
    return report_is_waiting(&self->report, &self->offer) ? watch_begin(self, event) : STATE_YIELDING;
}

static enum unit_state refuse_offer(struct unit_core *self, enum artifact_failure failure, const char *reason,
                                    const char *output)
{
    char detail[DETAIL_BYTES];
    hold_end(self);
    report_describe(detail, reason, output);
    report_failure(self, self->offer.offer_id, failure);
    report_outcome(self, self->offer.offer_id, detail);
    const bool has_restored_data = (self->journal.goes_back || self->journal.is_rollback) &&
                                   !self->journal.may_retry && switch_restores_data(self);
    if (self->offer.offer_id[0])
        retry_note_outcome(self, (!is_rollback(self) && !has_restored_data) || !self->journal.now.version[0]);
    self->is_offer_dealt = true;
    return STATE_RECORDING;
}

void offer_overrule(struct unit_core *self, const struct unit_wishes *wishes, const char *version)
{
    struct journal *journal = &self->journal;
    self->has_news = true; /* answers that are on their way are too old */
    journal->by_hand = true;
    if (wishes->offer.name[0])
        SET_TEXT(journal->offer_id, "%s", wishes->offer.offer_id);
    if (!journal->offer_id[0])
        return;
    journal->failed = true;
    journal->failure = FAILURE_NONE;
    SET_TEXT(journal->detail, "%s was %s on the host itself", version[0] ? version : "the artifact",
             version[0] ? "activated" : "removed");
}

/** The host has gone back by itself before the rollback came, and the destination hasn't come up. */
static bool is_down_at_destination(const struct unit_core *self)
{
    const struct journal *journal = &self->journal;
    const struct unit_report *report = &self->report;
    return is_rollback(self) && self->offer.offer_id[0] && journal->now.version[0] && !report->well &&
           !report->owes_undrain && !journal->goes_back &&
           (journal->failed || journal->owes_apply || report->worker.exits > 0);
}

static enum unit_state stay_at_destination(struct unit_core *self)
{
    struct journal *journal = &self->journal;
    char reason[ERROR_MESSAGE_BYTES];
    SET_TEXT(reason, "version %.100s failed to start: %s", journal->now.version, self->report.why);
    SET_TEXT(journal->next_offer, "%s", self->offer.offer_id);
    report_failure(self, journal->next_offer, journal->owes_apply ? FAILURE_HOOK : FAILURE_START);
    report_outcome(self, journal->next_offer, reason);
    journal->is_rollback = true;
    journal->on_trial = journal->by_hand = false;
    return STATE_NOTING;
}

/** For a person on this host, that is a change if something else was offered, and waits or has failed. */
static enum unit_state keep_version(struct unit_core *self, const struct unit_wishes *wishes)
{
    struct journal *journal = &self->journal;
    const bool other_waits =
        wishes->offer.name[0] && strcmp(wishes->offer.release.version, journal->now.version) != 0;
    report_outcome(self, self->offer.offer_id, NULL);
    journal->borrowed_hook_failed &= self->offer.offer_id[0] != '\0'; /* a person has looked into it */
    if (self->offer.offer_id[0])
        journal->by_hand = false;
    else if (other_waits || journal->failed)
        offer_overrule(self, wishes, journal->now.version);
    return STATE_NOTING;
}

/* --- its beginning --- */

static enum unit_state unlock_files(struct unit_core *self, const struct unit_event *event)
{
    const struct offer *command = &self->offer;
    self->journal.unlocked_ms = event->wall_ms + command->unlock_seconds * 1000;
    log_warn("unit", "files may be changed by hand", "artifact=%s seconds=%" PRIu64 " reason=\"%s\"",
             self->report.name, command->unlock_seconds, command->reason);
    if (!self->journal.failed)
        SET_TEXT(self->journal.detail, "unlocked for %" PRIu64 " s on the host: %s", command->unlock_seconds,
                 command->reason);
    report_outcome(self, "", NULL);
    return STATE_NOTING;
}

/** What was unpacked for an offer that waited, also before the agent's start, is of use to one that names its digest. */
static bool has_useless_version(const struct unit_core *self)
{
    const char *sha256 = self->offer.release.sha256, *prefetched = self->prefetch.former;
    if (prefetched[0] && strcmp(sha256, prefetched) != 0 && !self->offer.remove && !find_kept(self))
        return true; /* it must not cost a kept version its place */
    return sha256[0] ? self->report.hold.id[0] && strcmp(sha256, self->prepared.sha256) != 0
                     : self->needs_sweep;
}

enum unit_state offer_begin(struct unit_core *self, const struct unit_event *event)
{
    const struct offer *offer = &self->offer;
    const bool is_repeated = offer->is_retry
                                 ? !self->report.wants_retry
                                 : offer->offer_id[0] && strcmp(offer->offer_id, self->journal.offer_id) == 0;
    const bool is_stale = is_repeated || core_is_outdated(&self->journal, offer);
    const bool has_waited = report_is_waiting(&self->report, offer);
    self->is_offer_dealt = is_stale || offer->unlock_seconds > 0 || offer->restart;
    if (offer->unlock_seconds > 0)
        return unlock_files(self, event);
    if (offer->restart)
        return restart_begin(self, event);
    if (is_stale) /* the control plane hadn't heard yet */
        return watch_begin(self, event);
    if (has_waited && self->is_prepared)
        return offer_confirm(self, event);
    self->is_try_counted = false;
    log_info("unit", "an offer", "artifact=%s version=%s offer=%s action=%s", self->report.name,
             offer->release.version, offer->offer_id,
             offer->remove       ? "remove"
             : is_rollback(self) ? "revert"
                                 : "activate");
    if (!offer->offer_id[0] || has_waited)
        return offer_fetch(self, event);
    const bool must_clear = has_useless_version(self) && self->is_recorded;
    hold_end(self);
    return must_clear ? STATE_CLEARING : offer_fetch(self, event);
}

/* --- its version --- */

enum unit_state offer_fetch(struct unit_core *self, const struct unit_event *event)
{
    const struct offer *offer = &self->offer;
    const struct release *kept = find_kept(self);
    self->is_prepared = false;
    self->prepared = (struct release){0};
    if (offer->remove)
        return offer_confirm(self, event);
    self->prepared = kept ? *kept : offer->release;
    if (offer->release.signature[0])
        SET_TEXT(self->prepared.signature, "%s", offer->release.signature);
    return STATE_FETCHING;
}

enum unit_state after_fetching(struct unit_core *self, const struct unit_event *event)
{
    if (event->error.code == ERROR_CLOSED)
        return put_aside(self, event);
    if (has_failed(event))
        return refuse_offer(self, event->failure, event->error.message, "");
    self->prepared = event->release;
    return is_rollback(self) && find_kept(self) ? offer_confirm(self, event) : STATE_CHECKING;
}

enum unit_state after_checking(struct unit_core *self, const struct unit_event *event)
{
    if (event->error.code == ERROR_CLOSED)
        return put_aside(self, event);
    if (has_failed(event))
        return refuse_offer(self, event->error.code == ERROR_CONFLICT ? FAILURE_CHECK : FAILURE_VERIFICATION,
                            event->error.message, event->output);
    return offer_confirm(self, event);
}

/* --- its moment --- */

static enum unit_state follow_hold(struct unit_core *self, const struct unit_event *event,
                                   enum hold_verdict verdict)
{
    if (verdict != HOLD_IS_OVER)
        return verdict == HOLD_MUST_ASK ? STATE_ASKING_HOLD : put_aside(self, event);
    if (!is_in_use(self))
        return lease_begin(self, event);
    hold_end(self);
    return STATE_INSPECTING;
}

/** A node without contact to its leader can't know whether the version was rolled back meanwhile. Neither a rollback nor a person
 * waits for a window, and neither a first version nor one after maintenance disturbs anything. */
enum unit_state offer_confirm(struct unit_core *self, const struct unit_event *event)
{
    const struct offer *offer = &self->offer;
    self->is_prepared = offer->offer_id[0] != '\0';
    if (!core_is_wanted(self, event->wishes))
        return put_aside(self, event);
    if (event->wishes->is_held && offer->offer_id[0] && !is_rollback(self))
        return STATE_CONFIRMING;
    if (one_off_is_open(self->report.one_off.state) && offer->offer_id[0] && !offer_is_urgent(offer) &&
        !offer->remove && !is_in_use(self))
        return follow_hold(self, event,
                           hold_wait(self, HOLD_ONE_OFF,
                                     "a one-off command runs; `autonomy run --stop` ends it", event->now_ms));
    if (!offer->offer_id[0] || offer_is_urgent(offer) || !self->journal.now.version[0] || is_in_use(self) ||
        self->report.absence == ABSENCE_ENDING)
        return follow_hold(self, event, HOLD_IS_OVER);
    return follow_hold(self, event, hold_judge(self, event));
}

enum unit_state after_asking_hold(struct unit_core *self, const struct unit_event *event)
{
    return follow_hold(self, event, hold_take_answer(self, event));
}

/** An update from afar ends no worker that couldn't be started again. A person on this host may. */
enum unit_state after_inspecting(struct unit_core *self, const struct unit_event *event)
{
    const bool is_update = self->offer.offer_id[0] && !is_rollback(self);
    char reason[DETAIL_BYTES];
    if (has_failed(event) && is_update && event->has_keeper) {
        SET_TEXT(reason, "%s runs, and couldn't be started again if the new version failed: %s",
                 self->journal.now.version, event->error.message);
        return refuse_offer(self, FAILURE_VERIFICATION, reason, "");
    }
    if (!self->journal.now.version[0] && self->report.revision_fault[0] && !self->offer.remove) {
        SET_TEXT(reason, "it would start without its settings: %s", self->report.revision_fault);
        return refuse_offer(self, FAILURE_VERIFICATION, reason, "");
    }
    if (self->offer.remove && is_rollback(self) && self->journal.kept[1].version[0]) {
        SET_TEXT(reason, "a rollback doesn't uninstall it, because this host ran %s before",
                 self->journal.kept[1].version);
        return refuse_offer(self, FAILURE_VERIFICATION, reason, "");
    }
    if (self->offer.remove)
        self->journal.is_removed = is_update;
    self->is_offer_dealt = true;
    if (!is_in_use(self))
        return self->offer.is_retry && offer_goes_back(&self->offer) ? return_to_older(self, event)
                                                                     : switch_begin(self, event);
    return is_down_at_destination(self) ? stay_at_destination(self) : keep_version(self, event->wishes);
}
