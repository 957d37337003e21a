#include "node/monitor/monitors.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "base/output.h"
#include "fsm/flags/flag.h"
#include "fsm/result.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/view/view.h"
#include "node/client/client.h"
#include "node/monitor/aftercare.h"
#include "node/monitor/gather.h"
#include "node/monitor/prometheus.h"
#include "node/monitor/watched.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

/* Not fuzzed. Input: bodies that node/http/flow.c has taken by the same tables */

#define LOOK_AGAIN_MS  250u   /* between two looks at what is due */
#define EXPIRE_MS      60000u /* between two looks for old readings */
#define VERSIONS_MS    1000u  /* between two looks at which versions are watched */
#define SEND_MS        1000u  /* between two messages to the leader */
#define SEND_WAIT_MS   2000u  /* for its answer */
#define SETTLE_MS      3000u  /* by then a new leader has heard what the others keep */
#define RECONNECT_MS   15000u /* and the hosts of its predecessor */
#define WAIT_MS_MAX    2000u  /* between two looks at a plan that waits for its hosts */
#define PAUSES_MAX     1024u
#define TASK_ARENA     (512u << 20) /* as many plans as there may be tasks; none comes near its bound */
#define READINGS_ARENA (8u << 20)
#define MSGPACK_BIN_32 0xc6

struct monitors {
    struct service *service;
    struct readings *readings;
    struct watched *watched;
    struct prometheus *prometheus;
    uint64_t versions_ms;
    struct monitor_settings configured;
    struct arena arena; /* their texts */

    /* while this node leads */
    uint64_t term, led_ms;
    bool proposing;
    char plan_id[NAME_BYTES_MAX + 1]; /* the command under way is about */
    bool had_passed;                  /* its watch, which goes on until the stage is left */
    uint64_t look_ms;
    struct pause {
        uint64_t plan, until_ms;
    } pauses
        [PAUSES_MAX]; /* by the hash of the plan's id; a plan that loses its place is only looked at sooner */
    struct aftercare aftercare;
    uint64_t idle_index; /* of the state at the last look, if no plan needed a monitor then; else 0 */
    char after[NAME_BYTES_MAX +
               1]; /* the plan that was looked at last; one that is refused holds up no other */

    /* while another one does */
    struct client_call *call;
    uint64_t leader_id, send_ms;
    uint64_t expire_ms;
};

/* --- what the leader does --- */

/* The lines that operators look for. */
static void tell(const struct monitors *self, const struct outcome *outcome)
{
    const char *state = "", *name = NULL;
    SCOPED_ARENA(arena, 4096);
    (void)value_get_text(outcome->body, "state", &arena, &state);
    if (strcmp(state, "rolled_back") == 0)
        log_error("monitor", "CRITICAL: Executing automatic rollback", "plan=%s", self->plan_id);
    else if (strcmp(state, "escalated") == 0)
        log_error("monitor", "Escalation: Setting kill-switch", "plan=%s effect=\"the plan is paused\"",
                  self->plan_id);
    else if (strcmp(state, "watching") != 0 && state[0] != '\0' &&
             !(self->had_passed && strcmp(state, "passed") == 0))
        log_info("monitor", "the watch is over", "plan=%s state=%s", self->plan_id, state);
    if (value_get_text(outcome->body, "activated_switch", &arena, &name))
        log_warn("monitor",
                 strcmp(name, FLAG_DISABLE_NEW) == 0 ? "Flag update: DISABLE_NEW=1" : "Flag update",
                 "kill_switch=%s plan=%s", name, self->plan_id);
}

static void on_checked(void *context, const struct outcome *outcome)
{
    struct monitors *self = context;
    self->proposing = false;
    self->look_ms = 0;
    if (outcome->error == ERROR_OK && result_succeeded(outcome->code))
        tell(self, outcome);
    else
        self->look_ms = clock_now_ms(&self->service->clock) + 4 * (uint64_t)LOOK_AGAIN_MS;
}

