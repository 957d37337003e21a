#include "fsm/rollout/health/monitor_rule.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/limits.h"
#include "fsm/rollout/health/monitor_signal.h"

#define DEVIATIONS 3u /* standard deviations that chance doesn't explain */

#define COUNT(type_name, member) .count_offset = offsetof(struct type_name, member)
#define NAMES(table)             .names = (table), .names_count = sizeof(table) / sizeof((table)[0])

const char *const monitor_decision_names[MONITOR_DECISIONS] = {"healthy", "degrade", "escalate", "rollback"};
const char *const monitor_phase_names[MONITOR_PHASES] = {"watching",  "passed",      "expired_degraded",
                                                         "escalated", "rolled_back", "stopped"};

static const struct field seen_fields[] = {
    ROW_AS(monitor_seen, time_ms, "time", FIELD_TIME),
    ROW(monitor_seen, errors, FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW(monitor_seen, requests, FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW(monitor_seen, failed, FIELD_BOOL),
    ROW(monitor_seen, probe_failed, FIELD_BOOL),
    ROW(monitor_seen, decision, FIELD_ENUM, NAMES(monitor_decision_names)),
    ROW(monitor_seen, excused, FIELD_BOOL, .level = ADDED_LATER),
    ROW(monitor_seen, allowed_bps, FIELD_U64, .max = MONITOR_BPS, .level = ADDED_LATER),
    ROW(monitor_seen, unmeasured, FIELD_BOOL, .level = ADDED_LATER),
};
static const struct schema seen_schema = SCHEMA("monitor check", struct monitor_seen, seen_fields);

static const struct field watch_fields[] = {
    ROW(monitor_watch, phase, FIELD_ENUM, NAMES(monitor_phase_names)),
    ROW(monitor_watch, settings, FIELD_STRUCT, .schema = &monitor_settings_schema),
    ROW_AS(monitor_watch, started_ms, "started_at", FIELD_TIME),
    ROW_AS(monitor_watch, ended_ms, "ended_at", FIELD_TIME),
    ROW_AS(monitor_watch, from_ms, "watched_from", FIELD_TIME),
    ROW_AS(monitor_watch, next_ms, "next_check_at", FIELD_TIME),
    ROW(monitor_watch, checks, FIELD_U64),
    ROW(monitor_watch, gaps, FIELD_U64),
    ROW(monitor_watch, probe_failures, FIELD_U64),
    ROW(monitor_watch, window, FIELD_LIST, COUNT(monitor_watch, window_count), .schema = &seen_schema,
        .max = MONITOR_WINDOW_MAX),
    ROW(monitor_watch, decision, FIELD_ENUM, NAMES(monitor_decision_names)),
    ROW(monitor_watch, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
    ROW(monitor_watch, error_rate_bps, FIELD_U64, .max = MONITOR_BPS),
    ROW(monitor_watch, rated, FIELD_BOOL),
    ROW(monitor_watch, failures, FIELD_U64, .max = MONITOR_WINDOW_MAX),
    ROW(monitor_watch, adds_up, FIELD_BOOL, .level = ADDED_LATER),
    ROW_AS(monitor_watch, score.bad, "score_bad", FIELD_I64, .level = ADDED_LATER),
    ROW_AS(monitor_watch, score.fine, "score_fine", FIELD_I64, .level = ADDED_LATER),
    ROW_AS(monitor_watch, score.requests, "requests", FIELD_U64, .max = MONITOR_COUNT_MAX,
           .level = ADDED_LATER),
    ROW_AS(monitor_watch, score.old.errors, "old_errors", FIELD_U64, .level = ADDED_LATER),
    ROW_AS(monitor_watch, score.old.requests, "old_requests", FIELD_U64, .level = ADDED_LATER),
    ROW(monitor_watch, counts, FIELD_BOOL, .level = ADDED_LATER),
    ROW(monitor_watch, strict, FIELD_BOOL, .level = ADDED_LATER),
    ROW(monitor_watch, unmeasured, FIELD_BOOL, .level = ADDED_LATER),
};
const struct schema monitor_watch_schema = SCHEMA("monitor watch", struct monitor_watch, watch_fields);

/* --- the window --- */

bool monitor_check_is_blind(const struct monitor_check *check)
{
    return check->hosts > 0 && check->unheard == check->hosts;
}

/* The threshold's share of the hosts, but never all of them. */
static uint64_t count_tolerated_hosts(const struct monitor_settings *settings,
                                      const struct monitor_check *check)
{
    const uint64_t share = check->hosts * settings->error_rate_bps / MONITOR_BPS;
    return share < check->hosts || share == 0 ? share : check->hosts - 1;
}

/* Do so many hosts have it that it is the version's? */
static bool counts_as_failure(const struct monitor_settings *settings, const struct monitor_check *check,
                              uint64_t hosts)
{
    return hosts > count_tolerated_hosts(settings, check);
}

static struct monitor_seen see_check(const struct monitor_watch *self, uint64_t now_ms,
                                     const struct monitor_check *check)
{
    const struct monitor_settings *settings = &self->settings;
    const bool rated = self->adds_up || check->requests >= settings->min_requests;
    struct monitor_seen seen = {.time_ms = now_ms, .errors = check->errors, .requests = check->requests};
    seen.probe_failed = counts_as_failure(settings, check, check->probe_failures);
    seen.failed =
        seen.probe_failed || (rated && monitor_above(seen.errors, seen.requests, settings->error_rate_bps));
    seen.unmeasured = self->strict && counts_as_failure(settings, check, check->unmeasured);
    return seen;
}

/* Which check leaves a window that is too long: the oldest, but one without requests first, if they add up. */
static size_t forgotten(const struct monitor_watch *self)
{
    for (size_t i = 0; self->adds_up && i < self->window_count; i++)
        if (self->window[i].requests == 0 && !self->window[i].failed)
            return i;
    return 0;
}

/* @return where it stands; NULL: it says less than those that are there */
static struct monitor_seen *remember_check(struct monitor_watch *self, const struct monitor_seen *seen,
                                           struct arena *arena)
{
    struct monitor_seen *window = arena_new(arena, (self->window_count + 1) * sizeof *window);
    if (self->window_count > 0)
        memcpy(window, self->window, self->window_count * sizeof *window);
    window[self->window_count++] = *seen;
    self->window = window;
    if (self->window_count <= self->settings.window_checks)
        return &window[self->window_count - 1];
    const size_t left = forgotten(self);
    self->window_count--;
    memmove(&window[left], &window[left + 1], (self->window_count - left) * sizeof *window);
    return left == self->window_count ? NULL : &window[self->window_count - 1];
}

struct sums {
    uint64_t errors, requests;
    uint64_t failed, probe_failed; /* checks; the first includes the second */
};

static struct sums sum_up(const struct monitor_watch *self)
{
    struct sums sums = {0};
    for (size_t i = 0; i < self->window_count; i++) {
        sums.errors += self->window[i].errors;
        sums.requests += self->window[i].requests;
        sums.failed += self->window[i].failed;
        sums.probe_failed += self->window[i].probe_failed;
    }
    return sums;
}

/* Is every check of the window above its allowed rate, and their sum by more than chance explains? The errors of a check
 * are binomial. Both sides are squared and in basis points, which takes up to 119 bits. */
static bool is_steadily_above(const struct monitor_watch *self)
{
    __uint128_t excess = 0, variance = 0;
    for (size_t i = 0; i < self->window_count; i++) {
        const struct monitor_seen *seen = &self->window[i];
        const uint64_t expected = seen->allowed_bps * seen->requests;
        if (!monitor_above(seen->errors, seen->requests, seen->allowed_bps))
            return false;
        excess += seen->errors * MONITOR_BPS - expected;
        variance += (__uint128_t)expected * (MONITOR_BPS - seen->allowed_bps);
    }
    return excess * excess >= variance * DEVIATIONS * DEVIATIONS;
}

static bool is_rate_high(const struct monitor_watch *self, const struct sums *sums)
{
    if (!self->adds_up)
        return sums->requests > 0 &&
               monitor_above(sums->errors, sums->requests, self->settings.error_rate_bps);
    return self->score.requests >= self->settings.min_requests &&
           (monitor_score_bad(&self->score) || (self->strict && is_steadily_above(self)));
}

/* "42.5%", rounded half up */
static const char *percent_of(struct arena *arena, const struct sums *sums)
{
    const uint64_t whole = MONITOR_BPS / 10; /* in tenths */
    const uint64_t tenths = (sums->errors * whole * 2 + sums->requests) / (sums->requests * 2);
    return arena_printf(arena, "%" PRIu64 ".%" PRIu64 "%%", tenths / 10, tenths % 10);
}

static const char *worst_of(const struct monitor_check *check)
{
    return check->worst_count > 0 ? check->worst[0] : "no host is named";
}

static struct monitor_signal judge_errors(const struct monitor_watch *self)
{
    const struct monitor_settings *set = &self->settings;
    const struct monitor_counts *old = &self->score.old;
    const struct sums sums = sum_up(self);
    const uint64_t mid_bps =
        set->degraded_bps < set->error_rate_bps ? set->degraded_bps : set->error_rate_bps;
    const bool is_known = self->rated && !self->unmeasured;
    struct monitor_signal signal = {
        .kind = SIGNAL_ERROR_RATE,
        .value = is_known ? self->error_rate_bps : SIGNAL_NO_VALUE,
        .baseline = old->requests > 0 ? old->errors * MONITOR_BPS / old->requests : SIGNAL_NO_VALUE,
        .limit = self->window_count > 0 ? self->window[self->window_count - 1].allowed_bps : 0,
        .verdict = is_known ? SIGNAL_FINE : SIGNAL_UNKNOWN,
        .action = SIGNAL_ROLLS_BACK};
    if (signal.limit == 0) /* only a strict watch stores it */
        signal.limit = monitor_score_allowed_bps(&self->score, set->error_rate_bps);
    if (self->window_count >= set->window_checks && sums.failed >= set->window_failures &&
        is_rate_high(self, &sums))
        signal.verdict = SIGNAL_EXCEEDED;
    else if (sums.failed > sums.probe_failed ||
             (sums.requests > 0 && monitor_above(sums.errors, sums.requests, mid_bps)))
        signal.verdict = SIGNAL_SUSPECT;
    return signal;
}

static struct monitor_signal judge_probes(const struct monitor_watch *self)
{
    return (struct monitor_signal){.kind = SIGNAL_PROBE_FAILURES,
                                   .value = self->probe_failures,
                                   .baseline = SIGNAL_NO_VALUE,
                                   .limit = self->settings.consecutive_failures - 1,
                                   .verdict = self->probe_failures >= self->settings.consecutive_failures
                                                  ? SIGNAL_EXCEEDED
                                              : sum_up(self).probe_failed > 0 ? SIGNAL_SUSPECT
                                                                              : SIGNAL_FINE,
                                   .action = SIGNAL_PAUSES};
}

static struct monitor_signal judge_hosts(const struct monitor_settings *settings,
                                         const struct monitor_check *check, enum signal_kind kind,
                                         uint64_t hosts, enum signal_action action)
{
    return (struct monitor_signal){.kind = kind,
                                   .value = hosts,
                                   .baseline = SIGNAL_NO_VALUE,
                                   .limit = count_tolerated_hosts(settings, check),
                                   .verdict = counts_as_failure(settings, check, hosts) ? SIGNAL_EXCEEDED
                                                                                        : SIGNAL_FINE,
                                   .action = action};
}

struct monitor_signals monitor_watch_signals(const struct monitor_watch *watch)
{
    struct monitor_signals signals = {.count = 0};
    if (watch->checks == 0)
        return signals;
    signals_add(&signals, judge_errors(watch));
    signals_add(&signals, judge_probes(watch));
    return signals;
}

/* @param is_window_bad  even without the hosts of this check */
static const char *say_decision(const struct monitor_watch *self, const struct monitor_check *check,
                                const struct monitor_signals *signals, bool is_window_bad,
                                struct arena *arena)
{
    const struct sums sums = sum_up(self);
    const char *rate = self->rated ? percent_of(arena, &sums) : "unknown, without requests";
    if (self->decision == MONITOR_HEALTHY)
        return arena_printf(arena, "No check failed; error rate %s", rate);
    if (self->decision == MONITOR_ROLLBACK)
        return arena_printf(arena, "High error rate (%s) with %" PRIu64 " failures", rate, sums.failed);
    if (signals_have_exceeded(signals, SIGNAL_CRITICAL_HOSTS))
        return arena_printf(arena, "Critical: %" PRIu64 " of %" PRIu64 " hosts (%s)", check->critical,
                            check->hosts, worst_of(check));
    if (self->decision == MONITOR_ESCALATE && monitor_check_is_blind(check))
        return arena_printf(arena, "Nothing was measured: no host has sent a sample; is there a worker? (%s)",
                            worst_of(check));
    if (self->decision == MONITOR_ESCALATE)
        return arena_printf(arena, "Failures in a row: %" PRIu64 " or more (%s)",
                            self->settings.consecutive_failures, worst_of(check));
    if (is_window_bad)
        return arena_printf(arena, "%" PRIu64 " of %zu checks failed; error rate %s", sums.failed,
                            self->window_count, rate);
    return arena_printf(arena, "Memory or open files at the warning: %" PRIu64 " of %" PRIu64 " hosts (%s)",
                        check->warned, check->hosts, worst_of(check));
}

static void decide_on_window(struct monitor_watch *self, const struct monitor_check *check,
                             struct arena *arena)
{
    const struct monitor_settings *set = &self->settings;
    const struct sums sums = sum_up(self);
    self->rated = sums.requests > 0;
    self->error_rate_bps =
        self->rated ? (sums.errors * MONITOR_BPS * 2 + sums.requests) / (sums.requests * 2) : 0;
    self->failures = sums.failed;
    struct monitor_signals signals = monitor_watch_signals(self);
    const bool is_window_bad = signals_decide(&signals) != MONITOR_HEALTHY;
    signals_add(&signals, judge_hosts(set, check, SIGNAL_CRITICAL_HOSTS, check->critical, SIGNAL_PAUSES));
    signals_add(&signals, judge_hosts(set, check, SIGNAL_FAILING_HOSTS, check->failing, SIGNAL_PAUSES));
    signals_add(&signals, judge_hosts(set, check, SIGNAL_WARNED_HOSTS, check->warned, SIGNAL_WAITS));
    self->decision = signals_decide(&signals);
    self->reason = say_decision(self, check, &signals, is_window_bad, arena);
}

/* What doesn't decide, and somebody should know all the same. */
static void add_remarks(struct monitor_watch *self, const struct monitor_check *check, bool excused,
                        struct arena *arena)
{
    const uint64_t hosts = check->critical > 0 ? check->critical : check->unmeasured;
    if (self->decision >= MONITOR_ESCALATE)
        return;
    if (self->unmeasured) {
        const char *lack = arena_printf(arena, "%" PRIu64 " of %" PRIu64 " hosts; %s", check->unmeasured,
                                        check->hosts, worst_of(check));
        self->reason = self->decision == MONITOR_HEALTHY
                           ? arena_printf(arena, "Error rate unmeasured on %s", lack)
                           : arena_printf(arena, "%s; unmeasured on %s", self->reason, lack);
        return;
    }
    if (excused)
        self->reason = arena_printf(arena, "%s; %s", self->reason,
                                    self->strict ? "the old version's errors raise the allowed rate"
                                                 : "the old version fails more often than it may, too");
    if (hosts > 0)
        self->reason = arena_printf(arena, "%s; %" PRIu64 " of %" PRIu64 " hosts: %s", self->reason, hosts,
                                    check->hosts, worst_of(check));
    if (monitor_watch_lacks_requests(self, self->next_ms))
        self->reason = arena_printf(arena, "%s; %" PRIu64 " requests are too few to be sure", self->reason,
                                    self->score.requests);
}

/* --- the watch --- */

void monitor_watch_begin(struct monitor_watch *self, const struct monitor_settings *settings, uint64_t now_ms)
{
    *self = (struct monitor_watch){.settings = *settings,
                                   .started_ms = now_ms,
                                   .from_ms = now_ms,
                                   .next_ms = now_ms,
                                   .adds_up = true,
                                   .strict = true};
}

void monitor_watch_extend(struct monitor_watch *self, uint64_t now_ms)
{
    if (self->phase == MONITOR_WATCHING && now_ms > self->from_ms)
        self->from_ms = now_ms;
}

static uint64_t step_ms(const struct monitor_watch *self)
{
    return self->decision == MONITOR_DEGRADE ? self->settings.fast_interval_ms : self->settings.interval_ms;
}

/* Errors have degraded it, and nothing else: more requests may tell, or the end of what the old version has, too. */
static bool is_undecided(const struct monitor_watch *self)
{
    const struct sums sums = sum_up(self);
    bool excused = false;
    for (size_t i = 0; i < self->window_count; i++) {
        excused = excused || self->window[i].excused;
        if (self->window[i].probe_failed)
            return false;
    }
    return (sums.failed > 0 || monitor_above(sums.errors, sums.requests, self->settings.degraded_bps)) &&
           (excused || sums.requests < monitor_score_full(self->settings.error_rate_bps));
}

/* Programs that count no requests are judged by their probes. */
static bool lacks_requests(const struct monitor_watch *self)
{
    if (self->unmeasured)
        return true;
    if (!self->adds_up || (self->score.requests == 0 && !self->counts))
        return false;
    return self->decision == MONITOR_HEALTHY
               ? self->score.requests < self->settings.min_requests || !monitor_score_fine(&self->score)
               : is_undecided(self);
}

static bool is_over(const struct monitor_watch *self, uint64_t now_ms)
{
    return self->checks > 0 && now_ms >= self->from_ms + self->settings.watch_ms;
}

bool monitor_watch_goes_on(const struct monitor_watch *self)
{
    return self->phase == MONITOR_WATCHING || (self->phase == MONITOR_PASSED && self->adds_up);
}

bool monitor_watch_has_errors(const struct monitor_watch *self)
{
    return self->rated && (self->error_rate_bps > self->settings.degraded_bps ||
                           self->error_rate_bps > self->settings.error_rate_bps);
}

bool monitor_watch_lacks_requests(const struct monitor_watch *self, uint64_t now_ms)
{
    return self->phase == MONITOR_WATCHING && is_over(self, now_ms) && lacks_requests(self);
}

static void end_watch(struct monitor_watch *self, enum monitor_phase phase, uint64_t now_ms)
{
    CHECK(monitor_watch_goes_on(self) && phase != MONITOR_WATCHING, "a watch in phase %u ends in phase %d",
          self->phase, (int)phase);
    self->phase = phase;
    self->ended_ms = now_ms;
    self->next_ms = monitor_watch_goes_on(self) ? now_ms + self->settings.interval_ms : 0;
}

/* The stage is still open, and its hosts are unhealthy or unmeasured. Only harm restarts the time: counters that can be
 * read again include the requests in between. */
static void watch_again(struct monitor_watch *self, uint64_t now_ms)
{
    self->phase = MONITOR_WATCHING;
    if (self->decision == MONITOR_DEGRADE)
        self->from_ms = now_ms;
    self->ended_ms = 0;
}

static void add_up(struct monitor_watch *self, const struct monitor_check *check, struct monitor_seen *seen)
{
    const struct monitor_counts now = {seen->errors, seen->requests};
    self->counts = self->counts || check->counting > 0;
    const uint64_t allowed_bps = monitor_score_add(&self->score, self->settings.error_rate_bps,
                                                   self->settings.window_checks, &now, &check->old);
    seen->excused = allowed_bps > self->settings.error_rate_bps;
    seen->allowed_bps = self->strict ? allowed_bps : 0;
}

bool monitor_watch_take(struct monitor_watch *self, uint64_t number, uint64_t now_ms,
                        const struct monitor_check *check, struct arena *arena)
{
    if (!monitor_watch_goes_on(self) || number != self->checks + 1)
        return false;
    if (self->checks == 0 && now_ms > self->next_ms) /* hosts have begun to run the version */
        self->next_ms = now_ms;
    const uint64_t late_ms = now_ms > self->next_ms ? now_ms - self->next_ms : 0;
    /* hosts report once an interval, also while checks are due sooner */
    const uint64_t gap_ms = self->adds_up ? self->settings.interval_ms : step_ms(self);
    const bool gap = self->checks > 0 && late_ms >= gap_ms;
    if (gap) {
        self->gaps++;
        self->from_ms = self->from_ms + late_ms < now_ms ? self->from_ms + late_ms : now_ms;
        self->next_ms = now_ms;
    }
    struct monitor_seen seen = see_check(self, now_ms, check);
    /* by the plan, not by the clock: a little lateness costs no check */
    if (self->phase == MONITOR_WATCHING && is_over(self, self->next_ms) && !lacks_requests(self) &&
        !seen.unmeasured) {
        end_watch(self, self->decision == MONITOR_HEALTHY ? MONITOR_PASSED : MONITOR_EXPIRED_DEGRADED,
                  now_ms);
        return true;
    }
    self->checks++;
    self->unmeasured = seen.unmeasured;
    self->probe_failures = seen.probe_failed ? self->probe_failures + 1 : 0;
    if (self->adds_up)
        add_up(self, check, &seen);
    struct monitor_seen *remembered = remember_check(self, &seen, arena);
    decide_on_window(self, check, arena);
    if (remembered != NULL)
        remembered->decision = self->decision;
    if (self->adds_up)
        add_remarks(self, check, seen.excused, arena);
    if (self->phase == MONITOR_PASSED && (self->decision == MONITOR_DEGRADE || self->unmeasured))
        watch_again(self, now_ms);
    if (self->decision == MONITOR_ROLLBACK || self->decision == MONITOR_ESCALATE) {
        end_watch(self, self->decision == MONITOR_ROLLBACK ? MONITOR_ROLLED_BACK : MONITOR_ESCALATED, now_ms);
        return true;
    }
    self->next_ms += step_ms(self);
    if (self->adds_up && self->next_ms < now_ms)
        self->next_ms = now_ms + step_ms(self);
    return true;
}

const char *monitor_pattern(const struct monitor_watch *self)
{
    const size_t count = self->window_count;
    size_t failed = 0, row = 0, row_max = 0;
    for (size_t i = 0; i < count; i++) {
        row = self->window[i].failed ? row + 1 : 0;
        row_max = row > row_max ? row : row_max;
        failed += self->window[i].failed;
    }
    return count == 0     ? "no_data"
           : failed == 0  ? "healthy"
           : row_max >= 3 ? "consecutive_failures"
           : row >= 2     ? "recent_failures"
                          : "intermittent_failures";
}
