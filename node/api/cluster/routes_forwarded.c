/* What followers send on to the leader: changes, alone or several at once, and the question of their readers. */
#include "node/api/routes.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/requests/several.h"

/* Whatever the outcome is, this answer is 200: the node that asked reads it out of the body. */
static void answer_outcome(struct request *request)
{
    SCOPED_BYTES(packed, OUTCOME_BYTES_MAX);
    outcome_encode(&request->outcome, &packed);
    request->answer.index = request->outcome.index;
    request->answer.term = request->outcome.term;
    if (packed.overflow)
        problem_answer(request, 500, "too_big", "the outcome is longer than %u bytes", OUTCOME_BYTES_MAX);
    else
        answer_raw(request, 200, OUTCOME_CONTENT_TYPE, &packed);
}

static void internal_change(struct request *request)
{
    struct error error = {0};
    const enum error_code code = several_check_command(bytes_span(&request->body), &request->decoded, &error);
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

static void on_outcomes(void *context, struct span outcomes)
{
    struct request *request = context;
    bytes_append(&request->outcome_body, outcomes.data, outcomes.bytes);
    request_resume(request);
}

static void answer_outcomes(struct request *request)
{
    answer_raw(request, 200, OUTCOME_CONTENT_TYPE, &request->outcome_body);
}

static void internal_changes(struct request *request)
{
    if (several_count(bytes_span(&request->body)) == 0) {
        problem_answer(request, 400, "malformed", "the body must be 1 to %u commands, each behind its length",
                       SEVERAL_MAX);
        return;
    }
    request_suspend(request, answer_outcomes);
    several_start(request->service, bytes_span(&request->body), request->deadline_ms, on_outcomes, request);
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
