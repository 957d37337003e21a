#include "node/http/request.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/schema/json_line.h"
#include "base/schema/schema.h"
#include "node/http/problem.h"
#include "node/http/router.h"
#include "node/http/server_internal.h"
#include "node/http/stream.h"

/* Fuzzed by: route */

/* An answer's body is at most a page of rows, each bounded itself. */
#define ANSWER_BYTES_MAX      (64u * 1024u * 1024u)
/* libmicrohttpd sends a body together with the headers only if it is in one piece. Copying this much is cheaper than a second packet. */
#define COPIED_TAIL_BYTES_MAX 4096u

struct request *request_new(struct http_server *server, struct service *service,
                            struct MHD_Connection *connection, const char *method)
{
    struct request *self = memory_zero(1, sizeof(*self));
    self->server = server;
    self->service = service;
    self->connection = connection;
    self->answer.fd = -1;
    arena_init(&self->arena, REQUEST_ARENA_MAX);
    arena_init(&self->decoded, DECODED_ARENA_MAX);
    bytes_init(&self->body, 0);
    bytes_init(&self->command, COMMAND_BYTES_MAX);
    bytes_init(&self->outcome_body, 0);
    bytes_init(&self->answer.raw, 0);
    self->method = arena_text(&self->arena, method, strlen(method));
    return self;
}

void request_free(struct request *self)
{
    if (self == NULL)
        return;
    if (self->answer.fd >= 0)
        close(self->answer.fd);
    if (self->answer.made != NULL)
        MHD_destroy_response(self->answer.made);
    json_decref(self->answer.json);
    json_decref(self->act_json);
    json_decref(self->json);
    bytes_done(&self->answer.raw);
    bytes_done(&self->outcome_body);
    bytes_done(&self->command);
    bytes_done(&self->body);
    arena_done(&self->decoded);
    arena_done(&self->arena);
    free(self);
}

void request_drop_body(struct request *self)
{
    json_decref(self->json);
    self->json = NULL;
    bytes_done(&self->body);
    bytes_init(&self->body, 0);
}

void request_make_id(const struct request *self, char out[REQUEST_ID_NODE_BYTES])
{
    uint8_t random[REQUEST_ID_RANDOM_BYTES];
    random_bytes(random, sizeof random);
    request_id_make(service_request_date_ms(self->service), random, out);
}

const char *request_parameter(const struct request *self, const char *name)
{
    const char *value = route_parameter(self->route, name, self->parts, self->part_count);
    CHECK(value != NULL, "route %s has no parameter %s", self->route->path, name);
    return value;
}

const char *request_query(struct request *self, const char *name)
{
    for (uint32_t i = 0; i < self->query_count; i++)
        if (strcmp(self->query[i].name, name) == 0)
            return self->query[i].value;
    return NULL;
}

const char *request_header(struct request *self, const char *name)
{
    const char *value = MHD_lookup_connection_value(self->connection, MHD_HEADER_KIND, name);
    size_t length = value != NULL ? strlen(value) : 0;
    while (length > 0 && (value[length - 1] == ' ' || value[length - 1] == '\t'))
        length--;
    return value == NULL || value[length] == '\0' ? value : arena_text(&self->arena, value, length);
}

bool request_is_host_poll(const struct request *self)
{
    return self->route != NULL &&
           (self->route->body == &host_sync_schema || self->route->body == &host_stops_schema);
}

/* --- waiting --- */

void request_suspend(struct request *self, request_then_fn *then)
{
    CHECK(self->then == NULL && !self->answer.ready, "a request waits once at a time, and before its answer");
    CHECK(!self->trial, "a change that is only tried asks the service for nothing");
    self->then = then;
    self->waiting = true;
    server_call_begin(self->server);
    MHD_suspend_connection(self->connection);
}

void request_resume(struct request *self)
{
    struct http_server *server = self->server;
    MHD_resume_connection(self->connection);
    server_call_end(server);
}

