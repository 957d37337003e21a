/* Counts the hosts of one artifact by version and by whether they serve, and finds the sickest. */
#include <string.h>

#include "fsm/access/audience.h"
#include "fsm/attention/service.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/view/plan_outlook.h"
#include "fsm/rollout/wanted/wanted.h"

static const char *keep_text(const struct service_survey *self, const char *text)
{
    return text_given(text) ? arena_printf(self->arena, "%s", text) : NULL;
}

/* --- signals --- */

static uint64_t divide(uint64_t count, uint64_t times, uint64_t requests)
{
    return requests < USAGE_REQUESTS_MIN ? SIGNAL_NO_VALUE : usage_scale(count, times, requests);
}

/* A first release is its own baseline, once it has completed. */
static struct monitor_signal measure_errors(const struct plan *plan, const struct usage *now)
{
    const struct release_score *score = &plan->guard.score;
    struct monitor_counts before = {score->detail.recent.errors, score->detail.recent.requests};
    if (before.requests == 0)
        before = score->before.requests == 0 && plan->guard.has_completed ? score->seen : score->before;
    if (release_score_is_redefined(score, DEFINES_ERROR_RATE))
        before = plan->guard.has_completed ? score->seen : (struct monitor_counts){0};
    struct monitor_signal signal = {.kind = SIGNAL_ERROR_RATE,
                                    .value = divide(now->errors, MONITOR_BPS, now->requests),
                                    .baseline = divide(before.errors, MONITOR_BPS, before.requests),
                                    .limit = serving_find_limits(plan).limit_bps};
    const struct monitor_counts sum = {now->errors, now->requests};
    if (signal.value != SIGNAL_NO_VALUE)
        signal.verdict =
            release_rate_worker(sum, sum, signal.limit) != ERRORS_ACCEPTABLE ? SIGNAL_EXCEEDED : SIGNAL_FINE;
    return signal;
}

/* A monitor also has the canary's signs, and the error rate from Prometheus. */
static void add_watched(const struct service_survey *self, const struct plan *plan,
                        struct monitor_signals *signals)
{
    const struct reader reader = view_reader(self->view);
    struct monitor monitor;
    if (plan->phase != PLAN_ACTIVE || !monitor_read(reader, plan->plan_id, self->arena, &monitor))
        return;
    const struct monitor_signals watched = plan_list_signals(reader, plan, &monitor);
    for (const struct monitor_signal *each = watched.all; each < watched.all + watched.count; each++)
        if (each->kind >= SIGNAL_SLOW_RATE)
            signals_add(signals, *each);
        else if (each->kind == SIGNAL_ERROR_RATE && signals->all[0].value == SIGNAL_NO_VALUE &&
                 each->value != SIGNAL_NO_VALUE)
            signals->all[0] = *each;
}

static void add_unjudged(struct monitor_signals *signals, enum signal_kind kind, uint64_t value,
                         uint64_t baseline)
{
    for (size_t i = 0; i < signals->count; i++)
        if (signals->all[i].kind == kind)
            return;
    if (value != SIGNAL_NO_VALUE && value > 0)
        signals_add(signals,
                    (struct monitor_signal){
                        .kind = kind, .value = value, .baseline = baseline, .limit = SIGNAL_NO_VALUE});
}

static const char *say_unmeasured(const struct plan *plan, const struct pulse_version *heard)
{
    if (plan->guard.spec.prometheus.errors != NULL && !heard->counts)
        return "its requests are counted in Prometheus";
    if (heard->version == NULL)
        return "no worker has reported counters lately";
    if (text_given(heard->unmeasured))
        return heard->unmeasured;
    return heard->counts ? "too few requests were reported lately" : "its manifest has no worker.metrics";
}

/* The same version may have a plan in each scope. */
static const char *find_plan_of_version(const struct service_survey *self, const char *version)
{
    const struct reader reader = view_reader(self->view);
    struct plan plan;
    for (uint32_t i = 0; i < self->plan_count && self->question->label_count > 0; i++)
        if (plan_read_alone(reader, self->plan_ids[i], self->arena, &plan) &&
            version_same(plan.artifact.version, version))
            return self->plan_ids[i];
    return plan_of_version(reader, self->question->artifact, version, self->arena);
}

