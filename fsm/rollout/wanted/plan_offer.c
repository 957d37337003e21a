/* Details of a host's offer that come from its plan. */
#include "fsm/fleet/host.h"
#include "fsm/memo.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/wanted/offers.h"
#include "fsm/rollout/wanted/wanted.h"

static uint64_t find_sample_ms(struct reader reader, const struct plan *plan, struct arena *arena)
{
    struct monitor monitor;
    if (plan->phase != PLAN_ACTIVE || !monitor_watches(plan))
        return 0;
    const bool any = monitor_read(reader, plan->plan_id, arena, &monitor);
    struct monitor_settings settings = any ? monitor.watch.settings : plan->monitor.settings;
    monitor_settings_resolve(&settings);
    const bool passed = any && plan->monitor.gate == PLAN_WATCH_PASSED;
    return (passed ? settings.interval_ms : settings.fast_interval_ms) /
           2; /* each check finds something new */
}

struct plan_watching plan_find_watching(struct reader reader, const char *plan_id, const char *host_id,
                                        struct arena *arena)
{
    struct plan plan;
    uint64_t has_ended;
    if (view_recall(reader.view, MEMO_PLAN_HAS_ENDED, span_text(plan_id), &has_ended) ||
        !(plan_read_alone(reader, plan_id, arena, &plan) || start_plan_read(reader, plan_id, arena, &plan)))
        return (struct plan_watching){0};
    if (plan_phase_terminal(plan.phase))
        view_memorize(reader.view, MEMO_PLAN_HAS_ENDED, span_text(plan_id), true);
    return (struct plan_watching){.sample_ms = find_sample_ms(reader, &plan, arena),
                                  .is_canary = plan.current == 0 && !plan_phase_terminal(plan.phase) &&
                                               version_same(plan.guard.canary, host_id)};
}

const struct plan_artifact *plan_artifact_of(struct reader reader, const struct host *host,
                                             const char *artifact, const char *version, struct arena *arena)
{
    struct plan *plan = arena_new(arena, sizeof *plan);
    const struct candidate who = {
        .node_id = host->host_id, .labels = host->labels, .label_count = host->label_count};
    const bool has_latest = roster_read_latest(reader, artifact, version, arena, plan);
    for (size_t i = 0; has_latest && i < plan->stage_count; i++)
        if (stage_may_have(plan, i, &who))
            return &plan->artifact;
    const char *plan_id = plan_of_version_for(reader, &who, artifact, version, arena);
    return plan_id != NULL && plan_read_alone(reader, plan_id, arena, plan) ? &plan->artifact : NULL;
}
