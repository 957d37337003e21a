#include "node/http/body.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/schema/schema.h"
#include "node/http/argument.h"
#include "node/http/problem.h"
#include "node/http/router.h"

/* Fuzzed by: route */

/* A command holds a value in a byte or more: a body with more of them than that could never become one. */
#define BODY_VALUES_MAX COMMAND_BYTES_MAX

enum form { FORM_UNKNOWN, FORM_JSON, FORM_MSGPACK };

/* "application/json; charset=utf-8", "application/vnd.example.v1+json", "application/vnd.msgpack" */
static enum form form_of(const char *type)
{
    static const char before[] = "application/", json_after[] = "+json";
    if (type == NULL || strncasecmp(type, before, strlen(before)) != 0)
        return FORM_UNKNOWN;
    const char *name = type + strlen(before);
    const size_t length = strcspn(name, "; \t"), after = strlen(json_after);
    static const struct {
        const char *name;
        enum form form;
    } known[] = {{"json", FORM_JSON},
                 {"msgpack", FORM_MSGPACK},
                 {"vnd.msgpack", FORM_MSGPACK},
                 {"x-msgpack", FORM_MSGPACK}};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if (strlen(known[i].name) == length && strncasecmp(name, known[i].name, length) == 0)
            return known[i].form;
    const bool is_json = length > after && strncasecmp(name + length - after, json_after, after) == 0;
    return is_json ? FORM_JSON : FORM_UNKNOWN;
}

static bool is_encoded(struct request *request)
{
    const char *coding = request_header(request, "Content-Encoding");
    if (coding == NULL || strcasecmp(coding, "identity") == 0)
        return false;
    answer_header(request, "Accept-Encoding", "identity");
    problem_answer(request, 415, "unsupported_media_type", "a body must not have a Content-Encoding");
    return true;
}

/* @return false: answered */
static bool make_tree(struct request *request, enum form form)
{
    struct error error = {0};
    const struct span body = bytes_span(&request->body);
    const bool is_short = body.bytes < BODY_VALUES_MAX; /* in JSON, each value takes a byte at least */
    const size_t count = form != FORM_JSON ? value_tokens(body) : is_short ? 0 : json_tokens(body);
    if (count > BODY_VALUES_MAX) {
        problem_answer(request, 413, "too_big", "the body has %zu values and keys; at most %u are allowed",
                       count, BODY_VALUES_MAX);
        return false;
    }
    if ((form == FORM_JSON ? json_parse(body, &request->json, &error)
                           : value_to_json(body, &request->json, &error)) == ERROR_OK)
        return true;
    request->json = NULL;
    problem_answer(request, 400, "malformed", "the body can't be read: %s", error.message);
    return false;
}

static bool parse_body(struct request *request)
{
    const enum form form = form_of(request_header(request, "Content-Type"));
    if (is_encoded(request))
        return false;
    if (request->body.length == 0) {
        request->json = json_object();
    } else if (form == FORM_UNKNOWN) {
        problem_answer(request, 415, "unsupported_media_type",
                       "a body needs the header Content-Type: application/json (or application/msgpack)");
        return false;
    } else if (!make_tree(request, form)) {
        return false;
    }
    if (json_is_object(request->json))
        return true;
    problem_answer(request, 422, "invalid_field", "the body must be a JSON object");
    return false;
}

/* "{plan_id}" -> "plan_id"; NULL for a part that is no parameter */
static const char *next_parameter(const char **template, struct arena *arena)
{
    const char *open = strchr(*template, '{');
    if (open == NULL)
        return NULL;
    const char *close = strchr(open, '}');
    *template = close + 1;
    return arena_text(arena, open + 1, (size_t)(close - open - 1));
}

bool body_read(struct request *request)
{
    if (!request->trial && !parse_body(request))
        return false;
    const char *template = request->route->path, *name;
    while ((name = next_parameter(&template, &request->arena)) != NULL) {
        const char *in_path = request_parameter(request, name);
        const json_t *in_body = json_object_get(request->json, name);
        if (in_body != NULL &&
            (!json_is_string(in_body) || strcmp(json_string_value(in_body), in_path) != 0)) {
            problem_answer(request, 422, "invalid_field", "%s: the body contradicts the path, which has %s",
                           name, in_path);
            return false;
        }
        json_object_set_new(request->json, name, json_string(in_path));
    }
    return true;
}

