/* The host in an address that people write.
 *
 * Pure; any thread. */
#pragma once

#include "base/limits.h"

/** The host of "host:port" or of a URL, without its user and port; "::1" of "[::1]:7101". "": there is none, or it is too
 * long. */
void address_host(const char *text, char out[ADDRESS_BYTES_MAX]);
