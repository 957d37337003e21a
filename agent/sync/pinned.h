/* Trusts nodes where only the pin of their authority is known. A new authority has another pin, and a bridge from the old one. So the
 * authority that was shown last is kept in a file, behind the first pin.
 *
 * Threads: any; only the main one updates that file. */
#pragma once

#include "base/crypto/authority.h"
#include "base/net/http_call.h"

#define PINNED_FILE "authority" /* in state_dir */

/** Lives as long as its request. */
struct pinned {
    CURL *curl; /* of that request */
    const char *pin, *path;
    bool only_reads;                /* the file */
    char kept[AUTHORITY_PIN_BYTES]; /* the pin of the authority in the file; "": there is none */
};

/** Sets `kept`. @param pinned  with `pin` and `path` set */
void pinned_recall_authority(struct pinned *pinned);
/** @param pinned  with `pin` and `path` set */
void pinned_set_trust(struct pinned *pinned, struct http_call *call);
