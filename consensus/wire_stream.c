#include "consensus/wire_stream.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/crypto/tls.h"
#include "base/net/resolver.h"
#include "consensus/wire_frame.h"

#define ROUND_TRIPS     4u   /* are added to the timeouts for connecting and for an acknowledgement */
#define USER_TIMEOUT_MS 1500 /* unacknowledged for so long: broken. The kernel's default is 15 minutes */
#define RESOLVE_MS      2000 /* for a name's addresses; a later attempt finds what came after */
/* For a connection. The kernel repeats an unanswered packet after a whole second: who asks anew is through
 * sooner when a network heals. For far peers that were never reached, the second attempt of every 17 is patient: a prime, so that
 * each address of a name has its turn. */
#define CONNECT_MS      250
#define CONNECT_FAR_MS  900
#define CONNECT_FAR     17u
#define BACKLOG         128
#define KEEP_BYTES      (1024u * 1024u) /* a larger buffer goes when it is written */
#define SHAKE_MS        2000u           /* for the TLS handshake, once connected */
#define CIPHER_BYTES    (64u * 1024u)   /* read at once when it is encrypted */
#define RECORD_BYTES    (16u * 1024u)   /* a frame within it leaves as one record */
#define TLS_HANDSHAKE   22u             /* the first byte of a client that speaks it */

struct wire_stream {
    uv_tcp_t tcp;
    uint32_t round_trip_ms; /* of an earlier connection with this peer */
    uv_timer_t timer;
    uv_connect_t connect;
    uv_write_t write;
    const struct wire_stream_events *events;
    void *context;
    struct bytes flying;  /* given to libuv, until written */
    struct bytes pending; /* goes next, in one piece: what was sent meanwhile shares a call */
    char host[ADDRESS_BYTES_MAX];
    uint16_t port;
    uint64_t resolve_until_ms;
    uint32_t attempt; /* which of a name's addresses, and how patient */
    uint32_t holds;   /* handles that libuv may still call back for */
    int broken;       /* a write failed; told on the next loop turn */
    bool reading;
    bool ended;
    bool closing;
    bool outgoing;
    bool shaking;            /* something of the handshake has come */
    struct tls *owner_tls;   /* in the clear only for as long as this one allows it */
    struct tls_session *tls; /* NULL: in the clear */
    uint8_t *cipher;         /* CIPHER_BYTES, as they came */
    struct bytes clear;      /* decrypted, for the owner */
    char fault[ERROR_MESSAGE_BYTES];
};

/* --- ends
 * ---------------------------------------------------------------------------------------------------------
 */

static void let_go(struct wire_stream *self)
{
    CHECK(self->holds > 0, "a stream let go once too often");
    if (--self->holds > 0)
        return;
    const struct wire_stream_events *events = self->events;
    void *context = self->context;
    bytes_done(&self->flying);
    bytes_done(&self->pending);
    bytes_done(&self->clear);
    tls_session_free(self->tls);
    free(self->cipher);
    free(self);
    events->closed(context);
}

static void on_handle_closed(uv_handle_t *handle)
{
    let_go(handle->data);
}

void wire_stream_close(struct wire_stream *self)
{
    if (self->closing)
        return;
    self->closing = true;
    uv_close((uv_handle_t *)&self->tcp, on_handle_closed);
    uv_close((uv_handle_t *)&self->timer, on_handle_closed);
}

static void end(struct wire_stream *self, int status)
{
    if (self->closing || self->ended)
        return;
    self->ended = true;
    uv_timer_stop(&self->timer);
    if (self->reading)
        uv_read_stop((uv_stream_t *)&self->tcp);
    self->events->ended(self->context, status);
}

static void on_timer(uv_timer_t *timer)
{
    struct wire_stream *self = timer->data;
    end(self, self->broken != 0 ? self->broken : UV_ETIMEDOUT);
}

void wire_stream_timeout(struct wire_stream *self, uint64_t timeout_ms)
{
    if (self->closing || self->ended || self->broken != 0)
        return;
    if (timeout_ms == 0)
        uv_timer_stop(&self->timer);
    else
        uv_timer_start(&self->timer, on_timer, timeout_ms, 0);
}

