#include "agent/relay/courier.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>

#include "agent/relay/agent_identity.h"
#include "agent/relay/endpoint.h"
#include "agent/relay/frame.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crypto/access_token.h"

#define ANSWER_BYTES_MAX (256u * 1024u)
#define CONNECTION_S     600L /* a new one shows who the peer is by now */
#define IDLE_S           60L  /* less than the receiver waits */
#define NAP_MS           50u
#define UNSENT_BYTES_MAX (32 * 1024)
#define SEND_BUFFER      (32L * 1024) /* what is in it counts as sent */

void courier_init(struct courier *self, struct pace *pace)
{
    *self = (struct courier){.pace = pace};
}

void courier_done(struct courier *self)
{
    curl_easy_cleanup(self->curl);
}

/* --- bandwidth and time --- */

static uint64_t now_ms(const struct courier *self)
{
    return clock_now_ms(&self->pace->clock);
}

size_t courier_allow(struct courier_request *request, size_t wanted)
{
    struct courier *self = request->courier;
    struct throttle *throttle = self->pace->throttle;
    uint64_t wait_ms = 0;
    if (self->charged < wanted)
        self->charged += throttle_charge(throttle, wanted - self->charged, false);
    for (;;) {
        self->held = self->charged == 0 || throttle_rate(throttle, self->peer) == RELAY_PAUSED;
        if (self->held || atomic_load(&self->pace->break_off))
            return 0;
        const uint64_t granted =
            throttle_take(throttle, self->peer, wanted < self->charged ? wanted : self->charged, &wait_ms);
        request->moved_at_ms = now_ms(self); /* it is we who wait */
        if (granted > 0)
            return (size_t)granted;
        wait_ms = wait_ms < NAP_MS ? wait_ms : NAP_MS;
        clock_sleep(wait_ms + 1);
    }
}

void courier_count(struct courier_request *request, size_t allowed, size_t sent)
{
    struct courier *self = request->courier;
    throttle_return(self->pace->throttle, self->peer, allowed - sent);
    self->charged -= sent;
    self->transfer.sent += sent;
    meter_add(&self->pace->meters[self->peer], now_ms(self), sent, 0);
}

void courier_skip(struct courier *self, uint64_t bytes)
{
    self->transfer.skipped += bytes;
    meter_add(&self->pace->meters[self->peer], now_ms(self), 0, bytes);
}

/** Else the kernel takes megabytes at once, and they would count as sent while they wait there. */
static int keep_little_unsent(void *context, curl_socket_t socket, curlsocktype purpose)
{
    const int bytes = UNSENT_BYTES_MAX;
    (void)context, (void)purpose;
    (void)setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
    return CURL_SOCKOPT_OK;
}

/** libcurl calls it at least once a second. */
static int look_at_clock(void *context, curl_off_t total_down, curl_off_t down, curl_off_t total_up,
                         curl_off_t up)
{
    struct courier_request *request = context;
    const uint64_t now = now_ms(request->courier);
    (void)total_down, (void)total_up;
    if ((uint64_t)up != request->sent || (uint64_t)down != request->got)
        request->moved_at_ms = now;
    request->sent = (uint64_t)up;
    request->got = (uint64_t)down;
    request->timed_out = now > request->moved_at_ms + request->timeout_ms;
    return request->timed_out || atomic_load(&request->courier->pace->break_off);
}

/* --- one request --- */

/** The pin is that of the peer's key. */
static bool read_token(struct courier_request *request, struct courier_result *out)
{
    struct error error = {0};
    struct bytes text;
    struct access_token token = {0};
    if (!request->peer->token_file)
        return true;
    bytes_init(&text, 0);
    const bool read = access_token_read(request->peer->token_file, &text, &token, &error) == ERROR_OK,
               good = read && (!token.pin || agent_identity_pin_for_curl(token.pin, request->pin));
    if (!good) {
        out->contact = CONTACT_NONE;
        out->denied = true;
        snprintf(out->why, sizeof out->why, "%.190s",
                 read ? "the second word in the token's file is no pin, \"sha256:...\"" : error.message);
    } else if (token.text) {
        http_call_header(&request->headers, "Authorization: Bearer %s", token.text);
    }
    bytes_forget(&text);
    return good;
}

