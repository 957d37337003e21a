#include "node/client/outside.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>
#include <uv.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk/file.h"
#include "base/net/address.h"
#include "base/net/http_call.h"
#include "base/net/resolver.h"
#include "node/client/locate.h"

#define IDLE_MS 1000 /* without anything to do; a new request wakes the thread */

struct outside_post {
    struct outside_post *next;
    CURL *easy;
    struct curl_slist *headers, *addresses;
    char *url, *proxy;
    int ca; /* the descriptor behind `ca_path`; -1: none */
    char ca_path[HTTP_CALL_CA_PATH_BYTES];
    const char *ca_file, *token_file;
    struct bytes body, heard;
    size_t heard_max;
    uint64_t deadline_ms;
    bool started;
    char fault[CURL_ERROR_SIZE];
    struct outside_answer answer;
    outside_done_fn *done; /* NULL: nobody waits any more. The loop's, like what follows */
    void *context;
};

struct outside {
    const char *proxy;
    const char *no_proxy;
    uv_thread_t thread;
    uv_mutex_t mutex; /* over what follows, up to the async handle */
    struct outside_post *asked, *finished;
    bool closing;
    uv_async_t *answered;
    CURLM *multi;
    struct outside_post *under_way; /* the thread's */
    uint32_t count;                 /* the loop's */
};

static void post_free(struct outside_post *post)
{
    if (post->easy)
        curl_easy_cleanup(post->easy);
    curl_slist_free_all(post->headers);
    curl_slist_free_all(post->addresses);
    bytes_forget(&post->body);
    bytes_done(&post->heard);
    free(post->url);
    free(post->proxy);
    if (post->ca >= 0)
        close(post->ca);
    free(post);
}

/* --- on its own thread --- */

static size_t on_body(char *data, size_t size, size_t count, void *context)
{
    struct outside_post *post = context;
    const size_t bytes = size * count, room = post->heard_max - post->heard.length;
    bytes_append(&post->heard, data, bytes < room ? bytes : room);
    return bytes <= room ? bytes : 0; /* the status is known, and that was enough */
}

static bool add_token(struct outside_post *post)
{
    struct error error = {0};
    struct bytes token;
    bytes_init(&token, 0);
    if (file_read(post->token_file, &token, &error) == ERROR_OK)
        http_call_header(&post->headers, "Authorization: Bearer %.*s", (int)token.length,
                         token.length > 0 ? (const char *)token.data : "");
    else
        (void)text_print(post->answer.detail, sizeof post->answer.detail, "%s", error.message);
    bytes_forget(&token);
    return error.code == ERROR_OK;
}

static const char *first_hop(const struct outside_post *post)
{
    return post->proxy ? post->proxy : post->url;
}

/** Gives it to libcurl once its host is known. @return false: it never will be */
static bool start(struct outside *self, struct outside_post *post)
{
    struct error error = {0};
    const uint64_t now = clock_monotonic_ms();
    if (!post->easy && post->token_file && !add_token(post))
        return false;
    if (!post->easy)
        post->easy = http_call_prepare(NULL, &(struct http_call){.url = post->url,
                                                                 .agent = "autonomyd/" AUTONOMY_VERSION,
                                                                 .headers = post->headers,
                                                                 .ca_file = post->ca_file,
                                                                 .proxy_url = post->proxy,
                                                                 .body = bytes_span(&post->body),
                                                                 .fault = post->fault,
                                                                 .take = on_body,
                                                                 .context = post});
    const enum error_code code = locate(post->easy, first_hop(post), &post->addresses, &error);
    if (code == ERROR_BUSY && now < post->deadline_ms)
        return true;
    if (code != ERROR_OK) {
        snprintf(post->answer.detail, sizeof post->answer.detail,
                 code == ERROR_BUSY ? "no name server has said where the %s is" : "the %s isn't found",
                 post->proxy ? "proxy" : "host");
        return false;
    }
    post->started = true;
    if (post->ca >= 0) { /* libcurl tells authorities apart by their path, and this one will be used again */
        (void)curl_easy_setopt(post->easy, CURLOPT_FORBID_REUSE, 1L);
        (void)curl_easy_setopt(post->easy, CURLOPT_SSL_SESSIONID_CACHE, 0L);
    }
    (void)curl_easy_setopt(post->easy, CURLOPT_TIMEOUT_MS,
                           post->deadline_ms > now ? (long)(post->deadline_ms - now) : 1L);
    CHECK(curl_multi_add_handle(self->multi, post->easy) == CURLM_OK, "libcurl takes a fresh handle");
    return true;
}

