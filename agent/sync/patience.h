/* How long a node may owe this host an answer. No I/O, clock or lock. */
#pragma once

#include <stdint.h>

struct patience {
    uint64_t owed_since_ms; /* when the first request began that the node hasn't answered; 0: there is none */
};

/** A request that replaces another gets no new time: otherwise a host whose health keeps changing would stay at a frozen node. */
void patience_note_request(struct patience *self, uint64_t now_ms);
/** The request was answered, or has failed. */
void patience_note_end(struct patience *self);
/** How much of `limit_ms` the node has left. */
uint64_t patience_left_ms(const struct patience *self, uint64_t limit_ms, uint64_t now_ms);
