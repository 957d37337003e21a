#include "agent/serve/serve.h"

#include <errno.h>
#include <grp.h>
#include <jansson.h>
#include <microhttpd.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk/path.h"
#include "base/net/http_head.h"
#include "base/net/listen.h"
#include "base/net/refusal.h"
#include "base/schema/json_text.h"
#include "base/schema/schema.h"

/* Not fuzzed. Input: hands on what json_parse() and libmicrohttpd have taken */

#define CONNECTION_MEMORY       (32u * 1024u)
#define CONNECTION_MEMORY_WAITS (256u * 1024u)
#define TARGET_ARENA_BYTES      (16u * CONNECTION_MEMORY_WAITS) /* for whatever fits into a request line */
#define FULL_PAUSE_MS           100u /* while this process may open no more files */

struct serve {
    struct serve_options options;
    struct listen_sockets sockets;
    struct MHD_Daemon *daemons[LISTEN_SOCKETS_MAX];

    /* Of a Unix socket: */
    pthread_t door;
    pthread_mutex_t lock; /* of these: */
    pthread_cond_t left;
    uint32_t connections;
    bool closing;
};

static const struct serve_route no_route = {0};
static const struct http_fault bad_escape = {400, "malformed",
                                             "the URL has an invalid escape or isn't UTF-8"},
                               too_long = {413, "too_big", "the body is too long"};

/* --- which route --- */

static bool fits(const struct serve_route *route, const struct serve_request *request)
{
    const size_t length = strlen(route->path);
    return (!route->method || strcmp(route->method, request->method) == 0) &&
           (route->path[length - 1] == '/' ? strncmp(route->path, request->path, length)
                                           : strcmp(route->path, request->path)) == 0;
}

/** Where there is none, the request is refused at its end. */
static void find_route(const struct serve *self, struct serve_request *request)
{
    const struct serve_route *first = self->options.tables[0].routes;
    CHECK(first, "a server has routes");
    for (const struct serve_table *table = self->options.tables; table->routes; table++)
        for (const struct serve_route *route = table->routes; route->path; route++)
            if (fits(route, request)) {
                const size_t length = strlen(route->path);
                request->route = route;
                request->context = table->context;
                request->rest = route->path[length - 1] == '/' ? request->path + length : NULL;
                return;
            }
    (void)error_set(&request->error, ERROR_NOT_FOUND, "there is no %s %.100s here; try %s %s",
                    request->method, request->path, first->method, first->path);
}

/* --- requests --- */

int serve_socket(const struct serve_request *request)
{
    return MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

const char *serve_header(const struct serve_request *request, const char *name)
{
    const char *value = MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, name);
    return value ? value : "";
}

const char *serve_text(const struct serve_request *request, const char *name)
{
    const char *text = json_string_value(json_object_get(request->arguments, name));
    return text ? text : "";
}

static bool is_refused(const struct serve_request *request)
{
    return request->fault || request->error.code != ERROR_OK;
}

static size_t keep_escapes(void *context, struct MHD_Connection *connection, char *text)
{
    (void)context, (void)connection;
    return strlen(text); /* libmicrohttpd would decode %00, and what follows it would be lost */
}

static enum MHD_Result add_argument(void *context, enum MHD_ValueKind kind, const char *name,
                                    const char *value)
{
    struct serve_request *request = context;
    const char *key = text_unescape(name, strlen(name), &request->arena);
    const char *text = value ? text_unescape(value, strlen(value), &request->arena) : "";
    (void)kind;
    if (!key || !text)
        request->fault = &bad_escape;
    else if (key[0])
        (void)json_object_set_new(request->query, key, json_string(text));
    return request->fault ? MHD_NO : MHD_YES;
}

static enum MHD_Result add_header(void *head, enum MHD_ValueKind kind, const char *name, const char *value)
{
    (void)kind;
    http_head_add(head, name, value);
    return MHD_YES;
}

static void read_target(struct serve_request *request, const char *target)
{
    const char *path = http_target_path(target);
    request->path = text_unescape(path, strlen(path), &request->arena);
    request->query = json_object();
    if (request->path)
        (void)MHD_get_connection_values(request->connection, MHD_GET_ARGUMENT_KIND, add_argument, request);
    else
        request->fault = &bad_escape;
}

