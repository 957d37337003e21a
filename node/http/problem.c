#include "node/http/problem.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/logger.h"
#include "base/renamed.h"
#include "fsm/flags/flag.h"
#include "fsm/result.h"
#include "node/api/answers.h"
#include "node/http/seldom.h"
#include "node/http/status.h"
#include "node/http/stream.h"

/* Fuzzed by: route */

static const char *problem_code_of(enum error_code code)
{
    return code == ERROR_INVALID ? result_name(RESULT_INVALID) : error_name(code);
}

/* What neither base/error.h nor fsm/result.h has a code for: said by this folder, or by an act of the node.
 */
static const struct problem_code own_codes[] = {
    {"malformed", 400},
    {"invalid_header", 400},
    {"https_required", 400},
    {"unproven", 401},
    {"other_identity", 403},
    {"route_not_found", 404},
    {"method_not_allowed", 405},
    {"uri_too_long", 414},
    {"unsupported_media_type", 415},
    {"range_not_satisfiable", 416},
    {"records_pruned", 410},
    {"busy", 429},    /* one address, not the node */
    {"too_big", 500}, /* an answer, not the request */
    {"unknown_coding", 501},
    {"not_stored", 504},
    {"member_change_refused", 409},
    {"member_leads", 409},
    {"rehearsal_failed", 409},
    {"failover_refused", 409},
    {"failover_failed", 409},
    {"backup_not_found", 404},
    {"download_not_found", 404},
    {"download_failed", 409},
    {"backup_damaged", 409},
    {"backup_dir_missing", 409},
    {"folder_not_writable", 409},
    {"has_members", 409},
    {"node_silent", 409},
    {"nothing_to_recover", 409},
    {"recovery_failed", 409},
    {"two_clusters", 409},
    {"host_name_taken", 409},
    {"unknown_body", 412},
};
#define OWN_COUNT ((uint32_t)(sizeof own_codes / sizeof own_codes[0]))

bool problem_code_at(uint32_t position, struct problem_code *out)
{
    if (position < OWN_COUNT) {
        *out = own_codes[position];
        return true;
    }
    position -= OWN_COUNT;
    if (position < ERROR_COUNT - 1) {
        const enum error_code code = (enum error_code)(position + 1);
        *out = (struct problem_code){problem_code_of(code), refusal_status(REFUSAL_API, code)};
        return true;
    }
    position -= ERROR_COUNT - 1;
    for (uint32_t code = 0; code < RESULT_COUNT; code++) { /* invalid_field is among the errors already */
        if (result_status(code) < 300 || code == RESULT_INVALID || position-- > 0)
            continue;
        *out = (struct problem_code){result_name(code), result_status(code)};
        return true;
    }
    return false;
}

/* A browser's EventSource gives up for good at any other status than 200, and comes back after a stream that
 * has ended. Other readers of streams know what 503 means. */
static bool is_event_source(struct request *request)
{
    const char *accept = request_header(request, "Accept"), *agent = request_header(request, "User-Agent");
    return accept != NULL && strcmp(accept, "text/event-stream") == 0 && agent != NULL &&
           strncmp(agent, "Mozilla/", 8) == 0;
}

static void answer_later(struct request *request, const char *reason)
{
    json_t *data = json_pack("{s:o}", "reason", status_text(reason));
    char *text = json_dumps(data, JSON_COMPACT);
    CHECK(text != NULL, "a refusal can't be written");
    SCOPED_BYTES(stream, 0);
    bytes_printf(&stream, "retry: %d\nevent: end\ndata: %s\n\n", EVENTS_RETRY_MS, text);
    answer_raw(request, 200, EVENTS_CONTENT_TYPE, &stream);
    free(text);
    json_decref(data);
}

#define PROBLEM(ROW)                                                                                         \
    ROW(TEXT, "type", json_string(type), .help = "urn:autonomy:problem:CODE")                                \
    ROW(TEXT, "title", json_string(title))                                                                   \
    ROW(COUNT, "status", json_integer(status))                                                               \
    ROW(TEXT, "detail", status_text(detail), .help = "one sentence for people; match on `code`", OR_NULL)    \
    ROW(TEXT, "code", json_string(code))                                                                     \
    ROW(TEXT, "request_id", status_text(request->request_id),                                                \
        .help = "to repeat the request under, as Idempotency-Key", OR_NULL)                                  \
    ROW(TEXT, "leader", status_text(node->leader_name), .help = "its name; null while none is known",        \
        OR_NULL)                                                                                             \
    ROW(TEXT, "leader_url", status_text(node->leader_url), .help = "its base URL", OR_NULL)
