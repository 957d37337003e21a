#include "node/client/client.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "base/check.h"
#include "base/net/resolver.h"
#include "node/client/locate.h"
#include "node/client/secure.h"

#define CONNECT_TIMEOUT_MS 1000u /* looking its name up included */

struct client_call {
    struct client *client;
    struct client_call *next, **link;
    CURL *easy;
    struct secure secure;
    char *url;
    struct curl_slist *headers, *addresses;
    struct bytes body, answer;
    uint64_t deadline_ms, connect_until_ms; /* the loop's time */
    bool waiting;                           /* for its host's address; libcurl doesn't have it yet */
    client_done_fn *done;
    void *context;
    char detail[CURL_ERROR_SIZE];
};

struct client {
    uv_loop_t *loop;
    struct tls *tls;
    struct secure_sockets sockets;
    bool is_cut;
    CURLM *multi;
    uv_timer_t *timer;
    uv_timer_t *lookup; /* runs while a call waits */
    struct client_call *calls;
    uint32_t count;
};

/* --- libcurl's wishes, carried out by libuv --- */

struct watch { /* one socket */
    uv_poll_t poll;
    struct client *client;
    curl_socket_t socket;
};

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

static void finish_calls(struct client *self);
static void on_lookup(uv_timer_t *timer);

static void on_socket(uv_poll_t *poll, int status, int events)
{
    struct watch *watch = poll->data;
    struct client *self = watch->client;
    int flags = 0, running = 0;
    if (status < 0)
        flags = CURL_CSELECT_ERR;
    if (events & UV_READABLE)
        flags |= CURL_CSELECT_IN;
    if (events & UV_WRITABLE)
        flags |= CURL_CSELECT_OUT;
    (void)curl_multi_socket_action(self->multi, watch->socket, flags, &running);
    finish_calls(self);
}

static void on_timer(uv_timer_t *timer)
{
    struct client *self = timer->data;
    int running = 0;
    (void)curl_multi_socket_action(self->multi, CURL_SOCKET_TIMEOUT, 0, &running);
    finish_calls(self);
}

static int want_timer(CURLM *multi, long timeout_ms, void *context)
{
    struct client *self = context;
    (void)multi;
    if (timeout_ms < 0)
        return uv_timer_stop(self->timer);
    /* 0 would be called at once, but never inside this callback: libcurl forbids that. */
    return uv_timer_start(self->timer, on_timer, (uint64_t)timeout_ms, 0);
}

static int want_socket(CURL *easy, curl_socket_t socket, int what, void *context, void *socket_context)
{
    struct client *self = context;
    struct watch *watch = socket_context;
    (void)easy;
    if (what == CURL_POLL_REMOVE) {
        if (watch) {
            (void)curl_multi_assign(self->multi, socket, NULL);
            uv_poll_stop(&watch->poll);
            uv_close((uv_handle_t *)&watch->poll, free_handle);
        }
        return 0;
    }
    if (!watch) {
        watch = memory_zero(1, sizeof *watch);
        watch->client = self;
        watch->socket = socket;
        if (uv_poll_init_socket(self->loop, &watch->poll, socket) != 0) {
            free(watch);
            return -1;
        }
        watch->poll.data = watch;
        (void)curl_multi_assign(self->multi, socket, watch);
    }
    int events = (what & CURL_POLL_IN ? UV_READABLE : 0) | (what & CURL_POLL_OUT ? UV_WRITABLE : 0);
    return uv_poll_start(&watch->poll, events, on_socket) == 0 ? 0 : -1;
}

/* --- calls --- */

static void call_free(struct client_call *call)
{
    struct client *self = call->client;
    *call->link = call->next;
    if (call->next)
        call->next->link = call->link;
    self->count--;
    (void)curl_multi_remove_handle(self->multi, call->easy);
    curl_easy_cleanup(call->easy);
    curl_slist_free_all(call->headers);
    curl_slist_free_all(call->addresses);
    bytes_done(&call->body);
    bytes_done(&call->answer);
    free(call->url);
    free(call);
}

void client_cancel(struct client_call *call)
{
    if (call)
        call_free(call);
}

bool client_sent(const struct client_call *call)
{
    return call->secure.sent;
}

static void describe(struct client_call *call, CURLcode code, struct client_answer *answer)
{
    long status = 0;
    (void)curl_easy_getinfo(call->easy, CURLINFO_RESPONSE_CODE, &status);
    answer->status = (uint32_t)status;
    answer->body = bytes_span(&call->answer);
    /* The code alone doesn't tell: when a kept connection dies, libcurl tries a new one, and its
     * refused port is what we hear. */
    answer->sent = client_sent(call);
    if (code == CURLE_OK)
        return;
    answer->error = call->secure.fault.code != ERROR_OK ? call->secure.fault.code
                    : code == CURLE_OPERATION_TIMEDOUT  ? ERROR_TIMEOUT
                    : call->answer.overflow             ? ERROR_TOO_BIG
                                                        : ERROR_UNAVAILABLE;
    snprintf(answer->message, sizeof answer->message, "%s: %.400s", call->url,
             call->secure.fault.code != ERROR_OK                   ? call->secure.fault.message
             : code == CURLE_GOT_NOTHING || call->secure.held_back ? "closed the connection without an answer"
             : call->detail[0]                                     ? call->detail
                                                                   : curl_easy_strerror(code));
}

