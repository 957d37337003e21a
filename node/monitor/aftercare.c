#include "node/monitor/aftercare.h"

#include <jansson.h>
#include <string.h>

#include "fsm/flags/flag_undo.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/commands/flag_release.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/aftercare_store.h"

#define ROUND_MS          5000u
#define PROMETHEUS_ROUNDS 6u                        /* it is asked in one of so many */
#define PLANS_MAX         16u                       /* in one look, */
#define READ_MAX          MONITOR_GUARDED_HOSTS_MAX /* and their hosts */
#define SILENCE_MS        90000u
#define CHECK_MS_MIN      12000u /* so that a short --prove pages for no blip */
#define CHECKS            3u

struct survey {
    struct readings *readings;
    struct view *view;
    const struct plan *plan;
    struct arena *arena;
    uint64_t now_ms, window_ms, limit_bps;
    const char *artifacts[PLAN_CANARIES_MAX]; /* its own, or the readers of its flags */
    size_t artifact_count;
    uint64_t looks, hosts;
    json_t *measured, *failing; /* sets of hosts, since one may have several readers or ports */
    json_t *asked;              /* the hosts that Prometheus is asked about */
    struct monitor_counts all, on_failing, on_canaries;
    bool awaits_canary; /* its history at this node is too short */
};

/* --- counting --- */

static void add_counts(struct survey *self, const char *host, struct monitor_counts counts, bool is_failing)
{
    monitor_counts_add(&self->all, counts);
    if (counts.requests > 0)
        json_object_set_new(self->measured, host, json_true());
    if (is_failing) {
        json_object_set_new(self->failing, host, json_true());
        monitor_counts_add(&self->on_failing, counts);
    }
}

/* A flag change is surveyed on the whole fleet, where the damage that it left on its canaries would go unnoticed. */
static bool is_withdrawn_canary(const struct plan *plan, const char *host)
{
    for (size_t i = 0; i < plan->flags.canary_count; i++)
        if (strcmp(plan->flags.canaries[i].host_id, host) == 0)
            return !plan->guard.has_completed && !plan->guard.is_cause_uncertain;
    return false;
}

/* Just after a host has gone back, its reading may still be that of the withdrawn version. */
static bool counts_version(const struct plan *plan, const char *version)
{
    if (plan_stages_flags(plan))
        return true;
    const bool is_own = strcmp(version, plan->artifact.version) == 0;
    return aftercare_follows_rollback(plan) ? !is_own || plan->guard.regression.failing > 0 : is_own;
}

static bool add_host(void *context, const char *host)
{
    struct survey *self = context;
    const struct plan *plan = self->plan;
    bool is_affected = !plan_stages_flags(plan);
    for (size_t i = 0; i < self->artifact_count; i++) {
        const struct kept_reading *kept = readings_find(self->readings, host, self->artifacts[i]);
        is_affected |= kept != NULL;
        if (kept == NULL || plan->guard.spec.prometheus.errors != NULL ||
            self->now_ms >= kept->heard_ms + SILENCE_MS || monitor_reading_is_blank(&kept->reading) ||
            !counts_version(plan, kept->version))
            continue;
        const struct usage lately = past_sum(&kept->past, self->window_ms);
        const struct monitor_counts counts = {lately.errors, lately.requests};
        if (is_withdrawn_canary(plan, host)) {
            monitor_counts_add(&self->on_canaries, counts);
            self->awaits_canary |= kept->reading.errors > 0 && lately.requests == 0 && lately.ms == 0;
        }
        add_counts(self, host, counts, past_is_failing(&kept->past, self->window_ms, self->limit_bps));
    }
    self->hosts += is_affected;
    if (plan->guard.spec.prometheus.errors != NULL)
        json_object_set_new(self->asked, host, json_true());
    self->looks++;
    return self->hosts < READ_MAX && self->looks < READINGS_MAX;
}

static bool add_host_of_fleet(void *context, struct span key, struct span value)
{
    const struct survey *self = context;
    (void)value;
    return add_host(context, arena_text(self->arena, (const char *)key.data + 1, key.bytes - 1));
}

