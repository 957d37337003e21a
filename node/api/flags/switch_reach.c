#include "node/api/flags/switch_reach.h"

#include <jansson.h>

#include "base/schema/shape.h"
#include "base/switch_reach.h"
#include "fsm/fleet/host.h"
#include "node/api/routes.h"
#include "node/http/admission.h"
#include "node/http/flow.h"
#include "node/http/problem.h"
#include "node/http/server_internal.h"
#include "node/http/status.h"
#include "node/http/stream.h"

#define HOST_ARENA_BYTES (4u << 20)

struct wishes {
    bool names, fleet;
    bool proves_nothing; /* the hosts and clients of this node all count as behind */
};

static const struct wishes *wishes_of(const struct request *request)
{
    return request->parsed;
}

/* --- the fleet --- */

struct roll_call {
    struct view *view;
    json_t *heard, *unheard;
};

/* Only the records of hosts that no node hears are unpacked. */
static bool note_if_unheard(void *context, struct span key, struct span value)
{
    const struct roll_call *self = context;
    struct host host;
    if (json_object_getn(self->heard, (const char *)key.data + 1, key.bytes - 1) != NULL)
        return true;
    SCOPED_ARENA(one, HOST_ARENA_BYTES);
    const bool is_read = view_unpack(self->view, &host_schema, value, &one, &host);
    if (is_read)
        json_object_set_new(self->unheard, host.host_id, json_boolean(host.silent_ms != 0));
    return is_read;
}

/* A node that is no longer a member has no slot in `rows`, so its row is appended. */
static void put_own_row(json_t *rows, json_t *own)
{
    size_t place = 0;
    while (place < json_array_size(rows) && !json_is_null(json_array_get(rows, place)))
        place++;
    if (json_array_set(rows, place, own) != 0)
        json_array_append(rows, own);
}

