/* A service's present health: first the workers' pulse from the loop thread, then a scan of the state. */
#include "fsm/access/limit.h"
#include "fsm/access/roles.h"
#include "fsm/attention/service.h"
#include "node/api/attention/routes_attention.h"
#include "node/api/routes.h"
#include "node/flags/local_switches.h"
#include "node/http/flow.h"

#define ARENA_BYTES ((LOCAL_ACTS_MAX + 16u) * 1024u * 1024u)

static enum error_code check_artifact(struct request *request, struct error *error)
{
    return name_valid(request_parameter(request, "artifact"))
               ? ERROR_OK
               : error_set(error, ERROR_INVALID, "artifact: must be an artifact's name, such as checkout");
}

static void take_pulse(struct request *request)
{
    const bool is_for_node = request->route->by_node;
    json_t *body = json_pack("{s:s, s:b}", "artifact", request_parameter(request, "artifact"), "asks_leader",
                             !is_for_node);
    request_act(request, SERVICE_PULSE, body, is_for_node ? flow_act_answer : flow_scan);
    json_decref(body);
}

/* A worker may print secrets, so its output is for those who could replace it on every host. */
static bool may_see_output(struct request *request, struct view *view, struct arena *arena)
{
    struct rights rights;
    struct limits limits;
    if (request->anybody || !server_is_secure(request->server))
        return true;
    return rights_read(view_reader(view), arena, request->principal, request->credential, &rights) &&
           roles_have(rights.roles | rights.limited, PERMISSION_WRITE_PLANS) &&
           (!rights_limit(arena, &rights, PERMISSION_WRITE_PLANS, &limits) ||
            limits_cover_rollout(&limits, request_parameter(request, "artifact"), NULL, 0));
}

static enum error_code service_get(struct request *request, struct view *view, json_t **out,
                                   struct error *error)
{
    struct error unusable = {0}; /* the answer then says that signals are missing */
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    const struct attention_cluster cluster = attention_see_node(request, view, &arena);
    struct service_question question = {.artifact = request_parameter(request, "artifact"),
                                        .host_id = request_query(request, "host"),
                                        .now_ms = service_wall_ms(request->service),
                                        .cluster = &cluster,
                                        .shows_output = may_see_output(request, view, &arena)};
    if (request->act_status != 200 || request->act_json == NULL ||
        schema_from_json(&pulse_schema, request->act_json, &arena, &question.pulse, &unusable) != ERROR_OK)
        question.pulse = (struct pulse){0};
    const enum error_code code = view_service(view, &question, out, error);
    arena_done(&arena);
    return code;
}

const struct route services_routes[] = {
    {.method = "GET",
     .path = "/v1/services/{artifact}",
     .kind = ROUTE_SCAN,
     .prepare = check_artifact,
     .fetch = take_pulse,
     .view = service_get,
     .query = "host",
     .not_found = "not_found",
     .id = "get_service",
     .about = "Whether an artifact works now: serving hosts, signals, sick hosts, recent changes and the "
              "next command.",
     ANSWERS(&service_shape)},
    ACT("GET", "/v1/internal/pulse/{artifact}", take_pulse, .prepare = check_artifact, .by_node = true,
        .id = "get_pulse", .about = "Between nodes: what an artifact's workers have reported lately.",
        ANSWERS(&pulse_schema)),
    {0},
};
