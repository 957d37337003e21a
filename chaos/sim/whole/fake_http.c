/* node/client/client.h over a simulated network. As with TCP, a cut link delays a request or an answer, and only the
 * client's timeout ends it. */
#include "chaos/sim/whole/fake_http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/schema/json_text.h"

#define RESEND_MS        200u
#define CONNECT_MS       1000u
#define CALL_ARENA_BYTES (64u * 1024u)

struct client {
    uint32_t number;
    bool is_cut;
};

static struct link calls = {&calls, &calls};

static uint64_t draw_delay_ms(const struct client_call *call)
{
    const bool between_nodes = call->from != WORLD_OUTSIDE && call->to != NULL;
    return world_draw(1, 3) +
           (between_nodes ? world.delay_ms[call->from] + world.delay_ms[call->to->number] : 0);
}

static bool is_cut(const struct client_call *call)
{
    return call->to != NULL &&
           (world.cut[call->from][call->to->number] || world.cut[call->to->number][call->from] ||
            world.blocked[call->from][call->to->number]);
}

static bool client_is_frozen(const struct client_call *call)
{
    return call->from != WORLD_OUTSIDE && world.processes[call->from].is_frozen;
}

void client_cancel(struct client_call *call)
{
    if (call == NULL)
        return;
    call->done = NULL;
    alarm_clear(&call->timeout);
}

static void tell_client(struct client_call *call, const struct client_answer *answer)
{
    client_done_fn *done = call->done;
    if (done == NULL)
        return;
    client_cancel(call);
    world_note("http", call->from, span_hash(span_text(call->path)), answer->status);
    if (world.options.trace)
        fprintf(stderr, "    %s %s%s: %s%.*s\n", call->method, call->to != NULL ? call->to->name : "",
                call->path, answer->message,
                call->from == WORLD_OUTSIDE ? (int)(answer->body.bytes < 400 ? answer->body.bytes : 400) : 0,
                answer->body.bytes > 0 ? (const char *)answer->body.data : "");
    done(call->context, answer);
    if (call->from != WORLD_OUTSIDE)
        process_turn(&world.processes[call->from]);
}

static void on_timeout(void *context)
{
    struct client_call *call = context;
    if (client_is_frozen(call))
        alarm_set(&call->timeout, RESEND_MS, on_timeout, call);
    else
        tell_client(call, &(struct client_answer){
                              .error = ERROR_TIMEOUT, .message = "timed out", .sent = call->answer.sent});
}

static bool is_held_up(const struct client_call *call)
{
    return client_is_frozen(call) || (call->answer.sent && is_cut(call)) ||
           (call->stalled_until_ms != NULL && world.now_ms < *call->stalled_until_ms);
}

static void deliver_pieces(void *context)
{
    struct client_call *call = context;
    if (call->done != NULL && is_held_up(call))
        alarm_set(&call->flow, RESEND_MS, deliver_pieces, call);
    else if (call->done != NULL)
        call->take(call->context, &call->reply);
}

void fake_http_flush(struct client_call *call)
{
    if (call->take != NULL && !alarm_is_set(&call->flow))
        alarm_set(&call->flow, draw_delay_ms(call), deliver_pieces, call);
}

static void deliver_answer(void *context)
{
    struct client_call *call = context;
    if (call->done != NULL && is_held_up(call)) {
        alarm_set(&call->travel, RESEND_MS, deliver_answer, call);
        return;
    }
    call->answer.body = bytes_span(&call->reply);
    if (call->answer.status == 0)
        call->answer = (struct client_answer){
            .error = ERROR_UNAVAILABLE, .message = "no connection", .sent = call->answer.sent};
    tell_client(call, &call->answer);
    alarm_clear(&call->flow);
    link_remove(&call->link);
    arena_done(&call->arena);
    bytes_done(&call->body);
    bytes_done(&call->reply);
    free(call);
}

void fake_http_reply(struct client_call *call)
{
    alarm_set(&call->travel, draw_delay_ms(call), deliver_answer, call);
}

