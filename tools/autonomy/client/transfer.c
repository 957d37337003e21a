#include "tools/autonomy/client/transfer.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/net/refusal.h"
#include "base/schema/schema.h"
#include "tools/autonomy/client/user_identity.h"

/* Fuzzed by: json */

#define LOOK_MS 100 /* how often somebody may look up while requests are under way */

bool transfer_is_change(const char *method, const char *path)
{
    return strcmp(method, "GET") != 0 && strcmp(path, "/v1/rollback/preview") != 0 &&
           strcmp(path, "/v1/preview") != 0 && strcmp(path, "/v1/prometheus/trial") != 0 &&
           strncmp(path, "/ofrep/", 7) != 0 && strstr(path, "dry_run=true") == NULL;
}

CURL *transfer_prepare(CURL *reused, struct http_call call)
{
    call.agent = "autonomy/" AUTONOMY_VERSION;
    call.proxy = true;
    if (call.connect_ms == 0)
        call.connect_ms = call.timeout_ms > 0 && call.timeout_ms < CLUSTER_CLIENT_CONNECT_MAX_MS
                              ? call.timeout_ms
                              : CLUSTER_CLIENT_CONNECT_MAX_MS;
    user_identity_use(&call);
    CURL *curl = http_call_prepare(reused, &call);
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); /* at its end nothing waits for a dead name server */
    return curl;
}

static struct curl_slist *headers_for(const struct cluster_client *client, const char *url,
                                      const char *body_type, bool change)
{
    struct curl_slist *list = NULL;
    http_call_header(&list, "Accept: application/json");
    http_call_header(&list, "X-Autonomy-Source: cli");
    if (!change && client->is_urgent)
        http_call_header(&list, "X-Autonomy-Urgent: true");
    if (!client->is_anonymous)
        user_identity_header(url, &list);
    if (client->principal && (client->says_who || !user_identity_is_proven(url)))
        http_call_header(&list, "X-Autonomy-Operator: %s", client->principal);
    if (body_type)
        http_call_header(&list, "Content-Type: %s", body_type);
    if (change && client->request_id[0] != '\0')
        http_call_header(&list, "Idempotency-Key: %s", client->request_id);
    return list;
}

/* The server answers within the node's share, so that its own sentence arrives before silence is the answer.
 */
static const char *url_of(struct arena *arena, const char *url, const char *path, uint64_t timeout_ms)
{
    uint64_t margin_ms = timeout_ms / 8;
    if (margin_ms < CLUSTER_CLIENT_MARGIN_MIN_MS)
        margin_ms = CLUSTER_CLIENT_MARGIN_MIN_MS;
    if (margin_ms > CLUSTER_CLIENT_MARGIN_MAX_MS)
        margin_ms = CLUSTER_CLIENT_MARGIN_MAX_MS;
    uint64_t server_ms = timeout_ms > 2 * margin_ms ? timeout_ms - margin_ms : timeout_ms / 2 + 1;
    if (server_ms > TIMEOUT_MAX_MS)
        server_ms = TIMEOUT_MAX_MS;
    return arena_printf(arena, "%s%s%ctimeout=%llums", url, path, strchr(path, '?') ? '&' : '?',
                        (unsigned long long)server_ms);
}

void transfer_begin(struct transfer *self, struct cluster_client *client)
{
    const bool change = transfer_is_change(self->method, self->path),
               sends = strcmp(self->method, "GET") != 0 && !self->chunk.data;
    const uint64_t timeout_ms = self->timeout_ms > 0 ? self->timeout_ms : 1;
    if (!client->multi)
        client->multi = curl_multi_init();
    CHECK(client->multi, "libcurl doesn't start");
    self->client = client;
    self->answer = (struct cluster_answer){.exit = CLI_UNREACHABLE};
    self->kind = ATTEMPT_UNSENT;
    self->ended = false;
    self->error[0] = '\0';
    bytes_init(&self->response, CLUSTER_CLIENT_ANSWER_BYTES_MAX);
    self->headers = headers_for(client, self->url,
                                sends              ? "application/json"
                                : self->chunk.data ? "application/octet-stream"
                                                   : NULL,
                                change);
    SCOPED_ARENA(scratch, CLI_MEMORY_MAX); /* libcurl copies the URL */
    self->curl = transfer_prepare(
        NULL,
        (struct http_call){.url = url_of(&scratch, self->url, self->path, timeout_ms),
                           .method = self->method,
                           .headers = self->headers,
                           .body = sends ? span_text(self->body ? self->body : "{}") : self->chunk,
                           .timeout_ms = self->patience_ms > timeout_ms ? self->patience_ms : timeout_ms,
                           .connect_ms = self->waits_for_handshake ? timeout_ms : 0,
                           .fault = self->error,
                           .answer = &self->response,
                           .context = self});
    if (sends && !self->may_arrive_twice) /* on a connection of its own it is certain whether it was sent */
        curl_easy_setopt(self->curl, CURLOPT_FRESH_CONNECT, 1L);
    CHECK(curl_multi_add_handle(client->multi, self->curl) == CURLM_OK, "libcurl doesn't take a request");
}