static void on_started(void *context, const struct outcome *outcome)
{
    struct monitors *self = context;
    self->proposing = false;
    self->look_ms = 0;
    if (outcome->error == ERROR_OK && result_succeeded(outcome->code))
        log_info("monitor", "Starting post-promotion health monitoring", "plan=%s", self->plan_id);
    else
        self->look_ms = clock_now_ms(&self->service->clock) + 4 * (uint64_t)LOOK_AGAIN_MS;
}

static void propose(struct monitors *self, const struct monitor_task *task, struct own_command command,
                    service_done_fn *done)
{
    self->proposing = true;
    self->had_passed = task->passed;
    snprintf(self->plan_id, sizeof self->plan_id, "%s", task->plan_id);
    change_by_node(self->service, command, "", done, self);
}

static void start(struct monitors *self, const struct monitor_task *task)
{
    struct monitor_start body = {
        .plan_id = task->plan_id, .stage_id = task->stage_id, .settings = task->settings};
    monitor_settings_fill(&body.settings, &self->configured);
    monitor_settings_resolve(&body.settings);
    propose(self, task, OWN_COMMAND(monitor_start_command, body), on_started);
}

/* A guarded plan also gets checks if nothing counts requests, once this leader would have heard of any. */
static bool is_too_early(const struct monitors *self, const struct monitor_task *task,
                         const struct gathering *found)
{
    if (task->is_guarded && task->hosts > 0 && found->sums.counting == 0)
        return clock_now_ms(&self->service->clock) < self->led_ms + SETTLE_MS;
    return found->news == 0;
}

/* @return false: there is nothing to say yet */
static bool check(struct monitors *self, struct view *view, const struct monitor_task *task,
                  struct arena *arena)
{
    const uint64_t time_ms = consensus_time_ms(self->service->consensus);
    const uint64_t now_ms = clock_now_ms(&self->service->clock), plan = span_hash(span_text(task->plan_id));
    struct pause *pause = &self->pauses[plan % PAUSES_MAX];
    if (time_ms < task->next_ms || (pause->plan == plan && now_ms < pause->until_ms))
        return false;
    const bool asks_prometheus = task->prometheus.errors != NULL;
    struct monitor_check counted = {0};
    if (asks_prometheus &&
        (task->hosts == 0 || !prometheus_gather(self->prometheus, view, task, arena, &counted)))
        return false;
    struct gathering found =
        gather(self->readings, view, task, now_ms, self->led_ms + SETTLE_MS, time_ms, arena);
    if (!asks_prometheus && is_too_early(self, task, &found)) { /* looking at all hosts costs something */
        const uint64_t pause_ms = task->settings.fast_interval_ms / 8;
        *pause = (struct pause){plan, now_ms + (pause_ms < WAIT_MS_MAX ? pause_ms : WAIT_MS_MAX)};
        return false;
    }
    if (asks_prometheus) { /* agents still see health, neighbours and leaks */
        counted.canary = found.sums.canary;
        counted.is_old_sick = found.sums.is_old_sick;
        found.sums = counted;
    }
    for (size_t i = 0; i < found.sums.worst_count; i++) /* these go into the audit trail */
        found.sums.worst[i] = output_remove(found.sums.worst[i], arena);
    const struct monitor_report body = {
        .plan_id = task->plan_id, .watch = task->watch, .number = task->next_number, .sums = found.sums};
    propose(self, task, OWN_COMMAND(monitor_check_command, body), on_checked);
    return true;
}

/* What was counted before this node led, its predecessors have counted. */
static bool rebase(void *context, struct kept_reading *kept)
{
    (void)context;
    monitor_base_take(&kept->own.base, &kept->reading);
    monitor_base_take(&kept->compared.base, &kept->reading);
    kept->own.sent_number = kept->compared.sent_number = 0;
    return true;
}

