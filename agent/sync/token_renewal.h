/* Renews the host's token when a node says that it ends soon. This host's wall clock plays no part.
 *
 *     POST URL/v1/renewal {"digest": ...}    then the new token is stored, and only then used
 *
 * The old token is good until the new one is first used, so the agent may die between any two steps. The request runs
 * beside the sync, which never waits for it.
 *
 * Threads: the main one. */
#pragma once

#include "agent/agent.h"
#include "agent/sync/token.h"
#include "base/net/http_call.h"

struct token_renewal {
    struct agent *agent;
    struct host_token *token;
    CURLM *multi;
    uint64_t token_changes; /* of the token that all the rest is about */
    struct renewal_report report;
    uint64_t failures, next_ms; /* in a row; monotonic */
    CURL *curl;                 /* NULL: no request is under way */
    struct curl_slist *headers;
    struct bytes answer;
    char body[HOST_TOKEN_DIGEST_BYTES + 16];
};

/** Drops the request that is under way. */
void token_renewal_done(struct token_renewal *self);
/** Takes note of what an answer to the token in use says about its end. */
void token_renewal_hear(struct token_renewal *self, CURL *answered);
/** Forgets what was about another token. To be called before libcurl runs. @return whether to begin now */
bool token_renewal_is_due(struct token_renewal *self);
/** Adds the request to `multi`. @param call  its URL, and whom it trusts */
void token_renewal_begin(struct token_renewal *self, struct http_call call);
/** libcurl has finished `curl`. */
void token_renewal_finish(struct token_renewal *self, CURLcode result);
