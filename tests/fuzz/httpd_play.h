/* Plays a client's bytes to the server of base/httpd over a real socket. The letters of a query steer the owner:
 *   h, b, w   it pauses at the head, at each piece of the body, when the request is whole
 *   e, c      it answers before the body; it cuts the connection
 *   l, f, s   the answer is long, from a file, a stream
 *   n, x, r   the answer is 304; it is the connection's last; it makes room
 *   p, m      the client is proven; the owner holds much memory */
#pragma once

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/httpd/connection.h"
#include "fuzz/fuzz.h"
#include "support/authority_sample.h"

#define HEAD_BYTES_MAX 600u
#define LONG_BYTES     50000u /* more than a block, and than the socket holds */
#define SOCKET_BYTES   8192
#define WITH_TLS       0xFFu
#define MUCH_BYTES     100000u /* three don't fit into half of the budget */
#define NEVER_MS       3600000u

struct call {
    struct httpd_request *request;
    struct bytes body;
    uint32_t stream_calls;
    bool is_whole;
};

struct run {
    struct bytes seen, heard; /* by the owner, and by the client */
    uint32_t calls;           /* that have begun and not ended */
    uint32_t places;          /* on_open without on_close */
    bool allows_http2, has_budget;
    bool is_closed;

    struct loop *loop;
    int socket;
    struct tls_session *tls;
    uint32_t random; /* 0: no splits */
};

static char long_text[LONG_BYTES];

/* --- the owner --- */

static bool is_asked(const struct httpd_request *request, char letter)
{
    return strchr(request->query, letter) != NULL;
}

static bool pause_if_asked(struct httpd_request *request, char letter)
{
    if (!is_asked(request, letter))
        return false;
    httpd_pause(request);
    httpd_resume(request);
    return true;
}

static bool give_piece(void *context, struct span *piece)
{
    struct call *call = context;
    if (++call->stream_calls == 2)
        return pause_if_asked(call->request, 's');
    if (call->stream_calls > 3)
        return false;
    *piece = span_of(long_text, is_asked(call->request, 'l') ? LONG_BYTES : 5);
    return true;
}

static int open_long_file(void)
{
    static int file = -1;
    if (file < 0) {
        char path[512];
        fuzz_file("long", long_text, sizeof long_text);
        text_print(path, sizeof path, "%s/long", fuzz_folder());
        file = open(path, O_RDONLY | O_CLOEXEC);
    }
    return file;
}

static void answer_call(struct httpd_request *request)
{
    struct call *call = request->owner;
    const char *echo = httpd_header(request, "Echo");
    const struct httpd_header headers[] = {{"Echo", echo != NULL ? echo : ""}, {"Connection", "close"}};
    struct httpd_answer answer = {.status = is_asked(request, 'n') ? 304 : 200,
                                  .headers = headers,
                                  .header_count = 1u + is_asked(request, 'x'),
                                  .omits_date = true,
                                  .is_last = is_asked(request, 'x'),
                                  .makes_room = is_asked(request, 'r')};
    if (request->fault != NULL) {
        answer.status = request->fault->status;
    } else if (is_asked(request, 's')) {
        answer.stream = give_piece;
        answer.stream_context = call;
    } else {
        answer.parts[0] = bytes_span(&call->body);
        answer.parts[1] = span_of(long_text, is_asked(request, 'l') ? LONG_BYTES : 0);
        answer.file.descriptor = open_long_file();
        answer.file.bytes = is_asked(request, 'f') ? LONG_BYTES : 0;
    }
    httpd_answer(request, &answer);
}

static void on_resume(struct httpd_request *request)
{
    const struct call *call = request->owner;
    if (call->is_whole && is_asked(request, 'c'))
        httpd_cut(request);
    else if (call->is_whole || request->fault != NULL || is_asked(request, 'e'))
        answer_call(request);
}

static void on_head(struct httpd_request *request)
{
    struct run *run = request->client;
    struct call *call = request->owner = memory_zero(1, sizeof *call);
    call->request = request;
    request->is_proven = is_asked(request, 'p');
    request->held_bytes = is_asked(request, 'm') ? MUCH_BYTES : 0;
    CHECK(++run->calls <= run->places, "a request has no place");
    bytes_printf(&run->seen, "\n%s %s %s ", request->method, request->path, request->query);
    bytes_append(&run->seen, request->headers.data, request->headers.bytes);
    if (!pause_if_asked(request, 'h'))
        on_resume(request);
}

static void on_body(struct httpd_request *request, struct span piece)
{
    CHECK(piece.bytes > 0, "an empty piece");
    bytes_append(&((struct call *)request->owner)->body, piece.data, piece.bytes);
    (void)pause_if_asked(request, 'b');
}

static void on_whole(struct httpd_request *request)
{
    struct call *call = request->owner;
    const char *length = httpd_header(request, "Content-Length"),
               *coding = httpd_header(request, "Transfer-Encoding");
    CHECK(length == NULL || coding == NULL, "two ways to end");
    CHECK(coding != NULL || (request->is_multiplexed && length == NULL) ||
              call->body.length == (length != NULL ? strtoull(length, NULL, 10) : 0),
          "a body of %zu bytes", call->body.length);
    call->is_whole = true;
    if (!pause_if_asked(request, 'w'))
        on_resume(request);
}

