/* Whether a restart or a change of settings can explain one host's trouble. */
#pragma once

#include "fsm/fleet/host.h"

struct restart_suspect {
    const char *restart_id; /* NULL: the audit record names no restart */
    uint64_t at_ms;         /* the time of the audit record */
    bool is_return;         /* the audit record is about the restart's rollback */
    /* Filled when the first host is looked at: */
    bool is_read;
    /* the revision that the restart brought; NULL: none, or the restart is no longer stored */
    const char *revision;
    uint64_t reached; /* how many hosts the restart has reached; 0: unknown */
    bool is_new;      /* the revision was created for this change */
    /* the change restarts one host, or repeats an earlier change, so other changes go first */
    bool is_secondary;
};

/** Returns when the restart or change reached the host's worker, by the wall clock.
 * @param arena outlives `self`
 * @return 0: it hasn't reached the worker, or the worker was just as unhealthy before */
uint64_t restart_suspect_find_turn(struct restart_suspect *self, struct view *view, const struct host *host,
                                   const struct host_artifact *row, struct arena *arena);
