#include "node/http/precheck.h"

#include <string.h>

#include "fsm/preview/preview.h"
#include "fsm/rollout/commands/flag_release.h"
#include "fsm/rollout/rollback/safeguards.h"
#include "node/http/access.h"
#include "node/http/flow.h"
#include "node/http/problem.h"

/* Fuzzed by: route */

#define PRECHECK_ARENA_BYTES (512u * 1024u * 1024u) /* as for an entry */

struct precheck {
    struct command command; /* as the client has sent it */
    bool is_confirmed;
    bool is_tied;       /* by a token of this node's own */
    const char *values; /* that an undo of flags changes; NULL: none */
};

static void encode_again(struct request *request, struct command *command, struct error *error)
{
    bytes_clear(&request->command);
    command->body = flow_command(request, command->type, error);
}

/* The result depends on the request alone, so that each retry has the same body. */
static void move_overrides_to_reason(struct request *request, struct command *command, struct error *error)
{
    const char *overrides = safeguards_list_overrides(command, &request->arena),
               *reason = json_string_value(json_object_get(request->json, "reason"));
    if (overrides == NULL || !text_given(reason))
        return;
    const char *note = arena_printf(&request->arena, " (despite %.900s)", overrides);
    json_object_set_new(
        request->json, "reason",
        json_sprintf("%.*s%s", (int)utf8_fit(reason, REASON_BYTES_MAX - strlen(note)), reason, note));
    json_object_del(request->json, "despite_way_back");
    json_object_del(request->json, "despite_safe_value");
    encode_again(request, command, error);
}

static void tie_to_state(struct request *request, struct view *view, struct arena *arena,
                         struct command *command, struct error *error)
{
    struct store *trial = view_open_trial(view);
    preview_token(trial, arena, command, request->preview);
    if (store_close_trial(trial, error) == ERROR_OK)
        encode_again(request, command, error);
}

static void add_values(struct request *request, const char *values)
{
    const char *message = NULL, *superseded = NULL;
    struct bytes *body = &request->outcome_body;
    if (!value_get_text(request->outcome.body, "message", &request->arena, &message))
        return;
    const bool supersedes =
        value_get_text(request->outcome.body, "superseded_plan", &request->arena, &superseded);
    bytes_clear(body);
    value_map(body, supersedes ? 3 : 2);
    value_bool(body, "changed", true);
    value_text(body, "message", arena_printf(&request->arena, "%s %s", message, values));
    if (supersedes)
        value_text(body, "superseded_plan", superseded);
    request->outcome.body = bytes_span(body);
}

static void answer_change(struct request *request)
{
    const struct precheck *self = request->parsed;
    const struct outcome *outcome = &request->outcome;
    if (outcome->error == ERROR_OK && outcome->code == RESULT_PREVIEW_STALE && self->is_tied) {
        problem_answer(
            request, 409, result_name(RESULT_PREVIEW_STALE),
            "another change came first, so nothing was changed; check the state before you repeat this");
        return;
    }
    /* Only an undo that has changed something leaves a record. */
    if (outcome->error == ERROR_OK && outcome->code == RESULT_OK && outcome->audit_seq != 0 &&
        self->values != NULL)
        add_values(request, self->values);
    flow_change_answer(request);
}

/* Answers with a refusal, or leaves the command to propose in the request. @return false: confirm the state first */
static bool judge_change(struct request *request, struct precheck *self, struct view *view,
                         struct arena *arena)
{
    const struct reader reader = view_reader(view);
    struct command command = self->command;
    struct safeguard_verdict verdict = {0};
    struct error error = {0};
    const bool is_retry = request_is_remembered(reader, arena, request->principal, request->request_id);
    if (!is_retry)
        verdict = safeguards_check(reader, arena, &command);
    if (!self->is_confirmed && (verdict.refusal != NULL || safeguards_need_current_state(&command, arena)))
        return false;
    if (verdict.refusal != NULL) {
        problem_answer(request, result_status(verdict.code), result_name(verdict.code), "%s",
                       verdict.refusal);
        if (verdict.code == RESULT_FORBIDDEN)
            access_record_denial(request, PERMISSION_APPROVE_STAGES);
        return true;
    }
    if (command.type == &flags_undo_command && !is_retry) {
        const char *values = flag_undo_foresee(reader, request_parameter(request, "key"), arena).values;
        self->values = values != NULL ? arena_printf(&request->arena, "%s", values) : NULL;
    }
    self->is_tied = verdict.is_fragile && !request->trial && request->preview[0] == '\0' &&
                    reader_meta(reader)->level >= LEVEL_3;
    move_overrides_to_reason(request, &command, &error);
    if (error.code == ERROR_OK && self->is_tied)
        tie_to_state(request, view, arena, &command, &error);
    if (error.code != ERROR_OK)
        problem_error(request, &error);
    return true;
}

static void check_confirmed(struct request *request);

/* @return false: the state machine checks it */
static bool check_change(struct request *request, const struct command *command, bool is_confirmed)
{
    struct precheck *self = arena_new(&request->arena, sizeof *self);
    struct view *view = NULL;
    struct error error = {0};
    struct arena arena;
    bool is_judged = false;
    *self = (struct precheck){.command = *command, .is_confirmed = is_confirmed};
    if (service_view(request->service, &view, &error) == ERROR_OK) {
        const bool is_needed = reader_meta(view_reader(view))->level < LEVEL_5;
        view_pass_time(view, service_state_time_ms(request->service));
        arena_init(&arena, PRECHECK_ARENA_BYTES);
        is_judged = is_needed && judge_change(request, self, view, &arena);
        arena_done(&arena);
        service_view_close(request->service, view);
        if (!is_needed)
            return false;
    } else if (!safeguards_need_current_state(command, &request->arena) &&
               json_object_get(request->json, "despite_way_back") == NULL) {
        return false; /* a node without state still passes a rollback on, unless its form depends on the level */
    }
    request->parsed = self;
    if (!is_judged && is_confirmed)
        problem_error(request, &error);
    else if (!is_judged)
        request_confirm(request, check_confirmed);
    else if (!request->answer.ready && !request->trial)
        request_change(request, bytes_span(&request->command), answer_change);
    return true;
}

static void check_confirmed(struct request *request)
{
    const struct precheck *self = request->parsed;
    if (request->outcome.error != ERROR_OK)
        flow_outcome_problem(request);
    else if (!check_change(request, &self->command, true))
        request_change(request, bytes_span(&request->command), flow_change_answer);
}

bool precheck_take_change(struct request *request, const struct command_type *type, void *body)
{
    const struct command command = {
        .type = type, .body = body, .principal = request->principal, .credential = request->credential};
    return safeguards_cover(type) && check_change(request, &command, request->trial);
}
