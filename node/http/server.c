/* How a request comes in: sockets, limits, deadlines, header and body; what it means is router.c's business.
 *
 * libmicrohttpd calls handle() first when the headers are there, then with pieces of the body, then once more
 * with none until there is an answer: at the second such call the request is served. A request that waited
 * (request.c) comes back through the same call.
 *
 * Why not at the first one: a connection that is suspended while the library reads goes on reading when it is
 * awake. A client that has shut down its side (nc -N) would be taken for gone, and never hear its answer. */
#include "node/http/server.h"

#include <errno.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/crypto/authority.h"
#include "base/crypto/tls.h"
#include "base/logger.h"
#include "node/api/attention/routes_attention.h"
#include "node/api/openapi.h"
#include "node/flags/evaluator.h"
#include "node/http/access.h"
#include "node/http/admission.h"
#include "node/http/count.h"
#include "node/http/descriptors.h"
#include "node/http/guard.h"
#include "node/http/headers.h"
#include "node/http/lane.h"
#include "node/http/listener.h"
#include "node/http/pages.h"
#include "node/http/parking.h"
#include "node/http/problem.h"
#include "node/http/repeats.h"
#include "node/http/request.h"
#include "node/http/router.h"
#include "node/http/server_internal.h"
#include "node/http/strangers.h"
#include "node/http/stream.h"
#include "node/http/target.h"

/* Fuzzed by: route */

#define THREADS_DEFAULT             2u
#define CONNECTIONS_DEFAULT         16384u
#define CONNECTIONS_ADDRESS_DEFAULT 1024u
#define BODY_BYTES_DEFAULT          (1024u * 1024u)
#define HEADER_TIMEOUT_DEFAULT_S    10u
#define WRITE_TIMEOUT_DEFAULT_MS    5000u
#define IDLE_TIMEOUT_DEFAULT_S      60u
#define HEADER_BYTES_DEFAULT        (32u * 1024u) /* request line, headers, what is read and written at once */
#define THAW_LOOK_MS                5u
#define LIBRARY_EVENTS_MAX          128 /* that libmicrohttpd asks epoll for at once */

/** A way in, with threads of its own. */
struct door {
    struct http_server *server;
    struct tls *tls; /* NULL: plain HTTP */
    struct MHD_Daemon *daemon;
    struct listener *listener;
};
enum {
    DOOR_MAIN,
    DOOR_PLAIN, /* who came to the main one without TLS, while a cluster is turned over */
    DOOR_OWN,   /* shows a certificate of the operator's own */
    DOOR_COUNT
};

struct http_server {
    struct http_options options;
    struct door doors[DOOR_COUNT];
    _Atomic uint64_t frozen_until_ms;
    struct guard *guard;
    struct parking *parking;
    struct admission *admission;
    struct http_count *count;
    struct lane *lanes[LANE_COUNT];
    struct stream_hub *streams;
    struct evaluator *evaluator;
    struct repeats *repeats;
    struct surveys *surveys;
    struct strangers *strangers;
    uint16_t port;
    atomic_bool quiesced;
    _Atomic uint32_t busy;  /* requests between their headers and the end of their answer */
    _Atomic uint32_t calls; /* of the service, under way */
    struct bytes openapi;   /* made once */
    char *origins;          /* of pages that may evaluate flags; NULL: none */
    char *ofrep_url;        /* NULL: none */
    char **names;           /* addresses under which it is known; NULL after the last */
};

/* --- what requests ask of their server --- */

void server_call_begin(struct http_server *self)
{
    atomic_fetch_add(&self->calls, 1);
}

void server_call_end(struct http_server *self)
{
    CHECK(atomic_fetch_sub(&self->calls, 1) > 0, "more answers than calls");
}

bool server_quiesced(const struct http_server *self)
{
    return atomic_load(&self->quiesced);
}

uint64_t server_write_timeout_ms(const struct http_server *self)
{
    return self->options.write_timeout_ms;
}

struct strangers *server_strangers(struct http_server *self)
{
    return self->strangers;
}

