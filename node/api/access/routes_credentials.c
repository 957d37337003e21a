/* Tokens, certificates, issuers, tickets, and roles that somebody takes for a while. Most changes are rows of the table. */
#include "base/clock.h"
#include "base/crypto/authority.h"
#include "base/crypto/jwt.h"
#include "fsm/access/issuer.h"
#include "node/api/routes.h"
#include "node/http/access.h"
#include "node/http/body.h"
#include "node/http/problem.h"
#include "node/http/router.h"

#define TICKET_S 60u /* from the page that asks for it to the stream that uses it */

enum error_code credential_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    return view_credentials(view, request->parsed, out, error);
}

enum error_code issuer_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    return view_issuers(view, request->parsed, out, error);
}

enum error_code break_glass_list(struct request *request, struct view *view, json_t **out,
                                 struct error *error)
{
    return view_break_glass(view, request->parsed, out, error);
}

/* Where names aren't proven, this would only look like protection. */
enum error_code proof_check(struct request *request, struct error *error)
{
    const enum error_code code = request->route->query != NULL ? query_reason(request, error) : ERROR_OK;
    if (code != ERROR_OK || server_authority(request->server) != NULL)
        return code;
    return error_set(error, ERROR_CONFLICT,
                     "this needs `security: on`, since nobody proves who he is without it");
}

/* The state machine knows nothing of cryptography, and a private key must not reach the log. */
enum error_code issuer_check(struct request *request, struct error *error)
{
    const json_t *keys = json_object_get(request->json, "keys");
    json_t *usable = NULL;
    const enum error_code code = proof_check(request, error);
    if (code != ERROR_OK || keys == NULL || json_is_null(keys))
        return code;
    if (jwt_keys_usable(keys, &usable, error) != ERROR_OK)
        return error_prefix(error, "keys");
    json_object_set_new(request->json, "keys", usable);
    return ERROR_OK;
}

/* A browser can't send a header with an event stream, and URLs end up in logs. So it gets one that is good for a
 * minute, and for this only. */
void events_ticket(struct request *request)
{
    struct error error = {0};
    char ticket[AUTHORITY_PERMIT_BYTES], until[TIME_TEXT_BYTES];
    if (proof_check(request, &error) != ERROR_OK) {
        problem_error(request, &error);
        return;
    }
    time_format((service_wall_ms(request->service) / 1000 + TICKET_S) * 1000, until);
    access_ticket(request, TICKET_S, ticket);
    answer_json(request, 200, json_pack("{s:s, s:s}", "expires_at", until, "ticket", ticket));
}