void *body_take(struct request *request, const struct schema *schema)
{
    struct error error = {0};
    void *record = arena_new(&request->arena, schema->bytes);
    if (schema_from_json(schema, request->json, &request->decoded, record, &error) == ERROR_OK)
        return record;
    problem_error(request, &error);
    return NULL;
}

static bool set_deadline(struct request *request)
{
    struct error error = {0};
    uint64_t timeout_ms = server_write_timeout_ms(request->server);
    const char *header = request_header(request, "X-Autonomy-Timeout-Ms");
    if (header != NULL && (!parse_u64(header, TIMEOUT_MAX_MS, &timeout_ms) || timeout_ms == 0)) {
        problem_answer(request, 400, "invalid_header",
                       "X-Autonomy-Timeout-Ms must be a number of milliseconds within 1 .. %u",
                       TIMEOUT_MAX_MS);
        return false;
    }
    if (query_duration(request, "timeout", &timeout_ms, &error) != ERROR_OK) {
        problem_error(request, &error);
        return false;
    }
    request->deadline_ms = service_now_ms(request->service) + timeout_ms;
    return true;
}

static void unknown_argument(struct request *request, const char *name)
{
    struct argument_walk walk = {.route = request->route};
    const char *next;
    SCOPED_BYTES(known, 0);
    while ((next = argument_next(&walk)) != NULL)
        bytes_printf(&known, "%s%s", known.length > 0 ? ", " : "", next);
    problem_answer(request, 422, "invalid_field", "unknown query argument \"%.128s\"; known: %.*s", name,
                   (int)known.length, (const char *)known.data);
}

/* `?phase=` is a script's variable that isn't set: it would list every plan. */
static void empty_argument(struct request *request, const char *name)
{
    struct error error = {0};
    (void)error_set(&error, ERROR_INVALID, "%s: empty; give a value, or remove the argument", name);
    problem_error(request, &error);
}

/* Load balancers and monitors add arguments of their own, and so do issuers that send a browser back to the console. */
static bool ignores_arguments(const struct route *route)
{
    return strncmp(route->path, "/v1/health", 10) == 0 || strcmp(route->path, "/health") == 0 ||
           strcmp(route->path, "/v1/ha/status") == 0 || strcmp(route->path, "/metrics") == 0 ||
           strcmp(route->path, "/console/") == 0;
}

bool query_check(struct request *request)
{
    for (uint32_t i = 0; i < request->query_count; i++) {
        const struct query_argument *argument = &request->query[i];
        if (route_takes(request->route, argument->name) && argument->value[0] != '\0')
            continue;
        if (route_takes(request->route, argument->name))
            empty_argument(request, argument->name);
        else if (ignores_arguments(request->route))
            continue;
        else
            unknown_argument(request, argument->name);
        return false;
    }
    return set_deadline(request);
}

/* What was given, or what holds otherwise; NULL: neither. */
static const char *given(struct request *request, const char *name, const struct argument **out)
{
    const char *text = request_query(request, name);
    *out = argument_find(request->route, name);
    CHECK(*out != NULL, "argument %s of %s is not in the table", name, request->route->path);
    return text != NULL ? text : (*out)->otherwise;
}

enum error_code query_u64(struct request *request, const char *name, uint64_t *out, struct error *error)
{
    uint64_t value;
    const struct argument *argument;
    const char *text = given(request, name, &argument);
    if (text == NULL)
        return ERROR_OK;
    if (!parse_u64(text, argument->max, &value) || value < argument->min)
        return error_set(error, ERROR_INVALID, "%s: \"%s\" is not within %" PRIu64 " .. %" PRIu64, name, text,
                         argument->min, argument->max);
    *out = value;
    return ERROR_OK;
}

