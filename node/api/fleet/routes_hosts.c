/* Hosts ask what they should run, and people what hosts there are and how their restarts go. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/net/refusal.h"
#include "base/schema/json_text.h"
#include "fsm/answers.h"
#include "fsm/attention/attention.h"
#include "fsm/attention/hosts_view.h"
#include "fsm/attention/return_view.h"
#include "fsm/fleet/adoption.h"
#include "fsm/fleet/restart.h"
#include "fsm/result.h"
#include "fsm/rollout/record/plan_target.h"
#include "node/api/fleet/stop_stream.h"
#include "node/api/routes.h"
#include "node/flags/flag_text.h"
#include "node/http/access.h"
#include "node/http/body.h"
#include "node/http/flow.h"
#include "node/http/log_desk.h"
#include "node/http/problem.h"
#include "node/http/repeats.h"
#include "node/http/router.h"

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
static const struct schema hosts_heard_schema = SCHEMA("hosts heard", struct hosts_heard, heard_fields);

/* A sync or a second stream, while it waits. */
struct host_request {
    void *record;
    bool is_remembered;
    struct repeat_trace trace;
    char has[REPEAT_TAG_BYTES]; /* the answer that the agent can reuse */
};

static void sync_advance(struct request *request);

static void take_logs(struct request *request)
{
    const json_t *logs = json_object_get(request->json, "logs");
    struct log_answer answer = {0};
    struct error error = {0};
    if (json_is_object(logs) &&
        schema_from_json(&log_answer_schema, logs, &request->decoded, &answer, &error) == ERROR_OK)
        log_desk_take_answer(server_log_desk(request->server), request_parameter(request, "host_id"), &answer,
                             service_now_ms(request->service));
}

/* Such a short request says which flags the host has now. Its report is the last one, apart from the numbers in its samples. */
static bool is_receipt(const json_t *body)
{
    static const char *const names[] = {"host_id", "repeats", "has",        "counts",    "seq",
                                        "seen",    "flags",   "flags_seen", "flags_base"};
    size_t count = 0;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        count += json_object_get(body, names[i]) != NULL;
    return count == json_object_size(body);
}

/** @return NULL: the request is answered */
static struct host_request *take_host_request(struct request *request)
{
    void *record = body_take(request, request->route->body);
    if (record == NULL)
        return NULL;
    take_logs(request);
    struct repeat_trace trace = {0};
    const struct repeated_request arrived = {.schema = request->route->body,
                                             .host_id = request_parameter(request, "host_id"),
                                             .body = bytes_span(&request->body),
                                             .json = request->json,
                                             .record = record,
                                             .arena = &request->decoded,
                                             .trace = &trace};
    const enum repeat_outcome outcome =
        repeats_complete(server_repeats(request->server), &arrived, service_now_ms(request->service));
    if (outcome == REPEAT_UNKNOWN) {
        problem_answer(request, 412, "unknown_body",
                       "this node doesn't have the body that `repeats` names; send the whole request");
        return NULL;
    }
    const char *has = json_string_value(json_object_get(request->json, "has"));
    if (!is_receipt(request->json))
        trace.rest = (struct host_rest){0};
    struct host_request *taken = arena_new(&request->arena, sizeof *taken);
    *taken = (struct host_request){
        .record = record, .is_remembered = outcome == REPEAT_REMEMBERED, .trace = trace};
    (void)text_print(taken->has, sizeof taken->has, "%s", has != NULL ? has : "");
    request->parsed = taken;
    request_drop_body(request);
    return taken;
}

/** @param json  taken over */
static void answer_unless_had(struct request *request, const char *has, json_t *json)
{
    char tag[REPEAT_TAG_BYTES];
    struct bytes text;
    bytes_init(&text, 0);
    CHECK(json_text(json, JSON_COMPACT, &text), "an answer has bounds");
    json_decref(json);
    repeat_make_tag(bytes_span(&text), tag);
    const bool is_had = strcmp(tag, has) == 0;
    if (is_had)
        bytes_clear(&text);
    answer_raw(request, is_had ? 204 : 200, is_had ? NULL : JSON_CONTENT_TYPE, &text);
}

static void on_heard(struct request *request)
{
    if (access_goes_on(request))
        sync_advance(request);
}

