/* What followers send on to the leader: changes, alone or several at once, and the question of their readers. */
#include <stdatomic.h>

#include "node/api/routes.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/requests/outcome.h"

/* Fuzzed by: route */

/* Whatever the outcome is, this answer is 200: the node that asked reads it out of the body. */
static void answer_outcome(struct request *request)
{
    struct bytes packed;
    bytes_init(&packed, OUTCOME_BYTES_MAX);
    outcome_encode(&request->outcome, &packed);
    request->answer.index = request->outcome.index;
    request->answer.term = request->outcome.term;
    if (packed.overflow)
        problem_answer(request, 500, "too_big", "the outcome is longer than %u bytes", OUTCOME_BYTES_MAX);
    else
        answer_raw(request, 200, OUTCOME_CONTENT_TYPE, &packed);
    bytes_done(&packed);
}

/** A committed command that nobody can read would stop every node. */
static enum error_code check_command(struct request *request, struct span command, struct error *error)
{
    struct command_header header;
    if (command.bytes > COMMAND_BYTES_MAX)
        return error_set(error, ERROR_TOO_BIG, "the command has %zu bytes; %u are allowed", command.bytes,
                         COMMAND_BYTES_MAX);
    const enum error_code code = command_inspect(command, &request->decoded, &header, error);
    arena_clear(&request->decoded);
    if (code == ERROR_OK)
        return ERROR_OK;
    error_prefix(error, "the command can't be read");
    return error->code = ERROR_INVALID;
}

static void internal_change(struct request *request)
{
    struct error error = {0};
    const enum error_code code = check_command(request, bytes_span(&request->body), &error);
    request->forwarded = true;
    if (code == ERROR_OK)
        request_change(request, bytes_span(&request->body), answer_outcome);
    else if (code == ERROR_TOO_BIG)
        problem_answer(request, 413, "too_big", "%s", error.message);
    else
        problem_answer(request, 400, "malformed", "%s", error.message);
}

static void internal_confirm(struct request *request)
{
    request->forwarded = true;
    request_confirm(request, answer_outcome);
}

/* --- several --- */

struct several {
    struct request *request;
    struct one {
        struct several *several;
        struct service_call call;
        struct bytes outcome; /* packed */
    } * each;
    uint32_t count;
    _Atomic uint32_t holds; /* calls under way, and the thread that makes them */
};

/** The last one puts the answer together. The sender asks again for outcomes that don't fit in it. */
static void several_drop(struct several *self)
{
    static const struct outcome left_out = {.error = ERROR_UNKNOWN,
                                            .message = "the leader's answer had no room for it"};
    struct bytes *body = &self->request->outcome_body;
    if (atomic_fetch_sub(&self->holds, 1) > 1)
        return;
    for (struct one *one = self->each; one < self->each + self->count; one++) {
        if (body->length + one->outcome.length > OUTCOME_BYTES_MAX) {
            bytes_clear(&one->outcome);
            outcome_encode(&left_out, &one->outcome);
        }
        several_append(body, bytes_span(&one->outcome));
        bytes_done(&one->outcome);
    }
    request_resume(self->request);
}

static void on_outcome(void *context, const struct outcome *outcome)
{
    struct one *one = context;
    outcome_encode(outcome, &one->outcome);
    several_drop(one->several);
}

/* One that can't be read, perhaps from a newer build, doesn't hold up those that came with it. */
static void one_start(struct one *self, struct request *request)
{
    struct error error = {0};
    if (check_command(request, self->call.command, &error) == ERROR_OK &&
        service_change(request->service, &self->call, &error) == ERROR_OK)
        return;
    struct outcome refused = {.error = error.code};
    (void)text_print(refused.message, sizeof refused.message, "%s", error.message);
    on_outcome(self, &refused);
}

static void answer_outcomes(struct request *request)
{
    answer_raw(request, 200, OUTCOME_CONTENT_TYPE, &request->outcome_body);
}

/** @return 0: answered */
static uint32_t count_commands(struct request *request)
{
    struct span rest = bytes_span(&request->body), command;
    uint32_t count = 0;
    while (count < SEVERAL_MAX && several_next(&rest, &command))
        count++;
    if (count > 0 && rest.bytes == 0)
        return count;
    problem_answer(request, 400, "malformed", "the body must be 1 to %u commands, each behind its length",
                   SEVERAL_MAX);
    return 0;
}

static void internal_changes(struct request *request)
{
    const uint32_t count = count_commands(request);
    struct span rest = bytes_span(&request->body), command;
    if (count == 0)
        return;
    struct several *self = arena_new(&request->arena, sizeof *self);
    self->request = request;
    self->each = arena_new(&request->arena, count * sizeof *self->each);
    self->count = count;
    atomic_init(&self->holds, count + 1);
    request_suspend(request, answer_outcomes);
    for (struct one *one = self->each; several_next(&rest, &command); one++) {
        one->several = self;
        one->call = (struct service_call){.command = command,
                                          .deadline_ms = request->deadline_ms,
                                          .forwarded = true,
                                          .done = on_outcome,
                                          .context = one};
        bytes_init(&one->outcome, 0);
        one_start(one, request);
    }
    several_drop(self);
}

const struct route forwarded_routes[] = {
    ACT("POST", "/v1/internal/change", internal_change, .id = "forward_change",
        .about = "Between nodes: a follower's change, for the leader.", .takes = OUTCOME_CONTENT_TYPE,
        .content = OUTCOME_CONTENT_TYPE),
    ACT("POST", "/v1/internal/changes", internal_changes, .id = "forward_changes",
        .about = "Between nodes: several changes of a follower at once, for the leader.",
        .takes = OUTCOME_CONTENT_TYPE, .content = OUTCOME_CONTENT_TYPE),
    ACT("POST", "/v1/internal/confirm", internal_confirm, .id = "confirm_leadership",
        .about = "Between nodes: a follower asks what is committed, to serve a read.",
        .content = OUTCOME_CONTENT_TYPE),
    {0},
};
