/* From the journal's first record to a version that runs, or back; and the watch over what runs. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/flags/flags.h"
#include "agent/install/current.h"
#include "agent/install/fetch.h"
#include "agent/install/hooks.h"
#include "agent/install/links.h"
#include "agent/install/unit_internal.h"
#include "agent/worker/group_limits.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/logger.h"

#define LOOK_MS        100u
#define RECORD_MS      5000u /* between two tries to write the journal */
#define PROBE_START_MS 250u  /* between two questions while a worker comes up */
#define SETTLED_MS     2000u /* a worker without a probe is up when it has run so long */
#define EXITS_UNWELL   3u    /* of a new version that hasn't once run for limits.crash_seconds */

/* --- words --- */

void activate_describe(char out[DETAIL_BYTES], const char *reason, const char *run)
{
    char lines[DETAIL_BYTES] = "";
    const int length = snprintf(out, DETAIL_BYTES, "%.600s", reason), left = (int)DETAIL_BYTES - length - 20;
    if (run)
        keeper_last_lines(run, lines, (size_t)left);
    if (lines[0])
        snprintf(out + length, DETAIL_BYTES - (size_t)length, "; last lines:\n%.*s", left, lines);
}

void activate_dealt(struct unit *self, const char *offer_id, const char *reason)
{
    struct journal *journal = &self->journal;
    if (reason)
        log_warn("unit", "it failed", "artifact=%s offer=%s why=\"%.300s\"", self->name, offer_id, reason);
    if (offer_id[0]) {
        memcpy(journal->offer_id, offer_id, strlen(offer_id) + 1);
        journal->failed = reason != NULL;
        snprintf(journal->detail, sizeof journal->detail, "%s", reason ? reason : "");
        return;
    }
    pthread_mutex_lock(&self->lock);
    snprintf(self->report.answer, sizeof self->report.answer, "%s", reason ? reason : "");
    pthread_mutex_unlock(&self->lock);
}

/* --- the worker --- */

enum error_code activate_load(struct unit *self, const struct release *release, struct error *error)
{
    char version[PATH_TEXT_BYTES];
    struct artifact artifact = {0};
    struct arena arena;
    path_join(version, self->versions, release->sha256);
    arena_init(&arena, ARTIFACT_MEMORY);
    if (release->sha256[0] && (artifact_read(version, &arena, &artifact, error) != ERROR_OK ||
                               artifact_fill(&artifact, &arena, error) != ERROR_OK)) {
        arena_done(&arena);
        return error->code;
    }
    arena_done(&self->arena);
    self->arena = arena;
    self->artifact = artifact;
    memcpy(self->loaded, release->sha256, sizeof self->loaded);
    self->probe = (struct probe_result){0};
    self->probe_at_ms = 0;
    self->sample_at_ms = 0; /* else the last version's counts would be reported as this one's */
    return ERROR_OK;
}

bool activate_knows(const struct unit *self)
{
    return strcmp(self->loaded, self->journal.now.sha256) == 0;
}

/** Sees to it that a keeper looks after this version's worker, and nobody after another one's. */
static void hold_worker(struct unit *self, const struct release *release, struct keeper_status *out)
{
    struct error error = {0};
    if (keepers_look(&self->keepers, release->sha256, out))
        return;
    if (keepers_busy_elsewhere(&self->keepers, release->sha256) &&
        keepers_stop(&self->keepers, &error) != ERROR_OK)
        log_error("unit", "an old worker can't be ended", "artifact=%s why=\"%s\"", self->name,
                  error.message);
    else if (keeper_pid(self->keepers.worker) == 0 &&
             keepers_start(&self->keepers, release->sha256, &error) != ERROR_OK)
        log_error("unit", "a worker can't be started", "artifact=%s why=\"%s\"", self->name, error.message);
}

/** Before a keeper starts, and again and again: group_limits.h says why. @return false: they can't be applied */
static bool hold_limits(const struct unit *self, struct error *error)
{
    const struct artifact_limits *limits = &self->artifact.worker.limits;
    struct group group;
    if (!limits->memory && !limits->cpu)
        return true;
    group_find(self->keepers.worker, &group);
    return group_limits_allow(limits, error) == ERROR_OK &&
           group_limits_set(&group, limits, error) == ERROR_OK;
}

