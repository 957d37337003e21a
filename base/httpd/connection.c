#include "base/httpd/connection.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/crypto/tls.h"
#include "base/httpd/http1_reader.h"
#include "base/httpd/http1_writer.h"
#include "base/httpd/listener.h"

#define HEAD_READ_BYTES (16u * 1024u)
#define STEPS_MAX       32u   /* of one connection, before the others have their turn */
#define STALLS_MAX      4u    /* a client's patience is divided into so many looks */
#define LATE_MS         1000u /* a timer that fires so late shows that the server stood still */
#define LINGER_MS       5000u /* for a refused client to stop sending and read its answer */

enum verdict { VERDICT_NONE, VERDICT_PAUSE, VERDICT_ANSWER, VERDICT_CUT };

struct exchange {
    struct httpd_request request; /* first: the owner's pointer leads here */
    struct connection *connection;
    struct http1_reader reader;
    struct http1_writer writer;
    enum verdict verdict; /* of the owner */
    uint32_t patience_ms;
    bool is_announced, is_continued, is_whole; /* on_head has run; 100 Continue was sent; on_whole has run */
    bool has_answer;
};

static const struct httpd_fault https_required = {400, "https_required",
                                                  "this port speaks HTTPS: begin the URL with https://"};

static const struct httpd_handlers *handlers_of(const struct connection *self)
{
    return self->loop->options->handlers;
}

static void enter_state(struct connection *self, enum connection_state state)
{
    const bool was_idle = self->state == CONNECTION_IDLE;
    self->state = state;
    self->needs_deadline = true;
    if (state == CONNECTION_IDLE) {
        self->idle_since_ms = clock_monotonic_ms();
        loop_file(self->loop, self, &self->loop->idle);
    } else if (was_idle) {
        loop_file(self->loop, self, &self->loop->busy);
    }
}

/* --- the end --- */

static void end_exchange(struct connection *self, bool was_sent)
{
    struct exchange *exchange = self->exchange;
    if (exchange == NULL)
        return;
    if (exchange->is_announced)
        handlers_of(self)->on_done(&exchange->request, was_sent);
    http1_reader_done(&exchange->reader);
    http1_writer_done(&exchange->writer);
    free(exchange);
    self->exchange = NULL;
}

static void on_timer_closed(uv_handle_t *timer)
{
    free(timer->data);
}

static void on_poll_closed(uv_handle_t *poll)
{
    struct connection *self = poll->data;
    uv_close((uv_handle_t *)&self->timer, on_timer_closed);
}

static void release_socket(struct connection *self)
{
    transport_close(&self->transport);
    if (self->loop->listener != NULL)
        listener_left(self->loop->listener);
}

void connection_cut(struct connection *self)
{
    if (self->state == CONNECTION_PAUSED || self->state == CONNECTION_CLOSED)
        return;
    if (self->state == CONNECTION_IDLE)
        transport_say_goodbye(&self->transport);
    self->state = CONNECTION_CLOSED;
    end_exchange(self, false);
    if (self->client != NULL)
        handlers_of(self)->on_close(self->client);
    loop_file(self->loop, self, NULL);
    bytes_done(&self->unread);
    (void)uv_timer_stop(&self->timer);
    uv_close((uv_handle_t *)&self->poll, on_poll_closed);
    release_socket(self);
}

/* --- the owner's calls: each only notes a verdict, which follow_verdict() carries out when the handler has returned --- */

static struct exchange *note_verdict(struct httpd_request *request, enum verdict verdict)
{
    struct exchange *exchange = (struct exchange *)request;
    CHECK(exchange->verdict == VERDICT_NONE, "a handler answers, pauses or cuts, and only once");
    exchange->verdict = verdict;
    return exchange;
}

void httpd_answer(struct httpd_request *request, const struct httpd_answer *answer)
{
    struct exchange *exchange = note_verdict(request, VERDICT_ANSWER);
    const struct http1_reader *reader = &exchange->reader;
    struct connection *connection = exchange->connection;
    CHECK(!exchange->has_answer, "a request is answered once");
    exchange->has_answer = true;
    exchange->patience_ms =
        answer->patience_ms != 0 ? answer->patience_ms : connection->loop->options->idle_ms;
    connection->may_get_more = request->fault != NULL || reader->reading != READING_ENDED;
    http1_writer_init(
        &exchange->writer, answer,
        (struct http1_writer_form){.is_head = strcmp(request->method, "HEAD") == 0,
                                   .is_old = reader->parsed.minor == 0,
                                   .keeps_alive = reader->keeps_alive && !connection->may_get_more});
}

