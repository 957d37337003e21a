/* The token that this host shows to nodes: the one in `token_file`, or one that the agent has renewed from it.
 *
 * The service can't write to /etc, so renewed tokens are in `state_dir`/token, on one line:
 *
 *     DIGEST NEWEST [PREVIOUS]
 *
 * DIGEST is the SHA-256 of the configured token that they descend from. While `token_file` has another token, the line
 * is ignored. PREVIOUS is kept because a renewal that timed out may still be committed, and take NEWEST's place.
 *
 * Threads: the main one. */
#pragma once

#include "agent/settings.h"
#include "base/crypto/access_token.h"
#include "base/crypto/credential_id.h"
#include "base/disk/path.h"

#define HOST_TOKEN_DIGEST_BYTES (2 * DIGEST_BYTES + 1)
#define HOST_TOKEN_RENEWED_MAX  2u

struct host_token {
    const char *configured_path; /* NULL: there is none */
    char path[PATH_TEXT_BYTES];
    struct bytes content;                                     /* of `configured_path` */
    struct access_token configured;                           /* borrows from `content` */
    char renewed[HOST_TOKEN_RENEWED_MAX][ACCESS_TOKEN_BYTES]; /* newest first */
    uint32_t renewed_count;
    bool unread;                   /* `path` is there, and could not be read: each reload tries again */
    uint32_t in_use;               /* an index into `renewed`; `renewed_count`: the configured one */
    char next[ACCESS_TOKEN_BYTES]; /* made for a renewal that hasn't succeeded yet; "": none */
    uint64_t changes;              /* goes up with each other token in use, and whenever `configured` moves */
};

void host_token_init(struct host_token *self, const struct edge_settings *settings);
void host_token_done(struct host_token *self);

/** Reads `token_file`, which may be written anew at any time. */
void host_token_reload(struct host_token *self);
/** @return NULL: there is none */
const char *host_token_text(const struct host_token *self);
/** Turns to the next older token, and from the configured one back to the newest. */
void host_token_rotate(struct host_token *self);

/** The digest of the successor of the token in use. It stays the same until that is adopted. */
void host_token_propose(struct host_token *self, char digest[HOST_TOKEN_DIGEST_BYTES]);
/** Stores the successor durably, and uses it from then on. After an error the token in use is the same. */
enum error_code host_token_adopt(struct host_token *self, struct error *error) MUST_USE;
