#include "node/monitor/aftercare.h"

#include <string.h>

#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/aftercare_store.h"
#include "fsm/rollout/view/view.h"

#define ROUND_MS     5000u
#define PLANS_MAX    16u                       /* in one look, */
#define HOSTS_MAX    MONITOR_GUARDED_HOSTS_MAX /* and their hosts */
#define SILENCE_MS   90000u
#define CHECK_MS_MIN 12000u /* so that a short --prove pages for no blip */
#define CHECKS       3u

struct survey {
    struct readings *readings;
    const struct plan *plan;
    uint64_t now_ms, limit_bps;
    uint64_t hosts, measured, failing;
    struct usage all, on_failing;
};

static bool add_host(void *context, const char *host)
{
    struct survey *self = context;
    const struct plan *plan = self->plan;
    const struct kept_reading *kept = readings_find(self->readings, host, plan->artifact.name);
    const uint64_t interval_ms = plan->monitor.settings.interval_ms,
                   ms = CHECKS * (interval_ms > CHECK_MS_MIN ? interval_ms : CHECK_MS_MIN);
    if (kept != NULL && self->now_ms < kept->heard_ms + SILENCE_MS && kept->unmeasured[0] == '\0' &&
        strcmp(kept->version, plan->artifact.version) == 0) {
        const struct usage lately = past_sum(&kept->past, ms);
        self->measured += lately.requests > 0;
        usage_extend(&self->all, &lately);
        if (past_is_failing(&kept->past, ms, self->limit_bps)) {
            self->failing++;
            usage_extend(&self->on_failing, &lately);
        }
    }
    return ++self->hosts < HOSTS_MAX;
}

/* The whole fleet must be above the limit too, since a few hosts may always have been flaky. Silence clears nothing. */
static bool is_regressed(const struct survey *self)
{
    const bool is_above = monitor_above(self->all.errors, self->all.requests, self->limit_bps);
    if (self->plan->guard.regression.failing > 0)
        return is_above || 2 * self->measured < self->hosts;
    return is_above && self->failing >= (self->hosts > 1 ? 2 : 1) &&
           100 * self->failing >= (100 - GUARD_PROVEN_PERCENT) * self->hosts;
}

/* That release may be the cause, and reports failing old hosts itself. */
static bool has_successor_under_way(struct view *view, const struct plan *plan, struct arena *arena)
{
    const char *plan_id = plan_newest(view_reader(view), plan->artifact.name, arena);
    struct plan newest;
    return plan_id != NULL && plan_read_alone(view_reader(view), plan_id, arena, &newest) &&
           newest.phase == PLAN_ACTIVE && newest.guard.score.detail.applies && plan_covers(&newest, plan);
}

bool aftercare_look(struct aftercare *self, struct readings *readings, struct view *view, uint64_t now_ms,
                    uint64_t time_ms, struct arena *arena, struct regression_report *out)
{
    uint64_t hosts = 0;
    for (uint32_t i = 0; i < PLANS_MAX && hosts < HOSTS_MAX && now_ms >= self->next_ms; i++) {
        const char *plan_id = aftercare_find_next(view, time_ms, &self->after, arena);
        struct plan plan;
        if (plan_id == NULL)
            *self = (struct aftercare){.next_ms = now_ms + ROUND_MS};
        if (plan_id == NULL || !plan_read_alone(view_reader(view), plan_id, arena, &plan))
            continue;
        struct survey survey = {.readings = readings,
                                .plan = &plan,
                                .now_ms = now_ms,
                                .limit_bps = release_score_final_limit_bps(&plan.guard.score)};
        if (plan.phase == PLAN_COMPLETED)
            view_monitor_hosts(view, &(struct monitor_task){.plan_id = plan_id, .stage = PLAN_STAGE_NONE},
                               add_host, &survey);
        hosts += survey.hosts;
        const bool regressed = is_regressed(&survey);
        if (regressed == (plan.guard.regression.failing > 0) ||
            (regressed && has_successor_under_way(view, &plan, arena)))
            continue;
        *out = (struct regression_report){.plan_id = plan_id,
                                          .failing = regressed ? survey.failing : 0,
                                          .hosts = survey.hosts,
                                          .counts = {survey.on_failing.errors, survey.on_failing.requests}};
        return true;
    }
    return false;
}
