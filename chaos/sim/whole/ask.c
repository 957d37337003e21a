/* An operator's requests, and helpers to read their answers. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "chaos/sim/whole/fakes.h"
#include "fsm/command_type.h"
#include "node/http/router.h"

#define TEXTS      32u
#define TEXT_BYTES 2048u
#define ANSWER_MS  (10 * SECOND_MS)
#define INSIST_MS  (5 * MINUTE_MS)

const char *text_of(const char *format, ...)
{
    static char texts[TEXTS][TEXT_BYTES];
    static uint32_t used;
    char *text = texts[used++ % TEXTS];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, TEXT_BYTES, format, arguments);
    va_end(arguments);
    return text;
}

const char *member_text(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

uint64_t member_number(const json_t *object, const char *name)
{
    return (uint64_t)json_integer_value(json_object_get(object, name));
}

json_t *find_item(const json_t *object, const char *list, const char *name, const char *text)
{
    const json_t *items = json_object_get(object, list);
    for (size_t i = 0; i < json_array_size(items); i++)
        if (strcmp(member_text(json_array_get(items, i), name), text) == 0)
            return json_array_get(items, i);
    return NULL;
}

static json_t *parse_body(const char *text)
{
    if (text == NULL)
        return NULL;
    char *copy = text_copy(text);
    for (char *quote = copy; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    json_t *json = json_loads(copy, 0, NULL);
    CHECK(json != NULL, "%s is no JSON", copy);
    free(copy);
    return json;
}

static struct reply last_reply;
static bool is_answered;

static void count_answer(void *context, const struct client_answer *answer)
{
    (void)context;
    world.report.acknowledged += answer->status / 100 == 2;
    REQUIRE(answer->status != 500, "http", "a node answers 500: %.*s", (int)answer->body.bytes,
            (const char *)answer->body.data);
}

static void keep_answer(void *context, const struct client_answer *answer)
{
    count_answer(context, answer);
    json_decref(last_reply.json);
    last_reply = (struct reply){answer->status,
                                json_loadb((const char *)answer->body.data, answer->body.bytes, 0, NULL)};
    is_answered = true;
}

/** @param body  taken over */
static void send_question(const struct process *node, struct question question, json_t *body,
                          client_done_fn *done)
{
    (void)fake_http_send(WORLD_OUTSIDE, &(struct client_request){.method = question.method,
                                                                 .base = node->url,
                                                                 .path = question.path,
                                                                 .json = body,
                                                                 .request_id = question.request_id,
                                                                 .principal = "olga",
                                                                 .timeout_ms = ANSWER_MS,
                                                                 .done = done});
    json_decref(body);
}

void world_tell(const struct process *node, struct question question)
{
    send_question(node, question, parse_body(question.json), count_answer);
}

struct reply world_ask(const struct process *node, struct question question)
{
    send_question(node, question, parse_body(question.json), keep_answer);
    for (is_answered = false; !is_answered;)
        (void)world_step(UINT64_MAX);
    return last_reply;
}

struct reply world_insist(struct question question)
{
    char request_id[48], path[256], json[TEXT_BYTES];
    snprintf(request_id, sizeof request_id, "%s",
             question.request_id != NULL ? question.request_id : text_of("at-%" PRIu64, world.now_ms));
    snprintf(path, sizeof path, "%s", question.path);
    snprintf(json, sizeof json, "%s", question.json != NULL ? question.json : "");
    const struct question kept = {question.method, path, question.json != NULL ? json : NULL, request_id};
    const uint64_t end_ms = world.now_ms + INSIST_MS;
    for (uint32_t turn = world_draw(0, world.count - 1); world.now_ms < end_ms; turn++) {
        const struct reply reply = world_ask(&world.processes[turn % world.count], kept);
        if (reply.status != 0 && reply.status < 500)
            return reply;
        world_run(100);
    }
    world_fail("availability", "no node answers %s: %s", path, member_text(last_reply.json, "detail"));
}

json_t *world_do(const char *method, const char *path, const char *json)
{
    const struct reply reply = world_insist((struct question){.method = method, .path = path, .json = json});
    REQUIRE(reply.status / 100 == 2, "refused", "%s gets %u: %s", method, reply.status,
            member_text(reply.json, "detail"));
    return reply.json;
}

static const struct route *find_route(const char *command)
{
    uint32_t count;
    const struct route *routes = route_all(&count);
    for (uint32_t i = 0; i < count; i++)
        if (routes[i].command != NULL && strcmp(routes[i].command->name, command) == 0)
            return &routes[i];
    world_fail("http", "no route sends %s", command);
}

void world_command(const char *name, const char *json)
{
    const struct route *route = find_route(name);
    const char *path = route->path;
    json_t *body = parse_body(json);
    for (const char *open; (open = strchr(path, '{')) != NULL;) {
        const size_t length = strcspn(open, "}");
        const char *parameter = text_of("%.*s", (int)length - 1, open + 1);
        path = text_of("%.*s%s%s", (int)(open - path), path, member_text(body, parameter), open + length + 1);
    }
    send_question(&world.processes[world_draw(0, world.count - 1)],
                  (struct question){.method = route->method, .path = path}, body, count_answer);
}
