/* A host has two sides, each with its own port and run folders. The users are on one, and the worker of the other is the spare.
 *
 * A switch or restart "beside" is the usual one, on the other side and without `drain`. The sides flip once its worker is up, and
 * `undrain` then sends the users there. The users' side isn't stored: each new agent runs that hook again.
 *
 * Invariants:
 *   (1) A spare that may have users is stopped only after `undrain` has passed for the other side, or together with that side.
 *   (2) Two workers run only if their versions have the same ports. A version without any runs on the first side. */
#pragma once

#include "agent/worker/keeper.h"

enum spare_past {
    SPARE_HAS_SERVED, /* the spare has had users and may be rolled back to; a new agent assumes this */
    SPARE_WAS_LEFT,   /* the host went back from the spare to the worker before it */
    SPARE_IS_UNUSED   /* the spare has never had users, or is being retired */
};

struct sides {
    struct keeper_status spare; /* as of the last event */
    enum spare_past past;
    uint64_t routed_ms; /* when `undrain` sent the users to the side in use; 0: not yet */
    uint64_t routed_wall_ms;
    uint64_t signalled_ms; /* when the spare was asked to exit; 0: not yet */
    uint64_t grace_ms;     /* the spare's own `stop_after` */
    bool spare_has_users;  /* `undrain` hasn't passed since the flip */
    bool owes_first_port;  /* the last `undrain` was that of a version with `ports`, for one without */
    bool skips_grace;      /* the spare was left at the immediate pace */
    bool was_beside;       /* the current or last switch or restart ran both workers side by side */
    bool is_reusing;       /* the worker that "starts" is the spare */
    /* Why the last change stopped the old worker first despite `ports`; NULL if it didn't. */
    const char *obstacle;
};

struct spare_report {
    char version[ARTIFACT_VERSION_BYTES_MAX + 1]; /* "": there is no spare */
    pid_t worker;
    bool is_way_back;
    uint64_t until_ms; /* the earliest time to stop the spare, since 1970; 0: `undrain` hasn't passed yet */
};
