/* A Unix socket to listen at, for root and one group. */
#pragma once

#include "base/net/listen.h"

/** Replaces what is at the path. If there is no such group, the socket is for its owner alone.
 * @return ERROR_INVALID: the path is too long for a socket; ERROR_IO */
enum error_code local_socket_open(const char *path, const char *group_name, uint32_t backlog,
                                  struct listen_sockets *out, struct error *error) MUST_USE;
