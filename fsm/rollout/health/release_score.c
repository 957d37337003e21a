#include "fsm/rollout/health/release_score.h"

#include <inttypes.h>

#include "fsm/rollout/health/monitor_signal.h"

#define ERRORS(count)   ((uint64_t)(count)*MONITOR_BPS)
#define STEP_MAX        ERRORS(2)
#define SUSPECT         ERRORS(1)
#define UNDECIDED       ERRORS(3)
#define HARMFUL         ERRORS(6)
#define CHECKS          5u /* in each period */
#define MARGIN_BPS      100u
#define NO_BASELINE_BPS 2000u
#define SAMPLE_MS       45000u /* that counters may take to appear, however short the period is */
#define REQUESTS_MIN    20u
#define QUIET_PERIODS   2u /* that a stage waits for so many requests */
#define SUSPECT_PERIODS 6u /* and for a suspect score to become clear */

struct monitor_settings release_score_settings(uint64_t prove_seconds)
{
    const uint64_t ms = prove_seconds * 1000;
    return (struct monitor_settings){.watch_ms = ms,
                                     .interval_ms = ms / CHECKS,
                                     .fast_interval_ms = ms / CHECKS,
                                     .window_checks = 1,
                                     .window_failures = 1};
}

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t rate_bps(struct monitor_counts counts)
{
    return counts.requests == 0 ? 0 : smaller(counts.errors * MONITOR_BPS / counts.requests, MONITOR_BPS);
}

/* The hosts' own past allows for a noisy host, and the hosts on the old version for a shared outage. 0: there is no baseline */
static uint64_t find_limit_bps(const struct release_score *self, const struct monitor_check *check)
{
    const uint64_t before = rate_bps(self->before), beside = rate_bps(check->old);
    if (self->before.requests == 0 && check->old.requests == 0)
        return 0;
    return smaller(2 * (before > beside ? before : beside) + MARGIN_BPS, MONITOR_BPS);
}

static uint64_t move_points(uint64_t points, const struct monitor_check *check, uint64_t limit_bps)
{
    const uint64_t errors = ERRORS(check->errors), allowed = limit_bps * check->requests;
    if (errors > allowed)
        return smaller(points + smaller(errors - allowed, STEP_MAX), HARMFUL);
    return points - smaller(points, smaller(allowed - errors, STEP_MAX));
}

static void add_check(struct release_score *self, const struct monitor_check *check, uint64_t limit_bps)
{
    self->points = move_points(self->points, check, limit_bps);
    if (self->ceiling_bps != 0)
        self->ceiling_points = move_points(self->ceiling_points, check, self->ceiling_bps);
    monitor_counts_add(&self->seen, (struct monitor_counts){check->errors, check->requests});
    self->counts |= check->counting > 0;
    if (check->old_hosts > 0)
        self->expected =
            smaller(self->expected + check->old.requests * check->counting / check->old_hosts, REQUESTS_MIN);
}

static uint64_t count_periods(const struct release_score *self, bool is_unmeasured)
{
    if (self->points >= SUSPECT)
        return SUSPECT_PERIODS;
    return is_unmeasured || (self->counts && self->seen.requests < REQUESTS_MIN) ? QUIET_PERIODS : 1;
}

static enum release_doubt find_doubt(const struct release_score *self, bool is_unmeasured, bool is_over)
{
    if (self->points >= HARMFUL)
        return DOUBT_NO_BASELINE;
    if (!is_over)
        return DOUBT_NONE;
    if (self->points >= UNDECIDED)
        return DOUBT_UNDECIDED;
    if (is_unmeasured)
        return DOUBT_UNMEASURED;
    return self->seen.requests == 0 && self->expected >= REQUESTS_MIN ? DOUBT_NO_REQUESTS : DOUBT_NONE;
}

static const char *say_rate(uint64_t bps, struct arena *arena)
{
    return arena_printf(arena, "%" PRIu64 ".%" PRIu64 "%%", (bps + 5) / 100, (bps + 5) / 10 % 10);
}

const char *release_score_say(const struct release_score *self, struct arena *arena)
{
    if (!self->counts)
        return "it counts no requests, so only its health is judged";
    if (self->seen.requests < REQUESTS_MIN && self->points < SUSPECT && self->ceiling_points < HARMFUL)
        return "traffic is too low to judge its errors";
    const char *now =
        arena_printf(arena, "it fails %s of its requests", say_rate(rate_bps(self->seen), arena));
    if (self->ceiling_points >= HARMFUL)
        return arena_printf(arena, "%s, and the plan allows %s", now, say_rate(self->ceiling_bps, arena));
    return self->before.requests == 0 ? now
                                      : arena_printf(arena, "%s, and the old version failed %s", now,
                                                     say_rate(rate_bps(self->before), arena));
}

