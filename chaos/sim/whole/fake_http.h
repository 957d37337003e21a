/* One HTTP exchange, as its network (fake_http.c) and its server (fake_daemon.c) share it. */
#pragma once

#include "base/arena.h"
#include "chaos/sim/whole/fakes.h"

#define CALL_HEADERS_MAX 12u

struct client_call {
    struct link link;
    uint32_t from;
    struct process *to; /* NULL: nothing listens there */
    struct arena arena;
    const char *method;
    char *path, *query;
    struct call_header {
        const char *name, *value;
    } headers[CALL_HEADERS_MAX];
    uint32_t header_count;
    struct bytes body, reply;
    struct client_answer answer;
    struct alarm travel, timeout, flow;
    uint64_t connect_until_ms;
    client_done_fn *done; /* NULL: the client has gone */
    void *context;
    void (*take)(void *context, struct bytes *reply); /* gets a stream before its end; NULL: it is buffered */
    const uint64_t *stalled_until_ms;                 /* nothing comes back before this; may be NULL */
};

/** The server is done with the call. Without a status, the client sees a closed connection. */
void fake_http_reply(struct client_call *call);
/** The server has added to the reply of a stream. */
void fake_http_flush(struct client_call *call);
void fake_daemon_accept(struct httpd *self, struct client_call *call);
void fake_daemon_crash(struct httpd *self);
