/* An invitation for hosts as it is passed on: one word with its secret, the pin of the authority, and the nodes' URLs.
 *
 *     invite-aut_0f3c...,sha256:9a41...,https://10.0.0.1:7101,https://10.0.0.2:7101
 *
 * It has no pin where TLS ends at a proxy, whose certificate another authority has signed. */
#pragma once

#include "base/arena.h"
#include "base/error.h"

#define INVITATION_URLS_MAX 16u

struct invitation_text {
    const char *secret, *pin; /* NULL: it has no pin */
    const char *urls[INVITATION_URLS_MAX];
    size_t url_count;
};

const char *invitation_text_write(const struct invitation_text *self, struct arena *arena);
/** @param text  may have other words around the invitation @return ERROR_INVALID, which never quotes the secret */
enum error_code invitation_text_read(const char *text, struct arena *arena, struct invitation_text *out,
                                     struct error *error) MUST_USE;