/** A worker joins its group just after its start. */
static bool is_within_limits(const struct unit *self, const struct keeper_status *status)
{
    const struct artifact_limits *limits = &self->artifact.worker.limits;
    struct group group;
    if ((!limits->memory && !limits->cpu) || clock_monotonic_ms() < status->began_ms + SETTLED_MS)
        return true;
    group_find(self->keepers.worker, &group);
    return group_has(&group, status->worker);
}

static bool probe_address(const char *address, char why[KEEPER_REASON_BYTES])
{
    const int reason = sockets_probe(address);
    (void)text_print(why, KEEPER_REASON_BYTES, "%.64s: %s", address, strerror(reason));
    return reason == 0;
}

/** Asks the probe when it is time to; or takes the keeper's word, where that runs it. */
static void ask_probe(struct unit *self, const struct keeper_status *status, uint64_t every_ms)
{
    const struct artifact_probe *wanted = &self->artifact.worker.probe;
    struct probe_result *result = &self->probe;
    if (!wanted->http && !wanted->tcp) {
        *result = status->probe;
        return;
    }
    if (clock_monotonic_ms() < self->probe_at_ms)
        return;
    if (wanted->http ? fetch_probe(wanted->http, result->why) : probe_address(wanted->tcp, result->why))
        *result = (struct probe_result){.passed = true};
    else
        result->failures++;
    self->probe_at_ms = clock_monotonic_ms() + every_ms;
}

/* --- the switch --- */

/** The links of this version, and none that only another one has. */
static void renew_links(struct unit *self, const struct release *now)
{
    const struct journal *journal = &self->journal;
    struct error error = {0};
    for (uint32_t i = 0; i < JOURNAL_KEPT_MAX + 2; i++) {
        const struct release *other = i < JOURNAL_KEPT_MAX    ? &journal->kept[i]
                                      : i == JOURNAL_KEPT_MAX ? &journal->now
                                                              : &journal->next;
        char version[PATH_TEXT_BYTES];
        struct artifact before = {0};
        struct arena arena;
        if (!other->version[0] || strcmp(other->sha256, now->sha256) == 0)
            continue;
        arena_init(&arena, ARTIFACT_MEMORY);
        path_join(version, self->versions, other->sha256);
        if (artifact_read(version, &arena, &before, &error) == ERROR_OK)
            links_remove(self->folder, &before, &self->artifact);
        arena_done(&arena);
    }
    error = (struct error){0};
    if (links_make(self->owner.settings, self->folder, &self->artifact, &error) != ERROR_OK)
        log_error("unit", "a link is missing", "artifact=%s why=\"%s\"", self->name, error.message);
}

void activate_relink(struct unit *self)
{
    const struct journal *journal = &self->journal;
    const char *wanted = journal->now.sha256;
    char found[SHA256_TEXT_BYTES];
    struct error error = {0};
    if ((!current_read(self->folder, found) || strcmp(found, wanted) != 0) &&
        current_switch(self->folder, wanted, &error) == ERROR_OK)
        log_warn("unit", "the link to the version in use had been moved", "artifact=%s", self->name);
    for (size_t i = 0; i < JOURNAL_KEPT_MAX && journal->kept[i].version[0] && error.code == ERROR_OK; i++)
        (void)!current_prepare(self->folder, journal->kept[i].sha256, &error);
    if (error.code != ERROR_OK || (activate_knows(self) && links_make(self->owner.settings, self->folder,
                                                                      &self->artifact, &error) != ERROR_OK))
        log_warn("unit", "a link can't be made again", "artifact=%s why=\"%s\"", self->name, error.message);
}

/** A version that has run here before isn't kept from coming back. */
static enum error_code check_limits(const struct unit *self, struct error *error)
{
    if (self->journal.next_is_back || group_limits_allow(&self->artifact.worker.limits, error) == ERROR_OK)
        return ERROR_OK;
    return error_prefix(error, "worker.limits can't be applied");
}

/** Stops what runs, unless it is this version already; points to it. All that may fail comes before that. */
static enum error_code change_over(struct unit *self, const struct release *release, struct error *error)
{
    struct keeper_status status;
    const bool runs = release->version[0] && keepers_look(&self->keepers, release->sha256, &status);
    if (activate_load(self, release, error) != ERROR_OK || check_limits(self, error) != ERROR_OK ||
        (release->version[0] && current_prepare(self->folder, release->sha256, error) != ERROR_OK) ||
        (!self->journal.next_is_back && links_claim(self->folder, &self->artifact, error) != ERROR_OK) ||
        (!runs && keepers_stop(&self->keepers, error) != ERROR_OK) ||
        current_switch(self->folder, release->sha256, error) != ERROR_OK)
        return error->code;
    renew_links(self, release);
    return ERROR_OK;
}

