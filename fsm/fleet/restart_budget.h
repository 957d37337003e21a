/* An artifact's budget for those that take a host down without a plan: drains, and the restarts of level 7. */
#pragma once

#include "fsm/fleet/restart.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/turns/turn.h"

struct restart_budget {
    struct apply *apply;
    struct arena arena;
    struct plan *plans; /* those that may have its hosts, the newest first */
    uint32_t count;
    uint64_t switching, down;
    const char *down_host; /* one of those; NULL: none */
};

void restart_budget_init(struct restart_budget *self, struct apply *apply, const struct restart *restart);
void restart_budget_done(struct restart_budget *self);
/** The newest plan that has the host and one_per; NULL: none, or a later one has dropped it. */
struct plan *restart_budget_find_grouping(const struct restart_budget *self, const struct host *host);
/** The hosts that restarts and changes of settings have taken. Of their names, it may have only one that is down. */
struct budget_restarts budget_read_restarts(struct reader reader, const char *artifact, struct arena *arena);
/** The host has got a slot, which its partners must know. */
void restart_budget_note(const struct restart_budget *self, const struct host *host);
