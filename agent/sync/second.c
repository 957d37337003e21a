#include "agent/sync/second.h"

#include <jansson.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>

#include "agent/flags/flags.h"
#include "agent/sync/pinned.h"
#include "agent/sync/repeater.h"
#include "agent/sync/second_state.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/evaluation/flag_file.h"
#include "base/logger.h"
#include "base/net/event_frames.h"
#include "base/schema/json_text.h"

#define ANSWER_BYTES_MAX (2u * 1024u * 1024u + 2 * FLAG_KILLED_BYTES_MAX)
#define FAREWELL_MS      60000u
/* The kernel notices a node that has lost power, long before the next heartbeat. */
#define KEEPALIVE_S      5L
#define KEEPALIVE_PROBES 4

struct second_call {
    struct pinned pinned; /* its `curl` is NULL while no request is under way */
    char pin[AUTHORITY_PIN_BYTES];
    struct curl_slist *headers;
    struct bytes body, answer;
};

struct second {
    struct second_owner owner;
    struct second_state state;
    CURLSH *connections; /* its own: behind a balancer, a connection stands for a node */
    struct second_call stream, farewell;
    struct repeater repeater; /* of the stream */
    uint64_t token_changes;
    char shown[HTTP_CALL_SHOWN_BYTES]; /* the node in the agent's status; "": none */
    struct sync_answer answer;
};

/* --- a request --- */

static void drop_call(const struct second *self, struct second_call *call)
{
    if (!call->pinned.curl)
        return;
    (void)curl_multi_remove_handle(self->owner.multi, call->pinned.curl);
    curl_easy_cleanup(call->pinned.curl);
    curl_slist_free_all(call->headers);
    bytes_done(&call->body);
    bytes_done(&call->answer);
    *call = (struct second_call){0};
}

static int limit_probes(void *context, curl_socket_t socket, curlsocktype purpose)
{
    (void)context, (void)purpose;
    (void)setsockopt(socket, IPPROTO_TCP, TCP_KEEPCNT, &(int){KEEPALIVE_PROBES}, sizeof(int));
    return CURL_SOCKOPT_OK;
}

static void start_call(const struct second *self, CURL *curl)
{
    if (curl == self->stream.pinned.curl) {
        curl_easy_setopt(curl, CURLOPT_SHARE, self->connections);
    } else {
        curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, 1L);
        curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, 1L);
    }
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 0L); /* else libcurl wakes up every second to measure */
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L); /* else a timeout waits for a name server that hangs */
    curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(curl, CURLOPT_TCP_KEEPIDLE, KEEPALIVE_S);
    curl_easy_setopt(curl, CURLOPT_TCP_KEEPINTVL, 1L);
    curl_easy_setopt(curl, CURLOPT_SOCKOPTFUNCTION, limit_probes);
    CHECK(curl_multi_add_handle(self->owner.multi, curl) == CURLM_OK, "libcurl doesn't take a request");
}

/* @param body  taken over */
static void send_call(struct second *self, struct second_call *call, size_t place, uint32_t route,
                      struct sync_timing timing, json_t *body)
{
    const struct edge_settings *settings = agent_settings(self->owner.agent);
    const char *base = node_list_url(&self->owner.sync->nodes, place),
               *token = host_token_text(self->owner.token), *pin = self->owner.token->configured.pin;
    char url[AGENT_URL_BYTES_MAX];
    drop_call(self, call);
    bytes_init(&call->body, 0);
    bytes_init(&call->answer, ANSWER_BYTES_MAX);
    const bool written = json_text(body, JSON_COMPACT, &call->body);
    CHECK(written, "a request has bounds");
    json_decref(body);
    if (call == &self->stream)
        repeater_shorten(&self->repeater, place, route, &call->body);
    (void)text_print(url, sizeof url, "%s/v1/hosts/%s/stops?wait=%us", base, settings->name, timing.wait_s);
    http_call_header(&call->headers, "Content-Type: application/json");
    http_call_header(&call->headers, "Accept:");
    http_call_header(&call->headers, NODE_ROUTE_HEADER, settings->name, route);
    if (token && node_url_is_encrypted(base))
        http_call_header(&call->headers, "Authorization: Bearer %s", token);
    struct http_call how = {.url = url,
                            .agent = "edged/" AUTONOMY_VERSION,
                            .headers = call->headers,
                            .body = bytes_span(&call->body),
                            .ca_file = settings->ca_file,
                            .proxy = true,
                            .connect_ms = timing.connect_ms,
                            .timeout_ms = timing.timeout_ms,
                            .answer = &call->answer};
    if (!how.ca_file && pin && node_url_is_encrypted(base)) {
        (void)text_print(call->pin, sizeof call->pin, "%s", pin);
        call->pinned =
            (struct pinned){.pin = call->pin, .path = self->owner.authority_path, .only_reads = true};
        pinned_set_trust(&call->pinned, &how);
    }
    call->pinned.curl = http_call_prepare(NULL, &how);
    start_call(self, call->pinned.curl);
}

/* A node doesn't notice an abandoned sync, and would count this host as behind. This tells it, as soon as it runs again. */
static void leave_home(struct second *self, size_t place, uint32_t route)
{
    const struct sync_state *sync = self->owner.sync;
    if (place == sync->choice.home && route == sync->route)
        return;
    log_info("sync", "moved to the second node", "new_url=%s", self->shown);
    json_t *body = second_request(&self->state, sync, self->owner.incarnation, true);
    json_object_set_new(body, "seq", json_integer((json_int_t)sync->seq + 1));
    send_call(self, &self->farewell, place, route, (struct sync_timing){.timeout_ms = FAREWELL_MS}, body);
}