/** The same on the way back, where a worker without its link is better than none, and no worker at all better than
 * one that didn't come up. @return false: what runs can't be ended */
static bool change_back(struct unit *self, const struct release *release)
{
    struct keeper_status status;
    struct error error = {0};
    const bool runs = release->version[0] && keepers_look(&self->keepers, release->sha256, &status),
               known = activate_load(self, release, &error) == ERROR_OK;
    if (!runs && keepers_stop(&self->keepers, &error) != ERROR_OK) {
        log_error("unit", "the way back is barred", "artifact=%s why=\"%s\"", self->name, error.message);
        return false;
    }
    if (current_switch(self->folder, release->sha256, &error) == ERROR_OK && known)
        renew_links(self, release);
    if (error.code != ERROR_OK)
        log_error("unit", "the version before isn't whole", "artifact=%s version=%s why=\"%s\"", self->name,
                  release->version, error.message);
    return true;
}

/** A worker may answer once, and end: it is up when the same one runs at the next look, too.
 * @param answered  who has answered */
static bool is_up(struct unit *self, const struct keeper_status *status, pid_t *answered)
{
    const bool asked = self->artifact.worker.probe.kind != PROBE_NONE;
    if (status->worker == 0 || *answered == status->worker)
        return status->worker > 0;
    if (asked)
        ask_probe(self, status, PROBE_START_MS);
    if (asked ? self->probe.passed : clock_monotonic_ms() > status->began_ms + SETTLED_MS)
        *answered = status->worker;
    return false;
}

uint64_t activate_start_ms(const struct unit *self, const struct artifact_worker *worker)
{
    return worker->start_within_ms > 0 ? worker->start_within_ms
                                       : self->owner.settings->limits.start_seconds * 1000;
}

/** @return true: up; false with `reason`, which is empty when the agent stops */
static bool wait_until_up(struct unit *self, const struct release *release, char reason[KEEPER_REASON_BYTES])
{
    const uint64_t start_ms = activate_start_ms(self, &self->artifact.worker),
                   end_ms = clock_monotonic_ms() + start_ms;
    struct error unlimited = {0}; /* told once it is up */
    pid_t answered = 0;
    reason[0] = '\0';
    do { /* an agent that is to end starts it first: it may be away for a while */
        struct keeper_status status;
        (void)hold_limits(self, &unlimited);
        hold_worker(self, release, &status);
        if (status.exits > 0) {
            snprintf(reason, KEEPER_REASON_BYTES, "it stopped with %.80s", status.last);
            return false;
        }
        if (is_up(self, &status, &answered))
            return true;
        if (clock_monotonic_ms() > end_ms) {
            (void)text_print(reason, KEEPER_REASON_BYTES, "it wasn't up within %" PRIu64 " s: %s",
                             (start_ms + 999) / 1000, self->probe.why);
            return false;
        }
        if (unit_is_pressed(self, release)) {
            snprintf(reason, KEEPER_REASON_BYTES, "another version was requested during its startup");
            return false;
        }
        clock_sleep(LOOK_MS);
    } while (!unit_is_stopping(self));
    return false;
}

void activate_leave_offer(struct unit *self, const char *version)
{
    struct journal *journal = &self->journal;
    self->owner.changed(self->owner.context); /* answers that are on their way are too old */
    pthread_mutex_lock(&self->lock);
    const struct offer *waiting = &self->wanted[WISH_CONTROL_PLANE];
    if (waiting->name[0])
        memcpy(journal->offer_id, waiting->offer_id, sizeof journal->offer_id);
    pthread_mutex_unlock(&self->lock);
    if (!journal->offer_id[0])
        return;
    journal->failed = true;
    snprintf(journal->detail, sizeof journal->detail, "%s was %s on the host itself",
             version[0] ? version : "the artifact", version[0] ? "activated" : "removed");
}

