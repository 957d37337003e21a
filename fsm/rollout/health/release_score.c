#include "fsm/rollout/health/release_score.h"

#include <inttypes.h>

#include "base/amount.h"
#include "base/levels.h"
#include "fsm/rollout/health/monitor_signal.h"

#define ERRORS(count)    ((uint64_t)(count) * MONITOR_BPS)
#define STEP_MAX         ERRORS(2)
#define SUSPECT          ERRORS(1)
#define UNDECIDED        ERRORS(3)
#define HARMFUL          ERRORS(6)
#define CHECKS           5u /* in each period */
#define MARGIN_BPS       100u
#define NO_BASELINE_BPS  2000u
#define SAMPLE_MS        45000u /* that counters may take to appear, however short the period is */
#define REQUESTS_MIN     USAGE_REQUESTS_MIN
#define QUIET_PERIODS    2u /* that a stage waits for so many requests */
#define SUSPECT_PERIODS  6u /* and for a suspect score to become clear */
#define EXCESS           ERRORS(5)
#define BURST_BPS        1000u
#define HOPELESS_BPS     5000u /* no baseline excuses more */
#define BURSTS_HARMFUL   3u
#define OLD_SICK_PERIODS 3u /* after which a person decides */
#define OLD_NAME_BYTES   64u
#define REDEFINED        ", with no baseline: the old version wasn't measured in the same way"

#define DETAIL(member) ROW(release_detail, member, FIELD_U64)
static const struct field detail_fields[] = {
    ROW(release_detail, applies, FIELD_BOOL),
    ROW(release_detail, recent, FIELD_STRUCT, .schema = &usage_schema),
    ROW_AS(release_detail, beside.errors, "errors_beside", FIELD_U64, .max = MONITOR_COUNT_MAX),
    ROW_AS(release_detail, beside.requests, "requests_beside", FIELD_U64, .max = MONITOR_COUNT_MAX),
    DETAIL(slow),
    DETAIL(slow_points),
    DETAIL(slow_bps),
    DETAIL(slow_limit_bps),
    DETAIL(bursts),
    DETAIL(burst_ms),
    ROW(release_detail, is_in_burst, FIELD_BOOL),
    ROW(release_detail, accepts_old_sick, FIELD_BOOL),
    DETAIL(old_sick_ms),
    DETAIL(excused_ms),
    ROW(release_detail, signs, FIELD_STRUCT, .schema = &signs_schema),
    ROW(release_detail, has_inherited, FIELD_BOOL),
    ROW(release_detail, definitions, FIELD_U64, .max = DEFINITIONS_MAX, .omit_empty = true,
        .level = ADDED_LATER),
    ROW(release_detail, old_definitions, FIELD_U64, .max = DEFINITIONS_MAX, .omit_empty = true,
        .level = ADDED_LATER),
    ROW(release_detail, old_name, FIELD_TEXT, .max = OLD_NAME_BYTES, .omit_empty = true, .level = LEVEL_8),
};
const struct schema release_detail_schema = SCHEMA("release detail", struct release_detail, detail_fields);

struct monitor_settings release_score_settings(uint64_t prove_seconds)
{
    const uint64_t ms = prove_seconds * 1000;
    return (struct monitor_settings){.watch_ms = ms,
                                     .interval_ms = ms / CHECKS,
                                     .fast_interval_ms = ms / CHECKS,
                                     .window_checks = 1,
                                     .window_failures = 1};
}

uint64_t release_rate_bps(struct monitor_counts counts)
{
    return counts.requests == 0 ? 0 : amount_min(counts.errors * MONITOR_BPS / counts.requests, MONITOR_BPS);
}

/* --- limits --- */

static uint64_t derive_limit_bps(uint64_t baseline_bps)
{
    return amount_min(2 * baseline_bps + MARGIN_BPS, MONITOR_BPS);
}

uint64_t release_limit_bps(struct monitor_counts baseline)
{
    return derive_limit_bps(release_rate_bps(baseline));
}

bool release_is_excess(struct monitor_counts counts, uint64_t limit_bps)
{
    return ERRORS(counts.errors) >= limit_bps * counts.requests + EXCESS;
}

bool release_is_burst(struct monitor_counts counts, uint64_t limit_bps)
{
    return release_rate_bps(counts) >= BURST_BPS && release_is_excess(counts, limit_bps);
}