static void on_done(struct httpd_request *request, bool was_sent)
{
    struct run *run = request->client;
    struct call *call = request->owner;
    run->calls--;
    bytes_append(&run->seen, call->body.data, call->body.length);
    bytes_printf(&run->seen, " %d %u", was_sent, request->fault != NULL ? request->fault->status : 0);
    bytes_done(&call->body);
    free(call);
}

static void *on_open(void *context, int socket, const struct sockaddr *address)
{
    (void)socket, (void)address;
    ((struct run *)context)->places++;
    return context;
}

static void on_close(void *client)
{
    struct run *run = client;
    run->is_closed = --run->places == 0;
}

/* --- the client --- */

static struct tls *sample_node(void)
{
    static struct tls *tls;
    if (tls == NULL) {
        const struct node_owner owner = {
            .name = "n1", .hosts = {"127.0.0.1"}, .now_s = 1800000000, .valid_s = 1000};
        struct authority *authority = sample_authority_new();
        tls = sample_tls(authority, &owner);
        authority_free(authority);
    }
    return tls;
}

/** Gives the server a turn, and reads what it has sent. */
static void turn_loop(struct run *self)
{
    uint8_t received[4 * SOCKET_BYTES];
    struct error error = {0};
    ssize_t got;
    (void)uv_run(&self->loop->uv, UV_RUN_NOWAIT);
    while ((got = recv(self->socket, received, sizeof received, 0)) > 0)
        if (self->tls == NULL)
            bytes_append(&self->heard, received, (size_t)got);
        else
            CHECK(tls_session_take(self->tls, span_of(received, (size_t)got), &self->heard, &error) !=
                      ERROR_DENIED,
                  "%s", error.message);
}

static size_t draw_piece_bytes(struct run *self, size_t left)
{
    if (self->random == 0)
        return left;
    self->random = (uint32_t)((uint64_t)self->random * 48271u % 0x7FFFFFFFu);
    const size_t most = self->random % 3 == 0 ? 2 : left / 2 + 1, drawn = 1 + (self->random >> 4) % most;
    return drawn < left ? drawn : left;
}

static void send_in_pieces(struct run *self, struct span text)
{
    for (size_t at = 0; at < text.bytes && !self->is_closed; turn_loop(self)) {
        const ssize_t sent = send(self->socket, (const uint8_t *)text.data + at,
                                  draw_piece_bytes(self, text.bytes - at), MSG_NOSIGNAL);
        CHECK(sent >= 0 || errno == EAGAIN, "send: errno %d", errno);
        at += sent > 0 ? (size_t)sent : 0;
    }
}

static void send_records(struct run *self)
{
    struct bytes records = *tls_session_out(self->tls);
    bytes_init(tls_session_out(self->tls), 0);
    send_in_pieces(self, bytes_span(&records));
    bytes_done(&records);
}

static void send_encrypted(struct run *self, struct span text)
{
    struct error error = {0};
    self->tls = tls_session_new(sample_node(), false);
    CHECK(tls_session_take(self->tls, span_text(""), &self->heard, &error) == ERROR_OK, "%s", error.message);
    for (; !tls_session_is_open(self->tls); turn_loop(self))
        send_records(self);
    CHECK(tls_session_say(self->tls, text), "the session broke");
    send_records(self);
}

static void play(struct run *self, struct span text, bool is_encrypted)
{
    static const struct httpd_handlers handlers = {.on_open = on_open,
                                                   .on_close = on_close,
                                                   .on_head = on_head,
                                                   .on_body = on_body,
                                                   .on_whole = on_whole,
                                                   .on_resume = on_resume,
                                                   .on_done = on_done};
    static struct httpd_counts counts;
    static struct httpd_options options = {.handlers = &handlers,
                                           .counts = &counts,
                                           .threads = 1,
                                           .head_bytes_max = HEAD_BYTES_MAX,
                                           .head_ms = NEVER_MS,
                                           .body_ms = NEVER_MS,
                                           .idle_ms = NEVER_MS};
    static struct loop *loop;
    int ends[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) == 0, "errno %d", errno);
    (void)setsockopt(ends[1], SOL_SOCKET, SO_SNDBUF, &(int){SOCKET_BYTES}, sizeof(int));
    options.context = self;
    options.budget_bytes = self->has_budget ? 6 * MUCH_BYTES : 0;
    options.allows_http2 = self->allows_http2;
    options.tls = is_encrypted ? sample_node() : NULL;
    self->loop = loop = loop != NULL ? loop : loop_new(&options, NULL);
    self->socket = ends[0];
    connection_new(loop, ends[1], &(struct sockaddr_storage){.ss_family = AF_UNIX});
    if (is_encrypted)
        send_encrypted(self, text);
    else
        send_in_pieces(self, text);
    (void)shutdown(self->socket, SHUT_WR);
    while (!self->is_closed)
        turn_loop(self);
    CHECK(self->calls == 0, "a request has outlived its connection");
    tls_session_free(self->tls);
    close(self->socket);
    options.context = NULL;
}