/** The call is taken off before `done`, which may send the next one, but what it borrows is freed after. */
static void finish(struct client_call *call, const struct client_answer *answer)
{
    struct bytes kept = call->answer;
    client_done_fn *done = call->done;
    void *context = call->context;
    bytes_init(&call->answer, 0);
    call_free(call);
    done(context, answer);
    bytes_done(&kept);
}

static void finish_calls(struct client *self)
{
    CURLMsg *message;
    int left = 0;
    while ((message = curl_multi_info_read(self->multi, &left))) {
        if (message->msg != CURLMSG_DONE)
            continue;
        struct client_call *call = NULL;
        struct client_answer answer = {0};
        CURLcode code = message->data.result; /* the message dies with its handle */
        (void)curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, (char **)&call);
        if (secure_again(&call->secure)) {
            (void)curl_multi_remove_handle(self->multi, call->easy);
            call->waiting = true;
            uv_timer_start(self->lookup, on_lookup, 0, 0);
            continue;
        }
        describe(call, code, &answer);
        if (answer.status == 0)
            locate_doubt(call->url);
        finish(call, &answer);
    }
}

/* --- where they go --- */

static long time_left(uint64_t until_ms, uint64_t now_ms)
{
    return until_ms > now_ms ? (long)(until_ms - now_ms) : 1; /* 0 would be for ever */
}

/** Gives a call to libcurl, once it is known where its host is. @return why that will not be, or ERROR_OK */
static enum error_code start(struct client_call *call, struct error *error)
{
    const uint64_t now_ms = uv_now(call->client->loop);
    curl_slist_free_all(call->addresses); /* of an attempt before this one */
    const enum error_code code = locate(call->easy, call->url, &call->addresses, error);
    if (code == ERROR_BUSY && now_ms < call->connect_until_ms)
        return ERROR_OK;
    if (code == ERROR_BUSY)
        return error_set(error, ERROR_TIMEOUT, "no name server has said where that is");
    if (code != ERROR_OK)
        return ERROR_UNAVAILABLE;
    call->waiting = false;
    (void)curl_easy_setopt(call->easy, CURLOPT_CONNECTTIMEOUT_MS, time_left(call->connect_until_ms, now_ms));
    (void)curl_easy_setopt(call->easy, CURLOPT_TIMEOUT_MS, time_left(call->deadline_ms, now_ms));
    CHECK(curl_multi_add_handle(call->client->multi, call->easy) == CURLM_OK, "libcurl takes a fresh handle");
    return ERROR_OK;
}

/** Starts what can be started. @return whether it was all; else the first that can't be has ended */
static bool start_calls(struct client *self)
{
    struct error error = {0};
    for (struct client_call *call = self->calls; call; call = call->next) {
        const enum error_code code = call->waiting ? start(call, &error) : ERROR_OK;
        if (code == ERROR_OK)
            continue;
        struct client_answer answer = {.error = code, .sent = client_sent(call)};
        snprintf(answer.message, sizeof answer.message, "%s: %.400s", call->url, error.message);
        finish(call, &answer); /* whose owner may change the list */
        return false;
    }
    return true;
}

static void on_lookup(uv_timer_t *timer)
{
    struct client *self = timer->data;
    bool waiting = false;
    while (!start_calls(self))
        ;
    for (const struct client_call *call = self->calls; call; call = call->next)
        waiting = waiting || call->waiting;
    if (waiting)
        uv_timer_start(timer, on_lookup, RESOLVER_ASK_AGAIN_MS, 0);
}

/* --- asking --- */

static void call_headers(struct client_call *call, const struct client_request *request)
{
    if (request->json) {
        char *text = json_dumps(request->json, JSON_COMPACT);
        CHECK(text != NULL, "texts from here or from a parsed body are UTF-8");
        bytes_append(&call->body, text, strlen(text));
        free(text);
        http_call_header(&call->headers, "Content-Type: application/json");
    } else if (request->body.data) {
        bytes_append(&call->body, request->body.data, request->body.bytes);
    }
    if (request->forwarded)
        http_call_header(&call->headers, "X-Autonomy-Forwarded: 1");
    if (request->request_id)
        http_call_header(&call->headers, "Idempotency-Key: %s", request->request_id);
    if (request->principal)
        http_call_header(&call->headers, "X-Autonomy-Operator: %s", request->principal);
    for (size_t i = 0; i < sizeof request->headers / sizeof request->headers[0] && request->headers[i]; i++)
        http_call_header(&call->headers, "%s", request->headers[i]);
    http_call_header(&call->headers, "Expect:"); /* no waiting for 100-continue */
}

