/* A service's present health as one answer: a sentence, the evidence, and the next command. */
#include <jansson.h>

#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/attention/service.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"

#define CHANGES_MAX 4u

enum service_health { SERVICE_HEALTHY, SERVICE_DEGRADED, SERVICE_DOWN, SERVICE_UNKNOWN, SERVICE_ABSENT };
static const char *const health_names[] = {"healthy", "degraded", "down", "unknown", "absent"};
static const char *const action_names[ADVICE_COUNT] = {"kill_switch",  "undo_flag",   "undo_release",
                                                       "see_cluster",  "see_release", "see_host",
                                                       "stop_restart", "unpin",       "undo_settings"};

/* --- the verdict --- */

static const struct service_version *find_failing_version(const struct service_survey *self)
{
    for (uint32_t i = 0; i < self->version_count; i++)
        if (signals_have_exceeded(&self->versions[i].signals, SIGNAL_ERROR_RATE))
            return &self->versions[i];
    return NULL;
}

bool service_states_rate(const struct service_survey *self)
{
    const struct service_version *failing = find_failing_version(self);
    return failing != NULL && failing->serving > 0;
}

static bool lacks_rate(const struct service_survey *self)
{
    for (uint32_t i = 0; i < self->version_count; i++)
        if (self->versions[i].awaits_rate || self->versions[i].is_unreadable)
            return true;
    return false;
}

/* @return NULL: nothing speaks against what this node knows */
static const char *say_doubt(const struct service_survey *self)
{
    const struct attention_cluster *cluster = self->question->cluster;
    const struct pulses *pulses = view_pulses(self->view);
    if (!cluster_is_current(cluster))
        return arena_printf(self->arena, "%s, so this is current only for hosts that report to node %s.",
                            cluster->has_majority ? "The records may be out of date" : "There is no quorum",
                            cluster->name);
    if (pulses == NULL || !pulses->is_from_leader)
        return arena_printf(self->arena,
                            "The leader sent no signals, so these cover only the hosts of node %s.",
                            cluster->name);
    if (!pulses_cover_all_hosts(pulses))
        return "The leader can't tell yet which hosts answer.";
    if (self->unconfirmed > 0)
        return words_unconfirmed(self->unconfirmed, self->counts.total, self->arena);
    return NULL;
}

static bool is_release_harmful(const struct service_survey *self)
{
    return self->plan != NULL && condition_rule(self->release.condition)->rank == RANK_HARM &&
           cluster_is_current(self->question->cluster);
}

/* The workers' own counters may tell sooner than the leader's watch; those in Prometheus don't. */
static bool is_recovery_unconfirmed(const struct service_survey *self)
{
    struct attention_time time = self->time;
    bool is_measured = true;
    for (uint32_t i = 0; i < self->version_count; i++)
        is_measured &= self->versions[i].unmeasured == NULL;
    return !is_measured && self->plan != NULL && monitor_awaits_recovery(self->view, self->plan, &time);
}

static enum service_health judge_health(const struct service_survey *self)
{
    const uint64_t *hosts = self->counts.hosts, sick = hosts[SERVING_DOWN] + hosts[SERVING_CRASHING];
    if ((sick > 0 && self->counts.up == 0) ||
        (self->counts.total + self->counts.stopped == 0 && self->counts.maintenance > 0) ||
        serving_is_stalled(&self->counts))
        return SERVICE_DOWN;
    if (sick + hosts[SERVING_ERRORS] > 0 || find_failing_version(self) != NULL || is_release_harmful(self))
        return SERVICE_DEGRADED;
    if (self->counts.total + self->counts.stopped == 0)
        return SERVICE_ABSENT;
    return hosts[SERVING_UNKNOWN] + hosts[SERVING_SILENT] > 0 || self->counts.up == 0 ||
                   say_doubt(self) != NULL || self->counts.late + self->counts.returning > 0 ||
                   lacks_rate(self) || is_recovery_unconfirmed(self)
               ? SERVICE_UNKNOWN
               : SERVICE_HEALTHY;
}

