/* This machine's TCP sockets. Threads: any. */
#pragma once

#include <stdint.h>

/** Those that a server on this port has accepted; 0 also if the kernel doesn't say. */
uint32_t connections_count(uint16_t port);
bool connections_have_listener(uint16_t port);
