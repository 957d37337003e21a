/* What comparing hosts with what they should run costs a node: processor time of single entries, and of all of them, straight
 * on the state machine. docs/benchmarks.md has the figures.
 *
 * Each host has one of 100 roles and ten artifacts of that role, and one artifact is everywhere. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>

#include "base/host_facts.h"
#include "fsm/attention/attention.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/commands/flag_release.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/view/view.h"
#include "support/plan_fixture.h"

#define ROLES       100u
#define BATCH_HOSTS 100u /* in one report: about what fits a command */
#define NAME_ROOM   32u
#define BROKEN      "broken" /* a version that starts on no host */

struct bench {
    struct fixture *fixture;
    uint64_t index;
    uint32_t hosts, artifacts, versions;
    struct arena arena;
    double total_ms, longest_ms; /* of the entries since stage_begin() */
    uint32_t entries;
    uint64_t log_bytes;
    const char *longest; /* the command that took longest_ms */
    bool guarded;        /* hosts answer questions */
    uint32_t level;
    bool needs_leases;
    bool watched; /* new plans have a monitor */
};

static double processor_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static void apply_one(struct bench *self, const char *name, const void *body)
{
    struct error error = {0};
    struct bytes encoded;
    struct result result;
    bytes_init(&encoded, 0);
    CHECK(command_encode(command_by_name(name), "", "bench", self->fixture->log->wall_ms, body, &encoded,
                         &error) == ERROR_OK,
          "%s", error.message);
    const struct entry entry = {
        .index = ++self->index, .term = 1, .type = ENTRY_COMMAND, .data = bytes_span(&encoded)};
    const double began = processor_ms();
    CHECK(fsm_apply(self->fixture->fsm, &entry, 1, &result, &error) == ERROR_OK, "%s", error.message);
    const double took = processor_ms() - began;
    CHECK(result_succeeded(result.code), "%s: %s", name, fixture_json_text(result.body));
    self->total_ms += took;
    self->longest = took > self->longest_ms ? name : self->longest;
    self->longest_ms = took > self->longest_ms ? took : self->longest_ms;
    self->entries++;
    self->log_bytes += encoded.length;
    bytes_done(&encoded);
}

static void stage_begin(struct bench *self)
{
    self->total_ms = self->longest_ms = 0;
    self->entries = 0;
    self->log_bytes = 0;
}

static void stage_end(struct bench *self, const char *what)
{
    struct rusage usage;
    getrusage(RUSAGE_SELF, &usage);
    printf("%-44s %7u entries %10" PRIu64 " bytes  longest %8.1f ms  all %9.0f ms  memory %5ld MB  (%s)\n",
           what, self->entries, self->log_bytes, self->longest_ms, self->total_ms, usage.ru_maxrss / 1024,
           self->entries > 0 ? self->longest : "none");
    fflush(stdout);
    stage_begin(self);
}

static const char *name(struct bench *self, const char *prefix, uint32_t number)
{
    return arena_printf(&self->arena, "%s%u", prefix, number);
}

/* --- hosts --- */

/* As an agent sends them and a node passes them on. */
static void add_facts(const struct bench *self, struct host_told *told)
{
    told->facts =
        (struct host_facts){.installed = told->version,
                            .health = told->version != NULL ? ARTIFACT_HEALTHY : ARTIFACT_HEALTH_UNKNOWN,
                            .failure = told->failed ? FAILURE_START : FAILURE_NONE};
    host_told_limit(told, self->level);
}

static void obey_start(const struct bench *self, const struct host_artifact *row, struct host_told *told)
{
    told->lease = row->lease != LEASE_HELD ? self->index : 0;
    if (told->lease != 0)
        return;
    told->revision = row->start.revision;
    told->restart = (struct host_restart_end){.restart_id = row->restart_id, .outcome = HOST_RESTARTED};
}

