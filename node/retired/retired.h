/* The module that runs a node whose state is below the floor (fsm/retired/retired.h).
 *
 *   (1) Such a node votes and stores entries, but applies none. Its state never changes, so the old package can still open it.
 *   (2) It fetches the first state at the floor that any member has.
 *   (3) If all members wait, one of them converts (choice.h). To consensus that is one more fetch, so the same synced write
 *       switches to the result, and a crash before it leaves the node as it was.
 *
 * This module owns the audit folder's tail, and the conversion, which runs on the service's store worker.
 *
 * Threads: the loop thread. */
#pragma once

#include "consensus/consensus.h"
#include "node/state/transfer.h"

struct retired;
struct service;

/** Call it when the state is open, and before the mirror is, which cuts a damaged end off the audit folder. */
struct retired *retired_open(struct service *service);
/** Stops a running conversion, and waits for it. The conversion's `done` callback belongs to consensus, so
 * call this while consensus is open. */
void retired_stop(struct retired *self);
void retired_close(struct retired *self);

void retired_turn(struct retired *self);
/** For this node's pulse. */
struct conversion_notes retired_get_notes(const struct retired *self);
/** Sees each fetch of a state before it begins, and adapts it.
 * @return true: this node converts its own state instead, and the request's `done` follows */
bool retired_intercept_fetch(struct retired *self, struct transfer_request *request);
