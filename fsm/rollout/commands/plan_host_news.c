/* Has hosts compared with their plans again, by the engine of the current level. Errands exist from level 3 on. */
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/older/older.h"
#include "fsm/rollout/stages/stages.h"

void plan_host_settle(struct apply *apply, const char *host_id, const char *artifact)
{
    if (apply->errands != NULL)
        plan_settle_ask(apply->errands, host_id, artifact);
    else
        level_2_settle_host(apply, host_id, artifact);
}

void plan_host_settle_all(struct apply *apply, const char *host_id)
{
    if (apply->errands != NULL)
        plan_settle_ask(apply->errands, host_id, NULL);
    else
        level_2_settle_host_fully(apply, host_id);
}

void plan_hosts_again(struct apply *apply, struct plan *plan, bool failed_too)
{
    if (plan->level < LEVEL_3)
        level_2_look_again(apply, plan, failed_too);
    else if (failed_too)
        plan->retried_ms = plan_moment(apply);
}
