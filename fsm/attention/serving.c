#include "fsm/attention/serving.h"

#include "base/amount.h"
#include "base/output.h"
#include "fsm/access/audience.h"
#include "fsm/attention/conditions.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/wanted/wanted.h"

#define COMMIT_MS   1000u  /* by which a reading may be older than the record of its report */
#define PULSE_MS    15000u /* by which it may come later, as after an election */
#define LOOP_MAX_MS 60000u /* after so long a run, the record wins over a reading of a crash loop */

const char *const serving_names[SERVING_COUNT] = {"down",   "crashing", "errors", "unknown",
                                                  "silent", "changing", "healthy"};

static uint64_t to_wall_ms(struct view *view, uint64_t state_ms)
{
    return store_wall_ms(reader_meta(view_reader(view)), state_ms);
}

/* --- the host --- */

uint64_t serving_silent_ms(struct view *view, const struct host *host)
{
    if (host->silent_ms != 0)
        return to_wall_ms(view, host->silent_ms);
    const struct pulse_host *unheard = pulses_find_unheard(view_pulses(view), host->host_id);
    return unheard != NULL ? unheard->silent_ms : 0;
}

bool serving_is_unconfirmed(struct view *view, const struct host *host)
{
    return pulses_find_unheard(view_pulses(view), host->host_id) != NULL &&
           serving_silent_ms(view, host) == 0;
}

bool serving_is_calm(struct view *view)
{
    const uint64_t *hosts = &reader_meta(view_reader(view))->tally[TALLY_HOSTS];
    const struct pulses *pulses = view_pulses(view);
    return hosts[HEALTH_UNWELL] + hosts[HEALTH_SILENT] == 0 &&
           (pulses == NULL || (pulses->unheard_count == 0 && pulses->lists_no_worker));
}

/* --- its record --- */

bool serving_was_left_down(const struct host_artifact *row)
{
    return host_last_status(row).health == ARTIFACT_UNHEALTHY;
}

/* An agent says "crashing" for an hour after the last exit. */
static void judge_recovery(struct view *view, struct verdict *self, struct attention_time *time)
{
    const struct host_artifact *row = self->row;
    const struct host_told *told = &row->told;
    const uint64_t healthy_ms = plan_earlier(row->since_ms, row->evidence.healthy_ms),
                   exited_ms = row->evidence.exited_ms,
                   up_ms = to_wall_ms(view, exited_ms > healthy_ms ? exited_ms : healthy_ms);
    const uint64_t usual_ms = told->restarts > 1 && up_ms > told->restarts_since_ms
                                  ? (up_ms - told->restarts_since_ms) / (told->restarts - 1)
                                  : 0;
    self->is_just_up = time_is_before(time, up_ms + SERVING_RECOVERY_MS);
    self->state =
        self->is_just_up || time_is_before(time, up_ms + 2 * usual_ms) ? SERVING_CRASHING : SERVING_YES;
}

/* An agent repeats its last failure until it has finished another offer. */
static bool has_failed_its_offer(const struct host_artifact *row)
{
    return row->told.failed && (text_same(row->told.offer_id, row->offer_id) ||
                                (text_given(row->told.on) && text_same(row->told.on, row->version)));
}

/* Only the agent knows how long a drain or a start may take. So a late switch is down once the agent has given up on it,
 * unless the old worker runs beside it. */
static void judge_switch(struct view *view, struct verdict *self, struct attention_time *time)
{
    const struct host_artifact *row = self->row;
    const enum artifact_activity activity = host_last_status(row).activity;
    const bool has_failed = activity != ACTIVITY_RESTARTING && has_failed_its_offer(row);
    /* A host may get its next offer while it is still returning from the last. One that has served since its failure
     * is in a new switch. */
    const uint64_t offered_ms = activity == ACTIVITY_RETURNING
                                    ? plan_earlier(row->offered_ms, row->evidence.down_ms)
                                    : amount_max(row->offered_ms, row->evidence.down_ms);
    const uint64_t began_ms =
        has_failed || activity == ACTIVITY_RETURNING ? to_wall_ms(view, offered_ms) : self->since_ms;
    self->is_secondary = row->evidence.ran_count == 0 || self->version == NULL;
    const bool is_late = (!self->is_secondary || host_activity_is_switch(activity)) &&
                         !time_is_before(time, began_ms + SERVING_SWITCH_MS);
    self->state = !self->is_secondary && is_late && has_failed && !row->told.is_beside ? SERVING_DOWN
                                                                                       : SERVING_CHANGING;
    self->is_late = is_late && self->state == SERVING_CHANGING;
    self->is_starting = !has_failed;
}

