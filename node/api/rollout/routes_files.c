/* Uploads and downloads of archives, one chunk a request. The disk is only touched in the lanes for files, downloads and uploads. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/schema/shape.h"
#include "fsm/access/roles.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/view/prefetch_view.h"
#include "node/api/answers.h"
#include "node/api/routes.h"
#include "node/files/file_jobs.h"
#include "node/http/access.h"
#include "node/http/body.h"
#include "node/http/problem.h"
#include "node/http/server_internal.h"

#define BYTES_TYPE     "application/octet-stream"
#define CHUNKS_MAX     64u   /* in memory, on their way to clients */
#define CROWDED_MS     10u   /* in the queue: half of what a chunk takes */
#define PREFETCHES_MAX 16u   /* in the queue, ahead of the first chunk of an offer */
#define YIELD_MS       1000u /* after a chunk of any other transfer, no prefetch is served */

struct question {
    struct file_id id;
    uint64_t total_bytes, offset;
    bool is_prefetch;
};

static _Atomic uint32_t chunks_in_memory;
static _Atomic uint64_t yield_until_ms;

static const struct field upload_fields[] = {
    SHAPE_COUNT("received", .help = "bytes; the next chunk begins there"),
    SHAPE_COUNT("chunk_bytes", .help = "how long a chunk should be"),
    SHAPE_YES_NO("stored", .help = "whole, at this node"),
    SHAPE_YES_NO("safe", .help = "a majority of the voters has it; ask again until then"),
    SHAPE_COUNT("copied_bytes", .help = "at all nodes together"),
    SHAPE_TEXT("detail", .help = "what holds up a copy; empty: nothing"),
};
static const struct schema upload_shape = SHAPE("upload", upload_fields);

static enum error_code read_question(struct request *request, struct error *error)
{
    struct question *question = arena_new(&request->arena, sizeof *question);
    request->parsed = question;
    if (!file_id_make(request_parameter(request, "artifact"), request_parameter(request, "sha256"),
                      &question->id))
        return error_set(error, ERROR_INVALID,
                         "the path needs an artifact's name and 64 lowercase hex digits");
    if (server_files(request->server) == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "this node stores no archives");
    if (route_takes(request->route, "bytes") &&
        query_u64(request, "bytes", &question->total_bytes, error) != ERROR_OK)
        return error->code;
    if (route_takes(request->route, "prefetch") &&
        query_bool(request, "prefetch", &question->is_prefetch, error) != ERROR_OK)
        return error->code;
    return route_takes(request->route, "offset") ? query_u64(request, "offset", &question->offset, error)
                                                 : ERROR_OK;
}

static void answer_state(struct request *request, struct file_state state, struct file_job job)
{
    utf8_mend(job.failure);
    answer_json(request, 200,
                json_pack("{s:I, s:I, s:b, s:b, s:I, s:s}", "received", (json_int_t)state.bytes,
                          "chunk_bytes", (json_int_t)files_chunk_bytes(server_files(request->server)),
                          "stored", state.is_stored, "safe", job.needed > 0 && job.copies >= job.needed,
                          "copied_bytes", (json_int_t)job.copied_bytes, "detail", job.failure));
}

/* All transfers share one rate. */
static void keep_pace(struct request *request, uint64_t bytes)
{
    const struct question *question = request->parsed;
    files_keep_pace(server_files(request->server), bytes);
    if (!question->is_prefetch)
        yield_until_ms = clock_monotonic_ms() + YIELD_MS;
}

/* --- uploading --- */

/* Behind a load balancer, the chunks before this one may have gone to other nodes. */
static void store_chunk(struct request *request)
{
    const struct question *question = request->parsed;
    struct files *files = server_files(request->server);
    struct error error = {0};
    struct file_state state;
    keep_pace(request, request->body.length);
    if (files_should_catch_up(files, &question->id, question->offset))
        file_jobs_catch_up(files_jobs(files), &question->id, question->total_bytes, question->offset);
    if (files_append(files, &question->id, question->total_bytes, question->offset,
                     bytes_span(&request->body), &state, &error) != ERROR_OK)
        problem_error(request, &error);
    else
        answer_state(request, state,
                     state.is_stored ? file_jobs_ask(files_jobs(files), &question->id, FILE_SPREAD)
                                     : (struct file_job){0});
}

