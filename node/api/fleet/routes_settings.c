/* A service's settings. The node that receives a secret encrypts it, so no other node and no log sees its value. */
#include <string.h>

#include "base/crypto/sealing.h"
#include "base/secret_name.h"
#include "fsm/fleet/settings/lost_view.h"
#include "fsm/preview/preview.h"
#include "node/api/routes.h"
#include "node/http/flow.h"

#define TRIAL_ARENA_BYTES (1024u * 1024u * 1024u) /* as for a preview */

static void put_values(struct request *request, const struct settings_request *body)
{
    json_t *sealed = schema_to_json(&settings_set_schema, body);
    json_object_set(request->json, "values", json_object_get(sealed, "values"));
    json_decref(sealed);
}

/* Tries the request as it is. An id that is known with another body may be a repeat of one whose secrets were compared. */
static enum error_code try_request(struct request *request, struct view *view, bool *would_pass,
                                   struct error *error)
{
    struct preview preview = {0};
    if (flow_command(request, &settings_set_command, error) == NULL)
        return error->code;
    SCOPED_ARENA(arena, TRIAL_ARENA_BYTES);
    view_pass_time(view, service_state_time_ms(request->service));
    const enum error_code code = view_try(view, bytes_span(&request->command), &arena, &preview, error);
    bytes_clear(&request->command);
    *would_pass = result_succeeded(preview.code) || preview.code == RESULT_REQUEST_REUSED;
    return code;
}

/* A secret that is set again keeps its ciphertext, so that no worker restarts for it. That tells the sender that the value was right.
 * So secrets are compared only in a request that a wrong value would carry out: never in a preview, or in one that would be refused.
 * @param clear  the body's values, before they were encrypted */
static enum error_code keep_unchanged(struct request *request, struct view *view,
                                      const struct settings_scope *scope, struct settings_request *body,
                                      const struct setting *clear, struct error *error)
{
    bool would_pass = false;
    if (try_request(request, view, &would_pass, error) != ERROR_OK)
        return error->code;
    for (size_t i = 0; i < body->value_count && would_pass; i++) {
        const struct span same = clear[i].is_secret
                                     ? settings_find_sealed(view, scope, &clear[i], &request->decoded)
                                     : (struct span){0};
        if (same.bytes > 0)
            body->values[i].sealed = same;
    }
    put_values(request, body);
    return ERROR_OK;
}

static enum error_code seal_secrets(struct request *request, struct view *view,
                                    const struct settings_scope *scope, struct settings_request *body,
                                    struct error *error)
{
    const struct authority *authority = server_authority(request->server);
    const char *fault = revision_find_fault(body->values, body->value_count, &request->arena);
    if (fault != NULL)
        return error_set(error, ERROR_INVALID, "values: %s", fault);
    const size_t bytes = body->value_count * sizeof *body->values;
    const struct setting *clear = memcpy(arena_new(&request->arena, bytes), body->values, bytes);
    bool has_secret = false;
    for (struct setting *one = body->values; one < body->values + body->value_count; one++) {
        if (one->sealed.bytes > 0)
            return error_set(error, ERROR_INVALID, "values: give %s as `value`; only nodes encrypt",
                             one->name);
        if (!one->is_secret)
            continue;
        if (authority == NULL || server_allows_plain(request->server))
            return error_set(error, ERROR_CONFLICT,
                             SECRETS_NEED_SECURITY ", and %s is one; see docs/security.md", one->name);
        one->sealed = sealing_seal(authority, reader_meta(view_reader(view))->level,
                                   settings_bind(scope, one->name, &request->arena), request->request_id,
                                   one->value, &request->arena);
        one->value = NULL;
        has_secret = true;
    }
    put_values(request, body);
    return has_secret && !request->trial ? keep_unchanged(request, view, scope, body, clear, error)
                                         : ERROR_OK;
}

static bool undoes_completed(const struct request *request, const struct settings_scope *scope)
{
    return request->route->command == &settings_undo_command && scope->pending == NULL &&
           !scope->is_unsettled;
}

