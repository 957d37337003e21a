#include "node/http/flow.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/output.h"
#include "base/schema/json_line.h"
#include "base/schema/schema.h"
#include "base/schema/value_line.h"
#include "fsm/access/audience.h"
#include "fsm/result.h"
#include "fsm/view.h"
#include "fsm/view_pulses.h"
#include "node/api/routes.h"
#include "node/http/access.h"
#include "node/http/admission.h"
#include "node/http/body.h"
#include "node/http/lane.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/requests/bulletin.h"

/* Fuzzed by: route */

#define EMPTY_PAGES_MAX 2000u /* that one request passes over; each takes some of its arena */

void flow_outcome_problem(struct request *request)
{
    struct error error = {.code = request->outcome.error};
    snprintf(error.message, sizeof(error.message), "%s",
             request->outcome.message[0] != '\0' ? request->outcome.message : error_name(error.code));
    problem_error(request, &error);
}

/* --- a change --- */

void *flow_command(struct request *request, const struct command_type *type, struct error *error)
{
    void *record = arena_new(&request->arena, type->schema->bytes);
    const struct command_origin origin = request_origin(request);
    if (schema_from_json(type->schema, request->json, &request->decoded, record, error) != ERROR_OK ||
        command_encode_from(type, &origin, service_wall_ms(request->service), record, &request->command,
                            error) != ERROR_OK)
        return NULL;
    return record;
}

void flow_change(struct request *request, const struct command_type *type)
{
    struct error error = {0};
    void *body = flow_command(request, type, &error);
    if (body == NULL)
        problem_error(request, &error);
    else if (!request->trial)
        request_change(request, bytes_span(&request->command), flow_change_answer);
}

bool flow_goes_unforetold(struct request *request)
{
    if (request->trial) {
        bytes_clear(&request->command); /* a dry run has made one */
        return false;
    }
    if (request->preview[0] != '\0')
        problem_answer(
            request, 400, "invalid_header",
            "X-Autonomy-Preview can't be checked for this request, since no preview gives a token for "
            "it; nothing was changed");
    return request->preview[0] == '\0';
}

/* The answer's fields as JSON: a new object. */
static json_t *outcome_fields(struct request *request)
{
    struct error error = {0};
    json_t *json = NULL;
    if (request->outcome.body.bytes == 0)
        return json_object();
    if (value_to_json(request->outcome.body, &json, &error) == ERROR_OK && json_is_object(json))
        return json;
    json_decref(json);
    return NULL;
}

/* What was made can be read at a path: that of its route, filled in from the path asked for and the answer.
 */
static void add_location(struct request *request, const json_t *fields)
{
    const struct route *route = request->route;
    SCOPED_BYTES(path, 0);
    for (const char *at = route->location; *at != '\0';) {
        const size_t plain = strcspn(at, "{");
        bytes_append(&path, at, plain);
        at += plain;
        if (*at == '\0')
            break;
        const size_t length = strcspn(at + 1, "}");
        const char *name = arena_text(&request->arena, at + 1, length);
        const char *value = route_parameter(route, name, request->parts, request->part_count);
        if (value == NULL)
            value = json_string_value(json_object_get(fields, name));
        if (value == NULL) { /* another build's answer: no place is better than a wrong one */
            return;
        }
        for (; *value != '\0'; value++) /* a name, or a flag's key: nothing else in them needs an escape */
            bytes_printf(&path, strchr("/ ", *value) != NULL ? "%%%02X" : "%c", *value);
        at += length + 2;
    }
    if (path.length > 0)
        answer_header(request, "Location",
                      arena_printf(&request->arena, "%.*s", (int)path.length, (const char *)path.data));
}

/* A success, 201 with where to find what was made. */
static void answer_done(struct request *request, uint32_t status, json_t *json)
{
    if (status == 201 && request->route->location != NULL)
        add_location(request, json);
    answer_json(request, status, json);
}

/** Answers 200 with the members of a packed map, `index`, and `audit_seq` unless that is 0, without a tree of JSON values.
 * @return false: that is no map, and nothing was answered */
static bool answer_packed(struct request *request, struct span fields, uint64_t index, uint64_t audit_seq)
{
    const char *const own[] = {"index", audit_seq != 0 ? "audit_seq" : NULL, NULL};
    struct bytes text;
    bytes_init(&text, 0);
    if (!value_open_line(fields, own, &text))
        return false;
    bytes_append_text(&text, "\"index\":");
    json_line_digits(&text, index);
    if (audit_seq != 0) {
        bytes_append_text(&text, ",\"audit_seq\":");
        json_line_digits(&text, audit_seq);
    }
    bytes_append_text(&text, "}\n");
    answer_raw(request, 200, JSON_CONTENT_TYPE, &text);
    return true;
}