static const struct command_type releasing = {.permission = PERMISSION_WRITE_PLANS,
                                              .touches = TOUCHES_ARTIFACT};

static void upload_chunk(struct request *request)
{
    const struct question *question = request->parsed;
    if (question->total_bytes == 0)
        problem_answer(request, 422, "invalid_field", "bytes: give the size of the whole file");
    else if (access_covers(request, &releasing, question->id.artifact))
        request_lane(request, LANE_UPLOADS, store_chunk);
}

static void look_for_copy(struct request *request)
{
    const struct question *question = request->parsed;
    struct files *files = server_files(request->server);
    struct error error = {0};
    struct file_state state;
    if (question->total_bytes == 0) {
        answer_state(request, files_find(files, &question->id), (struct file_job){0});
        return;
    }
    const enum error_code code =
        files_append(files, &question->id, question->total_bytes, 0, (struct span){0}, &state, &error);
    struct file_job job = {0};
    if (code != ERROR_OK ||
        !state.is_stored) /* also without room: the job shows that this node lacks the file */
        job = file_jobs_ask(files_jobs(files), &question->id, FILE_FETCH);
    if (code == ERROR_OK)
        answer_state(request, state, job);
    else
        problem_error(request, &error);
}

static void find_copy(struct request *request)
{
    request_lane(request, LANE_FILES, look_for_copy);
}

/* --- downloading --- */

static void free_chunk(void *chunk)
{
    free(chunk);
    chunks_in_memory--;
}

static void send_chunk(struct request *request, bool may_be_partial)
{
    const struct question *question = request->parsed;
    struct files *files = server_files(request->server);
    struct error error = {0};
    struct bytes no_head;
    size_t length = 0;
    if (chunks_in_memory >= CHUNKS_MAX || server_quiesced(request->server)) {
        problem_answer(request, 503, "busy", "this node serves too many downloads, or is stopping");
        return;
    }
    void *chunk = memory_new(files_chunk_bytes(files));
    chunks_in_memory++;
    if (files_read(files, &question->id, may_be_partial, question->offset, chunk, &length, &error) !=
        ERROR_OK) {
        free_chunk(chunk);
        (void)file_jobs_ask(files_jobs(files), &question->id, FILE_FETCH);
        problem_error(request, &error);
        return;
    }
    keep_pace(request, length);
    bytes_init(&no_head, 0);
    answer_shared(request, BYTES_TYPE, &no_head, span_of(chunk, length), free_chunk, chunk);
}

static void send_stored_chunk(struct request *request)
{
    if (clock_monotonic_ms() >= request->started_ms + CROWDED_MS)
        answer_header(request, "X-Autonomy-Crowded", "true"); /* the agent then uses other nodes, too */
    send_chunk(request, false);
}

static void send_received_chunk(struct request *request)
{
    send_chunk(request, true);
}

static void share_chunk(struct request *request)
{
    request_lane(request, LANE_FILES, send_received_chunk);
}

static bool may_prefetch(struct view *view, const char *host_id, const struct file_id *id)
{
    json_t *list = view_host_prefetches(view, host_id);
    bool is_listed = false;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *one = json_array_get(list, i);
        is_listed |= strcmp(json_string_value(json_object_get(one, "name")), id->artifact) == 0 &&
                     strcmp(json_string_value(json_object_get(one, "sha256")), id->sha256) == 0;
    }
    json_decref(list);
    return is_listed;
}

/* A withdrawn offer counts: a host that is down may need its earlier version again. */
static bool was_offered(struct view *view, const char *host_id, const char *artifact, struct arena *arena)
{
    const struct host_artifact *row = host_read_artifact(view_reader(view), host_id, artifact, arena);
    /* A drain drops an open offer, and the host may still be told to retry a version. */
    return row != NULL && (row->offer_id != NULL || row->offered_ms != 0);
}