/* Tells the owner on the next turn of the loop: it may be in the middle of something now. */
static void break_later(struct wire_stream *self, int status)
{
    if (self->broken != 0 || self->closing)
        return;
    self->broken = status;
    uv_timer_start(&self->timer, on_timer, 0, 0);
}

/* --- beginnings
 * --------------------------------------------------------------------------------------------------- */

static struct wire_stream *stream_new(uv_loop_t *loop, struct tls *tls, bool plain, bool outgoing,
                                      const struct wire_stream_events *events, void *context)
{
    struct wire_stream *self = memory_zero(1, sizeof *self);
    self->events = events;
    self->context = context;
    bytes_init(&self->flying, 0);
    bytes_init(&self->pending, 0);
    bytes_init(&self->clear, 0);
    self->outgoing = outgoing;
    self->owner_tls = tls;
    if (tls && !plain) {
        self->tls = tls_session_new(tls, !outgoing);
        self->cipher = memory_new(CIPHER_BYTES);
    }
    uv_tcp_init(loop, &self->tcp); /* neither can fail: no socket is made yet */
    uv_timer_init(loop, &self->timer);
    self->tcp.data = self;
    self->timer.data = self;
    self->holds = 2;
    return self;
}

/* Failing to set one of these makes a connection slower to notice trouble, not wrong. */
uint32_t wire_stream_round_trip_ms(const struct wire_stream *self)
{
    struct tcp_info info = {0};
    socklen_t bytes = sizeof info;
    uv_os_fd_t fd;
    if (uv_fileno((const uv_handle_t *)&self->tcp, &fd) != 0 ||
        getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) != 0)
        return 0;
    return info.tcpi_rtt / 1000;
}

static void set_options(struct wire_stream *self)
{
    uv_os_fd_t fd;
    uv_tcp_nodelay(&self->tcp, 1);
    uv_tcp_keepalive(&self->tcp, 1, 1);
    if (uv_fileno((uv_handle_t *)&self->tcp, &fd) != 0)
        return;
    const int interval_s = 1, probes = 3;
    const unsigned user_timeout_ms = USER_TIMEOUT_MS + ROUND_TRIPS * wire_stream_round_trip_ms(self);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof interval_s);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &user_timeout_ms, sizeof user_timeout_ms);
}

static void on_room(uv_handle_t *handle, size_t suggested, uv_buf_t *out)
{
    struct wire_stream *self = handle->data;
    uint8_t *data = NULL;
    size_t length = 0;
    (void)suggested;
    if (self->tls) {
        *out = uv_buf_init((char *)self->cipher, CIPHER_BYTES);
        return;
    }
    self->events->room(self->context, &data, &length);
    CHECK(length > 0, "a stream's owner has no room");
    *out = uv_buf_init((char *)data, (unsigned)length);
}

static void send_cipher(struct wire_stream *self);

/* What was decrypted goes to the owner as if it had just been read. */
static void hand_over(struct wire_stream *self)
{
    size_t at = 0;
    while (at < self->clear.length && !self->closing && !self->ended) {
        uint8_t *data = NULL;
        size_t room = 0, left = self->clear.length - at;
        self->events->room(self->context, &data, &room);
        const size_t length = room < left ? room : left;
        CHECK(length > 0, "a stream's owner has no room");
        memcpy(data, self->clear.data + at, length);
        at += length;
        self->events->received(self->context, length);
    }
    bytes_clear(&self->clear);
}

/** The first byte tells. What has come goes to the owner as it is. @return false: it is TLS, or has to be */
static bool take_plain(struct wire_stream *self, size_t length)
{
    if (self->outgoing || self->shaking || length == 0 || self->cipher[0] == TLS_HANDSHAKE ||
        !tls_allows_plain(self->owner_tls))
        return false;
    tls_session_free(self->tls);
    self->tls = NULL;
    bytes_append(&self->clear, self->cipher, length);
    hand_over(self);
    return true;
}