void httpd_cut(struct httpd_request *request)
{
    (void)note_verdict(request, VERDICT_CUT);
}

void httpd_pause(struct httpd_request *request)
{
    (void)note_verdict(request, VERDICT_PAUSE);
}

void httpd_resume(struct httpd_request *request)
{
    struct connection *connection = ((struct exchange *)request)->connection;
    loop_post(connection->loop, connection);
}

static void continue_to_body(struct connection *self)
{
    struct exchange *exchange = self->exchange;
    CHECK(!exchange->is_whole && exchange->request.fault == NULL, "a request that has ended needs an answer");
    if (exchange->request.expects && !exchange->is_continued && exchange->reader.reading != READING_ENDED)
        transport_write(&self->transport, span_text("HTTP/1.1 100 Continue\r\n\r\n"));
    exchange->is_continued = true;
    if (self->state != CONNECTION_BODY)
        enter_state(self, CONNECTION_BODY);
}

static void follow_verdict(struct connection *self)
{
    struct exchange *exchange = self->exchange;
    const enum verdict verdict = exchange->verdict;
    exchange->verdict = VERDICT_NONE;
    if (verdict == VERDICT_CUT)
        connection_cut(self);
    else if (verdict == VERDICT_PAUSE)
        enter_state(self, CONNECTION_PAUSED);
    else if (exchange->has_answer)
        enter_state(self, CONNECTION_ANSWER);
    else
        continue_to_body(self);
}

/* --- steps: each returns false if it has to wait for the client --- */

static bool fetch_input(struct connection *self);

static void announce_head(struct connection *self)
{
    self->exchange->is_announced = true;
    handlers_of(self)->on_head(&self->exchange->request);
    follow_verdict(self);
}

/* Some clients send an empty line after a body. That doesn't begin a request. */
static bool begin_request(struct connection *self)
{
    const struct httpd_options *options = self->loop->options;
    if (!fetch_input(self))
        return false;
    const char *at = self->input.data, *end = at + self->input.bytes;
    while (at < end && (*at == '\r' || *at == '\n'))
        at++;
    self->input = span_of(at, (size_t)(end - at));
    if (at == end)
        return true;

    struct exchange *exchange = self->exchange = memory_zero(1, sizeof *exchange);
    exchange->connection = self;
    exchange->request = (struct httpd_request){
        .socket = self->transport.socket, .tls = self->transport.tls, .client = self->client};
    http1_reader_init(&exchange->reader, &exchange->request, options->head_bytes_max);
    enter_state(self, CONNECTION_HEAD);
    if (self->transport.tls == NULL && !tls_allows_plain(options->tls)) {
        exchange->request.fault = &https_required;
        announce_head(self);
    }
    return true;
}

static bool read_head(struct connection *self)
{
    struct span no_piece;
    if (http1_reader_next(&self->exchange->reader, &self->input, &no_piece) == READER_NEEDS_MORE)
        return fetch_input(self);
    announce_head(self);
    return true;
}

static bool read_body(struct connection *self)
{
    struct exchange *exchange = self->exchange;
    struct span piece;
    const enum http1_reader_event event = http1_reader_next(&exchange->reader, &self->input, &piece);
    if (event == READER_NEEDS_MORE)
        return fetch_input(self);
    exchange->is_whole = event != READER_PIECE;
    if (exchange->is_whole)
        handlers_of(self)->on_whole(&exchange->request);
    else
        handlers_of(self)->on_body(&exchange->request, piece);
    follow_verdict(self);
    return true;
}

static bool write_answer(struct connection *self)
{
    struct http1_writer *writer = &self->exchange->writer;
    struct bytes *block = &self->loop->block;
    if (http1_writer_has_ended(writer)) {
        const bool keeps_alive = writer->keeps_alive;
        end_exchange(self, true);
        if (!keeps_alive)
            transport_say_goodbye(&self->transport);
        enter_state(self, keeps_alive ? CONNECTION_IDLE : CONNECTION_ENDING);
        return true;
    }
    bytes_clear(block);
    if (http1_writer_next(writer, block))
        transport_write(&self->transport, bytes_span(block));
    else
        self->transport.is_broken = true;
    follow_verdict(self);
    return true;
}