/* Since when the host has had what the plan left it with, by the wall clock. 0: it hasn't */
static uint64_t find_arrival_ms(const struct survey *self, const char *host)
{
    const struct plan *plan = self->plan;
    struct plan_node node;
    if (plan_stages_flags(plan))
        return plan->ended_ms;
    if (!plan_node_read(view_reader(self->view), plan, host, self->arena, &node))
        return 0;
    if (!aftercare_follows_rollback(plan))
        return node.state == NODE_ACTIVATED && node.exposed ? node.activated_ms : 0;
    return node.state == NODE_REVERTED ? node.updated_ms : 0;
}

static void add_series(void *context, const struct prometheus_host *found)
{
    struct survey *self = context;
    const uint64_t arrival_ms = find_arrival_ms(self, found->name);
    const struct usage whole = {.errors = found->now.errors, .requests = found->now.requests},
                       late = {.errors = found->recent.errors, .requests = found->recent.requests};
    const uint64_t half_ms = self->window_ms / 2;
    const struct past halves = {
        .slices = {{half_ms, self->window_ms, late}, {0, half_ms, usage_since(&whole, &late)}}, .count = 2};
    if (arrival_ms != 0 && found->from_ms >= arrival_ms)
        add_counts(self, found->name, found->now, past_is_failing(&halves, self->window_ms, self->limit_bps));
}

/* A flag change answers for a reader until that one's next release or flag change. */
static void choose_readers(struct survey *self)
{
    const struct plan *plan = self->plan;
    const struct reader reader = view_reader(self->view);
    struct flag_undo step;
    if (plan->guard.has_completed && !flag_plan_find_undo(reader, plan, self->arena, &step))
        return;
    for (size_t i = 0; i < plan->flags.canary_count; i++)
        if (!plan->guard.has_completed || plan->guard.regression.failing > 0 ||
            aftercare_is_latest(reader, plan, plan->flags.canaries[i].reader))
            self->artifacts[self->artifact_count++] = plan->flags.canaries[i].reader;
}

static void count_hosts(struct survey *self)
{
    const struct plan *plan = self->plan;
    const struct store_key fleet = host_key("");
    if (!aftercare_follows_rollback(plan) && plan->phase != PLAN_COMPLETED)
        return;
    if (!plan_stages_flags(plan)) {
        self->artifacts[self->artifact_count++] = plan->artifact.name;
        view_monitor_hosts(self->view,
                           &(struct monitor_task){.plan_id = plan->plan_id,
                                                  .stage = PLAN_STAGE_NONE,
                                                  .is_rolled_back = aftercare_follows_rollback(plan)},
                           add_host, self);
        return;
    }
    choose_readers(self);
    if (self->artifact_count == 0)
        return;
    view_scan(self->view, &fleet, false, add_host_of_fleet, self);
    if (self->hosts == 0) /* a new leader has yet to hear of them */
        self->hosts = plan->guard.regression.hosts;
}

/* --- deciding --- */

/* A later release may be the cause, and reports failing hosts itself: while it is under way, and if they outlast its rollback. */
static bool is_left_to_successor(const struct survey *self)
{
    const struct reader reader = view_reader(self->view);
    struct plan newest;
    for (size_t i = 0; i < self->artifact_count; i++) {
        const char *plan_id = plan_newest(reader, self->artifacts[i], self->arena);
        if (plan_id == NULL || !plan_read_alone(reader, plan_id, self->arena, &newest))
            continue;
        const bool reports = newest.phase == PLAN_ACTIVE
                                 ? newest.guard.score.detail.applies
                                 : newest.guard.is_cause_uncertain && newest.guard.regression.failing > 0;
        if (reports && (plan_stages_flags(self->plan) || plan_covers(&newest, self->plan)))
            return true;
    }
    return false;
}

static bool differs_twofold(uint64_t a, uint64_t b)
{
    return a >= 2 * b || b >= 2 * a;
}

