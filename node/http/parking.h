/* Suspends a TLS connection until its client has sent more.
 *
 * With epoll, libmicrohttpd (0.9.75 to 1.0.1) takes a socket for readable throughout its handshake, so one slow client would keep a
 * thread spinning. With poll() it doesn't, but then every event costs a walk over all connections.
 *
 * Threads: parking_add() on the connection's own; the others any. */
#pragma once

#include <stdbool.h>

#include "base/link.h"

struct MHD_Connection;
struct parking;

struct parked {
    struct link link; /* first. Its owner calls link_init() */
    struct MHD_Connection *connection;
    int fd;
};

struct parking *parking_new(void) __attribute__((returns_nonnull));
/** The connection is resumed when its socket is readable or has ended. @return false: after parking_stop() */
bool parking_add(struct parking *self, struct parked *parked);
/** Resumes all of them: libmicrohttpd can't stop while a connection is suspended. */
void parking_stop(struct parking *self);
void parking_free(struct parking *self);