struct surveys *server_surveys(struct http_server *self)
{
    return self->surveys;
}

struct lane *server_lane(struct http_server *self, enum lane_kind kind)
{
    return self->lanes[kind];
}

uint64_t server_cut_total(const struct http_server *self)
{
    return guard_cut_total(self->guard);
}

void server_count(const struct http_server *self, struct metrics_http *out)
{
    http_count_read(self->count, out);
    out->in_flight = atomic_load(&self->busy);
    out->cut = guard_cut_total(self->guard);
    out->displaced = guard_displaced_total(self->guard);
    admission_count(self->admission, out);
}

struct span server_openapi(const struct http_server *self)
{
    return bytes_span(&self->openapi);
}

struct stream_hub *server_streams(struct http_server *self)
{
    return self->streams;
}

struct repeats *server_repeats(struct http_server *self)
{
    return self->repeats;
}

struct evaluator *server_evaluator(struct http_server *self)
{
    return self->evaluator;
}

struct local_switches *server_local_switches(const struct http_server *self)
{
    return self->options.local_switches;
}

struct files *server_files(const struct http_server *self)
{
    return self->options.files;
}

const char *server_origins(const struct http_server *self)
{
    return self->origins;
}

const char *server_ofrep_url(const struct http_server *self)
{
    return self->ofrep_url;
}

const char *const *server_names(const struct http_server *self)
{
    return (const char *const *)self->names;
}

/* --- connections and their deadlines --- */

struct connection {
    struct http_server *server;
    struct parked parked;
    struct guarded *guarded;
    struct admission_ticket *ticket;
    struct tls_socket *tls; /* NULL: plain HTTP */
    bool has_released_pages;
};

static struct connection *connection_of(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    CHECK(info != NULL && info->socket_context != NULL, "a connection without its guard");
    return info->socket_context;
}

static struct guarded *guarded_of(struct MHD_Connection *connection)
{
    return connection_of(connection)->guarded;
}

bool server_is_secure(const struct http_server *self)
{
    return self->options.tls != NULL;
}

bool server_allows_plain(const struct http_server *self)
{
    return tls_allows_plain(self->options.tls);
}

uint64_t server_certificate_end_ms(const struct http_server *self)
{
    struct tls *shown = self->options.own_tls != NULL ? self->options.own_tls : self->options.tls;
    return shown != NULL ? tls_end_s(shown) * 1000 : 0;
}

bool server_is_encrypted(struct MHD_Connection *connection)
{
    return connection_of(connection)->tls != NULL;
}

const struct authority *server_authority(const struct http_server *self)
{
    return self->options.authority != NULL ? atomic_load(&self->options.authority->now) : NULL;
}

const struct tls_peer *server_peer(struct MHD_Connection *connection, struct error *error)
{
    struct tls_socket *tls = connection_of(connection)->tls;
    if (tls != NULL)
        return tls_socket_peer(tls, error);
    (void)error_set(error, ERROR_NOT_FOUND, "nothing is encrypted");
    return NULL;
}

#define TO_PLAIN                                                                                             \
    "{\"type\": \"urn:autonomy:problem:https_required\", \"title\": \"Https required\", \"status\": 400, "   \
    "\"code\": \"https_required\", \"detail\": \"this port speaks HTTPS: begin the URL with https://\"}\n"

/** Somebody came without TLS, while some nodes don't speak it yet: as if he had come to the other daemon. */
static void take_plain(void *context, int fd)
{
    const struct connection *own = context;
    const struct door *door = &own->server->doors[DOOR_PLAIN];
    struct sockaddr_storage address;
    socklen_t bytes = sizeof address;
    if (getpeername(fd, (struct sockaddr *)&address, &bytes) != 0) {
        close(fd);
        return;
    }
    listener_joined(door->listener);
    if (MHD_add_connection(door->daemon, fd, (struct sockaddr *)&address, bytes) != MHD_YES)
        listener_left(door->listener);
}

static bool park_connection(void *context)
{
    struct connection *own = context;
    return parking_add(own->server->parking, &own->parked);
}