/* The host's answer: it runs what it was offered last. @return false: it has nothing new to say */
static bool answer(struct bench *self, uint32_t number, struct host_report *out)
{
    struct host host;
    const char *host_id = arena_printf(&self->arena, "host-%06u", number);
    if (!host_read((struct reader){.store = fsm_store(self->fixture->fsm)}, host_id, &self->arena, &host))
        return false;
    bool is_new = false;
    *out = (struct host_report){.host_id = host_id,
                                .seen = self->guarded ? self->index : 0,
                                .agent_version = AGENT_FLOOR,
                                .labels = host.labels,
                                .label_count = host.label_count,
                                .artifacts = arena_new(&self->arena, HOST_ROWS_MAX * sizeof *out->artifacts)};
    for (size_t i = 0; i < host.artifact_count; i++) {
        const struct host_artifact *row = &host.artifacts[i];
        struct host_told told = row->told;
        const bool has_offer = host_end_of(row, &told) == HOST_UNDECIDED && row->version != NULL;
        told.lease = has_offer && self->needs_leases && row->lease != LEASE_HELD ? self->index : 0;
        if (has_offer && told.lease == 0) {
            told.failed = strcmp(row->version, BROKEN) == 0;
            told.version = told.failed ? told.version : row->version;
            told.offer_id = row->offer_id;
        }
        const bool has_order = row->restart_id != NULL;
        if (has_order)
            obey_start(self, row, &told);
        told.worker.runs = self->guarded && strcmp(told.name, "everywhere") == 0;
        if (self->guarded && !host_name_is_staged(told.name))
            add_facts(self, &told);
        out->artifacts[out->artifact_count++] = told;
        is_new |= has_offer || has_order || row->evidence.asked != 0;
    }
    return is_new;
}

static void first_report(struct bench *self, uint32_t number, struct host_report *out)
{
    const uint32_t role = number % ROLES, own = self->artifacts / ROLES;
    struct field_pair *labels = arena_new(&self->arena, 3 * sizeof *labels);
    labels[0] = (struct field_pair){"role", name(self, "r", role)};
    labels[1] = (struct field_pair){"site", name(self, "s", number / ROLES % 10)};
    labels[2] = (struct field_pair){"zone", "all"};
    *out = (struct host_report){.host_id = arena_printf(&self->arena, "host-%06u", number),
                                .labels = labels,
                                .label_count = 3,
                                .artifacts = arena_new(&self->arena, (own + 1) * sizeof *out->artifacts)};
    out->artifacts[out->artifact_count++] = (struct host_told){.name = "everywhere", .version = "0"};
    for (uint32_t i = 0; i < own; i++)
        out->artifacts[out->artifact_count++] =
            (struct host_told){.name = name(self, "a", role + i * ROLES), .version = "0"};
}

static void send(struct bench *self, struct host_reports *reports)
{
    if (reports->host_count > 0)
        apply_one(self, "host.report", reports);
    reports->host_count = 0;
    arena_clear(&self->arena);
    reports->hosts = arena_new(&self->arena, BATCH_HOSTS * sizeof *reports->hosts);
}

static void hosts_join(struct bench *self)
{
    struct host_reports reports = {0};
    send(self, &reports);
    for (uint32_t i = 0; i < self->hosts; i++) {
        first_report(self, i, &reports.hosts[reports.host_count++]);
        if (reports.host_count == BATCH_HOSTS)
            send(self, &reports);
    }
    send(self, &reports);
}

/* @param step  every so many hosts are asked, from `first` on */
static uint32_t hosts_answer(struct bench *self, uint32_t first, uint32_t step)
{
    struct host_reports reports = {0};
    uint32_t answers = 0;
    send(self, &reports);
    for (uint32_t i = first; i < self->hosts; i += step) {
        const bool is_new = answer(self, i, &reports.hosts[reports.host_count]);
        reports.host_count += is_new;
        answers += is_new;
        if (reports.host_count == 0 || reports.host_count == BATCH_HOSTS)
            send(self, &reports);
    }
    send(self, &reports);
    return answers;
}

/* --- plans --- */

static uint32_t ticks(struct bench *self, uint32_t count_max)
{
    const struct {
        uint64_t stuck_after_ms;
    } body = {0};
    uint32_t count = 0;
    while (count < count_max && next_deadline(self->fixture) == FSM_DEADLINE_SWEEP) {
        self->fixture->log->wall_ms += 50;
        apply_one(self, "tick", &body);
        count++;
    }
    return count;
}

