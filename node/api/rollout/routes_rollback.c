/* Rollback: what there is, what it would do, doing it. */
#include <jansson.h>
#include <stddef.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/schema/schema.h"
#include "fsm/access/roles.h"
#include "fsm/answers.h"
#include "fsm/fleet/host.h"
#include "fsm/preview/preview.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/rollback/rollback.h"
#include "fsm/rollout/rollback/safeguards.h"
#include "fsm/rollout/rollback/targets.h"
#include "fsm/rollout/storage/storage.h"
#include "node/api/answers.h"
#include "node/api/routes.h"
#include "node/http/access.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/router.h"

/* Not fuzzed. Input: the state machine's answer, and a command that this file has encoded */

#define RESIGN          "ha_leader_resign"
#define TIE_ARENA_BYTES (512u * 1024u * 1024u) /* as for an entry */

struct rollback_body {
    const char *target, *resource, *strategy;
};
#define AT(member) ((uint32_t)offsetof(struct rollback_body, member))
static const struct field preview_fields[] = {
    {.name = "target", .type = FIELD_TEXT, .offset = AT(target), .required = true, .max = NAME_BYTES_MAX},
    {.name = "resource",
     .type = FIELD_TEXT,
     .offset = AT(resource),
     .max = 2 * NAME_BYTES_MAX + 1,
     .help = "PLAN, PLAN/STAGE or current; without it the answer is about the target as such"},
    {.name = "strategy", .type = FIELD_TEXT, .offset = AT(strategy), .max = NAME_BYTES_MAX},
};
static const struct schema preview_schema = SCHEMA("preview", struct rollback_body, preview_fields);

