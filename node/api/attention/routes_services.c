/* A service's present health, from a scan of its hosts. */
#include "fsm/attention/service.h"
#include "fsm/rollout/record/plan_target.h"
#include "node/api/attention/routes_attention.h"
#include "node/api/routes.h"
#include "node/flags/local_switches.h"

#define ARENA_BYTES ((LOCAL_ACTS_MAX + 16u) * 1024u * 1024u)

static enum error_code check_artifact(struct request *request, struct error *error)
{
    return name_valid(request_parameter(request, "artifact"))
               ? ERROR_OK
               : error_set(error, ERROR_INVALID, "artifact: must be an artifact's name, such as checkout");
}

static enum error_code service_get(struct request *request, struct view *view, json_t **out,
                                   struct error *error)
{
    SCOPED_ARENA(arena, ARENA_BYTES);
    const struct attention_cluster cluster = attention_see_node(request, view, &arena);
    struct service_question question = {.artifact = request_parameter(request, "artifact"),
                                        .host_id = request_query(request, "host"),
                                        .now_ms = service_wall_ms(request->service),
                                        .cluster = &cluster};
    const char *text = request_query(request, "labels");
    struct field_pair *labels = NULL;
    const bool is_read = text == NULL || plan_labels_split(text, &arena, &labels, &question.label_count);
    question.labels = labels;
    return is_read ? view_service(view, &question, out, error)
                   : error_set(error, ERROR_INVALID, "labels: write them as KEY=VALUE,..., such as env=prod");
}

const struct route services_routes[] = {
    {.method = "GET",
     .path = "/v1/services/{artifact}",
     .kind = ROUTE_READ,
     .bound = BOUND_STATUS,
     .prepare = check_artifact,
     .view = service_get,
     .query = "host labels",
     .not_found = "not_found",
     .id = "get_service",
     .about = "Whether an artifact works now: serving hosts, signals, sick hosts, recent changes and the "
              "next command.",
     ANSWERS(&service_shape)},
    {0},
};
