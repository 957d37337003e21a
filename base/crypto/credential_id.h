/* How a token looks, and by which short id a credential is named. */
#pragma once

#include <stdint.h>

#include "base/bytes.h"
#include "base/limits.h"

#define CREDENTIAL_ID_BYTES    17u    /* the first 16 hex digits of its digest, and a NUL */
#define CREDENTIAL_TOKEN_START "aut_" /* tools that look for lost secrets find a token by that */

static inline void credential_id(const uint8_t digest[DIGEST_BYTES], char out[CREDENTIAL_ID_BYTES])
{
    hex_encode(digest, (CREDENTIAL_ID_BYTES - 1) / 2, out);
}