/* All hosts get the flags at once, so they lie in memory once. */
static void sync_answer(struct request *request, const struct host_sync_result *result)
{
    struct flag_text *flags = result->flags;
    const struct host_request *asked = request->parsed;
    struct bytes head;
    request->answer.index = result->index;
    /* A load balancer may then choose another node. */
    if (json_is_true(json_object_get(result->json, "stale")) && json_object_get(result->json, "stay") == NULL)
        answer_header(request, "Connection", "close");
    if (!request->route->is_second_stream)
        json_object_set_new(result->json, "log_question",
                            log_desk_find_question(server_log_desk(request->server),
                                                   request_parameter(request, "host_id"),
                                                   service_now_ms(request->service)));
    if (asked->is_remembered)
        json_object_set_new(result->json, "remembered", json_true());
    if (flags == NULL) {
        if (asked->is_remembered && result->json != NULL)
            answer_unless_had(request, asked->has, result->json);
        else
            answer_json(request, 200, result->json);
        return;
    }
    if (asked->is_remembered && asked->trace.rest.until_ms != 0)
        repeats_note_rest(server_repeats(request->server), request->route->body,
                          request_parameter(request, "host_id"), &asked->trace);
    bytes_init(&head, 0);
    const bool written = json_text(result->json, JSON_COMPACT, &head);
    json_decref(result->json);
    CHECK(written, "an answer has bounds");
    head.length--; /* the brace stands behind the flags */
    bytes_append_text(&head, flags->is_difference ? ",\"flags_difference\":" : ",\"flags\":");
    answer_shared(request, "application/json", &head, span_of(flags->text, flags->bytes), flag_text_release,
                  flags);
}