/* Does what is due for the next plans. Behind the last one comes the first. */
static void look(struct monitors *self, struct view *view, struct arena *arena)
{
    struct monitor_task *tasks = arena_new(arena, MONITOR_TASKS_MAX * sizeof *tasks);
    const uint32_t count = view_monitor_tasks(view, self->after, arena, tasks);
    self->idle_index = count == 0 && self->after[0] == '\0' ? view_index(view) : 0;
    for (uint32_t i = 0; i < count && !self->proposing; i++) {
        if (tasks[i].watch == 0)
            start(self, &tasks[i]);
        else if (!tasks[i].over)
            (void)check(self, view, &tasks[i], arena);
        snprintf(self->after, sizeof self->after, "%s", tasks[i].plan_id);
    }
    if (!self->proposing && count < MONITOR_TASKS_MAX)
        self->after[0] = '\0';
}

static void look_after_completed(struct monitors *self, struct view *view, uint64_t now_ms,
                                 struct arena *arena)
{
    struct regression_report body;
    if (!self->proposing && aftercare_look(&self->aftercare, view, now_ms,
                                           consensus_time_ms(self->service->consensus), arena, &body))
        propose(self, &(struct monitor_task){.plan_id = body.plan_id},
                OWN_COMMAND(monitor_regression_command, body), on_checked);
}

static void lead(struct monitors *self, uint64_t now_ms)
{
    struct service *service = self->service;
    if (self->term != service->now.term) {
        self->term = service->now.term;
        self->led_ms = now_ms;
        readings_each(self->readings, rebase, NULL);
        self->look_ms = 0;
        self->aftercare.next_ms = now_ms + RECONNECT_MS;
    }
    const bool has_news = self->idle_index != 0 && self->idle_index < service->applied_index;
    if (self->proposing || (!has_news && now_ms < self->look_ms))
        return;
    self->look_ms = now_ms + LOOK_AGAIN_MS;
    SCOPED_ARENA(arena, TASK_ARENA);
    struct view *view = state_view(service->state);
    const bool from_first = self->after[0] == '\0';
    look(self, view, &arena);
    if (!from_first && self->after[0] == '\0')
        look(self, view, &arena);
    look_after_completed(self, view, now_ms, &arena);
    state_view_close(service->state, view);
}

/* --- what the others do --- */

struct news {
    struct monitor_readings found;
    uint64_t now_ms;
};

static bool add_news(void *context, struct kept_reading *kept)
{
    struct news *news = context;
    if (!kept->news)
        return true;
    struct monitor_reading *reading = &news->found.readings[news->found.reading_count++];
    *reading = kept->reading;
    reading->age_ms = news->now_ms - kept->heard_ms;
    kept->news = false; /* an answer that doesn't come makes all of them news again */
    return news->found.reading_count < MONITOR_READINGS_MAX;
}

/* As msgpack, because reading JSON would be most of what samples cost the leader. @return false: they are too large */
static bool pack_news(const struct monitor_readings *found, struct bytes *body)
{
    uint8_t head[5] = {MSGPACK_BIN_32};
    SCOPED_BYTES(packed, MONITOR_PACKED_BYTES_MAX);
    schema_pack(&monitor_readings_schema, found, &packed);
    put_u32(head + 1, (uint32_t)packed.length);
    value_map(body, 1);
    value_packed(body, "packed", span_of(head, sizeof head));
    bytes_append(body, packed.data, packed.length);
    return !packed.overflow;
}

static bool make_news(void *context, struct kept_reading *kept)
{
    (void)context;
    kept->news = true;
    return true;
}

static void on_sent(void *context, const struct client_answer *answer)
{
    struct monitors *self = context;
    self->call = NULL;
    if (answer->error != ERROR_OK || answer->status != 200)
        readings_each(self->readings, make_news, NULL);
}

static void send_news(struct monitors *self, const char *url, const struct monitor_readings *found)
{
    struct client_request request = {.base = url,
                                     .path = "/v1/internal/samples",
                                     .timeout_ms = SEND_WAIT_MS,
                                     .done = on_sent,
                                     .context = self};
    struct client_call *call = NULL;
    struct error error = {0};
    json_t *json = NULL;
    SCOPED_BYTES(body, 0);
    if (pack_news(found, &body)) {
        request.body = bytes_span(&body);
        request.headers[0] = "Content-Type: application/msgpack";
    } else {
        request.json = json = schema_to_json(&monitor_readings_schema, found);
    }
    if (client_send(self->service->client, &request, &call, &error) == ERROR_OK)
        self->call = call;
    else
        readings_each(self->readings, make_news, NULL);
    json_decref(json);
}