bool release_has_got_worse(struct monitor_counts now, struct monitor_counts before)
{
    return release_is_burst(now, release_limit_bps(before));
}

enum error_rating release_rate_worker(struct monitor_counts worker, struct monitor_counts version,
                                      uint64_t limit_bps)
{
    if (release_is_excess(version, limit_bps) && release_rate_bps(worker) > limit_bps)
        return ERRORS_SERIOUS;
    if (!release_is_excess(worker, limit_bps))
        return ERRORS_ACCEPTABLE;
    return rate_fails_most((struct rate_counts){.errors = worker.errors, .requests = worker.requests})
               ? ERRORS_SERIOUS
               : ERRORS_MINOR;
}

bool release_score_is_redefined(const struct release_score *self, uint64_t parts)
{
    return (definitions_find_changes(self->detail.old_definitions, self->detail.definitions) & parts) != 0;
}

bool release_score_admit(struct release_score *self, uint64_t old_definitions)
{
    if (self->detail.applies && (self->before.requests == 0 || self->detail.old_definitions == 0) &&
        old_definitions != 0)
        self->detail.old_definitions = old_definitions;
    return definitions_find_changes(self->detail.old_definitions, old_definitions) == 0;
}

/* A few minutes of little traffic may be clean by luck. So the rate since the old processes started counts, as far as the recent
 * requests leave it plausible. @param recent  how many of those failed, or were slow */
static uint64_t find_own_bps(const struct release_score *self, uint64_t recent)
{
    const struct monitor_counts plausible = {recent + amount_min(recent, recent / 4 + 8) + 4,
                                             self->detail.recent.requests};
    return amount_min(release_rate_bps(self->before),
                      plausible.requests > 0 ? release_rate_bps(plausible) : MONITOR_BPS);
}

/* The hosts' own past allows for a noisy host, and the hosts on the old version for a shared outage.
 * @param rate  DEFINES_ERROR_RATE or DEFINES_SLOW_RATE  @return 0: there is no baseline */
static uint64_t find_limit_bps(const struct release_score *self, uint64_t rate, struct monitor_counts beside)
{
    const uint64_t recent = rate == DEFINES_SLOW_RATE ? self->detail.recent.slow : self->detail.recent.errors;
    if ((self->before.requests == 0 && beside.requests == 0) || release_score_is_redefined(self, rate))
        return 0;
    return derive_limit_bps(amount_max(find_own_bps(self, recent), release_rate_bps(beside)));
}

/* The rate at which the version was accepted counts too, since a first release has no other. An outage is no baseline, whether the
 * version has ended it, or has shared it with the old hosts. */
uint64_t release_score_final_limit_bps(const struct release_score *self)
{
    if (release_score_is_redefined(self, DEFINES_ERROR_RATE))
        return self->seen.requests < REQUESTS_MIN ? NO_BASELINE_BPS
                                                  : amount_min(release_limit_bps(self->seen), HOPELESS_BPS);
    if (self->before.requests + self->seen.requests < REQUESTS_MIN)
        return NO_BASELINE_BPS;
    const uint64_t own_bps = find_own_bps(self, self->detail.recent.errors);
    if (own_bps >= NO_BASELINE_BPS && self->seen.requests >= REQUESTS_MIN)
        return amount_min(release_limit_bps(self->seen), HOPELESS_BPS);
    const bool has_shared_outage =
        self->before.requests > 0 && release_is_excess(self->detail.beside, derive_limit_bps(own_bps));
    return amount_min(has_shared_outage ? derive_limit_bps(own_bps)
                                        : find_limit_bps(self, DEFINES_ERROR_RATE, self->seen),
                      HOPELESS_BPS);
}

uint64_t release_score_aftercare_limit_bps(const struct release_score *self, bool is_rolled_back)
{
    return is_rolled_back ? release_limit_bps(self->before) : release_score_final_limit_bps(self);
}

bool release_score_rejects(const struct release_score *self, bool is_rolled_back,
                           struct monitor_counts counts)
{
    return monitor_above(counts.errors, counts.requests,
                         release_score_aftercare_limit_bps(self, is_rolled_back));
}

bool release_score_has_early_errors(const struct release_score *self, const struct monitor_watch *watch)
{
    return watch->decision == MONITOR_HEALTHY && watch->phase == MONITOR_WATCHING && watch->rated &&
           watch->error_rate_bps > watch->settings.error_rate_bps &&
           release_is_excess(self->seen, watch->settings.error_rate_bps);
}

