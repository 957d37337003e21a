/* The HTTP server of nodes and agents, on libuv and GnuTLS. It knows connections, limits and deadlines; what a request means is its
 * owner's business. README.md has the states of a connection.
 *
 * The owner sees each request through its handlers:
 *
 *     on_head   on_body ...   on_whole   on_done
 *
 * In each of the first three, and in on_resume, it may call one of httpd_answer(), httpd_pause() and httpd_cut(). From on_whole on
 * it must. After an answer or a cut only on_done follows.
 *
 * By HTTP/2, a connection carries several requests at once. Each one beside the first counts as a connection of its own, with an
 * on_open and an on_close, so a `client` never has two requests. A fault, a cut or an early answer then ends only the stream.
 *
 * Invariants:
 *   (1) every on_head has one on_done, and every accepted on_open one on_close;
 *   (2) a paused request stays as it is, and its socket open, until httpd_resume(), even if the client has gone;
 *   (3) a request reaches on_whole without a fault only if it can be read in one way;
 *   (4) unfinished requests, unsent_bytes, and all that unproven clients hold stay within budget_bytes. Paused requests are the owner's to bound.
 *
 * Threads: each connection stays on one of the server's threads, where all its handlers run. A handler that blocks holds up the
 * other connections of that thread. */
#pragma once

#include <stdint.h>
#include <sys/socket.h>

#include "base/bytes.h"
#include "base/net/listen.h"

struct httpd;
struct tls;
struct tls_session;

/** Why a request is refused. */
struct httpd_fault {
    uint32_t status;
    const char *code, *detail;
};

/** Valid from on_head until on_done returns. */
struct httpd_request {
    const char *method, *path,
        *query;          /* with their escapes; "" where a fault came first, or there is no query */
    struct span headers; /* "name\0value\0" for each */
    bool expects;        /* the client sends its body only when asked, which happens after on_head */
    /** Set before on_head or on_whole: nothing more is read, and the owner must answer. The connection then closes. */
    const struct httpd_fault *fault;

    int socket;
    bool is_multiplexed;     /* other requests may be using the socket */
    struct tls_session *tls; /* NULL: plain HTTP */
    void *client;            /* what on_open returned */
    void *owner;             /* for the owner's use */

    /* For budget_bytes. The owner sets them in its handlers. */
    bool is_proven;      /* the client has shown who it is, which also vouches for its connection */
    size_t held_bytes;   /* that the owner keeps for this request */
    size_t unsent_bytes; /* of an answer that may be cut: they count even for a proven client */
};

/** The first value of a header, without the blanks around it; NULL if there is none. Any thread. */
const char *httpd_header(const struct httpd_request *request, const char *name);

/** How much of a body that is too long an owner should read and discard. A client that is cut off while it sends sees a broken
 * connection instead of its 413. */
static inline uint64_t httpd_drain_bytes(uint32_t body_bytes_max)
{
    return 256ull * body_bytes_max;
}

/* --- answers --- */

struct httpd_header {
    const char *name, *value;
};

/** Gives the next piece of a stream, which is borrowed until the next call. If there is none yet, it calls httpd_pause() instead.
 * @return false: the stream has ended */
typedef bool httpd_stream_fn(void *context, struct span *piece);

struct httpd_answer {
    uint32_t status;
    /** Copied; one without a value is left out. The server adds Date and the framing.
     * "Connection: close" closes an HTTP/1 connection after the answer. */
    const struct httpd_header *headers;
    uint32_t header_count;
    bool omits_date;
    bool is_last;         /* the owner is stopping: an HTTP/2 connection takes no further requests */
    bool makes_room;      /* likewise, but only if no other request is using that connection */
    uint32_t patience_ms; /* for the client to take any of it; 0: idle_ms */

    /* The body is a stream, or else the parts and then the file. All are borrowed until on_done. */
    struct span parts[2];
    struct {
        int descriptor;
        uint64_t offset, bytes;
    } file;
    httpd_stream_fn *stream;
    void *stream_context;
    bool keeps_connection; /* after the stream; otherwise an HTTP/1 connection ends with it */
};