static void rollback_list(struct request *request)
{
    struct error error = {0};
    json_t *json = NULL;
    if (rollback_targets(NULL, &json, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    json_object_set_new(json, "next_cursor", json_null());
    answer_json(request, 200, json);
}

/* The one leader there is needs no name; and its resignation no token, since it can be repeated. */
static enum error_code resign_check(const char *resource, const char *strategy, struct error *error)
{
    if (text_given(resource) && strcmp(resource, "current") != 0)
        return error_set(error, ERROR_INVALID, "resource: \"%s\" is not \"current\", the only one of %s",
                         resource, RESIGN);
    if (text_given(strategy) && rollback_strategy_find(rollback_target_find(RESIGN), strategy) == NULL)
        return error_set(error, ERROR_INVALID, "strategy: %s doesn't support \"%s\"", RESIGN, strategy);
    return ERROR_OK;
}

static enum error_code rollback_preview_check(struct request *request, struct error *error)
{
    struct rollback_body *body = arena_new(&request->arena, sizeof(*body));
    enum error_code code =
        schema_from_json(request->route->body, request->json, &request->decoded, body, error);
    if (code != ERROR_OK)
        return code;
    if (rollback_target_find(body->target) == NULL)
        return error_set(error, ERROR_INVALID,
                         "target: \"%s\" can't be rolled back; see GET /v1/rollback/targets", body->target);
    request->parsed = body;
    if (strcmp(body->target, RESIGN) != 0)
        return ERROR_OK;
    code = resign_check(body->resource, body->strategy, error);
    body->resource = "current";
    return code;
}

static void mark_refused(json_t *preview, enum result_code code, const char *why)
{
    json_object_update_new(preview, json_pack("{s:b, s:s, s:s, s:n}", "allowed", 0, "code", result_name(code),
                                              "refusal", why, "preview_token"));
}

static void add_denial(const struct request *request, struct view *view, json_t *preview)
{
    const struct rollback_body *body = request->parsed;
    const struct rollback_execute command = {.target = body->target, .resource = body->resource};
    struct error why = {0};
    if (request->credential[0] == '\0' || json_object_get(preview, "refusal") == NULL ||
        view_covers(view, request->principal, request->credential, &rollback_execute_command, &command, &why))
        return;
    mark_refused(preview, RESULT_FORBIDDEN, why.message);
}

static void add_safeguards(struct request *request, struct view *view, json_t *preview)
{
    const struct rollback_body *body = request->parsed;
    struct rollback_execute execute = {
        .target = body->target, .resource = body->resource, .strategy = body->strategy};
    const struct command command = {.type = &rollback_execute_command,
                                    .body = &execute,
                                    .principal = request->principal,
                                    .credential = request->credential};
    if (!json_is_true(json_object_get(preview, "allowed")))
        return;
    const struct safeguard_verdict verdict =
        safeguards_foresee(view_reader(view), &request->decoded, &command);
    if (verdict.refusal == NULL)
        return;
    mark_refused(preview, verdict.code, verdict.refusal);
    json_object_set(preview, "phase_after", json_object_get(preview, "phase_before"));
}

static enum error_code rollback_preview(struct request *request, struct view *view, json_t **out,
                                        struct error *error)
{
    const struct rollback_body *body = request->parsed;
    if (!text_given(body->resource))
        return rollback_targets(body->target, out, error);
    const char *strategy = text_given(body->strategy) ? body->strategy : NULL;
    enum error_code code = view_preview(view, body->target, body->resource, strategy, out, error);
    if (code == ERROR_OK) {
        add_denial(request, view, *out);
        add_safeguards(request, view, *out);
    }
    if (code == ERROR_NOT_FOUND) {
        size_t length = strcspn(body->resource, "/");
        rollout_missing(request, view, arena_text(&request->arena, body->resource, length),
                        "stage_not_found");
    }
    return code;
}

/* A resignation reaches outside the state machine: the leader requests it, acts, and records what came of it.
 */
static void resign(struct request *request)
{
    struct error error = {0};
    const json_t *token = json_object_get(request->json, "preview_token");
    enum error_code code =
        resign_check(json_string_value(json_object_get(request->json, "resource")),
                     json_string_value(json_object_get(request->json, "strategy")), &error);
    if (code == ERROR_OK && token != NULL && !json_is_null(token))
        code = error_set(&error, ERROR_INVALID, "preview_token: %s doesn't use one", RESIGN);
    if (code != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    if (!flow_goes_unforetold(request))
        return;
    json_t *act = json_pack("{s:O, s:b}", "reason", json_object_get(request->json, "reason"), "rollback", 1);
    request_act(request, SERVICE_FAILOVER, act, flow_act_answer);
    json_decref(act);
}

/* An empty text would choose the default strategy, or go without the guard, for whoever meant to name one. */
static bool choices_said(struct request *request)
{
    static const char *const names[] = {"strategy", "preview_token"};
    struct error error = {0};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const char *text = json_string_value(json_object_get(request->json, names[i]));
        if (text == NULL || text[0] != '\0')
            continue;
        (void)error_set(&error, ERROR_INVALID, "%s: empty; give a value, or remove it", names[i]);
        problem_error(request, &error);
        return false;
    }
    return true;
}

/* --- a plan's rollback; below level 8, rollback.execute would stop all hosts at once --- */

static void reshape_as_execution(struct request *request)
{
    const struct rollback_execute *asked = request->parsed;
    const struct rollback_target *target = rollback_target_find(asked->target);
    const struct rollback_strategy *strategy = rollback_strategy_find(target, asked->strategy);
    struct outcome *outcome = &request->outcome;
    json_t *fields = NULL;
    if (outcome->error == ERROR_OK && outcome->code == RESULT_OK &&
        value_to_json(outcome->body, &fields, &(struct error){0}) == ERROR_OK) {
        json_object_update_new(fields,
                               json_pack("{s:s, s:s, s:s, s:s, s:s, s:n, s:b}", "target", target->target,
                                         "resource", asked->resource, "kind", target->kind, "safety_class",
                                         safety_class_name(strategy->safety_class), "outcome", "success",
                                         "stage_id", "already_halted", 0));
        bytes_clear(&request->outcome_body);
        const enum error_code code = value_from_json(fields, &request->outcome_body, &(struct error){0});
        CHECK(code == ERROR_OK, "an answer that was packed can be packed again");
        outcome->body = bytes_span(&request->outcome_body);
    }
    json_decref(fields);
}

static struct plan_recover make_recovery(const struct rollback_execute *asked, enum revert_pace pace)
{
    return (struct plan_recover){
        .plan_id = asked->resource, .reason = asked->reason, .strategy = RECOVER_ROLLBACK, .pace = pace};
}

/* Only a trial runs, so nothing can be applied again.
 * @return whether the request's id was used for this command. The request then has the outcome of that */
static bool recall_outcome(struct request *request, const struct command_type *type, const void *body)
{
    const struct command_origin origin = request_origin(request);
    struct error error = {0};
    struct result result = {0};
    struct view *view = NULL;
    struct command command;
    if (service_view(request->service, &view, &error) != ERROR_OK)
        return false;
    struct store *trial = view_open_trial(view);
    SCOPED_ARENA(arena, TIE_ARENA_BYTES);
    bytes_clear(&request->command);
    if (command_encode_from(type, &origin, 0, body, &request->command, &error) == ERROR_OK &&
        command_decode(bytes_span(&request->command), &arena, &command, &error) == ERROR_OK)
        command_try(trial, &arena, &command, &result);
    const bool is_repeat = store_close_trial(trial, &error) == ERROR_OK && result.repeated;
    service_view_close(request->service, view);
    if (is_repeat) {
        bytes_clear(&request->outcome_body);
        bytes_append(&request->outcome_body, result.body.data, result.body.bytes);
        request->outcome = (struct outcome){.code = result.code,
                                            .index = result.index,
                                            .term = request->outcome.term,
                                            .audit_seq = result.audit_seq,
                                            .repeated = true,
                                            .body = bytes_span(&request->outcome_body)};
    }
    return is_repeat;
}

/* The command for a request depends on the node's version, the level and the plan, so a repeat may differ from its first attempt. */
static void answer_rollback(struct request *request, bool is_recovery)
{
    const struct plan_recover staged = make_recovery(request->parsed, REVERT_STAGED),
                              immediate = make_recovery(request->parsed, REVERT_IMMEDIATE);
    if (request->outcome.error == ERROR_OK && request->outcome.code == RESULT_REQUEST_REUSED)
        is_recovery = !recall_outcome(request, &rollback_execute_command, request->parsed) &&
                      (recall_outcome(request, &rollout_recover_command, &staged) ||
                       recall_outcome(request, &rollout_recover_command, &immediate));
    if (is_recovery)
        reshape_as_execution(request);
    flow_change_answer(request);
}

static void answer_recovery(struct request *request)
{
    answer_rollback(request, true);
}

static void answer_execution(struct request *request)
{
    answer_rollback(request, false);
}

/* rollout.recover has no preview_token. So the node compares that, and ties the command to the state that it has seen.
 * @param plan  NULL: this node has none */
static enum error_code tie_to_preview(struct request *request, struct view *view, const struct plan *plan,
                                      const struct command *command, struct arena *arena, struct error *error)
{
    const struct rollback_execute *asked = request->parsed;
    char token[ROLLBACK_TOKEN_BYTES] = "";
    if (plan != NULL)
        rollback_token(plan, asked->target, asked->resource, "rollback", token);
    if (strcmp(token, asked->preview_token) != 0) /* the state machine refuses it, unless it is a repeat */
        memset(request->preview, '0', sizeof request->preview - 1);
    if (request->preview[0] != '\0' || request->trial)
        return ERROR_OK;
    struct store *trial = view_open_trial(view);
    preview_token(trial, arena, command, request->preview);
    return store_close_trial(trial, error);
}

/* @param view  NULL: this node has no state, and the request has no preview_token */
static enum error_code encode_recovery(struct request *request, struct view *view, struct error *error)
{
    const struct rollback_execute *asked = request->parsed;
    struct plan_recover body = make_recovery(asked, REVERT_STAGED);
    const struct command command = {.type = &rollout_recover_command, .body = &body};
    enum error_code code = ERROR_OK;
    struct plan plan;
    SCOPED_ARENA(arena, TIE_ARENA_BYTES);
    const bool has_plan = view != NULL && plan_read_alone(view_reader(view), body.plan_id, &arena, &plan);
    if (has_plan)
        body.pace = plan_default_pace(&plan, ROLLBACK_BY_REQUEST);
    if (asked->preview_token != NULL)
        code = tie_to_preview(request, view, has_plan ? &plan : NULL, &command, &arena, error);
    const struct command_origin origin = request_origin(request);
    return code != ERROR_OK ? code
                            : command_encode_from(command.type, &origin, service_wall_ms(request->service),
                                                  &body, &request->command, error);
}

static bool rolls_back_plan(const struct rollback_execute *asked)
{
    const struct rollback_target *target = rollback_target_find(asked->target);
    const struct rollback_strategy *strategy = target != NULL && target->object == ROLLBACK_PLAN
                                                   ? rollback_strategy_find(target, asked->strategy)
                                                   : NULL;
    return strategy != NULL && rollback_event(strategy) == PLAN_EVENT_ROLLBACK && name_valid(asked->resource);
}

/* Below level 8 it goes as rollout.recover, which names its pace.
 * @return false: the ordinary path takes the request, or refuses it */
static bool send_plan_rollback(struct request *request)
{
    struct rollback_execute *asked = arena_new(&request->arena, sizeof *asked);
    struct error error = {0};
    struct view *view = NULL;
    if (schema_from_json(&rollback_execute_schema, request->json, &request->decoded, asked, &error) !=
            ERROR_OK ||
        !rolls_back_plan(asked))
        return false;
    enum error_code code = service_view(request->service, &view, &error);
    const uint32_t level =
        code == ERROR_OK ? reader_meta(view_reader(view))->level : LEVEL_FLOOR; /* in doubt */
    request->parsed = asked;
    if (level >= LEVEL_8)
        code = flow_command(request, &rollback_execute_command, &error) != NULL ? ERROR_OK : error.code;
    else if (view != NULL || asked->preview_token == NULL)
        code = encode_recovery(request, view, &error);
    if (view != NULL)
        service_view_close(request->service, view);
    if (code != ERROR_OK)
        problem_error(request, &error);
    else if (!request->trial)
        request_change(request, bytes_span(&request->command),
                       level >= LEVEL_8 ? answer_execution : answer_recovery);
    return true;
}

/* --- executing --- */

static void rollback_execute(struct request *request)
{
    if (!choices_said(request) || send_plan_rollback(request))
        return;
    const char *target = json_string_value(json_object_get(request->json, "target"));
    if (target == NULL || strcmp(target, RESIGN) != 0) {
        flow_change(request, &rollback_execute_command);
        return;
    }
    const char *resource = json_string_value(json_object_get(request->json, "resource"));
    if (!text_given(resource))
        json_object_set_new(request->json, "resource", json_string("current"));
    const void *body = body_take(request, request->route->body);
    if (body != NULL && access_covers(request, &rollback_execute_command, body))
        resign(request);
}

const struct route rollback_routes[] = {
    LOCAL("/v1/rollback/targets", rollback_list, .id = "list_rollback_targets",
          .about = "What can be rolled back, how, and with which limitations.",
          ANSWERS(&rollback_targets_shape)),
    {.method = "POST",
     .path = "/v1/rollback/preview",
     .kind = ROUTE_READ,
     .bound = BOUND_PLAN,
     .view = rollback_preview,
     .prepare = rollback_preview_check,
     .body = &preview_schema,
     .id = "preview_rollback",
     .about = "What a rollback would do now, and a token to execute it.",
     ANSWERS(&rollback_preview_shape, &rollback_resign_shape, &rollback_target_shape,
             &host_relay_preview_shape),
     EXAMPLE("{\"target\": \"rollout_plan\", \"resource\": \"checkout-2.4.1\"}")},
    ACT("POST", "/v1/rollback/execute", rollback_execute, .permission = PERMISSION_RECOVER_PLANS,
        .foretold = true, .id = "execute_rollback",
        .about = "Rolls back a plan, a stage, the leadership, or a host's dead letter.",
        .body = &rollback_execute_schema,
        ANSWERS(&rollback_done_shape, &ha_rollback_shape, &host_relay_ordered_shape),
        EXAMPLE("{\"target\": \"rollout_plan\", \"resource\": \"checkout-2.4.1\", \"reason\": \"error rate "
                "is up\"}")),
    {0},
};
