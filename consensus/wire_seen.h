/* Which process speaks as which node id: the memory that tells a restart from a copy.
 *
 * Invariants:
 *   (1) One process at a time is heard under an id, and it is never displaced while it is connected.
 *   (2) A refusal of its rival ends when it has been gone for WIRE_RIVAL_MS. Only its own next start needn't wait.
 *   (3) What a node has acknowledged, and what is committed, never leaves its log: one that comes back with less runs from an
 *       older copy of its folder. Only a node that has led meanwhile knows this, for as long as its process lives.
 *   (4) What a copy has acknowledged doesn't count against the process whose place it had taken. */
#pragma once

#include <stdint.h>

#include "consensus/wire_frame.h"

#define WIRE_SEEN_MAX 128u   /* ids remembered; the one heard longest ago goes first */
#define WIRE_RIVAL_MS 10000u /* several reconnects fit in, or a restart */

struct wire_process {
    char incarnation[33];
    uint64_t start_counter, nonce;
    uint64_t place; /* a hash of its address */
    uint64_t holds; /* index up to which it, or an earlier start, has acknowledged what is committed */
};

struct wire_seen_entry {
    uint64_t node_id; /* 0: free */
    struct wire_process current;
    struct wire_process former; /* the last one at another address, or else the one before; zeros: none */
    uint64_t alive_ms;          /* when `current` last said hello, or a connection of it ended */
    uint64_t rival_nonce,
        rival_ms; /* the last process that came while `current` was connected; 0: none did */
};

struct wire_seen {
    struct wire_seen_entry entries[WIRE_SEEN_MAX];
};

enum wire_verdict {
    WIRE_ADMIT,
    WIRE_REFUSE_OLDER, /* a later start was seen at its address */
    WIRE_REFUSE_RIVAL, /* another process has its id, or had it a moment ago */
    WIRE_REFUSE_BEHIND, /* it lacks what another process has acknowledged in its place; see wire_seen_forgive() */
    WIRE_REFUSE_ROLLED_BACK /* its log ends before what it has acknowledged */
};

/** Judges a process that says hello, and remembers it.
 * @param living  connections of that id that are open now */
enum wire_verdict wire_seen_judge(struct wire_seen *self, const struct wire_hello *hello, uint32_t living,
                                  uint64_t now_ms);
/** Was another process of this id refused a moment ago, and hasn't been admitted since? */
bool wire_seen_has_rival(const struct wire_seen *self, uint64_t node_id, uint64_t now_ms);
/** It has acknowledged everything up to `index`, and that is committed. */
void wire_seen_holds(struct wire_seen *self, uint64_t node_id, uint64_t index);
/** Nothing here counts any more on what was acknowledged in the place of the former process. */
void wire_seen_forgive(struct wire_seen *self, uint64_t node_id);
/** A connection of this id has ended: its process was alive until now. */
void wire_seen_alive(struct wire_seen *self, uint64_t node_id, uint64_t now_ms);