void flow_change_answer(struct request *request)
{
    const struct outcome *outcome = &request->outcome;
    if (outcome->error != ERROR_OK) {
        flow_outcome_problem(request);
        return;
    }
    request->answer.index = outcome->index;
    request->answer.term = outcome->term;
    if (outcome->repeated)
        answer_header(request, "X-Autonomy-Repeated", "true");
    if (outcome->code == RESULT_OK &&
        answer_packed(request, outcome->body, outcome->index, outcome->audit_seq))
        return;
    json_t *fields = outcome_fields(request);
    if (fields == NULL) {
        problem_answer(request, 500, "corrupt", "the change is committed, but its answer can't be read");
        return;
    }
    json_object_set_new(fields, "index", json_integer((json_int_t)outcome->index));
    if (outcome->audit_seq != 0)
        json_object_set_new(fields, "audit_seq", json_integer((json_int_t)outcome->audit_seq));
    uint32_t status = result_status(outcome->code);
    if (outcome->code == RESULT_APPROVAL_PENDING && outcome->repeated && switch_answer_fate(request)) {
        json_decref(fields);
        return;
    }
    if (status < 300) {
        answer_done(request, status, fields);
        return;
    }
    json_t *type_of_flag = json_object_get(fields, "type"); /* of a problem `type` is its kind */
    if (type_of_flag != NULL)
        json_object_set(fields, "flag_type", type_of_flag);
    uint64_t version;
    if (outcome->code == RESULT_VERSION_MISMATCH &&
        parse_u64(json_string_value(json_object_get(fields, "version")), INT64_MAX, &version))
        json_object_set_new(fields, "version", json_integer((json_int_t)version)); /* as the flag shows it */
    const char *detail = json_string_value(json_object_get(fields, "detail"));
    char *text = arena_printf(&request->arena, "%s", detail != NULL ? detail : result_name(outcome->code));
    /* A refusal may quote a kill switch's reason, which in converted data may hold output. */
    problem_members(request, status, result_name(outcome->code), output_remove(text, &request->arena),
                    fields);
}

void flow_act(struct request *request)
{
    if (body_take(request, request->route->body) != NULL)
        request_act(request, request->route->act, request->json, flow_act_answer);
}

void flow_act_answer(struct request *request)
{
    if (request->outcome.error != ERROR_OK) {
        flow_outcome_problem(request);
        return;
    }
    json_t *json = request->act_json;
    request->act_json = NULL;
    if (json == NULL) {
        problem_answer(request, 500, "corrupt", "the answer can't be read");
        return;
    }
    if (request->act_status < 400) {
        answer_done(request, request->act_status, json);
        return;
    }
    const char *code = json_string_value(json_object_get(json, "code"));
    const char *detail = json_string_value(json_object_get(json, "detail"));
    problem_members(request, request->act_status,
                    arena_printf(&request->arena, "%s", code != NULL ? code : "refused"),
                    arena_printf(&request->arena, "%s", detail != NULL ? detail : "refused"), json);
}

/* --- a read --- */

/* How old an unconfirmed answer may be: since when this node last knew that it was up to date. While it knows
 * of no leader, that was before it lost contact with the majority. */
uint64_t flow_age_of(const struct service_status *node, uint64_t now_ms)
{
    const struct consensus_status *status = &node->consensus;
    uint64_t taken_ms = now_ms > node->monotonic_ms ? now_ms - node->monotonic_ms : 0;
    if (status->removed ||
        !status->had_quorum) /* as old as the removal, or the last run: whenever that was */
        return UINT64_MAX;
    if (status->contact_lost_ms != 0 && (status->leader_id == 0 || status->leader_id == status->node_id))
        return now_ms > status->contact_lost_ms ? now_ms - status->contact_lost_ms : 0;
    if (status->leader_id != 0 && status->leader_id == status->node_id)
        return taken_ms;
    for (uint32_t i = 0; i < status->member_count; i++)
        if (status->members[i].node_id == status->leader_id && status->members[i].heard_ms != UINT64_MAX)
            return taken_ms + status->members[i].heard_ms;
    return UINT64_MAX;
}

uint64_t flow_age_ms(struct request *request)
{
    struct service_status node;
    service_status(request->service, &node);
    return flow_age_of(&node, service_now_ms(request->service));
}

