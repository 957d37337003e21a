/* Who this agent is to others: an installation of its own, a key, and the tokens that it hands out.
 *
 * A receiver proves itself by its key, which the sender knows by a pin. The sender proves itself by a token, of which
 * the receiver's settings have the digest. Neither needs a control plane, or a clock.
 *
 * Threads: any; nothing changes after the start. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "base/limits.h"

#define AGENT_IDENTITY_PIN_BYTES    72u /* "sha256:", 64 hex digits and a NUL */
#define AGENT_IDENTITY_TOKEN_BYTES  40u
#define AGENT_IDENTITY_DIGEST_BYTES 72u /* as the pin */

struct agent_identity {
    char agent[33]; /* of this installation: two hosts may have one name */
    char pin[AGENT_IDENTITY_PIN_BYTES];
    struct bytes pem; /* certificate and key; with a NUL */
};

/** Makes one in the folder if there is none. */
enum error_code agent_identity_load(const char *folder, const char *host, uint64_t now_s,
                                    struct agent_identity *out, struct error *error) MUST_USE;
void agent_identity_done(struct agent_identity *self);

/** A new token, and what the receiver's settings have of it. */
void agent_identity_invite(char token[AGENT_IDENTITY_TOKEN_BYTES], char digest[AGENT_IDENTITY_DIGEST_BYTES]);
/** "sha256:..." of a token. */
void agent_identity_digest(const char *token, char out[AGENT_IDENTITY_DIGEST_BYTES]);
/** The pin as libcurl takes it. @return false: it is none */
bool agent_identity_pin_for_curl(const char *pin, char out[64]);
