#include "node/copier/copier.h"

#include <inttypes.h>
#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/logger.h"
#include "base/schema/schema.h"
#include "fsm/fleet/adoption.h"
#include "fsm/rollout/view/uploads.h"
#include "node/files/file_jobs.h"
#include "node/requests/service.h"
#include "node/state/transfer_http.h"

/* Not fuzzed. Input: two members of another node's answer, read through jansson */

#define SWEEP_MS       600000u
#define LOOK_MS        10000u /* for archives that were uploaded while this node was away */
#define LOOK_AGAIN_MS  500u   /* while some are being copied */
#define SWEEP_AGAIN_MS 100u   /* while this node isn't current */
#define STUCK_MS       5000u  /* without a byte of any damaged archive */
#define SWEEP_STUCK_MS 60000u
#define ROUTE_BYTES    320u

struct copier {
    struct service *service;
    struct files *files;
    struct exchange *exchange;
    pthread_t thread;
    _Atomic bool closing;
    struct service_status status; /* as of this step */
    uint64_t progress_ms; /* when damage was found, or the last chunk arrived; 0: there is no damage */
    uint64_t sweep_ms;    /* when the next whole sweep is due */
};

/* --- other nodes --- */

struct peer {
    const char *name, *url; /* url NULL: it is this node, or isn't connected */
};

static struct peer find_peer(const struct copier *self, const struct consensus_member *member)
{
    const struct service_status *status = &self->status;
    const bool can_ask = member->connected && member->node_id != status->consensus.node_id && !status->copy;
    for (uint32_t i = 0; i < status->member_count; i++)
        if (status->members[i].node_id == member->node_id)
            return (struct peer){status->members[i].name, can_ask ? status->members[i].url : NULL};
    return (struct peer){.name = "a new node"};
}

/* @param total_bytes  other than 0: the peer fetches the file if it lacks it */
static struct file_state ask_peer(struct copier *self, struct peer peer, struct file_job *job,
                                  uint64_t total_bytes)
{
    char path[ROUTE_BYTES];
    struct error error = {.message = "it isn't connected"};
    long status = 0;
    json_t *json = NULL;
    (void)text_print(path, sizeof path, "/v1/internal/files/%s/%s?bytes=%" PRIu64, job->id.artifact,
                     job->id.sha256, total_bytes);
    SCOPED_BYTES(text, UPLOADED_CHUNK_BYTES);
    if (peer.url != NULL &&
        exchange_ask(self->exchange, "POST", peer.url, path, &status, &text, &error) == ERROR_OK)
        (void)!json_parse(bytes_span(&text), &json, &error);
    const struct file_state state = {json_is_true(json_object_get(json, "stored")),
                                     (uint64_t)json_integer_value(json_object_get(json, "received"))};
    const char *failure = json == NULL ? error.message : json_string_value(json_object_get(json, "detail"));
    if (text_given(failure))
        (void)text_print(job->failure, sizeof job->failure, "%s: %s", peer.name, failure);
    json_decref(json);
    return state;
}

static void spread_file(struct copier *self, struct file_job *job)
{
    const struct consensus_status *now = &self->status.consensus;
    const struct file_state own = files_find(self->files, &job->id);
    uint32_t voters = 0;
    job->copied_bytes = job->copies = 0;
    for (const struct consensus_member *member = now->members; member < now->members + now->member_count;
         member++) {
        const struct file_state state =
            member->node_id == now->node_id ? own : ask_peer(self, find_peer(self, member), job, own.bytes);
        voters += member->role == MEMBER_VOTER;
        job->copies += member->role == MEMBER_VOTER && state.is_stored;
        job->copied_bytes += state.bytes;
    }
    job->needed = voters / 2 + 1;
}

static bool has_enough(const struct file_job *job, struct file_state state)
{
    return state.is_stored || (job->kind == FILE_CATCH_UP && state.bytes >= job->wanted_bytes);
}

static bool find_source(struct copier *self, struct file_job *job)
{
    const struct consensus_status *now = &self->status.consensus;
    for (uint32_t i = 0; i < now->member_count && job->source[0] == '\0'; i++) {
        const struct peer peer = find_peer(self, &now->members[i]);
        const struct file_state state =
            peer.url != NULL ? ask_peer(self, peer, job, 0) : (struct file_state){0};
        if (state.is_stored)
            job->total_bytes = state.bytes;
        if (has_enough(job, state))
            (void)text_print(job->source, sizeof job->source, "%s", peer.url);
    }
    return job->source[0] != '\0';
}

