/* All states that the world can reach, and the fair steps between them. The search is breadth-first, so a state's number grows with
 * its distance from the first, and a counterexample is a shortest one. */
#pragma once

#include <stddef.h>

#include "chaos/model/state.h"

#define GRAPH_STATES_MAX 24000000u /* about 3 GB */

struct edge {
    uint32_t to;
    uint8_t class, host;
    uint8_t places; /* see state_pack() */
    bool stops_worker;
};

struct failure {
    const char *promise; /* NULL: there is none */
    uint32_t state;
    bool is_step; /* a step from that state breaks it; otherwise staying there does */
};

struct graph {
    uint32_t count, capacity;
    uint64_t *words;
    uint32_t *parents;
    size_t *first_edges; /* of each state, and one more for the end */
    struct edge *edges;
    size_t edge_count, edge_capacity;
    uint32_t *table, table_mask; /* numbers plus one, by hash */
    struct failure failure;
};

/** Searches until a step breaks a promise. @return false: there are more than GRAPH_STATES_MAX */
bool graph_search(struct graph *self);
void graph_done(struct graph *self);
struct state graph_read_state(const struct graph *self, uint32_t number);
/** Prints the steps that lead to its failure. */
void graph_print_failure(const struct graph *self);
