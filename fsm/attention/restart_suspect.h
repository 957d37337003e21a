/* Whether a restart or a change of settings can explain one host's trouble. */
#pragma once

#include "fsm/fleet/host.h"

struct restart_suspect {
    const char *restart_id; /* NULL: its record names none */
    uint64_t at_ms;         /* of that record */
    bool is_return;         /* the record is of its rollback */
    /* Filled when the first host is looked at: */
    bool is_read;
    const char *revision; /* that it has brought; NULL: none, or it isn't on record any more */
    uint64_t reached;     /* hosts; 0: unknown */
    bool is_new;          /* it has made that revision */
    bool is_secondary;    /* it restarts one host, or repeats an earlier change, so other changes go first */
};

/** When the host's worker got it, by the wall clock. @param arena  outlives `self`
 * @return 0: the worker doesn't have it, or was as sick before */
uint64_t restart_suspect_find_turn(struct restart_suspect *self, struct view *view, const struct host *host,
                                   const struct host_artifact *row, struct arena *arena);
