/* What the cluster and the agents decide. They go by reports, which may be old.
 *
 *   (1) The target is the newest release that isn't withdrawn. A new target keeps all leases.
 *   (2) A serving host stops only while the limit has room, and a witness has freshly answered that it serves.
 *   (3) Until the target has come up somewhere, one host at a time gets a new version, or makes a one-way move.
 *   (4) A host on which nothing serves tries the target, and then the versions that have served on it during this change.
 *   (5) A release is to blame if a host has had its turn, and serves another version.
 *   (6) A change ends when the target serves, no host is out, and no serving host is due. Hosts then forget leases and fallbacks.
 *   (7) `status` prints the command that ends a wait. */
#pragma once

#include "chaos/model/state.h"

bool rules_allow_stop(const struct state *state, const struct host *host);
/** May the host be ordered to this version now? */
bool rules_allow_move(const struct state *state, const struct host *host, unsigned version);
bool rules_allow_end(const struct state *state);

/** The target has changed. A person's command also ends earlier overrides. */
void rules_begin_change(struct state *state, bool by_person);
enum cause { CAUSE_PERSON, CAUSE_ERRORS, CAUSE_FAILED_TURN };
void rules_withdraw(struct state *state, enum cause cause);
/** Draws the conclusions from the reports, after any of them or the target has changed. */
void rules_settle(struct state *state);

bool rules_advise_override(const struct state *state);
/** Would an override continue past this host? */
bool rules_see_obstacle(const struct host *host);
bool rules_advise_retry(const struct state *state, const struct host *host);
