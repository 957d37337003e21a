/* Answers backups and restores that are asked for again.
 *
 * The cluster that a restore made has that restore on record, under an id that contains the request's.
 * Restoring once more would undo what was acknowledged since. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/backup/jobs.h"
#include "node/requests/change.h"
#include "node/requests/operation.h"
#include "node/requests/status.h"

/* Not fuzzed. Input: a number of an audit record that this build wrote */

#define RECORD_ARENA (1u << 20)

json_t *backup_made_before(const struct operation *operation)
{
    struct service *service = operation->service;
    struct view *view = state_view(service->state);
    json_t *found =
        view_backup_asked(view, operation->principal, operation->request_id, clock_wall_ms(&service->clock));
    state_view_close(service->state, view);
    return found;
}

void restore_repeat_request_id(char out[REQUEST_ID_BYTES_MAX + 1], const char *asked)
{
    snprintf(out, REQUEST_ID_BYTES_MAX + 1, "restored/%.100s", asked);
}

static json_t *answer_of(const struct audit_record *record, const char *data_dir)
{
    json_t *json = json_pack("{s:s, s:s, s:b, s:s, s:s}", "backup_id", record->resource, "status", "restored",
                             "repeated", 1, "message", "it was restored before, under this request id",
                             "path", data_dir);
    for (size_t i = 0; i < record->field_count; i++) {
        const struct field_pair *field = &record->fields[i];
        if (strcmp(field->key, "backup_index") == 0)
            json_object_set_new(json, "index", json_integer((json_int_t)strtoull(field->value, NULL, 10)));
        else
            json_object_set_new(json, field->key, json_string(field->value));
    }
    return json;
}

bool restore_repeat_answer(struct operation *operation)
{
    struct service *service = operation->service;
    const char *backup_id = json_string_value(json_object_get(operation->body, "backup_id"));
    char request_id[REQUEST_ID_BYTES_MAX + 1];
    struct audit_record record;
    struct error error = {0};
    restore_repeat_request_id(request_id, operation->request_id);
    SCOPED_ARENA(arena, RECORD_ARENA);
    struct view *view = state_view(service->state);
    const enum error_code code =
        view_audit_of_request(view, operation->principal, request_id, &arena, &record, &error);
    state_view_close(service->state, view);
    if (code == ERROR_OK && strcmp(record.resource, backup_id) == 0)
        operation_answer(operation, 200, answer_of(&record, service->config->data_dir));
    else if (code == ERROR_OK)
        operation_refuse(operation, 422, "request_reused", "this request id has restored %s",
                         record.resource);
    else if (code != ERROR_NOT_FOUND)
        operation_refuse(operation, 503, "unavailable", "%s", error.message);
    return code != ERROR_NOT_FOUND;
}
