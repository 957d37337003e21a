#include "node/backup/copy.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "base/process/worker.h"
#include "fsm/cluster/leadership.h"
#include "node/backup/jobs.h"
#include "node/backup/restore.h"
#include "node/requests/internal.h"
#include "node/requests/operation.h"

#define MEMBER_ARENA_BYTES (1u << 20)

struct member_search {
    struct view *view;
    bool found;
};

static bool look_for_https(void *context, struct span key, struct span value)
{
    struct member_search *self = context;
    struct member member;
    (void)key;
    SCOPED_ARENA(arena, MEMBER_ARENA_BYTES);
    self->found = view_unpack(self->view, &member_schema, value, &arena, &member) && member.url != NULL &&
                  strncmp(member.url, "https://", strlen("https://")) == 0;
    return !self->found;
}

/** Without security, every user of this machine could read the copy, and make it the cluster. */
static enum error_code check_security(struct service *service, struct error *error)
{
    const struct store_key members = store_key1('b', span_of(NULL, 0));
    if (config_is_secure(service->config) || service->config->insecure)
        return ERROR_OK;
    struct member_search search = {.view = state_view(service->state)};
    view_scan(search.view, &members, false, look_for_https, &search);
    state_view_close(service->state, search.view);
    return !search.found ? ERROR_OK
                         : error_set(error, ERROR_INVALID,
                                     "this is a copy of a cluster with security: set `security: on`, and "
                                     "name that cluster's authority.key in "
                                     "tls.authority_key. Or set `insecure: true` if every user of this "
                                     "machine may read and change the copy");
}

enum error_code copy_look(struct service *service, struct error *error)
{
    struct error failure = {0};
    json_t *note = NULL;
    const enum error_code code = restore_note_read(service->config->data_dir, &note, &failure);
    if (code != ERROR_OK && code != ERROR_NOT_FOUND)
        return error_set(
            error, code,
            "whether this node is a copy that acts on nobody can't be read: start again. If that "
            "doesn't help, and it is no copy, delete the file (%.300s)",
            failure.message);
    service->copy = json_is_true(json_object_get(note, RESTORE_COPY));
    if (service->copy)
        log_warn("node", SERVICE_COPY, "from_cluster=%s backup=%s",
                 json_string_value(json_object_get(note, "from_cluster")),
                 json_string_value(json_object_get(note, "backup_id")));
    json_decref(note);
    return service->copy ? check_security(service, error) : ERROR_OK;
}

struct activation {
    struct worker_job job;
    struct operation *operation;
    struct error error;
};

/** Whoever activates it is who has restored this cluster, for the record. */
static void activate_work(struct worker_job *base)
{
    struct activation *self = (struct activation *)base;
    const struct operation *operation = self->operation;
    const char *data_dir = operation->service->config->data_dir;
    json_t *note = NULL, *reason = json_object_get(operation->body, "reason");
    if (restore_note_read(data_dir, &note, &self->error) != ERROR_OK)
        return;
    (void)json_object_del(note, RESTORE_COPY);
    json_object_set_new(note, "principal", json_string(operation->principal));
    json_object_set_new(note, "request_id", json_string(operation->request_id));
    json_object_set(note, "reason", reason);
    (void)!restore_note_write(data_dir, note, &self->error);
    json_decref(note);
}

static void activate_done(struct worker_job *base)
{
    struct activation *self = (struct activation *)base;
    struct operation *operation = self->operation;
    struct service *service = operation->service;
    if (self->error.code == ERROR_OK) {
        service->copy = false;
        backup_jobs_look_again(operation_room(operation));
        log_info("node", "this copy is the cluster now", "principal=\"%s\"", operation->principal);
    }
    if (!operation->waiter.ended && self->error.code != ERROR_OK)
        operation_refuse(operation, 503, error_name(self->error.code), "%s", self->error.message);
    else if (!operation->waiter.ended)
        operation_answer(operation, 200, json_pack("{s:s}", "cluster_id", service->now.cluster_id));
    operation_drop(operation);
    free(self);
}

void copy_activate_run(struct operation *operation)
{
    struct service *service = operation->service;
    if (!service->copy) { /* also when it is asked again */
        operation_answer(operation, 200, json_pack("{s:s}", "cluster_id", service->now.cluster_id));
        return;
    }
    struct activation *self = memory_zero(1, sizeof *self);
    *self =
        (struct activation){.job = {.work = activate_work, .done = activate_done}, .operation = operation};
    operation_hold(operation);
    worker_submit(service->store_worker, &self->job);
}