const char *service_say_health(const struct service_survey *self)
{
    static const char *const clauses[SERVING_YES][2] = {{"is down", "are down"},
                                                        {"has crashed lately", "have crashed lately"},
                                                        {"answers with errors", "answer with errors"},
                                                        {"can't be probed", "can't be probed"},
                                                        {"is silent", "are silent"},
                                                        {"is switching", "are switching"}};
    const struct service_version *failing = find_failing_version(self);
    struct arena *arena = self->arena;
    const uint64_t out = self->counts.maintenance;
    if (self->counts.total + out == 0)
        return "isn't installed on any host";
    const bool may_miss_errors = self->counts.hosts[SERVING_ERRORS] >= PULSE_WORKERS_MAX &&
                                 self->counts.up > self->counts.hosts[SERVING_ERRORS];
    const char *text = arena_printf(
        arena, "serves on %s%s", may_miss_errors ? "at most " : "",
        words_of(self->counts.up - self->counts.failing, self->counts.total + out, "host", arena));
    const uint64_t stopped = self->counts.stopped, drained = out - stopped;
    if (stopped > 0)
        text = arena_printf(arena, "%s; it is stopped on %s", text, words_number(stopped, arena));
    if (drained > 0)
        text = arena_printf(arena, "%s; %s %s in maintenance", text, words_number(drained, arena),
                            drained > 1 ? "are" : "is");
    for (enum serving state = 0; state < SERVING_YES; state++)
        if (state == SERVING_ERRORS && failing != NULL && failing->serving > 0)
            text = arena_printf(arena, "%s; version %s fails %s of its requests", text, failing->name,
                                words_percent(failing->signals.all[0].value, arena));
        else if (self->counts.hosts[state] > 0)
            text = arena_printf(arena, "%s; %s %s", text, words_number(self->counts.hosts[state], arena),
                                clauses[state][self->counts.hosts[state] > 1]);
    return self->sick_count == 0 && failing == NULL && is_release_harmful(self)
               ? arena_printf(arena, "%s, but a release has a problem", text)
               : text;
}

/* --- as JSON --- */

static json_t *count_json(uint64_t count)
{
    return count == SIGNAL_NO_VALUE ? json_null() : json_integer((json_int_t)count);
}

static json_t *hosts_json(const struct service_survey *self)
{
    json_t *json = json_pack("{s:o, s:o}", "total", count_json(self->counts.total), "serving",
                             count_json(self->counts.up));
    for (enum serving state = 0; state < SERVING_COUNT; state++)
        json_object_set_new(json, serving_names[state], count_json(self->counts.hosts[state]));
    if (self->counts.failing > 0)
        json_object_set_new(json, "failing", count_json(self->counts.failing));
    if (self->counts.maintenance > 0)
        json_object_set_new(json, "maintenance", count_json(self->counts.maintenance));
    if (self->counts.stopped > 0)
        json_object_set_new(json, "stopped", count_json(self->counts.stopped));
    return json;
}

static json_t *version_json(const struct service_version *version)
{
    json_t *signals = json_array();
    for (size_t i = 0; i < version->signals.count; i++) {
        const struct monitor_signal *signal = &version->signals.all[i];
        json_array_append_new(
            signals, json_pack("{s:s, s:o, s:o, s:o, s:s}", "name", signal_kind_names[signal->kind], "value",
                               count_json(signal->value), "baseline", count_json(signal->baseline), "limit",
                               count_json(signal->limit), "verdict", signal_verdict_names[signal->verdict]));
    }
    return json_pack("{s:s, s:s?, s:o, s:o, s:o*, s:o, s:s?, s:b}", "version", version->name, "plan_id",
                     version->plan_id, "hosts", count_json(version->hosts), "serving",
                     count_json(version->serving), "failing",
                     version->failing > 0 ? count_json(version->failing) : NULL, "signals", signals,
                     "unmeasured", version->unmeasured, "unreadable", version->is_unreadable);
}

