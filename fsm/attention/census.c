#include "fsm/attention/census.h"

#include <stdio.h>

#include "fsm/attention/name_table.h"
#include "fsm/attention/service.h"
#include "fsm/drill/drill.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"
#include "fsm/trail/audit.h"

#define DECISIONS_MAX 500u /* of monitors, the newest first */
#define RECENT_MS     (24u * 3600u * 1000u)

struct census {
    struct view *view;
    struct service_question question; /* what all have in common */
    struct arena *arena;
    struct bytes *out;
    struct name_table artifacts, rolled_back;
    struct service_survey *surveys[NAME_SLOTS];
    uint32_t decisions, rows[RANK_HELD];
};

#define LABELS(...) ((const char *[CENSUS_LABELS_MAX]){__VA_ARGS__})

static void add_sample(struct census *self, enum census_kind kind, const char *const *labels, uint64_t value)
{
    struct census_sample sample = {.kind = kind, .value = value};
    for (uint32_t i = 0; i < CENSUS_LABELS_MAX && labels[i] != NULL; i++)
        snprintf(sample.labels[i], sizeof sample.labels[i], "%s", labels[i]);
    if (value != SIGNAL_NO_VALUE)
        bytes_append(self->out, &sample, sizeof sample);
}

static void count_host(void *context, const struct host *host, struct arena *arena)
{
    struct census *self = context;
    for (size_t i = 0; i < host->artifact_count; i++) {
        const uint32_t slot = name_table_add(&self->artifacts, host->artifacts[i].told.name, self->arena);
        if (slot == NAME_SLOTS)
            continue;
        if (self->surveys[slot] == NULL) {
            struct service_question *question = arena_new(self->arena, sizeof *question);
            *question = self->question;
            question->artifact = self->artifacts.names[slot];
            self->surveys[slot] = service_count_begin(self->view, question, self->arena);
        }
        service_count_host(self->surveys[slot], host, arena);
    }
}

static void add_version(struct census *self, const char *artifact, const struct service_version *version)
{
    add_sample(self, CENSUS_SERVING, LABELS(artifact, version->name), version->serving);
    for (size_t i = 0; i < version->signals.count; i++) {
        const struct monitor_signal *signal = &version->signals.all[i];
        const char *const *labels = LABELS(artifact, version->name, signal_kind_names[signal->kind]);
        add_sample(self, CENSUS_SIGNAL, labels, signal->value);
        add_sample(self, CENSUS_BASELINE, labels, signal->baseline);
        add_sample(self, CENSUS_LIMIT, labels, signal->limit);
        if (signal->verdict != SIGNAL_UNKNOWN)
            add_sample(self, CENSUS_EXCEEDED, labels, signal->verdict == SIGNAL_EXCEEDED);
    }
}

static void add_service(struct census *self, struct service_survey *survey)
{
    const char *artifact = survey->question->artifact;
    service_count_end(survey);
    for (enum serving state = 0; state < SERVING_COUNT; state++)
        add_sample(self, CENSUS_HOSTS, LABELS(artifact, serving_names[state]), survey->counts.hosts[state]);
    for (uint32_t i = 0; i < survey->version_count; i++)
        add_version(self, artifact, &survey->versions[i]);
}

static void add_finding(void *context, const struct finding *finding)
{
    struct census *self = context;
    const struct condition_rule *rule = condition_rule(finding->condition);
    if (rule->rank < RANK_HELD && self->rows[rule->rank]++ < ATTENTION_ROWS_MAX)
        add_sample(self, CENSUS_CONDITION, LABELS(rule->name, finding->id), 1);
}

/* A plan can be retried and rolled back again, but may have only one sample. */
static bool add_decision(void *context, const struct audit_record *record)
{
    struct census *self = context;
    const char *plan_id = audit_field(record, "plan_id");
    const uint32_t known = self->rolled_back.count;
    if (record->timestamp + RECENT_MS < self->question.now_ms)
        return false;
    if (plan_id != NULL && version_same(audit_field(record, "decision"), "rollback"))
        (void)name_table_add(&self->rolled_back, plan_id, self->arena);
    if (self->rolled_back.count > known)
        add_sample(self, CENSUS_ROLLBACK, LABELS(plan_id), record->timestamp / 1000);
    return ++self->decisions < DECISIONS_MAX;
}

static void add_conditions(struct census *self)
{
    struct attention_time time = {self->question.now_ms, UINT64_MAX};
    const uint64_t passed_ms = drill_summary_read(view_reader(self->view)).passed_ms;
    struct finding due;
    add_sample(self, CENSUS_DRILL_PASSED, LABELS(NULL), passed_ms / 1000);
    if (cluster_find_due_drill(passed_ms, self->question.cluster->drill_every_ms, time.now_ms, self->arena,
                               &due))
        add_finding(self, &due);
    cluster_find_recorded(self->view, &time, add_finding, self);
    (void)releases_find(self->view, &time, add_finding, self);
}

void census_take(struct view *view, const struct attention_cluster *cluster, uint64_t now_ms,
                 struct bytes *out)
{
    struct error error = {0};
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    struct census self = {.view = view,

                          .question = {.now_ms = now_ms, .cluster = cluster},
                          .arena = &arena,
                          .out = out};
    fleet_each(view, count_host, &self);
    for (uint32_t slot = 0; slot < NAME_SLOTS; slot++)
        if (self.surveys[slot] != NULL && self.surveys[slot]->counts.total > 0)
            add_service(&self, self.surveys[slot]);
    add_conditions(&self);
    if (view_audit(view, &(struct audit_filter){.event_type = EVENT_MONITOR_DECISION}, false, 0, add_decision,
                   &self, &error) != ERROR_OK)
        view_fail(view, error.code, "%s", error.message);
}