/** `next` runs: it is `now` from here on. */
static void take_over(struct unit *self)
{
    struct journal *journal = &self->journal;
    const char *version = journal->next.version;
    activate_dealt(self, journal->next_offer, NULL);
    journal->by_hand = !journal->next_offer[0];
    if (journal->by_hand)
        activate_leave_offer(self, version);
    journal->step = STEP_RESTING;
    journal->now = journal->next;
    journal->activated_ms = clock_utc_ms();
    journal->on_trial =
        !journal->next_is_back && !journal->goes_back; /* a failed trial would undo the rollback */
    self->up_ms = clock_monotonic_ms();
    journal_keep(journal, &journal->now, self->owner.settings->limits.versions);
    for (size_t i = 1; i < JOURNAL_KEPT_MAX; i++)
        journal->kept[i].was_rolled_back |= journal->is_one_way;
    journal->is_removed &= !version[0];
    log_info("unit", version[0] ? "activated" : "removed", "artifact=%s version=%s", self->name,
             journal->now.version);
}

/** @param output  gets the run folder that says more about a failure; NULL: there is none */
static bool bring_up_next(struct unit *self, char why[KEEPER_REASON_BYTES], const char **output)
{
    const struct release *next = &self->journal.next;
    struct keeper_status status;
    struct error error = {0};
    const bool was_applied = next->version[0] && keepers_look(&self->keepers, next->sha256, &status);
    if (hooks_run_before(self, &error) != ERROR_OK || change_over(self, next, &error) != ERROR_OK ||
        (!was_applied && hooks_run_apply(self, &error) != ERROR_OK)) {
        (void)text_print(why, KEEPER_REASON_BYTES, "%s", error.message);
        *output = error.code == ERROR_CONFLICT ? self->keepers.check : NULL;
        return false;
    }
    *output = self->keepers.worker;
    return self->artifact.worker.command_count == 0 || wait_until_up(self, next, why);
}

/** `detail` says why. Once a one-way switch has happened, the failed version stays. */
static void abandon_next(struct unit *self, bool was_applied)
{
    struct journal *journal = &self->journal;
    char in_use[SHA256_TEXT_BYTES], reason[DETAIL_BYTES];
    const struct release left = journal->now;
    journal->step = STEP_RETURNING;
    if (!journal->is_one_way || !current_read(self->folder, in_use) ||
        strcmp(in_use, journal->next.sha256) != 0)
        return;
    memcpy(reason, journal->detail, sizeof reason);
    take_over(self);
    activate_dealt(self, journal->next_offer, reason);
    journal->on_trial = false;
    journal->next = left; /* its `apply` is then owed as after a rollback that was undone */
    journal->goes_back = true;
    journal->owes_apply = !was_applied;
}

/** The journal says SWITCHING. */
static void go_forward(struct unit *self)
{
    struct journal *journal = &self->journal;
    char why[KEEPER_REASON_BYTES], reason[ERROR_MESSAGE_BYTES + 160];
    const char *output;
    const bool up = bring_up_next(self, why, &output);
    if (!up && unit_is_stopping(self))
        return;
    if (up) {
        take_over(self);
    } else {
        if (journal->next.version[0])
            snprintf(reason, sizeof reason, "version %.100s failed to start: %s", journal->next.version, why);
        else
            snprintf(reason, sizeof reason, "it can't be removed: %s", why);
        activate_describe(journal->detail, reason, output);
        abandon_next(self, output == self->keepers.worker);
    }
    (void)unit_record(self);
}

/** Whether the next start would go forward, whatever became of the switch. */
static bool is_begun_on_disk(const struct unit *self)
{
    struct journal there;
    struct error error = {0};
    const enum error_code code = journal_read(self->journal_path, &there, &error);
    return code == ERROR_OK ? there.step == STEP_SWITCHING : code == ERROR_IO;
}

/** A disk may have word of the switch, and take none of its end. Nobody hears of the end before that is there; meanwhile
 * the worker is looked after. */
static void record_refusal(struct unit *self)
{
    while (!unit_record(self) && is_begun_on_disk(self)) {
        const uint64_t again_ms = clock_monotonic_ms() + RECORD_MS;
        while (clock_monotonic_ms() < again_ms) {
            if (unit_is_stopping(self))
                return;
            activate_look(self);
            clock_sleep(LOOK_MS);
        }
    }
}

