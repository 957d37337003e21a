/* Whether a restart may take a host down, by the budget that it shares with the artifact's plans. Since level 5. */
#pragma once

#include "fsm/fleet/restart_record.h"
#include "fsm/rollout/record/plan.h"

struct restart_budget {
    struct apply *apply;
    struct arena arena;
    struct plan *plans; /* those that may have its hosts, the newest first */
    uint32_t count;
    uint64_t switching, down;
    uint64_t fresh_ms; /* set it to judge a request for a lease: lease_fresh_ms() */
};

struct restart_verdict {
    bool may_go;
    /* a host that is down, so that waiting won't help; NULL: none. In the budget's arena */
    const char *culprit;
    const char *label; /* of one_per, if that is the reason */
    bool is_last;      /* the reason is that no other host serves */
};

void restart_budget_init(struct restart_budget *self, struct apply *apply, const struct restart *restart);
void restart_budget_done(struct restart_budget *self);
struct restart_verdict restart_budget_judge(struct restart_budget *self, const struct restart *restart,
                                            const struct host *host);
/** The host has got a slot, which its partners must know. */
void restart_budget_note(const struct restart_budget *self, const struct host *host);
/** Has the plans with one_per ask their hosts afresh. */
void restart_budget_survey(struct apply *apply, const struct restart *restart);
/** These hosts may have given up their slots. */
void restart_budget_tell(struct apply *apply, const struct restart *restart, const char **host_ids,
                         size_t count);