bool courier_begin(struct courier *self, size_t peer, uint32_t patience, const char *url,
                   struct courier_request *request, struct courier_result *out)
{
    const struct relay_settings *settings = self->pace->settings;
    *request = (struct courier_request){.courier = self,
                                        .peer = &settings->peers[peer],
                                        .timeout_ms = settings->ack_timeout_seconds * 1000 * patience,
                                        .moved_at_ms = now_ms(self)};
    bytes_init(&request->answer, ANSWER_BYTES_MAX);
    if (request->peer->type == RELAY_PEER_AGENT) /* one that refuses says so early anyway */
        http_call_header(&request->headers, "Expect:");
    if (endpoint_same_origin(request->peer->url, url) && !read_token(request, out))
        return false;
    self->curl =
        http_call_prepare(self->curl, &(struct http_call){.url = url,
                                                          .agent = "edged/" AUTONOMY_VERSION,
                                                          .trust = request->pin[0] ? TRUST_KEY : TRUST_HOST,
                                                          .ca_file = request->peer->ca_file,
                                                          .pin = request->pin[0] ? request->pin : NULL,
                                                          .proxy = true,
                                                          .connect_ms = settings->dial_timeout_seconds * 1000,
                                                          .fault = request->fault,
                                                          .answer = &request->answer,
                                                          .look = look_at_clock,
                                                          .context = request});
    curl_easy_setopt(self->curl, CURLOPT_MAXLIFETIME_CONN, CONNECTION_S);
    curl_easy_setopt(self->curl, CURLOPT_MAXAGE_CONN, IDLE_S);
    curl_easy_setopt(self->curl, CURLOPT_UPLOAD_BUFFERSIZE, SEND_BUFFER);
    curl_easy_setopt(self->curl, CURLOPT_SOCKOPTFUNCTION, keep_little_unsent);
    return true;
}

bool courier_perform(struct courier_request *request, struct courier_result *out)
{
    CURL *curl = request->courier->curl;
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, request->headers);
    request->code = curl_easy_perform(curl);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &request->status);
    out->denied = request->status == 401 || request->status == 403;
    if (request->code == CURLE_OK)
        return true;
    request->courier->broke = true;
    out->timed_out = request->timed_out;
    out->contact = request->courier->held || atomic_load(&request->courier->pace->break_off) ? CONTACT_OURS
                   : request->sent > 0                                                       ? CONTACT_BROKEN
                                                                                             : CONTACT_NONE;
    snprintf(out->why, sizeof out->why, "%.190s",
             request->courier->held ? "it waits for the quota, or for its hours"
             : request->timed_out   ? "it takes too long to answer"
             : request->fault[0]    ? request->fault
                                    : curl_easy_strerror(request->code));
    return false;
}

void courier_end(struct courier_request *request)
{
    curl_slist_free_all(request->headers);
    bytes_done(&request->answer);
}

/* --- peers of both kinds --- */

static bool is_agent(const struct courier *self, size_t peer)
{
    return self->pace->settings->peers[peer].type == RELAY_PEER_AGENT;
}

void courier_probe(struct courier *self, size_t peer, uint32_t patience, struct courier_result *out)
{
    *out = (struct courier_result){.contact = CONTACT_ANSWERS};
    (is_agent(self, peer) ? courier_ask_nothing : courier_probe_endpoint)(self, peer, patience, out);
}

/** The quota counts what the peer keeps. Another agent keeps what reached it of a transfer that broke off, and nobody knows
 * how much that is: all of it counts. */
static void end_transfer(struct courier *self, const struct parcels *parcels,
                         const struct courier_result *result)
{
    struct transfer *transfer = &self->transfer;
    const bool keeps_parts = is_agent(self, self->peer);
    const uint64_t charged = self->charged + transfer->sent - self->repeated;
    uint64_t kept = 0;
    size_t delivered = 0;
    for (size_t i = 0; i < parcels->count; i++) {
        if (parcels->items[i].fate != PARCEL_DELIVERED)
            continue;
        delivered++;
        kept += parcels->items[i].record.segment.bytes;
    }
    if (kept > transfer->sent || (keeps_parts && (self->broke || delivered == parcels->count)))
        kept = transfer->sent;
    transfer->delivered = delivered > 0;
    transfer->advanced =
        delivered > 0 || (kept > 0 && !result->timed_out &&
                          (result->contact == CONTACT_BROKEN || result->contact == CONTACT_OURS));
    throttle_refund(self->pace->throttle, charged - kept, transfer->sent - kept);
    throttle_release(self->pace->throttle, keeps_parts ? 0 : charged);
    meter_end(&self->pace->meters[self->peer], now_ms(self), transfer);
    self->charged = self->repeated = 0;
    self->held = false;
}

void courier_send(struct courier *self, size_t peer, uint32_t patience, struct parcels *parcels,
                  struct courier_result *out)
{
    *out = (struct courier_result){.contact = CONTACT_GOOD};
    self->peer = peer;
    self->broke = false;
    self->transfer = (struct transfer){.began_ms = now_ms(self)};
    for (size_t i = 0; i < parcels->count; i++) {
        parcels->items[i].fate = PARCEL_BROKEN_OFF;
        parcels->items[i].why = NULL;
    }
    (is_agent(self, peer) ? courier_to_agent : courier_to_endpoint)(self, peer, patience, parcels, out);
    end_transfer(self, parcels, out);
    for (size_t i = 0; i < parcels->count; i++) /* why it was broken off stands in its history */
        if (parcels->items[i].fate == PARCEL_BROKEN_OFF && !parcels->items[i].why)
            parcels->items[i].why = out->why;
}
