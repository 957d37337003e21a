/* Checks what must happen in the end. From every state, faults and commands may stop, so that only fair steps remain. Each dead end,
 * and each cycle in which a fair run can stay for ever, is a rest, and must keep the promises.
 *
 * A weakly fair step that stays possible happens. A strongly fair one happens if it is possible again and again. Both hold for
 * each host. */
#pragma once

#include "chaos/model/graph.h"

/** Sets the graph's failure, if there is one. @return how many states at rest it has judged */
uint64_t rest_check(struct graph *graph);