static struct tls_socket *secure(const struct door *door, struct MHD_Connection *connection, int fd,
                                 struct connection *own)
{
    static const char to_plain[] =
        "HTTP/1.1 400 Bad Request\r\nContent-Type: " PROBLEM_CONTENT_TYPE "\r\nConnection: close\r\n"
        "Content-Length: 181\r\n\r\n" TO_PLAIN;
    _Static_assert(sizeof TO_PLAIN - 1 == 181, "its Content-Length");
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    const struct tls_server server = {.plain_answer = span_text(to_plain),
                                      .take_plain = take_plain,
                                      .park = park_connection,
                                      .context = own};
    own->server = door->server;
    own->parked = (struct parked){.connection = connection, .fd = fd};
    link_init(&own->parked.link);
    CHECK(info != NULL && info->tls_session != NULL, "a connection without its session");
    return tls_socket_new(door->tls, info->tls_session, fd, &server);
}

void server_connection_deadline(struct MHD_Connection *connection, uint64_t seconds)
{
    guard_deadline(guarded_of(connection), seconds == 0 ? 0 : clock_monotonic_ms() + seconds * 1000);
}

static uint32_t listener_number(const struct door *door)
{
    return door == &door->server->doors[DOOR_OWN] ? 1 : 0;
}

static void on_connection(void *context, struct MHD_Connection *connection, void **socket_context,
                          enum MHD_ConnectionNotificationCode code)
{
    struct door *door = context;
    struct http_server *self = door->server;
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        const union MHD_ConnectionInfo *info =
            MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
        CHECK(info != NULL, "a connection without a socket");
        struct connection *fresh = memory_zero(1, sizeof *fresh);
        const int fd = info->connect_fd;
        fresh->guarded = guard_enter(self->guard, fd, door->listener,
                                     clock_monotonic_ms() + (uint64_t)self->options.header_timeout_s * 1000);
        info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
        CHECK(info != NULL, "a connection without an address");
        fresh->ticket = admission_enter(self->admission, listener_number(door), fd, info->client_addr);
        if (door->tls != NULL)
            fresh->tls = secure(door, connection, fd, fresh);
        else /* with TLS it reads until nothing is left, and so sees every end */
            guard_watch_end(self->guard, fresh->guarded);
        *socket_context = fresh;
        return;
    }
    struct connection *ended = *socket_context;
    guard_leave(self->guard, ended->guarded);
    admission_leave(self->admission, ended->ticket);
    tls_socket_free(ended->tls); /* the library has ended the session before */
    free(ended);
    *socket_context = NULL;
    listener_left(door->listener);
}

/* The request line is there: its headers have their time from now. */
static void *on_request_line(void *context, const char *uri, struct MHD_Connection *connection)
{
    struct http_server *self = context;
    (void)uri;
    server_connection_deadline(connection, self->options.header_timeout_s);
    return NULL;
}

/* At level debug, one line a request: what was asked, by whom, how it ended and how long it took. */
static void log_request(const struct request *request, enum MHD_RequestTerminationCode why)
{
    char method[64], actor[2 * PRINCIPAL_BYTES_MAX];
    log_debug("http", why == MHD_REQUEST_TERMINATED_COMPLETED_OK ? "answered" : "broken off",
              "method=%s route=%s status=%u ms=%llu actor=%s request=%s",
              logger_quote(request->method, method, sizeof(method)),
              request->route != NULL ? request->route->path : "none", request->answer.status,
              (unsigned long long)(clock_monotonic_ms() - request->started_ms),
              logger_quote(request->principal, actor, sizeof(actor)), request->request_id);
}

