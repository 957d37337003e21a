/* The record of a restart at level 7. It outlives its engine (../older), since a restore can bring it into any later level. */
#pragma once

#include "fsm/fleet/restart.h"

struct older_restart {
    struct restart_request request;
    const char *restart_id, *started_by;
    uint32_t phase;
    const char *why_stopped;
    uint64_t started_ms, updated_ms;
    const char *after; /* the last host that was looked at; NULL: none */
    bool all_seen;
    const char **turns;
    size_t turn_count;
    uint64_t restarted;
    struct restart_hosts failed, skipped;
    const char **out; /* the hosts in `turns` that have a slot */
    size_t out_count;
    const char **early; /* hosts that were down, and have had their turn ahead of the order */
    size_t early_count;
    bool is_blocked;  /* the restart waits for the budget, until older_wake() */
    uint64_t excused; /* how many hosts that plans took down the operator has resumed the restart past */
    uint64_t despite_down_ms; /* once resumed, the restart passes hosts that have been down since then */
    /* Why the restart has stopped: */
    bool has_stopped_itself, awaits_partner;
    const char *spared;      /* the last host that serves, while the others are silent */
    const char *environment; /* NULL: production, or all hosts. */
    bool is_rolled_back;     /* the restart has stopped, and its revision is abandoned */
};

extern const struct schema older_schema;

/** The newest restart of an artifact in each environment, production's first. */
struct older_restarts {
    struct older_restart *all;
    uint32_t count;
};

/** Returns the restart's artifact as a scoped name, which keys and audit records use. */
const char *older_scoped_name(const struct older_restart *self, struct arena *arena);
struct restart older_summarize(const struct older_restart *self);
struct store_key older_key(const char *name); /* with "", the prefix of all these keys */
struct store_key older_due_key(const char *name);
/* older_read() and older_describe() return false if the artifact has no restart in the environment of this
 * scoped name. */
bool older_read(struct reader reader, const char *name, struct arena *arena, struct older_restart *out);
bool older_describe(struct reader reader, const char *name, struct arena *arena, struct restart *out);
struct older_restarts older_read_all(struct reader reader, const char *artifact, struct arena *arena);