static void measure_version(const struct service_survey *self, struct service_version *version)
{
    const struct reader reader = view_reader(self->view);
    const struct pulse_version heard = pulses_find_version(view_pulses(self->view), self->question->artifact,
                                                           version->name, self->environment);
    struct plan plan;
    version->plan_id = find_plan_of_version(self, version->name);
    if (version->plan_id == NULL || !plan_read(reader, version->plan_id, self->arena, &plan))
        plan = (struct plan){.phase = PLAN_DRAFT};
    const struct usage *now = &heard.usage, *before = &plan.guard.score.detail.recent;
    signals_add(&version->signals, measure_errors(&plan, now));
    add_watched(self, &plan, &version->signals);
    add_unjudged(&version->signals, SIGNAL_SLOW_RATE, divide(now->slow, MONITOR_BPS, now->requests),
                 release_score_is_redefined(&plan.guard.score, DEFINES_SLOW_RATE)
                     ? SIGNAL_NO_VALUE
                     : divide(before->slow, MONITOR_BPS, before->requests));
    add_unjudged(&version->signals, SIGNAL_LATENCY, divide(now->latency_ms, 1000, now->timed),
                 release_score_is_redefined(&plan.guard.score, DEFINES_DURATION)
                     ? SIGNAL_NO_VALUE
                     : divide(before->latency_ms, 1000, before->timed));
    if (version->signals.all[0].value != SIGNAL_NO_VALUE)
        return;
    version->is_unreadable = text_given(heard.unmeasured);
    version->awaits_rate = pulse_awaits_rate(&heard);
    version->unmeasured =
        version->awaits_rate ? "the first counts are due within a minute" : say_unmeasured(&plan, &heard);
}

/* @return NULL: it is unknown, or there is no room for another */
static struct service_version *find_version(struct service_survey *self, const char *name)
{
    for (uint32_t i = 0; i < self->version_count; i++)
        if (version_same(self->versions[i].name, name))
            return &self->versions[i];
    if (!host_version_is_known(name) || self->version_count == SERVICE_VERSIONS_MAX)
        return NULL;
    struct service_version *version = &self->versions[self->version_count++];
    version->name = keep_text(self, name);
    measure_version(self, version);
    return version;
}

/* Its last good counts are from before it went down. */
static void drop_outdated_signals(struct service_version *version)
{
    struct monitor_signal *errors = &version->signals.all[0];
    if (version->serving > 0 || (errors->verdict != SIGNAL_FINE && errors->value != SIGNAL_NO_VALUE))
        return;
    errors->value = SIGNAL_NO_VALUE;
    errors->verdict = SIGNAL_UNKNOWN;
    version->signals.count = 1;
    version->unmeasured = "no worker serves";
}

/* --- hosts --- */

static bool is_sicker(const struct sick_host *a, const struct sick_host *b)
{
    return a->state != b->state ? a->state < b->state : text_given(a->output) && !text_given(b->output);
}

static void keep_sick(struct service_survey *self, struct sick_host sick)
{
    uint32_t at = self->sick_count;
    while (at > 0 && is_sicker(&sick, &self->sick[at - 1]))
        at--;
    if (at == SERVICE_SICK_MAX)
        return;
    self->sick_count += self->sick_count < SERVICE_SICK_MAX;
    memmove(&self->sick[at + 1], &self->sick[at], (self->sick_count - 1 - at) * sizeof sick);
    sick.host_id = keep_text(self, sick.host_id);
    sick.version = keep_text(self, sick.version);
    sick.reason = keep_text(self, sick.reason);
    sick.output = keep_text(self, sick.output);
    self->sick[at] = sick;
}