/* Goes on with the handshake, and then with what was said. */
static void decrypt(struct wire_stream *self, size_t length)
{
    struct error error = {0};
    if (take_plain(self, length))
        return;
    self->shaking = true;
    const bool was_open = tls_session_is_open(self->tls);
    const enum error_code code =
        tls_session_take(self->tls, span_of(self->cipher, length), &self->clear, &error);
    send_cipher(self); /* an alert, too */
    if (code == ERROR_OK && !was_open && self->outgoing && tls_session_is_open(self->tls))
        self->events->connected(self->context);
    if (code == ERROR_OK || code == ERROR_CLOSED)
        hand_over(self);
    else /* what came before in the same piece isn't answered: Raft sends again */
        snprintf(self->fault, sizeof self->fault, "%s", error.message);
    if (code != ERROR_OK)
        end(self, code == ERROR_CLOSED ? UV_EOF : UV_EPROTO);
}

static void on_read(uv_stream_t *tcp, ssize_t length, const uv_buf_t *room)
{
    struct wire_stream *self = tcp->data;
    (void)room;
    if (length < 0)
        end(self, (int)length);
    else if (length > 0 && !self->closing && !self->ended && self->tls)
        decrypt(self, (size_t)length);
    else if (!self->tls && !tls_allows_plain(self->owner_tls))
        end(self, UV_EPROTO); /* everybody has been turned over: the next one is encrypted */
    else if (length > 0 && !self->closing && !self->ended)
        self->events->received(self->context, (size_t)length);
}

static int start_reading(struct wire_stream *self)
{
    set_options(self);
    const int status = uv_read_start((uv_stream_t *)&self->tcp, on_room, on_read);
    self->reading = status == 0;
    return status;
}

static void on_connected(uv_connect_t *request, int status)
{
    struct wire_stream *self = request->handle->data;
    if (self->closing)
        return;
    if (status == 0)
        status = start_reading(self);
    if (status != 0) {
        end(self, status);
    } else if (self->tls) {
        wire_stream_timeout(self, SHAKE_MS);
        decrypt(self, 0); /* our hello */
    } else {
        self->events->connected(self->context);
    }
}

static void connect_to(struct wire_stream *self, const struct sockaddr *address)
{
    const int status = uv_tcp_connect(&self->connect, &self->tcp, address, on_connected);
    if (status != 0)
        break_later(self, status);
    else
        wire_stream_timeout(self, (self->attempt % CONNECT_FAR == 1 ? CONNECT_FAR_MS : CONNECT_MS) +
                                      ROUND_TRIPS * self->round_trip_ms);
}

/* A name may have addresses of which only some are listened on (localhost is ::1 and 127.0.0.1). */
static void connect_to_one(struct wire_stream *self, struct resolver_answer *found)
{
    struct sockaddr_storage *address = &found->addresses[self->attempt % found->count];
    if (address->ss_family == AF_INET6)
        ((struct sockaddr_in6 *)address)->sin6_port = htons(self->port);
    else
        ((struct sockaddr_in *)address)->sin_port = htons(self->port);
    connect_to(self, (const struct sockaddr *)address);
}

static void resolve(struct wire_stream *self);

static void on_resolve_again(uv_timer_t *timer)
{
    resolve(timer->data);
}

static void resolve(struct wire_stream *self)
{
    struct resolver_answer found;
    const enum error_code code = resolver_find(self->host, &found, NULL);
    if (code == ERROR_OK)
        connect_to_one(self, &found);
    else if (code == ERROR_NOT_FOUND)
        break_later(self, UV_EAI_NONAME);
    else if (code != ERROR_BUSY)
        break_later(self, UV_EAI_AGAIN);
    else if (uv_now(self->timer.loop) >= self->resolve_until_ms)
        break_later(self, UV_ETIMEDOUT);
    else
        uv_timer_start(&self->timer, on_resolve_again, RESOLVER_ASK_AGAIN_MS, 0);
}

