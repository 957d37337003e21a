/* Flags for programs, by the OpenFeature Remote Evaluation Protocol (base/evaluation/ofrep.h): from what this node has
 * applied, with or without a quorum. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/crypto/authority.h"
#include "base/evaluation/ofrep.h"
#include "base/evaluation/snapshot.h"
#include "base/schema/schema.h"
#include "base/schema/shape.h"
#include "fsm/access/roles.h"
#include "fsm/environment.h"
#include "node/api/flags/flag_scope.h"
#include "node/api/routes.h"
#include "node/flags/evaluator.h"
#include "node/flags/host_flags.h"
#include "node/http/access.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/stream.h"

/* Fuzzed by: route */

#define CONTENT_TYPE "application/json; charset=utf-8"
#define TICKET_S     60u   /* from the answer with the stream's URL to the stream */
#define BEHIND_MS    1000u /* for a change that another node has told the client of */
#define QUIET_S      120   /* a client without news for so long closes its stream */

static const struct field context_fields[] = {
    {.name = "context",
     .type = FIELD_VALUE,
     .help = "an object: targetingKey, and whatever targeting looks at"},
};
static const struct schema ofrep_context_schema = SHAPE("evaluation context", context_fields);

static const struct field answer_fields[] = {
    SHAPE_TEXT("key"),
    SHAPE_TEXT(
        "reason",
        .help = "STATIC, also under a kill switch; TARGETING_MATCH; DISABLED; or UNKNOWN if no rule matched"),
    SHAPE_ANY("value", .help = "without one, the default in the program's code holds", OR_LEFT_OUT),
    SHAPE_TEXT("variant", .help = "comes with every value", OR_LEFT_OUT),
    SHAPE_ANY("metadata",
              .help = "of the flag; index and age_ms of one; killSwitch; problem: a mistake in targeting"),
};
static const struct schema ofrep_answer_shape = SHAPE("evaluation", answer_fields);

static const struct field answers_fields[] = {
    SHAPE_LIST("flags", ofrep_answer_shape),
    SHAPE_ANY("metadata", .help = "index; age_ms where that is known; stale, if this node is"),
    SHAPE_ANY("eventStreams", .help = "where changes are told"),
};
static const struct schema ofrep_answers_shape = SHAPE("evaluations", answers_fields);

static const struct field refusal_fields[] = {
    SHAPE_TEXT("errorCode", .help = "PARSE_ERROR, INVALID_CONTEXT, FLAG_NOT_FOUND or GENERAL"),
    SHAPE_TEXT("errorDetails"),
    SHAPE_TEXT("key", OR_LEFT_OUT),
    SHAPE_ANY("metadata", .help = "empty", OR_LEFT_OUT),
};
static const struct schema ofrep_refusal_shape = SHAPE("evaluation refused", refusal_fields);

static const struct field news_fields[] = {
    SHAPE_TEXT("type", .help = "refetchEvaluation"),
    SHAPE_TEXT("etag"),
    SHAPE_COUNT("lastModified"),
};
static const struct schema ofrep_news_shape = SHAPE("flag news", news_fields);

struct viewer {
    struct limits limits;
    struct field_pair environment; /* whose values it gets; without a key if none are declared */
};

static bool sees_flag(const void *context, const char *key)
{
    const struct viewer *viewer = context;
    return limits_cover_value(&viewer->limits, key,
                              viewer->environment.key != NULL ? &viewer->environment : NULL);
}

/** Limits narrow what a client evaluates, and nothing that other roles read. A token or role that has gone since it was
 * checked is an error: an empty list would send the client to the defaults in its code. */
static enum error_code narrow(struct request *request, struct view *view, struct ofrep_question *question,
                              uint32_t *environment, struct error *error)
{
    struct viewer *viewer = arena_new(&request->arena, sizeof *viewer);
    struct rights rights;
    (void)rights_read(view_reader(view), &request->arena, request->principal, request->credential, &rights);
    if (!roles_have(rights.roles | rights.limited, PERMISSION_READ_FLAGS))
        return error_set(error, ERROR_DENIED, "your token or role was taken back a moment ago");
    const bool has_limits = rights_limit(&request->arena, &rights, PERMISSION_READ_FLAGS, &viewer->limits);
    if (flag_scope_find(request, view, has_limits ? &viewer->limits : NULL, environment, error) != ERROR_OK)
        return error->code;
    const struct environments all = environments_read(view_reader(view), &request->arena);
    if (all.count > 0)
        viewer->environment = (struct field_pair){all.label, all.names[*environment]};
    if (has_limits && !roles_have(rights.limited, PERMISSION_READ)) {
        question->sees = sees_flag;
        question->viewer = viewer;
    }
    return view_result(view, error);
}

