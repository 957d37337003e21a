/* Says for whom a node with a retired state waits, and what the operator can do. The status and the log show the same sentence.
 *
 * Threads: the loop thread. */
#pragma once

#include "node/requests/internal.h"
#include "node/retired/choice.h"

/** @param has_asked  the running members have been asked for a converted state, in vain */
void explain_choice(const struct service *service, const struct choice *choice, bool has_asked,
                    char out[CONVERSION_TEXT_BYTES]);
/** The member's name, or else its address: a state that has stored nothing yet has no names. */
const char *explain_name(const struct service *service, const struct consensus_member *member);