/** @return false: it is answered now, without its body */
static bool begin_request(const struct serve *self, struct serve_request *request, const char *target,
                          const char *version)
{
    struct http_head head = {0};
    uint64_t length = 0;
    (void)MHD_get_connection_values(request->connection, MHD_HEADER_KIND, add_header, &head);
    request->fault = http_head_fault(&head, version);
    if (request->fault)
        return false;
    read_target(request, target);
    if (!request->fault)
        find_route(self, request);
    if (!is_refused(request) && self->options.admit && self->options.admit(request) != ERROR_OK)
        request->route = &no_route;
    request->status = request->route->status;
    if (request->route->begin && !request->route->begin(request))
        return false;
    if (!request->route->add && parse_u64(serve_header(request, "Content-Length"), UINT64_MAX, &length) &&
        length > self->options.body_bytes_max && !is_refused(request))
        request->fault = &too_long;
    return !head.expects || !is_refused(request);
}

/** @return false: the connection is cut */
static bool take_body(const struct serve *self, struct serve_request *request, struct span part)
{
    const bool is_unwanted = is_refused(request) || strcmp(request->method, MHD_HTTP_METHOD_GET) == 0;
    request->received_bytes += part.bytes;
    if (request->fault)
        return request->received_bytes <= http_drain_bytes(self->options.body_bytes_max);
    if (is_unwanted)
        return true; /* what a GET is about is in its URL */
    if (request->route->add)
        return request->route->add(request, part);
    bytes_append(&request->body, part.data, part.bytes);
    if (request->body.overflow)
        request->fault = &too_long;
    return true;
}

static void answer_request(struct serve_request *request)
{
    json_t *arguments = NULL;
    if (!request->route->raw && !request->route->add && !is_refused(request)) {
        if (request->body.length > 0)
            (void)!json_parse(bytes_span(&request->body), &arguments, &request->error);
        else
            arguments = json_incref(request->query);
    }
    request->arguments = arguments;
    if (!is_refused(request) && request->route->answer(request) == ERROR_OK)
        request->error.code = ERROR_OK; /* what a function has tried and got over */
    request->arguments = NULL;
    json_decref(arguments);
}

/* NOLINTNEXTLINE(readability-non-const-parameter): libmicrohttpd says what it takes */
static ssize_t give_nothing(void *context, uint64_t position, char *out, size_t room)
{
    (void)context, (void)position, (void)out, (void)room;
    return MHD_CONTENT_READER_END_OF_STREAM;
}

static struct MHD_Response *make_response(struct serve_request *request)
{
    size_t length;
    if (request->status != 304) {
        uint8_t *text = bytes_take(&request->text, &length);
        return MHD_create_response_from_buffer(length, text, MHD_RESPMEM_MUST_FREE);
    }
    /* Only this way does libmicrohttpd send neither a wrong length nor a last chunk. */
    struct MHD_Response *response =
        MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, 1, give_nothing, NULL, NULL);
    if (response)
        (void)MHD_set_response_options(response, MHD_RF_HTTP_1_0_COMPATIBLE_STRICT, MHD_RO_END);
    return response;
}

static void write_problem(struct serve_request *request, const struct http_fault *fault)
{
    request->status = fault->status;
    request->json = refusal_problem(fault->status, fault->code, fault->detail);
    request->type = PROBLEM_CONTENT_TYPE;
}