static void on_completed(void *context, struct MHD_Connection *connection, void **slot,
                         enum MHD_RequestTerminationCode why)
{
    struct http_server *self = context;
    struct request *request = *slot;
    if (request == NULL)
        return;
    if (logger_wants(LOGGER_DEBUG))
        log_request(request, why);
    http_count_request(self->count, request, why == MHD_REQUEST_TERMINATED_COMPLETED_OK);
    if (why == MHD_REQUEST_TERMINATED_COMPLETED_OK && request->delivered != NULL)
        request->delivered(request);
    struct connection *own = connection_of(connection);
    admission_end_request(self->admission, own->ticket);
    if (request_is_host_poll(request) && !own->has_released_pages) {
        own->has_released_pages = true;
        pages_release_next_buffer();
    }
    request_free(request);
    *slot = NULL;
    guard_rest(own->guarded, clock_monotonic_ms(), self->options.idle_timeout_s * 1000);
    atomic_fetch_sub(&self->busy, 1);
}

/* --- one request --- */

static size_t keep_escapes(void *context, struct MHD_Connection *connection, char *text)
{
    (void)context;
    (void)connection;
    return strlen(text); /* text_unescape() decodes, and refuses what isn't text */
}

/* A request that will be refused is answered before its body when the client waits for our word, or when the body
 * is too long to be read just to be polite; else it is read and thrown away, so that the client reads the answer. */
static bool refuse_unread(struct http_server *self, struct request *request)
{
    uint64_t length = 0;
    const char *text = request_header(request, "Content-Length");
    if (text != NULL)
        (void)!parse_u64(text, UINT64_MAX, &length);
    request->body_dropped = request->expects ? request->answer.ready || length > self->options.body_bytes_max
                                             : length > http_drain_bytes(self->options.body_bytes_max);
    return request->body_dropped;
}

static void refuse_body(struct http_server *self, struct request *request)
{
    if (request->answer.ready)
        return;
    problem_answer(request, 413, "too_big", "the body is longer than %u bytes", self->options.body_bytes_max);
}

static enum MHD_Result begin_request(struct http_server *self, struct MHD_Connection *connection,
                                     const char *url, const char *method, const char *version, void **slot)
{
    struct request *request = request_new(self, self->options.service, connection, method);
    *slot = request;
    request->started_ms = clock_monotonic_ms();
    request->started_us = clock_monotonic_us();
    atomic_fetch_add(&self->busy, 1);
    server_connection_deadline(connection, (uint64_t)self->options.header_timeout_s * 3);

    const bool is_secure = server_is_secure(self);
    request->stranger = is_secure; /* until access_check() knows better */
    request_make_id(request, request->request_id);
    if (!headers_read(request, http_target_path(url), version))
        return answer_send(request);
    if (!request->answer.ready)
        target_find_route(request, http_target_path(url));
    admission_check_address(self->admission, connection_of(connection)->ticket, request);
    if (!request->answer.ready)
        target_read_query(request);
    /* Last, since access_settle() may have to wait, which a request that has its answer can't. */
    if (is_secure && !request->answer.ready)
        access_check(request);
    if (refuse_unread(self, request)) {
        refuse_body(self, request);
        return answer_send(request);
    }
    if (request->doubted)
        access_settle(request);
    return MHD_YES;
}

/* @return false: the client sends without end, and is cut */
static bool take_body(struct http_server *self, struct request *request, const char *data, size_t length)
{
    request->received_bytes += length;
    if (request->received_bytes > self->options.body_bytes_max) {
        request->body_dropped = true;
        bytes_clear(&request->body);
        return request->received_bytes <= http_drain_bytes(self->options.body_bytes_max);
    }
    if (!request->answer.ready)
        bytes_append(&request->body, data, length);
    return true;
}

static void serve(struct http_server *self, struct request *request)
{
    request_then_fn *then = request->then;
    request->then = NULL;
    if (then != NULL)
        then(request);
    else if (request->body_dropped)
        refuse_body(self, request);
    else if (!request->answer.ready && server_quiesced(self))
        problem_answer(request, 503, "closed", "this node is shutting down");
    else if (!request->answer.ready &&
             admission_begin_request(self->admission, connection_of(request->connection)->ticket, request))
        route_serve(request);
}

void http_server_freeze(struct http_server *self, uint64_t until_ms)
{
    self->frozen_until_ms = until_ms;
}

