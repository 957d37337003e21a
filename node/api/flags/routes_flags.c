/* The routes of flags. */
#include <jansson.h>
#include <string.h>

#include "fsm/answers.h"
#include "fsm/environment.h"
#include "fsm/flags/flag.h"
#include "node/api/flags/flag_scope.h"
#include "node/api/routes.h"
#include "node/flags/local_switches.h"
#include "node/flags/local_view.h"
#include "node/http/body.h"
#include "node/http/router.h"

enum error_code add_view_index(struct view *view, enum error_code code, json_t *json)
{
    if (code == ERROR_OK && json_object_get(json, "index") == NULL)
        json_object_set_new(json, "index", json_integer((json_int_t)view_index(view)));
    return code;
}

static void show_as_served(struct request *request, struct view *view, json_t *shown)
{
    local_view_flags(server_local_switches(request->server), view, shown);
    if (flag_scope_is_held(request, view))
        local_view_held_flags(view, shown);
}

static enum error_code flag_list(struct request *request, struct view *view, json_t **out,
                                 struct error *error)
{
    uint32_t environment;
    if (flag_scope_find(request, view, NULL, &environment, error) != ERROR_OK)
        return error->code;
    const enum error_code code = view_flags_in(view, environment, request->parsed, out, error);
    if (code == ERROR_OK)
        show_as_served(request, view, *out);
    return code;
}

/* What programs ask most: a flag that is there, while no switch holds on this node alone. It needs no tree of JSON values. */
static bool answer_plain_flag(struct request *request, struct view *view)
{
    struct local_switches *local = server_local_switches(request->server);
    struct switch_local acts[LOCAL_ACTS_MAX];
    struct bytes text;
    if (local_switches_version(local) != 0 && local_switches_copy(local, &request->decoded, acts) > 0)
        return false;
    SCOPED_BYTES(packed, 0);
    bytes_init(&text, 0);
    const bool answered = view_flag_packed(view, request_parameter(request, "key"), &packed) &&
                          value_to_line(bytes_span(&packed), &text);
    if (answered) {
        bytes_append_text(&text, "\n");
        answer_raw(request, 200, JSON_CONTENT_TYPE, &text);
    }
    return answered;
}

static enum error_code flag_get(struct request *request, struct view *view, json_t **out, struct error *error)
{
    uint32_t environment;
    if (flag_scope_find(request, view, NULL, &environment, error) != ERROR_OK)
        return error->code;
    if (environment == PRODUCTION && !flag_scope_is_held(request, view) && answer_plain_flag(request, view))
        return ERROR_OK;
    enum error_code code = view_flag_in(view, environment, request_parameter(request, "key"), out, error);
    if (code == ERROR_OK)
        show_as_served(request, view, *out);
    return add_view_index(view, code, *out);
}

/* Some proxies drop the body of a DELETE: its fields may be in the query. */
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

const struct route flags_routes[] = {
    LIST("/v1/flags", flag_list, "limit cursor find scope", .id = "list_flags",
         .about = "Flags and their current values, ordered by key.", ANSWERS(&flag_page_shape)),
    CHANGE("POST", "/v1/flags", &flags_set_command, .id = "set_flags",
           .about = "Sets several flags: all or nothing.",
           EXAMPLE("{\"changes\": [{\"key\": \"RESEARCH_LAYER\", \"value\": false}, {\"key\": "
                   "\"PROMPT_MODE\", \"value\": \"full\", \"expected_version\": 3}], \"reason\": \"incident "
                   "17\"}")),
    READ("/v1/flags/{key}", flag_get, BOUND_FEW, "flag_not_found", .query = "scope", .id = "get_flag",
         .about = "One flag, and the reason for its current value.", ANSWERS(&flag_shape)),
    CHANGE("PUT", "/v1/flags/{key}", &flag_set_command, .id = "set_flag", .about = "Sets one flag.",
           EXAMPLE("{\"value\": false, \"expected_version\": 3, \"reason\": \"incident 17\"}")),
    CHANGE("PUT", "/v1/flags/{key}/definition", &flag_define_command, .id = "define_flag",
           .about = "Creates a flag, or changes its default, safe value or description.",
           .location = "/v1/flags/{key}",
           EXAMPLE("{\"type\": \"bool\", \"default\": true, \"safe\": false, \"description\": \"the new "
                   "checkout\"}")),
    CHANGE("DELETE", "/v1/flags/{key}/value", &flag_unset_command, .query = "reason expected_version",
           .prepare = flag_remove_check, .id = "unset_flag",
           .about = "Clears the value that was set, so the flag's default applies.",
           EXAMPLE("{\"reason\": \"the trial is over\", \"expected_version\": 3}")),
    CHANGE("DELETE", "/v1/flags/{key}", &flag_delete_command, .query = "reason expected_version",
           .prepare = flag_remove_check, .id = "delete_flag",
           .about = "Deletes a flag for good, unless a kill switch names it or is active for it. With a "
                    "scope, it only deletes that environment's own definition.",
           EXAMPLE("{\"reason\": \"a typing error\"}")),
    {0},
};
