/* Flags and kill switches: their reads. Their changes are rows of the table. */
#include <string.h>

#include "fsm/flags/flag.h"
#include "node/api/routes.h"
#include "node/flags/local_switches.h"
#include "node/flags/local_view.h"
#include "node/http/body.h"

/* What a flag's answer stems from: a client that polls compares it. */
static enum error_code with_index(struct view *view, enum error_code code, json_t *json)
{
    if (code == ERROR_OK && json_object_get(json, "index") == NULL)
        json_object_set_new(json, "index", json_integer((json_int_t)view_index(view)));
    return code;
}

enum error_code flag_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    const enum error_code code = view_flags(view, request->parsed, out, error);
    if (code == ERROR_OK)
        local_view_flags(server_local_switches(request->server), view, *out);
    return code;
}

/* What programs ask most: a flag that is there, while no switch holds on this node alone. It needs no tree of JSON values. */
static bool answer_plain_flag(struct request *request, struct view *view)
{
    struct local_switches *local = server_local_switches(request->server);
    struct switch_local acts[LOCAL_ACTS_MAX];
    struct bytes packed, text;
    if (local_switches_version(local) != 0 && local_switches_copy(local, &request->decoded, acts) > 0)
        return false;
    bytes_init(&packed, 0);
    bytes_init(&text, 0);
    const bool answered = view_flag_packed(view, request_parameter(request, "key"), &packed) &&
                          value_to_line(bytes_span(&packed), &text);
    if (answered) {
        bytes_append_text(&text, "\n");
        answer_raw(request, 200, JSON_CONTENT_TYPE, &text);
    }
    bytes_done(&packed);
    return answered;
}

enum error_code flag_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    if (answer_plain_flag(request, view))
        return ERROR_OK;
    enum error_code code = view_flag(view, request_parameter(request, "key"), out, error);
    if (code == ERROR_OK)
        local_view_flags(server_local_switches(request->server), view, *out);
    return with_index(view, code, *out);
}

/* Some proxies drop the body of a DELETE: what it says may stand in the query. */
enum error_code flag_remove_check(struct request *request, struct error *error)
{
    uint64_t version = 0;
    enum error_code code = query_reason(request, error);
    if (code != ERROR_OK || request_query(request, "expected_version") == NULL)
        return code;
    if (json_object_get(request->json, "expected_version") != NULL)
        return error_set(error, ERROR_INVALID, "expected_version: given in the query and in the body");
    code = query_u64(request, "expected_version", &version, error);
    if (code == ERROR_OK)
        json_object_set_new(request->json, "expected_version", json_integer((json_int_t)version));
    return code;
}

static void add_local(struct request *request, struct view *view, json_t *shown)
{
    const char *consistency = request_query(request, "consistency");
    local_view_switches(server_local_switches(request->server), view,
                        consistency != NULL && strcmp(consistency, "stale") == 0, shown);
}

enum error_code switch_list(struct request *request, struct view *view, json_t **out, struct error *error)
{
    const enum error_code code = view_switches(view, request->parsed, out, error);
    if (code == ERROR_OK)
        add_local(request, view, *out);
    return code;
}

enum error_code switch_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    enum error_code code = view_switch(view, request_parameter(request, "name"), out, error);
    if (code == ERROR_OK)
        add_local(request, view, *out);
    return with_index(view, code, *out);
}
