/* GET /openapi.json: the interface as OpenAPI 3.0.3 describes one, made from the tables that the
 * node works by: the routes, argument.c, the commands' and answers' field tables, the codes of problems.
 *
 * Threads: any. */
#pragma once

#include "base/bytes.h"
#include "node/http/request.h"

/** Appends the document. @param version  of this build */
void openapi_write(const char *version, uint32_t body_bytes_max, struct bytes *out);