static void add_age(struct request *request)
{
    const uint64_t age = flow_age_ms(request);
    char text[24] = "unknown";
    if (age != UINT64_MAX)
        snprintf(text, sizeof(text), "%" PRIu64, age);
    answer_header(request, "X-Autonomy-Age-Ms", text);
}

static bool stale(struct request *request)
{
    const char *text = request_query(request, "consistency");
    return text != NULL && strcmp(text, "stale") == 0;
}

static void view_problem(struct request *request, const struct error *error)
{
    const char *missing = request->missing != NULL ? request->missing : request->route->not_found;
    if (error->code == ERROR_NOT_FOUND && missing != NULL)
        problem_answer(request, 404, missing, "%s", error->message);
    else if (error->code == ERROR_TOO_BIG) /* what is stored, not the request */
        problem_answer(request, 500, "too_big", "%s", error->message);
    else
        problem_error(request, error);
}

struct audience flow_audience(struct request *request)
{
    return (struct audience){.principal = request->principal,
                             .credential = request->credential,
                             .is_trusted = request->anybody || !server_is_secure(request->server),
                             .arena = &request->arena};
}

/* Before 0.8.0, the command line takes an empty page for the end of its list, even if the page has a cursor. A proxy may have
 * replaced the User-Agent, so only a newer version there counts. */
static bool stops_at_empty_page(struct request *request)
{
    const char *agent = request_header(request, "User-Agent");
    const bool is_newer =
        agent != NULL && strstr(agent, "autonomy/") == agent && strverscmp(agent, "autonomy/0.8") >= 0;
    return request->source == AUDIT_CLI && !is_newer;
}

static bool would_look_like_the_end(struct request *request, const json_t *page)
{
    const json_t *items = json_object_get(page, "items");
    return request->route->bound == BOUND_PAGE && json_is_array(items) && json_array_size(items) == 0 &&
           json_is_string(json_object_get(page, "next_cursor")) && stops_at_empty_page(request);
}

static void set_cursor(struct request *request, const char *cursor)
{
    uint32_t at = 0;
    while (at < request->query_count && strcmp(request->query[at].name, "cursor") != 0)
        at++;
    CHECK(at < QUERY_MAX, "%s takes too many arguments", request->route->path);
    request->query_count += at == request->query_count;
    request->query[at] =
        (struct query_argument){"cursor", arena_text(&request->arena, cursor, strlen(cursor)), true};
}

static void read_somewhere(struct request *request);

/* The next page waits for a turn of its own, as if the client had asked for it. */
static void read_next_page(struct request *request)
{
    struct error error = {0};
    if (++request->empty_pages == EMPTY_PAGES_MAX)
        problem_answer(request, 500, "too_big",
                       "the search has found nothing in %u rows; narrow it, or upgrade the command line",
                       EMPTY_PAGES_MAX * VIEW_PAGE_ROWS_MAX);
    else if (request->route->prepare(request, &error) != ERROR_OK)
        problem_error(request, &error);
    else
        read_somewhere(request);
}