/* The empty chunk comes first, so that nothing is fetched that doesn't fit. */
static enum error_code copy_chunk(struct copier *self, const struct file_job *job, struct bytes *chunk,
                                  struct error *error)
{
    char path[ROUTE_BYTES];
    struct file_state state;
    long status = 0;
    if (files_append(self->files, &job->id, job->total_bytes, 0, (struct span){0}, &state, error) !=
            ERROR_OK ||
        state.is_stored)
        return error->code;
    (void)text_print(path, sizeof path,
                     job->kind == FILE_CATCH_UP ? "/v1/internal/files/%s/%s?offset=%" PRIu64
                                                : "/v1/artifacts/%s/files/%s?offset=%" PRIu64,
                     job->id.artifact, job->id.sha256, state.bytes);
    if (exchange_ask(self->exchange, "GET", job->source, path, &status, chunk, error) != ERROR_OK)
        return error->code;
    if (status != 200 || chunk->length == 0)
        return error_set(error, ERROR_UNAVAILABLE, "%s answered %ld", job->source, status);
    return files_append(self->files, &job->id, job->total_bytes, state.bytes, bytes_span(chunk), &state,
                        error);
}

/* @return whether a chunk has arrived */
static bool fetch_file(struct copier *self, struct file_job *job)
{
    struct error error = {0};
    if (has_enough(job, files_find(self->files, &job->id)))
        job->until_ms = 0;
    if (job->until_ms == 0 || !find_source(self, job))
        return false;
    SCOPED_BYTES(chunk, UPLOADED_CHUNK_BYTES);
    const enum error_code code = copy_chunk(self, job, &chunk, &error);
    if (code == ERROR_OK)
        return true;
    memcpy(job->failure, error.message, sizeof job->failure);
    job->source[0] = '\0';
    return false;
}

/* --- the sweep --- */

static void note_needed(void *needed, const char *artifact, const char *sha256)
{
    struct file_id id = {0};
    if (file_id_make(artifact, sha256, &id))
        bytes_append(needed, &id, sizeof id);
}

/* A state that is behind would take a needed file for a spare one. @return ERROR_UNAVAILABLE */
static enum error_code open_current_view(struct service *service, const struct service_status *status,
                                         struct view **out, struct error *error)
{
    if (status->freshness == NODE_CURRENT && status->settled)
        return service_view(service, out, error);
    return error_set(error, ERROR_UNAVAILABLE,
                     "it may lack recent changes, so it can't tell which are needed");
}

/* A restore lacks the newest plans, and until the adoption the operator may still choose a backup that has them.
 * @return whether the list is complete */
static bool read_needs(struct view *view, struct files_needs *out)
{
    view_needed_uploads(view, note_needed, &out->ids);
    const bool is_restored = adoption_is_due(view_reader(view));
    if (view_result(view, &out->doubt) != ERROR_OK)
        return false;
    if (is_restored)
        (void)error_set(&out->doubt, ERROR_NO_SPACE,
                        "the cluster was restored. Adopt its hosts first: autonomy fleet adopt");
    return true;
}

void copier_find_needs(void *service, struct files_needs *out)
{
    struct service_status status;
    struct view *view = NULL;
    service_status(service, &status);
    if (open_current_view(service, &status, &view, &out->doubt) != ERROR_OK)
        return;
    (void)read_needs(view, out);
    service_view_close(service, view);
}

/* A peer that doesn't answer may have it. */
static bool may_be_delivered(struct copier *self, const struct file_id *id)
{
    const struct consensus_status *now = &self->status.consensus;
    for (uint32_t i = 0; i < now->member_count; i++) {
        const struct peer peer = find_peer(self, &now->members[i]);
        struct file_job question = {.id = *id};
        if (peer.url != NULL && (ask_peer(self, peer, &question, 0).is_stored || question.failure[0] != '\0'))
            return true;
    }
    return false;
}

