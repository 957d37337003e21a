/* The HTTP servers of edged: a table of routes, bounds, and an address or a socket to listen at.
 *
 *     static enum error_code get_status(struct serve_request *request)
 *     {
 *         request->json = control_status(request->context);
 *         return ERROR_OK;
 *     }
 *     static const struct serve_route routes[] = {{"GET", "/v1/status", get_status, .status = 200}, {0}};
 *
 * A function that fails fills `request->error`, and the client gets application/problem+json with type, title, status,
 * detail and code.
 *
 * The server is the node's (base/httpd/httpd.h), and a body that is too long gets 413. A client that is silent for too long loses
 * its connection. At the bound of connections a new client replaces one that has been idle for a second, or else waits. Past the
 * bound of an address it is cut.
 *
 * Threads: those of the server; many requests at once. A route's functions run one after another, but not on the same thread. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "base/error.h"

#define SERVE_TAG_BYTES  40u
#define SERVE_TABLES_MAX 3u

struct json_t;

struct serve_request {
    const struct serve_route *route;
    void *context; /* of the table that the route is in */
    const char *method, *path;
    const char *rest;               /* of the path, after that of a route which ends with '/'; else NULL */
    const struct json_t *arguments; /* the body, or what the URL has after '?'; NULL for a raw route */
    struct bytes body;
    void *upload; /* for begin(), add() and end() */
    struct error error;

    /* The answer: `json`, or else `text` with its type. */
    uint32_t status; /* at first what the route says */
    struct json_t *json;
    struct bytes text;
    const char *type;          /* Content-Type; NULL: none */
    char tag[SERVE_TAG_BYTES]; /* ETag, with quotes; "": none */
};

struct serve_route {
    const char *method; /* NULL: any */
    const char *path;   /* with '/' at its end: all below it */
    /** The request is whole. @return not ERROR_OK: it is refused, as `request->error` says */
    enum error_code (*answer)(struct serve_request *request);
    uint32_t status; /* of its answers, unless it sets another one */
    bool raw;        /* the body isn't read as JSON */

    /* For bodies that are read while they arrive; each function may be missing. After an error the rest of the body is left
     * aside, and the request is refused at its end: a client that still sends would miss an earlier answer. */
    bool (*begin)(struct serve_request *request); /* @return false: it is answered now, without its body */
    bool (*add)(struct serve_request *request, struct span data); /* @return false: the connection is cut */
    void (*end)(struct serve_request
                    *request); /* whatever became of it; after each begin(), before the answer is sent */
};

/** The first route that fits is taken. */
struct serve_table {
    const struct serve_route *routes; /* the last one is {0} */
    void *context;
};

struct serve_options {
    const char *setting; /* by which errors name the place */
    const char *address; /* HOST:PORT */
    const char *socket;  /* or the path of a Unix socket, for root and ... */
    const char *group;   /* ... this group, where there is such a one */
    const char *pem;     /* TLS with this key and certificate; NULL: without */
    /** At least one; the last one is {0}. */
    struct serve_table tables[SERVE_TABLES_MAX + 1];
    /** May refuse a request before its route sees it; NULL: all are admitted. */
    enum error_code (*admit)(struct serve_request *request);

    uint32_t connections_max;
    uint32_t connections_of_address_max; /* 0: no bound of its own */
    uint32_t silence_s;
    uint32_t body_bytes_max; /* of one that isn't read while it arrives */
    bool waits;              /* routes may block, as for the disk: each request at work has a thread */
};

struct serve;
/** @return ERROR_INVALID: the path is too long for a socket; ERROR_IO; or as listen_open() */
enum error_code serve_open(const struct serve_options *options, struct serve **out,
                           struct error *error) MUST_USE;
/** Cuts what is under way, after the functions that run. NULL is fine. */
void serve_close(struct serve *self);

/** The descriptor of the request's connection. */
int serve_socket(const struct serve_request *request);
/** @return "": there is no such header */
const char *serve_header(const struct serve_request *request, const char *name);
/** A text of `arguments`; "": there is none */
const char *serve_text(const struct serve_request *request, const char *name);