/** An answer before the body has been read closes the connection. */
void httpd_answer(struct httpd_request *request, const struct httpd_answer *answer);
/** Closes the connection without an answer. */
void httpd_cut(struct httpd_request *request);
/** Other threads may use the request from now on. No deadline applies meanwhile. */
void httpd_pause(struct httpd_request *request);
/** Once for each pause, from any thread, even before the handler that paused has returned. on_resume follows, or the stream's next
 * call. The request may be gone before this returns. */
void httpd_resume(struct httpd_request *request);

/* --- the server --- */

#define HTTPD_SHARED_SOCKET (-2) /* what on_open gets for a further request of an HTTP/2 connection */

struct httpd_handlers {
    /** @return the `client` of the connection's requests; NULL closes it. The socket stays open until on_close has returned, and
     * any thread may shut it down */
    void *(*on_open)(void *context, int socket, const struct sockaddr *address);
    void (*on_close)(void *client);
    /** The connection's last open request is done, and it waits for another. If any thread shuts down the socket's reading side then,
     * the server answers what has arrived and closes properly. May be NULL. */
    void (*on_idle)(void *client);
    /** A client or a stream waits, and all connections are taken. Runs on any of the server's threads, and may be NULL.
     * @param has_spare  the server has one that it can end: the one that has been idle or unproven longest
     * @return true: the owner is ending one instead */
    bool (*on_crowded)(void *context, bool has_spare);
    /** Whether it speaks for many clients, so neither its streams nor its resets are limited. May be NULL. */
    bool (*is_proxy)(void *client);

    void (*on_head)(struct httpd_request *request);
    void (*on_body)(struct httpd_request *request, struct span piece); /* borrowed until return */
    void (*on_whole)(struct httpd_request *request);
    void (*on_resume)(struct httpd_request *request);
    /** The client of a paused request has gone. The owner should resume the request soon, since it holds a
     * place. This may come more than once, and while another thread uses the request. May be NULL. */
    void (*on_gone)(struct httpd_request *request);
    void (*on_done)(struct httpd_request *request, bool was_sent); /* all of the answer, to the kernel */
};

#define HTTPD_IDLE_AFTER_MS 1000u /* a client that pauses for less is still at work */

struct httpd_counts {
    _Atomic uint64_t
        cut; /* clients that missed a deadline, other than between requests, broke HTTP/2's rules, or didn't fit the budget */
    _Atomic uint64_t displaced; /* idle connections that were closed for a waiting client */
};

struct httpd_options {
    const struct httpd_handlers *handlers;
    void *context;
    struct httpd_counts *counts; /* the server adds to them */
    struct tls *tls; /* NULL: plain HTTP. Otherwise plain clients get a fault, unless tls_allows_plain() */
    bool allows_http2;
    uint32_t threads;
    uint32_t connections_max; /* further clients wait in the kernel's queue */
    uint32_t streams_max;     /* announced to an HTTP/2 client, unless it is a proxy; 0: no limit */
    size_t budget_bytes;      /* see budget.h; 0: there is none, and every client counts as proven */
    uint32_t head_bytes_max;  /* of the request line and the headers; likewise of trailers */
    uint32_t head_ms;         /* for a TLS hello or a request's first byte; again for the rest of its head */
    uint32_t body_ms;         /* for a whole body */
    bool allows_slow_bodies;  /* body_ms is then for each silence in a body */
    uint32_t idle_ms; /* after a TLS hello, between requests, and for a client to take any of its answer */
};

/** Starts to serve. @param sockets  taken over; TCP or Unix */
struct httpd *httpd_open(const struct httpd_options *options, const struct listen_sockets *sockets)
    __attribute__((returns_nonnull));
/** Closes the listening sockets before it returns; open connections are still served. Any thread but the server's; twice is fine. */
void httpd_stop_listening(struct httpd *self);
/** Cuts all connections. Waits for running handlers, and until every paused request has been resumed. NULL is fine. */
void httpd_close(struct httpd *self);
