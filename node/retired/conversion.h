/* Converts a copy of this node's state, and replays the committed entries that the state lacks. The original never changes.
 *
 * The copy gets the name of a state folder when it is complete and durable. Until consensus has switched to it, the next
 * start removes it, whichever release that runs.
 *
 * Threads: conversion_run() blocks, so it runs on a worker; the loop may use the atomic members meanwhile. */
#pragma once

#include "base/disk/path.h"
#include "node/retired/tail.h"
#include "node/state/state.h"

struct conversion {
    const char *data_dir;
    struct state *state;
    struct tail *tail;
    char folder[PATH_TEXT_BYTES]; /* the folder of the converted state */
    uint64_t last_index;          /* the last log index known to be committed */

    _Atomic bool stop;
    _Atomic uint64_t index; /* the last index replayed; 0: still converting the stored state */

    struct machine_state result;
    uint64_t refused; /* recorded changes that the result lacks; the log names each */
};

enum error_code conversion_run(struct conversion *self, struct error *error) MUST_USE;