static void deliver_request(void *context)
{
    struct client_call *call = context;
    if (call->done != NULL && is_cut(call) && world.now_ms < call->connect_until_ms) {
        alarm_set(&call->travel, RESEND_MS, deliver_request, call);
    } else if (call->done == NULL || call->to == NULL || call->to->daemon == NULL || is_cut(call)) {
        fake_http_reply(call);
    } else {
        call->answer.sent = true;
        fake_daemon_accept(call->to->daemon, call);
    }
}

static void add_header(struct client_call *call, const char *name, const char *value)
{
    if (value == NULL || value[0] == '\0')
        return;
    CHECK(call->header_count < CALL_HEADERS_MAX, "too many headers");
    call->headers[call->header_count++] = (struct call_header){name, arena_printf(&call->arena, "%s", value)};
}

static void add_headers(struct client_call *call, const struct client_request *request)
{
    add_header(call, "Host", request->base + strlen("http://"));
    add_header(call, "Content-Length", arena_printf(&call->arena, "%zu", call->body.length));
    add_header(call, "Content-Type", request->json != NULL ? "application/json" : NULL);
    add_header(call, "X-Autonomy-Forwarded", request->forwarded ? "1" : NULL);
    add_header(call, "Idempotency-Key", request->request_id);
    add_header(call, "X-Autonomy-Operator", request->principal);
    for (size_t i = 0;
         i < sizeof request->headers / sizeof request->headers[0] && request->headers[i] != NULL; i++) {
        const size_t length = strcspn(request->headers[i], ":");
        add_header(call, arena_text(&call->arena, request->headers[i], length),
                   request->headers[i] + length + strlen(": "));
    }
}

struct client_call *fake_http_send(uint32_t from, const struct client_request *request)
{
    struct client_call *call = memory_zero(1, sizeof *call);
    *call = (struct client_call){.from = from,
                                 .to = process_at(request->base),
                                 .connect_until_ms = world.now_ms + CONNECT_MS,
                                 .done = request->done,
                                 .context = request->context};
    arena_init(&call->arena, CALL_ARENA_BYTES);
    bytes_init(&call->body, 0);
    bytes_init(&call->reply, 0);
    if (request->json != NULL)
        CHECK(json_text(request->json, JSON_COMPACT, &call->body), "a request has no JSON form");
    else if (request->body.bytes > 0)
        bytes_append(&call->body, request->body.data, request->body.bytes);
    call->method = request->method != NULL                               ? request->method
                   : request->json != NULL || request->body.data != NULL ? "POST"
                                                                         : "GET";
    call->query = arena_printf(&call->arena, "%s", request->path);
    call->path = strsep(&call->query, "?");
    add_headers(call, request);
    link_init(&call->link);
    link_append(&calls, &call->link);
    alarm_set(&call->travel, draw_delay_ms(call), deliver_request, call);
    alarm_set(&call->timeout, request->timeout_ms, on_timeout, call);
    return call;
}

static void cancel_calls(uint32_t from)
{
    for (struct link *link = calls.next; link != &calls; link = link->next)
        if (((struct client_call *)link)->from == from)
            client_cancel((struct client_call *)link);
}

void fake_http_crash(struct process *process)
{
    cancel_calls(process->number);
    fake_daemon_crash(process->daemon);
}

struct client *client_open(struct uv_loop_s *loop, struct tls *tls)
{
    (void)loop, (void)tls;
    struct client *self = memory_zero(1, sizeof *self);
    self->number = world.starting->number;
    return self;
}

void client_cut(struct client *self, bool cut)
{
    self->is_cut = cut;
}

enum error_code client_send(struct client *self, const struct client_request *request,
                            struct client_call **out, struct error *error)
{
    if (self->is_cut && !request->bypasses_cut)
        return error_set(error, ERROR_UNAVAILABLE, "a drill has cut this node off");
    if (request->base[0] == '\0')
        return error_set(error, ERROR_INVALID, "the node has no address");
    *out = fake_http_send(self->number, request);
    return ERROR_OK;
}

bool client_sent(const struct client_call *call)
{
    return call->answer.sent;
}

void client_close(struct client *self)
{
    cancel_calls(self->number);
    free(self);
}
