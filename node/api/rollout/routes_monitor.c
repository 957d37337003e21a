/* Health monitors, read. What hosts say about their processes is an act of the monitors' room. */
#include "fsm/rollout/monitor/monitor.h"
#include "node/api/routes.h"
#include "node/http/flow.h"

enum error_code monitor_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    return view_monitors(view, request->parsed, out, error);
}

enum error_code monitor_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    const char *plan_id = request_parameter(request, "plan_id");
    const enum error_code code = view_monitor(view, plan_id, out, error);
    if (code == ERROR_NOT_FOUND)
        rollout_missing(request, view, plan_id, "monitor_not_found");
    return code;
}
