#include "node/fleet/shares.h"

#include <stdlib.h>

#include "base/check.h"
#include "fsm/rollout/commands/plan_share.h"
#include "node/requests/change.h"
#include "node/requests/status.h"

#define HOSTS_A_TURN 250u        /* some 3 ms: a change needs several turns of the loop */
#define COUNT_ARENA  (16u << 20) /* one plan */

struct shares {
    struct service *service;
    struct share_count count;
    bool is_proposing;
};

/* Whatever came of it: a plan that still waits is counted again. */
static void on_proposed(void *context, const struct outcome *outcome)
{
    struct shares *self = context;
    (void)outcome;
    self->is_proposing = false;
}

void shares_turn(struct shares *self)
{
    struct service *service = self->service;
    struct plan_share share;
    if (!service->joined || service->copy || service->stopping || service->consensus_closed ||
        !leads(service)) {
        share_count_end(&self->count);
        return;
    }
    if (self->is_proposing)
        return;
    SCOPED_ARENA(arena, COUNT_ARENA);
    struct view *view = state_view(service->state);
    self->is_proposing = view_share_count(view, &self->count, HOSTS_A_TURN, &arena, &share);
    state_view_close(service->state, view);
    if (self->is_proposing)
        change_by_node(service, OWN_COMMAND(rollout_share_command, share), "", on_proposed, self);
    else if (self->count.plan_id[0] != '\0')
        agenda_add(&service->agenda, AGENDA_NOW);
}

struct shares *shares_open(struct service *service)
{
    struct shares *self = memory_zero(1, sizeof *self);
    self->service = service;
    return self;
}

void shares_close(struct shares *self)
{
    if (self == NULL)
        return;
    share_count_end(&self->count);
    free(self);
}