enum error_code query_word(struct request *request, const char *name, uint32_t *out, struct error *error)
{
    const struct argument *argument;
    const char *text = given(request, name, &argument), *word;
    if (text == NULL)
        return ERROR_OK;
    SCOPED_BYTES(words, 0);
    for (uint32_t i = 0; (word = argument_word(argument, i)) != NULL; i++) {
        if (strcmp(word, text) == 0) {
            *out = i;
            return ERROR_OK;
        }
        bytes_printf(&words, "%s%s", i > 0 ? ", " : "", word);
    }
    return error_set(error, ERROR_INVALID, "%s: \"%s\" isn't one of %.*s", name, text, (int)words.length,
                     (const char *)words.data);
}

enum error_code query_bool(struct request *request, const char *name, bool *out, struct error *error)
{
    const char *text = request_query(request, name);
    if (text == NULL)
        return ERROR_OK;
    if (strcmp(text, "true") != 0 && strcmp(text, "false") != 0)
        return error_set(error, ERROR_INVALID, "%s: \"%s\" isn't true or false", name, text);
    *out = text[0] == 't';
    return ERROR_OK;
}

typedef int time_read_fn(const char *text, uint64_t *wall_ms);

static enum error_code read_time(struct request *request, const char *name, time_read_fn *read, uint64_t *out,
                                 struct error *error)
{
    const char *given = request_query(request, name);
    if (given == NULL)
        return ERROR_OK;
    char *text = arena_text(&request->arena, given, strlen(given));
    for (char *at = text; *at != '\0'; at++)
        if (*at == ' ')
            *at = '+'; /* the offset's sign, which a query turns into a blank when it isn't escaped */
    if (read(text, out) != 0)
        return error_set(error, ERROR_INVALID, "%s: \"%s\" is not a time such as 2026-01-02T03:04:05Z", name,
                         given);
    return ERROR_OK;
}

enum error_code query_time(struct request *request, const char *name, uint64_t *out, struct error *error)
{
    return read_time(request, name, time_parse, out, error);
}

enum error_code query_time_last(struct request *request, const char *name, uint64_t *out, struct error *error)
{
    return read_time(request, name, time_parse_last, out, error);
}

enum error_code query_duration(struct request *request, const char *name, uint64_t *out_ms,
                               struct error *error)
{
    uint64_t value;
    const struct argument *argument;
    const char *text = given(request, name, &argument);
    if (text == NULL)
        return ERROR_OK;
    if (!parse_duration_ms(text, &value) || value < argument->min || value > argument->max)
        return error_set(error, ERROR_INVALID,
                         "%s: \"%s\" is not a duration such as 30s within %" PRIu64 "ms .. %" PRIu64 "s",
                         name, text, argument->min, argument->max / 1000);
    *out_ms = value;
    return ERROR_OK;
}

enum error_code query_page(struct request *request, struct error *error)
{
    uint64_t limit = 0;
    const struct argument *cursor = argument_find(request->route, "cursor");
    enum error_code code = query_u64(request, "limit", &limit, error);
    if (code != ERROR_OK)
        return code;
    struct page *page = arena_new(&request->arena, sizeof(*page));
    page->limit = (uint32_t)limit;
    page->cursor = request_query(request, "cursor");
    page->find = request_query(request, "find");
    CHECK(cursor != NULL, "%s has pages and takes no cursor", request->route->path);
    if (page->cursor != NULL && strlen(page->cursor) > cursor->max)
        return error_set(error, ERROR_INVALID, "cursor: longer than %" PRIu64 " bytes", cursor->max);
    request->parsed = page;
    return ERROR_OK;
}

static size_t count_parameters(const char *path)
{
    size_t count = 0;
    for (; *path != '\0'; path++)
        count += *path == '{';
    return count;
}

/* Some clients and proxies drop the body of a DELETE: its reason may stand in the query, and then everything
 * it asks for does. Half a body lost would be a dry run that isn't one. */
enum error_code query_reason(struct request *request, struct error *error)
{
    const char *reason = request_query(request, "reason");
    if (reason == NULL)
        return ERROR_OK;
    if (json_object_size(request->json) > count_parameters(request->route->path)) /* they are in there, too */
        return error_set(error, ERROR_INVALID,
                         "reason: given in the query, so send no body, or move it there");
    json_object_set_new(request->json, "reason", json_string(reason));
    return ERROR_OK;
}
