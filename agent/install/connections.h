/* This machine's TCP sockets. Threads: any. */
#pragma once

#include <stdint.h>

/** Counts the connections that a server on this port has accepted. Also returns 0 if the kernel doesn't
 * say. */
uint32_t connections_count(uint16_t port);
bool connections_have_listener(uint16_t port);