static void on_outcome(void *context, const struct outcome *outcome)
{
    struct request *self = context;
    self->outcome = *outcome;
    bytes_clear(&self->outcome_body);
    if (outcome->body.bytes > 0)
        bytes_append(&self->outcome_body, outcome->body.data, outcome->body.bytes);
    self->outcome.body = bytes_span(&self->outcome_body);
    request_resume(self);
}

static void on_act(void *context, const struct act_answer *answer)
{
    struct request *self = context;
    self->act_status = answer->status;
    self->act_json = json_deep_copy(answer->json);
    request_resume(self);
}

/* The service took nothing: its error is the outcome. */
static void refused(struct request *self, const struct error *error)
{
    self->outcome = (struct outcome){.error = error->code};
    snprintf(self->outcome.message, sizeof(self->outcome.message), "%s", error->message);
    request_resume(self);
}

typedef enum error_code service_call_fn(struct service *self, struct service_call *call, struct error *error);

static void begin_call(struct request *self, service_call_fn *begin, struct service_call call,
                       request_then_fn *then)
{
    struct error error = {0};
    request_suspend(self, then);
    call.forwarded = self->forwarded;
    call.done = on_outcome;
    call.context = self;
    self->call = call;
    if (begin(self->service, &self->call, &error) != ERROR_OK)
        refused(self, &error);
}

void request_change(struct request *self, struct span command, request_then_fn *then)
{
    begin_call(self, service_change,
               (struct service_call){.command = command,
                                     .date_ms = self->forwarded ? 0 : request_id_date_ms(self->request_id),
                                     .deadline_ms = self->deadline_ms},
               then);
}

void request_confirm(struct request *self, request_then_fn *then)
{
    begin_call(self, service_confirm, (struct service_call){.deadline_ms = self->deadline_ms}, then);
}

void request_wait(struct request *self, uint64_t index, uint64_t deadline_ms, request_then_fn *then)
{
    begin_call(self, service_wait, (struct service_call){.index = index, .deadline_ms = deadline_ms}, then);
}

void request_hear(struct request *self, const struct service_call *about, request_then_fn *then)
{
    begin_call(self, service_hear, *about, then);
}

struct command_origin request_origin(const struct request *self)
{
    return (struct command_origin){.source = self->source,
                                   .request_id = self->request_id,
                                   .principal = self->principal,
                                   .credential = self->credential,
                                   .preview = self->preview};
}

void request_act(struct request *self, enum service_act act, const json_t *body, request_then_fn *then)
{
    struct error error = {0};
    request_suspend(self, then);
    const struct command_origin origin = request_origin(self);
    if (service_act(self->service, act, body, &origin, self->deadline_ms, self->forwarded, on_act, self,
                    &error) != ERROR_OK)
        refused(self, &error);
}

void request_checkpoint(struct request *self, request_then_fn *then)
{
    struct error error = {0};
    request_suspend(self, then);
    if (service_checkpoint(self->service, request_query(self, "again"), on_act, self, &error) != ERROR_OK)
        refused(self, &error);
}

static void on_lane(void *context)
{
    struct request *self = context;
    request_then_fn *work = self->then;
    self->then = NULL; /* it answers here: nothing is left for the HTTP thread but to send */
    work(self);
    request_resume(self);
}

void request_lane(struct request *self, enum lane_kind kind, request_then_fn *work)
{
    request_suspend(self, work);
    if (lane_push(server_lane(self->server, kind), on_lane, self))
        return;
    self->then = NULL;
    problem_answer(self, 503, "busy", "%u long reads are already waiting", LANE_JOBS_MAX);
    request_resume(self);
}

void request_lane_or_here(struct request *self, enum lane_kind kind, request_then_fn *work)
{
    request_suspend(self, work);
    if (!lane_push(server_lane(self->server, kind), on_lane, self))
        on_lane(self);
}

/* --- answering --- */

static void begin_answer(struct request *self, uint32_t status, const char *content_type)
{
    CHECK(!self->answer.ready, "%s is answered twice",
          self->route != NULL ? self->route->path : self->method);
    self->answer.ready = true;
    self->answer.status = status;
    self->answer.content_type = content_type;
}

