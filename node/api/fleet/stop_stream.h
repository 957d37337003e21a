/* Sends a host's second stream as server-sent events. node/fleet/stops.c decides what they say, and when.
 *
 * Whatever would be refused just ends the stream. The agent then asks again, and gets the reason.
 *
 * Threads: the one that has the connection. */
#pragma once

#include "node/http/request.h"

/** Answers the request with a stream. @param first  of HOST_SYNC_PUSH; taken over */
void stop_stream_open(struct request *request, struct host_stops *stops,
                      const struct host_sync_result *first);