static struct verdict judge_record(struct view *view, const struct host_artifact *row,
                                   struct attention_time *time)
{
    struct host_status status = {.version = row->told.version}; /* all there is to nearly every row */
    if (!host_told_is_plain(&row->told) || host_has_facts(&row->told))
        status = host_last_status(row);
    const bool is_crashing = status.health == ARTIFACT_CRASHING;
    struct verdict self = {
        .since_ms = to_wall_ms(view, row->since_ms), .version = status.version, .row = row};
    if (text_given(row->told.version)) {
        self.state = SERVING_YES;
        if (is_crashing)
            judge_recovery(view, &self, time);
    } else if (row->told.facts.is_unprobed && row->told.facts.activity < ACTIVITY_SWITCHING) {
        self.state = SERVING_UNKNOWN;
        return self;
    } else if (is_crashing || status.health == ARTIFACT_UNHEALTHY ||
               row->told.facts.health == ARTIFACT_UNHEALTHY) {
        self.state = SERVING_DOWN;
    } else if (host_row_is_changing(row)) {
        judge_switch(view, &self, time);
    } else {
        self.is_secondary = host_row_has_nothing(row);
        const bool is_wanted =
            row->told.failed && row->version != NULL && !host_row_is_removal(row) && !row->told.by_hand;
        self.state = !self.is_secondary || is_wanted ? SERVING_DOWN : SERVING_ABSENT;
    }
    self.keeps_exiting = is_crashing && self.state != SERVING_YES;
    if (row->evidence.expects_recycling &&
        row->evidence.recent.has_recycled) /* its runs are meant to be short */
        self.is_just_up = false;
    else if (self.keeps_exiting && row->told.restarts > 0)
        self.since_ms = row->told.restarts_since_ms;
    return self;
}

/* --- its reading --- */

/* A host that alternates between two crashing versions reports few exits of each. */
static void add_loop(struct verdict *self, struct view *view, struct attention_time *time)
{
    const struct pulse_worker *worker = self->worker;
    if (worker == NULL || worker->loop_ago_ms == 0 ||
        !(text_given(worker->other_version) || self->row->told.failed))
        return;
    self->began_ms = view_pulses(view)->wall_ms - worker->loop_ago_ms;
    const uint64_t up_ms =
        to_wall_ms(view, plan_earlier(self->row->since_ms, self->row->evidence.healthy_ms));
    if (self->state == SERVING_YES && time_is_before(time, up_ms + LOOP_MAX_MS)) {
        self->state = SERVING_CRASHING;
        self->is_just_up = time_is_before(time, up_ms + SERVING_RECOVERY_MS);
    }
    self->keeps_exiting |= self->state <= SERVING_CRASHING;
}

static void date_trouble(struct verdict *self, struct view *view)
{
    const uint64_t down_ms = self->row->evidence.down_ms;
    self->began_ms = plan_earlier(self->began_ms, self->since_ms);
    if (self->state <= SERVING_CRASHING && down_ms != 0)
        self->began_ms = plan_earlier(self->began_ms, to_wall_ms(view, down_ms));
}

/* The pulses lag behind the record, so for a moment they have the errors of the worker's last process. */
static bool has_errors(const struct verdict *self, struct view *view)
{
    const uint64_t healthy_ms = self->row->evidence.healthy_ms;
    return self->worker != NULL && self->worker->rating != ERRORS_ACCEPTABLE &&
           (healthy_ms == 0 || view_pulses(view)->wall_ms - self->worker->heard_ago_ms + COMMIT_MS >=
                                   to_wall_ms(view, healthy_ms));
}

/* A first rate that is bad reaches the record before the pulses. */
static bool is_unrated(const struct verdict *self, struct view *view, struct attention_time *time)
{
    const struct evidence *evidence = &self->row->evidence;
    const uint64_t until_ms =
        amount_max(evidence_unrated_until_ms(evidence),
                   evidence->failing_ms != 0 && !self->has_errors ? evidence->failing_ms + PULSE_MS : 0);
    return until_ms != 0 && verdict_is_up(self) && time_is_before(time, to_wall_ms(view, until_ms));
}

