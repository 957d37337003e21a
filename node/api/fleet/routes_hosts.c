/* Hosts ask what they should run, and people what hosts there are and how their restarts go. */
#include "base/check.h"
#include "base/net/refusal.h"
#include "base/schema/json_text.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/restart.h"
#include "fsm/result.h"
#include "node/api/routes.h"
#include "node/flags/flag_text.h"
#include "node/http/access.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/problem.h"

struct hosts_heard { /* between nodes */
    const char *node_id;
    const char **hosts;
    size_t host_count;
};
static const struct field heard_fields[] = {
    ROW(hosts_heard, node_id, FIELD_NAME, .required = true),
    ROW(hosts_heard, hosts, FIELD_TEXTS, .count_offset = offsetof(struct hosts_heard, host_count),
        .max = HOSTS_HEARD_MAX),
};
const struct schema hosts_heard_schema = SCHEMA("hosts heard", struct hosts_heard, heard_fields);

static void sync_advance(struct request *request);

static void on_heard(struct request *request)
{
    if (access_goes_on(request))
        sync_advance(request);
}

/* All hosts get the flags at once, so they lie in memory once. */
static void sync_answer(struct request *request, const struct host_sync_result *result)
{
    struct flag_text *flags = result->flags;
    struct bytes head;
    request->answer.index = result->index;
    if (flags == NULL) {
        answer_json(request, 200, result->json);
        return;
    }
    bytes_init(&head, 0);
    const bool written = json_text(result->json, JSON_COMPACT, &head);
    json_decref(result->json);
    CHECK(written, "an answer has bounds");
    head.length--; /* the brace stands behind the flags */
    bytes_append_text(&head, ",\"flags\":");
    answer_shared(request, "application/json", &head, span_of(flags->text, flags->bytes), flag_text_release,
                  flags);
}

static void sync_advance(struct request *request)
{
    struct host_sync_result result;
    switch (host_sync_advance((void *)(uintptr_t)request->parsed, &request->outcome, &result)) {
    case HOST_SYNC_HEAR:
        request_hear(request, &result.call, on_heard);
        break;
    case HOST_SYNC_CONFIRM:
        request->deadline_ms = service_now_ms(request->service) + server_write_timeout_ms(request->server);
        request_confirm(request, sync_advance);
        break;
    case HOST_SYNC_ANSWER:
        sync_answer(request, &result);
        break;
    case HOST_SYNC_REFUSE:
        if (result.code == NULL)
            problem_error(request, &result.error);
        else
            problem_answer(request, refusal_status(REFUSAL_API, result.error.code), result.code, "%s",
                           result.error.message);
        break;
    }
}

void host_sync(struct request *request)
{
    const struct host_sync_desk desk = {.service = request->service,
                                        .evaluator = server_evaluator(request->server),
                                        .switches = server_local_switches(request->server),
                                        .arena = &request->arena,
                                        .packed = &request->command};
    struct error error = {0};
    uint64_t wait_ms = 0;
    struct host_sync *sync = body_take(request, &host_sync_schema);
    if (sync == NULL)
        return;
    request->parsed = sync;
    if (query_duration(request, "wait", &wait_ms, &error) != ERROR_OK ||
        host_sync_begin(sync, &desk, wait_ms, &error) != ERROR_OK)
        problem_error(request, &error);
    else
        sync_advance(request);
}

enum error_code host_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    bool troubled = false;
    if (query_bool(request, "troubled", &troubled, error) != ERROR_OK)
        return error->code;
    return view_hosts(view, request->parsed, troubled, out, error);
}

enum error_code host_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    return view_host(view, request_parameter(request, "host_id"), out, error);
}

enum error_code restart_check(struct request *request, struct error *error)
{
    bool dry_run = false;
    const enum error_code code = query_bool(request, "dry_run", &dry_run, error);
    if (code != ERROR_OK || !dry_run)
        return code;
    request->parsed = flow_command(request, "fleet.restart", error);
    return request->parsed != NULL ? ERROR_OK : error->code;
}

enum error_code restart_trial(struct request *request, struct view *view, json_t **out, struct error *error)
{
    const enum error_code code = view_restart_trial(view, request->parsed, out, error);
    if (code != ERROR_CONFLICT)
        return code;
    problem_answer(request, result_status(RESULT_LEVEL_NOT_REACHED), result_name(RESULT_LEVEL_NOT_REACHED),
                   "%s", error->message);
    return ERROR_OK;
}

enum error_code restart_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    return view_restarts(view, request->parsed, out, error);
}

enum error_code restart_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    return view_restart(view, request_parameter(request, "artifact"), out, error);
}
