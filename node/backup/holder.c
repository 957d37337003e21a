/* Which node has the backup that an operation names. */
#include <jansson.h>
#include <string.h>

#include "node/backup/jobs.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

json_t *backup_row_of(const struct operation *operation)
{
    struct service *service = operation->service;
    struct error error = {0};
    json_t *row = NULL;
    struct view *view = state_view(service->state);
    (void)!view_backup(view, json_string_value(json_object_get(operation->body, "backup_id")), &row, &error);
    state_view_close(service->state, view);
    return row;
}

const char *backup_holder(const struct operation *operation)
{
    const struct service *service = operation->service;
    json_t *row = backup_row_of(operation);
    const char *node = json_string_value(json_object_get(row, "node")), *url = NULL;
    if (!row && !operation->forwarded)
        url = leader_elsewhere(service); /* the leader may know a backup that this node hasn't heard of yet */
    else if (row && strcmp(node, service->config->name) != 0 && (!operation->forwarded || leads(service))) {
        const struct member_row *member = members_named(&service->members, node);
        url = member ? member->url : NULL;
    }
    json_decref(row);
    return url;
}