static void wait_while_frozen(const struct http_server *self)
{
    while (self->frozen_until_ms != 0 && clock_monotonic_ms() < self->frozen_until_ms &&
           !server_quiesced(self))
        clock_sleep(THAW_LOOK_MS);
}

static enum MHD_Result handle(void *context, struct MHD_Connection *connection, const char *url,
                              const char *method, const char *version, const char *data, size_t *data_bytes,
                              void **slot)
{
    struct http_server *self = context;
    struct request *request = *slot;
    wait_while_frozen(self);
    if (request == NULL)
        return begin_request(self, connection, url, method, version, slot);
    if (request->doubted) { /* its body hasn't been read */
        request->waiting = false;
        serve(self, request);
        return MHD_YES;
    }
    if (*data_bytes > 0) {
        bool going_on = take_body(self, request, data, *data_bytes);
        *data_bytes = 0;
        return going_on ? MHD_YES : MHD_NO;
    }
    if (!request->whole) {
        request->whole = true;
        return MHD_YES; /* handle() comes again at once, and the library has stopped reading by then */
    }
    server_connection_deadline(connection, 0);
    request->waiting = false;
    serve(self, request);
    if (request->waiting)
        return MHD_YES; /* handle() comes again when the connection is awake */
    if (!request->answer.endless)
        guard_taking(guarded_of(connection), clock_monotonic_ms(), self->options.idle_timeout_s * 1000);
    return answer_send(request);
}

/* --- opening and closing --- */

static void log_line(void *context, const char *format, va_list arguments)
{
    char text[512], quoted[1100];
    (void)context;
    vsnprintf(text, sizeof(text), format, arguments);
    text[strcspn(text, "\r\n")] = '\0';
    log_debug("http", "libmicrohttpd", "text=%s", logger_quote(text, quoted, sizeof(quoted)));
}

static void fill_in(struct http_options *options)
{
    struct {
        uint32_t *value, otherwise;
    } rows[] = {
        {&options->threads, THREADS_DEFAULT},
        {&options->connections_max, CONNECTIONS_DEFAULT},
        {&options->connections_per_address_max, CONNECTIONS_ADDRESS_DEFAULT},
        {&options->body_bytes_max, BODY_BYTES_DEFAULT},
        {&options->header_bytes_max, HEADER_BYTES_DEFAULT},
        {&options->header_timeout_s, HEADER_TIMEOUT_DEFAULT_S},
        {&options->idle_timeout_s, IDLE_TIMEOUT_DEFAULT_S},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (*rows[i].value == 0)
            *rows[i].value = rows[i].otherwise;
    if (options->write_timeout_ms == 0)
        options->write_timeout_ms = WRITE_TIMEOUT_DEFAULT_MS;
}

/* libmicrohttpd wants some certificate; each session gets its own (base/crypto/tls.h). */
static int no_certificate(void)
{
    return -1;
}

/* Takes the place of the C library's. When libmicrohttpd (0.9.75 to 1.0.1) gets as many events as it asked for, it waits for
 * more before it serves them: 128 requests that come at once would hang until another one comes. So it gets one less. */
int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout)
{
    return epoll_pwait(epfd, events, maxevents - (maxevents == LIBRARY_EVENTS_MAX), timeout, NULL);
}

/* It has no socket to listen at and no bound of connections, which are the listener's, and no timeout, which
 * is the guard's. */