/* --- one check --- */

static uint64_t move_points(uint64_t points, uint64_t count, uint64_t requests, uint64_t limit_bps)
{
    const uint64_t errors = ERRORS(count), allowed = limit_bps * requests;
    if (errors > allowed)
        return amount_min(points + amount_min(errors - allowed, STEP_MAX), HARMFUL);
    return points - amount_min(points, amount_min(allowed - errors, STEP_MAX));
}

static void add_check(struct release_score *self, const struct monitor_check *check, uint64_t limit_bps)
{
    self->points = move_points(self->points, check->errors, check->requests, limit_bps);
    if (self->ceiling_bps != 0)
        self->ceiling_points = move_points(self->ceiling_points, amount_max(check->errors, check->slow),
                                           check->requests, self->ceiling_bps);
    monitor_counts_add(&self->seen, (struct monitor_counts){check->errors, check->requests});
    self->counts |= check->counting > 0;
    if (check->old_hosts > 0)
        self->expected = amount_min(self->expected + check->old.requests * check->counting / check->old_hosts,
                                    REQUESTS_MIN);
}

static void add_slowness(struct release_score *self, const struct monitor_check *check)
{
    struct release_detail *detail = &self->detail;
    const uint64_t limit_bps = find_limit_bps(self, DEFINES_SLOW_RATE,
                                              (struct monitor_counts){check->old_slow, check->old.requests});
    detail->slow = amount_min(detail->slow + check->slow, self->seen.requests);
    detail->slow_bps = release_rate_bps((struct monitor_counts){check->slow, check->requests});
    detail->slow_limit_bps = limit_bps != 0 ? limit_bps : NO_BASELINE_BPS;
    detail->slow_points =
        move_points(detail->slow_points, check->slow, check->requests, detail->slow_limit_bps);
}

/* The old version may have bursts at other moments, so the new one must also be worse on the whole. */
static void count_burst(struct release_score *self, const struct monitor_check *check, uint64_t limit_bps,
                        uint64_t now_ms)
{
    struct release_detail *detail = &self->detail;
    monitor_counts_add(&detail->beside, check->old);
    if (check->requests == 0)
        return;
    const bool is_burst =
        limit_bps != 0 && !check->is_old_sick &&
        release_is_burst((struct monitor_counts){check->errors, check->requests}, limit_bps) &&
        release_rate_bps(self->seen) >
            amount_max(release_limit_bps(self->before), release_limit_bps(detail->beside));
    detail->bursts += is_burst && !detail->is_in_burst;
    detail->burst_ms = is_burst ? now_ms : detail->burst_ms;
    detail->is_in_burst = is_burst;
}

/* Time beside sick old hosts proves nothing, and neither does time on the old version. */
static void discount_time(struct release_detail *self, struct monitor_watch *watch,
                          const struct monitor_check *check, uint64_t now_ms)
{
    const bool is_sick = check->is_old_sick && !self->accepts_old_sick;
    self->old_sick_ms = !is_sick ? 0 : self->old_sick_ms != 0 ? self->old_sick_ms : now_ms;
    if (is_sick && now_ms < self->old_sick_ms + amount_max(OLD_SICK_PERIODS * watch->settings.watch_ms,
                                                           2 * (uint64_t)SAMPLE_MS))
        self->excused_ms = now_ms;
    if (is_sick || signs_send_back(&self->signs, self->signs.host))
        watch->from_ms = now_ms;
}

static uint64_t find_worst_points(const struct release_score *self)
{
    return amount_max(self->points, self->detail.slow_points);
}

static bool is_suspect(const struct release_score *self)
{
    return find_worst_points(self) >= SUSPECT;
}

void release_score_begin_again(struct release_score *self)
{
    const struct release_detail *old = &self->detail;
    *self = (struct release_score){.counts = self->counts,
                                   .before = self->before,
                                   .detail = {.applies = old->applies,
                                              .recent = old->recent,
                                              .old_definitions = old->old_definitions,
                                              .old_name = old->old_name}};
}

void release_score_next_stage(struct release_score *self, bool is_forced)
{
    struct release_detail *detail = &self->detail;
    detail->signs.is_over = detail->signs.host != NULL;
    if (!is_forced)
        return;
    detail->accepts_old_sick |= detail->old_sick_ms != 0;
    self->points = detail->slow_points = detail->bursts = detail->old_sick_ms = 0;
}

