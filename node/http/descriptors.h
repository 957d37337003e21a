/* Makes room for the server's connections among the process's file descriptors.
 *
 * Threads: the one that opens the server. */
#pragma once

#include "node/http/server.h"

/** Raises the process's limit, or else lowers `connections_max`: clients must not take the descriptors that the stores need. */
void descriptors_fit(struct http_options *options);
/** Grows the kernel's table to its full size. @param any  an open descriptor */
void descriptors_widen(const struct http_options *options, int any);
