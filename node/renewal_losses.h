/* What a renewal of the authority would cost: hosts that it locks out, and secrets whose keys it loses.
 *
 * A new authority has a bridge only from the leader's own, so a host follows only if it trusts that one already. */
#pragma once

#include <stdint.h>

#include "base/crypto/authority.h"
#include "base/error.h"

struct json_t;
struct node;
struct view;

/** What the leader knows when it is asked to renew. */
struct renewal_picture {
    char previous[AUTHORITY_PIN_BYTES]; /* see authority_previous_pin() */
    char named[AUTHORITY_PIN_BYTES];    /* the authority that the state names */
    bool lacks_named;                   /* the leader has neither the `named` authority nor a later one */
    bool loses_secrets, has_hosts;
    const char *tls_dir;
    uint64_t wall_ms;
};
/** Threads: the loop thread. */
struct renewal_picture renewal_take_picture(const struct node *node);

/** Appends the names of the hosts that would be locked out. Threads: any but the loop's, since it reads every host. */
enum error_code renewal_find_lagging(struct view *view, const struct renewal_picture *picture,
                                     struct json_t *answering, struct json_t *silent,
                                     struct error *error) MUST_USE;