struct wire_stream *wire_stream_connect(uv_loop_t *loop, struct tls *tls, const char *address,
                                        uint32_t attempt, uint32_t round_trip_ms,
                                        const struct wire_stream_events *events, void *context)
{
    /* Where some don't speak TLS yet, it is tried in turns, with each of a name's two addresses. */
    const bool is_plain = tls_allows_plain(tls) && (attempt / 2) % 2 == 1;
    struct wire_stream *self = stream_new(loop, tls, is_plain, true, events, context);
    char port[6];
    self->attempt = attempt;
    self->round_trip_ms = round_trip_ms;
    self->resolve_until_ms = uv_now(loop) + RESOLVE_MS;
    if (wire_address_split(address, self->host, port) && self->host[0] != '\0') {
        self->port = (uint16_t)atoi(port);
        resolve(self);
    } else {
        break_later(self, UV_EINVAL);
    }
    return self;
}

void wire_stream_doubt(const struct wire_stream *self)
{
    resolver_doubt(self->host);
}

struct wire_stream *wire_stream_accept(uv_loop_t *loop, struct tls *tls, uv_stream_t *listener,
                                       const struct wire_stream_events *events, void *context)
{
    struct wire_stream *self = stream_new(loop, tls, false, false, events, context);
    int status = uv_accept(listener, (uv_stream_t *)&self->tcp);
    if (status == 0)
        status = start_reading(self);
    if (status != 0)
        break_later(self, status);
    return self;
}

/* --- writing
 * ------------------------------------------------------------------------------------------------------ */

static void fly(struct wire_stream *self);

static void on_written(uv_write_t *request, int status)
{
    struct wire_stream *self = request->handle->data;
    if (self->flying.capacity > KEEP_BYTES)
        bytes_done(&self->flying);
    bytes_clear(&self->flying);
    if (self->closing || self->ended)
        return;
    if (status != 0)
        end(self, status);
    else if (self->pending.length > 0)
        fly(self);
}

/* What is pending becomes what flies. */
static void fly(struct wire_stream *self)
{
    const struct bytes idle = self->flying;
    CHECK(idle.length == 0, "two writes at a time");
    self->flying = self->pending;
    self->pending = idle;
    const uv_buf_t buffer = uv_buf_init((char *)self->flying.data, (unsigned)self->flying.length);
    const int status = uv_write(&self->write, (uv_stream_t *)&self->tcp, &buffer, 1, on_written);
    if (status != 0)
        break_later(self, status);
}

size_t wire_stream_queued(const struct wire_stream *self)
{
    return uv_stream_get_write_queue_size((const uv_stream_t *)&self->tcp) + self->pending.length;
}

static void append_from(struct bytes *out, struct span span, size_t from)
{
    if (from < span.bytes)
        bytes_append(out, (const uint8_t *)span.data + from, span.bytes - from);
}

/* @return ERROR_UNAVAILABLE: it broke */
static enum error_code send_bytes(struct wire_stream *self, struct span head, struct span body)
{
    const size_t queued = wire_stream_queued(self);
    size_t written = 0;
    if (queued == 0 && self->flying.length == 0) {
        const uv_buf_t buffers[2] = {uv_buf_init((char *)(uintptr_t)head.data, (unsigned)head.bytes),
                                     uv_buf_init((char *)(uintptr_t)body.data, (unsigned)body.bytes)};
        const int status = uv_try_write((uv_stream_t *)&self->tcp, buffers, 2);
        if (status < 0 && status != UV_EAGAIN) {
            break_later(self, status);
            return ERROR_UNAVAILABLE;
        }
        written = status < 0 ? 0 : (size_t)status;
        if (written == head.bytes + body.bytes)
            return ERROR_OK;
    }
    append_from(&self->pending, head, written);
    append_from(&self->pending, body, written > head.bytes ? written - head.bytes : 0);
    if (self->flying.length == 0)
        fly(self);
    return ERROR_OK;
}

static void send_cipher(struct wire_stream *self)
{
    struct bytes *out = tls_session_out(self->tls);
    if (out->length > 0 && !self->closing && !self->ended && self->broken == 0)
        (void)send_bytes(self, bytes_span(out), (struct span){0}); /* where it fails, the end follows */
    if (out->capacity > KEEP_BYTES)
        bytes_done(out);
    bytes_clear(out);
}

