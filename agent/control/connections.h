/* Counts this machine's open TCP connections, for `edgectl doctor`. Threads: any. */
#pragma once

#include <stdint.h>

/** Those that a server on this port has accepted; 0 also if the kernel doesn't say. */
uint32_t connections_count(uint16_t port);
