/* Flags for programs, by the OpenFeature Remote Evaluation Protocol (node/evaluation/ofrep.h): from what this node has
 * applied, with or without a quorum. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/authority.h"
#include "base/schema/schema.h"
#include "base/schema/shape.h"
#include "fsm/access/roles.h"
#include "node/evaluation/ofrep.h"
#include "node/evaluation/snapshot.h"
#include "node/flags/evaluator.h"
#include "node/http/access.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/routes.h"
#include "node/http/stream.h"

#define CONTENT_TYPE "application/json; charset=utf-8"
#define TICKET_S     60u /* from the answer with the stream's URL to the stream */
#define QUIET_S      120 /* a client without news for so long closes its stream */

static const struct field context_fields[] = {
    {.name = "context",
     .type = FIELD_VALUE,
     .help = "an object: targetingKey, and whatever targeting looks at"},
};
const struct schema ofrep_context_schema = SHAPE("evaluation context", context_fields);

static const struct field answer_fields[] = {
    SHAPE_TEXT("key"),
    SHAPE_TEXT("reason", .help = "STATIC, TARGETING_MATCH, DEFAULT or DISABLED"),
    SHAPE_ANY("value", .help = "without one, the default in the program's code holds", OR_LEFT_OUT),
    SHAPE_TEXT("variant", OR_LEFT_OUT),
    SHAPE_ANY("metadata",
              .help = "of the flag; index and age_ms of one; killSwitch; problem: a mistake in targeting"),
};
const struct schema ofrep_answer_shape = SHAPE("evaluation", answer_fields);

static const struct field answers_fields[] = {
    SHAPE_LIST("flags", ofrep_answer_shape),
    SHAPE_ANY("metadata", .help = "index, and age_ms where that is known"),
    SHAPE_ANY("eventStreams", .help = "where changes are told"),
};
const struct schema ofrep_answers_shape = SHAPE("evaluations", answers_fields);

static const struct field refusal_fields[] = {
    SHAPE_TEXT("errorCode", .help = "PARSE_ERROR, INVALID_CONTEXT, FLAG_NOT_FOUND or GENERAL"),
    SHAPE_TEXT("errorDetails"),
    SHAPE_TEXT("key", OR_LEFT_OUT),
};
const struct schema ofrep_refusal_shape = SHAPE("evaluation refused", refusal_fields);

static const struct field news_fields[] = {
    SHAPE_TEXT("type", .help = "refetchEvaluation"),
    SHAPE_TEXT("etag"),
    SHAPE_COUNT("lastModified"),
};
const struct schema ofrep_news_shape = SHAPE("flag news", news_fields);

static bool sees_flag(const void *limits, const char *key)
{
    return limits_cover_flag(limits, key);
}

/** Limits narrow what a client evaluates, and nothing that other roles read. */
static void narrow(struct request *request, struct view *view, struct ofrep_question *question)
{
    struct limits *limits = arena_new(&request->arena, sizeof *limits);
    struct rights rights;
    (void)rights_read(view_reader(view), &request->arena, request->principal, request->credential, &rights);
    if (!roles_have(rights.limited, PERMISSION_READ) &&
        rights_limit(&request->arena, &rights, PERMISSION_READ_FLAGS, limits)) {
        question->sees = sees_flag;
        question->viewer = limits;
    }
}

/* @return false: answered */
static bool take_flags(struct request *request, struct ofrep_question *question, struct flag_snapshot **out)
{
    struct error error = {0};
    struct view *view = NULL;
    if (!service_caught_up(request->service)) /* clients keep what they know, or ask another node */
        (void)error_set(&error, ERROR_UNAVAILABLE, "this node has started and is still catching up");
    else if (service_view(request->service, &view, &error) == ERROR_OK) {
        request->answer.index = view_index(view);
        if (request->limited)
            narrow(request, view, question);
        (void)!evaluator_take(server_evaluator(request->server), view, out, &error);
        service_view_close(request->service, view);
    }
    if (error.code != ERROR_OK) {
        struct bytes text;
        bytes_init(&text, 0);
        ofrep_refuse(question->key, "GENERAL", error.message, &text);
        answer_raw(request, 500, CONTENT_TYPE, &text);
        bytes_done(&text);
    }
    return error.code == ERROR_OK;
}

