#include "agent/core/report.h"

#include "agent/core/steps.h"

const char *const unit_doing_names[] = {"resting",  "fetching",  "unpacking",
                                        "checking", "switching", "returning"};

/* --- outcomes --- */

/** Whole lines if possible. */
static const char *find_tail(const char *output, size_t room)
{
    const size_t length = strlen(output);
    if (length <= room)
        return output;
    const char *line_end = strchr(output + length - room - 1, '\n');
    return line_end && line_end[1] ? line_end + 1 : output + length - room;
}

void report_describe(char out[DETAIL_BYTES], const char *reason, const char *output)
{
    (void)text_print(out, DETAIL_BYTES, "%.600s", reason);
    const size_t used = strlen(out);
    const char *tail = find_tail(output, DETAIL_BYTES - used - 21);
    if (tail[0])
        (void)text_print(out + used, DETAIL_BYTES - used, "; last lines:\n%s", tail);
    utf8_mend(out); /* a long line is cut anywhere */
}

void report_outcome(struct unit_core *self, const char *offer_id, const char *reason)
{
    struct journal *journal = &self->journal;
    char id[OFFER_ID_BYTES], detail[DETAIL_BYTES]; /* either may be the journal's own */
    SET_TEXT(id, "%s", offer_id);
    SET_TEXT(detail, "%s", reason ? reason : "");
    if (reason)
        log_warn("unit", "it failed", "artifact=%s offer=%s why=\"%.300s\"", self->report.name, id, detail);
    if (!id[0]) {
        SET_TEXT(self->report.answer, "%s", detail);
        return;
    }
    SET_TEXT(journal->offer_id, "%s", id);
    SET_TEXT(journal->detail, "%s", detail);
    journal->failed = reason != NULL;
}

void report_failure(struct unit_core *self, const char *offer_id, enum artifact_failure failure)
{
    if (offer_id[0])
        self->journal.failure = failure;
}

/* --- what the core says --- */

/** A journal may have a failure without its kind. */
static enum artifact_failure find_failure(const struct journal *journal)
{
    if (!journal->failed)
        return FAILURE_NONE;
    return journal->failure == FAILURE_NONE && !journal->by_hand ? FAILURE_UNKNOWN : journal->failure;
}

void unit_note_journal(struct unit_core *self, enum unit_doing doing)
{
    const struct journal *journal = &self->journal;
    struct unit_report *report = &self->report;
    const bool is_other = strcmp(report->now.sha256, journal->now.sha256) != 0,
               is_switching = journal->step != STEP_RESTING;
    self->has_news |= is_other || (report->doing >= UNIT_SWITCHING) != (doing >= UNIT_SWITCHING) ||
                      report->failed != journal->failed || strcmp(report->offer_id, journal->offer_id) != 0 ||
                      strcmp(report->detail, journal->detail) != 0 ||
                      report->changed_ms != journal->changed_ms || report->by_hand != journal->by_hand ||
                      report->borrowed_hook_failed != journal->borrowed_hook_failed;
    report->well &= !is_other && !is_switching;
    if (is_other) {
        report->comparison.verdict = COMPARISON_PENDING;
        report->drain_failure[0] = report->late_folder[0] = '\0';
        report->worker = (struct keeper_status){0}; /* an owed `apply` may come before the next look */
    }
    report->doing = doing;
    report->now = journal->now;
    report->is_switching = is_switching;
    SET_TEXT(report->next_version, "%s", is_switching ? journal->next.version : journal->now.version);
    memcpy(report->offer_id, journal->offer_id, sizeof report->offer_id);
    memcpy(report->detail, journal->detail, sizeof report->detail);
    memcpy(report->kept, journal->kept, sizeof report->kept);
    report->failed = journal->failed;
    report->failure = find_failure(journal);
    report->activated_ms = journal->activated_ms;
    report->unlocked_ms = journal->unlocked_ms;
    report->changed_ms = journal->changed_ms;
    report->by_hand = journal->by_hand;
    report->is_one_way = journal->is_one_way && !is_switching;
    report->is_removed =
        journal->is_removed && !journal->now.version[0] && !is_switching && !journal_is_drained(journal);
    report->is_drained = journal_is_drained(journal);
    report->borrowed_hook_failed = journal->borrowed_hook_failed;
    report->rollback_has_failed = journal->is_rollback && journal->failed && !is_switching;
    report->owes_undrain &= !is_switching;
}

/** Why the host doesn't serve, although its worker may look healthy. NULL: the look decides */
static const char *find_obstacle(const struct unit_core *self, const struct unit_event *event)
{
    const struct journal *journal = &self->journal;
    if (event->loaded.is_readable && journal->owes_apply)
        return "its `apply` hook fails; see check/log in its folder";
    if (event->loaded.is_external && journal->borrowed_hook_failed)
        return "the `apply` hook of the version that it left has failed; see check/log in its folder";
    if (!event->look.is_healthy)
        return NULL;
    if (journal_is_drained(journal) && self->undrain_has_failed)
        return self->sides.owes_first_port ? "the earlier version's `undrain` can't restore the first port; "
                                             "release a version with `ports`"
                                           : "its `undrain` hook fails; see check/log in its folder";
    /* A resting host notes its arrival first. One that prepares the next version has a service to lose right now. */
    const bool is_arriving =
        journal_is_stranded(journal) && (self->state == STATE_WATCHING || !watch_finds_it_up(self, event));
    return journal_is_drained(journal) || is_arriving ? "it is starting" : NULL;
}