/* The whole fleet must be above the limit too, since a few hosts may always have been flaky. Silence clears nothing. */
static bool find_news(const struct survey *self, struct regression_report *out)
{
    const struct plan_regression *known = &self->plan->guard.regression;
    const uint64_t found = json_object_size(self->failing),
                   failing = found < self->hosts ? found : self->hosts;
    const struct release_score *score = &self->plan->guard.score;
    const bool is_rolled_back = aftercare_follows_rollback(self->plan),
               canaries_fail = release_score_rejects(score, is_rolled_back, self->on_canaries),
               is_above = canaries_fail || release_score_rejects(score, is_rolled_back, self->all),
               is_measured = 2 * json_object_size(self->measured) >= self->hosts && !self->awaits_canary;
    *out = (struct regression_report){self->plan->plan_id, is_above ? failing : 0, self->hosts,
                                      self->on_failing};
    if (known->failing > 0 && !is_above)
        return is_measured;
    if (known->failing > 0)
        return is_measured && failing > 0 &&
               (differs_twofold(failing, known->failing) ||
                differs_twofold(release_rate_bps(self->on_failing), known->error_rate_bps));
    if (is_rolled_back) /* once the errors have ended, later ones excuse nothing */
        return self->hosts > 0 &&
               (is_above ? (2 * failing > self->hosts || (canaries_fail && failing > 0 && is_measured)) &&
                               !is_left_to_successor(self)
                         : is_measured);
    return is_above && failing >= (self->hosts > 1 ? 2 : 1) &&
           100 * failing >= (100 - GUARD_PROVEN_PERCENT) * self->hosts && !is_left_to_successor(self);
}

/* --- rounds --- */

enum look { LOOK_NO_NEWS, LOOK_NEWS, LOOK_AGAIN };

static enum look look_at_plan(struct aftercare *self, struct survey *survey, uint64_t time_ms,
                              struct regression_report *out)
{
    const struct plan *plan = survey->plan;
    const struct plan_guard *guard = &plan->guard;
    const bool is_released = !aftercare_follows_rollback(plan);
    const uint64_t check_ms = is_released ? plan->monitor.settings.interval_ms : 0;
    survey->window_ms = CHECKS * (check_ms > CHECK_MS_MIN ? check_ms : CHECK_MS_MIN);
    survey->limit_bps = release_score_aftercare_limit_bps(&guard->score, !is_released);
    /* A reader's history runs on through the rollback of a flag. */
    if (!guard->has_completed && plan_stages_flags(plan) &&
        store_wall_ms(reader_meta(view_reader(survey->view)), time_ms) < plan->ended_ms + SILENCE_MS)
        return LOOK_NO_NEWS;
    count_hosts(survey);
    if (json_object_size(survey->asked) > 0 && !self->skips_prometheus) {
        const enum prometheus_progress progress = prometheus_survey(
            self->prometheus, survey->view, plan, survey->window_ms, survey->asked, add_series, survey);
        survey->hosts = json_object_size(survey->asked);
        if (progress == PROMETHEUS_ASKED)
            return LOOK_AGAIN;
        self->skips_prometheus =
            progress == PROMETHEUS_UNREACHABLE; /* its timeouts would hold up the others */
    }
    return find_news(survey, out) ? LOOK_NEWS : LOOK_NO_NEWS;
}

bool aftercare_look(struct aftercare *self, struct view *view, uint64_t now_ms, uint64_t time_ms,
                    struct arena *arena, struct regression_report *out)
{
    uint64_t looks = 0;
    enum look look = LOOK_NO_NEWS;
    for (uint32_t i = 0; i < PLANS_MAX && looks < READ_MAX && now_ms >= self->next_ms && look == LOOK_NO_NEWS;
         i++) {
        const struct store_key before = self->after;
        const char *plan_id = aftercare_find_next(view, time_ms, &self->after, arena);
        struct plan plan;
        if (plan_id == NULL) {
            self->next_ms = now_ms + ROUND_MS;
            self->skips_prometheus = ++self->rounds % PROMETHEUS_ROUNDS != 0;
        }
        if (plan_id == NULL || !plan_read_alone(view_reader(view), plan_id, arena, &plan))
            continue;
        struct survey survey = {.readings = self->readings,
                                .view = view,
                                .plan = &plan,
                                .arena = arena,
                                .now_ms = now_ms,
                                .measured = json_object(),
                                .asked = json_object(),
                                .failing = json_object()};
        look = look_at_plan(self, &survey, time_ms, out);
        looks += survey.looks;
        json_decref(survey.measured);
        json_decref(survey.asked);
        json_decref(survey.failing);
        if (look == LOOK_AGAIN)
            self->after = before;
    }
    return look == LOOK_NEWS;
}