static uint64_t count_periods(const struct release_score *self, bool is_unmeasured)
{
    if (is_suspect(self))
        return SUSPECT_PERIODS;
    return is_unmeasured || (self->counts && self->seen.requests < REQUESTS_MIN) ? QUIET_PERIODS : 1;
}

/* Rare or late samples may use up the period before the signs have taken one step. */
static bool awaits_first_step(const struct release_score *self)
{
    const struct signs *signs = &self->detail.signs;
    return self->counts && signs->baseline.is_from_prometheus && signs->steps == 0 && !signs->is_over &&
           !signs->is_stalled;
}

static enum release_doubt find_doubt(const struct release_score *self, bool is_unmeasured, bool is_over,
                                     uint64_t now_ms)
{
    if (find_worst_points(self) >= HARMFUL)
        return DOUBT_NO_BASELINE;
    if (self->detail.old_sick_ms != 0 && self->detail.excused_ms < now_ms)
        return DOUBT_OLD_SICK;
    if (signs_judge(&self->detail.signs) == SIGNS_NEED_PERSON)
        return DOUBT_SIGN;
    if (!is_over)
        return DOUBT_NONE;
    if (find_worst_points(self) >= UNDECIDED)
        return DOUBT_UNDECIDED;
    if (is_unmeasured)
        return DOUBT_UNMEASURED;
    return self->seen.requests == 0 && self->expected >= REQUESTS_MIN ? DOUBT_NO_REQUESTS : DOUBT_NONE;
}

/* Counters may raise a sign before they are found to be unusable. It can't clear then, and must not hide the real cause. */
static bool is_sign_unmeasured(const struct release_score *self, const struct monitor_check *check)
{
    return self->detail.old_definitions != 0 && check->unmeasured > 0 &&
           (self->doubt == DOUBT_NONE || self->doubt == DOUBT_SIGN);
}

/* A fix that fails as much as the broken version is no worse, but mustn't count as a success. */
static bool is_hopeless(const struct release_score *self, const struct monitor_watch *watch)
{
    return self->detail.applies && self->seen.requests >= REQUESTS_MIN &&
           release_rate_bps(self->seen) > HOPELESS_BPS &&
           (!watch->rated || watch->error_rate_bps > HOPELESS_BPS);
}

/* The new definition may explain the errors, or merely be spelled differently. Only a person can tell. */
static bool exceeds_old_limit(const struct release_score *self)
{
    return release_score_is_redefined(self, DEFINES_ERROR_RATE) &&
           self->before.requests + self->detail.beside.requests > 0 &&
           release_is_excess(self->seen,
                             amount_max(derive_limit_bps(find_own_bps(self, self->detail.recent.errors)),
                                        release_limit_bps(self->detail.beside)));
}

/* --- in words --- */

static const char *say_rate(uint64_t bps, struct arena *arena)
{
    return arena_printf(arena, "%" PRIu64 ".%" PRIu64 "%%", (bps + 5) / 100, (bps + 5) / 10 % 10);
}

static const char *say_baseline(const struct release_score *self, uint64_t recent, struct arena *arena)
{
    const struct monitor_counts lately = {recent, self->detail.recent.requests};
    return say_rate(release_rate_bps(lately.requests > 0 ? lately : self->before), arena);
}

static const char *name_old(const struct release_score *self)
{
    return self->detail.old_name != NULL ? self->detail.old_name : "the old version";
}

static const char *say_slowness(const struct release_score *self, struct arena *arena)
{
    const char *now = arena_printf(
        arena, "%s of its requests are too slow",
        say_rate(release_rate_bps((struct monitor_counts){self->detail.slow, self->seen.requests}), arena));
    if (self->ceiling_points >= HARMFUL)
        return arena_printf(arena, "%s, and the plan allows %s", now, say_rate(self->ceiling_bps, arena));
    if (release_score_is_redefined(self, DEFINES_SLOW_RATE))
        return arena_printf(arena, "%s" REDEFINED, now);
    return self->before.requests == 0
               ? now
               : arena_printf(arena, "%s, and %s were with %s", now,
                              say_baseline(self, self->detail.recent.slow, arena), name_old(self));
}

