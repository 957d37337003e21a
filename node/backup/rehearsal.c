/* The copy is a checkpoint made of links in DATA_DIR/checkpoints, so it takes only the space of what the
 * migration writes. The cluster hears of a success only. The receipt is what a migration is begun with.
 *
 * The work is cut into slices, since the worker also flushes the store and makes checkpoints for others. */
#include "node/backup/rehearsal.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk/disk.h"
#include "base/logger.h"
#include "base/process/worker.h"
#include "base/version.h"
#include "fsm/cluster/migration.h"
#include "fsm/request.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

#define SLICE_MS     50u
#define STALL_MS     10u
#define RECORD_ARENA (1u << 20)

struct job {
    struct worker_job job;
    struct service *service;
    struct rehearsals *rehearsals;
    struct operation *operation; /* held */
    char folder[1300];
    struct fsm *copy;
    uint64_t began_ms, took_ms;
    struct rehearsing rehearsing;
    struct error error;
};

/* --- on the worker --- */

static enum error_code copy_state(struct job *job)
{
    char parent[1200];
    snprintf(parent, sizeof parent, "%s/checkpoints", job->service->config->data_dir);
    if (disk_folder_make(parent, &job->error) != ERROR_OK ||
        disk_remove(job->folder, &job->error) != ERROR_OK)
        return job->error.code;
    struct state_hold *hold = state_hold(job->service->state);
    enum error_code code = fsm_checkpoint(state_held(hold), job->folder, &job->error);
    state_release(job->service->state, hold);
    return code == ERROR_OK ? fsm_open(job->folder, false, &job->copy, &job->error) : code;
}

static void slice(struct worker_job *base)
{
    struct job *job = (struct job *)base;
    const uint64_t end_ms = clock_monotonic_ms() + SLICE_MS;
    enum error_code code = job->copy ? ERROR_OK : copy_state(job);
    while (code == ERROR_OK && !job->rehearsing.done && clock_monotonic_ms() < end_ms) {
        code = rehearse_step(job->copy, &job->rehearsing, &job->error);
        if (job->rehearsing.stalled)
            clock_sleep(STALL_MS);
    }
}

static void clean(struct worker_job *base)
{
    struct job *job = (struct job *)base;
    struct error error = {0};
    state_look_for_damage(job->service->state, job->error.code);
    fsm_close(job->copy);
    if (disk_remove(job->folder, &error) != ERROR_OK) /* or the next start does */
        log_warn("migration", "can't remove the copy", "folder=%s error=\"%s\"", job->folder, error.message);
}

/* --- on the loop --- */

static void job_end(struct job *job)
{
    job->rehearsals->under_way = false;
    operation_drop(job->operation);
    free(job);
}

static json_t *receipt(const struct job *job)
{
    const struct rehearsing *done = &job->rehearsing;
    return json_pack("{s:i, s:i, s:I, s:s, s:I, s:I, s:s, s:s}", "from", (int)done->from, "to", (int)done->to,
                     "index", (json_int_t)done->index, "digest", done->digest, "records",
                     (json_int_t)done->records, "duration_ms", (json_int_t)job->took_ms, "node",
                     job->service->config->name, "version", NODE_VERSION);
}

static void on_recorded(void *context, const struct outcome *outcome)
{
    struct job *job = context;
    if (!job->operation->waiter.ended && !operation_refuse_outcome(job->operation, outcome))
        operation_answer(job->operation, 200, receipt(job));
    job_end(job);
}

static void cleaned(struct worker_job *base)
{
    struct job *job = (struct job *)base;
    struct operation *operation = job->operation;
    job->took_ms = clock_now_ms(&job->service->clock) - job->began_ms; /* answered as it is recorded */
    if (job->error.code == ERROR_OK && job->rehearsing.done && job->rehearsing.from < job->rehearsing.to) {
        const struct rehearsing *done = &job->rehearsing;
        const struct rehearsal body = {.from = done->from,
                                       .to = done->to,
                                       .index = done->index,
                                       .digest = done->digest,
                                       .records = done->records,
                                       .duration_ms = job->took_ms,
                                       .node = job->service->config->name,
                                       .version = NODE_VERSION,
                                       .reason =
                                           json_string_value(json_object_get(operation->body, "reason"))};
        /* also when nobody waits for the answer any more */
        const struct command_origin origin = operation_origin(operation);
        change_from(job->service, OWN_COMMAND(migration_rehearsed_command, body), &origin, on_recorded, job);
        return;
    }
    if (job->error.code != ERROR_OK) {
        log_error("migration", "the rehearsal failed", "error=\"%s\"", job->error.message);
        if (!operation->waiter.ended)
            operation_refuse(operation, job->error.code == ERROR_NO_SPACE ? 507 : 409,
                             job->error.code == ERROR_NO_SPACE ? "no_space" : "rehearsal_failed",
                             "the migration failed on a copy, so the data stays as it is: %s",
                             job->error.message);
    } else if (!operation->waiter.ended) {
        operation_answer(operation, 200, receipt(job)); /* there is nothing to migrate */
    }
    job_end(job);
}

static void sliced(struct worker_job *base)
{
    struct job *job = (struct job *)base;
    if (job->service->stopping && !job->rehearsing.done && job->error.code == ERROR_OK)
        (void)error_set(&job->error, ERROR_CLOSED, "this node is stopping");
    const bool over = job->error.code != ERROR_OK || job->rehearsing.done;
    job->job = over ? (struct worker_job){.work = clean, .done = cleaned}
                    : (struct worker_job){.work = slice, .done = sliced};
    worker_submit(job->service->store_worker, &job->job);
}

/* --- asked for again --- */

/** The receipt on record, if this request made one: another one would be refused under its id. */
static json_t *rehearsed_before(const struct operation *operation)
{
    struct audit_record record;
    struct error error = {0};
    json_t *plan = NULL, *last = NULL;
    SCOPED_ARENA(arena, RECORD_ARENA);
    struct view *view = state_view(operation->service->state);
    if (view_audit_of_request(view, operation->principal, operation->request_id, &arena, &record, &error) ==
            ERROR_OK &&
        view_migration(view, &plan, &error) == ERROR_OK)
        last = json_incref(json_object_get(plan, "rehearsal"));
    state_view_close(operation->service->state, view);
    json_decref(plan);
    json_object_del(last, "rehearsed_at");
    json_object_del(last, "reason");
    return last;
}

void rehearsal_run(struct operation *operation)
{
    struct rehearsals *rehearsals = operation_room(operation);
    struct service *service = operation->service;
    if (rehearsals->under_way) {
        operation_retry(operation, "another rehearsal is under way");
        return;
    }
    json_t *before = rehearsed_before(operation);
    if (before) {
        operation_answer(operation, 200, before);
        return;
    }
    struct job *job = memory_zero(1, sizeof *job);
    job->service = service;
    job->rehearsals = rehearsals;
    job->operation = operation;
    job->began_ms = clock_now_ms(&service->clock);
    snprintf(job->folder, sizeof job->folder, "%s/checkpoints/rehearsal", service->config->data_dir);
    rehearsals->under_way = true;
    operation_hold(operation);
    job->job = (struct worker_job){.work = slice, .done = sliced};
    worker_submit(service->store_worker, &job->job);
}