static json_t *sick_json(const struct sick_host *sick, bool shows_output)
{
    return json_pack("{s:s, s:s?, s:s, s:s, s:s?, s:o}", "host_id", sick->host_id, "version", sick->version,
                     "state", serving_names[sick->state], "reason", sick->reason, "output",
                     shows_output ? sick->output : NULL, "since", json_of_time(sick->since_ms));
}

/* The detail may quote a worker. */
static json_t *release_json(const struct service_survey *self)
{
    if (self->plan == NULL)
        return json_null();
    const struct attention_row row = finding_row(&self->release, self->arena);
    const struct condition_rule *rule = condition_rule(row.condition);
    const bool shows_detail = self->shows_output || row.condition == RELEASE_UNDER_WAY;
    return json_pack("{s:s, s:s, s:s?, s:s, s:s, s:s}", "plan_id", self->plan->plan_id, "condition",
                     rule->name, "rank", rule->rank == RANK_NONE ? NULL : attention_rank_names[rule->rank],
                     "subject", row.subject, "text", row.text, "detail", shows_detail ? row.detail : "");
}

static json_t *changes_json(const struct service_survey *self)
{
    struct recent_change changes[CHANGES_MAX];
    const uint32_t count = suspects_list_changes(self, CHANGES_MAX, changes);
    json_t *list = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(
            list, json_pack("{s:o, s:s}", "at", json_of_time(changes[i].at_ms), "text", changes[i].deed));
    return list;
}

static json_t *suspect_json(const struct suspicion *suspicion)
{
    return suspicion->text == NULL ? json_null()
                                   : json_pack("{s:s, s:s?, s:s?}", "text", suspicion->text, "flag",
                                               suspicion->flag, "plan_id", suspicion->plan_id);
}

static json_t *advice_json(struct advice advice)
{
    return advice.command == NULL
               ? json_null()
               : json_pack("{s:s, s:s?, s:s, s:s}", "action", action_names[advice.action], "target",
                           advice.target, "purpose", advice.purpose, "command", advice.command);
}

static bool has_stopped_settings(const struct service_survey *self)
{
    const struct service_question *question = self->question;
    bool is_found = false;
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    const struct restarts found = restart_read_all(view_reader(self->view), question->artifact, &arena);
    for (const struct restart *each = found.all; each < found.all + found.count; each++) {
        const struct plan_target scope = {.labels = each->request.labels,
                                          .label_count = each->request.label_count};
        is_found |= each->request.revision != NULL && restart_can_resume(each) &&
                    !plan_target_contradicts(&scope, question->labels, question->label_count);
    }
    return is_found;
}

/* The commands for hosts that are down, without the one that is the advice already. */
static void put_remedies(const struct service_survey *self, const struct advice *advice, json_t *json)
{
    struct host_remedies others = self->remedies;
    struct finding list = {.remedy_count = 0};
    others.unpin = advice->command == others.unpin ? NULL : others.unpin;
    if (self->question->cluster->takes_changes)
        host_remedies_list(&others, self->arena, list.remedies, &list.remedy_count);
    if (has_stopped_settings(self))
        list.remedies[list.remedy_count++] =
            "a change of its settings has stopped, so see how to continue: autonomy status";
    finding_put_remedies(&list, json);
}

static json_t *service_json(const struct service_survey *self)
{
    const struct service_question *question = self->question;
    const struct advice advice = service_advise(self);
    json_t *versions = json_array(), *sick = json_array();
    for (uint32_t i = 0; i < self->version_count; i++)
        json_array_append_new(versions, version_json(&self->versions[i]));
    for (uint32_t i = 0; i < self->sick_count; i++)
        json_array_append_new(sick, sick_json(&self->sick[i], self->shows_output));
    json_t *json =
        json_pack("{s:s, s:s, s:s, s:s?, s:o, s:o, s:o, s:b, s:o, s:o, s:o, s:b, s:o}", "artifact",
                  question->artifact, "health", health_names[judge_health(self)], "text",
                  service_say_health(self), "doubt", say_doubt(self), "hosts", hosts_json(self), "versions",
                  versions, "sick", sick, "output_hidden", !self->shows_output, "release", release_json(self),
                  "changes", changes_json(self), "suspect", suspect_json(&self->suspicion), "shared_cause",
                  self->suspicion.is_shared, "next", advice_json(advice));
    put_remedies(self, &advice, json);
    if (advice.action == ADVICE_UNDO_SETTINGS) {
        const struct settings_undo undo = settings_find_undo(self->view, &self->suspicion, self->arena);
        settings_undo_put(&undo, json);
    }
    json_object_update_new(json,
                           json_pack("{s:s*, s:s*}", "scope",
                                     plan_labels_join(question->labels, question->label_count, self->arena),
                                     "way_back", service_find_way_back(self)));
    return view_shown(self->view, json, "artifact", question->artifact);
}