/* @return whether the reading is newer than the record */
static bool add_reading(struct verdict *self, const struct pulses *pulses, uint64_t recorded_ms)
{
    const struct pulse_worker *worker = self->worker;
    const enum serving recorded = self->state;
    if (worker->is_down && self->row->told.facts.is_unprobed)
        return false; /* no probe has failed */
    const bool is_newer = pulses->records_are_behind && pulses->wall_ms - worker->heard_ago_ms > recorded_ms;
    if (is_newer) {
        const bool was_down = worker->down_ago_ms != 0 && worker->down_ago_ms < SERVING_RECOVERY_MS;
        self->state = worker->is_down                            ? SERVING_DOWN
                      : was_down || recorded == SERVING_CRASHING ? SERVING_CRASHING
                                                                 : SERVING_YES;
        self->is_just_up |= was_down;
        self->keeps_exiting &= self->state != SERVING_YES;
        self->is_late = self->is_starting = self->is_secondary = false;
    }
    /* No reading comes during a switch or a restart, so a worker that was down stays so until it is up. */
    if (self->state == SERVING_CHANGING && worker->is_down && !self->is_secondary) {
        self->state = SERVING_DOWN;
        self->is_late = false;
    }
    if (self->state == SERVING_YES && self->has_errors) {
        self->state = SERVING_ERRORS;
        self->is_minor = worker->rating == ERRORS_MINOR;
        self->is_secondary = self->row->told.files; /* their reading is the sum of their readers' */
    }
    const uint64_t began_ms = pulses->wall_ms - worker->began_ago_ms;
    if (verdict_is_sick(self) && (self->state != recorded || began_ms < self->since_ms))
        self->since_ms = began_ms;
    return is_newer;
}

static struct verdict judge_row(struct view *view, const struct host *host, const struct host_artifact *row,
                                struct attention_time *time)
{
    if (row == NULL || host_name_is_staged(row->told.name) || text_same(row->told.version, HOST_NO_VERSION))
        return (struct verdict){.state = SERVING_ABSENT};
    struct verdict self = judge_record(view, row, time);
    if (self.state == SERVING_ABSENT)
        return self;
    const bool is_stopped = maintenance_has_begun(&host_find_stopper(host, row)->stop);
    if (maintenance_has_begun(&host->maintenance) || is_stopped)
        return (struct verdict){.state = SERVING_ABSENT, .is_in_maintenance = true, .is_stopped = is_stopped};
    if (!host_row_is_agent(host, row)) /* at level 7, its reading is the sum of all workers */
        self.worker = pulses_find_worker(view_pulses(view), row->told.name, host->host_id, self.version);
    self.hides_output =
        self.worker != NULL && !audience_sees_scope(view, row->told.name, host->labels, host->label_count);
    const uint64_t recorded_ms = host->silent_ms != 0 ? host->silent_ms : row->since_ms;
    self.has_errors = has_errors(&self, view);
    add_loop(&self, view, time);
    const bool is_newer =
        self.worker != NULL && add_reading(&self, view_pulses(view), to_wall_ms(view, recorded_ms));
    date_trouble(&self, view);
    self.is_unrated = is_unrated(&self, view, time);
    if (is_newer)
        return self;
    const uint64_t silent_ms = serving_silent_ms(view, host);
    return silent_ms == 0 ? self
                          : (struct verdict){.state = SERVING_SILENT,
                                             .since_ms = silent_ms,
                                             .version = self.version,
                                             .row = row,
                                             .was_sick = verdict_is_harm(&self)};
}

/* Files are as sick as the worst reader that they name. If they name none, nothing shows which worker depends on them. */
struct verdict serving_judge(struct view *view, const struct host *host, const struct host_artifact *row,
                             struct attention_time *time)
{
    if (row == NULL || row->told.reader_count == 0)
        return judge_row(view, host, row, time);
    struct verdict self = judge_row(view, host, row, time);
    for (size_t i = 0;
         self.state != SERVING_ABSENT && self.state != SERVING_SILENT && i < row->told.reader_count; i++) {
        struct verdict reader = judge_row(view, host, host_artifact(host, row->told.readers[i]), time);
        if (reader.is_minor || reader.is_secondary || reader.state == SERVING_SILENT ||
            reader.state >= self.state)
            continue;
        reader.version = self.version;
        reader.is_secondary = reader.is_by_reader = true;
        self = reader;
    }
    return self;
}

/* --- what a verdict means --- */

bool verdict_is_sick(const struct verdict *self)
{
    return self->state <= SERVING_UNKNOWN;
}

bool verdict_is_up(const struct verdict *self)
{
    return self->state == SERVING_YES || self->state == SERVING_ERRORS || self->state == SERVING_CRASHING;
}

bool verdict_fails_most(const struct verdict *self)
{
    return verdict_is_up(self) && self->has_errors && self->worker != NULL &&
           rate_fails_most(
               (struct rate_counts){.errors = self->worker->errors, .requests = self->worker->requests});
}

bool verdict_is_usable(const struct verdict *self)
{
    return verdict_is_up(self) && !(self->state == SERVING_CRASHING && self->is_just_up) &&
           !verdict_fails_most(self);
}

