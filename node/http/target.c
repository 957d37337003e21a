#include "node/http/target.h"

#include <string.h>

#include "node/http/problem.h"
#include "node/http/router.h"

static enum MHD_Result keep_argument(void *context, enum MHD_ValueKind kind, const char *name,
                                     size_t name_bytes, const char *value, size_t value_bytes)
{
    struct request *request = context;
    (void)kind;
    if (name_bytes == 0 && value == NULL) /* "?&limit=3&", as programs put it together */
        return MHD_YES;
    const char *key = text_unescape(name, name_bytes, &request->arena);
    const char *text = value != NULL ? text_unescape(value, value_bytes, &request->arena) : "";
    if (key == NULL || text == NULL) {
        problem_answer(request, 400, "malformed", "the query has an invalid escape or isn't UTF-8");
        return MHD_NO;
    }
    if (request_query(request, key) != NULL) {
        problem_answer(request, 400, "malformed", "the query has the argument \"%s\" twice", key);
        return MHD_NO;
    }
    if (request->query_count == QUERY_MAX) {
        problem_answer(request, 400, "malformed", "the query has more than %u arguments", QUERY_MAX);
        return MHD_NO;
    }
    request->query[request->query_count++] = (struct query_argument){.name = key, .value = text};
    return MHD_YES;
}

void target_read_query(struct request *request)
{
    MHD_get_connection_values_n(request->connection, MHD_GET_ARGUMENT_KIND, keep_argument, request);
}

void target_read_query_text(struct request *request, const char *query)
{
    char *text = arena_text(&request->arena, query, strlen(query));
    for (char *plus = text; (plus = strchr(plus, '+')) != NULL;)
        *plus = ' '; /* as libmicrohttpd does */
    while (*text != '\0' && !request->answer.ready) {
        const size_t length = strcspn(text, "&"), name = strcspn(text, "=&");
        const bool has_value = name < length;
        keep_argument(request, MHD_GET_ARGUMENT_KIND, text, name, has_value ? text + name + 1 : NULL,
                      has_value ? length - name - 1 : 0);
        text += length + (text[length] == '&');
    }
}

/* What a path takes, for whoever asks. */
static void answer_options(struct request *request)
{
    struct bytes nothing;
    bytes_init(&nothing, 0);
    answer_raw(request, 204, NULL, &nothing);
    bytes_done(&nothing);
}

static void no_such_path(struct request *request, const char *url)
{
    const bool shown = strlen(url) <= 256 && utf8_valid(url, strlen(url));
    problem_answer(request, 404, "route_not_found",
                   "there is no path %s; GET /openapi.json lists all of them", shown ? url : "like that");
}

void target_find_route(struct request *request, const char *url)
{
    struct error error = {0};
    if (strcmp(request->method, "OPTIONS") == 0 && strcmp(url, "*") == 0) {
        answer_options(request); /* whether somebody is here at all */
        return;
    }
    if (strlen(url) > PATH_BYTES_MAX) {
        problem_answer(request, 414, "uri_too_long", "the path has %zu bytes; %u are allowed", strlen(url),
                       PATH_BYTES_MAX);
        return;
    }
    enum error_code code = path_split(url, &request->arena, request->parts, &request->part_count, &error);
    if (code == ERROR_INVALID) {
        problem_answer(request, 400, "malformed", "%s", error.message);
        return;
    }
    char allow[64] = "";
    if (code == ERROR_OK)
        request->route =
            route_find(request->method, request->parts, request->part_count, allow, sizeof(allow));
    if (request->route != NULL)
        return;
    if (allow[0] == '\0') {
        no_such_path(request, url);
        return;
    }
    answer_header(request, "Allow", arena_printf(&request->arena, "%s, OPTIONS", allow));
    if (strcmp(request->method, "OPTIONS") == 0) {
        answer_options(request);
        return;
    }
    problem_answer(request, 405, "method_not_allowed", "this path supports %s, not %s", allow,
                   utf8_valid(request->method, strlen(request->method)) ? request->method : "that method");
}
