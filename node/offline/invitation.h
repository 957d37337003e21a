/* Invitations as `autonomyd init`, `invite` and `join` handle them; fsm/access/invitation.h says what they are.
 *
 * Threads: the only one. */
#pragma once

#include <stdint.h>

#include "base/crypto/authority.h"
#include "base/error.h"

struct config;

/** For how many nodes, and for how long. */
struct invitation_wish {
    uint64_t nodes, valid_ms;
};

/** Prints the command for the new nodes of a cluster that doesn't run yet. */
void invitation_print_first(const struct authority *authority, const char *name, const char *url,
                            struct invitation_wish wish);
/** The same for the cluster of this node, which is asked for the series. If it doesn't answer, or its cluster
 * doesn't count uses, standard error says what that means. */
void invitation_print(const struct authority *authority, const struct config *config,
                      struct invitation_wish wish);
/** @param reason  may be NULL */
enum error_code invitation_end_all(const struct authority *authority, const struct config *config,
                                   const char *reason, struct error *error) MUST_USE;

/** @param path  has the invitation alone, or all that `autonomyd invite` has printed; "-": standard input */
enum error_code invitation_read(const char *path, char out[AUTHORITY_PERMIT_BYTES],
                                struct error *error) MUST_USE;

struct invitation_trade {
    const char *invitation, *pin, *url;
    const char *name, *dir; /* of the new node, and of its configuration */
};
/** Gets the authority from a node. A secret in DIR/join.key lets this host, and no other, repeat that with the same
 * invitation, until invitation_trade_over(). */
enum error_code invitation_trade(const struct invitation_trade *trade, struct authority **out,
                                 struct error *error) MUST_USE;
void invitation_trade_over(const char *dir);