/* Counters that can't be read look like zeros, after which the next totals would count as a window. */
void report_take_sample(struct unit_report *self, struct rate_meter *meter,
                        const struct worker_sample *sample, uint64_t now_ms)
{
    const struct rate_counts totals = {sample->counted.ms, sample->counted.errors, sample->counted.requests};
    const bool is_blank = sample->unmeasured[0] && totals.requests == 0;
    self->sample = *sample;
    self->window = (struct rate_counts){0};
    const bool is_between_workers =
        self->worker.started_ms == 0 && self->doing >= UNIT_SWITCHING; /* the old one may stay */
    if (!is_blank && !is_between_workers)
        self->window = rate_measure(meter, self->worker.started_ms, totals, now_ms);
}

void unit_note_look(struct unit_core *self, const struct unit_event *event)
{
    const struct unit_look *look = &event->look;
    struct unit_report *report = &self->report;
    const char *obstacle = find_obstacle(self, event);
    const bool owes_undrain = look->is_healthy && self->undrain_has_failed;
    const bool well = look->is_healthy && self->journal.now.version[0] && !obstacle;
    const bool is_unprobed = look->worker.worker > 0 && !event->loaded.is_external &&
                             (!event->loaded.is_readable || self->journal.owes_apply);
    const bool has_exited = report->worker.exits < look->worker.exits;
    report->worker = look->worker;
    report_take_sample(report, &self->meter, &look->sample, event->now_ms);
    const enum failing failing = well ? rate_grade(report->window) : FAILS_FEW;
    self->has_news |= report->well != well || report->failing != failing ||
                      report->is_unprobed != is_unprobed || has_exited || !report->was_looked_at ||
                      report->owes_undrain != owes_undrain;
    self->loaded = event->loaded;
    report->was_looked_at = true;
    if (report->absence == ABSENCE_ENDING) {
        report->absence = ABSENCE_NONE;
        self->has_news = true;
    }
    report->failed_ms = report->well && !well ? event->now_ms : report->failed_ms;
    report->passed_ms = look->passed_ms;
    report->well = well;
    report->failing = failing;
    report->is_unprobed = is_unprobed;
    report->owes_undrain = owes_undrain;
    if (report->wants_retry && look->is_healthy &&
        self->journal.now.version[0]) { /* also before its `undrain` */
        report->wants_retry = false;
        self->has_news = true;
    }
    report->is_external = self->loaded.is_external;
    report->unreadable = !self->loaded.is_readable;
    SET_TEXT(report->output, "%s", find_tail(event->output, sizeof report->output - 1));
    report->files = well && !self->loaded.has_worker;
    memcpy(report->named, look->named, sizeof report->named);
    if (obstacle)
        SET_TEXT(report->why, "%s", obstacle);
    else if (well || look->why[0])
        SET_TEXT(report->why, "%s", well ? "" : look->why);
}

/* --- what readers make of it --- */

bool report_is_waiting(const struct unit_report *self, const struct offer *offer)
{
    return offer->offer_id[0] && strcmp(offer->offer_id, self->hold.id) == 0;
}

void report_add_wishes(struct unit_report *self, const struct unit_wishes *wishes)
{
    const struct offer *offer = &wishes->offer;
    const bool is_open = offer->name[0] && strcmp(offer->offer_id, self->offer_id) != 0,
               waits = report_is_waiting(self, offer);
    self->commanded = wishes->command.name[0] != '\0';
    self->offered = (self->doing != UNIT_RESTING && !restart_is_open(&self->restart)) || (is_open && !waits);
    SET_TEXT(self->waiting_version, "%s", waits ? offer->release.version : "");
    self->stop = wishes->stop != LEAVE_NONE ? report_drain_progress(self, DRAIN_FINISHED) : DRAIN_UNORDERED;
    if (wishes->refuses_stop)
        self->stop = DRAIN_FAILING;
    if (wishes->stop_refusal != NULL && (wishes->refuses_stop || !self->drain_failure[0]))
        SET_TEXT(self->drain_failure, "%s", wishes->stop_refusal);
}

enum drain_progress report_drain_progress(const struct unit_report *self, enum drain_progress others)
{
    const enum drain_progress own = self->absence == ABSENCE_OUT       ? DRAIN_FINISHED
                                    : self->absence == ABSENCE_FAILING ? DRAIN_FAILING
                                                                       : DRAIN_UNDER_WAY;
    return own > others ? own : others;
}

/** To the cluster, maintenance looks like a long restart, for which no version is blamed. */
static bool is_absent(const struct unit_report *self)
{
    return self->absence != ABSENCE_NONE && self->now.version[0] && !self->well;
}

enum artifact_health report_health(const struct unit_report *self)
{
    if (!self->now.version[0] || !self->was_looked_at || self->is_switching || is_absent(self) ||
        (self->doing >= UNIT_SWITCHING && !self->well))
        return ARTIFACT_HEALTH_UNKNOWN;
    return self->worker.restarts > 0 ? ARTIFACT_CRASHING : self->well ? ARTIFACT_HEALTHY : ARTIFACT_UNHEALTHY;
}

enum artifact_activity report_activity(const struct unit_report *self)
{
    if (self->is_switching)
        return self->doing == UNIT_RETURNING ? ACTIVITY_RETURNING : ACTIVITY_SWITCHING;
    if (self->doing == UNIT_SWITCHING || is_absent(self))
        return ACTIVITY_RESTARTING;
    return self->offered ? ACTIVITY_PREPARING : self->hold.id[0] ? ACTIVITY_WAITING : ACTIVITY_IDLE;
}