static enum error_code check_plain(struct request *request, struct view *view,
                                   const struct settings_scope *scope, const struct settings_request *body,
                                   struct error *error)
{
    const char *names =
        undoes_completed(request, scope) && !text_is_listed(body->despite, body->despite_count, "plain")
            ? settings_name_plain(view, scope, scope->before, scope->completed, &request->decoded)
            : NULL;
    return names == NULL
               ? ERROR_OK
               : error_set(error, ERROR_CONFLICT,
                           "an undo would bring back plain values, which every viewer can read: %s. "
                           "Set them with --secret instead, or add --despite plain",
                           names);
}

/* No host could be given the revision that this command would start from, or go to. */
static enum error_code check_lost(struct request *request, struct view *view,
                                  const struct settings_scope *scope, const struct settings_request *body,
                                  struct error *error)
{
    const bool goes_back = undoes_completed(request, scope);
    if ((goes_back || request->route->command == &settings_set_command) &&
        settings_check_lost(view, scope, body, goes_back, &request->decoded, error) != ERROR_OK)
        return error->code;
    struct restart last;
    if (request->route->command == &settings_undo_command &&
        !text_is_listed(body->despite, body->despite_count, "adopted") &&
        settings_find_restart(view_reader(view), scope, &request->decoded, &last) &&
        settings_replaces_lost(&last.request))
        return error_set(
            error, ERROR_CONFLICT,
            "this change has replaced settings that the cluster has lost, so an undo would bring "
            "back older values, passwords too. Set all of them again, or add --despite adopted");
    const char *lost = settings_name_lost(view, scope, goes_back ? scope->before : scope->completed, body,
                                          &request->decoded);
    return lost == NULL ? ERROR_OK
                        : error_set(error, ERROR_CONFLICT,
                                    "the cluster has lost the key for these secrets, so set them again, or "
                                    "remove them, in one command: %s",
                                    lost);
}

static enum error_code prepare_change(struct request *request, struct error *error)
{
    const struct command_type *type = request->route->command;
    struct settings_request body = {0};
    struct view *view = NULL;
    if (schema_from_json(type->schema, request->json, &request->decoded, &body, error) != ERROR_OK ||
        service_view(request->service, &view, error) != ERROR_OK)
        return error->code;
    const struct settings_scope scope = settings_read_scope(view_reader(view), body.artifact, body.labels,
                                                            body.label_count, &request->decoded);
    enum error_code code = check_lost(request, view, &scope, &body, error);
    if (code == ERROR_OK)
        code = check_plain(request, view, &scope, &body, error);
    if (code == ERROR_OK && body.value_count > 0)
        code = seal_secrets(request, view, &scope, &body, error);
    service_view_close(request->service, view);
    return code;
}

static enum error_code get_settings(struct request *request, struct view *view, json_t **out,
                                    struct error *error)
{
    return view_settings(view, request_parameter(request, "artifact"), request_query(request, "scope"), out,
                         error);
}

const struct route settings_routes[] = {
    {.method = "GET",
     .path = "/v1/settings/{artifact}",
     .kind = ROUTE_READ,
     .bound = BOUND_PLAN,
     .view = get_settings,
     .query = "scope",
     .id = "get_settings",
     .about = "A service's settings and their history; of secrets, only the names. With `scope`, or "
              "scope=all for that without labels, also its hosts.",
     ANSWERS(&settings_shape)},
    CHANGE(
        "POST", "/v1/settings/{artifact}", &settings_set_command, .prepare = prepare_change,
        .id = "set_settings", .location = "/v1/restarts/{artifact}",
        .about =
            "Changes the last completed revision, and restarts the workers with the result, one host first.",
        EXAMPLE("{\"values\": [{\"name\": \"POOL\", \"value\": \"20\"}], \"reason\": \"more traffic\"}")),
    CHANGE("POST", "/v1/settings/{artifact}/undo", &settings_undo_command, .prepare = prepare_change,
           .id = "undo_settings", .location = "/v1/restarts/{artifact}",
           .about = "Takes back the running or the last change of settings.", REASON_EXAMPLE),
    CHANGE("POST", "/v1/settings/{artifact}/apply", &settings_apply_command, .prepare = prepare_change,
           .id = "apply_settings", .location = "/v1/restarts/{artifact}",
           .about = "Restarts the workers that still run with older settings.",
           EXAMPLE("{\"reason\": \"web-3 was away\"}")),
    {0},
};
