/* `autonomy logs`: asks hosts for a worker's last lines. Nothing enters the log, and no leader is needed.
 *
 * Each node puts the question on its desk (node/http/log_desk.h), and ends the hosts' polls as for a wait (node/fleet/questions.h).
 * The poll's answer carries the question, and the host's next request the lines. */
#include <string.h>

#include "base/levels.h"
#include "base/schema/shape.h"
#include "base/semver.h"
#include "fsm/access/audience.h"
#include "fsm/fleet/host.h"
#include "fsm/permissions.h"
#include "node/api/routes.h"
#include "node/http/access.h"
#include "node/http/flow.h"
#include "node/http/log_desk.h"
#include "node/http/problem.h"

#define HOST_ARENA_BYTES (4u << 20)

enum log_state {
    LOGS_ANSWERED,
    LOGS_NO_WORKER,
    LOGS_NO_ANSWER,
    LOGS_OLD_AGENT,
    LOGS_UNKNOWN_HOST,
    LOGS_FORBIDDEN,
    LOGS_STATES
};
static const char *const state_names[LOGS_STATES] = {"answered",  "no_worker",    "no_answer",
                                                     "old_agent", "unknown_host", "forbidden"};

struct inquiry {
    struct log_question logs;
    const char **hosts;
    size_t count;
    enum log_state states[LOG_HOSTS_MAX]; /* by the hosts' records; no part of the body */
};
static const struct field inquiry_fields[] = {
    ROW(inquiry, logs, FIELD_STRUCT, .schema = &log_question_schema, .required = true),
    ROW(inquiry, hosts, FIELD_TEXTS, .count_offset = offsetof(struct inquiry, count), .max = LOG_HOSTS_MAX),
};
static const struct schema inquiry_schema = SCHEMA("log question to hosts", struct inquiry, inquiry_fields);

static void ask_hosts(struct request *request, const struct inquiry *inquiry, request_then_fn *then)
{
    json_t *body = schema_to_json(&inquiry_schema, inquiry), *answered = json_object();
    for (size_t i = 0; i < inquiry->count; i++)
        json_object_set_new(answered, inquiry->hosts[i],
                            log_desk_ask(server_log_desk(request->server), inquiry->hosts[i], &inquiry->logs,
                                         service_now_ms(request->service)));
    json_object_set_new(body, "answered", answered);
    json_object_set_new(body, "everywhere", json_boolean(!request->route->by_node));
    request_act(request, SERVICE_ASK_HOSTS, body, then);
    json_decref(body);
}

static void ask_for_other_node(struct request *request)
{
    const struct inquiry *inquiry = body_take(request, &inquiry_schema);
    if (inquiry != NULL)
        ask_hosts(request, inquiry, flow_act_answer);
}

/* --- at the node that the client has come to --- */

static enum error_code read_inquiry(struct request *request, struct inquiry *out, struct error *error)
{
    const char *hosts = request_query(request, "hosts");
    out->logs = (struct log_question){.id = request_query(request, "question"),
                                      .artifact = request_parameter(request, "artifact"),
                                      .run_id = request_query(request, "run_id")};
    out->hosts = arena_new(&request->arena, LOG_HOSTS_MAX * sizeof *out->hosts);
    if (!name_valid(out->logs.artifact))
        return error_set(error, ERROR_INVALID, "artifact: must be an artifact's name, such as checkout");
    if (!name_valid(out->logs.id))
        return error_set(error, ERROR_INVALID, "question: give a new id of letters and digits");
    if (out->logs.run_id != NULL && !name_valid(out->logs.run_id))
        return error_set(error, ERROR_INVALID, "run_id: give that of the artifact's `run` on the host");
    for (char *rest = arena_printf(&request->arena, "%s", hosts != NULL ? hosts : ""); rest != NULL;) {
        const char *host_id = strsep(&rest, ",");
        if (!name_valid(host_id) || out->count == LOG_HOSTS_MAX)
            return error_set(error, ERROR_INVALID, "hosts: give 1 to %u names of hosts, separated by commas",
                             LOG_HOSTS_MAX);
        out->hosts[out->count++] = host_id;
    }
    return query_u64(request, "lines", &out->logs.lines, error) != ERROR_OK
               ? error->code
               : query_bool(request, "previous", &out->logs.previous, error);
}

static enum log_state judge_host(struct view *view, const char *artifact, const char *host_id)
{
    struct host host;
    SCOPED_ARENA(one, HOST_ARENA_BYTES);
    const bool is_known = host_read(view_reader(view), host_id, &one, &host);
    return !audience_sees_scope(view, artifact, is_known ? host.labels : NULL,
                                is_known ? host.label_count : 0)
               ? LOGS_FORBIDDEN
           : !is_known                                          ? LOGS_UNKNOWN_HOST
           : semver_meets(host.agent_version, ">=" AGENT_FLOOR) ? LOGS_NO_ANSWER
                                                                : LOGS_OLD_AGENT;
}