static void call_configure(struct client_call *call, const struct client_request *request)
{
    const bool sends = request->json != NULL || request->body.data != NULL;
    call_headers(call, request);
    call->easy = secure_prepare(&call->secure, call->client->tls, &call->client->sockets, NULL,
                                (struct http_call){.url = call->url,
                                                   .method = request->method ? request->method
                                                             : sends         ? "POST"
                                                                             : "GET",
                                                   .headers = call->headers,
                                                   .body = bytes_span(&call->body),
                                                   .fault = call->detail,
                                                   .answer = &call->answer,
                                                   .context = call});
    call->secure.once = request->forwarded;
}

void client_cut(struct client *self, bool cut)
{
    self->is_cut = cut;
}

enum error_code client_send(struct client *self, const struct client_request *request,
                            struct client_call **out, struct error *error)
{
    char url[ADDRESS_BYTES_MAX * 4];
    if (self->is_cut && !request->bypasses_cut)
        return error_set(error, ERROR_UNAVAILABLE, "a drill has cut this node off");
    if (self->count >= CLIENT_CALLS_MAX)
        return error_set(error, ERROR_BUSY, "%u requests to other nodes are under way; retry later",
                         self->count);
    int length = snprintf(url, sizeof url, "%s%s", request->base, request->path);
    if (length < 0 || (size_t)length >= sizeof url || request->base[0] == 0)
        return error_set(error, ERROR_INVALID, "\"%.80s\" is no usable address of a node", request->base);
    struct client_call *call = memory_zero(1, sizeof *call);
    call->client = self;
    call->done = request->done;
    call->context = request->context;
    bytes_init(&call->body, 0);
    bytes_init(&call->answer, request->answer_bytes_max ? request->answer_bytes_max : CLIENT_ANSWER_BYTES);
    call->url = strdup(url);
    CHECK(call->url != NULL, "no memory for a request");
    call_configure(call, request);
    const uint64_t now_ms = uv_now(self->loop);
    call->deadline_ms = now_ms + request->timeout_ms;
    call->connect_until_ms =
        now_ms + (request->timeout_ms < CONNECT_TIMEOUT_MS ? request->timeout_ms : CONNECT_TIMEOUT_MS);
    call->waiting = true;
    call->next = self->calls;
    call->link = &self->calls;
    if (self->calls)
        self->calls->link = &call->next;
    self->calls = call;
    self->count++;
    if (start(call, NULL) != ERROR_OK || call->waiting)
        uv_timer_start(self->lookup, on_lookup, 0, 0); /* a failure, too, is told from the loop only */
    *out = call;
    return ERROR_OK;
}

static uv_timer_t *timer_new(struct client *self)
{
    uv_timer_t *timer = memory_zero(1, sizeof *timer);
    CHECK(uv_timer_init(self->loop, timer) == 0, "a timer needs only memory");
    timer->data = self;
    return timer;
}

struct client *client_open(struct uv_loop_s *loop, struct tls *tls)
{
    CHECK(curl_global_init(CURL_GLOBAL_DEFAULT) == 0, "libcurl has no memory");
    struct client *self = memory_zero(1, sizeof *self);
    self->loop = loop;
    self->tls = tls;
    self->multi = curl_multi_init();
    CHECK(self->multi != NULL, "libcurl has no memory");
    self->timer = timer_new(self);
    self->lookup = timer_new(self);
    (void)curl_multi_setopt(self->multi, CURLMOPT_SOCKETFUNCTION, want_socket);
    (void)curl_multi_setopt(self->multi, CURLMOPT_SOCKETDATA, self);
    (void)curl_multi_setopt(self->multi, CURLMOPT_TIMERFUNCTION, want_timer);
    (void)curl_multi_setopt(self->multi, CURLMOPT_TIMERDATA, self);
    (void)curl_multi_setopt(self->multi, CURLMOPT_MAX_HOST_CONNECTIONS, (long)CLIENT_CONNECTIONS_MAX);
    (void)curl_multi_setopt(self->multi, CURLMOPT_MAXCONNECTS, (long)CLIENT_CONNECTIONS_MAX);
    return self;
}

void client_close(struct client *self)
{
    if (!self)
        return;
    while (self->calls)
        call_free(self->calls);
    (void)curl_multi_cleanup(self->multi); /* closes kept connections, whose watches go with them */
    uv_close((uv_handle_t *)self->timer, free_handle);
    uv_close((uv_handle_t *)self->lookup, free_handle);
    free(self);
}