static void finish(struct outside *self, struct outside_post *post)
{
    struct outside_post **link = &self->under_way;
    while (*link && *link != post)
        link = &(*link)->next;
    CHECK(*link != NULL, "the thread has what it finishes");
    *link = post->next;
    post->next = NULL;
    uv_mutex_lock(&self->mutex);
    struct outside_post **last = &self->finished;
    while (*last)
        last = &(*last)->next;
    *last = post;
    uv_mutex_unlock(&self->mutex);
    (void)uv_async_send(self->answered);
}

static void describe(struct outside_post *post, CURLcode code)
{
    long status = 0;
    curl_off_t retry_after_s = 0;
    (void)curl_easy_getinfo(post->easy, CURLINFO_RESPONSE_CODE, &status);
    (void)curl_easy_getinfo(post->easy, CURLINFO_RETRY_AFTER, &retry_after_s);
    if (code == CURLE_OK || code == CURLE_WRITE_ERROR) {
        post->answer.status = (uint32_t)status;
        post->answer.cut = code == CURLE_WRITE_ERROR;
        post->answer.retry_after_ms = retry_after_s > 0 ? (uint64_t)retry_after_s * 1000u : 0;
    } else {
        locate_doubt(first_hop(post));
        snprintf(post->answer.detail, sizeof post->answer.detail, "%s",
                 post->fault[0] ? post->fault : curl_easy_strerror(code));
    }
}

static void take_answers(struct outside *self)
{
    const CURLMsg *message;
    int left = 0;
    while ((message = curl_multi_info_read(self->multi, &left))) {
        if (message->msg != CURLMSG_DONE)
            continue;
        struct outside_post *post = NULL;
        const CURLcode code = message->data.result; /* the message dies with its handle */
        (void)curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, (char **)&post);
        describe(post, code);
        (void)curl_multi_remove_handle(self->multi, post->easy);
        finish(self, post);
    }
}

/** @return whether one waits for its host's address */
static bool start_all(struct outside *self)
{
    bool waiting = false;
    for (struct outside_post *post = self->under_way, *next; post; post = next) {
        next = post->next;
        if (post->started)
            continue;
        if (!start(self, post))
            finish(self, post);
        else
            waiting = waiting || !post->started;
    }
    return waiting;
}

static void work(void *context)
{
    struct outside *self = context;
    int running = 0;
    for (;;) {
        uv_mutex_lock(&self->mutex);
        struct outside_post *asked = self->asked;
        const bool closing = self->closing;
        self->asked = NULL;
        uv_mutex_unlock(&self->mutex);
        while (asked) {
            struct outside_post *next = asked->next;
            asked->next = self->under_way;
            self->under_way = asked;
            asked = next;
        }
        if (closing)
            break;
        const bool waiting = start_all(self);
        (void)curl_multi_perform(self->multi, &running);
        take_answers(self);
        (void)curl_multi_poll(self->multi, NULL, 0, waiting ? (int)RESOLVER_ASK_AGAIN_MS : IDLE_MS, NULL);
    }
    for (struct outside_post *post = self->under_way; post; post = post->next) {
        snprintf(post->answer.detail, sizeof post->answer.detail, "this node is stopping");
        if (post->started)
            (void)curl_multi_remove_handle(self->multi, post->easy);
    }
}

/* --- on the loop --- */

static void answer_all(struct outside *self, struct outside_post *post)
{
    while (post) {
        struct outside_post *next = post->next;
        post->answer.body = bytes_span(&post->heard);
        self->count--;
        if (post->done)
            post->done(post->context, &post->answer);
        post_free(post);
        post = next;
    }
}