static enum error_code read_records(struct request *request, struct inquiry *inquiry, bool *may_see,
                                    struct error *error)
{
    struct audience audience = flow_audience(request);
    struct view *view = NULL;
    if (service_view(request->service, &view, error) != ERROR_OK)
        return error->code;
    audience_attach(&audience, view);
    for (size_t i = 0; i < inquiry->count; i++) {
        inquiry->states[i] = judge_host(view, inquiry->logs.artifact, inquiry->hosts[i]);
        *may_see |= inquiry->states[i] != LOGS_FORBIDDEN;
    }
    const enum error_code code = view_result(view, error);
    service_view_close(request->service, view);
    return code;
}

static void answer_client(struct request *request)
{
    const struct inquiry *inquiry = request->parsed;
    if (request->outcome.error != ERROR_OK || request->act_status != 200) {
        flow_act_answer(request);
        return;
    }
    json_t *items = json_array();
    for (size_t i = 0; i < inquiry->count; i++) {
        const json_t *answer =
            json_object_get(json_object_get(request->act_json, "answered"), inquiry->hosts[i]);
        const char *version = json_string_value(json_object_get(answer, "version"));
        const enum log_state state = answer == NULL    ? inquiry->states[i]
                                     : version != NULL ? LOGS_ANSWERED
                                                       : LOGS_NO_WORKER;
        json_array_append_new(items, json_pack("{s:s, s:s, s:s?, s:s?}", "host_id", inquiry->hosts[i],
                                               "state", state_names[state], "version", version, "output",
                                               json_string_value(json_object_get(answer, "output"))));
    }
    answer_json(request, 200, json_pack("{s:o}", "items", items));
}

static void get_logs(struct request *request)
{
    struct inquiry *inquiry = arena_new(&request->arena, sizeof *inquiry);
    struct error error = {0};
    const char *hosts[LOG_HOSTS_MAX];
    bool may_see = false;
    if (read_inquiry(request, inquiry, &error) != ERROR_OK ||
        read_records(request, inquiry, &may_see, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    if (!may_see) {
        problem_answer(
            request, 403, "forbidden",
            "the output of %s is only for those who may release it on these hosts; --labels chooses others",
            inquiry->logs.artifact);
        access_record_denial(request, PERMISSION_WRITE_PLANS);
        return;
    }
    struct inquiry asked = {.logs = inquiry->logs, .hosts = hosts};
    for (size_t i = 0; i < inquiry->count; i++)
        if (inquiry->states[i] == LOGS_NO_ANSWER)
            hosts[asked.count++] = inquiry->hosts[i];
    request->parsed = inquiry;
    ask_hosts(request, &asked, answer_client);
}

static const struct field item_fields[] = {
    SHAPE_TEXT("host_id"),
    SHAPE_WORD("state", state_names,
               .help = "no_answer: ask again for this host; old_agent: it is older than " AGENT_FLOOR
                       "; forbidden: "
                       "your role doesn't cover it"),
    SHAPE_TEXT("version", OR_NULL),
    SHAPE_TEXT("output", .help = "masked, with the host's time before each line; at most 16 KiB", OR_NULL),
};
static const struct schema item_shape = SHAPE("host logs", item_fields);
static const struct field logs_fields[] = {SHAPE_LIST("items", item_shape)};
static const struct schema logs_shape = SHAPE("logs", logs_fields);
static const struct field answered_fields[] = {
    SHAPE_ANY("answered", .help = "each host's version and output"), SHAPE_YES_NO("has_hung_node")};
static const struct schema answered_shape = SHAPE("logs at a node", answered_fields);

const struct route logs_routes[] = {
    ACT("GET", "/v1/artifacts/{artifact}/logs", get_logs, .query = "hosts question lines previous run_id",
        .id = "get_logs", .about = "Asks hosts for their last lines; needs the right to release it there.",
        ANSWERS(&logs_shape)),
    ACT("POST", "/v1/internal/logs", ask_for_other_node, .by_node = true, .id = "ask_for_logs",
        .about = "Between nodes: asks hosts for their last lines.", .body = &inquiry_schema,
        ANSWERS(&answered_shape),
        EXAMPLE("{\"hosts\": [\"edge-1\"], \"logs\": {\"id\": \"7f3a\", \"artifact\": \"checkout\", "
                "\"lines\": 20}}")),
    {0},
};
