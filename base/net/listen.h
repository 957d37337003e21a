/* The sockets behind one address to listen on.
 *
 * A name may have several addresses: localhost is ::1 and 127.0.0.1, and a client tries whichever it likes.
 * So there is one socket for each that this host has, all at one port. */
#pragma once

#include <stdint.h>

#include "base/error.h"

#define LISTEN_SOCKETS_MAX 8u /* further addresses of a name are left out */

struct listen_sockets {
    uint32_t count; /* at least one */
    int fds[LISTEN_SOCKETS_MAX];
    uint16_t port;
};

/** Binds and listens, without waiting for clients afterwards: the sockets don't block.
 *
 * @param address  "127.0.0.1:7101", "[::1]:7101", "localhost:7101"; port 0: any that is free
 *
 * @return ERROR_OK; ERROR_INVALID: this is not HOST:PORT; ERROR_UNAVAILABLE: the name has no address now;
 *         ERROR_LOCKED: somebody else listens there; ERROR_IO. On failure nothing is open. */
enum error_code listen_open(const char *address, struct listen_sockets *out, struct error *error) MUST_USE;
void listen_close(struct listen_sockets *self);