void service_count_host(void *context, const struct host *host, struct arena *arena)
{
    struct service_survey *self = context;
    if (!environment_scope_has(&self->environments, self->question->labels, self->question->label_count,
                               host->labels, host->label_count))
        return;
    const struct host_artifact *row = host_artifact(host, self->question->artifact);
    const struct verdict verdict = serving_judge(self->view, host, row, &self->time);
    serving_count(&self->counts, &verdict);
    if (verdict.state == SERVING_ABSENT)
        return;
    self->unconfirmed += serving_is_unconfirmed(self->view, host);
    struct service_version *version = find_version(self, verdict.version);
    if (version != NULL) {
        version->hosts++;
        version->serving += verdict_is_up(&verdict);
        version->failing += verdict_fails_most(&verdict);
    }
    if (self->suspects != NULL && verdict_is_sick(&verdict) && !verdict_is_undated(&verdict))
        suspects_add_host(self->suspects, host, row, verdict.began_ms);
    if (self->suspects != NULL)
        host_remedies_add(&self->remedies, self->view, host, &verdict, self->arena);
    self->pinned_down += host_remedies_need_unpin(&verdict);
    const char *only = self->question->host_id;
    if ((verdict.state >= SERVING_CHANGING && !verdict.is_late) ||
        (only != NULL && strcmp(only, host->host_id) != 0))
        return;
    struct sick_host sick = {.host_id = host->host_id,
                             .version = verdict.version,
                             .state = verdict.state,
                             .since_ms = verdict.since_ms};
    sick.reason = verdict_explain(&verdict, arena, &sick.output);
    keep_sick(self, sick);
}

/* --- plans --- */

/* Sick hosts are shown anyway, so they alone don't put an old plan before a newer one. */
static enum attention_rank rank_release(const struct finding *finding)
{
    return finding->condition == RELEASE_DOWN ? RANK_NONE : condition_rule(finding->condition)->rank;
}

static void list_plans(struct service_survey *self)
{
    const struct service_question *question = self->question;
    const struct reader reader = view_reader(self->view);
    const char *plan_ids[PLAN_STARTED_MAX];
    const uint32_t count =
        plan_started(reader, question->artifact, self->arena,
                     question->label_count > 0 ? PLAN_STARTED_MAX : SERVICE_PLANS_MAX, plan_ids);
    for (uint32_t i = 0; i < count && self->plan_count < SERVICE_PLANS_MAX; i++) {
        struct plan plan;
        SCOPED_ARENA(one, PLAN_ARENA_BYTES);
        if (question->label_count == 0 ||
            (plan_read_alone(reader, plan_ids[i], &one, &plan) &&
             budget_meets_labels(&plan, question->labels, question->label_count)))
            self->plan_ids[self->plan_count++] = plan_ids[i];
    }
}

static void survey_plans(struct service_survey *self)
{
    const struct reader reader = view_reader(self->view);
    for (uint32_t i = 0; i < self->plan_count; i++) {
        struct plan *plan = arena_new(self->arena, sizeof *plan);
        if (!plan_read(reader, self->plan_ids[i], self->arena, plan))
            continue;
        const struct finding finding = release_find(self->view, plan, &self->time, self->arena);
        if (self->plan == NULL || (finding.condition != RELEASE_UNSERVED &&
                                   rank_release(&finding) < rank_release(&self->release))) {
            self->plan = plan;
            self->release = finding;
        }
    }
}

struct service_survey *service_count_begin(struct view *view, const struct service_question *question,
                                           struct arena *arena)
{
    struct service_survey *self = arena_new(arena, sizeof *self);
    self->view = view;
    self->question = question;
    self->arena = arena;
    self->time = (struct attention_time){question->now_ms, UINT64_MAX};
    self->environments = environments_read(view_reader(view), arena);
    self->environment =
        environment_is_named(&self->environments, question->labels, question->label_count)
            ? environment_of_labels(&self->environments, question->labels, question->label_count)
            : ENVIRONMENTS_MAX;
    return self;
}

void service_count_end(struct service_survey *self)
{
    for (uint32_t i = 0; i < self->version_count; i++)
        drop_outdated_signals(&self->versions[i]);
}

struct service_survey *service_survey(struct view *view, const struct service_question *question,
                                      struct arena *arena)
{
    struct service_survey *self = service_count_begin(view, question, arena);
    self->suspects = suspects_new(view, arena);
    self->shows_output =
        audience_sees_scope(view, question->artifact, question->labels, question->label_count);
    list_plans(self);
    fleet_each_with_flags(view, service_count_host, self);
    service_count_end(self);
    survey_plans(self);
    self->suspicion = suspects_name(self->suspects, self->counts.total - self->counts.hosts[SERVING_SILENT]);
    return self;
}