/** The journal says RETURNING, and `detail` why. */
static void go_back(struct unit *self)
{
    struct journal *journal = &self->journal;
    char why[KEEPER_REASON_BYTES], reason[DETAIL_BYTES];
    unit_publish(self, UNIT_RETURNING);
    if (!change_back(self, &journal->now))
        return; /* again in a moment */
    journal->owes_apply = true;
    self->apply_at_ms = 0;
    if (hooks_settle_debt(self) && activate_knows(self) && self->artifact.worker.command_count > 0 &&
        !wait_until_up(self, &journal->now, why)) {
        if (unit_is_stopping(self))
            return;
        log_error("unit", "the previous version doesn't start either", "artifact=%s version=%s why=\"%s\"",
                  self->name, journal->now.version, why);
    }
    memcpy(reason, journal->detail, sizeof reason);
    activate_dealt(self, journal->next_offer, reason);
    if (!journal->failed)
        journal->detail[0] = '\0'; /* nobody had offered it */
    journal->step = STEP_RESTING;
    journal->activated_ms = clock_utc_ms();
    journal->on_trial = false; /* if it ends again and again, that isn't the activation's fault */
    record_refusal(self);
}

void activate_begin(struct unit *self, const struct release *next, const char *offer_id, bool is_back)
{
    struct journal *journal = &self->journal;
    CHECK(journal->step == STEP_RESTING, "one switch at a time");
    journal->step = STEP_SWITCHING;
    journal->next = *next;
    journal->next_is_back = is_back;
    journal->tries = 0;
    snprintf(journal->next_offer, sizeof journal->next_offer, "%s", offer_id);
}

/** Nothing was begun. A write that failed may have left word of it all the same: the next start must not go on with it. */
static void give_up(struct unit *self)
{
    struct journal *journal = &self->journal;
    journal->step = STEP_RESTING;
    activate_dealt(self, journal->next_offer,
                   "nothing was touched: the journal can't be written; `edgectl doctor` says more");
    record_refusal(self);
}

void activate_finish(struct unit *self)
{
    struct journal *journal = &self->journal;
    if (journal->step == STEP_SWITCHING) {
        unit_publish(self, UNIT_SWITCHING);
        if (++journal->tries > JOURNAL_TRIES_MAX) {
            snprintf(journal->detail, sizeof journal->detail, "the agent was ended %u times while %s came up",
                     JOURNAL_TRIES_MAX, journal->next.version);
            abandon_next(self, false);
        }
        if (!unit_record(self)) {
            if (--journal->tries == 0)
                give_up(self);
            return;
        }
    }
    if (journal->step == STEP_SWITCHING)
        go_forward(self);
    if (journal->step == STEP_RETURNING && !unit_is_stopping(self))
        go_back(self);
    if (journal->step == STEP_RESTING)
        prepare_sweep(self);
}

/** Nobody looks at it until it is up, and that may take long. */
static void report_restarting(struct unit *self)
{
    pthread_mutex_lock(&self->lock);
    self->report.well = false;
    self->report.worker = (struct keeper_status){0};
    snprintf(self->report.why, sizeof self->report.why, "it is being restarted");
    pthread_mutex_unlock(&self->lock);
    self->owner.changed(self->owner.context);
}

bool activate_restart(struct unit *self, char reason[DETAIL_BYTES])
{
    const struct release *now = &self->journal.now;
    char why[KEEPER_REASON_BYTES], sentence[ERROR_MESSAGE_BYTES];
    struct error error = {0};
    if (activate_load(self, now, &error) == ERROR_OK &&
        (self->artifact.worker.command_count == 0 || self->artifact.is_external))
        (void)error_set(&error, ERROR_CONFLICT, "%s %s has no worker", self->name, now->version);
    if (error.code == ERROR_OK)
        report_restarting(self);
    if (error.code != ERROR_OK || keepers_stop(&self->keepers, &error) != ERROR_OK) {
        activate_describe(reason, error.message, NULL);
        return false;
    }
    log_info("unit", "the worker is restarted", "artifact=%s version=%s", self->name, now->version);
    if (wait_until_up(self, now, why)) {
        activate_look(self); /* the report says that it is well */
        return true;
    }
    snprintf(sentence, sizeof sentence, "version %.100s failed to restart: %s", now->version, why);
    activate_describe(reason, sentence, self->keepers.worker);
    return false;
}

/* --- the watch --- */

