#include "fsm/rollout/health/signs.h"

#include <inttypes.h>
#include <string.h>

#include "base/amount.h"
#include "fsm/rollout/health/monitor_signal.h"

#define STREAK        3u
#define BACK_STEPS    4u
#define FORWARD_STEPS 6u
#define LEAK_PERIODS  4u      /* after which a person decides */
#define SWITCH_MS     300000u /* that a step may be late, beyond one period */
#define NO_VALUE      SIGNAL_NO_VALUE

/* The limit is the baseline times `thirds` / 3, and at least `margin` above it. */
struct sign_rule {
    enum signal_kind signal;
    uint32_t thirds, margin;
    bool falls;    /* harm lowers the value */
    bool may_last; /* the harm can outlast the version, so a sign that stays excuses nothing */
    uint32_t unit; /* of the value, in what people read */
    const char *verb, *symbol, *noun;
};

/* clang-format off */
static const struct sign_rule rules[SIGN_KINDS] = {
    [SIGN_REFUSALS]     = {SIGNAL_REFUSED_RATE, 3, 2000,  false, true,  100,  "answered", "%",   "of its requests with 4xx"},
    [SIGN_GOOD_ANSWERS] = {SIGNAL_GOOD_ANSWERS, 2, 0,     true,  false, 1,    "gave",     "",    "good answers a minute"},
    [SIGN_NEIGHBOURS]   = {SIGNAL_NEIGHBOURS,   3, 0,     false, true,  1,    "had",      "",    "other workers failing"},
    [SIGN_LATENCY]      = {SIGNAL_LATENCY,      9, 50000, false, false, 1000, "took",     " ms", "for a request"},
    [SIGN_CPU]          = {SIGNAL_CPU,          9, 0,     false, false, 1000, "used",     " ms", "of CPU for a request"},
};

static const struct {
    enum signal_kind signal;
    uint32_t margin;
    const char *noun;
} leak_rules[LEAK_KINDS] = {
    [LEAK_MEMORY] = {SIGNAL_MEMORY, 8,  "MB of memory"},
    [LEAK_FILES]  = {SIGNAL_FILES,  30, "open files"},
};
/* clang-format on */

static const uint64_t defined_by[SIGN_KINDS] = {
    [SIGN_REFUSALS] = DEFINES_ERROR_RATE,
    [SIGN_GOOD_ANSWERS] = DEFINES_ERROR_RATE,
    [SIGN_LATENCY] = DEFINES_DURATION,
    [SIGN_CPU] = DEFINES_REQUESTS | DEFINES_PROCESS,
};

