/* A preview makes a second request of its {method, path, body}, a trial, and sends it the way of every change: access, query,
 * body, the route's own checks. That way ends at the command, which fsm/preview/ tries. So every refusal is the real one. */

#include <jansson.h>
#include <string.h>

#include "base/output.h"
#include "base/schema/shape.h"
#include "fsm/preview/preview.h"
#include "node/api/routes.h"
#include "node/http/access.h"
#include "node/http/router.h"
#include "node/http/target.h"

#define PREVIEW_ARENA_BYTES (1024u * 1024u * 1024u) /* all plans of an artifact may be unpacked */

struct question {
    const char *method, *path;
    struct span body;
};
static const char *const methods[] = {"POST", "PUT", "PATCH", "DELETE"};
static const struct field question_fields[] = {
    ROW(question, method, FIELD_TEXT, .required = true, .max = 16, .help = "POST, PUT, PATCH or DELETE"),
    ROW(question, path, FIELD_TEXT, .required = true, .max = 2 * PATH_BYTES_MAX,
        .help = "as it would be sent, with its query if it has one"),
    ROW(question, body, FIELD_VALUE, .max = 1024 * 1024,
        .help = "as it would be sent; reason, root_cause and approver may be stand-ins"),
};
static const struct schema preview_question_schema =
    SCHEMA("preview question", struct question, question_fields);

static const struct field hosts_fields[] = {
    SHAPE_COUNT("total", .help = "that the change is about; null: they weren't counted", OR_NULL),
    SHAPE_TEXTS("names", .help = "the first five"),
};
static const struct schema hosts_shape = SHAPE("preview hosts", hosts_fields);
static const struct field preview_fields[] = {
    SHAPE_YES_NO("allowed", .help = "whether it would be carried out now; null: that can't be foretold",
                 OR_NULL),
    SHAPE_TEXT("code", .help = "of the problem that it would get", OR_NULL),
    SHAPE_TEXT("refusal", .help = "why it would be refused", OR_NULL),
    SHAPE_TEXT("title", .help = "the question to ask"),
    SHAPE_TEXT("text", .help = "what would happen, and to whom"),
    SHAPE_TEXT("deed", .help = "for the button; null: it would be refused", OR_NULL),
    SHAPE_YES_NO("reversible", .help = "whether there is a way back; null: not known", OR_NULL),
    SHAPE_STRUCT("hosts", hosts_shape),
    SHAPE_TEXT("token", .help = "for X-Autonomy-Preview; null: there is none", OR_NULL),
};
static const struct schema preview_shape = SHAPE("change preview", preview_fields);

/* --- the question --- */

static enum error_code preview_check(struct request *request, struct error *error)
{
    struct question *question = arena_new(&request->arena, sizeof *question);
    if (schema_from_json(&preview_question_schema, request->json, &request->decoded, question, error) !=
        ERROR_OK)
        return error->code;
    request->parsed = question;
    if (question->body.bytes > 0 && !value_is_map(question->body))
        return error_set(error, ERROR_INVALID, "body: must be a JSON object");
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++)
        if (strcmp(methods[i], question->method) == 0)
            return ERROR_OK;
    return error_set(error, ERROR_INVALID, "method: \"%s\" isn't POST, PUT, PATCH or DELETE",
                     question->method);
}

static enum error_code find_change(struct request *trial, const char *target, struct error *error)
{
    const char *path = arena_text(&trial->arena, target, strcspn(target, "?"));
    char allow[64];
    if (strlen(path) <= PATH_BYTES_MAX &&
        path_split(path, &trial->arena, trial->parts, &trial->part_count, error) == ERROR_OK)
        trial->route = route_find(trial->method, trial->parts, trial->part_count, allow, sizeof allow);
    if (trial->route == NULL || route_takes(trial->route, "consistency"))
        return error_set(error, ERROR_INVALID,
                         "path: %s %.256s is no change; GET /openapi.json lists all routes", trial->method,
                         path);
    return ERROR_OK;
}

/* Afterwards the trial has an answer, which is a refusal; or a command; or neither, since it isn't one. */
static void serve_trial(struct request *trial, struct request *request, struct view *view)
{
    const struct question *question = request->parsed;
    const char *query = strchr(question->path, '?');
    json_t *body = json_object_get(request->json, "body");
    trial->source = request->source;
    request_make_id(trial, trial->request_id);
    trial->json = json_is_object(body) ? json_incref(body) : json_object();
    access_try(trial, request, view);
    if (!trial->answer.ready && query != NULL)
        target_read_query(trial, query + 1);
    if (!trial->answer.ready)
        route_serve(trial);
}

