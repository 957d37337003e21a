#include "fsm/rollout/view/plan_outlook.h"

#include "fsm/rollout/record/record.h"

uint64_t plan_read_blockers(struct reader reader, const struct plan *plan, struct wall_time now,
                            struct arena *arena)
{
    const uint64_t blockers = plan_blockers(plan, now.wall_ms);
    struct monitor monitor;
    if (blockers == 0 || plan->guard.harm != NULL || !monitor_awaited(plan) ||
        !monitor_read(reader, plan->plan_id, arena, &monitor) || !monitor_current(reader, plan, &monitor))
        return blockers;
    const enum plan_blocker reason =
        watch_find_blocker(&monitor.watch, (struct state_time){reader_meta(reader)->time_ms});
    return reason == BLOCKER_NONE ? blockers : blockers | BLOCKED_BY(reason);
}

static bool is_checking(struct reader reader, const struct plan *plan, const struct monitor *monitor)
{
    return monitor_watch_goes_on(&monitor->watch) && monitor_current(reader, plan, monitor);
}

struct monitor_signals plan_list_signals(struct reader reader, const struct plan *plan,
                                         const struct monitor *monitor)
{
    struct monitor_signals signals = plan_is_guarded(plan)
                                         ? release_score_signals(&plan->guard.score, &monitor->watch)
                                         : monitor_watch_signals(&monitor->watch);
    for (size_t i = 0; i < signals.count; i++)
        if (signals.all[i].verdict != SIGNAL_EXCEEDED && !is_checking(reader, plan, monitor))
            signals.all[i].action = SIGNAL_NO_ACTION;
    return signals;
}

struct monitor_signal plan_find_error_limit(struct reader reader, const struct plan *plan,
                                            const struct monitor *monitor)
{
    if (!is_checking(reader, plan, monitor))
        return (struct monitor_signal){.action = SIGNAL_NO_ACTION};
    const struct monitor_signals signals = plan_list_signals(reader, plan, monitor);
    return signals_find_error_limit(&signals);
}

bool plan_has_early_errors(const struct plan *plan, const struct monitor *monitor)
{
    const struct monitor_watch *watch = &monitor->watch;
    return plan_is_guarded(plan) && watch->decision == MONITOR_HEALTHY && watch->phase == MONITOR_WATCHING &&
           watch->rated && watch->error_rate_bps > watch->settings.error_rate_bps &&
           release_is_excess(plan->guard.score.seen, watch->settings.error_rate_bps);
}