static void read_now(struct request *request)
{
    struct error error = {0};
    struct view *view = NULL;
    json_t *json = NULL;
    if (service_view(request->service, &view, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    struct pulses *pulses = bulletin_hold_pulses(request->service);
    view_set_pulses(view, pulses);
    struct audience audience = flow_audience(request);
    audience_attach(&audience, view);
    request->answer.index = view_index(view);
    request->answer.term = request->outcome.term;
    enum error_code code = request->route->view(request, view, &json, &error);
    if (code == ERROR_OK && !request->answer.ready && (code = view_result(view, &error)) != ERROR_OK)
        json_decref(
            json); /* something of it couldn't be read or shown, whether the route has looked or not */
    service_view_close(request->service, view);
    bulletin_drop_pulses(pulses);
    if (code != ERROR_OK) {
        view_problem(request, &error);
        return;
    }
    if (would_look_like_the_end(request, json)) {
        set_cursor(request, json_string_value(json_object_get(json, "next_cursor")));
        json_decref(json);
        request->then = read_next_page;
        return;
    }
    if (stale(request))
        add_age(request);
    if (!request->answer.ready)
        answer_json(request, 200, json);
}

static void serve_now(struct request *request)
{
    if (request->route->current)
        service_update_status(request->service);
    request->route->serve(request);
}

static void read_in_lane(struct request *request)
{
    if (request->is_dismissed)
        admission_answer_dismissed(request);
    else if (server_quiesced(request->server))
        problem_answer(request, 503, "closed", "this node is shutting down");
    else if (request->route->view != NULL)
        read_now(request);
    else
        serve_now(request);
    answer_render(request); /* a thousand hosts take milliseconds */
}

enum lane_kind flow_choose_lane(struct request *request)
{
    static const enum lane_kind lanes[] = {[BOUND_UNDECLARED] = LANE_COUNT, [BOUND_FEW] = LANE_COUNT,
                                           [BOUND_PAGE] = LANE_LIST,        [BOUND_SUMMARY] = LANE_LIST,
                                           [BOUND_STATUS] = LANE_SURVEY,    [BOUND_PLAN] = LANE_PLAN,
                                           [BOUND_METRICS] = LANE_STATUS,   [BOUND_DEADLINE] = LANE_WALK};
    const enum lane_kind lane = lanes[request->route->bound];
    return lane == LANE_LIST && text_same(request_header(request, "X-Autonomy-Urgent"), "true") ? LANE_SURVEY
                                                                                                : lane;
}

static void read_somewhere(struct request *request)
{
    const enum lane_kind lane = flow_choose_lane(request);
    if (lane == LANE_COUNT)
        read_now(request);
    else
        request_take_turn(request, lane, read_in_lane);
}

void flow_serve(struct request *request)
{
    const bool must_wait = request->route->current && service_status_is_outdated(request->service);
    const enum lane_kind lane = must_wait ? LANE_STATUS : flow_choose_lane(request);
    if (lane == LANE_COUNT)
        request->route->serve(request);
    else
        request_take_turn(request, lane, read_in_lane);
}

/* Whoever only wants to look need not wait for a leader. */
static void unconfirmed(struct request *request)
{
    struct outcome *outcome = &request->outcome;
    const size_t used = strlen(outcome->message);
    if (used > 0 && route_takes(request->route, "consistency") &&
        (outcome->error == ERROR_UNAVAILABLE || outcome->error == ERROR_TIMEOUT))
        snprintf(outcome->message + used, sizeof(outcome->message) - used,
                 "; consistency=stale reads what this node has");
    flow_outcome_problem(request);
}

static void read_confirmed(struct request *request)
{
    if (request->outcome.error != ERROR_OK)
        unconfirmed(request);
    else
        read_somewhere(request);
}

void flow_read_again(struct request *request)
{
    request_confirm(request, read_confirmed);
}

static void fetch_and_read(struct request *request)
{
    if (request->outcome.error != ERROR_OK || request->route->fetch == NULL ||
        !request->route->fetch(request))
        read_confirmed(request);
}

static void read_fresh(struct request *request)
{
    if (stale(request))
        read_somewhere(request);
    else
        request_confirm(request, fetch_and_read);
}

static void read_waited(struct request *request);

/* Not all the time at once: whoever asks may lose his token meanwhile. */
static void wait_on(struct request *request)
{
    const uint64_t next_ms = service_now_ms(request->service) + ACCESS_JUDGE_MS;
    request_wait(request, request->poll_index,
                 next_ms < request->poll_end_ms ? next_ms : request->poll_end_ms, read_waited);
}

/* Long poll: something newer is there, or the time is up and the client gets what there is. */
static void read_waited(struct request *request)
{
    uint64_t now_ms = service_now_ms(request->service);
    if (request->outcome.error != ERROR_OK && request->outcome.error != ERROR_TIMEOUT) {
        flow_outcome_problem(request);
        return;
    }
    if (request->is_dismissed) {
        admission_answer_dismissed(request);
        return;
    }
    if (!access_goes_on(request))
        return;
    if (request->outcome.index <= request->poll_index && now_ms < request->poll_end_ms) {
        wait_on(request);
        return;
    }
    request->deadline_ms = now_ms + server_write_timeout_ms(request->server);
    read_fresh(request);
}

void flow_read(struct request *request)
{
    struct error error = {0};
    uint64_t index = 0, wait_ms = 0;
    uint32_t consistency = 0;
    if (query_word(request, "consistency", &consistency, &error) != ERROR_OK ||
        query_u64(request, "index", &index, &error) != ERROR_OK ||
        query_duration(request, "wait", &wait_ms, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    const bool waits = request_query(request, "wait") != NULL;
    if (waits != (request_query(request, "index") != NULL)) {
        problem_answer(request, 422, "invalid_field",
                       "%s: a long poll needs both index (of the answer you have) and wait (how long)",
                       waits ? "wait" : "index");
        return;
    }
    request->poll_index = index;
    request->poll_end_ms = service_now_ms(request->service) + wait_ms;
    if (waits)
        wait_on(request);
    else
        read_fresh(request);
}