/* --- its answer --- */

static bool take_stops(struct second *self, struct span text, bool is_pushed)
{
    struct sync_answer *answer = &self->answer;
    struct error error = {0};
    SCOPED_ARENA(arena, 2 * ANSWER_BYTES_MAX);
    const bool is_read = sync_read(text, &arena, answer, &error) == ERROR_OK && answer->switch_tag[0];
    if (is_read && answer->remembered)
        repeater_confirm(&self->repeater);
    if (is_read) {
        json_t *order = sync_order(answer, true);
        const bool has_killed =
            edge_flags_take(agent_flags(self->owner.agent), answer->flags, true, NULL, order);
        (is_pushed ? second_note_push : second_note_answer)(&self->state, self->owner.sync, answer,
                                                            has_killed, clock_monotonic_ms());
        json_decref(order);
    }
    return is_read;
}

static bool take_event(void *context, const struct event_frame *frame)
{
    return frame->data[0] == '\0' || take_stops(context, span_text(frame->data), true);
}

/** Takes the events that have come whole. @return false: one can't be read */
static bool take_events(struct second *self)
{
    struct bytes *arrived = &self->stream.answer;
    long status = 0;
    if (self->state.mode == SECOND_POLL || arrived->length == 0 || arrived->data[0] == '{')
        return true;
    curl_easy_getinfo(self->stream.pinned.curl, CURLINFO_RESPONSE_CODE, &status);
    return status != 200 || event_frames_take(arrived, take_event, self);
}

static void note_failure(struct second *self, long status)
{
    uint32_t random;
    random_bytes(&random, sizeof random);
    second_note_failure(&self->state, self->owner.sync, (unsigned)status, random, clock_monotonic_ms());
}

bool second_finish(struct second *self, const CURL *curl, CURLcode result)
{
    const uint64_t ended_ms = clock_monotonic_ms(); /* before a slow disk takes its events */
    long status = 0, connections = 0;
    if (curl == self->farewell.pinned.curl) {
        drop_call(self, &self->farewell);
        return true;
    }
    if (curl != self->stream.pinned.curl)
        return false;
    curl_easy_getinfo(self->stream.pinned.curl, CURLINFO_NUM_CONNECTS, &connections);
    self->state.passes_pushes &= connections == 0;
    if (take_events(self) && result == CURLE_OK)
        curl_easy_getinfo(self->stream.pinned.curl, CURLINFO_RESPONSE_CODE, &status);
    if (repeater_finish(&self->repeater, &status, &self->stream.answer) == REPEATER_ASK_AGAIN)
        self->state.is_asking = false;
    else if (status == 200 && self->state.pushed_ms != 0)
        second_note_end(&self->state, ended_ms);
    else if (status != 200 || !take_stops(self, bytes_span(&self->stream.answer), false))
        note_failure(self, status);
    drop_call(self, &self->stream);
    return true;
}

/* --- life --- */

/* An idle connection would occupy a node, and a balancer would lead it to the same one again. */
static void renew_connections(struct second *self)
{
    drop_call(self, &self->stream);
    curl_share_cleanup(self->connections);
    self->connections = curl_share_init();
    CHECK(self->connections, "libcurl doesn't start");
    curl_share_setopt(self->connections, CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT);
}

static void show_node(struct second *self)
{
    const struct second_state *state = &self->state;
    self->shown[0] = '\0';
    if (state->is_open && state->leave_ms == 0 && state->place < self->owner.sync->nodes.count)
        http_call_show(node_list_url(&self->owner.sync->nodes, state->place), self->shown);
    agent_note_second(self->owner.agent, self->shown);
}

bool second_turn(struct second *self)
{
    struct second_state *state = &self->state;
    struct sync_state *sync = self->owner.sync;
    struct edge_flags *flags = agent_flags(self->owner.agent);
    char tag[EDGE_FLAGS_TAG_BYTES], seen[EDGE_FLAGS_TAG_BYTES];
    if (!take_events(self)) {
        note_failure(self, 0);
        drop_call(self, &self->stream);
    }
    const bool is_written = edge_flags_tags(flags, tag, seen);
    const struct second_host host = {self->owner.last, tag, edge_flags_count_staged(flags), !is_written};
    const size_t home = sync->choice.home;
    const uint32_t route = sync->route;
    if (self->token_changes !=
        self->owner.token->changes) { /* the node would refuse the old one when news comes */
        self->token_changes = self->owner.token->changes;
        drop_call(self, &self->stream);
        state->is_asking = false;
    }
    for (;;) {
        show_node(self);
        const enum second_action action = second_next(state, sync, &host, clock_monotonic_ms());
        if (action == SECOND_CLOSE || (action == SECOND_ASK && !state->is_open))
            renew_connections(self);
        if (action == SECOND_ASK)
            send_call(self, &self->stream, state->place, state->route, second_timing(state, sync),
                      second_request(state, sync, self->owner.incarnation, is_written));
        if (action == SECOND_MOVE)
            leave_home(self, home, route);
        if (action != SECOND_ASK && action != SECOND_CLOSE)
            return action != SECOND_WAIT;
    }
}

uint64_t second_next_turn_ms(const struct second *self)
{
    const uint64_t now_ms = clock_monotonic_ms();
    return self->state.wake_ms > now_ms ? self->state.wake_ms - now_ms : 0;
}

struct second *second_open(const struct second_owner *owner)
{
    struct second *self = memory_zero(1, sizeof *self);
    self->owner = *owner;
    return self;
}

void second_close(struct second *self)
{
    drop_call(self, &self->stream);
    drop_call(self, &self->farewell);
    curl_share_cleanup(self->connections);
    repeater_done(&self->repeater);
    free(self);
}