const char *release_score_say(const struct release_score *self, struct arena *arena)
{
    const struct release_detail *detail = &self->detail;
    if (!self->counts)
        return "it counts no requests, so only its health is judged";
    if (self->seen.requests < REQUESTS_MIN && !is_suspect(self) && self->ceiling_points < HARMFUL)
        return "traffic is too low to judge its errors";
    if (self->ceiling_points >= HARMFUL ? detail->slow > self->seen.errors
                                        : detail->slow_points > amount_max(self->points, SUSPECT))
        return say_slowness(self, arena);
    const char *now =
        arena_printf(arena, "it fails %s of its requests%s", say_rate(release_rate_bps(self->seen), arena),
                     detail->bursts >= BURSTS_HARMFUL ? " in repeated bursts" : "");
    if (self->ceiling_points >= HARMFUL)
        return arena_printf(arena, "%s, and the plan allows %s", now, say_rate(self->ceiling_bps, arena));
    if (release_score_is_redefined(self, DEFINES_ERROR_RATE))
        return arena_printf(arena, "%s" REDEFINED, now);
    return self->before.requests == 0 ? now
                                      : arena_printf(arena, "%s, and %s failed %s", now, name_old(self),
                                                     say_baseline(self, detail->recent.errors, arena));
}

const char *release_score_say_hold(const struct release_score *self, struct arena *arena)
{
    return self->detail.old_sick_ms != 0
               ? arena_printf(arena, "most hosts on %s have begun to fail, so %s can't be judged",
                              name_old(self), self->detail.old_name != NULL ? "the change" : "the new one")
               : signs_say(&self->detail.signs, arena);
}

static const char *say_reason(const struct release_score *self, bool is_harmful, struct arena *arena)
{
    if (signs_judge(&self->detail.signs) == SIGNS_ROLL_BACK)
        return signs_say(&self->detail.signs, arena);
    const char *hold = is_harmful ? NULL : release_score_say_hold(self, arena);
    return hold != NULL ? hold : release_score_say(self, arena);
}

/* --- signals, and the decision --- */

static enum signal_verdict judge_points(uint64_t points, uint64_t value)
{
    return points >= HARMFUL          ? SIGNAL_EXCEEDED
           : points >= UNDECIDED      ? SIGNAL_SUSPECT
           : value == SIGNAL_NO_VALUE ? SIGNAL_UNKNOWN
                                      : SIGNAL_FINE;
}

static uint64_t recover_baseline(uint64_t limit_bps, bool has_baseline)
{
    return has_baseline && limit_bps < MONITOR_BPS ? (limit_bps - MARGIN_BPS) / 2 : SIGNAL_NO_VALUE;
}

static void add_detail_signals(const struct release_score *score, bool errors_have_baseline,
                               struct monitor_signals *signals)
{
    const struct release_detail *self = &score->detail;
    const bool has_baseline = !release_score_is_redefined(score, DEFINES_SLOW_RATE) &&
                              (errors_have_baseline || (release_score_is_redefined(score, DEFINES_ERRORS) &&
                                                        self->slow_limit_bps != NO_BASELINE_BPS));
    const uint64_t limit = self->slow_limit_bps;
    if (self->slow > 0)
        signals_add(signals,
                    (struct monitor_signal){.kind = SIGNAL_SLOW_RATE,
                                            .value = self->slow_bps,
                                            .baseline = recover_baseline(limit, has_baseline),
                                            .limit = limit,
                                            .verdict = judge_points(self->slow_points, self->slow_bps),
                                            .action = has_baseline ? SIGNAL_ROLLS_BACK : SIGNAL_WAITS});
    if (self->bursts > 0)
        signals_add(signals, (struct monitor_signal){
                                 .kind = SIGNAL_BURSTS,
                                 .value = self->bursts,
                                 .baseline = SIGNAL_NO_VALUE,
                                 .limit = BURSTS_HARMFUL - 1,
                                 .verdict = self->bursts >= BURSTS_HARMFUL ? SIGNAL_EXCEEDED : SIGNAL_SUSPECT,
                                 .action = SIGNAL_ROLLS_BACK});
    signs_add_signals(&self->signs, signals);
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
                                                  .baseline = recover_baseline(limit, has_baseline),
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
    add_detail_signals(self, has_baseline, &signals);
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
                            find_limit_bps(score, DEFINES_ERROR_RATE, (struct monitor_counts){0}) ==
                                NO_BASELINE_BPS);
}