static void open_door(struct door *door)
{
    struct http_server *self = door->server;
    const struct http_options *options = &self->options;
    struct MHD_OptionItem more[3] = {{MHD_OPTION_END, 0, NULL}};
    unsigned mode = MHD_USE_EPOLL_INTERNAL_THREAD, count = 0;
    if (options->threads > 1)
        more[count++] =
            (struct MHD_OptionItem){MHD_OPTION_THREAD_POOL_SIZE, (intptr_t)options->threads, NULL};
    if (door->tls != NULL) {
        mode |= MHD_USE_TLS;
        more[count++] =
            (struct MHD_OptionItem){MHD_OPTION_HTTPS_CERT_CALLBACK2, 0, (void *)(uintptr_t)no_certificate};
    }
    more[count] = (struct MHD_OptionItem){MHD_OPTION_END, 0, NULL};
    mode |= MHD_USE_SUPPRESS_DATE_NO_CLOCK; /* answer_send() adds the date */
    door->daemon = MHD_start_daemon(
        mode | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ITC | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ERROR_LOG, 0, NULL,
        NULL, handle, self, MHD_OPTION_EXTERNAL_LOGGER, log_line, self, MHD_OPTION_NOTIFY_COMPLETED,
        on_completed, self, MHD_OPTION_NOTIFY_CONNECTION, on_connection, door, MHD_OPTION_CONNECTION_LIMIT,
        UINT_MAX, MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)options->header_bytes_max,
        MHD_OPTION_URI_LOG_CALLBACK, on_request_line, self, MHD_OPTION_UNESCAPE_CALLBACK, keep_escapes, self,
        MHD_OPTION_STRICT_FOR_CLIENT, 0, MHD_OPTION_ARRAY, more, MHD_OPTION_END);
    CHECK(door->daemon != NULL, "libmicrohttpd did not start: errno %d", errno);
}

static bool take_connection(void *context, int fd, const struct sockaddr *address, socklen_t address_bytes)
{
    const struct door *door = context;
    return MHD_add_connection(door->daemon, fd, address, address_bytes) == MHD_YES;
}

static void make_room(void *context)
{
    const struct door *door = context;
    if (!admission_make_room(door->server->admission, listener_number(door)))
        guard_make_room(door->server->guard, door->listener);
}

/* The texts of the options are the caller's. */
static void copy_texts(struct http_server *self, const struct http_options *options)
{
    char hostname[ADDRESS_BYTES_MAX] = "";
    size_t count = 0;
    (void)!gethostname(hostname, sizeof(hostname) - 1);
    while (options->names != NULL && options->names[count] != NULL)
        count++;
    self->names = memory_zero(count + 5, sizeof *self->names);
    for (size_t i = 0; i < count; i++)
        self->names[i] = text_copy(options->names[i]);
    self->names[count] = text_copy(options->listen_address);
    self->names[count + 1] = text_copy(hostname);
    self->names[count + 2] = options->advertise_url != NULL ? text_copy(options->advertise_url) : NULL;
    self->names[count + 3] = options->browser_url != NULL ? text_copy(options->browser_url) : NULL;
    self->origins = options->origins != NULL ? text_copy(options->origins) : NULL;
    self->ofrep_url = options->ofrep_url != NULL ? text_copy(options->ofrep_url) : NULL;
    self->options.origins = self->options.ofrep_url = self->options.browser_url = NULL;
    self->options.names = self->options.proxies = NULL;
    self->options.listen_address = self->options.advertise_url = self->options.own_listen_address = NULL;
}

static void server_free(struct http_server *self)
{
    for (char **name = self->names; *name != NULL; name++)
        free(*name);
    free(self->names);
    free(self->ofrep_url);
    free(self->origins);
    free(self);
}

/** Connections are taken from here on. @param own  NULL: there is no such listener */
static void open_doors(struct http_server *self, const struct listen_sockets *main,
                       const struct listen_sockets *own)
{
    struct door *doors = self->doors;
    struct tls *const tls[DOOR_COUNT] = {self->options.tls, NULL, self->options.own_tls};
    for (size_t i = 0; i < DOOR_COUNT; i++) {
        doors[i].server = self;
        doors[i].tls = tls[i];
    }
    doors[DOOR_MAIN].listener =
        listener_new(main, self->options.connections_max, take_connection, make_room, &doors[DOOR_MAIN]);
    doors[DOOR_PLAIN].listener = doors[DOOR_MAIN].listener;
    open_door(&doors[DOOR_MAIN]);
    if (self->options.tls != NULL) /* some members may turn out to speak no TLS */
        open_door(&doors[DOOR_PLAIN]);
    if (own != NULL) {
        doors[DOOR_OWN].listener =
            listener_new(own, self->options.connections_max, take_connection, make_room, &doors[DOOR_OWN]);
        open_door(&doors[DOOR_OWN]);
        listener_start(doors[DOOR_OWN].listener);
    }
    listener_start(doors[DOOR_MAIN].listener);
}