/** How long another artifact may take to start. */
static uint64_t start_ms_of_other(const struct unit *self, const char *name)
{
    char path[PATH_TEXT_BYTES];
    struct artifact other = {0};
    struct error error = {0};
    struct arena arena;
    (void)text_print(path, sizeof path, "%s/artifacts/%s/current", self->owner.settings->state_dir, name);
    arena_init(&arena, ARTIFACT_MEMORY);
    (void)!artifact_read(path, &arena, &other, &error);
    arena_done(&arena);
    return activate_start_ms(self, &other.worker);
}

/** When the host starts, those come first that the worker needs, if they come up in time. */
static bool waits_for_others(const struct unit *self, char why[KEEPER_REASON_BYTES])
{
    const struct artifact_worker *worker = &self->artifact.worker;
    if (worker->start_after_count == 0 || keeper_pid(self->keepers.worker) != 0)
        return false;
    for (size_t i = 0; i < worker->start_after_count; i++)
        if (self->owner.is_on_its_way(self->owner.context, worker->start_after[i]) &&
            clock_monotonic_ms() <= self->opened_ms + start_ms_of_other(self, worker->start_after[i])) {
            snprintf(why, KEEPER_REASON_BYTES, "it waits for %.100s", worker->start_after[i]);
            return true;
        }
    return false;
}

/** @return how the worker of `now` does; `why` says what isn't well, as far as that is known */
static bool ask_worker(struct unit *self, struct keeper_status *status, char why[KEEPER_REASON_BYTES])
{
    const struct artifact_probe *probe = &self->artifact.worker.probe;
    struct error unlimited = {0};
    if (waits_for_others(self, why))
        return false;
    const bool limited = hold_limits(self, &unlimited);
    hold_worker(self, &self->journal.now, status);
    if (status->worker == 0) {
        self->probe.passed = false;
        snprintf(why, KEEPER_REASON_BYTES, "it doesn't run: %.100s",
                 status->last[0] ? status->last : "it is being started");
        return false;
    }
    if (probe->kind != PROBE_NONE) {
        ask_probe(self, status, probe->every_ms);
        memcpy(why, self->probe.why, KEEPER_REASON_BYTES);
        if (!self->probe.passed || self->probe.failures >= PROBE_FAILURES_UNWELL)
            return false;
    }
    if (limited && is_within_limits(self, status))
        return true;
    (void)text_print(why, KEEPER_REASON_BYTES, "it runs without worker.limits: %s",
                     limited ? "it isn't in its control group; `edgectl restart` puts it there"
                             : unlimited.message);
    return false;
}

/** Not more often than the probe is asked: it may take a while. */
static void take_sample(struct unit *self, const struct keeper_status *status)
{
    const struct artifact_metrics *metrics = &self->artifact.worker.metrics;
    if (status->worker > 0 && clock_monotonic_ms() < self->sample_at_ms)
        return;
    sample_take(self->keepers.worker, status, metrics, &self->sample);
    if (!self->sample.unmeasured[0]) /* else nobody knows what the warm-up ends with */
        counters_warm(&self->warm_up, metrics, status->began_ms, clock_monotonic_ms(), &self->sample.counted);
    self->sample_at_ms = clock_monotonic_ms() + self->artifact.worker.probe.every_ms;
}

/** What the version in use wants. A journal that was made anew may not know what it is called. */
static bool learn(struct unit *self, char why[KEEPER_REASON_BYTES])
{
    struct release *now = &self->journal.now;
    struct error error = {0};
    if (activate_knows(self))
        return true;
    if (activate_load(self, now, &error) != ERROR_OK) {
        snprintf(why, KEEPER_REASON_BYTES, "%.*s", (int)KEEPER_REASON_BYTES - 1, error.message);
        return false;
    }
    if (now->version[0] && strncmp(now->version, now->sha256, strlen(now->version)) == 0) {
        snprintf(now->version, sizeof now->version, "%s", self->artifact.version);
        self->journal.kept[0] = *now;
        (void)unit_record(self);
        unit_publish(self, self->report.doing);
    }
    return true;
}