/* An archive that no node has is asked for only in whole sweeps, and holds up nothing. */
static void fetch_missing(struct copier *self, const struct bytes *needed, bool is_sweep)
{
    uint64_t lacking = 0;
    for (size_t at = 0; at < needed->length; at += sizeof(struct file_id)) {
        const struct file_id *id = (const struct file_id *)(needed->data + at);
        if (files_exist(self->files, id))
            continue;
        lacking += lacking > 0 || may_be_delivered(self, id);
        if (is_sweep)
            log_warn("files", "this node lacks an archive that a plan needs, and asks the others",
                     "artifact=%s sha256=%s", id->artifact, id->sha256);
        if (is_sweep || lacking > 0)
            (void)file_jobs_ask(files_jobs(self->files), id, FILE_FETCH);
    }
    files_note_lacking(self->files, lacking);
}

/* @return when to look again */
static uint64_t note_damage(struct copier *self, const struct bytes *needed)
{
    const uint64_t now_ms = clock_monotonic_ms();
    struct files_damage damage = {0};
    for (size_t at = 0; at < needed->length && !damage.is_found; at += sizeof(struct file_id)) {
        memcpy(&damage.first, needed->data + at, sizeof damage.first);
        damage.is_found = files_is_damaged(self->files, &damage.first);
    }
    if (!damage.is_found || self->progress_ms == 0)
        self->progress_ms = damage.is_found ? now_ms : 0;
    damage.is_stuck = damage.is_found && now_ms >= self->progress_ms + STUCK_MS;
    files_note_damage(self->files, &damage);
    return !damage.is_found ? SWEEP_MS : damage.is_stuck ? SWEEP_STUCK_MS : STUCK_MS;
}

/* @return how long until the next look */
static uint64_t look_at_files(struct copier *self)
{
    const uint64_t now_ms = clock_monotonic_ms();
    const bool is_sweep = now_ms >= self->sweep_ms;
    struct files_needs needs = {0};
    struct view *view = NULL;
    if (open_current_view(self->service, &self->status, &view, &needs.doubt) != ERROR_OK)
        return SWEEP_AGAIN_MS;
    bytes_init(&needs.ids, 0);
    const bool is_complete = read_needs(view, &needs);
    service_view_close(self->service, view);
    if (is_sweep)
        files_sweep(self->files, &needs);
    if (is_complete) {
        files_measure(self->files, &needs);
        fetch_missing(self, &needs.ids, is_sweep);
    }
    if (is_sweep)
        self->sweep_ms = now_ms + (is_complete ? note_damage(self, &needs.ids) : SWEEP_MS);
    bytes_done(&needs.ids);
    return is_complete && files_count_lacking(self->files) > 0 ? LOOK_AGAIN_MS
                                                               : amount_min(LOOK_MS, self->sweep_ms - now_ms);
}

/* --- the thread --- */

static void *run_copier(void *context)
{
    struct copier *self = context;
    struct file_jobs *jobs = files_jobs(self->files);
    struct file_job job;
    files_note_lacking(self->files, 1); /* until it has looked */
    for (uint64_t look_ms = 0;;) {
        const bool has_job = file_jobs_take(jobs, look_ms, &job);
        if (self->closing)
            return NULL;
        service_status(self->service, &self->status);
        if (!has_job) {
            const uint64_t pause_ms = look_at_files(self);
            look_ms = clock_monotonic_ms() + pause_ms;
            continue;
        }
        job.failure[0] = '\0';
        if (job.kind == FILE_SPREAD)
            spread_file(self, &job);
        const bool has_received = job.kind != FILE_SPREAD && fetch_file(self, &job);
        if (job.kind == FILE_CATCH_UP && !has_received)
            job.until_ms = 0; /* a request is waiting; its client sends the chunk again */
        file_jobs_put(jobs, &job, has_received);
        if (has_received && files_is_damaged(self->files, &job.id))
            self->progress_ms = clock_monotonic_ms();
        if (files_take_news(self->files))
            look_ms = self->sweep_ms = 0;
    }
}

struct copier *copier_open(struct service *service, struct files *files, struct tls *tls)
{
    struct copier *self = memory_zero(1, sizeof *self);
    self->service = service;
    self->files = files;
    self->exchange = exchange_open(tls, &self->closing, 0);
    const int failed = pthread_create(&self->thread, NULL, run_copier, self);
    CHECK(failed == 0, "no thread for the copier: %s", strerror(failed));
    (void)pthread_setname_np(self->thread, "copier");
    return self;
}

void copier_close(struct copier *self)
{
    self->closing = true;
    file_jobs_stop(files_jobs(self->files));
    pthread_join(self->thread, NULL);
    exchange_close(self->exchange);
    free(self);
}
