/* A token as it is passed on: maybe with the pin of whom to believe and the URL of a node after it.
 *
 *     aut_0f3c... sha256:9a41... https://10.0.0.1:7101
 */
#pragma once

#include "base/bytes.h"
#include "base/crypto/credential_id.h"
#include "base/error.h"

#define ACCESS_TOKEN_BYTES (sizeof CREDENTIAL_TOKEN_START + 2 * DIGEST_BYTES) /* with its NUL */

struct access_token {
    const char *text, *pin, *url; /* NULL: it isn't there */
};

/** A new one, of 256 random bits. */
void access_token_make(char out[ACCESS_TOKEN_BYTES]);
/** @param text  is cut into its words, which `out` borrows */
void access_token_split(char *text, struct access_token *out);
/** From a file, which may be written anew at any time. @param content  has the words: bytes_forget() it
 * @return as file_read() */
enum error_code access_token_read(const char *path, struct bytes *content, struct access_token *out,
                                  struct error *error) MUST_USE;
