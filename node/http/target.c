#include "node/http/target.h"

#include <string.h>

#include "node/http/problem.h"
#include "node/http/router.h"

void target_read_query(struct request *request, const char *query)
{
    const char *name, *value;
    while (!request->answer.ready && http_query_next(&query, &request->arena, &name, &value))
        if (name == NULL || value == NULL)
            problem_answer(request, 400, "malformed", "the query has an invalid escape or isn't UTF-8");
        else if (request_query(request, name) != NULL)
            problem_answer(request, 400, "malformed", "the query has the argument \"%s\" twice", name);
        else if (request->query_count == QUERY_MAX)
            problem_answer(request, 400, "malformed", "the query has more than %u arguments", QUERY_MAX);
        else
            request->query[request->query_count++] = (struct query_argument){.name = name, .value = value};
}

/* What a path takes, for whoever asks. */
static void answer_options(struct request *request)
{
    SCOPED_BYTES(nothing, 0);
    answer_raw(request, 204, NULL, &nothing);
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
