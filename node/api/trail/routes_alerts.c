/* Alert targets and rules, read. */
#include "fsm/trail/alert.h"
#include "node/api/routes.h"

enum error_code alert_target_list(struct request *request, struct view *view, json_t **out,
                                  struct error *error)
{
    return view_alert_targets(view, request->parsed, out, error);
}

enum error_code alert_rule_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    return view_alert_rules(view, request->parsed, out, error);
}
