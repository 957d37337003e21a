/* Keeps a copy of a node's disk from voting in that node's place.
 *
 * A copy has the node's id and keys, but what it acknowledges never reaches the original. Only its address tells it apart.
 * So the data folder says at which `wire.advertise` it votes (the file "advertised"). At any other, the node runs as if
 * it were cut off, until a person confirms the move. That needs no quorum, because a majority may have moved.
 *
 * The member record can't serve for this: it changes only with a quorum, and a crash may take the state back to before it.
 * If the file is missing or damaged, the member record is used instead, and failing that Raft's configuration.
 *
 * Threads: the loop thread, or a command's only one. */
#pragma once

#include "base/error.h"

#define OWN_ADDRESS_FILE "advertised"

struct config;
struct service;

/** Records the address for a data folder that has no cluster yet. Such a folder may start at any address. */
void own_address_note(const struct config *config);
/** Before consensus_start(): keeps consensus apart if this node has a new address, unless it is the only voter. */
enum error_code own_address_check(struct service *service, struct error *error) MUST_USE;
/** Call it in each background pass. It restarts a waiting node once its move is confirmed. */
void own_address_turn(struct service *service);
/** From now on the folder votes at the configured address, and at no other. Its node may be running. */
enum error_code own_address_confirm(const struct config *config, struct error *error) MUST_USE;
