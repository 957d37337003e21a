/* The target of a request: its path leads to a route, its query becomes arguments. Either may answer with a refusal.
 *
 * Threads: HTTP's, the one that has the request's connection; for a preview, a lane's (lane.h). */
#pragma once

#include "node/http/request.h"

/** Also answers OPTIONS. @param url  the path, with its escapes */
void target_find_route(struct request *request, const char *url);
/** @param query  what follows the "?" */
void target_read_query(struct request *request, const char *query);