static enum MHD_Result send_answer(struct serve_request *request)
{
    const enum error_code code = request->error.code;
    if (request->fault)
        write_problem(request, request->fault);
    else if (code != ERROR_OK)
        write_problem(request, &(struct http_fault){refusal_status(REFUSAL_AGENT, code), error_name(code),
                                                    request->error.message});
    if (request->json) {
        bytes_clear(&request->text);
        const bool written = json_text(request->json, JSON_INDENT(2), &request->text);
        CHECK(written, "an answer has bounds");
        bytes_append_text(&request->text, "\n");
        request->type = request->type ? request->type : "application/json";
    }
    struct MHD_Response *response = make_response(request);
    CHECK(response, "out of memory");
    if (request->type)
        (void)MHD_add_response_header(response, "Content-Type", request->type);
    if (request->tag[0])
        (void)MHD_add_response_header(response, "ETag", request->tag);
    if (request->status == MHD_HTTP_UNAUTHORIZED)
        (void)MHD_add_response_header(response, "WWW-Authenticate", "Bearer");
    const enum MHD_Result result = MHD_queue_response(request->connection, request->status, response);
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result take_request(void *context, struct MHD_Connection *connection, const char *target,
                                    const char *method, const char *version, const char *data, size_t *length,
                                    void **slot)
{
    const struct serve *self = context;
    struct serve_request *request = *slot;
    if (!request) {
        *slot = request = memory_zero(1, sizeof *request);
        *request = (struct serve_request){.route = &no_route, .method = method, .connection = connection};
        arena_init(&request->arena, TARGET_ARENA_BYTES);
        bytes_init(&request->body, self->options.body_bytes_max);
        return begin_request(self, request, target, version) ? MHD_YES : send_answer(request);
    }
    if (*length == 0) {
        answer_request(request);
        return send_answer(request);
    }
    const struct span part = span_of(data, *length);
    *length = 0;
    return take_body(self, request, part) ? MHD_YES : MHD_NO;
}

static void end_request(void *context, struct MHD_Connection *connection, void **slot,
                        enum MHD_RequestTerminationCode code)
{
    struct serve_request *request = *slot;
    (void)context, (void)connection, (void)code;
    if (!request)
        return;
    if (request->route->end)
        request->route->end(request);
    json_decref(request->json);
    json_decref(request->query);
    arena_done(&request->arena);
    bytes_done(&request->text);
    bytes_done(&request->body);
    free(request);
    *slot = NULL;
}

/* --- the door of a Unix socket: who comes past the bound waits until somebody has left --- */

static void count_connection(void *context, struct MHD_Connection *connection, void **slot,
                             enum MHD_ConnectionNotificationCode code)
{
    struct serve *self = context;
    (void)connection, (void)slot;
    pthread_mutex_lock(&self->lock);
    self->connections += code == MHD_CONNECTION_NOTIFY_STARTED ? 1u : -1u;
    pthread_cond_signal(&self->left);
    pthread_mutex_unlock(&self->lock);
}

/** @return false: the server ends */
static bool wait_for_room(struct serve *self)
{
    pthread_mutex_lock(&self->lock);
    while (self->connections >= self->options.connections_max && !self->closing)
        pthread_cond_wait(&self->left, &self->lock);
    const bool open = !self->closing;
    pthread_mutex_unlock(&self->lock);
    return open;
}

static void *keep_door(void *context)
{
    struct serve *self = context;
    struct pollfd socket = {.fd = self->sockets.fds[0], .events = POLLIN};
    while (wait_for_room(self)) {
        struct sockaddr_un address;
        socklen_t length = sizeof address;
        (void)poll(&socket, 1, -1);
        const int client =
            accept4(socket.fd, (struct sockaddr *)&address, &length, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (client >= 0)
            (void)MHD_add_connection(self->daemons[0], client, (struct sockaddr *)&address, length);
        else if (errno == EMFILE || errno == ENFILE)
            clock_sleep(FULL_PAUSE_MS);
    }
    return NULL;
}

static void open_door(struct serve *self)
{
    const int failed = pthread_create(&self->door, NULL, keep_door, self);
    CHECK(failed == 0, "no thread for %s: %s", self->options.socket, strerror(failed));
}

static void close_door(struct serve *self)
{
    pthread_mutex_lock(&self->lock);
    self->closing = true;
    pthread_cond_signal(&self->left);
    pthread_mutex_unlock(&self->lock);
    (void)shutdown(self->sockets.fds[0], SHUT_RDWR); /* ends its poll() */
    pthread_join(self->door, NULL);
    close(self->sockets.fds[0]);
    (void)unlink(self->options.socket);
}

/* --- life --- */

static enum error_code listen_local(const struct serve_options *options, struct listen_sockets *out,
                                    struct error *error)
{
    const char *path = options->socket;
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct group *group = getgrnam(options->group);
    if (strlen(path) >= sizeof address.sun_path)
        return error_set(error, ERROR_INVALID, "%.200s is too long for a socket; %zu bytes are the most",
                         path, sizeof address.sun_path - 1);
    memcpy(address.sun_path, path, strlen(path) + 1);
    (void)unlink(path); /* left by an earlier process: whoever opens this one holds a lock */
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    (void)fchmod(fd, 0600); /* the file gets this mode: nobody else comes in before the group is right */
    const bool bound = bind(fd, (const struct sockaddr *)&address, sizeof address) == 0;
    if (bound && group && chown(path, (uid_t)-1, group->gr_gid) == 0)
        (void)!chmod(path, 0660);
    if (!bound || listen(fd, (int)options->connections_max) != 0) {
        (void)path_error(error, path);
        close(fd);
        return error->code;
    }
    *out = (struct listen_sockets){.count = 1, .fds = {fd}};
    return ERROR_OK;
}

static struct MHD_Daemon *start_daemon(struct serve *self, int socket)
{
    const struct serve_options *options = &self->options;
    const struct MHD_OptionItem place[] = {
        {options->socket ? MHD_OPTION_END : MHD_OPTION_LISTEN_SOCKET, socket, NULL},
        {MHD_OPTION_END, 0, NULL},
    };
    const struct MHD_OptionItem keys[] = {
        {options->pem ? MHD_OPTION_HTTPS_MEM_KEY : MHD_OPTION_END, 0, (void *)(uintptr_t)options->pem},
        {MHD_OPTION_HTTPS_MEM_CERT, 0, (void *)(uintptr_t)options->pem},
        {MHD_OPTION_END, 0, NULL},
    };
    /* Not select(): it knows no descriptor past 1023, and an agent may have more files open. Not epoll: libmicrohttpd
     * then misses a client's end that comes together with its data. */
    const unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_ITC | MHD_USE_POLL |
                           (options->socket ? MHD_USE_NO_LISTEN_SOCKET : 0u) |
                           (options->waits ? MHD_USE_THREAD_PER_CONNECTION : 0u) |
                           (options->pem ? MHD_USE_TLS : 0u);
    struct MHD_Daemon *daemon = MHD_start_daemon(
        flags, 0, NULL, NULL, take_request, self, MHD_OPTION_ARRAY, place, MHD_OPTION_CONNECTION_LIMIT,
        (options->socket ? 2 : 1) * options->connections_max, /* one that left may still count */
        MHD_OPTION_NOTIFY_CONNECTION, count_connection, self, MHD_OPTION_PER_IP_CONNECTION_LIMIT,
        options->connections_of_address_max, MHD_OPTION_CONNECTION_TIMEOUT, options->silence_s,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        (size_t)(options->waits ? CONNECTION_MEMORY_WAITS : CONNECTION_MEMORY), MHD_OPTION_NOTIFY_COMPLETED,
        end_request, NULL, MHD_OPTION_UNESCAPE_CALLBACK, keep_escapes, NULL, MHD_OPTION_ARRAY, keys,
        MHD_OPTION_END);
    CHECK(daemon, "libmicrohttpd doesn't start");
    return daemon;
}

enum error_code serve_open(const struct serve_options *options, struct serve **out, struct error *error)
{
    struct listen_sockets sockets = {0};
    if ((options->socket ? listen_local(options, &sockets, error)
                         : listen_open(options->address, &sockets, error)) != ERROR_OK)
        return error_prefix(error, "%s", options->setting);
    struct serve *self = memory_zero(1, sizeof *self);
    self->options = *options;
    self->sockets = sockets;
    pthread_mutex_init(&self->lock, NULL);
    pthread_cond_init(&self->left, NULL);
    for (uint32_t i = 0; i < sockets.count; i++)
        self->daemons[i] = start_daemon(self, sockets.fds[i]);
    if (options->socket)
        open_door(self);
    *out = self;
    return ERROR_OK;
}

void serve_close(struct serve *self)
{
    if (!self)
        return;
    if (self->options.socket)
        close_door(self);
    for (uint32_t i = 0; i < self->sockets.count; i++)
        MHD_stop_daemon(self->daemons[i]); /* and the socket that it listens at */
    pthread_cond_destroy(&self->left);
    pthread_mutex_destroy(&self->lock);
    free(self);
}
