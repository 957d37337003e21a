/* base/httpd without sockets or threads. Each connection carries one request. Files are not simulated. */
#include <netinet/in.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/httpd/httpd.h"
#include "chaos/sim/whole/fake_http.h"
#include "chaos/sim/whole/wrap.h"

#define THAW_LOOK_MS 20u

struct httpd {
    struct process *process;
    struct httpd_options options;
    struct link connections;
};

struct connection {
    struct link link;
    struct httpd *daemon;
    struct client_call *call;
    struct httpd_request request;
    struct bytes headers;
    struct alarm turn;
    httpd_stream_fn *stream; /* NULL: none is under way */
    void *stream_context;
    bool is_paused, is_whole;
};

static struct process *serving;

/* --- connections --- */

static struct connection *connection_of(struct httpd_request *request)
{
    return (struct connection *)(void *)((char *)request - offsetof(struct connection, request));
}

static void close_connection(struct connection *self)
{
    fake_http_reply(self->call);
    alarm_clear(&self->turn);
    link_remove(&self->link);
    bytes_done(&self->headers);
    free(self);
}

static void send_piece(struct connection *self)
{
    struct span piece = {0};
    self->is_paused = false;
    if (!self->stream(self->stream_context, &piece)) {
        self->stream = NULL;
        self->call->answer.status = 200;
    } else if (piece.bytes > 0) {
        bytes_append(&self->call->reply, piece.data, piece.bytes);
        fake_http_flush(self->call);
    }
}

static void take_step(struct connection *self)
{
    static const struct sockaddr_in address = {.sin_family = AF_INET};
    const struct httpd_options *options = &self->daemon->options;
    struct httpd_request *request = &self->request;
    if (request->client == NULL) {
        request->client = options->handlers->on_open(options->context, -1, (const struct sockaddr *)&address);
        options->handlers->on_head(request);
    } else if (self->stream != NULL) {
        send_piece(self);
    } else if (self->is_paused) {
        self->is_paused = false;
        options->handlers->on_resume(request);
    } else {
        CHECK(!self->is_whole, "the server doesn't answer %s", request->path);
        self->is_whole = true;
        if (self->call->body.length > 0)
            options->handlers->on_body(request, bytes_span(&self->call->body));
        options->handlers->on_whole(request);
    }
}

static void serve_connection(void *context)
{
    struct connection *self = context;
    const struct httpd *daemon = self->daemon;
    if (daemon->process->is_frozen || daemon->process->is_server_frozen) {
        alarm_set(&self->turn, THAW_LOOK_MS, serve_connection, self);
        return;
    }
    serving = daemon->process;
    do
        take_step(self);
    while (!self->is_paused && self->call->answer.status == 0);
    if (self->is_paused)
        return;
    daemon->options.handlers->on_done(&self->request, true);
    daemon->options.handlers->on_close(self->request.client);
    close_connection(self);
}

/* A request waits for the node's loop, which would run meanwhile on its own thread. */
WRAP(clock_wait, bool, pthread_cond_t *condition, pthread_mutex_t *lock, uint64_t until_ms)
{
    (void)condition, (void)until_ms;
    pthread_mutex_unlock(lock);
    fake_loop_turn(serving->loop);
    pthread_mutex_lock(lock);
    return false;
}

void fake_daemon_accept(struct httpd *self, struct client_call *call)
{
    struct connection *connection = memory_zero(1, sizeof *connection);
    *connection = (struct connection){.daemon = self, .call = call};
    for (uint32_t i = 0; i < call->header_count; i++)
        bytes_printf(&connection->headers, "%s%c%s%c", call->headers[i].name, 0, call->headers[i].value, 0);
    connection->request = (struct httpd_request){.method = call->method,
                                                 .path = call->path,
                                                 .query = call->query != NULL ? call->query : "",
                                                 .headers = bytes_span(&connection->headers),
                                                 .socket = -1};
    link_append(&self->connections, &connection->link);
    alarm_set(&connection->turn, 0, serve_connection, connection);
}

void fake_daemon_crash(struct httpd *self)
{
    for (struct link *link = self->connections.next, *next; link != &self->connections; link = next) {
        next = link->next;
        close_connection((struct connection *)link);
    }
    self->process->daemon = NULL;
    free(self);
}

/* --- base/httpd/httpd.h; clients here read no headers --- */

void httpd_answer(struct httpd_request *request, const struct httpd_answer *answer)
{
    struct connection *self = connection_of(request);
    struct client_call *call = self->call;
    CHECK(answer->file.bytes == 0, "%s isn't simulated", request->path);
    self->stream = answer->stream;
    self->stream_context = answer->stream_context;
    call->answer.status = answer->stream == NULL ? answer->status : 0; /* a stream may still break */
    bytes_append(&call->reply, answer->parts[0].data, answer->parts[0].bytes);
    bytes_append(&call->reply, answer->parts[1].data, answer->parts[1].bytes);
}

void httpd_cut(struct httpd_request *request)
{
    CHECK(false, "the server drops %s", request->path);
}

void httpd_pause(struct httpd_request *request)
{
    connection_of(request)->is_paused = true;
}

void httpd_resume(struct httpd_request *request)
{
    struct connection *self = connection_of(request);
    alarm_set(&self->turn, world_draw(0, 1), serve_connection, self);
}

struct httpd *httpd_open(const struct httpd_options *options, const struct listen_sockets *sockets)
{
    struct httpd *self = memory_zero(1, sizeof *self);
    (void)sockets;
    *self = (struct httpd){.process = world.starting, .options = *options};
    link_init(&self->connections);
    return world.starting->daemon = self;
}

void httpd_stop_listening(struct httpd *self)
{
    (void)self;
}

void httpd_close(struct httpd *self)
{
    if (self == NULL)
        return;
    while (!link_is_empty(&self->connections))
        for (struct link *link = self->connections.next, *next; link != &self->connections; link = next) {
            /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a closed connection has left the list */
            next = link->next;
            serve_connection(link);
        }
    self->process->daemon = NULL;
    free(self);
}