static void on_answered(uv_async_t *handle)
{
    struct outside *self = handle->data;
    uv_mutex_lock(&self->mutex);
    struct outside_post *post = self->finished;
    self->finished = NULL;
    uv_mutex_unlock(&self->mutex);
    answer_all(self, post);
}

/* A name in the list covers the names below it, too. */
static bool is_listed(const char *list, const char *host)
{
    const size_t host_length = strlen(host);
    while (list != NULL && *(list += strspn(list, ", .")) != '\0') {
        const size_t length = strcspn(list, ", ");
        const char *tail = length <= host_length ? host + host_length - length : NULL;
        if (tail != NULL && strncasecmp(tail, list, length) == 0 && (tail == host || tail[-1] == '.'))
            return true;
        list += length;
    }
    return false;
}

/* @return NULL: the request goes directly */
static const char *find_proxy(const struct outside *self, const char *url)
{
    char host[ADDRESS_BYTES_MAX];
    address_host(url, host);
    const bool is_local = strncmp(host, "127.", 4) == 0 || is_listed("localhost,::1", host);
    return is_local || is_listed(self->no_proxy, host) ? NULL : self->proxy;
}

struct outside_post *outside_post(struct outside *self, const struct outside_request *request)
{
    if (self->count >= OUTSIDE_POSTS_MAX)
        return NULL;
    struct outside_post *post = memory_zero(1, sizeof *post);
    post->url = strdup(request->url);
    CHECK(post->url != NULL, "out of memory");
    post->heard_max = request->answer_bytes_max > 0 ? request->answer_bytes_max : OUTSIDE_ANSWER_BYTES;
    bytes_init(&post->body, 0);
    bytes_init(&post->heard, 0);
    if (request->body.bytes > 0)
        bytes_append(&post->body, request->body.data, request->body.bytes);
    for (size_t i = 0; i < sizeof request->headers / sizeof request->headers[0] && request->headers[i]; i++)
        http_call_header(&post->headers, "%s", request->headers[i]);
    http_call_header(&post->headers, "Expect:"); /* no waiting for 100-continue */
    post->deadline_ms = clock_monotonic_ms() + request->timeout_ms;
    post->done = request->done;
    const char *proxy = request->proxy ? request->proxy : find_proxy(self, request->url);
    post->proxy = proxy ? text_copy(proxy) : NULL;
    post->ca = request->ca ? http_call_open_ca(span_text(request->ca), post->ca_path) : -1;
    post->ca_file = request->ca ? post->ca_path : request->ca_file;
    post->token_file = request->token_file;
    post->context = request->context;
    self->count++;
    uv_mutex_lock(&self->mutex);
    post->next = self->asked;
    self->asked = post;
    uv_mutex_unlock(&self->mutex);
    (void)curl_multi_wakeup(self->multi);
    return post;
}

void outside_forget(struct outside_post *post)
{
    if (post)
        post->done = NULL;
}

struct outside *outside_open(struct uv_loop_s *loop, const char *proxy, const char *no_proxy)
{
    CHECK(curl_global_init(CURL_GLOBAL_DEFAULT) == 0, "libcurl has no memory");
    struct outside *self = memory_zero(1, sizeof *self);
    self->proxy = proxy;
    self->no_proxy = no_proxy;
    self->answered = memory_zero(1, sizeof *self->answered);
    self->multi = curl_multi_init();
    CHECK(self->multi != NULL && uv_mutex_init(&self->mutex) == 0, "a thread needs memory");
    CHECK(uv_async_init(loop, self->answered, on_answered) == 0, "a handle needs only memory");
    self->answered->data = self;
    CHECK(uv_thread_create(&self->thread, work, self) == 0, "a thread needs only memory");
    return self;
}

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

void outside_close(struct outside *self)
{
    if (!self)
        return;
    uv_mutex_lock(&self->mutex);
    self->closing = true;
    uv_mutex_unlock(&self->mutex);
    (void)curl_multi_wakeup(self->multi);
    uv_thread_join(&self->thread);
    answer_all(self, self->finished);
    answer_all(self, self->under_way);
    answer_all(self, self->asked);
    (void)curl_multi_cleanup(self->multi);
    uv_close((uv_handle_t *)self->answered, free_handle);
    uv_mutex_destroy(&self->mutex);
    free(self);
}