static void refuse(struct request *request, const char *key, const char *why)
{
    SCOPED_BYTES(text, 0);
    ofrep_refuse(key, "GENERAL", why, &text);
    answer_raw(request, 500, CONTENT_TYPE, &text);
}

/* @return false: answered */
static bool take_flags(struct request *request, struct ofrep_question *question, struct flag_snapshot **out,
                       struct flag_snapshot **own)
{
    struct error error = {0};
    struct view *view = NULL;
    uint32_t environment = PRODUCTION;
    if (!service_caught_up(request->service)) /* clients keep what they know, or ask another node */
        (void)error_set(&error, ERROR_UNAVAILABLE, "this node has started and is still catching up");
    else if (service_view(request->service, &view, &error) == ERROR_OK) {
        request->answer.index = view_index(view);
        if ((request->limited ? narrow(request, view, question, &environment, &error)
                              : flag_scope_find(request, view, NULL, &environment, &error)) == ERROR_OK)
            (void)!(flag_scope_is_held(request, view) ? evaluator_take_held : evaluator_take)(
                server_evaluator(request->server), view, environment, out, &error);
        if (error.code == ERROR_OK && flag_scope_find_host(request) != NULL)
            question->own = *own =
                host_flags_compile(view, *out, environment, flag_scope_find_host(request), question->key);
        service_view_close(request->service, view);
    }
    if (error.code != ERROR_OK)
        refuse(request, question->key, error.message);
    return error.code == ERROR_OK;
}

struct age {
    const char *metadata; /* {index, age_ms, stale}, without braces */
    bool is_stale;
};

/* How old the answer may be. */
static struct age describe_age(struct request *request)
{
    struct service_status *node = arena_new(&request->arena, sizeof *node);
    service_status(request->service, node);
    const uint64_t age_ms = flow_age_of(node, service_now_ms(request->service));
    const char *age = age_ms == UINT64_MAX
                          ? ""
                          : arena_printf(&request->arena, ",\"age_ms\":%llu", (unsigned long long)age_ms);
    const bool is_stale = node->freshness != NODE_CURRENT;
    return (struct age){.metadata = arena_printf(&request->arena, "\"index\":%llu%s%s",
                                                 (unsigned long long)request->answer.index, age,
                                                 is_stale ? ",\"stale\":true" : ""),
                        .is_stale = is_stale};
}

/* @param key  NULL: all flags  @return the status; 500: answered */
static uint32_t ask(struct request *request, const char *key, struct bytes *out)
{
    struct flag_snapshot *flags = NULL, *own = NULL;
    struct ofrep_question question = {
        .key = key, .body = bytes_span(&request->body), .wall_s = service_wall_ms(request->service) / 1000};
    if (!take_flags(request, &question, &flags, &own))
        return 500;
    question.metadata = describe_age(request).metadata;
    const uint32_t status = ofrep_answer(flags, &question, out);
    flag_snapshot_release(flags);
    flag_snapshot_release(own);
    return status;
}

static void ofrep_evaluate(struct request *request)
{
    SCOPED_BYTES(out, 0);
    const uint32_t status = ask(request, request_parameter(request, "key"), &out);
    if (status != 500)
        answer_raw(request, status, CONTENT_TYPE, &out);
}

/* --- all at once --- */

/* A client that lost its stream asks with the tag of its last answer, and needs a new ticket then: so the tag ends with
 * the ticket. */
static const char *tag_of(struct request *request, struct span flags, bool is_stale)
{
    char digest[OFREP_TAG_BYTES];
    ofrep_tag(flags, digest);
    const char *tag = is_stale ? arena_printf(&request->arena, "stale-%s", digest) : digest;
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
    const char *base =
        server_ofrep_url(request->server); /* clients add a requestUri to their URL without its path */
    bytes_printf(out, "\"eventStreams\":[{\"type\":\"sse\",%s%s" OFREP_EVENTS,
                 base != NULL ? "\"url\":\"" : "\"endpoint\":{\"requestUri\":\"", base != NULL ? base : "");
    if (server_authority(request->server) != NULL) {
        char ticket[AUTHORITY_PERMIT_BYTES];
        access_ticket(request, TICKET_S, ticket);
        bytes_append_text(out, "?ticket=");
        append_escaped(out, ticket);
    }
    if (flag_scope_find_host(request) != NULL)
        bytes_printf(out, "%chost=%s", server_authority(request->server) != NULL ? '&' : '?',
                     flag_scope_find_host(request));
    bytes_printf(out, "\"%s,\"inactivityDelaySec\":%d}]", base != NULL ? "" : "}", QUIET_S);
}

