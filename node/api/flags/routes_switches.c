/* The routes of kill switches, including those that one node activates without waiting for the others. */
#include <jansson.h>
#include <string.h>

#include "base/amount.h"
#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/answers.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/host_leave.h"
#include "node/api/flags/switch_reach.h"
#include "node/api/routes.h"
#include "node/flags/active_switches.h"
#include "node/flags/local_switches.h"
#include "node/flags/local_view.h"
#include "node/http/access.h"
#include "node/http/body.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/server_internal.h"
#include "node/http/status.h"
#include "node/http/stream.h"

/* Fuzzed by: route */

#define SWITCH_ARENA_BYTES (1024u * 1024u)
#define STORED_LOOK_MS     20u /* between two looks at the deadline and the record */

struct local_activation {
    const char *name, *reason;
};
static const struct field activation_fields[] = {
    ROW(local_activation, name, FIELD_NAME, .required = true),
    ROW(local_activation, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema local_activation_schema =
    SCHEMA("local activation request", struct local_activation, activation_fields);

struct told_acts {
    struct switch_local *acts;
    size_t act_count;
    struct span ages_ms;
};
static const struct field told_fields[] = {
    ROW(told_acts, acts, FIELD_LIST, .count_offset = offsetof(struct told_acts, act_count),
        .schema = &switch_local_schema, .required = true, .min = 1, .max = LOCAL_ACTS_MAX),
    ROW(told_acts, ages_ms, FIELD_VALUE, .help = "by act_id: how long ago it was activated"),
};
static const struct schema told_acts_schema = SCHEMA("local activations", struct told_acts, told_fields);

static const struct field done_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("act_id", .help = "under which it will be on record"),
    SHAPE_TIME("activated_at"),
};
static const struct schema local_activation_shape = SHAPE("activated here", done_fields);
static const struct field taken_fields[] = {SHAPE_COUNT("taken")};
static const struct schema told_acts_shape = SHAPE("activations taken", taken_fields);

static bool holds_here(struct request *request, struct view *view, const char *name)
{
    struct switch_local acts[LOCAL_ACTS_MAX];
    bool found = false;
    SCOPED_ARENA(arena, SWITCH_ARENA_BYTES);
    const uint32_t count =
        local_switches_holding(server_local_switches(request->server), view_reader(view), &arena, acts);
    for (uint32_t i = 0; i < count; i++)
        found = found || strcmp(acts[i].name, name) == 0;
    return found;
}

struct seen {
    bool active;       /* also when it is only here */
    bool is_held_here; /* this node has a local activation, or has adopted another node's word */
    bool has_forgotten_hosts;
    uint64_t earliest_ms; /* the cluster's clock shows at least this */
};

/* @return false: answered */
static bool read_switch(struct request *request, const char *name, bool needs_record, struct seen *seen)
{
    struct error error = {0};
    struct view *view = NULL;
    struct kill_switch found = {0};
    if ((needs_record ? service_view_doubted : service_view)(request->service, &view, &error) != ERROR_OK) {
        problem_error(request, &error);
        return false;
    }
    SCOPED_ARENA(arena, SWITCH_ARENA_BYTES);
    /* An activation at this node needs the switch's record; a report doesn't. */
    const bool is_adopted =
        local_switches_has_adopted(server_local_switches(request->server), name, view_index(view));
    const bool exists = (name_valid(name) && kill_switch_read(view_reader(view), name, &arena, &found)) ||
                        (is_adopted && !needs_record);
    seen->is_held_here = is_adopted || (exists && holds_here(request, view, name));
    seen->active = found.active || seen->is_held_here;
    seen->earliest_ms =
        amount_max(found.reset_asked_ms,
                   local_switches_cluster_ms(view_reader(view), service_request_date_ms(request->service)));
    seen->has_forgotten_hosts = !needs_record && host_any_forgotten(view_reader(view));
    request->answer.index = view_index(view);
    service_view_close(request->service, view);
    if (!exists)
        problem_answer(request, 404, "kill_switch_not_found", "there is no kill switch \"%.128s\"", name);
    return exists;
}

/* --- activating at this node: obey, tell the others, and only then store --- */

static void store_acts(void *server)
{
    local_switches_store(server_local_switches(server));
    server_call_end(server);
}

static void spread_and_store(struct request *request)
{
    stream_hub_walk(server_streams(request->server));
    service_wake(request->service);
    server_call_begin(request->server);
    if (!lane_push(server_lane(request->server, LANE_SWITCH_STORE), store_acts, request->server))
        server_call_end(request->server); /* each job that waits there stores all of them */
}

static bool is_on_record(struct request *request, const struct switch_local *act)
{
    struct error error = {0};
    struct view *view = NULL;
    struct kill_switch found;
    if (service_view(request->service, &view, &error) != ERROR_OK)
        return false;
    SCOPED_ARENA(arena, SWITCH_ARENA_BYTES);
    const bool is_known = kill_switch_read(view_reader(view), act->name, &arena, &found) &&
                          !switch_local_counts(view_reader(view), act);
    service_view_close(request->service, view);
    return is_known;
}

static void answer_activated(struct request *request, const struct switch_local *act)
{
    answer_json(request, 200,
                json_pack("{s:s, s:s, s:o}", "name", act->name, "act_id", act->act_id, "activated_at",
                          json_of_time(act->at_ms)));
}

static void wait_for_disk(void *context)
{
    struct request *request = context;
    struct error error = {0};
    (void)!local_switches_await_stored(server_local_switches(request->server), request->parsed,
                                       STORED_LOOK_MS, &error);
    request_resume(request);
}

/* The switch is in force by now, so no answer may be a refusal. */
static void answer_when_stored(struct request *request)
{
    const struct switch_local *act = request->parsed;
    struct error error = {0};
    const enum error_code code =
        local_switches_await_stored(server_local_switches(request->server), act, 0, &error);
    if (code == ERROR_OK || is_on_record(request, act)) {
        answer_activated(request, act);
    } else if (code != ERROR_TIMEOUT || service_now_ms(request->service) >= request->deadline_ms ||
               server_quiesced(request->server)) {
        problem_answer(request, 504, "not_stored",
                       "kill switch %s is in force at %s, but not stored, so a restart may lose it: %s",
                       act->name, status_take(request)->name, error.message);
    } else {
        request_suspend(request, answer_when_stored);
        if (lane_push(server_lane(request->server, LANE_SWITCH_WAIT), wait_for_disk, request))
            return;
        request->deadline_ms = 0;
        request_resume(request);
    }
}

/* The command line sends one request to several nodes. A frozen node may read it after the reset, and must not activate the
 * switch again, so all of them give it the same id. For other clients, each request is an activation. */
static const char *make_act_id(struct request *request, const struct local_activation *given)
{
    if (request->source == AUDIT_CLI)
        return switch_make_act_id(&request->arena, request->request_id, request->principal, given->name,
                                  given->reason);
    uint8_t bytes[SWITCH_ACT_ID_BYTES];
    char *act_id = arena_new(&request->arena, 2 * sizeof bytes + 1);
    random_bytes(bytes, sizeof bytes);
    hex_encode(bytes, sizeof bytes, act_id);
    return act_id;
}

static void switch_activate_here(struct request *request)
{
    const struct local_activation *given = body_take(request, &local_activation_schema);
    struct seen seen;
    struct error error = {0};
    if (given == NULL)
        return;
    struct switch_local *act = arena_new(&request->arena, sizeof *act);
    *act = (struct switch_local){.act_id = make_act_id(request, given),
                                 .name = given->name,
                                 .reason = given->reason,
                                 .actor = request->principal};
    const bool is_repeat = is_on_record(request, act); /* first, so that `seen` is no older */
    if (!read_switch(request, given->name, true, &seen) ||
        !access_covers(request, &switch_activate_command, &(struct switch_activate){.name = given->name}))
        return;
    /* A slow clock here mustn't put it before a reset. Hosts go by this time; node/local_acts.c corrects it for the log. */
    act->at_ms = amount_max(service_wall_ms(request->service), seen.earliest_ms);
    act->taken_ms = (int64_t)service_now_ms(request->service);
    request->parsed = act;
    if (is_repeat && seen.active) {
        answer_activated(request, act);
    } else if (is_repeat) {
        problem_answer(request, 409, "conflict",
                       "kill switch %s was reset after this request; activate it with a new request id",
                       act->name);
    } else if (local_switches_add(server_local_switches(request->server), act, &error) != ERROR_OK) {
        problem_error(request, &error);
    } else {
        spread_and_store(request);
        answer_when_stored(request);
    }
}

/* What this state has on record already is no news. */
static enum error_code take_news(struct request *request, struct error *error)
{
    const struct told_acts *told = request->parsed;
    struct view *view = NULL;
    enum error_code code = service_view_doubted(request->service, &view, error);
    if (code != ERROR_OK)
        return code;
    for (size_t i = 0; code == ERROR_OK && i < told->act_count; i++) {
        struct switch_local act = told->acts[i];
        uint64_t age_ms;
        if (told->ages_ms.bytes > 0 && value_get_u64(told->ages_ms, act.act_id, &age_ms) &&
            age_ms <= UINT32_MAX * 1000ull)
            act.taken_ms = (int64_t)service_now_ms(request->service) - (int64_t)age_ms;
        if (switch_local_counts(view_reader(view), &act))
            code = local_switches_add(server_local_switches(request->server), &act, error);
    }
    service_view_close(request->service, view);
    return code;
}

static void internal_switches(struct request *request)
{
    const struct told_acts *told = request->parsed = body_take(request, &told_acts_schema);
    struct error error = {0};
    if (told == NULL)
        return;
    const enum error_code code = take_news(request, &error);
    spread_and_store(request); /* also the ones before a failure */
    if (code == ERROR_OK)
        answer_json(request, 200, json_pack("{s:I}", "taken", (json_int_t)told->act_count));
    else
        problem_error(request, &error);
}

/* --- reading --- */

static void switch_reach(struct request *request)
{
    struct seen seen;
    struct error error = {0};
    if (switch_reach_read_query(request, &error) != ERROR_OK)
        problem_error(request, &error);
    else if (read_switch(request, request_parameter(request, "name"), false, &seen))
        switch_reach_answer(request, seen.active, seen.is_held_here, seen.has_forgotten_hosts);
}

static void tell_active_switches(struct request *request)
{
    const struct service_status *node = status_take(request);
    struct active_switches answer = {.cluster_id = node->consensus.cluster_id,
                                     .generation = node->consensus.generation,
                                     .current = node->cluster_write_ready && node->freshness == NODE_CURRENT};
    struct error error = {0};
    struct view *view = NULL;
    if (service_view(request->service, &view, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    SCOPED_ARENA(arena, ACTIVE_SWITCHES_BYTES_MAX);
    active_switches_read(view, &arena, &answer);
    const enum error_code code = view_result(view, &error);
    service_view_close(request->service, view);
    if (code == ERROR_OK)
        answer_json(request, 200, schema_to_json(&active_switches_schema, &answer));
    else
        problem_error(request, &error);
}

bool switch_answer_fate(struct request *request)
{
    struct error error;
    struct view *view = NULL;
    json_t *json = NULL;
    if (service_view(request->service, &view, &error) != ERROR_OK)
        return false;
    const enum error_code code = view_switch(view, request_parameter(request, "name"), &json, &error);
    service_view_close(request->service, view);
    const bool done = code == ERROR_OK && !json_is_true(json_object_get(json, "active"));
    if (done) {
        json_object_set_new(json, "index", json_integer((json_int_t)request->outcome.index));
        answer_json(request, 200, json);
    } else if (code == ERROR_OK) {
        json_decref(json);
    }
    return done;
}

static void add_local(struct request *request, struct view *view, json_t *shown)
{
    const char *consistency = request_query(request, "consistency");
    local_view_switches(server_local_switches(request->server), view,
                        consistency != NULL && strcmp(consistency, "stale") == 0, shown);
}

static enum error_code switch_list(struct request *request, struct view *view, json_t **out,
                                   struct error *error)
{
    const enum error_code code = view_switches(view, request->parsed, out, error);
    if (code == ERROR_OK)
        add_local(request, view, *out);
    return code;
}

static enum error_code switch_get(struct request *request, struct view *view, json_t **out,
                                  struct error *error)
{
    enum error_code code = view_switch(view, request_parameter(request, "name"), out, error);
    if (code == ERROR_OK)
        add_local(request, view, *out);
    return add_view_index(view, code, *out);
}

const struct route switches_routes[] = {
    LIST("/v1/kill-switches", switch_list, "limit cursor find", .id = "list_kill_switches",
         .about = "Kill switches, ordered by name.", ANSWERS(&kill_switch_page_shape)),
    READ("/v1/kill-switches/{name}", switch_get, BOUND_FEW, "kill_switch_not_found", .id = "get_kill_switch",
         .about = "One kill switch.", ANSWERS(&kill_switch_shape)),
    {.method = "GET",
     .path = "/v1/kill-switches/{name}/reach",
     .kind = ROUTE_LOCAL,
     .serve = switch_reach,
     .permission = PERMISSION_READ,
     .query = "names host fleet",
     .id = "get_kill_switch_reach",
     .about = "Whether a kill switch is active on this node, and how many of its clients know; or the same "
              "for the fleet.",
     ANSWERS(&switch_reach_shape)},
    CHANGE("PUT", "/v1/kill-switches/{name}", &switch_define_command, .id = "define_kill_switch",
           .about = "Creates a kill switch for a list of flags, a key prefix, or all flags.",
           .location = "/v1/kill-switches/{name}",
           EXAMPLE("{\"flags\": [\"RESEARCH_LAYER\"], \"description\": \"the research layer\"}")),
    CHANGE("DELETE", "/v1/kill-switches/{name}", &switch_delete_command, .query = "reason",
           .prepare = flag_remove_check, .id = "delete_kill_switch",
           .about = "Deletes a kill switch for good, unless it is active.",
           EXAMPLE("{\"reason\": \"a typing error\"}")),
    CHANGE(
        "POST", "/v1/kill-switches/{name}/activate", &switch_activate_command, .id = "activate_kill_switch",
        .about = "Activates a kill switch: every flag that it covers takes its safe value.", REASON_EXAMPLE),
    {.method = "POST",
     .path = "/v1/kill-switches/{name}/activate-here",
     .kind = ROUTE_LOCAL,
     .serve = switch_activate_here,
     .stores = true,
     .body = &local_activation_schema,
     .permission = PERMISSION_ACTIVATE_SWITCHES,
     .id = "activate_kill_switch_here",
     .about = "Activates a kill switch on this node immediately, even without a quorum. The node tells the "
              "others, and records the activation when it can.",
     ANSWERS(&local_activation_shape),
     REASON_EXAMPLE},
    CHANGE("POST", "/v1/kill-switches/{name}/reset", &switch_reset_command,
           .proven = &switch_ask_reset_command, .id = "reset_kill_switch",
           .about =
               "Resets a kill switch: its flags return to their set values. A second person must approve.",
           EXAMPLE("{\"reason\": \"mended\", \"approver\": \"lead@example.com\", \"root_cause\": \"a bad "
                   "index\"}")),
    CHANGE("POST", "/v1/kill-switches/{name}/approve-reset", &switch_approve_reset_command,
           .id = "approve_kill_switch_reset",
           .about = "Approves a reset that someone else requested, which turns the switch off.",
           EXAMPLE("{}")),
    LOCAL(ACTIVE_SWITCHES_PATH, tell_active_switches, .id = "get_active_switches",
          .about = "Between nodes: the active kill switches, for a node that has fallen behind.",
          ANSWERS(&active_switches_schema)),
    {.method = "POST",
     .path = "/v1/internal/local-switches",
     .kind = ROUTE_LOCAL,
     .serve = internal_switches,
     .body = &told_acts_schema,
     .by_node = true,
     .id = "tell_local_switches",
     .about = "Between nodes: kill switches that were activated locally on one of them.",
     ANSWERS(&told_acts_shape),
     EXAMPLE("{\"acts\": [{\"act_id\": \"0123456789abcdef\", \"name\": \"DISABLE_NEW\", \"reason\": "
             "\"incident 17\", "
             "\"actor\": \"ann@example.com\", \"at\": \"2026-01-02T03:04:05Z\"}]}")},
    {0},
};
