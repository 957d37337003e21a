#include "fsm/rollout/view/plan_outlook.h"

#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/series.h"

#define CHECKS_AHEAD_MAX MONITOR_WINDOW_MAX /* enough to fill any window */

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

static struct monitor_counts divide_counts(struct monitor_counts sum, uint64_t checks)
{
    return checks <= 1 ? sum : (struct monitor_counts){sum.errors / checks, sum.requests / checks};
}

/* The watch's latest check with requests. Only the series keeps both versions' counts; a long one has sums of several checks. */
static bool recall_check(const struct series *series, const struct monitor_watch *watch,
                         struct monitor_check *out)
{
    for (size_t i = series->count; i > 0 && series->points[i - 1].to_ms >= watch->started_ms; i--) {
        const struct series_point *point = &series->points[i - 1];
        const uint64_t checks = i == series->count ? series->filled : 1ull << series->halvings;
        const struct monitor_counts now = divide_counts(point->now, checks);
        if (now.requests == 0)
            continue;
        *out = (struct monitor_check){.hosts = point->hosts,
                                      .counting = point->hosts,
                                      .probe_failures = watch->probe_failures > 0 ? point->hosts : 0,
                                      .errors = now.errors,
                                      .requests = now.requests,
                                      .old = divide_counts(point->old, checks)};
        return true;
    }
    return false;
}

static uint32_t repeat_until_rollback(const struct plan *plan, struct monitor_watch watch,
                                      const struct monitor_check *check, struct arena *arena)
{
    struct release_score score = plan->guard.score;
    for (uint32_t count = 1; count <= CHECKS_AHEAD_MAX && watch.phase == MONITOR_WATCHING; count++) {
        if (plan_is_guarded(plan))
            release_score_take(&score, &watch, watch.checks + 1, watch.next_ms, check, arena);
        else
            monitor_watch_take(&watch, watch.checks + 1, watch.next_ms, check, arena);
        if (watch.phase == MONITOR_ROLLED_BACK)
            return count;
    }
    return 0;
}

uint32_t plan_count_checks_to_rollback(struct reader reader, const struct plan *plan,
                                       const struct monitor *monitor)
{
    if (!is_checking(reader, plan, monitor))
        return 0;
    SCOPED_ARENA(scratch, PLAN_ARENA_BYTES);
    const struct series series = series_read(reader, plan->plan_id, &scratch);
    struct monitor_check check;
    return recall_check(&series, &monitor->watch, &check)
               ? repeat_until_rollback(plan, monitor->watch, &check, &scratch)
               : 0;
}

bool plan_has_early_errors(const struct plan *plan, const struct monitor *monitor)
{
    return plan_is_guarded(plan) && release_score_has_early_errors(&plan->guard.score, &monitor->watch);
}