void answer_json(struct request *self, uint32_t status, json_t *json)
{
    if (json == NULL) {
        problem_answer(self, 500, "corrupt", "the answer has a text that isn't UTF-8");
        return;
    }
    begin_answer(self, status, JSON_CONTENT_TYPE);
    self->answer.json = json;
}

void answer_raw(struct request *self, uint32_t status, const char *content_type, struct bytes *raw)
{
    begin_answer(self, status, content_type);
    bytes_done(&self->answer.raw);
    self->answer.raw = *raw;
    bytes_init(raw, 0);
}

void answer_static(struct request *self, uint32_t status, const char *content_type, struct span text)
{
    begin_answer(self, status, content_type);
    self->answer.fixed = text;
}

void answer_descriptor(struct request *self, uint32_t status, const char *content_type, int fd,
                       uint64_t offset, uint64_t bytes)
{
    begin_answer(self, status, content_type);
    self->answer.fd = fd;
    self->answer.fd_offset = offset;
    self->answer.fd_bytes = bytes;
}

void answer_stream(struct request *self, struct MHD_Response *stream)
{
    begin_answer(self, 200, EVENTS_CONTENT_TYPE);
    self->answer.made = stream;
    self->answer.endless = true;
}

struct shared_answer {
    uint8_t *head;
    void (*release)(void *context);
    void *context;
};

static void release_shared(void *context)
{
    struct shared_answer *self = context;
    self->release(self->context);
    free(self->head);
    free(self);
}

void answer_shared(struct request *self, const char *content_type, struct bytes *head, struct span tail,
                   void (*release)(void *context), void *context)
{
    if (tail.bytes <= COPIED_TAIL_BYTES_MAX) {
        bytes_append(head, tail.data, tail.bytes);
        release(context);
        answer_raw(self, 200, content_type, head);
        return;
    }
    struct shared_answer *shared = memory_zero(1, sizeof *shared);
    size_t length;
    shared->head = bytes_take(head, &length);
    shared->release = release;
    shared->context = context;
    const struct MHD_IoVec parts[] = {{shared->head, length}, {tail.data, tail.bytes}};
    begin_answer(self, 200, content_type);
    self->answer.made = MHD_create_response_from_iovec(parts, 2, release_shared, shared);
    CHECK(self->answer.made != NULL, "a response needs only memory");
}

void answer_header(struct request *self, const char *name, const char *value)
{
    CHECK(self->answer.header_count < ANSWER_HEADERS_MAX, "too many headers at %s", name);
    self->answer.headers[self->answer.header_count++] =
        (struct answer_header){name, arena_text(&self->arena, value, strlen(value))};
}

/* The body as text. An answer past the bound becomes a refusal: whoever asked learns why. */
static void render(struct request *self, struct bytes *text)
{
    struct answer *answer = &self->answer;
    if (answer->json == NULL && answer->raw.length <= ANSWER_BYTES_MAX) {
        *text = answer->raw;
        bytes_init(&answer->raw, 0);
        return;
    }
    if (answer->json != NULL && json_line(answer->json, text)) {
        bytes_append_text(text, "\n");
        return;
    }
    json_decref(answer->json);
    answer->json = NULL;
    answer->ready = false;
    problem_answer(self, 500, "too_big", "the answer is longer than %u bytes; request smaller pages",
                   ANSWER_BYTES_MAX);
    bytes_done(text);
    bytes_init(text, 0);
    CHECK(json_line(answer->json, text), "a problem can't be written");
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libmicrohttpd says what it takes */
static ssize_t give_nothing(void *context, uint64_t position, char *out, size_t room)
{
    (void)context, (void)position, (void)out, (void)room;
    return MHD_CONTENT_READER_END_OF_STREAM;
}

static struct MHD_Response *make_response(struct request *self)
{
    struct answer *answer = &self->answer;
    if (answer->status == 304 && answer->fixed.data == NULL) /* a length would have to be that of the 200 */
        return MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 1, give_nothing, NULL, NULL);
    if (answer->made != NULL) {
        struct MHD_Response *response = answer->made;
        answer->made = NULL;
        return response;
    }
    if (answer->fd >= 0) {
        struct MHD_Response *response =
            MHD_create_response_from_fd_at_offset64(answer->fd_bytes, answer->fd, answer->fd_offset);
        if (response != NULL)
            answer->fd = -1; /* the response's now */
        return response;
    }
    if (answer->fixed.data != NULL)
        return MHD_create_response_from_buffer(answer->fixed.bytes, (void *)(uintptr_t)answer->fixed.data,
                                               MHD_RESPMEM_PERSISTENT);
    struct bytes text;
    bytes_init(&text, ANSWER_BYTES_MAX);
    render(self, &text);
    size_t length = 0;
    void *data = bytes_take(&text, &length);
    struct MHD_Response *response = MHD_create_response_from_buffer(length, data, MHD_RESPMEM_MUST_FREE);
    if (response == NULL)
        free(data);
    return response;
}