/* --- what came back --- */

static void read_problem(struct cluster_answer *out)
{
    const char *detail = json_string_value(json_object_get(out->json, "detail"));
    if (detail == NULL) /* as OFREP has it */
        detail = json_string_value(json_object_get(out->json, "errorDetails"));
    const char *title = json_string_value(json_object_get(out->json, "title"));
    const char *code = json_string_value(json_object_get(out->json, "code"));
    snprintf(out->code, sizeof out->code, "%s", code ? code : "");
    if (detail || title)
        snprintf(out->message, sizeof out->message, "%s", detail ? detail : title);
    else
        snprintf(out->message, sizeof out->message, "%s answered %ld without a reason", out->url,
                 out->status);
}

static uint64_t index_of(CURL *curl)
{
    struct curl_header *header = NULL;
    uint64_t index = 0;
    if (curl_easy_header(curl, "X-Autonomy-Index", 0, CURLH_HEADER, -1, &header) != CURLHE_OK)
        return 0;
    return parse_u64(header->value, INT64_MAX, &index) ? index : 0;
}

static enum attempt read_answer(struct transfer *self)
{
    struct cluster_answer *out = &self->answer;
    struct curl_header *ends = NULL, *id = NULL, *next = NULL;
    bool change = transfer_is_change(self->method, self->path);
    curl_easy_getinfo(self->curl, CURLINFO_RESPONSE_CODE, &out->status);
    out->url = self->url;
    out->index = index_of(self->curl);
    if (curl_easy_header(self->curl, "X-Autonomy-Token-Ends", 0, CURLH_HEADER, -1, &ends) == CURLHE_OK)
        (void)time_parse(ends->value, &self->client->token_ends_ms);
    if (curl_easy_header(self->curl, "X-Request-Id", 0, CURLH_HEADER, -1, &id) == CURLHE_OK)
        snprintf(out->request_id, sizeof out->request_id, "%s", id->value);
    if (curl_easy_header(self->curl, "X-Autonomy-Next-Cursor", 0, CURLH_HEADER, -1, &next) == CURLHE_OK)
        out->next_cursor = arena_printf(self->client->arena, "%s", next->value);
    struct span body = bytes_span(&self->response);
    struct error error = {0};
    const bool has_lines = out->next_cursor != NULL; /* JSON has its cursor in the body */
    if (body.bytes > 0 && !has_lines && json_parse(body, &out->json, &error) != ERROR_OK)
        out->json = NULL;
    out->text = (char *)bytes_take(&self->response, &out->text_bytes);
    if (out->status >= 200 && out->status < 300) {
        out->exit = CLI_DONE;
        self->client->was_admitted = true;
        self->client->denials = 0;
        return ATTEMPT_ANSWERED;
    }
    read_problem(out);
    out->exit = out->status == 401 || out->status == 403 ? CLI_DENIED : CLI_FAILED;
    self->client->denials += self->client->was_admitted && out->exit == CLI_DENIED;
    if (change && out->status >= 500 && !refusal_is_ours(out->json))
        return ATTEMPT_UNKNOWN; /* a proxy's own answer: it may have passed the request on */
    if (strcmp(out->code, CODE_REQUEST_TOO_OLD) == 0) {
        out->exit = CLI_UNKNOWN; /* and no node will know better */
        return ATTEMPT_ANSWERED;
    }
    if (strcmp(out->code, CODE_REQUESTS_FULL) == 0)
        return ATTEMPT_ANSWERED;
    /* 429 and 507: this node has too many of our connections, or a full disk; another one may not. */
    if (out->status == 503 || out->status == 507 || out->status == 429 || (out->status == 502 && !change))
        return ATTEMPT_NOTHING;
    if (out->status == 504 || out->status == 502)
        return ATTEMPT_UNKNOWN;
    return ATTEMPT_ANSWERED;
}

/* After the request had left: a refused connection or a failed handshake is something else. */
static bool was_closed(const struct transfer *self)
{
    return self->ended && (self->result == CURLE_GOT_NOTHING || self->result == CURLE_RECV_ERROR ||
                           self->result == CURLE_SEND_ERROR || self->result == CURLE_PARTIAL_FILE);
}