struct signs_setting release_score_setting(const struct release_score *self,
                                           const struct monitor_watch *watch,
                                           const struct monitor_check *check, uint64_t now_ms,
                                           bool may_cross_check)
{
    const uint64_t limit_bps = derive_limit_bps(find_own_bps(self, self->detail.recent.errors));
    return (struct signs_setting){
        .now_ms = now_ms,
        .began_ms = watch->started_ms,
        .period_ms = watch->settings.watch_ms,
        .may_cross_check = may_cross_check,
        .is_disturbed = check->is_old_sick ||
                        release_is_burst((struct monitor_counts){check->errors, check->requests}, limit_bps)};
}

static void update_baseline(struct release_score *self, const struct monitor_check *check)
{
    self->before = check->before.requests > 0 ? check->before : self->before;
    if (check->before.requests > 0 && self->detail.applies)
        self->detail.recent =
            (struct usage){.requests = check->recent.requests, .errors = check->recent.errors};
    if (check->definitions != 0)
        self->detail.definitions = check->definitions;
    (void)release_score_admit(self, check->old_definitions);
}

bool release_score_take(struct release_score *self, struct monitor_watch *watch, uint64_t number,
                        uint64_t now_ms, const struct monitor_check *check, struct arena *arena)
{
    if (!monitor_watch_goes_on(watch) || number != watch->checks + 1)
        return false;
    update_baseline(self, check);
    const uint64_t limit_bps = find_limit_bps(self, DEFINES_ERROR_RATE, check->old);
    if (now_ms >= watch->next_ms + watch->settings.interval_ms) { /* time without checks proves nothing */
        watch->gaps++;
        watch->from_ms =
            amount_min(watch->from_ms + now_ms - watch->next_ms - watch->settings.interval_ms, now_ms);
    }
    watch->checks++;
    watch->settings.error_rate_bps = limit_bps != 0 ? limit_bps : NO_BASELINE_BPS;
    add_check(self, check, watch->settings.error_rate_bps);
    if (self->detail.applies) {
        add_slowness(self, check);
        count_burst(self, check, limit_bps, now_ms);
        discount_time(&self->detail, watch, check, now_ms);
    }
    const bool is_unmeasured = self->counts && 2 * check->unmeasured >= check->counting;
    const uint64_t end_ms =
        amount_max(watch->from_ms + count_periods(self, is_unmeasured) * watch->settings.watch_ms +
                       (is_unmeasured ? SAMPLE_MS : 0),
                   self->detail.burst_ms + watch->settings.watch_ms);
    watch->rated = check->requests > 0;
    watch->error_rate_bps = release_rate_bps((struct monitor_counts){check->errors, check->requests});
    const struct monitor_signals signals = list_signals(self, watch, limit_bps != 0);
    watch->decision = signals_decide(&signals);
    if (self->detail.old_sick_ms != 0 && watch->decision == MONITOR_HEALTHY)
        watch->decision = MONITOR_DEGRADE;
    const bool is_harmful = watch->decision == MONITOR_ROLLBACK;
    const bool is_over = now_ms >= end_ms && signs_judge(&self->detail.signs) == SIGNS_CLEAR &&
                         (is_unmeasured || !awaits_first_step(self));
    self->doubt = is_harmful ? DOUBT_NONE : find_doubt(self, is_unmeasured, is_over, now_ms);
    if (self->doubt == DOUBT_NONE && is_over && !is_harmful &&
        (is_hopeless(self, watch) || exceeds_old_limit(self)))
        self->doubt = DOUBT_UNDECIDED;
    if (!is_harmful && is_unmeasured && now_ms >= end_ms && is_sign_unmeasured(self, check))
        self->doubt = DOUBT_UNMEASURED;
    watch->unmeasured = self->doubt == DOUBT_UNMEASURED;
    watch->phase = is_harmful                             ? MONITOR_ROLLED_BACK
                   : is_over && self->doubt == DOUBT_NONE ? MONITOR_PASSED
                                                          : MONITOR_WATCHING;
    watch->reason = is_unmeasured && !is_harmful && check->worst_count > 0
                        ? check->worst[0]
                        : say_reason(self, is_harmful, arena);
    watch->ended_ms = watch->phase == MONITOR_WATCHING ? 0 : now_ms;
    watch->next_ms =
        is_harmful ? 0
                   : amount_min(now_ms + watch->settings.interval_ms, now_ms >= end_ms ? UINT64_MAX : end_ms);
    return true;
}