static void add_number(struct MHD_Response *response, const char *name, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof(text), "%" PRIu64, value);
    MHD_add_response_header(response, name, text);
}

static void add_date(struct MHD_Response *response)
{
    static _Thread_local char text[32];
    static _Thread_local time_t written = -1;
    const time_t now = time(NULL);
    struct tm parts;
    if (now != written && gmtime_r(&now, &parts) != NULL)
        (void)strftime(text, sizeof text, "%a, %d %b %Y %H:%M:%S GMT", &parts);
    written = now;
    MHD_add_response_header(response, "Date", text);
}

static void add_common_headers(struct request *self, struct MHD_Response *response)
{
    struct answer *answer = &self->answer;
    if (!self->stranger && (answer->index == 0 || answer->term == 0)) {
        struct service_status node; /* large, so not in the arena, which a stream keeps */
        service_status(self->service, &node);
        answer->index = answer->index != 0 ? answer->index : node.consensus.applied_index;
        answer->term = answer->term != 0 ? answer->term : node.consensus.term;
    }
    add_date(response);
    if (answer->content_type != NULL)
        MHD_add_response_header(response, "Content-Type", answer->content_type);
    MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
    if (!self->stranger) {
        add_number(response, "X-Autonomy-Index", answer->index);
        add_number(response, "X-Autonomy-Term", answer->term);
    }
    if (self->request_id[0] != '\0')
        MHD_add_response_header(response, "X-Request-Id", self->request_id);
    if (MHD_get_response_header(response, "Cache-Control") == NULL)
        MHD_add_response_header(response, "Cache-Control", "no-store");
}

static void add_headers(struct request *self, bool is_terse, struct MHD_Response *response)
{
    const struct answer *answer = &self->answer;
    for (uint32_t i = 0; i < answer->header_count; i++)
        MHD_add_response_header(response, answer->headers[i].name, answer->headers[i].value);
    if (!is_terse)
        add_common_headers(self, response);
    if (server_quiesced(self->server) || self->body_dropped)
        MHD_add_response_header(response, "Connection", "close");
}

enum MHD_Result answer_send(struct request *self)
{
    CHECK(self->answer.ready, "no answer to send");
    /* No agent reads the common headers. Long flag files keep them, since a proxy may compress by Content-Type. */
    const bool is_terse = self->is_agent && request_is_host_poll(self) && self->answer.made == NULL;
    struct MHD_Response *response = make_response(self);
    if (response == NULL)
        return MHD_NO;
    add_headers(self, is_terse && self->answer.status < 300, response);
    /* libmicrohttpd would send a last chunk even where no body belongs. This way it closes the connection instead. A 304
     * that has its file at hand says that file's length, and needs none of this. */
    if ((self->answer.status == 304 && self->answer.fixed.data == NULL) ||
        (self->answer.endless && strcmp(self->method, "HEAD") == 0))
        MHD_set_response_options(response, MHD_RF_HTTP_1_0_COMPATIBLE_STRICT, MHD_RO_END);
    enum MHD_Result result = MHD_queue_response(self->connection, self->answer.status, response);
    MHD_destroy_response(response);
    return result;
}