/* Closing a socket that the client still sends to resets the connection, and the client might lose its answer. */
static bool end_connection(struct connection *self)
{
    if (self->may_get_more || self->input.bytes > 0 ||
        transport_discard(&self->transport, &self->loop->buffers)) {
        self->input.bytes = 0;
        (void)shutdown(self->transport.socket, SHUT_WR);
        enter_state(self, CONNECTION_LINGERING);
    } else {
        connection_cut(self);
    }
    return true;
}

static bool discard_input(struct connection *self)
{
    (void)transport_discard(&self->transport, &self->loop->buffers);
    if (self->transport.has_ended || self->transport.is_broken)
        connection_cut(self);
    return false;
}

/* --- the table --- */

enum deadline {
    DEADLINE_NONE,
    DEADLINE_HEAD,
    DEADLINE_BODY,
    DEADLINE_PROGRESS,
    DEADLINE_IDLE,
    DEADLINE_LINGER
};

static const struct {
    bool (*step)(struct connection *self);
    enum deadline deadline;
    bool is_slow;        /* a client that misses the deadline counts as cut */
    uint32_t read_bytes; /* at once, and so the most input that the connection can hold */
} states[] = {
    [CONNECTION_POSTED] = {NULL, DEADLINE_NONE, false, 0},
    [CONNECTION_NEW] = {begin_request, DEADLINE_HEAD, true, HEAD_READ_BYTES},
    [CONNECTION_HEAD] = {read_head, DEADLINE_HEAD, true, HEAD_READ_BYTES},
    [CONNECTION_BODY] = {read_body, DEADLINE_BODY, true, TRANSPORT_READ_BYTES_MAX},
    [CONNECTION_PAUSED] = {NULL, DEADLINE_NONE, false, 0},
    [CONNECTION_ANSWER] = {write_answer, DEADLINE_PROGRESS, true, 0},
    [CONNECTION_IDLE] = {begin_request, DEADLINE_IDLE, false, HEAD_READ_BYTES},
    [CONNECTION_ENDING] = {end_connection, DEADLINE_IDLE, false, 0},
    [CONNECTION_LINGERING] = {discard_input, DEADLINE_LINGER, false, 0},
    [CONNECTION_CLOSED] = {NULL, DEADLINE_NONE, false, 0},
};

/** @return false: there is no input now. If none will ever come, the connection has closed */
static bool fetch_input(struct connection *self)
{
    if (self->input.bytes == 0 && self->may_read && !self->transport.has_ended) {
        const uint64_t received_bytes = self->transport.received_bytes;
        bytes_done(&self->unread);
        self->input = transport_read(&self->transport, &self->loop->buffers, states[self->state].read_bytes);
        self->may_read = false;
        self->needs_deadline |= self->state == CONNECTION_BODY && self->loop->options->allows_slow_bodies &&
                                self->transport.received_bytes > received_bytes;
    }
    if (self->transport.is_broken || (self->input.bytes == 0 && self->transport.has_ended))
        connection_cut(self);
    return self->state != CONNECTION_CLOSED && self->input.bytes > 0;
}

static uint32_t find_deadline_ms(const struct connection *self)
{
    const struct httpd_options *options = self->loop->options;
    switch (states[self->state].deadline) {
    case DEADLINE_HEAD:
        return options->head_ms;
    case DEADLINE_BODY:
        return options->body_ms;
    case DEADLINE_PROGRESS:
        return self->exchange->patience_ms / STALLS_MAX;
    case DEADLINE_IDLE:
        return options->idle_ms;
    default:
        return LINGER_MS;
    }
}

/* --- turns --- */

static void on_poll(uv_poll_t *poll, int status, int events);
static void on_deadline(uv_timer_t *timer);

static void watch_socket(struct connection *self, int events)
{
    if (events != self->events)
        CHECK(uv_poll_start(&self->poll, events, on_poll) == 0, "socket %d is watched twice",
              self->transport.socket);
    self->events = events;
}

static void start_timer(struct connection *self)
{
    uv_update_time(&self->loop->uv); /* a handler may have taken long */
    self->due_ms = uv_now(&self->loop->uv) + find_deadline_ms(self);
    (void)uv_timer_start(&self->timer, on_deadline, find_deadline_ms(self), 0);
}