static void publish(struct bench *self, const char *artifact, const char *version, const char *previous,
                    const char *role)
{
    json_t *json = NULL;
    struct error error = {0};
    struct bytes text;
    bytes_init(&text, 0);
    bytes_printf(&text,
                 "{\"plan_id\": \"%s-%s\", \"artifact\": {\"name\": \"%s\", \"version\": \"%s\", "
                 "\"previous_version\": \"%s\"}, \"publish\": true, \"stages\": [{\"stage_id\": \"first\", "
                 "\"target\": {\"labels\": {\"site\": \"s1\"%s%s%s}}}, {\"stage_id\": \"all\"%s%s%s}]}",
                 artifact, version, artifact, version, previous, role ? ", \"role\": \"" : "",
                 role ? role : "", role ? "\"" : "", role ? ", \"target\": {\"labels\": {\"role\": \"" : "",
                 role ? role : "", role ? "\"}}" : "");
    const struct command_type *type = command_by_name("rollout.create");
    void *body = arena_new(&self->arena, type->schema->bytes);
    CHECK(json_parse(bytes_span(&text), &json, &error) == ERROR_OK, "%s", error.message);
    if (self->watched)
        json_object_set_new(json, "monitor", json_object());
    CHECK(schema_from_json(type->schema, json, &self->arena, body, &error) == ERROR_OK, "%s", error.message);
    apply_one(self, "rollout.create", body);
    json_decref(json);
    bytes_done(&text);
}

static void publish_all(struct bench *self, uint32_t version)
{
    char to[16], from[16];
    snprintf(to, sizeof to, "%u", version);
    snprintf(from, sizeof from, "%u", version - 1);
    for (uint32_t i = 0; i < self->artifacts; i++) {
        publish(self, name(self, "a", i), to, from, name(self, "r", i % ROLES));
        arena_clear(&self->arena);
    }
}

/* Hosts and ticks go on until nothing is left to do. */
static void finish(struct bench *self, uint32_t first, uint32_t step)
{
    while (ticks(self, 1000000) + hosts_answer(self, first, step) > 0)
        ;
}

/* Does the leader's part for the monitor. @return false: the plan has ended */
static bool check_release(struct bench *self, const char *plan_id)
{
    struct monitor_task *task = arena_new(&self->arena, MONITOR_TASKS_MAX * sizeof *task);
    struct view *view = view_open(self->fixture->fsm);
    struct plan plan;
    const bool is_watched = view_monitor_tasks(view, "", &self->arena, task) > 0;
    CHECK(plan_read_any(view_reader(view), plan_id, &self->arena, &plan) && !plan_is_withdrawn(&plan),
          "the release has failed");
    view_close(view);
    if (is_watched && task->watch == 0)
        apply_one(self, "monitor.start",
                  &(struct monitor_start){task->plan_id, task->stage_id, task->settings});
    else if (is_watched)
        apply_one(self, "monitor.check",
                  &(struct monitor_report){task->plan_id, task->watch, task->next_number, {0}});
    return plan.phase == PLAN_ACTIVE;
}

static void follow_release(struct bench *self, const char *plan_id, const char *what)
{
    const uint64_t no_stalls = 0;
    uint64_t reports = 0;

    while (check_release(self, plan_id)) {
        for (uint32_t i = 0; i < 200; i++) {
            self->fixture->log->wall_ms += 25;
            if (next_deadline(self->fixture) <= self->fixture->log->wall_ms &&
                next_deadline(self->fixture) != 0)
                apply_one(self, "tick", &no_stalls);
        }
        reports += hosts_answer(self, 0, 1);
    }
    ticks(self, 1000000);
    stage_end(self,
              arena_printf(&self->arena, "%s, %.1f reports a host", what, (double)reports / self->hosts));
}

static bool count_record(void *count, const struct audit_record *record)
{
    (void)record;
    ++*(uint64_t *)count;
    return true;
}

static uint64_t count_flag_records(struct bench *self)
{
    struct error error = {0};
    uint64_t count = 0;
    struct view *view = view_open(self->fixture->fsm);
    CHECK(view_audit(view, &(struct audit_filter){.category = "flags"}, false, 0, count_record, &count,
                     &error) == ERROR_OK,
          "%s", error.message);
    view_close(view);
    return count;
}

