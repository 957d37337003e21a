/* The second stream: a request that waits at another node than the sync's. second_state.h decides, and this does the I/O.
 *
 *     POST URL/v1/hosts/NAME/stops?wait=30s
 *
 * Threads: the main one, in the sync's own loop. */
#pragma once

#include "agent/sync/sync_state.h"
#include "agent/sync/token.h"
#include "base/net/http_call.h"

struct second;

/** All of it outlives the stream. */
struct second_owner {
    struct agent *agent;
    CURLM *multi;
    struct sync_state *sync;
    const struct sync_answer *last;
    const struct host_token *token;
    const char *incarnation, *authority_path;
};

struct second *second_open(const struct second_owner *owner);
void second_close(struct second *self);
/** Does what is due. @return true: the sync must be sent again now */
bool second_turn(struct second *self);
/** How long it is until the next turn. */
uint64_t second_next_turn_ms(const struct second *self);
/** libcurl has finished a request. @return false: it isn't the stream's */
bool second_finish(struct second *self, const CURL *curl, CURLcode result);