/* {index, age_ms}, without braces: how old the answer may be, where that is known. */
static const char *freshness(struct request *request)
{
    const uint64_t age_ms = flow_age_ms(request);
    const unsigned long long index = request->answer.index;
    return age_ms == UINT64_MAX ? arena_printf(&request->arena, "\"index\":%llu", index)
                                : arena_printf(&request->arena, "\"index\":%llu,\"age_ms\":%llu", index,
                                               (unsigned long long)age_ms);
}

/* @param key  NULL: all flags  @return the status; 500: answered */
static uint32_t ask(struct request *request, const char *key, struct bytes *out)
{
    struct flag_snapshot *flags = NULL;
    struct ofrep_question question = {
        .key = key, .body = bytes_span(&request->body), .wall_s = service_wall_ms(request->service) / 1000};
    if (!take_flags(request, &question, &flags))
        return 500;
    question.metadata = freshness(request);
    const uint32_t status = ofrep_answer(flags, &question, out);
    flag_snapshot_release(flags);
    return status;
}

void ofrep_evaluate(struct request *request)
{
    struct bytes out;
    bytes_init(&out, 0);
    const uint32_t status = ask(request, request_parameter(request, "key"), &out);
    if (status != 500)
        answer_raw(request, status, CONTENT_TYPE, &out);
    bytes_done(&out);
}

/* --- all at once --- */

/* A client that lost its stream asks with the tag of its last answer, and needs a new ticket then: so the tag ends with
 * the ticket. */
static const char *tag_of(struct request *request, struct span flags)
{
    char tag[OFREP_TAG_BYTES];
    ofrep_tag(flags, tag);
    if (server_authority(request->server) == NULL)
        return arena_printf(&request->arena, "\"%s\"", tag);
    return arena_printf(&request->arena, "\"%s-%llu\"", tag,
                        (unsigned long long)(service_wall_ms(request->service) / 1000 / TICKET_S));
}

/* A ticket has the name of whoever asks in it, which may hold anything. */
static void append_escaped(struct bytes *out, const char *text)
{
    for (; *text != '\0'; text++) {
        const bool plain =
            (*text >= '0' && *text <= '9') || ((*text | 32) >= 'a' && (*text | 32) <= 'z') || *text == '-';
        if (plain)
            bytes_append(out, text, 1);
        else
            bytes_printf(out, "%%%02X", (unsigned)(unsigned char)*text);
    }
}

static void append_streams(struct request *request, struct bytes *out)
{
    bytes_append_text(out,
                      "\"eventStreams\":[{\"type\":\"sse\",\"endpoint\":{\"requestUri\":\"" OFREP_EVENTS);
    if (server_authority(request->server) != NULL) {
        char ticket[AUTHORITY_PERMIT_BYTES];
        access_ticket(request, TICKET_S, ticket);
        bytes_append_text(out, "?ticket=");
        append_escaped(out, ticket);
    }
    bytes_printf(out, "\"},\"inactivityDelaySec\":%d}]", QUIET_S);
}

static void answer_all(struct request *request, struct bytes *out)
{
    const char *tag = tag_of(request, bytes_span(out));
    answer_header(request, "ETag", tag);
    if (ofrep_knows(request_header(request, "If-None-Match"), tag)) {
        bytes_clear(out);
        answer_raw(request, 304, NULL, out);
        return;
    }
    bytes_printf(out, ",\"metadata\":{%s},", freshness(request));
    append_streams(request, out);
    bytes_append_text(out, "}");
    answer_raw(request, 200, CONTENT_TYPE, out);
}

void ofrep_evaluate_all(struct request *request)
{
    struct bytes out;
    bytes_init(&out, 0);
    const uint32_t status = ask(request, NULL, &out);
    if (status == 200)
        answer_all(request, &out);
    else if (status != 500)
        answer_raw(request, status, CONTENT_TYPE, &out);
    bytes_done(&out);
}

/* --- what tells clients to ask again --- */

void ofrep_stream(struct request *request)
{
    struct error error = {0};
    const struct stream_filter filter = {.categories = 1u << AUDIT_FLAGS, .refetch = true};
    const char *seen = request_header(request, "Last-Event-ID");
    uint64_t after = 0;
    if (seen == NULL || !parse_u64(seen, INT64_MAX, &after))
        after = 0; /* it may have missed anything */
    if (stream_open(server_streams(request->server), request, &filter, after, &error) != ERROR_OK)
        problem_error(request, &error);
}