static void follow(struct monitors *self, uint64_t now_ms)
{
    const struct service *service = self->service;
    const char *url = leader_elsewhere(service);
    if (self->leader_id != service->now.leader_id) {
        self->leader_id = service->now.leader_id;
        self->send_ms = 0;
        readings_each(self->readings, make_news, NULL);
        if (self->call)
            client_cancel(self->call);
        self->call = NULL;
    }
    if (!url || self->call || now_ms < self->send_ms)
        return;
    self->send_ms = now_ms + SEND_MS;
    struct news news = {{.readings = memory_new(MONITOR_READINGS_MAX * sizeof *news.found.readings)}, now_ms};
    readings_each(self->readings, add_news, &news);
    if (news.found.reading_count > 0)
        send_news(self, url, &news.found);
    free(news.found.readings);
}

/* --- what hosts say --- */

bool monitor_hear(struct monitors *self, const char *host, const char *artifact,
                  const struct monitor_reading *reading)
{
    const uint64_t now_ms = clock_now_ms(&self->service->clock);
    struct monitor_reading whole = *reading;
    whole.host = host;
    whole.artifact = artifact;
    /* A new leader's first readings were counted by its predecessor. */
    const bool from_zero = reading->seq <= 1 && leads(self->service) && now_ms >= self->led_ms + SETTLE_MS;
    const bool beside = !watched_has(self->watched, artifact, reading->version);
    return readings_hear(self->readings, &whole, from_zero, beside,
                         now_ms > reading->age_ms ? now_ms - reading->age_ms : 0);
}

struct host_worker monitor_describe_worker(struct monitors *self, const char *host, const char *artifact,
                                           const struct monitor_reading *reading)
{
    static const struct past none;
    const struct kept_reading *kept = readings_find(self->readings, host, artifact);
    const bool is_kept = kept != NULL && kept->reading.seq == reading->seq;
    return (struct host_worker){.runs = true,
                                .counts = reading->counts,
                                .exits = reading->exits,
                                .counted = monitor_reading_counts(reading),
                                .recent = past_find_baseline(kept != NULL ? &kept->past : &none, reading),
                                .process = monitor_reading_process(reading),
                                .totals = monitor_reading_totals(reading),
                                .window = is_kept ? kept->window : reading->window};
}

static bool find_artifact(struct operation *operation, const char *plan_id, struct arena *arena,
                          struct plan_artifact *out)
{
    struct service *service = operation->service;
    struct error error = {0};
    if (!service->joined) {
        operation_refuse(operation, 503, "unavailable", "%s", absence(service));
        return false;
    }
    struct view *view = state_view(service->state);
    const enum error_code code = view_monitor_artifact(view, plan_id, arena, out, &error);
    state_view_close(service->state, view);
    if (code != ERROR_OK)
        operation_refuse(operation, code == ERROR_NOT_FOUND ? 404 : 503,
                         code == ERROR_NOT_FOUND ? "plan_not_found" : "unavailable", "%s", error.message);
    return code == ERROR_OK;
}

void monitor_sample_run(struct operation *operation)
{
    struct monitors *self = operation_room(operation);
    struct monitor_reading reading;
    struct error error = {0};
    struct plan_artifact artifact;
    SCOPED_ARENA(arena, READINGS_ARENA);
    if (schema_from_json(&monitor_reading_schema, operation->body, &arena, &reading, &error) != ERROR_OK) {
        operation_refuse(operation, 422, "invalid_field", "%s", error.message);
    } else if (find_artifact(operation, reading.plan_id, &arena, &artifact)) {
        if (!text_given(reading.version))
            reading.version = artifact.version;
        const bool heard = monitor_hear(self, reading.host, artifact.name, &reading);
        operation_answer(operation, 200,
                         json_pack("{s:s, s:s, s:s, s:b}", "plan_id", reading.plan_id, "artifact",
                                   artifact.name, "host", reading.host, "heard", heard));
    }
}