enum error_code http_server_open(const struct http_options *options, struct http_server **out,
                                 struct error *error)
{
    struct http_server *self = memory_zero(1, sizeof(*self));
    self->options = *options;
    copy_texts(self, options);
    fill_in(&self->options);
    descriptors_fit(&self->options);
    struct listen_sockets sockets, own = {.count = 0};
    enum error_code code = listen_open(options->listen_address, &sockets, error);
    if (code == ERROR_OK && options->own_tls != NULL) {
        code = listen_open(options->own_listen_address, &own, error);
        if (code != ERROR_OK)
            listen_close(&sockets);
    }
    if (code != ERROR_OK) {
        server_free(self);
        return code;
    }
    self->port = sockets.port;
    descriptors_widen(&self->options, sockets.fds[0]);
    bytes_init(&self->openapi, 0);
    openapi_write(service_version(), self->options.body_bytes_max, &self->openapi);
    self->guard = guard_new();
    self->parking = parking_new();
    self->admission = admission_new(self->options.connections_max, self->options.connections_per_address_max,
                                    options->proxies);
    self->count = http_count_new();
    self->repeats = repeats_new(REPEATS_BYTES_MAX);
    self->evaluator = evaluator_new(options->local_switches);
    self->strangers = strangers_new();
    self->surveys = surveys_new(options->stale_after_ms);
    for (size_t i = 0; i < LANE_COUNT; i++)
        self->lanes[i] = lane_new();
    if (self->options.streams.streams_max == 0)
        self->options.streams.streams_max = self->options.connections_max / 2;
    self->streams = stream_hub_new(self->options.service, self, &self->options.streams);
    service_subscribe(self->options.service, stream_hub_notify, self->streams);
    pages_rebind_memset();
    open_doors(self, &sockets, own.count > 0 ? &own : NULL);
    *out = self;
    return ERROR_OK;
}

uint16_t http_server_port(const struct http_server *self)
{
    return self->port;
}

uint32_t http_server_busy(const struct http_server *self)
{
    return atomic_load(&self->busy);
}

bool http_server_is_crowded(const struct http_server *self)
{
    return admission_is_crowded(self->admission);
}

void http_server_quiesce(struct http_server *self)
{
    bool was = atomic_exchange(&self->quiesced, true);
    if (!was) {
        listener_stop(self->doors[DOOR_MAIN].listener);
        if (self->doors[DOOR_OWN].listener != NULL)
            listener_stop(self->doors[DOOR_OWN].listener);
        stream_hub_quiesce(self->streams);
    }
}

void http_server_close(struct http_server *self)
{
    if (self == NULL)
        return;
    http_server_quiesce(self);
    while (atomic_load(&self->calls) > 0) /* libmicrohttpd can't stop while a connection is suspended */
        usleep(1000);
    service_subscribe(self->options.service, NULL, NULL);
    parking_stop(self->parking);
    stream_hub_stop(self->streams); /* likewise: afterwards none is */
    for (size_t i = 0; i < DOOR_COUNT; i++)
        if (self->doors[i].daemon != NULL)
            MHD_stop_daemon(self->doors[i].daemon);
    listener_free(self->doors[DOOR_MAIN].listener);
    listener_free(self->doors[DOOR_OWN].listener);
    stream_hub_free(self->streams);
    for (size_t i = 0; i < LANE_COUNT; i++)
        lane_free(self->lanes[i]);
    parking_free(self->parking);
    guard_free(self->guard);
    admission_free(self->admission);
    http_count_free(self->count);
    repeats_free(self->repeats);
    evaluator_free(self->evaluator);
    surveys_free(self->surveys);
    strangers_free(self->strangers);
    bytes_done(&self->openapi);
    server_free(self);
}