uint64_t verdict_recovery_ms(const struct verdict *self)
{
    const struct host_artifact *row = self->row;
    return row->told.restarts + row->evidence.exits > 0 || row->told.failed || row->action == HOST_REVERT
               ? SERVING_RECOVERY_MS
               : 0;
}

bool verdict_is_harm(const struct verdict *self)
{
    return self->state <= SERVING_ERRORS && !self->is_minor && !self->is_secondary;
}

bool verdict_is_undated(const struct verdict *self)
{
    return self->is_starting ||
           (self->state == SERVING_ERRORS && (self->worker->is_undated || self->worker->is_excused));
}

bool verdict_is_down_since(const struct verdict *self, struct view *view, uint64_t wall_ms)
{
    const uint64_t down_ms = self->row != NULL ? self->row->evidence.down_ms : 0;
    return self->state != SERVING_YES && down_ms != 0 && to_wall_ms(view, down_ms) < wall_ms;
}

enum artifact_health verdict_health(const struct verdict *self)
{
    if (self->keeps_exiting)
        return ARTIFACT_CRASHING;
    if (self->state <= SERVING_ERRORS && !(self->is_secondary && host_row_has_nothing(self->row)))
        return ARTIFACT_UNHEALTHY;
    return self->state == SERVING_YES ? ARTIFACT_HEALTHY : ARTIFACT_HEALTH_UNKNOWN;
}

/* Is its detail about a version that the host has left? */
static bool has_left_its_failure(const struct verdict *self)
{
    const struct host_artifact *row = self->row;
    return row->told.failed && host_version_is_known(self->version) && !host_row_is_changing(row) &&
           !text_given(row->told.on) &&
           !(has_failed_its_offer(row) && text_same(row->version, self->version));
}

const char *verdict_explain(const struct verdict *self, struct arena *arena, const char **output)
{
    const struct pulse_worker worker = self->worker != NULL ? *self->worker : (struct pulse_worker){0};
    const uint64_t rate_bps = release_rate_bps((struct monitor_counts){worker.errors, worker.requests});
    *output = NULL; /* a reader's output is for those who may see that artifact's */
    if (self->is_by_reader)
        return arena_printf(arena, "its reader %s is %s", self->row->told.name,
                            self->is_starting ? "starting" : "unhealthy");
    *output = self->hides_output ? NULL : worker.output;
    if (self->state == SERVING_SILENT)
        return "its agent is silent, so its health is unknown";
    if (self->is_starting)
        return self->row->told.is_beside ? "its new worker is starting beside the old one"
                                         : "it hasn't come up yet";
    if (self->state == SERVING_ERRORS || verdict_fails_most(self))
        return arena_printf(arena, "it fails %s of its requests", words_percent(rate_bps, arena));
    if (self->state == SERVING_CRASHING)
        return "its worker is up again, but not for long yet";
    if (text_given(worker.reason))
        return self->hides_output ? output_remove(worker.reason, arena) : worker.reason;
    if (self->state == SERVING_UNKNOWN)
        return "its agent can't probe it";
    if (text_given(self->row->told.detail) && !has_left_its_failure(self))
        return words_failure(self->row->told.detail, arena, output);
    if (host_last_status(self->row).owes_undrain)
        return "its `undrain` hook fails";
    return "its worker is down, or fails its probe";
}

/* --- the hosts of one artifact --- */

void serving_count(struct serving_counts *self, const struct verdict *verdict)
{
    self->maintenance += verdict->is_in_maintenance;
    self->stopped += verdict->is_stopped;
    if (verdict->state == SERVING_ABSENT)
        return;
    self->hosts[verdict->state]++;
    self->total++;
    self->up += verdict_is_up(verdict);
    self->failing += verdict_fails_most(verdict);
    self->late += verdict->is_late;
    self->returning +=
        verdict->state == SERVING_CHANGING && verdict->row->told.facts.activity == ACTIVITY_RETURNING;
    self->interrupted += verdict->is_late && !verdict->is_secondary && !verdict->row->told.is_beside;
    self->harmed += verdict_is_harm(verdict);
    self->lost += verdict->was_sick || verdict->state == SERVING_UNKNOWN;
}

bool serving_is_stalled(const struct serving_counts *self)
{
    return self->up == 0 && self->interrupted > 0;
}

/* --- errors --- */

/* Until a version is accepted, its own errors mustn't raise its limit. No baseline excuses a failing grade, since it may date
 * from an outage. */
struct error_limits serving_find_limits(const struct plan *plan)
{
    struct release_score score = plan->guard.score;
    if (!plan->guard.has_completed)
        score.seen = (struct monitor_counts){0};
    const uint64_t excused_bps = release_score_final_limit_bps(&score);
    return (struct error_limits){amount_min(excused_bps, RATE_FAILING_BPS), excused_bps};
}