static bool is_absent(const struct service_survey *self)
{
    return self->counts.total + self->counts.maintenance == 0 && self->plan == NULL;
}

/* Those that have neither a host nor a release of it are left out. */
static json_t *environments_json(const struct service_survey *whole)
{
    const struct environments *all = &whole->environments;
    json_t *list = json_array();
    for (uint32_t i = 0; i < all->count; i++) {
        struct service_question question = *whole->question;
        SCOPED_ARENA(one, PLAN_LINEUP_BYTES);
        question.labels = &(struct field_pair){all->label, all->names[i]};
        question.label_count = 1;
        const struct service_survey *survey = service_survey(whole->view, &question, &one);
        if (survey->counts.total + survey->counts.maintenance > 0 ||
            (survey->plan != NULL && plan_environment(all, survey->plan) == i))
            json_array_append_new(list, service_json(survey));
    }
    return list;
}

enum error_code view_service(struct view *view, const struct service_question *question, json_t **out,
                             struct error *error)
{
    enum error_code code;
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    const struct service_survey *survey = service_survey(view, question, &arena);
    if (is_absent(survey) && view_result(view, NULL) == ERROR_OK) {
        code = error_set(error, ERROR_NOT_FOUND, "no host and no release%s has an artifact \"%s\"",
                         question->label_count > 0 ? " with these labels" : "", question->artifact);
    } else {
        json_t *json = service_json(survey);
        if (survey->environments.count > 0 && question->label_count == 0 && question->host_id == NULL)
            json_object_set_new(json, "environments", environments_json(survey));
        code = view_answer(view, json, out, error);
    }
    return code;
}

/* --- what the answer is made of --- */

#define FAILING_COUNT                                                                                        \
    SHAPE_COUNT("failing", .help = "among `serving`, but they fail most requests", OR_LEFT_OUT)