static void sync_advance(struct request *request)
{
    struct host_sync_result result;
    void *parsed = ((const struct host_request *)request->parsed)->record;
    switch (request->route->is_second_stream ? host_stops_advance(parsed, &request->outcome, &result)
                                             : host_sync_advance(parsed, &request->outcome, &result)) {
    case HOST_SYNC_HEAR:
        result.call.shares_token = request->prover[0] != '\0' && !principal_is_host(request->prover);
        request_hear(request, &result.call, on_heard);
        break;
    case HOST_SYNC_CONFIRM:
        request->deadline_ms = service_now_ms(request->service) + server_write_timeout_ms(request->server);
        request_confirm(request, sync_advance);
        break;
    case HOST_SYNC_ANSWER:
        sync_answer(request, &result);
        break;
    case HOST_SYNC_PUSH:
        stop_stream_open(request, parsed, &result);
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

static struct host_sync_desk make_desk(struct request *request, struct host_request *taken)
{
    return (struct host_sync_desk){.service = request->service,
                                   .evaluator = server_evaluator(request->server),
                                   .switches = server_local_switches(request->server),
                                   .arena = &request->arena,
                                   .packed = &request->command,
                                   .rest = &taken->trace.rest,
                                   .proof = !principal_is_host(request->prover) ? HOST_PROOF_NONE
                                            : request->terms != NULL            ? HOST_PROOF_INVITED
                                                                                : HOST_PROOF_NAME,
                                   .remembered_bytes = taken->is_remembered ? taken->trace.bytes : 0};
}

static void await_stops(struct request *request)
{
    struct error error = {0};
    uint64_t wait_ms = 0;
    struct host_request *taken = take_host_request(request);
    if (taken == NULL)
        return;
    const struct host_sync_desk desk = make_desk(request, taken);
    if (query_duration(request, "wait", &wait_ms, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    host_stops_begin(taken->record, &desk, wait_ms);
    sync_advance(request);
}

struct yielding {
    struct service_call call;
    struct bytes report;
};

static void free_yielding(void *context, const struct outcome *outcome)
{
    struct yielding *self = context;
    (void)outcome;
    bytes_done(&self->report);
    free(self);
}

/* A request that this misses ends with its wait. */
static void wake_dismissed_poll(struct request *request)
{
    const char *host_id = request_parameter(request, "host_id");
    struct error error = {0};
    if (!name_valid(host_id))
        return;
    struct yielding *self = memory_zero(1, sizeof *self);
    bytes_init(&self->report, 0);
    schema_pack(&host_report_schema, &(struct host_report){.host_id = host_id}, &self->report);
    self->call = (struct service_call){
        .command = bytes_span(&self->report), .yields = true, .done = free_yielding, .context = self};
    if (service_hear(request->service, &self->call, &error) != ERROR_OK)
        free_yielding(self, NULL);
}

static void host_sync(struct request *request)
{
    struct error error = {0};
    uint64_t wait_ms = 0, pause_ms = 0;
    struct host_request *taken = take_host_request(request);
    if (taken == NULL)
        return;
    const struct host_sync_desk desk = make_desk(request, taken);
    if (query_duration(request, "wait", &wait_ms, &error) != ERROR_OK ||
        query_duration(request, "pause", &pause_ms, &error) != ERROR_OK ||
        host_sync_begin(taken->record, &desk, wait_ms, pause_ms, &error) != ERROR_OK)
        problem_error(request, &error);
    else
        sync_advance(request);
}

/* Verdicts change with time, and `status` goes by the wall clock too. */
static void catch_up_with_clock(struct request *request, struct view *view)
{
    const uint64_t wall_ms = service_wall_ms(request->service);
    if (wall_ms > view_wall_ms(view))
        view_pass_time(view, reader_meta(view_reader(view))->time_ms + wall_ms - view_wall_ms(view));
}

static enum error_code read_host_filter(struct request *request, struct host_filter *out, struct error *error)
{
    *out = (struct host_filter){.artifact = request_query(request, "artifact"),
                                .labels = request_query(request, "labels"),
                                .text = request_query(request, "contains")};
    if (!host_filter_labels_valid(out->labels))
        return error_set(error, ERROR_INVALID, "labels: write them as KEY=VALUE,..., such as env=staging");
    return query_bool(request, "troubled", &out->troubled_only, error);
}

static enum error_code host_list(struct request *request, struct view *view, json_t **out,
                                 struct error *error)
{
    struct host_filter filter;
    if (read_host_filter(request, &filter, error) != ERROR_OK)
        return error->code;
    catch_up_with_clock(request, view);
    return view_hosts(view, request->parsed, &filter, out, error);
}

static enum error_code count_hosts(struct request *request, struct view *view, json_t **out,
                                   struct error *error)
{
    struct host_filter filter;
    if (read_host_filter(request, &filter, error) != ERROR_OK)
        return error->code;
    catch_up_with_clock(request, view);
    return view_host_counts(view, &filter, out, error);
}

static enum error_code host_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    catch_up_with_clock(request, view);
    const char *host_id = request_parameter(request, "host_id");
    const enum error_code code = view_host(view, host_id, out, error);
    if (code == ERROR_OK && request->parsed != NULL)
        return_describe(view, host_id, request->parsed, *out);
    return code;
}

static enum error_code preview_adoption(struct request *request, struct view *view, json_t **out,
                                        struct error *error)
{
    return view_adoption(view, request_query(request, "artifact"), out, error);
}

static enum error_code get_recovery(struct request *request, struct view *view, json_t **out,
                                    struct error *error)
{
    (void)request;
    return view_recovery(view, out, error);
}

static enum error_code prepare_adoption(struct request *request, struct error *error)
{
    const char *id = json_string_value(json_object_get(request->json, "cluster_id"));
    bool overrides = false;
    const enum error_code code = query_bool(request, "despite_differences", &overrides, error);
    if (code == ERROR_OK && overrides && name_valid(id))
        json_object_set_new(request->json, "cluster_id",
                            json_string(adoption_override_id(id, &request->arena)));
    return code;
}

static enum error_code restart_check(struct request *request, struct error *error)
{
    bool dry_run = false;
    const enum error_code code = query_bool(request, "dry_run", &dry_run, error);
    if (code != ERROR_OK || !dry_run)
        return code;
    request->parsed = flow_command(request, &fleet_restart_command, error);
    return request->parsed != NULL ? ERROR_OK : error->code;
}

static enum error_code restart_trial(struct request *request, struct view *view, json_t **out,
                                     struct error *error)
{
    return view_restart_trial(view, request->parsed, out, error);
}

static enum error_code restart_list(struct request *request, struct view *view, json_t **out,
                                    struct error *error)
{
    return view_restarts(view, request->parsed, out, error);
}

static enum error_code restart_get(struct request *request, struct view *view, json_t **out,
                                   struct error *error)
{
    struct restart_verb which = {.artifact = request_parameter(request, "artifact"),
                                 .restart_id = request_query(request, "restart_id")};
    const char *text = request_query(request, "scope"),
               *fault = "scope: write it as KEY=VALUE, such as env=staging";
    if (text == NULL || plan_labels_split(text, &request->arena, &which.scope, &which.scope_count))
        fault = environment_find_fault(view_reader(view), which.scope, which.scope_count, &request->arena);
    if (fault != NULL)
        return error_set(error, ERROR_INVALID, "%s", fault);
    json_t *shown = NULL;
    if (view_restart(view, &which, &shown, error) != ERROR_OK)
        return error->code;
    attention_describe_restart(view, shown);
    return view_answer(view, shown, out, error);
}

const struct route hosts_routes[] = {
    LIST("/v1/hosts", host_list, "limit cursor find troubled artifact labels contains", .id = "list_hosts",
         .about = "The hosts that run an agent, with what each has and should have.",
         ANSWERS(&host_page_shape)),
    READ("/v1/fleet/status", count_hosts, BOUND_SUMMARY, NULL, .query = "troubled artifact labels",
         .id = "get_fleet_status", .about = "How many of those hosts run which version, and which agent.",
         ANSWERS(&host_counts_shape)),
    READ("/v1/hosts/{host_id}", host_get, BOUND_FEW, "host_not_found", .query = "asked_ms",
         .fetch = wait_ask_hosts, AGENTS_TOO, .id = "get_host",
         .about = "One host, with what it has and should have.", ANSWERS(&host_shape)),
    CHANGE("DELETE", "/v1/hosts/{host_id}", &host_remove_command, .query = "reason", .prepare = query_reason,
           .id = "remove_host",
           .about = "Forgets a host: plans stop waiting for it. It reappears if its agent syncs again.",
           EXAMPLE("{\"reason\": \"scrapped\"}")),
    CHANGE("POST", "/v1/hosts/{host_id}/drain", &host_drain_command, .id = "drain_host",
           .about = "Takes a host out for maintenance. Repeat it each second while its state is `asking`.",
           REASON_EXAMPLE),
    CHANGE("POST", "/v1/hosts/{host_id}/undrain", &host_undrain_command, .id = "undrain_host",
           .about = "Ends its maintenance.", REASON_EXAMPLE),
    CHANGE("POST", "/v1/hosts/{host_id}/stop/{artifact}", &host_stop_command, .id = "stop_worker",
           .about =
               "Drains and stops one artifact's worker. Repeat it each second while its state is `asking`.",
           REASON_EXAMPLE),
    CHANGE("POST", "/v1/hosts/{host_id}/start/{artifact}", &host_start_command, .id = "start_worker",
           .about = "Starts it again.", REASON_EXAMPLE),
    CHANGE(
        "POST", "/v1/hosts/{host_id}/runs/{artifact}", &host_run_command, .id = "run_command",
        .about =
            "Runs a command of the artifact's manifest, at most once. The host's artifact shows it as `run`.",
        EXAMPLE("{\"command\": \"manage\", \"arguments\": [\"backfill\"], \"reason\": \"the new column\"}")),
    CHANGE("POST", "/v1/hosts/{host_id}/runs/{artifact}/cancel", &host_cancel_run_command, .id = "cancel_run",
           .about = "Stops that command, or keeps it from starting.", REASON_EXAMPLE),
    CHANGE("PUT", "/v1/hosts/{host_id}/labels", &host_label_command, .id = "label_host",
           .about =
               "Overrides some of a host's labels. It gets the versions and flags of its new place at once.",
           EXAMPLE("{\"labels\": {\"env\": \"staging\"}, \"reason\": \"production no longer needs it\"}")),
    CHANGE("PUT", "/v1/hosts/{host_id}/pins/{artifact}", &host_pin_command, .id = "pin_host",
           .about = "Keeps a host out of an artifact's plans and gates, but not out of rollbacks.",
           REASON_EXAMPLE),
    CHANGE("DELETE", "/v1/hosts/{host_id}/pins/{artifact}", &host_unpin_command, .query = "reason",
           .prepare = query_reason, .id = "unpin_host", .about = "Lets it follow those plans again.",
           REASON_EXAMPLE),
    {.method = "GET",
     .path = "/v1/fleet/adoption",
     .kind = ROUTE_READ,
     .bound = BOUND_SUMMARY,
     .view = preview_adoption,
     .query = "artifact",
     .id = "preview_adoption",
     .about = "After a recovery: the hosts that are ahead of the cluster, and how they differ from it.",
     ANSWERS(&adoption_shape)},
    READ("/v1/fleet/recovery", get_recovery, BOUND_PLAN, NULL, .id = "get_fleet_recovery",
         .about = "Whether a recovery may still affect the hosts. Its cost doesn't grow with the fleet.",
         ANSWERS(&fleet_recovery_shape)),
    CHANGE("POST", "/v1/fleet/adopt", &fleet_adopt_command, .id = "adopt_fleet",
           .query = "despite_differences", .prepare = prepare_adoption,
           .about = "After a recovery: adopts the hosts that followed another cluster, or a lost history.",
           EXAMPLE("{\"cluster_id\": \"0123456789abcdef0123456789abcdef\", \"reason\": \"restored after the "
                   "fire\"}")),
    LIST("/v1/restarts", restart_list, "limit cursor", .id = "list_restarts",
         .about = "For each artifact and environment, the restart that is open, or else the newest.",
         ANSWERS(&restart_page_shape)),
    READ("/v1/restarts/{artifact}", restart_get, BOUND_PLAN, "restart_not_found", .query = "scope restart_id",
         .id = "get_restart",
         .about = "One restart or change of settings of an artifact, with the hosts whose turn it is.",
         ANSWERS(&restart_shape)),
    CHANGE("POST", "/v1/restarts/{artifact}", &fleet_restart_command, .query = "dry_run",
           .prepare = restart_check, .view = restart_trial, .bound = BOUND_PLAN,
           .tried = &restart_trial_shape, .id = "start_restart", .location = "/v1/restarts/{artifact}",
           .about = "Restarts the artifact's worker on its hosts, a few at a time.",
           EXAMPLE("{\"reason\": \"new database password\", \"max_parallel\": 5}")),
    CHANGE("POST", "/v1/restarts/{artifact}/stop", &fleet_restart_stop_command, .id = "stop_restart",
           .about = "Stops a restart: no more hosts begin it.", REASON_EXAMPLE),
    CHANGE("POST", "/v1/restarts/{artifact}/resume", &fleet_restart_resume_command, .id = "resume_restart",
           .about = "Resumes a stopped restart with the hosts that haven't had their turn.",
           EXAMPLE("{\"reason\": \"web-3 is mended\"}")),
    ACT("POST", "/v1/hosts/{host_id}/sync", host_sync, .permission = PERMISSION_REPORT, .query = "wait pause",
        .for_hosts = true, .wake_dismissed = wake_dismissed_poll, .id = "sync_host",
        .about = "An agent reports everything its host has, and gets the changes to make.",
        .body = &host_sync_schema, ANSWERS(&host_orders_shape),
        EXAMPLE("{\"labels\": {\"region\": \"eu\"}, \"artifacts\": [{\"name\": \"checkout\", \"version\": "
                "\"2.4.1\", \"offer_id\": \"871\"}]}")),
    ACT("POST", "/v1/hosts/{host_id}/stops", await_stops, .permission = PERMISSION_REPORT, .query = "wait",
        .id = "await_stops", .is_second_stream = true, .wake_dismissed = wake_dismissed_poll,
        .about = "An agent waits at a second node for kill switches, and for notice of a rollback.",
        .body = &host_stops_schema, ANSWERS(&host_stops_shape),
        EXAMPLE("{\"incarnation\": \"5f3a\", \"seq\": 7}")),
    ACT("POST", "/v1/internal/heard", flow_act, .act = SERVICE_HEARD, .id = "forward_hosts",
        .about = "Between nodes: the hosts that this one has heard from recently.",
        .body = &hosts_heard_schema, ANSWERS(&hosts_heard_shape), .by_node = true,
        EXAMPLE("{\"node_id\": \"0123456789abcdef\", \"hosts\": [\"edge-1\"]}")),
    {0},
};
