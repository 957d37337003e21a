/* Roles: who has which, and who asks. Their changes are rows of the table. */
#include "fsm/access/roles.h"
#include "node/http/body.h"
#include "node/http/router.h"
#include "node/http/routes.h"

enum error_code whoami_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    return view_whoami(view, request->principal, request->credential, out, error);
}

enum error_code role_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    return view_roles(view, request->parsed, out, error);
}

/** A node of an earlier release would stop at a role that it doesn't know, so that must not reach the log. */
static enum error_code check_level(struct request *request, uint32_t role, struct error *error)
{
    struct view *view = NULL;
    if (role < ROLE_RESPONDER)
        return ERROR_OK;
    if (service_view(request->service, &view, error) != ERROR_OK)
        return error->code;
    const uint32_t level = reader_meta(view_reader(view))->level;
    service_view_close(request->service, view);
    if (level >= LEVEL_IDENTITY)
        return ERROR_OK;
    return error_set(error, ERROR_CONFLICT,
                     "the role %s needs level %u, and the cluster is at %u: autonomy ha level",
                     role_names[role], LEVEL_IDENTITY, level);
}

enum error_code role_check(struct request *request, struct error *error)
{
    struct role_change change;
    if (proof_check(request, error) != ERROR_OK ||
        schema_from_json(&role_change_schema, request->json, &request->decoded, &change, error) != ERROR_OK)
        return error->code;
    return check_level(request, change.role, error);
}
