/* Visits the hosts of a plan, for undo.c and undo_find.c. A walk stops at UNDO_LOOKS_MAX, and sets `is_cut`. */
#pragma once

#include "fsm/rollout/wanted/seat.h"
#include "fsm/rollout/wanted/undo.h"

/** In place of a state: the nodes that run the plan's version, and aren't on their way back. */
#define UNDO_EXPOSED NODE_STATE_COUNT

/** @return false: that's enough */
typedef bool undo_visit(struct undo *self, struct undo_plan *plan, const char *node_id, struct arena *one);

void undo_visit_nodes(struct undo *self, struct undo_plan *plan, const struct store_key *prefix,
                      undo_visit *visit);
void undo_visit_state(struct undo *self, struct undo_plan *plan, uint32_t state, undo_visit *visit);
/** What the host should run once it has had its turn, which it doesn't get where it missed a deadline. */
struct wanted undo_decide(const struct seats *seats);
