/* Backups: what is on record from this node's state, without waiting for anyone; the rest as acts. */
#include <stddef.h>

#include "node/api/routes.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/status.h"

struct create_body {
    const char *reason;
};
static const struct field create_fields[] = {
    {.name = "reason",
     .type = FIELD_TEXT,
     .offset = offsetof(struct create_body, reason),
     .max = REASON_BYTES_MAX},
};
const struct schema backup_create_schema = SCHEMA("backup request", struct create_body, create_fields);

struct verify_body {
    const char *backup_id;
};
static const struct field verify_fields[] = {
    {.name = "backup_id",
     .type = FIELD_NAME,
     .offset = offsetof(struct verify_body, backup_id),
     .required = true},
};
const struct schema backup_verify_schema = SCHEMA("backup check", struct verify_body, verify_fields);

struct restore_body {
    const char *backup_id, *reason, *new_cluster;
};
#define AT(member) ((uint32_t)offsetof(struct restore_body, member))
static const struct field restore_fields[] = {
    {.name = "backup_id", .type = FIELD_NAME, .offset = AT(backup_id), .required = true},
    {.name = "reason", .type = FIELD_TEXT, .offset = AT(reason), .max = REASON_BYTES_MAX},
    {.name = "new_cluster",
     .type = FIELD_TEXT,
     .offset = AT(new_cluster),
     .min = 2,
     .max = 1024,
     .help = "an absolute path on the node that has the backup, not there yet: the new cluster's first data "
             "folder; absent: the state of a cluster of one node is replaced"},
};
const struct schema backup_restore_schema = SCHEMA("restore", struct restore_body, restore_fields);

struct activate_body {
    const char *reason;
};
static const struct field activate_fields[] = {
    {.name = "reason",
     .type = FIELD_TEXT,
     .offset = offsetof(struct activate_body, reason),
     .required = true,
     .max = REASON_BYTES_MAX},
};
const struct schema backup_activate_schema = SCHEMA("activation", struct activate_body, activate_fields);

/** Reads what this node has applied. @param backup_id  NULL: all */
static void answer_rows(struct request *request, const char *backup_id)
{
    struct error error = {0};
    struct view *view = NULL;
    json_t *found = NULL;
    if (service_view(request->service, &view, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    request->answer.index = view_index(view);
    enum error_code code =
        backup_id ? view_backup(view, backup_id, &found, &error) : view_backups(view, &found, &error);
    service_view_close(request->service, view);
    if (code == ERROR_NOT_FOUND) {
        problem_answer(request, 404, "backup_not_found", "%s", error.message);
    } else if (code != ERROR_OK) {
        problem_error(request, &error);
    } else if (backup_id) {
        answer_json(request, 200, found);
    } else {
        status_items(request, found);
    }
}

void ha_backups(struct request *request)
{
    answer_rows(request, NULL);
}

void ha_backup(struct request *request)
{
    answer_rows(request, request_parameter(request, "backup_id"));
}

void ha_backup_restore(struct request *request)
{
    const struct restore_body *body = body_take(request, request->route->body);
    if (body != NULL && body->new_cluster != NULL && body->new_cluster[0] != '/')
        problem_answer(request, 422, "invalid_field", "new_cluster: %s isn't an absolute path",
                       body->new_cluster);
    else if (body != NULL)
        request_act(request, SERVICE_BACKUP_RESTORE, request->json, flow_act_answer);
}
