/* Brings stored secrets up to level 8, with ordinary commands, since the state machine has no key.
 *
 * The leader encrypts the alert targets and issuers that are in clear. Every node adds the keys from its own file's text to the older
 * keys, because files may differ in their encoding. All of it is found by looking at the state. So it doesn't matter whether a raise, a
 * restore or turning security on has left it, or whether a leader dies in between.
 *
 * Threads: the loop thread. */
#pragma once

#include <stdint.h>

struct node;

struct resealing {
    /* The applied index at the last scan, and the earliest time of the next unless the level changes. */
    uint64_t index, at_ms;
    uint32_t level;     /* the cluster's level at the last scan */
    uint32_t under_way; /* the number of commands in flight */
};

/** Call it in each background pass. */
void resealing_turn(struct node *node);
