#include "node/api/incident/routes_incidents.h"

#include <string.h>

#include "node/http/body.h"
#include "node/http/flow.h"

enum error_code incident_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    uint32_t filter = INCIDENTS_ALL;
    const enum error_code code = query_word(request, "state", &filter, error);
    return code != ERROR_OK ? code : view_incidents(view, filter, request->parsed, out, error);
}

/* Time passes for the checks only as far as this node knows that nothing has happened. */
enum error_code incident_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    struct service_status *node = arena_new(&request->arena, sizeof *node);
    const char *consistency = request_query(request, "consistency");
    const bool is_stale = consistency != NULL && strcmp(consistency, "stale") == 0;
    const uint64_t age_ms = is_stale ? flow_age_ms(request) : 0;
    const uint64_t now_ms = service_state_time_ms(request->service);
    service_status(request->service, node);
    if (age_ms < now_ms)
        view_pass_time(view, now_ms - age_ms);
    return view_incident(view, request_parameter(request, "incident_id"),
                         is_stale && !node->cluster_write_ready, node->tally, out, error);
}

enum error_code incident_timeline(struct request *request, struct view *view, json_t **out,
                                  struct error *error)
{
    return view_incident_timeline(view, request_parameter(request, "incident_id"), request->parsed, out,
                                  error);
}
