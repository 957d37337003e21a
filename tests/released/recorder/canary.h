/* What a canary measures at each check, for the signs of harm and their cross-check. */
#pragma once

#include "fsm/rollout/health/signs.h"
#include "fsm/rollout/record/plan.h"

#define CANARY_STEP_MS  4000u
#define CANARY_REQUESTS 400u /* in one step */

enum harm {
    HARM_NONE,
    HARM_REFUSALS,
    HARM_FEW_ANSWERS,
    HARM_NEIGHBOURS,
    HARM_LATENCY,
    HARM_CPU,
    HARM_MEMORY,
    HARM_FILES,
    HARM_COUNT
};

/** When the harm shows. */
enum course {
    COURSE_NEW_VERSION,
    COURSE_ALWAYS,
    COURSE_ONCE,          /* not after the cross-check has begun */
    COURSE_UNTIL_RESTART, /* of the readers */
    COURSE_NO_WAY_BACK,   /* the old version is never measured again */
    COURSE_LULL,          /* the traffic ends during the cross-check */
    COURSE_EVERYWHERE,    /* on the old hosts too */
    COURSE_VANISHES,      /* the canary is no longer measured after a bad step */
    COURSE_COUNT
};

struct canary {
    bool is_measured;
    bool counts_nothing; /* only Prometheus sees its requests */
    enum harm harm;
    enum course course;
    struct usage total;
};

static inline struct usage canary_use(uint64_t steps, enum harm harm)
{
    const uint64_t requests = steps * CANARY_REQUESTS / (harm == HARM_FEW_ANSWERS ? 4 : 1);
    return (struct usage){.ms = steps * CANARY_STEP_MS,
                          .requests = requests,
                          .refused = harm == HARM_REFUSALS ? requests / 2 : 0,
                          .timed = requests,
                          .latency_ms = requests * (harm == HARM_LATENCY ? 200 : 10),
                          .cpu_ms = requests * (harm == HARM_CPU ? 15 : 3) / 2,
                          .memory_mb = 50,
                          .files = 20};
}

static inline struct baseline canary_find_baseline(const struct canary *self)
{
    struct baseline baseline = {
        .usage = canary_use(15, HARM_NONE), .fewest_good = 5000, .is_reversible = true};
    if (self->counts_nothing)
        baseline.usage = (struct usage){.ms = CANARY_STEP_MS};
    return self->is_measured ? baseline : (struct baseline){0};
}

static inline bool canary_is_harmed(const struct canary *self, const struct signs *signs)
{
    switch (self->course) {
    case COURSE_ALWAYS:
        return true;
    case COURSE_ONCE:
        return signs->cross_check == CROSS_NOT_BEGUN;
    case COURSE_UNTIL_RESTART:
        return !signs->has_restarted;
    default:
        return signs->cross_check != CROSS_BACK;
    }
}

static inline bool canary_is_lost(const struct canary *self, const struct signs *signs)
{
    return (self->course == COURSE_NO_WAY_BACK && signs->cross_check != CROSS_NOT_BEGUN) ||
           (self->course == COURSE_VANISHES && signs->steps > 0);
}

/** Adds the next step to a check of this plan. */
static inline void canary_measure(struct canary *self, const struct plan *plan, struct monitor_check *sums)
{
    const struct signs *signs = &plan->guard.score.detail.signs;
    if (!self->is_measured || signs->host == NULL || canary_is_lost(self, signs))
        return;
    const enum harm harm = canary_is_harmed(self, signs) ? self->harm : HARM_NONE;
    const bool is_idle = self->course == COURSE_LULL && signs->cross_check == CROSS_FORWARD;
    const struct usage idle = {.ms = CANARY_STEP_MS}, step = is_idle ? idle : canary_use(1, harm),
                       old_before = canary_use(15, HARM_NONE),
                       old_now = canary_use(1, self->course == COURSE_EVERYWHERE ? harm : HARM_NONE);
    usage_extend(&self->total, &step);
    self->total.memory_mb += harm == HARM_MEMORY ? 30 : 0;
    self->total.files += harm == HARM_FILES ? 20 : 0;
    sums->canary = (struct canary_check){.host = signs->host,
                                         .version = signs->cross_check == CROSS_BACK ? signs->old_version
                                                                                     : signs->new_version,
                                         .process = 1 + signs->cross_check,
                                         .total = self->total,
                                         .counts = true,
                                         .is_reversible = true,
                                         .neighbours = harm == HARM_NEIGHBOURS,
                                         .old_now = old_now,
                                         .old_before = old_before};
    if (plan->guard.spec.prometheus.errors != NULL)
        sums->window = (struct canary_window){.now = step,
                                              .old_now = old_now,
                                              .before = old_before,
                                              .old_before = old_before,
                                              .fewest_good = 5000};
}