static void sum_up(struct request *request)
{
    const struct store_key all = host_key("");
    json_t *rows = json_object_get(request->act_json, "nodes");
    struct roll_call call = {0};
    struct error error = {0};
    if (request->is_dismissed) {
        admission_answer_dismissed(request);
        return;
    }
    if (service_view_doubted(request->service, &call.view, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    put_own_row(rows, request->json);
    call.heard = switch_reach_list_heard(rows);
    call.unheard = json_object();
    view_scan(call.view, &all, false, note_if_unheard, &call);
    if (view_result(call.view, &error) == ERROR_OK) {
        json_t *answer = json_copy(request->json);
        json_object_set_new(answer, "fleet", switch_reach_sum(rows, call.unheard));
        answer_json(request, 200, answer);
    } else {
        problem_error(request, &error);
    }
    service_view_close(request->service, call.view);
    json_decref(call.heard);
    json_decref(call.unheard);
}

static void on_other_nodes(struct request *request)
{
    if (request->outcome.error != ERROR_OK || request->act_status != 200)
        flow_act_answer(request);
    else
        request_take_turn(request, LANE_REACH, sum_up);
}

static void ask_other_nodes(struct request *request)
{
    json_t *body = json_pack("{s:s}", "name", request_parameter(request, "name"));
    json_decref(request->act_json);
    request->act_json = NULL;
    request_act(request, SERVICE_ASK_REACH, body, on_other_nodes);
    json_decref(body);
}

/* --- this node --- */

static void ask_hosts(struct request *request);

/* The loop's answer may have an older index than the view had. In that case the hosts are counted again. */
static void on_hosts(struct request *request)
{
    json_t *answer = request->json, *hosts = request->act_json;
    if (request->outcome.error != ERROR_OK || hosts == NULL || request->act_status >= 400) {
        flow_act_answer(request);
        return;
    }
    if (json_integer_value(json_object_get(hosts, "index")) <
        json_integer_value(json_object_get(answer, "index"))) {
        json_decref(hosts);
        request->act_json = NULL;
        ask_hosts(request);
        return;
    }
    const struct stream_reach reach = stream_hub_reach(server_streams(request->server));
    json_object_update(answer, hosts);
    json_object_set_new(answer, "node", json_string(status_take(request)->name));
    json_object_set_new(answer, "clients", json_integer(reach.clients));
    json_object_set_new(answer, "behind",
                        json_integer(wishes_of(request)->proves_nothing ? reach.clients : reach.behind));
    if (wishes_of(request)->fleet)
        ask_other_nodes(request);
    else
        answer_json(request, 200, json_incref(answer));
}

static json_t *make_reach_question(struct request *request)
{
    const bool is_active = json_is_true(json_object_get(request->json, "active"));
    return json_pack("{s:b, s:b, s:s*, s:s*}", "names", (int)wishes_of(request)->names, "all_behind",
                     (int)wishes_of(request)->proves_nothing, "host", request_query(request, "host"),
                     "active", is_active ? request_parameter(request, "name") : NULL);
}

/* The loop lists all hosts for only one request at a time, because many such requests in its queue would
 * delay changes. */
static void ask_for_names(struct request *request)
{
    if (request->is_dismissed) {
        admission_answer_dismissed(request);
        return;
    }
    json_t *body = make_reach_question(request);
    request_await_act(request, SERVICE_REACH, body);
    json_decref(body);
    request->then = on_hosts;
}

static void ask_hosts(struct request *request)
{
    if (wishes_of(request)->names) {
        request_take_turn(request, LANE_REACH, ask_for_names);
        return;
    }
    json_t *body = make_reach_question(request);
    request_act(request, SERVICE_REACH, body, on_hosts);
    json_decref(body);
}

enum error_code switch_reach_read_query(struct request *request, struct error *error)
{
    struct wishes *wishes = arena_new(&request->arena, sizeof *wishes);
    request->parsed = wishes;
    if (query_bool(request, "names", &wishes->names, error) != ERROR_OK ||
        query_bool(request, "fleet", &wishes->fleet, error) != ERROR_OK)
        return error->code;
    if (wishes->fleet && (wishes->names || request_query(request, "host") != NULL))
        return error_set(error, ERROR_INVALID, "fleet: it goes with neither `names` nor `host`");
    wishes->names |= wishes->fleet;
    return ERROR_OK;
}

void switch_reach_answer(struct request *request, bool is_active, bool is_held_here, bool has_forgotten_hosts)
{
    request->json = json_pack("{s:s, s:b, s:I}", "name", request_parameter(request, "name"), "active",
                              (int)is_active, "index", (json_int_t)request->answer.index);
    const struct service_status *node = status_take(request);
    if (node->freshness != NODE_CURRENT)
        json_object_set_new(request->json, "stale", json_string(node->stale_reason));
    /* An activation in a stale node's record may have been reset since, and hosts that know that ignore it. */
    struct wishes *wishes = arena_new(&request->arena, sizeof *wishes);
    *wishes = *wishes_of(request);
    wishes->proves_nothing = node->freshness != NODE_CURRENT && !is_held_here;
    request->parsed = wishes;
    if (has_forgotten_hosts)
        json_object_set_new(request->json, "has_forgotten_hosts", json_true());
    ask_hosts(request);
}

/* --- what the answer is made of --- */

static const struct field fleet_fields[] = {
    SHAPE_YES_NO("active", .help = "at any node that answers"),
    SHAPE_YES_NO("everywhere", .help = "every node, host and connected program has it so"),
    SHAPE_YES_NO("has_arrived", .help = "the same, except for silent hosts"),
    SHAPE_COUNT("hosts"),
    SHAPE_COUNT("hosts_reached"),
    SHAPE_COUNT("hosts_behind", .help = "that a node hears, and that lack the latest flags"),
    SHAPE_TEXTS("lagging", .help = "up to ten of those"),
    SHAPE_TEXTS("missing_hosts", .help = "up to ten that no node hears at the moment"),
    SHAPE_COUNT("silent_hosts"),
    SHAPE_TEXTS("silent_host_ids"),
    SHAPE_COUNT("clients"),
    SHAPE_COUNT("clients_behind"),
    SHAPE_ANY("nodes", .help = "a list with each member's own answer, or its `node` and a `problem`"),
};
static const struct schema switch_fleet_shape = SHAPE("kill switch in the fleet", fleet_fields);
static const struct field reach_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("node", .help = "that answers"),
    SHAPE_YES_NO("active", .help = "for the clients of this node"),
    SHAPE_COUNT("clients", .help = "that keep a connection to this node, to hear of changed flags"),
    SHAPE_COUNT("behind", .help = "of them: haven't fetched the latest flags yet"),
    SHAPE_COUNT("hosts", .help = "whose agents ask this node"),
    SHAPE_COUNT("hosts_behind", .help = "of them: lack the latest flags"),
    SHAPE_TEXTS("lagging", .help = "up to ten of those"),
    SHAPE_TEXTS("heard", .help = "with names=true: all hosts that ask this node"),
    SHAPE_YES_NO("has_forgotten_hosts", .help = "they aren't counted, and may still run", OR_LEFT_OUT),
    SHAPE_TEXT("stale", .help = "why this node may lack changes", OR_LEFT_OUT),
    SHAPE_COUNT("index"),
    SHAPE_STRUCT("fleet", switch_fleet_shape, .help = "with fleet=true", OR_LEFT_OUT),
};
const struct schema switch_reach_shape = SHAPE("kill switch reach", reach_fields);
