/* Backups: what is on record from this node's state, without waiting for anyone; the rest as acts. */
#include <stddef.h>

#include "node/api/answers.h"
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
static const struct schema backup_create_schema = SCHEMA("backup request", struct create_body, create_fields);

struct verify_body {
    const char *backup_id;
};
static const struct field verify_fields[] = {
    {.name = "backup_id",
     .type = FIELD_NAME,
     .offset = offsetof(struct verify_body, backup_id),
     .required = true},
};
static const struct schema backup_verify_schema = SCHEMA("backup check", struct verify_body, verify_fields);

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
static const struct schema backup_restore_schema = SCHEMA("restore", struct restore_body, restore_fields);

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
static const struct schema backup_activate_schema =
    SCHEMA("restore activation", struct activate_body, activate_fields);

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

static void ha_backups(struct request *request)
{
    answer_rows(request, NULL);
}

static void ha_backup(struct request *request)
{
    answer_rows(request, request_parameter(request, "backup_id"));
}

static void ha_backup_restore(struct request *request)
{
    const struct restore_body *body = body_take(request, request->route->body);
    if (body != NULL && body->new_cluster != NULL && body->new_cluster[0] != '/')
        problem_answer(request, 422, "invalid_field", "new_cluster: %s isn't an absolute path",
                       body->new_cluster);
    else if (body != NULL)
        request_act(request, SERVICE_BACKUP_RESTORE, request->json, flow_act_answer);
}

const struct route backup_routes[] = {
    {.method = "GET",
     .path = "/v1/ha/backups",
     .kind = ROUTE_LOCAL,
     .serve = ha_backups,
     .prepare = query_page, /* they all fit into one page */
     .query = "limit cursor",
     .id = "list_backups",
     .about = "The backups on record, newest first.",
     ANSWERS(&backup_page_shape)},
    LOCAL("/v1/ha/backups/{backup_id}", ha_backup, .id = "get_backup", .about = "One backup on record.",
          ANSWERS(&backup_shape)),
    ACT("POST", "/v1/ha/backups", flow_act, .act = SERVICE_BACKUP_CREATE, .id = "create_backup",
        .about = "Backs up the leader's state; answers once every block of the copy has been read back.",
        .body = &backup_create_schema, ANSWERS(&backup_created_shape),
        .location = "/v1/ha/backups/{backup_id}", EXAMPLE("{\"reason\": \"before the upgrade\"}")),
    ACT("POST", "/v1/ha/activate", flow_act, .act = SERVICE_ACTIVATE, .id = "activate_copy",
        .about = "Makes this copy, which was restored for inspection, the live cluster.",
        .body = &backup_activate_schema, ANSWERS(&backup_activated_shape),
        EXAMPLE("{\"reason\": \"the site burnt down\"}")),
    ACT("POST", "/v1/ha/backups/{backup_id}/verify", flow_act, .act = SERVICE_BACKUP_VERIFY,
        .id = "verify_backup", .about = "Reads every byte of a backup again, on the node that has it.",
        .body = &backup_verify_schema, ANSWERS(&backup_verdict_shape), EXAMPLE("{}")),
    ACT("POST", "/v1/ha/backups/{backup_id}/restore", ha_backup_restore, .id = "restore_backup",
        .about = "Creates a new cluster from a backup: in place of a single-node cluster, or in a new data "
                 "folder.",
        .body = &backup_restore_schema, ANSWERS(&backup_restored_shape),
        EXAMPLE("{\"reason\": \"a bad migration\"}")),
    {0},
};