void activate_look(struct unit *self)
{
    struct unit_report *report = &self->report;
    struct keeper_status status = {0};
    struct error error = {0};
    char why[KEEPER_REASON_BYTES] = "";
    const bool known = learn(self, why);
    bool well = known && self->journal.now.version[0] != '\0';
    if (!known) /* whatever runs goes on */
        (void)keepers_look(&self->keepers, self->journal.now.sha256, &status);
    else if (!hooks_settle_debt(self))
        snprintf(why, sizeof why, "its `apply` hook fails; see check/log in its folder");
    else if (self->artifact.worker.command_count > 0)
        well = ask_worker(self, &status, why);
    else if (keeper_pid(self->keepers.worker) > 0)
        (void)!keepers_stop(&self->keepers, &error); /* one that came late */
    else
        sockets_close(&self->keepers.sockets); /* no worker is to come */
    well &= !self->journal.owes_apply;
    take_sample(self, &status);
    pthread_mutex_lock(&self->lock);
    const bool changed = report->well != well || report->worker.exits < status.exits || !self->looked;
    self->looked = true;
    report->well = well;
    report->is_external = self->artifact.is_external;
    report->unreadable = !known;
    report->worker = status;
    report->sample = self->sample;
    report->files = well && self->artifact.worker.command_count == 0;
    for (size_t i = 0; i < AGENT_READERS_MAX; i++)
        (void)text_print(report->readers[i], sizeof report->readers[i], "%s",
                         i < self->artifact.reader_count ? self->artifact.readers[i] : "");
    if (well || why[0])
        memcpy(report->why, well ? "" : why, well ? 1 : sizeof why);
    pthread_mutex_unlock(&self->lock);
    if (changed)
        self->owner.changed(self->owner.context);
}

/** There is a version before this one: the journal says that it is on its way back to it. */
static void plan_return(struct journal *journal)
{
    journal->step = STEP_RETURNING;
    journal->next = journal->now;
    journal->now = journal->kept[1];
    memcpy(journal->next_offer, journal->offer_id, sizeof journal->next_offer);
    memmove(&journal->kept[0], &journal->kept[1], sizeof journal->kept - sizeof journal->kept[0]);
    journal->kept[JOURNAL_KEPT_MAX - 1] = (struct release){0};
}

void activate_undo_offer(struct unit *self, const char *reason)
{
    struct journal *journal = &self->journal;
    journal->offer_id[0] = '\0';
    plan_return(journal);
    snprintf(journal->detail, sizeof journal->detail, "%s", reason);
    if (unit_record(self))
        activate_finish(self);
    unit_publish(self, UNIT_RESTING);
}

/** The time that it took to come up doesn't count. */
static void end_trial(struct unit *self, const struct keeper_status *status)
{
    const uint64_t up_ms = status->began_ms > self->up_ms ? status->began_ms : self->up_ms;
    if (status->worker == 0 ||
        clock_monotonic_ms() < up_ms + self->owner.settings->limits.crash_seconds * 1000)
        return;
    self->journal.on_trial = false;
    (void)unit_record(self);
}

void activate_watch(struct unit *self)
{
    struct journal *journal = &self->journal;
    char reason[ERROR_MESSAGE_BYTES], detail[DETAIL_BYTES];
    struct error error = {0};
    activate_look(self);
    const struct keeper_status *status = &self->report.worker; /* written by this thread only */
    if (journal->on_trial && edge_flags_were_staged_since(self->owner.flags, self->up_ms)) {
        journal->on_trial = false; /* the flag may be to blame now, so the plans decide */
        (void)unit_record(self);
    }
    if (journal->on_trial)
        end_trial(self, status);
    if (status->exits < EXITS_UNWELL || !journal->on_trial ||
        status->began_ms == 0) /* it may have run for long before those exits */
        return;
    snprintf(reason, sizeof reason,
             "%.100s ended %" PRIu32 " times and hasn't once run for %" PRIu64 " s: %.100s",
             journal->now.version, status->exits, self->owner.settings->limits.crash_seconds, status->last);
    activate_describe(detail, reason, self->keepers.worker);
    if (!journal->is_one_way && journal->kept[1].version[0] &&
        activate_load(self, &journal->kept[1], &error) == ERROR_OK) {
        plan_return(journal);
        memcpy(journal->detail, detail, sizeof detail);
    } else { /* there is nothing to go back to: it is started again, by and by */
        activate_dealt(self, journal->offer_id, detail);
        journal->on_trial = false;
    }
    if (unit_record(self))
        activate_finish(self);
    unit_publish(self, UNIT_RESTING);
}
