/* Finds members that have other addresses than the ones on record.
 *
 * A node that moved tells the others as soon as it reaches one of them. When a majority moved while it was down,
 * none reaches another. So a node without contact to a majority asks the URLs of `join:` and those on record
 * where their nodes are, and whom they reach; it dials the answers. A wrong one costs nothing: on the wire
 * each node says who it is, and with encryption proves it.
 *
 * Threads: the loop thread. */
#pragma once

struct moved;
struct service;

struct moved *moved_open(struct service *service);
/** Call it in each background pass. */
void moved_turn(struct moved *self);
/** After client_close(): no answer may be on its way. */
void moved_close(struct moved *self);