static const struct field problem_fields[] = {
    PROBLEM(DESCRIBED) /* and where there is more to say: */
    SHAPE_COUNT("index", .help = "of a refusal that is in the log", OR_LEFT_OUT),
    SHAPE_COUNT("audit_seq", .help = "of its record", OR_LEFT_OUT),
    SHAPE_TEXT("path", .help = "of the field or argument that is at fault", OR_LEFT_OUT),
    SHAPE_TEXT("phase", .help = "of the plan", OR_LEFT_OUT),
    SHAPE_TEXT("stage_phase", OR_LEFT_OUT),
    SHAPE_TEXT("state", .help = "of the node in the plan", OR_LEFT_OUT),
    SHAPE_COUNT("version", .help = "of the flag, now", OR_LEFT_OUT),
    SHAPE_TEXT("wanted_version", OR_LEFT_OUT),
    SHAPE_WORD("flag_type", flag_type_names, OR_LEFT_OUT),
    SHAPE_TEXT("command", .help = "what to do instead", OR_LEFT_OUT),
    SHAPE_TEXT("manual_path", .help = "how to do it by hand", OR_LEFT_OUT),
    SHAPE_TEXT("approver", OR_LEFT_OUT),
    SHAPE_YES_NO("operators_may", .help = "so break-glass would help", OR_LEFT_OUT),
    SHAPE_TIME("activated_at", .help = "since when the switch is active", OR_LEFT_OUT),
    SHAPE_TEXT("switch", .help = "the kill switch that stands in the way", OR_LEFT_OUT),
};
const struct schema problem_shape = SHAPE("problem", problem_fields);

/* What this node has failed at is told to its log, too, with what was asked. Tickets and bodies may be secret. */
static void log_failure(struct request *request, const char *code, const char *detail)
{
    static struct seldom lines;
    char asked[1024], why[1024];
    uint32_t left_out;
    if (!seldom_allows(&lines, service_now_ms(request->service), &left_out))
        return;
    SCOPED_BYTES(url, 0);
    for (uint32_t i = 0; i < request->part_count; i++)
        bytes_printf(&url, "/%s", request->parts[i]);
    for (uint32_t i = 0; i < request->query_count; i++)
        if (strcmp(request->query[i].name, "ticket") != 0)
            bytes_printf(&url, "%c%s=%s", i == 0 ? '?' : '&', request->query[i].name,
                         request->query[i].value);
    log_error(
        "http", "a request failed", "method=%s asked=%s code=%s why=%s request=%s others=%u", request->method,
        logger_quote(arena_text(&request->arena, (const char *)url.data, url.length), asked, sizeof asked),
        code, logger_quote(detail != NULL ? detail : "", why, sizeof why), request->request_id, left_out);
}

void problem_members(struct request *request, uint32_t status, const char *code, const char *detail,
                     json_t *members)
{
    struct service_status *node = arena_new(&request->arena, sizeof(*node));
    service_status(request->service, node);
    if (request->stranger)
        *node = (struct service_status){0};
    if (request->answer.index == 0) {
        request->answer.index = node->consensus.applied_index;
        request->answer.term = node->consensus.term;
    }
    if (status == 504 && detail != NULL && strstr(detail, "Idempotency-Key") == NULL &&
        strcmp(code, error_name(ERROR_UNKNOWN)) == 0)
        detail = arena_printf(&request->arena, "%s (Idempotency-Key: %s)", detail, request->request_id);
    detail = renamed_respell(detail, &request->arena);
    const bool is_for_now = status == 503 || status == 429;
    if (is_for_now && is_event_source(request)) {
        answer_later(request, detail);
        json_decref(members);
        return;
    }
    if (status == 500)
        log_failure(request, code, detail);
    char title[REFUSAL_TITLE_BYTES], type[128];
    refusal_title(code, title);
    snprintf(type, sizeof(type), PROBLEM_TYPE_PREFIX "%s", code);

    json_t *json = json_object();
    CHECK(json != NULL, "out of memory");
    PROBLEM(SHOWN)
    if (members != NULL)
        json_object_update_missing(json, members);
    json_decref(members);

    if (is_for_now)
        answer_header(request, "Retry-After", "1");
    answer_json(request, status, json);
    request->answer.content_type = PROBLEM_CONTENT_TYPE "; charset=utf-8";
}

void problem_answer(struct request *request, uint32_t status, const char *code, const char *format, ...)
{
    struct error error = {0};
    va_list arguments;
    va_start(arguments, format);
    error_setv(&error, ERROR_INVALID, format, arguments);
    va_end(arguments);
    problem_members(request, status, code, error.message, NULL);
}

/* What is wrong with a field or an argument begins with its path (base/schema/schema.h): "stages[0].gates: ...". */
static json_t *path_member(const struct error *error)
{
    static const char of_paths[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-[]";
    const size_t length = strspn(error->message, of_paths);
    if (error->code != ERROR_INVALID || length == 0 || strncmp(error->message + length, ": ", 2) != 0)
        return NULL;
    return json_pack("{s:s%}", "path", error->message, length);
}

void problem_error(struct request *request, const struct error *error)
{
    problem_members(request, refusal_status(REFUSAL_API, error->code), problem_code_of(error->code),
                    error->message, path_member(error));
}
