/* Who may ask, where everybody proves who he is: by a token or certificate that is on record, by a permit of a
 * node, or as a node.
 *
 * Threads: HTTP's, the one that has the connection; access_try() a lane's (lane.h). */
#pragma once

#include <stdbool.h>

#include "base/crypto/authority.h"
#include "fsm/access/credential.h"

struct http_server;
struct request;
struct service;
struct view;

/** Answers a request that isn't allowed, and settles in whose name it is. Its route is known. */
void access_check(struct request *request);
/** Clients take a refusal as final, whichever node it comes from. So a `doubted` request waits until this node knows
 * that its state is up to date, and is judged by that; nothing is kept of its body before. */
void access_settle(struct request *request);

/** A host's token is valid for that host only, so a stolen one can't speak for the rest of the fleet. Call this once the
 * body is read. An invited host's report gets the labels of its invitation.
 * @return false: the request names another host, and is answered */
bool access_keeps_to_own_host(struct request *request);

/** The same judgement of the change that a preview asks about, in the name that `asker` has proven. A refusal is the
 * trial's answer, and leaves no record. */
void access_try(struct request *trial, const struct request *asker, struct view *view);

/** For what a node does without the log, which judges all else: is what this command would touch within the limits of
 * whoever asks? Otherwise the request is answered. */
bool access_covers(struct request *request, const struct command_type *type, const void *body);

/** For an answer that goes on for hours: with what it was asked for. */
struct access_claim {
    char principal[PRINCIPAL_BYTES_MAX + 1], credential[CREDENTIAL_ID_BYTES];
    const char *permission;
    bool anybody; /* see struct request */
};
/** A ticket for event streams, in the name of whoever asks; only where names are proven. */
void access_ticket(const struct request *request, uint64_t seconds, char out[AUTHORITY_PERMIT_BYTES]);
struct access_claim access_claim(struct request *request);
/** For a request that has waited: is it still allowed? */
bool access_is_kept(struct request *request);
/** The same, and otherwise it is answered. */
bool access_goes_on(struct request *request);
/** Would it still be allowed? */
bool access_holds(const struct http_server *server, struct service *service,
                  const struct access_claim *claim);

/** Records that the request was refused for lack of this permission, without waiting for the log. */
void access_record_denial(struct request *request, const char *permission);
