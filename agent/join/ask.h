/* Asks the nodes of an invitation to put a new host's token on record.
 *
 * Threads: the only one. */
#pragma once

#include <stdint.h>

#include "base/crypto/invitation_text.h"

struct json_t;

struct join_question {
    const struct invitation_text *invitation;
    const char *name, *token;
    const char *ca_file; /* NULL: the invitation's pin, or without one, this system's authorities */
    uint64_t wait_ms;    /* for the cluster, or for the name to be free; 0: each node is asked once */
};
/** Asking again is safe. @param labels  the host's, as a new reference
 * @return ERROR_UNAVAILABLE: no node could decide; ERROR_CONFLICT: the name is taken; ERROR_DENIED */
enum error_code join_ask(const struct join_question *question, struct json_t **labels,
                         struct error *error) MUST_USE;
