/* One request to a running node, from a command that has no loop of its own.
 *
 * Threads: the only one. */
#pragma once

#include <stdint.h>

#include "base/error.h"
#include "node/client/client.h"

#define NODE_CALL_MS      10000u
#define NODE_CALL_TIMEOUT "timeout=8s" /* for the query: the node gives up first, and says why */

struct authority;
struct json_t;

/** @param request  without `done` and `context`; without a timeout it has NODE_CALL_MS
 * @param pin      of the node's authority; NULL: plain HTTP
 * @param out      the answer; a new reference
 * @return with the node's own words: ERROR_NOT_FOUND for 404, ERROR_CONFLICT for 409, ERROR_UNAVAILABLE for 5xx,
 * else ERROR_DENIED; or an error of client_send() or its answer */
enum error_code node_call(struct client_request request, const char *pin, struct json_t **out,
                          struct error *error) MUST_USE;
/** The same as root on the host of node `name`, with a token that the authority makes for this request.
 * @param authority  NULL: `security: off` */
enum error_code node_call_as_root(struct client_request request, const struct authority *authority,
                                  const char *name, struct json_t **out, struct error *error) MUST_USE;
