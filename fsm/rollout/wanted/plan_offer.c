/* Details of a host's offer that come from its plan. */
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/offers.h"

bool plan_offers(struct reader reader, const char *plan_id, struct arena *arena)
{
    struct plan plan;
    return plan_read(reader, plan_id, arena, &plan) && plan_is_offering(&plan);
}

uint64_t plan_sample_ms(struct reader reader, const char *plan_id, struct arena *arena)
{
    struct plan plan;
    struct monitor monitor;
    if (!plan_read(reader, plan_id, arena, &plan) || plan.phase != PLAN_ACTIVE ||
        !monitor_watches(&plan, reader_meta(reader)->level))
        return 0;
    struct monitor_settings settings = plan.monitor.settings;
    const bool any = monitor_read(reader, plan_id, arena, &monitor);
    if (any)
        settings = monitor.watch.settings;
    monitor_settings_resolve(&settings);
    const bool passed = any && plan.monitor.gate == PLAN_WATCH_PASSED;
    return (passed ? settings.interval_ms : settings.fast_interval_ms) /
           2; /* each check finds something new */
}

const struct plan_artifact *plan_artifact_of(struct reader reader, const struct host *host,
                                             const char *artifact, const char *version, struct arena *arena)
{
    struct plan *plan = arena_new(arena, sizeof *plan);
    const struct candidate who = {
        .node_id = host->host_id, .labels = host->labels, .label_count = host->label_count};
    const char *plan_id = plan_of_version_for(reader, &who, artifact, version, arena);
    return plan_id != NULL && plan_read(reader, plan_id, arena, plan) ? &plan->artifact : NULL;
}