/* --- the answer --- */

static json_t *way_back_json(enum preview_way_back way_back)
{
    return way_back == WAY_BACK_UNKNOWN ? json_null() : json_boolean(way_back == WAY_BACK_OPEN);
}

/* @param allowed  stolen @param code  NULL: it would succeed */
static json_t *preview_json(const struct preview *self, json_t *allowed, const char *code)
{
    json_t *names = json_array();
    for (uint32_t i = 0; i < self->hosts.name_count; i++)
        json_array_append_new(names, json_string(self->hosts.names[i]));
    return json_pack("{s:o, s:s?, s:s?, s:s, s:s, s:s?, s:o, s:{s:o, s:o}, s:s?}", "allowed", allowed, "code",
                     code, "refusal", self->refusal, "title", self->title, "text", self->text, "deed",
                     self->deed, "reversible", way_back_json(self->way_back), "hosts", "total",
                     self->hosts.counted ? json_integer((json_int_t)self->hosts.total) : json_null(), "names",
                     names, "token", self->token[0] != '\0' ? self->token : NULL);
}

static json_t *refused_json(const char *code, const char *refusal)
{
    const bool forbidden = strcmp(code, result_name(RESULT_FORBIDDEN)) == 0;
    const struct preview preview = {.refusal = refusal,
                                    .title = forbidden ? "You may not do this" : "This would be refused",
                                    .text = refusal};
    return preview_json(&preview, json_false(), code);
}

static json_t *unforetold_json(struct request *trial)
{
    const struct preview preview = {
        .title = "Send this without a preview?",
        .text = arena_printf(
            &trial->arena,
            "%s What it would do can't be foretold: it is a dry run, or depends on more than the "
            "cluster's state.",
            trial->route->about),
        .deed = "Send it"};
    return preview_json(&preview, json_null(), NULL);
}

/* What the node itself fails at says nothing about the change. */
static enum error_code take_refusal(struct request *trial, json_t **out, struct error *error)
{
    const char *code = json_string_value(json_object_get(trial->answer.json, "code"));
    const char *detail = json_string_value(json_object_get(trial->answer.json, "detail"));
    if (code == NULL || detail == NULL || trial->answer.status >= 500)
        return error_set(error, ERROR_UNAVAILABLE, "%s",
                         detail != NULL ? detail : "the change can't be tried now");
    *out = refused_json(code, detail);
    return ERROR_OK;
}

static enum error_code try_command(struct request *trial, struct view *view, json_t **out,
                                   struct error *error)
{
    struct preview preview;
    SCOPED_ARENA(arena, PREVIEW_ARENA_BYTES);
    const enum error_code code = view_try(view, bytes_span(&trial->command), &arena, &preview, error);
    if (code == ERROR_OK && preview.refusal != NULL) {
        *out = refused_json(result_name(preview.code), output_remove(preview.refusal, &arena));
    } else if (code == ERROR_OK) {
        if (preview.text == NULL)
            preview.text = trial->route->about;
        *out = preview_json(&preview, json_true(),
                            result_status(preview.code) < 300 ? NULL : result_name(preview.code));
    }
    return code;
}

static enum error_code preview_change(struct request *request, struct view *view, json_t **out,
                                      struct error *error)
{
    const struct question *question = request->parsed;
    struct request *trial = request_new(request->server, request->service, request->http, question->method);
    trial->trial = true;
    view_pass_time(view, service_state_time_ms(request->service));
    enum error_code code = find_change(trial, question->path, error);
    if (code == ERROR_OK) {
        serve_trial(trial, request, view);
        if (trial->answer.ready)
            code = take_refusal(trial, out, error);
        else if (trial->command.length > 0)
            code = try_command(trial, view, out, error);
        else
            *out = unforetold_json(trial);
    }
    request_free(trial);
    return code;
}

const struct route preview_routes[] = {
    {.method = "POST",
     .path = "/v1/preview",
     .kind = ROUTE_READ,
     .bound = BOUND_PLAN,
     .view = preview_change,
     .prepare = preview_check,
     .body = &preview_question_schema,
     .id = "preview_change",
     .about =
         "Whether a change would be carried out now, what it would do, and a token that holds it to that.",
     ANSWERS(&preview_shape),
     EXAMPLE("{\"method\": \"POST\", \"path\": \"/v1/rollouts/checkout-2.4.1/recover\", \"body\": "
             "{\"strategy\": \"rollback\", \"reason\": \"error rate is up\"}}")},
    {0},
};