static const struct field hosts_fields[] = {
    SHAPE_COUNT("total", .help = "with an agent, that have the artifact or should have it"),
    SHAPE_COUNT("serving", .help = "healthy, errors and crashing together"),
    FAILING_COUNT,
    SHAPE_COUNT("down"),
    SHAPE_COUNT("crashing", .help = "up at this moment, but not for long yet"),
    SHAPE_COUNT("errors", .help = "up, with more errors than their version's limit; at most 200 are found"),
    SHAPE_COUNT("unknown", .help = "their agents can't probe them"),
    SHAPE_COUNT("silent"),
    SHAPE_COUNT("changing"),
    SHAPE_COUNT("healthy"),
    SHAPE_COUNT("maintenance", .help = "not among `total`", OR_LEFT_OUT),
    SHAPE_COUNT("stopped", .help = "of those: by a stop of this artifact alone", OR_LEFT_OUT),
};
static const struct schema hosts_shape = SHAPE("service hosts", hosts_fields);
static const struct field signal_fields[] = {
    SHAPE_WORD("name", signal_kind_names),
    SHAPE_COUNT("value", .help = "in about the last half minute; null: not measured", OR_NULL),
    SHAPE_COUNT("baseline", .help = "before this version; of a first release, during it", OR_NULL),
    SHAPE_COUNT("limit", .help = "null: it isn't judged", OR_NULL),
    SHAPE_WORD("verdict", signal_verdict_names),
};
static const struct schema signal_shape = SHAPE("service signal", signal_fields);
static const struct field version_fields[] = {
    SHAPE_TEXT("version"),
    SHAPE_TEXT("plan_id", .help = "its newest plan", OR_NULL),
    SHAPE_COUNT("hosts"),
    SHAPE_COUNT("serving"),
    FAILING_COUNT,
    SHAPE_LIST("signals", signal_shape, .help = "the error rate first"),
    SHAPE_TEXT("unmeasured", .help = "why its error rate is unknown", OR_NULL),
    SHAPE_YES_NO("unreadable", .help = "it has counters, but they can't be used"),
};
static const struct schema version_shape = SHAPE("service version", version_fields);
static const struct field sick_fields[] = {
    SHAPE_TEXT("host_id"),
    SHAPE_TEXT("version", OR_NULL),
    SHAPE_WORD("state", serving_names),
    SHAPE_TEXT("reason"),
    SHAPE_TEXT("output", .help = "its worker's last lines", OR_NULL),
    SHAPE_TIME("since", OR_NULL),
};
static const struct schema sick_shape = SHAPE("sick host", sick_fields);
static const struct field release_fields[] = {
    SHAPE_TEXT("plan_id"), SHAPE_TEXT("condition"), SHAPE_WORD("rank", attention_rank_names, OR_NULL),
    SHAPE_TEXT("subject"), SHAPE_TEXT("text"),      SHAPE_TEXT("detail"),
};
static const struct schema release_shape = SHAPE("service release", release_fields);
static const struct field change_fields[] = {SHAPE_TIME("at"), SHAPE_TEXT("text")};
static const struct schema change_shape = SHAPE("service change", change_fields);
static const struct field suspect_fields[] = {
    SHAPE_TEXT("text", .help = "changes that came shortly before, the likeliest first"),
    SHAPE_TEXT("flag", .help = "whose undo would take that one back", OR_NULL),
    SHAPE_TEXT("plan_id", .help = "that has made it", OR_NULL),
};
static const struct schema suspect_shape = SHAPE("service suspect", suspect_fields);
static const struct field next_fields[] = {
    SHAPE_WORD("action", action_names),
    SHAPE_TEXT("target", .help = "a kill switch, flag, plan, host or artifact", OR_NULL),
    SHAPE_TEXT("purpose"),
    SHAPE_TEXT("command"),
};
static const struct schema next_shape = SHAPE("service advice", next_fields);
static const struct field service_fields[] = {
    SHAPE_TEXT("artifact"),
    SHAPE_WORD("health", health_names),
    SHAPE_TEXT("text", .help = "follows the artifact's name, as one sentence"),
    SHAPE_TEXT("doubt", .help = "why this node may not know everything", OR_NULL),
    SHAPE_STRUCT("hosts", hosts_shape),
    SHAPE_LIST("versions", version_shape, .help = "at most 8"),
    SHAPE_LIST("sick", sick_shape, .help = "the worst first; at most 10"),
    SHAPE_YES_NO("output_hidden", .help = "the caller may not roll out this artifact"),
    SHAPE_STRUCT("release", release_shape, .help = "the plan that most needs a person, or the newest",
                 OR_NULL),
    SHAPE_LIST("changes", change_shape, .help = "of the artifact and of flags in the last day; the newest 4"),
    SHAPE_STRUCT("suspect", suspect_shape, OR_NULL),
    SHAPE_YES_NO("shared_cause", .help = "there is no suspect, because hosts without the change fail too"),
    SHAPE_STRUCT("next", next_shape, .help = "null: nothing needs to be done", OR_NULL),
    SHAPE_TEXTS("remedies", .help = "further commands, each after its purpose and its cost", OR_LEFT_OUT),
    UNDO_SETTINGS_ROW,
    SHAPE_TEXT("way_back", .help = "the plan whose rollback would bring the version before", OR_LEFT_OUT),
    SHAPE_TEXT("scope", .help = "the labels of the hosts that it is about", OR_LEFT_OUT),
    SHAPE_ANY("environments",
              .help = "without labels: a list with the same for each environment, production first",
              OR_LEFT_OUT),
};
const struct schema service_shape = SHAPE("service", service_fields);