/* An archive may hold secrets, so a host gets only artifacts that a plan has offered to it, or the file that one will offer. */
static enum error_code check_host(struct request *request, struct error *error)
{
    const struct question *question = request->parsed;
    struct view *view;
    if (!principal_is_host(request->prover) || service_view(request->service, &view, error) != ERROR_OK)
        return error->code;
    const char *host_id = request->prover + strlen(PRINCIPAL_HOST), *artifact = question->id.artifact;
    const bool is_allowed = question->is_prefetch ? may_prefetch(view, host_id, &question->id)
                                                  : was_offered(view, host_id, artifact, &request->decoded);
    service_view_close(request->service, view);
    return is_allowed ? ERROR_OK
                      : error_set(error, ERROR_DENIED, "no plan %s %s to %s",
                                  question->is_prefetch ? "is about to offer this file of" : "has offered",
                                  artifact, request->prover);
}

static void download_chunk(struct request *request)
{
    const struct question *question = request->parsed;
    const enum lane_kind lane = request->is_agent ? LANE_DOWNLOADS : LANE_FILES;
    struct error error = {0};
    if (question->is_prefetch && (clock_monotonic_ms() < yield_until_ms ||
                                  lane_count(server_lane(request->server, lane)) >= PREFETCHES_MAX))
        problem_answer(request, 503, "busy", "other transfers go first");
    else if (check_host(request, &error) != ERROR_OK)
        problem_error(request, &error);
    else
        request_lane(request, lane, send_stored_chunk);
}

static void download_for_promotion(struct request *request)
{
    const struct question *question = request->parsed;
    if (access_covers(request, &releasing, question->id.artifact))
        request_lane(request, LANE_FILES, send_stored_chunk);
}

const struct route files_routes[] = {
    /* Not fuzzed as "PUT /v1/artifacts/{artifact}/files/{sha256}": needs a file store; see test_uploads.py */
    ACT("PUT", "/v1/artifacts/{artifact}/files/{sha256}", upload_chunk, .prepare = read_question,
        .permission = PERMISSION_WRITE_PLANS, .query = "bytes offset", .takes = BYTES_TYPE,
        .id = "upload_file",
        .about = "Stores one chunk of an archive; with an empty body, says how far it is.",
        ANSWERS(&upload_shape)),
    /* Not fuzzed as "GET /v1/artifacts/{artifact}/files/{sha256}": needs a file store; see test_uploads.py */
    ACT("GET", "/v1/artifacts/{artifact}/files/{sha256}", download_chunk, .prepare = read_question,
        .permission = PERMISSION_REPORT, .query = "offset prefetch", .content = BYTES_TYPE,
        .id = "download_file", .about = "One chunk of an uploaded archive; empty at its end."),
    /* Not fuzzed as "GET /v1/artifacts/{artifact}/archives/{sha256}": needs a file store; see test_environments.py */
    ACT("GET", "/v1/artifacts/{artifact}/archives/{sha256}", download_for_promotion, .prepare = read_question,
        .permission = PERMISSION_WRITE_PLANS, .query = "offset", .content = BYTES_TYPE,
        .id = "download_archive", .about = "The same for those who may release the artifact."),
    /* Not fuzzed as "POST /v1/internal/files/{artifact}/{sha256}": needs a file store; see test_uploads.py */
    ACT("POST", "/v1/internal/files/{artifact}/{sha256}", find_copy, .prepare = read_question,
        .query = "bytes", .id = "find_file",
        .about = "Between nodes: how much of an archive is here; with `bytes`, the rest is fetched.",
        ANSWERS(&upload_shape)),
    /* Not fuzzed as "GET /v1/internal/files/{artifact}/{sha256}": needs a file store; see test_uploads.py */
    ACT("GET", "/v1/internal/files/{artifact}/{sha256}", share_chunk, .prepare = read_question,
        .query = "offset", .content = BYTES_TYPE, .id = "share_file",
        .about = "Between nodes: one chunk of an archive whose upload may be unfinished."),
    {0},
};