/* A paused connection keeps watching its socket until something happens there, which saves two system calls for each request. */
static void end_turn(struct connection *self, int events)
{
    if (self->input.bytes == 0) {
        bytes_done(&self->unread);
    } else if (self->unread.length == 0) {
        bytes_append(&self->unread, self->input.data, self->input.bytes);
        self->input = bytes_span(&self->unread);
    }
    if (self->state == CONNECTION_PAUSED) {
        (void)uv_timer_stop(&self->timer);
        return;
    }
    watch_socket(self, events);
    if (!self->needs_deadline)
        return;
    self->needs_deadline = false;
    self->stalls = 0;
    if (self->state == CONNECTION_ANSWER)
        self->taken = transport_count_taken(&self->transport);
    start_timer(self);
}

/** Takes steps until the connection has to wait, or has had its share. It gives way only within an answer, by waiting until it can
 * write: that is at once, unless its client is behind. */
static void take_turn(struct connection *self, bool may_read)
{
    struct transport *transport = &self->transport;
    bool needs_input = false;
    self->may_read = may_read;
    transport_flush(transport);
    for (uint32_t steps = 0; states[self->state].step != NULL; steps++)
        if (transport->is_broken)
            connection_cut(self);
        else if (transport->unsent.length > 0 || needs_input ||
                 (steps >= STEPS_MAX && self->state == CONNECTION_ANSWER))
            break;
        else
            needs_input = !states[self->state].step(self);
    if (self->state != CONNECTION_CLOSED)
        end_turn(self, needs_input && transport->unsent.length == 0 ? UV_READABLE : UV_WRITABLE);
}

static void on_poll(uv_poll_t *poll, int status, int events)
{
    struct connection *self = poll->data;
    self->transport.is_broken |= status < 0;
    if (self->state == CONNECTION_PAUSED)
        watch_socket(self, 0);
    else
        take_turn(self, (events & UV_READABLE) != 0);
}

/** The kernel's queue can be large, so a slow client may be reading for long before there is room for another write. */
static bool is_still_taking(struct connection *self)
{
    const uint64_t taken = transport_count_taken(&self->transport);
    self->stalls = taken == self->taken ? self->stalls + 1 : 0;
    self->taken = taken;
    return self->stalls < STALLS_MAX;
}

static void on_deadline(uv_timer_t *timer)
{
    struct connection *self = timer->data;
    const bool is_our_delay = uv_now(timer->loop) > self->due_ms + LATE_MS;
    if (is_our_delay || (self->state == CONNECTION_ANSWER && is_still_taking(self))) {
        start_timer(self);
        return;
    }
    self->loop->options->counts->cut += states[self->state].is_slow;
    connection_cut(self);
}

bool connection_displace(struct connection *self)
{
    const uint64_t since_ms = self->idle_since_ms;
    take_turn(self, true);
    if (self->state != CONNECTION_IDLE || self->idle_since_ms != since_ms)
        return false;
    connection_cut(self);
    return true;
}

/* --- the beginning --- */

void connection_new(struct loop *loop, int socket, const struct sockaddr_storage *address)
{
    struct connection *self = memory_zero(1, sizeof *self);
    self->loop = loop;
    self->transport = (struct transport){.socket = socket, .offer = loop->options->tls};
    self->address = *address;
    link_init(&self->in_loop);
    if (address->ss_family != AF_UNIX) /* each write is all that there is to say */
        (void)setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    loop_post(loop, self);
}

static void open_connection(struct connection *self)
{
    struct loop *loop = self->loop;
    if (uv_poll_init(&loop->uv, &self->poll, self->transport.socket) != 0) {
        release_socket(self);
        free(self);
        return;
    }
    (void)uv_timer_init(&loop->uv, &self->timer);
    self->poll.data = self->timer.data = self;
    loop_file(loop, self, &loop->busy);
    enter_state(self, CONNECTION_NEW);
    self->client = handlers_of(self)->on_open(loop->options->context, self->transport.socket,
                                              (struct sockaddr *)&self->address);
    self->transport.is_broken = self->client == NULL;
    take_turn(self, true);
}

void connection_wake(struct connection *self)
{
    if (self->state == CONNECTION_POSTED) {
        open_connection(self);
        return;
    }
    CHECK(self->state == CONNECTION_PAUSED, "only a paused request is resumed");
    enter_state(self, CONNECTION_BODY);
    if (!self->exchange->has_answer)
        handlers_of(self)->on_resume(&self->exchange->request);
    follow_verdict(self);
    if (self->state != CONNECTION_CLOSED)
        take_turn(self, false);
}
