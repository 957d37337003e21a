/* Everything that happens, hashed in order, so that two runs can be compared by one line. */
#pragma once

#include "chaos/sim/sim.h"

struct event {
    uint64_t ms;
    const char *kind; /* a literal: its text is hashed, not its address */
    uint32_t node;    /* CLUSTER_NODES_MAX: none */
    uint64_t a, b;
};

struct trace {
    struct hash *hash;
    bool print;
    uint64_t count;
    struct event last[SIM_EVENTS_SHOWN];
};

void trace_init(struct trace *self, bool print);
void trace_add(struct trace *self, uint64_t ms, const char *kind, uint32_t node, uint64_t a, uint64_t b);
void trace_print_last(const struct trace *self);
void trace_done(struct trace *self, uint8_t out[DIGEST_BYTES]);