void monitor_readings_run(struct operation *operation)
{
    struct monitors *self = operation_room(operation);
    struct monitor_readings body;
    struct error error = {0};
    uint32_t heard = 0;
    SCOPED_ARENA(arena, READINGS_ARENA);
    if (schema_from_json(&monitor_readings_schema, operation->body, &arena, &body, &error) != ERROR_OK ||
        (body.packed.bytes > 0 &&
         schema_unpack(&monitor_readings_schema, body.packed, &arena, &body, &error) != ERROR_OK)) {
        operation_refuse(operation, 422, "invalid_field", "%s", error.message);
    } else {
        for (size_t i = 0; i < body.reading_count; i++)
            heard += monitor_hear(self, body.readings[i].host, body.readings[i].artifact, &body.readings[i]);
        operation_answer(operation, 200, json_pack("{s:I}", "heard", (json_int_t)heard));
    }
}

/* --- its life --- */

/* "production error_rate_bps=10%" */
static enum error_code read_configured(struct monitors *self, const char *text, struct error *error)
{
    while (text && text[strspn(text, " ")] != '\0') {
        text += strspn(text, " ");
        const size_t length = strcspn(text, " "), name_length = strcspn(text, "= ");
        const bool preset = name_length == length;
        const char *name = preset ? "preset" : arena_text(&self->arena, text, name_length);
        const char *value = preset
                                ? arena_text(&self->arena, text, length)
                                : arena_text(&self->arena, text + name_length + 1, length - name_length - 1);
        if (monitor_setting_read(&self->configured, name, value, &self->arena, error) != ERROR_OK)
            return error_prefix(error, "rollout.monitor");
        text += length;
    }
    struct monitor_settings resolved = self->configured;
    monitor_settings_resolve(&resolved);
    const enum error_code code = monitor_settings_check(&resolved, error);
    return code == ERROR_OK ? ERROR_OK : error_prefix(error, "rollout.monitor");
}

enum error_code monitors_open(struct service *service, struct monitors **out, struct error *error)
{
    struct monitors *self = memory_zero(1, sizeof *self);
    self->service = service;
    arena_init(&self->arena, READINGS_ARENA);
    self->readings = readings_open();
    self->watched = watched_open();
    self->prometheus = prometheus_open(service);
    self->aftercare = (struct aftercare){.readings = self->readings, .prometheus = self->prometheus};
    if (read_configured(self, service->config->rollout_monitor, error) != ERROR_OK) {
        monitors_close(self);
        return error->code;
    }
    *out = self;
    return ERROR_OK;
}

void monitors_turn(struct monitors *self)
{
    const struct service *service = self->service;
    const uint64_t now_ms = clock_now_ms(&service->clock);
    if (!service->joined || service->copy || service->stopping || service->consensus_closed)
        return;
    if (now_ms >= self->versions_ms) {
        struct view *view = state_view(service->state);
        self->versions_ms = now_ms + VERSIONS_MS;
        watched_refresh(self->watched, view);
        state_view_close(service->state, view);
    }
    if (leads(service))
        lead(self, now_ms);
    else
        follow(self, now_ms);
    if (now_ms >= self->expire_ms) {
        self->expire_ms = now_ms + EXPIRE_MS;
        readings_expire(self->readings, now_ms);
    }
}

void monitors_close(struct monitors *self)
{
    if (!self)
        return;
    readings_close(self->readings);
    watched_close(self->watched);
    prometheus_close(self->prometheus);
    arena_done(&self->arena);
    free(self);
}

struct prometheus *monitors_prometheus(const struct monitors *self)
{
    return self->prometheus;
}

struct readings *monitors_readings(const struct monitors *self)
{
    return self->readings;
}
