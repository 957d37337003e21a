#include "fsm/fleet/evidence.h"

#include <string.h>

#include "base/amount.h"
#include "fsm/fleet/host_guess.h"
#include "fsm/fleet/host_internal.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/health/monitor_rule.h"

#define OWN_TRIAL_MS 3600000u /* after which a worker that no plan has proven is no longer "being released" */
#define RECENT_EXIT_MS 120000u /* a worker that has exited since then counts as failing */
#define CLOSE_WATCH_MS 60000u  /* of a worker that fails nearly everything; later, other news brings a look */
#define RECYCLE_MS     60000u  /* in which a worker must be healthy again after a clean exit */

static const struct field evidence_fields[] = {
    ROW(evidence, has_worker, FIELD_BOOL),
    ROW(evidence, exits, FIELD_U64),
    ROW(evidence, exited_ms, FIELD_U64),
    ROW(evidence, counts, FIELD_BOOL),
    ROW_AS(evidence, counted.errors, "errors", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW_AS(evidence, counted.requests, "requests", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW(evidence, healthy_ms, FIELD_U64),
    ROW(evidence, unhealthy_ms, FIELD_U64),
    ROW(evidence, crashes, FIELD_U64),
    ROW(evidence, is_proven, FIELD_BOOL),
    ROW(evidence, culprit, FIELD_NAME),
    ROW(evidence, excused, FIELD_TEXTS, .count_offset = offsetof(struct evidence, excused_count),
        .max = EVIDENCE_EXCUSED_MAX),
    ROW(evidence, asked, FIELD_U64),
    ROW(evidence, asked_ms, FIELD_U64),
    ROW(evidence, answered_ms, FIELD_U64),
    ROW(evidence, ran, FIELD_TEXTS, .count_offset = offsetof(struct evidence, ran_count),
        .max = EVIDENCE_RAN_MAX),
    ROW(evidence, recent, FIELD_STRUCT, .schema = &baseline_schema, .level = ADDED_LATER),
    ROW(evidence, expects_recycling, FIELD_BOOL, .level = ADDED_LATER),
    ROW(evidence, paused_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(evidence, down_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(evidence, failing_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(evidence, process, FIELD_U64, .level = LEVEL_8),
    ROW(evidence, counted_up_ms, FIELD_U64, .level = LEVEL_8),
    ROW(evidence, lacks_rate, FIELD_BOOL, .level = LEVEL_8),
    ROW(evidence, good_ms, FIELD_U64, .level = LEVEL_8),
    ROW(evidence, is_sound, FIELD_BOOL, .level = LEVEL_8),
    ROW(evidence, switched_ms, FIELD_U64, .level = LEVEL_8),
    ROW(evidence, overwhelmed_ms, FIELD_U64, .level = LEVEL_8),
    ROW(evidence, is_agent, FIELD_BOOL, .level = LEVEL_8),
    ROW(evidence, undrained_ms, FIELD_U64, .level = LEVEL_8),
};
const struct schema evidence_schema = SCHEMA("host evidence", struct evidence, evidence_fields);

bool evidence_is_reader(const struct host_told *files, const char *worker)
{
    return files->reader_count == 0 || text_is_listed(files->readers, files->reader_count, worker);
}

bool evidence_has_active_worker(const struct host_artifact *row)
{
    return row->evidence.has_worker && !host_row_is_stopped(row);
}

bool evidence_has_readers(const struct host_artifact *row)
{
    return row->told.files && !row->evidence.is_agent;
}

/* A new agent must keep the workers up that were up before it. After its proof, their trouble is their own. */
static bool judges_agent(const struct host_artifact *agent, const struct host_artifact *worker)
{
    return agent->version != NULL && agent->action == HOST_ACTIVATE && !agent->evidence.is_proven &&
           !evidence_was_failing(agent, worker->told.name) && !evidence_is_switching(worker) &&
           worker->offered_ms <= agent->offered_ms && worker->start.given_ms <= agent->offered_ms;
}

static bool is_judged_by(const struct host_artifact *row, const struct host_artifact *worker)
{
    if (row->evidence.has_worker)
        return worker == row;
    if (row->evidence.is_agent && !judges_agent(row, worker))
        return false;
    return evidence_has_active_worker(worker) && worker->on != NULL &&
           evidence_is_reader(&row->told, worker->told.name);
}

bool evidence_says_up(const struct host_told *told)
{
    return text_given(told->version);
}

static bool is_up(const struct host_artifact *row)
{
    return evidence_says_up(&row->told);
}

bool evidence_is_overdue(const struct host *host, const struct host_artifact *row, uint64_t now_ms,
                         uint64_t patience_ms)
{
    return host->silent_ms != 0 || (host->answers && row != NULL && row->evidence.asked != 0 &&
                                    now_ms >= row->evidence.asked_ms + patience_ms);
}

bool evidence_is_switching(const struct host_artifact *row)
{
    if (!host_has_facts(&row->told))
        return host_guess_busy(row);
    const enum artifact_activity activity = host_last_status(row).activity;
    return activity != ACTIVITY_IDLE && activity != ACTIVITY_WAITING;
}

bool evidence_is_failing(const struct host_artifact *row, uint64_t now_ms)
{
    const struct evidence *self = &row->evidence;
    return evidence_has_active_worker(row) &&
           (!is_up(row) || (self->exited_ms != 0 && now_ms < self->exited_ms + RECENT_EXIT_MS));
}

bool evidence_was_failing(const struct host_artifact *row, const char *worker)
{
    return text_is_listed(row->evidence.excused, row->evidence.excused_count, worker);
}

static bool is_being_released(const struct host_artifact *row, uint64_t now_ms)
{
    return row->version != NULL && now_ms < row->offered_ms + OWN_TRIAL_MS && row->action == HOST_ACTIVATE &&
           !row->evidence.is_proven;
}

/* --- the error rate --- */

uint64_t evidence_unrated_until_ms(const struct evidence *self)
{
    return self->has_worker && self->lacks_rate && self->healthy_ms != 0
               ? self->healthy_ms + EVIDENCE_UNRATED_MS
               : 0;
}

bool evidence_is_unrated(const struct host_artifact *row, uint64_t now_ms)
{
    return now_ms < evidence_unrated_until_ms(&row->evidence);
}

bool evidence_has_good_rate(const struct host_artifact *row, uint64_t now_ms)
{
    return is_up(row) && !evidence_is_unrated(row, now_ms) && row->told.facts.failing == FAILS_FEW;
}

bool evidence_has_served(const struct host_artifact *row)
{
    return row->evidence.ran_count > 0 || text_given(row->told.version);
}

static bool may_be_overwhelmed(const struct host_artifact *row)
{
    return row->evidence.switched_ms != 0 && row->told.facts.failing == FAILS_NEARLY_ALL;
}

uint64_t evidence_next_look_ms(const struct evidence *self, uint64_t now_ms)
{
    if (self->overwhelmed_ms == 0 || now_ms >= self->overwhelmed_ms + CLOSE_WATCH_MS)
        return 0;
    return now_ms + EVIDENCE_LOOK_MS - (now_ms - self->overwhelmed_ms) % EVIDENCE_LOOK_MS;
}

/* A worker that has served well for a while is left alone, or an outage would make a whole fleet report each second. */
bool evidence_awaits_counts(const struct host_artifact *row, uint64_t now_ms)
{
    const struct evidence *self = &row->evidence;
    return evidence_is_unrated(row, now_ms) ||
           (may_be_overwhelmed(row) && now_ms < self->failing_ms + CLOSE_WATCH_MS &&
            rate_fails_most(
                (struct rate_counts){.errors = self->counted.errors, .requests = self->counted.requests}));
}

bool evidence_counts_are_news(const struct host_artifact *row, struct rate_counts totals, uint64_t now_ms)
{
    const struct evidence *self = &row->evidence;
    return (evidence_is_unrated(row, now_ms) && totals.requests >= RATE_REQUESTS_MIN) ||
           (may_be_overwhelmed(row) &&
            rate_is_overwhelming(totals, self->counted_up_ms) != (self->overwhelmed_ms != 0));
}

/* A process that exits before it has a rate leaves the question to the next one. A restart may be too quick for any report to show
 * the worker down, so its health begins again here. */
static void begin_process(struct evidence *self, const struct host_worker *worker, uint64_t now_ms)
{
    const uint64_t changes = definitions_find_changes(self->recent.definitions, worker->recent.definitions);
    self->lacks_rate = worker->counts && (self->lacks_rate || self->recent.usage.requests > 0);
    self->is_sound &= worker->counts && (changes & DEFINES_ERROR_RATE) == 0;
    self->switched_ms = self->is_sound ? now_ms : 0;
    self->overwhelmed_ms = 0;
    self->healthy_ms = worker->recent.has_recycled ? self->healthy_ms : 0;
}

/* Call it while the evidence still has the last report's counters. @return whether plans must look again */
static bool take_rate(struct host_artifact *row, const struct host_told *told, uint64_t now_ms)
{
    struct evidence *self = &row->evidence;
    const struct evidence before = *self;
    if (told == NULL || told->worker.process == 0)
        return false;
    const struct host_worker *worker = &told->worker;
    self->lacks_rate &= self->healthy_ms == 0 || evidence_is_unrated(row, now_ms);
    if (worker->process != self->process && self->process != 0 && self->has_worker)
        begin_process(self, worker, now_ms);
    if (worker->process != self->process || self->healthy_ms == 0)
        self->counted_up_ms = worker->totals.ms;
    self->process = worker->process;
    self->lacks_rate &= !is_up(row) || worker->totals.requests < RATE_REQUESTS_MIN;
    if (is_up(row) && !self->lacks_rate)
        self->is_sound = worker->counts && told->facts.failing == FAILS_FEW;
    if (is_up(row) && worker->window.requests >= RATE_REQUESTS_MIN && rate_grade(worker->window) == FAILS_FEW)
        self->good_ms = amount_above(now_ms, worker->window.ms);
    if (!may_be_overwhelmed(row) || !rate_is_overwhelming(worker->totals, self->counted_up_ms))
        self->overwhelmed_ms = 0;
    else if (self->overwhelmed_ms == 0)
        self->overwhelmed_ms = now_ms;
    return self->lacks_rate != before.lacks_rate || self->overwhelmed_ms != before.overwhelmed_ms;
}

/* --- one worker --- */

/* @return how often it has exited since the last recorded report */
static uint64_t take_counters(struct evidence *self, const struct host_told *told, uint64_t now_ms)
{
    if (told == NULL || told->files)
        self->has_worker = false;
    if (told == NULL || !told->worker.runs)
        return 0;
    const uint64_t exits = told->worker.exits, news = !self->has_worker      ? 0
                                                      : exits >= self->exits ? exits - self->exits
                                                                             : exits;
    self->has_worker = true;
    self->exits = exits;
    self->counts = told->worker.counts;
    self->counted = told->worker.counted;
    self->recent = told->worker.recent;
    self->exited_ms = news > 0 ? now_ms : self->exited_ms;

    return news;
}

/* @return whether another version is healthy now than before */
static bool remember_version(struct evidence *self, const char *version, struct arena *arena)
{
    if (!text_given(version) || (self->ran_count > 0 && strcmp(self->ran[0], version) == 0))
        return false;
    const char **ran = arena_new(arena, EVIDENCE_RAN_MAX * sizeof *ran);
    size_t count = 1;
    ran[0] = version;
    for (size_t i = 0; i < self->ran_count && count < EVIDENCE_RAN_MAX; i++)
        if (strcmp(self->ran[i], version) != 0)
            ran[count++] = self->ran[i];
    self->ran = ran;
    self->ran_count = count;
    self->healthy_ms = self->unhealthy_ms = self->paused_ms = 0;
    return true;
}

/* --- one artifact --- */

static size_t count_judges(const struct host *host, const struct host_artifact *row)
{
    size_t count = 0;
    for (size_t i = 0; i < host->artifact_count; i++)
        count += is_judged_by(row, &host->artifacts[i]);
    return count;
}

/* Can the files be judged without their readers that were failing at the offer, and still are? */
static bool has_sound_judge(const struct host *host, const struct host_artifact *row)
{
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *worker = &host->artifacts[i];
        if (worker != row && is_judged_by(row, worker) &&
            ((is_up(worker) && worker->told.restarts == 0) || !evidence_was_failing(row, worker->told.name)))
            return !host_name_is_staged(row->told.name) && count_judges(host, row) > 1;
    }
    return false;
}

static bool is_recycling(const struct evidence *self, const struct evidence *worker, uint64_t exits,
                         uint64_t now_ms)
{
    return self->expects_recycling && worker->recent.has_recycled && exits <= 1 &&
           now_ms < worker->exited_ms + RECYCLE_MS;
}

static bool runs_its_order(const struct host_artifact *row)
{
    return text_same(row->on, row->version) || row->start.given_ms > row->offered_ms;
}

/* @param exits  of each row, since the last recorded report */
static void judge_version(const struct apply *apply, const struct host *host, struct host_artifact *row,
                          const uint64_t *exits)
{
    const uint64_t now_ms = apply->time_ms;
    struct evidence *self = &row->evidence;
    bool is_healthy = is_up(row) && host->twin_ms == 0, is_blamed = false;
    uint64_t kept_ms =
        self->healthy_ms != 0 ? self->healthy_ms : self->paused_ms; /* through clean exits only */
    bool has_recycler = false;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *worker = &host->artifacts[i];
        const bool recycles =
            is_judged_by(row, worker) && is_recycling(self, &worker->evidence, exits[i], now_ms);
        has_recycler |= recycles;
        if (!is_judged_by(row, worker) || (is_up(worker) && exits[i] == 0))
            continue;
        const bool is_excused = evidence_was_failing(row, worker->told.name);
        if (is_excused &&
            (row->told.reader_count == 0 ? count_judges(host, row) > 1 : has_sound_judge(host, row)))
            continue;
        self->healthy_ms = 0;
        is_healthy &= is_up(worker);
        kept_ms = recycles ? kept_ms : 0;
        self->culprit = worker->told.name;
        if (is_excused || !runs_its_order(row) || evidence_is_switching(worker) ||
            (worker != row && is_being_released(worker, now_ms)))
            continue;
        self->crashes += self->crashes < EVIDENCE_EXITS_MAX && !recycles ? exits[i] : 0;
        is_blamed |= !is_up(worker);
    }
    self->unhealthy_ms = !is_blamed ? 0 : self->unhealthy_ms != 0 ? self->unhealthy_ms : now_ms;
    self->healthy_ms = has_recycler ? kept_ms : self->healthy_ms;
    self->paused_ms = has_recycler && !is_healthy ? kept_ms : 0;
    self->healthy_ms = !is_healthy ? 0 : self->healthy_ms != 0 ? self->healthy_ms : now_ms;
}

/* @param was_healthy_ms  `healthy_ms` before this report */
static void date_downtime(struct host_artifact *row, uint64_t was_healthy_ms, uint64_t now_ms)
{
    struct evidence *self = &row->evidence;
    const bool is_healthy = self->healthy_ms != 0, is_unused = host_row_has_nothing(row) && !row->told.failed;
    if ((is_healthy && row->told.restarts == 0) ||
        (was_healthy_ms != 0 && now_ms >= was_healthy_ms + EVIDENCE_STEADY_MS) || is_unused)
        self->down_ms = 0;
    self->undrained_ms = self->down_ms != 0 ? self->undrained_ms : 0;
    if (!is_healthy && self->down_ms == 0 && !is_unused)
        self->down_ms = now_ms;
}

static bool has_dropped_change(const struct host_artifact *row)
{
    return host_name_is_staged(row->told.name) && row->evidence.ran_count > 0 && !is_up(row);
}

void evidence_take_report(struct apply *apply, struct host *host, const struct host_report *report,
                          const bool *may_answer, bool *changed)
{
    uint64_t *exits = arena_new(apply->arena, (host->artifact_count + 1) * sizeof *exits);
    const bool has_restarted = !text_same(host->incarnation, report->incarnation);
    bool was_rolled_back = false;
    host->answers |= report->seen != 0;
    host->incarnation = report->incarnation;
    if (!host->answers)
        return;
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct host_artifact *row = &host->artifacts[i];
        const struct host_told *told = host_told_of(report, row->told.name);
        row->evidence.is_agent = apply->level >= LEVEL_8 && host_row_is_agent(host, row);
        changed[i] |= apply->level >= LEVEL_8 && take_rate(row, told, apply->time_ms);
        exits[i] = take_counters(&row->evidence, told, apply->time_ms);
        if (host_row_is_uninstalled(row)) {
            row->evidence.has_worker = false;
            row->evidence.ran_count = 0;
        }
        was_rolled_back |= has_dropped_change(row);
        const bool ran_before =
            is_up(row) && text_is_listed(row->evidence.ran, row->evidence.ran_count, row->told.version);
        const bool has_switched = remember_version(&row->evidence, row->told.version, apply->arena);
        was_rolled_back |= has_switched && ran_before;
        if (has_switched &&
            row->start.given_ms > row->offered_ms) /* they were the earlier version's, in a restart */
            row->evidence.crashes = 0;
    }
    for (size_t i = 0; i < host->artifact_count; i++) {
        struct evidence *self = &host->artifacts[i].evidence;
        const struct evidence before = *self;
        self->healthy_ms = has_restarted ? 0 : self->healthy_ms;
        self->paused_ms = has_restarted ? 0 : self->paused_ms;
        self->exited_ms = was_rolled_back ? 0 : self->exited_ms;
        judge_version(apply, host, &host->artifacts[i], exits);
        date_downtime(&host->artifacts[i], before.healthy_ms, apply->time_ms);
        self->failing_ms = host->artifacts[i].told.facts.failing == FAILS_FEW ? 0
                           : self->failing_ms != 0                            ? self->failing_ms
                                                                              : apply->time_ms;
        if (self->asked != 0 && report->seen >= self->asked && may_answer[i]) {
            self->asked = 0;
            self->answered_ms = self->asked_ms;
        }
        changed[i] |= self->asked != before.asked || self->healthy_ms != before.healthy_ms ||
                      self->culprit != before.culprit || self->unhealthy_ms != before.unhealthy_ms ||
                      self->crashes != before.crashes;
        changed[i] |= has_dropped_change(&host->artifacts[i]); /* its readers are awaited */
    }
}

static bool is_steady(const struct apply *apply, const struct host_artifact *worker)
{
    return host_last_status(worker).health != ARTIFACT_CRASHING ||
           apply->time_ms >= worker->evidence.healthy_ms + EVIDENCE_STEADY_MS;
}

void evidence_begin_trial(struct apply *apply, const struct host *host, struct host_artifact *row)
{
    struct evidence *self = &row->evidence;
    if (self->ran_count == 0) /* no report has been judged yet */
        (void)remember_version(self, row->told.version, apply->arena);
    self->culprit = NULL;
    self->crashes = self->unhealthy_ms = self->excused_count = 0;
    self->is_proven = self->expects_recycling = false;
    self->is_sound &= is_up(row) || row->restart_id != NULL; /* that order may have stopped it */
    self->switched_ms = self->overwhelmed_ms = 0;
    self->excused = arena_new(apply->arena, EVIDENCE_EXCUSED_MAX * sizeof *self->excused);
    for (size_t i = 0; i < host->artifact_count && self->excused_count < EVIDENCE_EXCUSED_MAX; i++) {
        const struct host_artifact *worker = &host->artifacts[i];
        const bool recycles = worker->evidence.recent.has_recycled && (worker == row || !self->has_worker);
        self->expects_recycling |= recycles;
        if (worker == row)
            continue; /* only a failure of the earlier version excuses it (hosts/guard_sick.c) */
        if ((recycles || is_steady(apply, worker)) && is_up(worker))
            continue;
        if (evidence_is_failing(worker, apply->time_ms) && (worker == row || !evidence_is_switching(worker)))
            self->excused[self->excused_count++] = worker->told.name;
    }
}

void evidence_ask(struct apply *apply, const char *host_id, const char *artifact)
{
    struct host host;
    if (!host_read(apply_reader(apply), host_id, apply->arena, &host))
        return;
    struct evidence *self = &host_add_artifact(&host, artifact, apply->arena)->evidence;
    self->asked = apply->index;
    self->asked_ms = apply->time_ms;
    if (host.artifact_count <= HOST_ROWS_MAX)
        host_write(apply, &host);
}

const char *evidence_say_trouble(const struct host_artifact *row, struct arena *arena)
{
    const struct evidence *self = &row->evidence;
    if (self->has_worker || self->culprit == NULL)
        return NULL;
    return arena_printf(arena, "%s%s %s", self->culprit,
                        self->is_agent ? "" : ", which may read these files,",
                        self->healthy_ms == 0 ? "is unhealthy"
                        : self->is_agent      ? "has restarted under this agent"
                                              : "has restarted since they came");
}

void evidence_note_proof(struct apply *apply, const char *host_id, const char *artifact)
{
    struct host host;
    if (!host_read(apply_reader(apply), host_id, apply->arena, &host))
        return;
    host_add_artifact(&host, artifact, apply->arena)->evidence.is_proven = true;
    host_write(apply, &host);
}

bool evidence_count_requests(const struct host *host, const struct host_artifact *row,
                             struct monitor_counts *sum)
{
    bool counts = false;
    for (size_t i = 0;
         row != NULL && (row->evidence.has_worker || evidence_has_readers(row)) && i < host->artifact_count;
         i++)
        if (is_judged_by(row, &host->artifacts[i]) && host->artifacts[i].evidence.counts) {
            monitor_counts_add(sum, host->artifacts[i].evidence.counted);
            counts = true;
        }
    return counts;
}

struct baseline evidence_find_baseline(const struct host *host, const struct host_artifact *row)
{
    struct baseline sum = {.is_reversible = row->told.is_reversible};
    if (row->evidence.has_worker)
        return row->evidence.recent;
    for (size_t i = 0; evidence_has_readers(row) && i < host->artifact_count; i++) {
        const struct evidence *reader = &host->artifacts[i].evidence;
        if (!is_judged_by(row, &host->artifacts[i]) || !reader->counts)
            continue;
        usage_combine(&sum.usage, &reader->recent.usage);
        sum.fewest_good = usage_add(sum.fewest_good, reader->recent.fewest_good);
        sum.counters_id = usage_add(sum.counters_id, reader->recent.counters_id);
    }
    return sum;
}

uint64_t evidence_count_neighbours(const struct host *host, const struct host_artifact *row, uint64_t now_ms,
                                   uint64_t recent_ms)
{
    uint64_t count = 0;
    for (size_t i = 0; i < host->artifact_count && !row->evidence.is_agent; i++) {
        const struct host_artifact *other = &host->artifacts[i];
        const uint64_t exited_ms = other->evidence.exited_ms;
        count += evidence_has_active_worker(other) && !is_judged_by(row, other) &&
                 !evidence_is_switching(other) && !is_being_released(other, now_ms) &&
                 (!is_up(other) ||
                  (exited_ms != 0 && !other->evidence.recent.has_recycled && now_ms < exited_ms + recent_ms));
    }
    return count;
}
