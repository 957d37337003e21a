#include "fsm/fleet/older/rates.h"

#include "fsm/fleet/evidence.h"
#include "fsm/rollout/health/release_score.h"
#include "fsm/rollout/storage/storage.h"

#define RATE_MAX_MS 60000u

bool older_awaits_rate(struct apply *apply, const struct plan *plan)
{
    const struct plan_budget *budget = &plan->budget;
    struct monitor_counts counted = {0};
    struct plan_node node;
    struct host host;
    if (apply->level >= LEVEL_8 || budget->canary == NULL ||
        apply->time_ms >= budget->arrived_ms + RATE_MAX_MS ||
        !plan_node_read(apply_reader(apply), plan, budget->canary, apply->arena, &node) ||
        !node.budget.had_requests || !host_read(apply_reader(apply), budget->canary, apply->arena, &host))
        return false;
    const struct host_artifact *row = host_artifact(&host, plan->artifact.name);
    if (row == NULL || !evidence_count_requests(&host, row, &counted) ||
        counted.requests >= USAGE_REQUESTS_MIN)
        return false;
    if (row->evidence.asked == 0)
        evidence_ask(apply, budget->canary, plan->artifact.name);
    return true;
}

bool older_has_failed_lately(const struct host_artifact *row, uint32_t level)
{
    const struct usage *recent = &row->evidence.recent.usage;
    return level < LEVEL_8 &&
           release_is_excess((struct monitor_counts){recent->errors, recent->requests}, RATE_FAILING_BPS);
}
