/* The HTTP interface: the threads of base/httpd, routes as a table, problem+json for every error.
 *
 * Threads: http_server_open() and http_server_close() its owner's, in a node the loop thread; the rest
 * any. */
#pragma once

#include <stdint.h>

#include "base/error.h"
#include "node/requests/service.h"

struct authority_office;
struct http_server;
struct local_switches;
struct tls;

/** Of GET /v1/events (stream.h says what the defaults are). */
struct stream_options {
    uint64_t heartbeat_ms; /* 0: STREAM_HEARTBEAT_MS */
    uint32_t behind_max;   /* 0: STREAM_BEHIND_MAX */
    uint32_t streams_max;  /* one more is refused with 503 */
};

struct http_options {
    struct service *service;
    struct tls *tls;                          /* HTTPS, and who asks proves who he is; NULL: plain HTTP */
    const struct authority_office *authority; /* given to whom an invitation admits; with `tls` */
    const char *listen_address;               /* "127.0.0.1:7101"; port 0: any, see http_server_port() */
    const char *advertise_url;                /* under which others know it; NULL: none */
    const char *browser_url;    /* under which browsers do, if there is an `advertise_url`; NULL: the same */
    const char *origins;        /* of web pages that may evaluate flags: see origin.h */
    const char *ofrep_url;      /* base URL under which programs reach flags; NULL: where they ask */
    const char *const *names;   /* of load balancers in front of it; NULL after the last, or NULL */
    const char *const *proxies; /* addresses without a bound of their own; likewise */
    struct tls
        *own_tls; /* with a certificate of the operator's own, at own_listen_address; NULL: no such place */
    const char *own_listen_address;
    bool allows_http2;
    uint32_t threads;                     /* 0: 2 */
    uint32_t connections_max;             /* 16,384 */
    uint32_t connections_per_address_max; /* 1,024 */
    uint32_t body_bytes_max;              /* 1 MiB */
    uint64_t memory_bytes;                /* that the node may use; 0: all of the machine's */
    uint32_t header_bytes_max;            /* 32 KiB, with the request line */
    uint32_t header_timeout_s; /* a client that is slower with its headers is cut off: 10; three times as long
                                  for a body */
    uint32_t idle_timeout_s;   /* between two requests, and until more of an answer is taken: 60 */
    uint64_t write_timeout_ms; /* how long a change may wait for its outcome: 5,000 */
    struct local_switches *local_switches; /* outlives the server; NULL: none are kept */
    struct files *files;                   /* likewise */
    struct stream_options streams;         /* of GET /v1/events; streams_max: half the connections */
};

enum error_code http_server_open(const struct http_options *options, struct http_server **out,
                                 struct error *error) MUST_USE;
uint16_t http_server_port(const struct http_server *self);
/** Takes no more connections; requests under way are answered. At once, from any thread. */
void http_server_quiesce(struct http_server *self);
/** For a drill: the server's threads stand still until this monotonic time, or until it is quiesced. 0 ends that. */
void http_server_freeze(struct http_server *self, uint64_t until_ms);
/** Requests under way: begun and not yet answered whole. A stopping node waits for 0 with a bound of its own.
 */
uint32_t http_server_busy(const struct http_server *self);
/** Are hosts about to use up their share of the connections? */
bool http_server_is_crowded(const struct http_server *self);
/** Ends the threads and cuts what is left. Waits for the `done` of every call that the service accepted: have
 * the service answer or refuse all of them first, and never call this on the thread that runs them. NULL is
 * fine. */
void http_server_close(struct http_server *self);
