/* Which revision of its settings a worker gets (base/revision.h). Only ids pass through the core; the values are in files.
 *
 *     a restart's turn:  store `next` -> stop the worker -> `current` = `next` -> start it -> report
 *     if that fails:     `current` = `fallback` -> restart it -> report the failure
 *     after the turn:    the trial of a version (watch.c); if that fails, the host moves to `fallback` without an order
 *     after a move:      restart the worker; if it doesn't come up, move to the other revision
 *
 * Each step is one write of this record, which is whole or not at all. A keeper reads it at each start of its worker. */
#pragma once

#include "agent/core/restart.h"
#include "base/revision.h"

#define REVISION_FAULT_BYTES 201u

struct revisions {
    char current[REVISION_ID_BYTES], previous[REVISION_ID_BYTES]; /* "": none */
    /* Of the newest turn. */
    char turn[OFFER_ID_BYTES];
    char next[REVISION_ID_BYTES], fallback[REVISION_ID_BYTES];
    bool is_pending;                    /* `next` isn't in force yet */
    bool was_down;                      /* the old worker */
    uint64_t error_limit_bps;           /* see older/older.h; 0: there is none */
    char failure[RESTART_DETAIL_BYTES]; /* "": it hasn't failed */
    bool on_trial, is_canary;           /* as in the journal, but of `next` */
    bool has_left;     /* it has moved to `fallback` without an order, and has yet to tell a node why */
    bool owes_restart; /* no worker has come up since its last move */
};

/** A revision that a node has given outside a turn. */
struct revision_wish {
    char id[REVISION_ID_BYTES]; /* may be REVISION_NONE; "": there is no wish */
    uint64_t answer;            /* differs with each answer that brings it; the agent tries once for each */
};