static bool is_same(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

/* --- one sign --- */

static uint64_t measure(enum sign_kind kind, const struct usage *usage, uint64_t neighbours)
{
    const uint64_t few = USAGE_REQUESTS_MIN / 2;
    const bool serves = usage->requests >= few && 2 * usage->errors < usage->requests; /* failing is cheap */
    switch (kind) {
    case SIGN_REFUSALS:
        return serves ? usage_scale(usage->refused, MONITOR_BPS, usage->requests) : NO_VALUE;
    case SIGN_GOOD_ANSWERS:
        return usage_good_a_minute(usage);
    case SIGN_LATENCY:
        return serves && usage->timed >= few ? usage_scale(usage->latency_ms, 1000, usage->timed) : NO_VALUE;
    case SIGN_CPU:
        return serves ? usage_scale(usage->cpu_ms, 1000, usage->requests) : NO_VALUE;
    default:
        return neighbours;
    }
}

static uint64_t find_baseline(const struct signs *self, enum sign_kind kind)
{
    const struct usage *usage = &self->baseline.usage;
    if (self->baseline.is_from_prometheus ? kind == SIGN_CPU : (self->redefined & defined_by[kind]) != 0)
        return NO_VALUE;
    const bool has_served = usage_count_good(usage) >= amount_max(USAGE_REQUESTS_MIN, usage->requests / 4);
    return has_served || kind == SIGN_NEIGHBOURS ? measure(kind, usage, self->neighbours) : NO_VALUE;
}

static uint64_t count_expected(const struct signs *self, uint64_t ms)
{
    return usage_scale(usage_count_good(&self->baseline.usage), ms, self->baseline.usage.ms);
}

static uint64_t derive_limit(enum sign_kind kind, uint64_t baseline)
{
    const uint64_t limit = baseline * rules[kind].thirds / 3;
    return rules[kind].falls ? limit : amount_max(limit, baseline + rules[kind].margin);
}

static bool is_beyond(enum sign_kind kind, uint64_t value, uint64_t limit)
{
    return rules[kind].falls ? value < limit : value > limit;
}

static uint64_t widen(enum sign_kind kind, uint64_t limit, uint64_t other)
{
    return is_beyond(kind, other, limit) ? other : limit;
}

static uint64_t find_back_value(const struct sign *sign)
{
    return usage_scale(sign->back_sum + sign->back_steps / 2, 1, sign->back_steps);
}

static bool may_last(const struct signs *self, enum sign_kind kind)
{
    return rules[kind].may_last ||
           (self->has_readers && !self->has_restarted && self->all[kind].was_unsteady);
}

static uint64_t find_limit(const struct signs *self, enum sign_kind kind, const struct canary_check *check)
{
    const struct sign *sign = &self->all[kind];
    const uint64_t now = measure(kind, &check->old_now, 0), before = measure(kind, &check->old_before, 0);
    uint64_t limit = derive_limit(kind, find_baseline(self, kind));
    if (kind == SIGN_GOOD_ANSWERS)
        limit = widen(kind, limit, self->baseline.fewest_good);
    if (now != NO_VALUE && before != NO_VALUE && is_beyond(kind, now, before))
        limit = rules[kind].falls ? usage_scale(limit, now, before)
                                  : limit + (now - before) * rules[kind].thirds / 3;
    if (self->cross_check == CROSS_FORWARD && sign->back_steps > 0 && !may_last(self, kind))
        limit = widen(kind, limit, derive_limit(kind, find_back_value(sign)));
    return limit;
}

/* More 4xx beside as many good answers may be a scanner, and a hundredth of a core costs nothing. */
static bool is_harmless(const struct signs *self, enum sign_kind kind, const struct usage *step)
{
    return (kind == SIGN_REFUSALS && 5 * usage_count_good(step) > 4 * count_expected(self, step->ms)) ||
           (kind == SIGN_CPU && 100 * step->cpu_ms <= step->ms);
}

static void step_sign(struct signs *self, enum sign_kind kind, const struct canary_check *check,
                      const struct usage *step)
{
    struct sign *sign = &self->all[kind];
    const uint64_t value = measure(kind, step, check->neighbours);
    const bool is_measured = value != NO_VALUE && find_baseline(self, kind) != NO_VALUE &&
                             (kind != SIGN_GOOD_ANSWERS ||
                              (check->counts && count_expected(self, step->ms) >= USAGE_REQUESTS_MIN));
    const uint64_t limit = is_measured ? find_limit(self, kind, check) : 0;
    const bool is_bad = is_measured && is_beyond(kind, value, limit) && !is_harmless(self, kind, step);
    if (self->cross_check == CROSS_BACK) {
        sign->back_sum += is_measured ? value : 0;
        sign->back_steps += is_measured;
        sign->was_unsteady |= is_bad && self->steps > 1;
        sign->has_eased |= is_measured && !is_bad && !self->has_restarted;
        return;
    }
    if (is_measured) {
        sign->is_measured = true;
        sign->value = value;
        sign->limit = limit;
    }
    /* A lull in the traffic neither clears a sign, nor ends its cross-check well. */
    const bool is_open = !is_measured && sign->has_caused_check && self->cross_check == CROSS_FORWARD &&
                         is_beyond(kind, sign->value, sign->limit) && may_last(self, kind);
    const bool is_good =
        is_measured && (kind != SIGN_GOOD_ANSWERS || usage_count_good(step) >= USAGE_REQUESTS_MIN / 2);
    sign->was_unsteady |= is_open;
    if (is_bad || is_open)
        sign->streak += sign->streak < STREAK;
    else if (!sign->is_raised || is_good) /* a raised sign needs as many steps to clear */
        sign->streak = sign->is_raised && sign->streak > 0 ? sign->streak - 1 : 0;
    sign->is_raised = sign->streak >= (sign->is_raised ? 1 : STREAK);
}

static bool is_confirmed(const struct sign *sign)
{
    return sign->is_raised && sign->has_caused_check && sign->back_steps > 1 && !sign->was_unsteady;
}

/* @return a confirmed one first; SIGN_KINDS: none is raised */
static enum sign_kind find_raised(const struct signs *self)
{
    enum sign_kind found = SIGN_KINDS;
    for (enum sign_kind kind = 0; kind < SIGN_KINDS; kind++) {
        if (is_confirmed(&self->all[kind]))
            return kind;
        found = found == SIGN_KINDS && self->all[kind].is_raised ? kind : found;
    }
    return found;
}

/* --- leaks --- */

static uint64_t read_level(enum leak_kind kind, const struct usage *usage)
{
    return kind == LEAK_MEMORY ? usage->memory_mb : usage->files;
}

static uint64_t find_leak_limit(const struct signs *self, enum leak_kind kind)
{
    const uint64_t peak = read_level(kind, &self->baseline.usage);
    return peak + amount_max(peak, leak_rules[kind].margin);
}

static void step_leak(struct signs *self, enum leak_kind kind)
{
    struct leak *leak = &self->leaks[kind];
    if (self->redefined & DEFINES_PROCESS)
        return;
    const uint64_t peak = read_level(kind, &self->baseline.usage), now = read_level(kind, &self->total);
    const bool has_grown = peak != 0 && leak->mark != 0 && now >= leak->mark + amount_max(peak / 10, 2);
    leak->growing = has_grown ? STREAK : leak->growing - (leak->growing > 0);
    leak->mark = has_grown || leak->mark == 0 ? now : leak->mark;
}

static bool is_leaking(const struct signs *self, enum leak_kind kind)
{
    return self->leaks[kind].growing > 0 && read_level(kind, &self->total) > find_leak_limit(self, kind);
}

static enum leak_kind find_leak(const struct signs *self)
{
    return is_leaking(self, LEAK_MEMORY)  ? LEAK_MEMORY
           : is_leaking(self, LEAK_FILES) ? LEAK_FILES
                                          : LEAK_KINDS;
}

/* --- steps, and the cross-check --- */

static void switch_canary(struct signs *self, enum cross_check to)
{
    self->cross_check = to;
    self->steps = self->watched_ms = self->process = 0;
    self->has_leaked_long = false;
    memset(self->leaks, 0, sizeof self->leaks);
    for (struct sign *sign = self->all; sign < self->all + SIGN_KINDS; sign++) {
        if (to == CROSS_BACK) {
            sign->has_caused_check = sign->streak > 0;
            sign->first = sign->value;
            sign->back_sum = sign->back_steps = 0;
            sign->was_unsteady = false;
        } else {
            sign->is_raised = false;
            sign->streak = 0;
        }
    }
}

/* A version that counts its requests in another way would be blamed for just that, unless the signs that this affects are known. */
static bool can_cross_check(const struct signs *self, const struct canary_check *check)
{
    return self->old_version != NULL && self->baseline.is_reversible && check->is_reversible &&
           (self->baseline.counters_id == check->counters_id ||
            (self->baseline.definitions != 0 && check->definitions != 0));
}

/* Was it beyond its limit at every step on the old version, before any restart of readers? */
static bool has_stayed(const struct sign *sign)
{
    return sign->is_raised && sign->back_steps > 1 && !sign->has_eased;
}

static void end_way_back(struct signs *self, bool may_restart)
{
    bool stays = false, is_cured = false;
    for (enum sign_kind kind = 0; kind < SIGN_KINDS; kind++) {
        const struct sign *sign = &self->all[kind];
        stays |= has_stayed(sign);
        is_cured |= self->has_restarted && has_stayed(sign) && is_confirmed(sign) &&
                    is_beyond(kind, sign->first, derive_limit(kind, find_back_value(sign)));
    }
    if (is_cured) {
        self->cross_check = CROSS_CURED;
    } else if (stays && may_restart && self->has_readers && !self->has_restarted) {
        self->has_restarted = true;
        switch_canary(self, CROSS_BACK);
    } else {
        switch_canary(self, CROSS_FORWARD);
    }
}

static void take_step(struct signs *self, const struct canary_check *check, const struct usage *step,
                      struct signs_setting setting)
{
    self->total = check->total;
    self->step_ms = setting.now_ms;
    self->steps++;
    self->watched_ms = usage_add(self->watched_ms, step->ms);
    self->has_leaked_long = self->watched_ms >= LEAK_PERIODS * setting.period_ms;
    for (enum sign_kind kind = 0; kind < SIGN_KINDS; kind++)
        step_sign(self, kind, check, step);
    for (enum leak_kind kind = 0; kind < LEAK_KINDS && self->cross_check != CROSS_BACK; kind++)
        step_leak(self, kind);
    const enum sign_kind raised = find_raised(self);
    if (self->cross_check == CROSS_BACK && self->steps >= BACK_STEPS)
        end_way_back(self, setting.may_restart);
    else if (raised == SIGN_KINDS)
        return;
    else if (self->cross_check == CROSS_NOT_BEGUN && setting.may_cross_check && can_cross_check(self, check))
        switch_canary(self, CROSS_BACK);
    else if (self->cross_check == CROSS_FORWARD && self->steps < FORWARD_STEPS + STREAK &&
             is_confirmed(&self->all[raised]))
        self->cross_check = CROSS_CONFIRMED;
}

static bool is_long_enough(const struct signs *self, const struct usage *step, uint64_t period_ms)
{
    return step->ms > 0 && (count_expected(self, step->ms) >= USAGE_REQUESTS_MIN ||
                            count_expected(self, period_ms / 2) < USAGE_REQUESTS_MIN);
}

void signs_take(struct signs *self, const struct canary_check *check, struct signs_setting setting)
{
    if (self->host == NULL || self->is_over)
        return;
    const char *version = self->cross_check == CROSS_BACK ? self->old_version : self->new_version;
    if (is_same(check->host, self->host) && (version == NULL || is_same(check->version, version))) {
        const struct usage step = usage_since(&check->total, &self->total);
        if (self->cross_check == CROSS_NOT_BEGUN)
            self->redefined = definitions_find_changes(self->baseline.definitions, check->definitions);
        if (check->process != self->process || usage_was_reset(&check->total, &self->total) ||
            setting.is_disturbed) {
            self->process = check->process;
            self->total = check->total;
        } else if (is_long_enough(self, &step, setting.period_ms)) {
            take_step(self, check, &step, setting);
        }
    }
    self->is_stalled =
        setting.now_ms > amount_max(self->step_ms, setting.began_ms) + setting.period_ms + SWITCH_MS;
    if (self->is_stalled && self->cross_check == CROSS_BACK)
        self->cross_check = CROSS_ABANDONED;
}

enum signs_verdict signs_judge(const struct signs *self)
{
    if (self->host == NULL || self->is_over)
        return SIGNS_CLEAR;
    if (self->cross_check == CROSS_CONFIRMED || self->cross_check == CROSS_CURED)
        return SIGNS_ROLL_BACK;
    if (self->cross_check == CROSS_BACK)
        return SIGNS_HOLD;
    const bool leaks = find_leak(self) != LEAK_KINDS;
    bool holds = leaks || (self->cross_check == CROSS_FORWARD && self->steps < FORWARD_STEPS);
    for (enum sign_kind kind = 0; kind < SIGN_KINDS; kind++)
        holds |= self->all[kind].streak > 0;
    if (find_raised(self) != SIGN_KINDS || (leaks && self->has_leaked_long) || (holds && self->is_stalled))
        return SIGNS_NEED_PERSON;
    return holds ? SIGNS_HOLD : SIGNS_CLEAR;
}

bool signs_send_back(const struct signs *self, const char *host)
{
    return self->cross_check == CROSS_BACK && !self->is_over && is_same(self->host, host);
}

bool signs_are_checked(const struct signs *self)
{
    return !self->is_over && (self->cross_check == CROSS_BACK ||
                              (self->cross_check == CROSS_FORWARD && self->steps < FORWARD_STEPS));
}

bool signs_is_stored_flags(const char *text)
{
    return is_same(text, SIGNS_STORED_FLAGS);
}

/* --- for people --- */

void signs_add_signals(const struct signs *self, struct monitor_signals *signals)
{
    const enum signs_verdict verdict = signs_judge(self);
    const enum signal_action action = self->is_over                ? SIGNAL_NO_ACTION
                                      : verdict == SIGNS_ROLL_BACK ? SIGNAL_ROLLS_BACK
                                                                   : SIGNAL_WAITS;
    for (enum sign_kind kind = 0; kind < SIGN_KINDS; kind++) {
        const struct sign *sign = &self->all[kind];
        const enum signal_verdict found = sign->is_raised && verdict != SIGNS_HOLD ? SIGNAL_EXCEEDED
                                          : sign->streak > 0                       ? SIGNAL_SUSPECT
                                                                                   : SIGNAL_FINE;
        if (sign->is_measured)
            signals_add(signals,
                        (struct monitor_signal){rules[kind].signal, sign->value, find_baseline(self, kind),
                                                sign->limit, found, action});
    }
    for (enum leak_kind kind = 0; kind < LEAK_KINDS; kind++) {
        const enum signal_verdict found = !is_leaking(self, kind) ? SIGNAL_FINE
                                          : self->has_leaked_long ? SIGNAL_EXCEEDED
                                                                  : SIGNAL_SUSPECT;
        if (self->leaks[kind].mark != 0)
            signals_add(signals, (struct monitor_signal){
                                     leak_rules[kind].signal, read_level(kind, &self->total),
                                     read_level(kind, &self->baseline.usage), find_leak_limit(self, kind),
                                     found, self->is_over ? SIGNAL_NO_ACTION : SIGNAL_WAITS});
    }
}

static const char *say_value(enum sign_kind kind, uint64_t value, struct arena *arena)
{
    const struct sign_rule *rule = &rules[kind];
    const uint64_t tenths = value * 10 / rule->unit;
    return tenths >= 100 || tenths % 10 == 0
               ? arena_printf(arena, "%" PRIu64 "%s", (tenths + 5) / 10, rule->symbol)
               : arena_printf(arena, "%" PRIu64 ".%" PRIu64 "%s", tenths / 10, tenths % 10, rule->symbol);
}

static const char *say_when(const struct signs *self, const char *version, const char *otherwise,
                            struct arena *arena)
{
    return version != NULL && !signs_is_stored_flags(self->old_version)
               ? arena_printf(arena, "on %.64s", version)
               : otherwise;
}

static const char *say_sign(const struct signs *self, enum sign_kind kind, struct arena *arena)
{
    const struct sign *sign = &self->all[kind];
    const char *old = say_when(self, self->old_version, "without the change", arena),
               *new = say_when(self, self->new_version, "with it", arena),
               *now = say_value(kind, sign->value, arena);
    const char *head = arena_printf(arena, "%s %s %s %s %s", self->host, rules[kind].verb,
                                    say_value(kind, find_baseline(self, kind), arena), rules[kind].noun, old);
    if (self->cross_check == CROSS_BACK)
        return arena_printf(arena, "%s, and %s %s; %s for a cross-check", head, now, new,
                            self->has_restarted ? "it has gone back, and its readers are restarted"
                                                : "it goes back");
    if (self->cross_check == CROSS_CURED)
        return arena_printf(arena, "%s, %s %s, and %s %s again, but only after a restart of its readers",
                            head, now, new, say_value(kind, find_back_value(sign), arena), old);
    if (self->cross_check == CROSS_ABANDONED)
        return arena_printf(arena, "%s, and %s %s; the cross-check with the old version couldn't be done",
                            head, now, new);
    if (sign->back_steps == 0 || !sign->has_caused_check)
        return arena_printf(arena, "%s, and %s %s", head, now, new);
    return arena_printf(arena, "%s, %s %s, %s %s again, and %s %s again", head,
                        say_value(kind, sign->first, arena), new,
                        say_value(kind, find_back_value(sign), arena), old, now, new);
}

const char *signs_say(const struct signs *self, struct arena *arena)
{
    if (signs_judge(self) == SIGNS_CLEAR)
        return NULL;
    const enum sign_kind raised = find_raised(self);
    const enum leak_kind leak = find_leak(self);
    if (raised != SIGN_KINDS)
        return say_sign(self, raised, arena);
    if (self->is_stalled)
        return arena_printf(arena, "%s showed a sign of harm, and can't be measured any more", self->host);
    if (leak != LEAK_KINDS)
        return arena_printf(arena,
                            "%s uses %" PRIu64 " %s, and that keeps growing; the old version used %" PRIu64,
                            self->host, read_level(leak, &self->total), leak_rules[leak].noun,
                            read_level(leak, &self->baseline.usage));
    return self->cross_check == CROSS_FORWARD
               ? arena_printf(arena, "%s gets the new version again to finish its cross-check", self->host)
               : NULL;
}