static enum signal_verdict judge_points(uint64_t points, uint64_t value)
{
    return points >= HARMFUL          ? SIGNAL_EXCEEDED
           : points >= UNDECIDED      ? SIGNAL_SUSPECT
           : value == SIGNAL_NO_VALUE ? SIGNAL_UNKNOWN
                                      : SIGNAL_FINE;
}

/* Without a baseline, errors may not be the version's fault, so a person decides. */
static struct monitor_signals list_signals(const struct release_score *self,
                                           const struct monitor_watch *watch, bool has_baseline)
{
    const uint64_t limit = watch->settings.error_rate_bps;
    const uint64_t value = watch->rated && !watch->unmeasured ? watch->error_rate_bps : SIGNAL_NO_VALUE;
    struct monitor_signals signals = {.count = 0};
    signals_add(&signals, (struct monitor_signal){.kind = SIGNAL_ERROR_RATE,
                                                  .value = value,
                                                  .baseline = has_baseline && limit < MONITOR_BPS
                                                                  ? (limit - MARGIN_BPS) / 2
                                                                  : SIGNAL_NO_VALUE,
                                                  .limit = limit,
                                                  .verdict = judge_points(self->points, value),
                                                  .action = has_baseline ? SIGNAL_ROLLS_BACK : SIGNAL_WAITS});
    if (self->ceiling_bps != 0)
        signals_add(&signals, (struct monitor_signal){.kind = SIGNAL_ERROR_CEILING,
                                                      .value = value,
                                                      .baseline = SIGNAL_NO_VALUE,
                                                      .limit = self->ceiling_bps,
                                                      .verdict = judge_points(self->ceiling_points, value),
                                                      .action = SIGNAL_ROLLS_BACK});
    return signals;
}

/* A watch stores its limit, and not its baseline. So if only other hosts give the baseline, and it is exactly 9.5 %, it reads as
 * none: the signal then promises less than the rule does. */
struct monitor_signals release_score_signals(const struct release_score *score,
                                             const struct monitor_watch *watch)
{
    if (watch->checks == 0)
        return (struct monitor_signals){.count = 0};
    return list_signals(score, watch,
                        watch->settings.error_rate_bps != NO_BASELINE_BPS ||
                            find_limit_bps(score, &(struct monitor_check){.hosts = 0}) == NO_BASELINE_BPS);
}

bool release_score_take(struct release_score *self, struct monitor_watch *watch, uint64_t number,
                        uint64_t now_ms, const struct monitor_check *check, struct arena *arena)
{
    if (!monitor_watch_goes_on(watch) || number != watch->checks + 1)
        return false;
    self->before = check->before.requests > 0 ? check->before : self->before;
    const uint64_t limit_bps = find_limit_bps(self, check);
    if (now_ms >= watch->next_ms + watch->settings.interval_ms) { /* time without checks proves nothing */
        watch->gaps++;
        watch->from_ms =
            smaller(watch->from_ms + now_ms - watch->next_ms - watch->settings.interval_ms, now_ms);
    }
    watch->checks++;
    watch->settings.error_rate_bps = limit_bps != 0 ? limit_bps : NO_BASELINE_BPS;
    add_check(self, check, watch->settings.error_rate_bps);
    const bool is_unmeasured = self->counts && 2 * check->unmeasured >= check->counting;
    const uint64_t end_ms = watch->from_ms + count_periods(self, is_unmeasured) * watch->settings.watch_ms +
                            (is_unmeasured ? SAMPLE_MS : 0);
    watch->rated = check->requests > 0;
    watch->error_rate_bps = rate_bps((struct monitor_counts){check->errors, check->requests});
    const struct monitor_signals signals = list_signals(self, watch, limit_bps != 0);
    watch->decision = signals_decide(&signals);
    const bool is_harmful = watch->decision == MONITOR_ROLLBACK;
    const bool is_over = now_ms >= end_ms;
    self->doubt = is_harmful ? DOUBT_NONE : find_doubt(self, is_unmeasured, is_over);
    watch->unmeasured = self->doubt == DOUBT_UNMEASURED;
    watch->phase = is_harmful                             ? MONITOR_ROLLED_BACK
                   : is_over && self->doubt == DOUBT_NONE ? MONITOR_PASSED
                                                          : MONITOR_WATCHING;
    watch->reason = is_unmeasured && !is_harmful && check->worst_count > 0 ? check->worst[0]
                                                                           : release_score_say(self, arena);
    watch->ended_ms = watch->phase == MONITOR_WATCHING ? 0 : now_ms;
    watch->next_ms =
        is_harmful ? 0 : smaller(now_ms + watch->settings.interval_ms, is_over ? UINT64_MAX : end_ms);
    return true;
}