bool transfer_was_sent(const struct transfer *self)
{
    curl_off_t connected_us = 0;
    curl_easy_getinfo(self->curl, CURLINFO_PRETRANSFER_TIME_T, &connected_us);
    return connected_us > 0;
}

static enum attempt read_failure(struct transfer *self)
{
    struct cluster_answer *out = &self->answer;
    const char *why = self->error[0] ? self->error : curl_easy_strerror(self->result);
    const bool sent = transfer_was_sent(self), late = self->ended && self->result == CURLE_OPERATION_TIMEDOUT;
    long connections = 0; /* libcurl tells the time of a connection only once its handshake is over */
    curl_easy_getinfo(self->curl, CURLINFO_NUM_CONNECTS, &connections);
    out->busy = !sent && late && connections > 0;
    snprintf(out->message, sizeof out->message, "%s: %s", self->url,
             self->ended ? why : "interrupted before it answered");
    if (self->response.overflow)
        snprintf(out->message, sizeof out->message, "%s: the answer is larger than %lu MiB", self->url,
                 CLUSTER_CLIENT_ANSWER_BYTES_MAX >> 20);
    if (self->ended && self->result == CURLE_PEER_FAILED_VERIFICATION)
        snprintf(out->message, sizeof out->message,
                 "%s: %s; log in again (autonomy login) or set AUTONOMY_CA_FILE, and use a URL whose host is "
                 "in the node's configuration",
                 self->url, why);
    /* Before the request's first byte could leave, nothing can have happened. */
    if (!sent)
        return ATTEMPT_UNSENT;
    out->slow = late;
    if (!was_closed(self))
        return ATTEMPT_UNKNOWN;
    snprintf(out->message, sizeof out->message, "%s closed the connection without an answer", self->url);
    return ATTEMPT_CLOSED;
}

void transfer_end(struct transfer *self)
{
    if (!self->ended && !self->client->stopped) {
        self->ended = true;
        self->result = CURLE_OPERATION_TIMEDOUT;
    }
    self->kind = self->ended && self->result == CURLE_OK ? read_answer(self) : read_failure(self);
    curl_multi_remove_handle(self->client->multi, self->curl);
    curl_easy_cleanup(self->curl);
    curl_slist_free_all(self->headers);
    bytes_done(&self->response);
    self->curl = NULL;
    self->headers = NULL;
}

/* --- all of them --- */

static void take_ends(struct cluster_client *client)
{
    CURLMsg *message;
    int left;
    while ((message = curl_multi_info_read(client->multi, &left))) {
        struct transfer *transfer = NULL;
        curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, (char **)&transfer);
        transfer->result = message->data.result;
        transfer->ended = true;
    }
}

/* @return NULL: none that is under way has ended; `open` then is one that hasn't, if there is any */
static struct transfer *find_ended(struct transfer *transfers, uint32_t count, const struct transfer **open)
{
    for (uint32_t i = count; i-- > 0;) {
        if (transfers[i].curl && transfers[i].ended)
            return &transfers[i];
        if (transfers[i].curl)
            *open = &transfers[i];
    }
    return NULL;
}

struct transfer *transfer_wait(struct cluster_client *client, struct transfer *transfers, uint32_t count,
                               uint64_t began_ms, uint64_t until_ms)
{
    struct curl_waitfd wake = {.fd = client->wake_fd, .events = CURL_WAIT_POLLIN};
    for (;;) {
        const struct transfer *open = NULL;
        int running = 0;
        CHECK(curl_multi_perform(client->multi, &running) == CURLM_OK, "libcurl fails");
        take_ends(client);
        struct transfer *ended = find_ended(transfers, count, &open);
        const uint64_t now_ms = clock_monotonic_ms();
        if (ended || !open || now_ms >= until_ms)
            return ended;
        client->stopped = client->look && !client->look(client, open->url, now_ms - began_ms);
        if (client->stopped)
            return NULL;
        (void)curl_multi_poll(client->multi, &wake, client->wake_fd >= 0 ? 1 : 0,
                              until_ms - now_ms < LOOK_MS ? (int)(until_ms - now_ms) : LOOK_MS, NULL);
    }
}

void transfer_run(struct cluster_client *client, struct transfer *transfers, uint32_t count)
{
    const uint64_t began_ms = clock_monotonic_ms();
    for (uint32_t i = 0; i < count; i++)
        transfer_begin(&transfers[i], client);
    for (struct transfer *ended;
         count > 0 && (ended = transfer_wait(client, transfers, count, began_ms, UINT64_MAX));)
        transfer_end(ended);
    for (uint32_t i = 0; i < count; i++)
        if (transfers[i].curl)
            transfer_end(&transfers[i]);
}