/* A small frame is one record, which costs half of two. */
static void encrypt(struct wire_stream *self, struct span head, struct span body)
{
    bool said;
    if (head.bytes + body.bytes <= RECORD_BYTES) {
        uint8_t record[RECORD_BYTES];
        memcpy(record, head.data, head.bytes);
        memcpy(record + head.bytes, body.data, body.bytes);
        said = tls_session_say(self->tls, span_of(record, head.bytes + body.bytes));
    } else {
        said = tls_session_say(self->tls, head) && tls_session_say(self->tls, body);
    }
    send_cipher(self);
    if (!said)
        break_later(self, UV_EPROTO);
}

enum error_code wire_stream_write(struct wire_stream *self, struct span head, struct span body,
                                  size_t queued_max)
{
    if (self->closing || self->ended || self->broken != 0)
        return ERROR_UNAVAILABLE;
    const size_t queued = wire_stream_queued(self);
    if (queued > 0 && queued + head.bytes + body.bytes > queued_max)
        return ERROR_BUSY;
    if (!self->tls)
        return send_bytes(self, head, body);
    encrypt(self, head, body);
    return self->broken == 0 ? ERROR_OK : ERROR_UNAVAILABLE;
}

const char *wire_stream_removed(const struct wire_stream *self)
{
    return self->tls ? tls_session_removed(self->tls) : "";
}

const char *wire_stream_fault(const struct wire_stream *self)
{
    return self->fault;
}

/* --- addresses
 * ---------------------------------------------------------------------------------------------------- */

void wire_stream_remote(const struct wire_stream *self, char *out, size_t out_bytes)
{
    struct sockaddr_storage address;
    int length = sizeof address;
    char ip[INET6_ADDRSTRLEN] = "";
    snprintf(out, out_bytes, "unknown");
    if (uv_tcp_getpeername(&self->tcp, (struct sockaddr *)&address, &length) != 0)
        return;
    if (address.ss_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)&address;
        uv_ip6_name(v6, ip, sizeof ip);
        snprintf(out, out_bytes, "[%s]:%u", ip, ntohs(v6->sin6_port));
    } else {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)&address;
        uv_ip4_name(v4, ip, sizeof ip);
        snprintf(out, out_bytes, "%s:%u", ip, ntohs(v4->sin_port));
    }
}

static enum error_code socket_error(const char *address, const char *act, struct error *error)
{
    if (errno == EADDRINUSE)
        return error_set(error, ERROR_LOCKED, "address %s is in use by another process", address);
    return error_set(error, ERROR_IO, "can't %s %s: %s", act, address, strerror(errno));
}

static enum error_code listen_on(int fd, const char *address, const struct addrinfo *found,
                                 struct error *error)
{
    const int on = 1;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on); /* connections of an earlier start may linger */
    if (bind(fd, found->ai_addr, found->ai_addrlen) != 0)
        return socket_error(address, "bind", error);
    if (listen(fd, BACKLOG) != 0)
        return socket_error(address, "listen on", error);
    return ERROR_OK;
}

static uint16_t bound_port(int fd)
{
    struct sockaddr_storage address;
    socklen_t length = sizeof address;
    if (getsockname(fd, (struct sockaddr *)&address, &length) != 0)
        return 0;
    return ntohs(address.ss_family == AF_INET6 ? ((const struct sockaddr_in6 *)&address)->sin6_port
                                               : ((const struct sockaddr_in *)&address)->sin_port);
}

enum error_code wire_listen_socket(const char *address, int *out, uint16_t *port_out, struct error *error)
{
    char host[ADDRESS_BYTES_MAX], port[6];
    if (!wire_address_split(address, host, port))
        return error_set(error, ERROR_INVALID, "\"%s\" is not host:port", address);
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    struct addrinfo *found;
    const int status = getaddrinfo(host[0] == '\0' ? NULL : host, port, &hints, &found);
    if (status != 0)
        return error_set(error, ERROR_UNAVAILABLE, "can't resolve %s: %s", address, gai_strerror(status));
    const int fd = socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    enum error_code code =
        fd < 0 ? socket_error(address, "make a socket for", error) : listen_on(fd, address, found, error);
    freeaddrinfo(found);
    if (code != ERROR_OK) {
        if (fd >= 0)
            close(fd);
        return code;
    }
    *out = fd;
    *port_out = bound_port(fd);
    return ERROR_OK;
}