static void release_guarded(struct bench *self, const char *version)
{
    apply_one(self, "rollout.create",
              &(struct plan_create){.plan_id = version,
                                    .artifact = {.name = "everywhere", .version = version},
                                    .stages = &(struct plan_stage_spec){0},
                                    .stage_count = 1,
                                    .publish = true,
                                    .guard.prove_seconds = 30});
    self->needs_leases = true;
    follow_release(self, version, "a guarded release");
    self->needs_leases = false;
}

static void stage_flag(struct bench *self)
{
    char plan_id[NAME_ROOM];
    for (uint32_t i = 0; i < FLAGS_MAX; i++)
        apply_one(self, "flag.define",
                  &(struct flag_define){
                      .key = name(self, "f", i), .type = FLAG_INTEGER, .fallback = span_text("\x01")});
    stage_end(self, "4,096 flags are defined");
    apply_one(
        self, "flags.release",
        &(struct flags_release){.changes = &(struct flag_change){.key = "f0", .value = span_text("\x02")},
                                .change_count = 1,
                                .guard.prove_seconds = 30,
                                .reason = "bench"});
    snprintf(plan_id, sizeof plan_id, "flags-%" PRIu64, self->index);
    follow_release(self, plan_id, "a staged flag");
    CHECK(count_flag_records(self) == FLAGS_MAX + 1, "each such record makes the nodes build a file");
}

static void roll_back_at_once(struct bench *self, const char *plan_id)
{
    struct plan plan;
    apply_one(
        self, "rollout.recover",
        &(struct plan_recover){
            .plan_id = plan_id, .strategy = RECOVER_ROLLBACK, .pace = REVERT_IMMEDIATE, .reason = "bench"});
    finish(self, 0, 1);
    CHECK(plan_read((struct reader){.store = fsm_store(self->fixture->fsm)}, plan_id, &self->arena, &plan) &&
              plan.revert.state == REVERT_DONE,
          "the rollback hasn't ended");
    stage_end(self, "an immediate rollback");
}

/* --- settings --- */

static void set_value(struct bench *self, const char *zone)
{
    apply_one(self, "settings.set",
              &(struct settings_request){.artifact = "everywhere",
                                         .labels = &(struct field_pair){"zone", zone},
                                         .label_count = 1,
                                         .values = &(struct setting){.name = "POOL", .value = "5"},
                                         .value_count = 1,
                                         .prove_seconds = 30,
                                         .max_parallel = RESTART_PARALLEL_MAX,
                                         .reason = "bench"});
}

static void change_settings(struct bench *self)
{
    char plan_id[NAME_ROOM];
    set_value(self, "all");
    snprintf(plan_id, sizeof plan_id, "%" PRIu64 ".%" PRIu64, self->index, self->fixture->log->wall_ms);
    follow_release(self, plan_id, "a change of settings");
    self->fixture->log->wall_ms += 3600 * 1000;
    finish(self, 0, 1);
    stage_end(self, "an idle hour");
    for (uint32_t i = 1; i < SETTINGS_SCOPES_MAX; i++) {
        set_value(self, name(self, "unused", i));
        ticks(self, 1000000);
    }
    stage_end(self, "255 more scopes");
    release_guarded(self, "among-scopes");
}

/* --- what a console asks --- */

static void end_read(struct bench *self, double began, json_t *answer, const char *what)
{
    char *text = json_dumps(answer, JSON_COMPACT);
    CHECK(text != NULL, "%s has no answer", what);
    self->total_ms = self->longest_ms = processor_ms() - began;
    stage_end(self, arena_printf(&self->arena, "GET %s, %zu bytes", what, strlen(text)));
    free(text);
    json_decref(answer);
}