static void answer_all(struct request *request, struct bytes *out)
{
    const struct age age = describe_age(request);
    const char *tag = tag_of(request, bytes_span(out), age.is_stale);
    answer_header(request, "ETag", tag);
    if (ofrep_knows(request_header(request, "If-None-Match"), tag)) {
        bytes_clear(out);
        answer_raw(request, 304, NULL, out);
        return;
    }
    bytes_printf(out, ",\"metadata\":{%s},", age.metadata);
    append_streams(request, out);
    bytes_append_text(out, "}");
    answer_raw(request, 200, CONTENT_TYPE, out);
}

static struct stream_receipt receipt_of(struct request *request)
{
    return stream_receipt_read(request_query(request, "flagConfigEtag"));
}

static void note_fetched(struct request *request)
{
    const struct stream_receipt receipt = receipt_of(request);
    stream_hub_fetched(server_streams(request->server), &receipt);
}

static void evaluate_all(struct request *request)
{
    SCOPED_BYTES(out, 0);
    const uint32_t status = ask(request, NULL, &out);
    if (status == 200) {
        request->delivered = note_fetched;
        answer_all(request, &out);
    } else if (status != 500) {
        answer_raw(request, status, CONTENT_TYPE, &out);
    }
}

/* An older state than that of the notice would look like "nothing has changed". */
static void wait_for_change(struct request *request)
{
    struct error error = {0};
    struct view *view = NULL;
    if (service_view(request->service, &view, &error) != ERROR_OK) {
        refuse(request, NULL, error.message);
        return;
    }
    const uint64_t index = view_index(view), seq = view_audit_last(view);
    service_view_close(request->service, view);
    if (seq >= receipt_of(request).seq)
        evaluate_all(request);
    else if (request->outcome.error == ERROR_OK && !request->is_dismissed &&
             service_now_ms(request->service) < request->poll_end_ms)
        request_wait(request, index, request->poll_end_ms, wait_for_change);
    else
        refuse(request, NULL, "this node doesn't have the change that you were told of yet");
}

static void ofrep_evaluate_all(struct request *request)
{
    const struct stream_receipt receipt = receipt_of(request);
    if (receipt.stream == 0 || stream_hub_has(server_streams(request->server), &receipt)) {
        evaluate_all(request);
        return;
    }
    /* Another node waits for this request. On a new connection a load balancer may choose that one. */
    answer_header(request, "Connection", "close");
    request->poll_end_ms = service_now_ms(request->service) + BEHIND_MS;
    wait_for_change(request);
}

/* --- what tells clients to ask again --- */

static void ofrep_stream(struct request *request)
{
    struct error error = {0};
    struct stream_filter filter = {.categories = 1u << AUDIT_FLAGS, .refetch = true};
    if (flag_scope_find_host(request) != NULL)
        (void)text_print(filter.host, sizeof filter.host, "%s", flag_scope_find_host(request));
    if (stream_open(server_streams(request->server), request, &filter, UINT64_MAX, &error) != ERROR_OK)
        problem_error(request, &error);
}

#define OFREP_EXAMPLE EXAMPLE("{\"context\": {\"targetingKey\": \"user-17\", \"plan\": \"premium\"}}")

const struct route ofrep_routes[] = {
    {.method = "POST",
     .path = "/ofrep/v1/evaluate/flags/{key}",
     .kind = ROUTE_LOCAL,
     .serve = ofrep_evaluate,
     .query = "scope",
     .permission = PERMISSION_READ_FLAGS,
     .id = "evaluate_flag",
     .body = &ofrep_context_schema,
     .refusal = &ofrep_refusal_shape,
     .about = "OFREP: evaluates one flag for a context, from this node's state, with or without a quorum.",
     ANSWERS(&ofrep_answer_shape),
     OFREP_EXAMPLE},
    {.method = "POST",
     .path = "/ofrep/v1/evaluate/flags",
     .kind = ROUTE_LOCAL,
     .serve = ofrep_evaluate_all,
     .query = "flagConfigEtag flagConfigLastModified",
     .permission = PERMISSION_READ_FLAGS,
     .id = "evaluate_flags",
     .body = &ofrep_context_schema,
     .refusal = &ofrep_refusal_shape,
     .about =
         "OFREP: evaluates all flags for a context. With If-None-Match it answers 304 when nothing changed.",
     ANSWERS(&ofrep_answers_shape),
     OFREP_EXAMPLE},
    LOCAL("/ofrep/v1/events", ofrep_stream, .query = "ticket host", .permission = PERMISSION_READ_FLAGS,
          .for_hosts = true, .wake_dismissed = stream_wake_dismissed, .id = "follow_flags",
          .about = "OFREP: announces flag changes as server-sent events; clients then evaluate again.",
          .content = EVENTS_CONTENT_TYPE, ANSWERS(&ofrep_news_shape)),
    {0},
};
