/* Promises 1, 2, 3 and 7 of docs/architecture.md, as an observer checks them. It goes by what hosts really do.
 * The text of a broken promise begins with its number and a name, such as "2-last". */
#pragma once

#include "chaos/model/state.h"

/* These note a broken promise in the state. */
/** A serving host may stop from now on. */
void observe_stop(struct state *state, const struct host *host);
/** The host may go to another version from now on. */
void observe_order(struct state *state, const struct host *host, unsigned version);
/** The cluster withdraws a release because of a host. */
void observe_blame(struct state *state);

void observe_start(struct state *state, struct host *host);
void observe_failure(const struct state *state, struct host *host);
/** Before the host's version changes. */
void observe_move(const struct state *state, struct host *host, unsigned version);
void observe_change(struct state *state, bool by_person);
/** `status` says that the change has ended, and that this host has arrived. */
void observe_arrival(const struct state *state, struct host *host);
/** A person does what `status` prints. */
void observe_advice(struct state *state);

/** Is the last release out, and can every host that works at all run it? */
bool promises_have_good_fix(const struct state *state);
/** Faults and commands have stopped, and a fair run can be in this state again and again.
 * @param has_operator  who follows all advice  @return the broken promise; NULL: none */
const char *promises_judge_rest(const struct state *state, bool has_operator);
