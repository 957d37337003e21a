#include "node/monitor/pulse.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "fsm/attention/pulses.h"
#include "node/client/client.h"
#include "node/monitor/readings.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

/* Not fuzzed. Input: the leader's answer, which the route takes by pulse_schema */

#define FRESH_MS     90000u /* three reports of an idle agent */
#define RATE_MS      20000u
#define LEADER_MS    1000u
#define ANSWER_BYTES (1u << 20)

struct collection {
    const char *artifact;
    uint64_t now_ms;
    struct pulse pulse;
    size_t replaced; /* the workers before this place are all down */
};

static void add_usage(struct pulse *pulse, const struct kept_reading *kept, const struct usage *lately)
{
    size_t at = 0;
    while (at < pulse->version_count && strcmp(pulse->versions[at].version, kept->version) != 0)
        at++;
    if (at == SERVICE_VERSIONS_MAX)
        return;
    struct pulse_version *version = &pulse->versions[at];
    if (at == pulse->version_count)
        pulse->versions[pulse->version_count++] = (struct pulse_version){.version = kept->version};
    version->counts |= kept->reading.counts;
    version->has_rate |=
        kept->past.count > 1 || kept->past.slices[0].to_ms >= kept->past.slices[0].from_ms + RATE_MS;
    if (kept->unmeasured[0] != '\0')
        version->unmeasured = kept->unmeasured;
    usage_extend(&version->usage, lately);
}

/* In a full list, a worker that is down replaces one that isn't. */
static void add_worker(struct collection *self, struct pulse_worker worker)
{
    struct pulse *pulse = &self->pulse;
    while (self->replaced < pulse->worker_count && pulse->workers[self->replaced].is_down)
        self->replaced++;
    if (pulse->worker_count < PULSE_WORKERS_MAX)
        pulse->workers[pulse->worker_count++] = worker;
    else if (worker.is_down && self->replaced < PULSE_WORKERS_MAX)
        pulse->workers[self->replaced] = worker;
}

static bool add_reading(void *context, struct kept_reading *kept)
{
    struct collection *self = context;
    if (strcmp(kept->artifact, self->artifact) != 0 || self->now_ms > kept->heard_ms + FRESH_MS)
        return true;
    const struct usage lately = readings_sum_lately(kept);
    add_usage(&self->pulse, kept, &lately);
    self->pulse.heard++;
    if (kept->trouble.began_ms != 0 || kept->output[0] != '\0')
        add_worker(
            self,
            (struct pulse_worker){
                .host = kept->host,
                .version = kept->version,
                .reason = kept->probe_reason,
                .output = kept->output,
                .is_down = !kept->reading.probe_ok,
                .is_undated = kept->trouble.is_undated,
                .errors = lately.errors,
                .requests = lately.requests,
                .began_ago_ms = kept->trouble.began_ms != 0 ? self->now_ms - kept->trouble.began_ms : 0,
                .down_ago_ms = kept->trouble.down_ms != 0 ? self->now_ms - kept->trouble.down_ms + 1 : 0});
    return true;
}

/* --- all artifacts --- */

struct collections {
    struct arena *arena;
    uint64_t now_ms;
    struct pulses pulses;
    struct collection all[NAME_SLOTS];
};

static bool sort_reading(void *context, struct kept_reading *kept)
{
    struct collections *self = context;
    const uint32_t slot = name_table_add(&self->pulses.artifacts, kept->artifact, self->arena);
    if (slot == NAME_SLOTS)
        return true;
    if (self->all[slot].artifact == NULL)
        self->all[slot] = (struct collection){
            .artifact = kept->artifact,
            .now_ms = self->now_ms,
            .pulse = {.is_from_leader = true,
                      .versions = arena_new(self->arena, SERVICE_VERSIONS_MAX * sizeof(struct pulse_version)),
                      .workers = arena_new(self->arena, PULSE_WORKERS_MAX * sizeof(struct pulse_worker))}};
    return add_reading(&self->all[slot], kept);
}

static void own_text(const char **text, struct arena *arena)
{
    if (*text != NULL)
        *text = arena_text(arena, *text, strlen(*text));
}

const struct pulses *pulse_take_all(struct readings *readings, uint64_t now_ms, struct arena *arena)
{
    struct collections *self = arena_new(arena, sizeof *self);
    self->arena = arena;
    self->now_ms = now_ms;
    readings_each(readings, sort_reading, self);
    for (uint32_t slot = 0; slot < NAME_SLOTS; slot++) {
        const struct pulse pulse = self->pulses.all[slot] = self->all[slot].pulse;
        for (size_t i = 0; i < pulse.version_count; i++) {
            own_text(&pulse.versions[i].version, arena);
            own_text(&pulse.versions[i].unmeasured, arena);
        }
        for (size_t i = 0; i < pulse.worker_count; i++) {
            own_text(&pulse.workers[i].host, arena);
            own_text(&pulse.workers[i].version, arena);
            own_text(&pulse.workers[i].reason, arena);
            own_text(&pulse.workers[i].output, arena);
        }
    }
    return &self->pulses;
}

/* --- one artifact --- */

static const char *artifact_of(const struct operation *operation)
{
    return json_string_value(json_object_get(operation->body, "artifact"));
}

static void answer_from_memory(struct operation *operation)
{
    struct pulse_version versions[SERVICE_VERSIONS_MAX];
    struct pulse_worker workers[PULSE_WORKERS_MAX];
    struct collection all = {
        .artifact = artifact_of(operation),
        .now_ms = clock_now_ms(&operation->service->clock),
        .pulse = {.is_from_leader = leads(operation->service), .versions = versions, .workers = workers}};
    readings_each(operation_room(operation), add_reading, &all);
    operation_answer(operation, 200, schema_to_json(&pulse_schema, &all.pulse));
}

static void on_leader_answer(void *context, const struct client_answer *answer)
{
    struct operation *operation = context;
    json_t *json = answer->error == ERROR_OK && answer->status == 200
                       ? json_loadb((const char *)answer->body.data, answer->body.bytes, 0, NULL)
                       : NULL;
    operation->call = NULL;
    if (json != NULL)
        operation_answer(operation, 200, json);
    else
        answer_from_memory(operation);
}

void pulse_run(struct operation *operation)
{
    char path[NAME_BYTES_MAX + sizeof "/v1/internal/pulse/"];
    struct error error = {0};
    snprintf(path, sizeof path, "/v1/internal/pulse/%s", artifact_of(operation));
    const struct client_request request = {.base = leader_elsewhere(operation->service),
                                           .path = path,
                                           .timeout_ms = LEADER_MS,
                                           .answer_bytes_max = ANSWER_BYTES,
                                           .done = on_leader_answer,
                                           .context = operation};
    if (request.base == NULL || !json_is_true(json_object_get(operation->body, "asks_leader")) ||
        client_send(operation->service->client, &request, &operation->call, &error) != ERROR_OK)
        answer_from_memory(operation);
}
