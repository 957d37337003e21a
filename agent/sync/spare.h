/* A second connection to the home node, so that a host with news needs no handshake to replace its waiting sync.
 *
 * HTTP/1.1 can cancel a request only by closing its connection. So the old request stays open, and the new one takes the other
 * connection. The node then answers the old one at once, and that connection is the spare for the next change.
 *
 * Invariants:
 *   (1) At most one request is left behind. Its answer is discarded, and libcurl never sends it again.
 *   (2) The spare is closed SPARE_KEEP_MS after its request was left behind, or when the host takes another route.
 *
 * Threads: the main one. */
#pragma once

#include "base/net/http_call.h"

#define SPARE_KEEP_MS 30000u /* a router or proxy that bears a long poll bears this silence too */

/** A request, and what must live as long as it does. */
struct sync_call {
    CURL *curl; /* NULL: there is none */
    struct curl_slist *headers;
    struct bytes body;
};

/** Starts zeroed, but for `multi`. */
struct spare {
    CURLM *multi;
    CURLSH *current, *other;    /* the connections of the next request; the spare, or NULL */
    struct sync_call left;      /* on `other` */
    struct bytes discarded;     /* its answer */
    uint64_t left_ms, began_ms; /* of `left`; of the current request */
    uint32_t route;
    bool
        is_busy; /* the current request is about to be sent, or `left` to be answered: to wait saves a handshake */
};

void sync_call_done(struct sync_call *call, CURLM *multi);

void spare_done(struct spare *self);
/** Starts a request on the current connection. */
void spare_send(struct spare *self, const struct sync_call *call, uint32_t route);
/** Takes over a request that is no longer wanted. @return false: it isn't sent yet, and remains the caller's */
bool spare_leave(struct spare *self, struct sync_call *call);
/** @return whether this finished request was the one left behind */
bool spare_finish(struct spare *self, const CURL *curl);
/** Closes the spare, with its request. */
void spare_close(struct spare *self);
void spare_turn(struct spare *self, const struct sync_call *current);
/** @return the time until spare_turn() has work; at most `max_ms` */
uint64_t spare_next_turn_ms(const struct spare *self, uint64_t max_ms);