static void read_as_console(struct bench *self, const char *plan_id)
{
    const struct attention_cluster cluster = {.name = "n1", .has_majority = true, .has_leader = true};
    struct attention_time time = {self->fixture->log->wall_ms, UINT64_MAX};
    struct attention_survey *survey = NULL;
    struct error error = {0};
    struct view *view = view_open(self->fixture->fsm);
    json_t *json = NULL;
    double began = processor_ms();
    CHECK(attention_survey_new(view, &time, &survey, &error) == ERROR_OK, "%s", error.message);
    end_read(self, began, attention_json(survey, &cluster, time.now_ms), "/v1/attention");
    began = processor_ms();
    end_read(self, began, attention_json(survey, &cluster, time.now_ms), "/v1/attention again");
    attention_survey_free(survey);
    began = processor_ms();
    CHECK(view_artifacts(view, &(struct page){.limit = 200}, &time, &json, &error) == ERROR_OK, "%s",
          error.message);
    end_read(self, began, json, "/v1/artifacts");
    began = processor_ms();
    CHECK(view_plan_with(view, plan_id, time.now_ms, false, &json, &error) == ERROR_OK, "%s", error.message);
    attention_describe_plan(view, time.now_ms, NULL, json);
    end_read(self, began, json, "/v1/rollouts/ID");
    view_close(view);
}

/* The worst case: each artifact has a release under way whose checks are bad, and one more starts on no host. */
static void go_wrong(struct bench *self)
{
    self->watched = true;
    publish_all(self, self->versions);
    self->watched = false;
    publish(self, "everywhere", BROKEN, "next", NULL);
    finish(self, 0, 1);
    for (uint32_t i = 0; i < self->artifacts; i++) {
        const char *plan_id = arena_printf(&self->arena, "a%u-%u", i, self->versions);
        apply_one(self, "monitor.start", &(struct monitor_start){.plan_id = plan_id, .stage_id = "first"});
        apply_one(self, "monitor.check",
                  &(struct monitor_report){plan_id, 1, 1, {.hosts = 1, .errors = 140, .requests = 1000}});
    }
    stage_begin(self);
}

static uint32_t number_of(int count, char **arguments, int at, uint32_t otherwise)
{
    return count > at ? (uint32_t)strtoul(arguments[at], NULL, 10) : otherwise;
}

/* fleet_bench [HOSTS [ARTIFACTS [VERSIONS [wrong|guarded|settings [LEVEL]]]]], where each version of each artifact has a plan.
 * `wrong` takes minutes */
int main(int count, char **arguments)
{
    struct bench self = {.fixture = fixture_new(),
                         .hosts = number_of(count, arguments, 1, 100000),
                         .artifacts = number_of(count, arguments, 2, 1000),
                         .versions = number_of(count, arguments, 3, 10)};
    arena_init(&self.arena, 256u << 20);
    const bool has_settings = count > 4 && strcmp(arguments[4], "settings") == 0;
    self.guarded = has_settings || (count > 4 && strcmp(arguments[4], "guarded") == 0);
    self.level = number_of(count, arguments, 5, FSM_LEVEL);
    fixture_found(self.fixture, self.level);
    self.index = 1;
    stage_begin(&self);
    for (uint32_t i = 1; i < self.versions; i++)
        publish_all(&self, i);
    ticks(&self, 1000000);
    stage_end(&self, "older plans are published");
    hosts_join(&self);
    stage_end(&self, "hosts join");
    ticks(&self, 1000000);
    stage_end(&self, "and are compared with all artifacts");
    finish(&self, 0, 1);
    stage_end(&self, "and follow");
    const double began = processor_ms();
    fixture_restart(self.fixture, true);
    self.total_ms = processor_ms() - began;
    stage_end(&self, "the state is closed and opened again");
    publish(&self, "a7", "next", "1", "r7");
    stage_end(&self, "one plan for a hundredth of them");
    ticks(&self, 1000000);
    stage_end(&self, "its round");
    finish(&self, 7, ROLES);
    stage_end(&self, "and its end");
    publish(&self, "everywhere", "next", "0", NULL);
    stage_end(&self, "one plan for all");
    finish(&self, 0, 1);
    stage_end(&self, "and its end");
    read_as_console(&self, "everywhere-next");
    if (has_settings) {
        release_guarded(&self, "guarded");
        change_settings(&self);
    } else if (self.guarded) {
        release_guarded(&self, "guarded");
        stage_flag(&self);
        roll_back_at_once(&self, "guarded");
    } else if (count > 4) {
        go_wrong(&self);
        read_as_console(&self, "everywhere-" BROKEN);
    }
    arena_done(&self.arena);
    fixture_free(self.fixture);
    return 0;
}
