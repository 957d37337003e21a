/* Finds the outages that have begun, grown or ended, and words them as `status ARTIFACT` does.
 *
 * A finding is covered only if an outage is open or due because of it. In doubt it alerts by itself. */
#include <string.h>

#include "fsm/attention/name_table.h"
#include "fsm/attention/notice.h"
#include "fsm/attention/service.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"

#define HOST_BITS 53u /* which JSON keeps */

struct artifact_state {
    struct outage recorded;
    struct serving_counts counts;
    const char *host_id; /* the first one that is harmed */
    uint64_t host_bits;
    bool is_named_host_changing, awaits_rate;
    bool has_named_host;        /* the host that is on record hasn't recovered */
    uint64_t harmed;            /* hosts, by a release */
    const char *plan_id, *harm; /* that release, and its sentence */
    const char *harm_without_rate;
    bool is_held;      /* its monitor still finds the old version failing */
    bool is_unsettled; /* a plan has yet to get over it */
};

struct outage_search {
    struct view *view;
    struct attention_time *time;
    struct arena *arena;
    struct environments environments;
    struct name_table artifacts; /* scoped names */
    struct artifact_state states[NAME_SLOTS];
    bool has_counted, has_missed; /* the hosts; a sick one, for lack of room */
};

static struct artifact_state *find_state(struct outage_search *self, const char *artifact)
{
    const uint32_t slot = name_table_add(&self->artifacts, artifact, self->arena);
    return slot == NAME_SLOTS ? NULL : &self->states[slot];
}

static bool awaits_rate(struct view *view, const char *artifact, const char *version, uint32_t environment)
{
    const struct pulse_version heard = pulses_find_version(view_pulses(view), artifact, version, environment);
    return pulse_awaits_rate(&heard);
}

static void count_host(void *context, const struct host *host, struct arena *arena)
{
    struct outage_search *self = context;
    const uint32_t environment = environment_of_labels(&self->environments, host->labels, host->label_count);
    for (size_t i = 0; i < host->artifact_count; i++) {
        const struct host_artifact *row = &host->artifacts[i];
        const struct verdict verdict = serving_judge(self->view, host, row, self->time);
        struct artifact_state *state =
            find_state(self, environment_qualify(&self->environments, environment, row->told.name, arena));
        self->has_missed |= verdict_is_harm(&verdict) && state == NULL;
        if (state == NULL)
            continue;
        serving_count(&state->counts, &verdict);
        state->awaits_rate |=
            state->recorded.hosts > 0 && verdict.state == SERVING_YES &&
            (verdict.is_unrated || awaits_rate(self->view, row->told.name, verdict.version, environment));
        if (version_same(state->recorded.host_id, host->host_id)) {
            state->has_named_host = verdict.state != SERVING_YES;
            state->is_named_host_changing = verdict.state == SERVING_CHANGING;
        }
        if (verdict_is_harm(&verdict) && reader_meta(view_reader(self->view))->level >= LEVEL_8)
            state->host_bits |= 1ull << span_hash(span_text(host->host_id)) % HOST_BITS;
        if (verdict_is_harm(&verdict) && state->host_id == NULL)
            state->host_id = arena_printf(self->arena, "%s", host->host_id);
    }
}

static uint64_t count_sick(const struct serving_counts *counts)
{
    return counts->harmed + (serving_is_stalled(counts) ? counts->interrupted : 0);
}

/* A healthy fleet isn't read. */
static void count_hosts(struct outage_search *self)
{
    if (!self->has_counted)
        fleet_each(self->view, count_host, self);
    self->has_counted = true;
}

static bool read_outage(void *context, struct span key, struct span value)
{
    struct outage_search *self = context;
    struct outage outage;
    (void)key;
    struct artifact_state *state = view_unpack(self->view, &outage_schema, value, self->arena, &outage)
                                       ? find_state(self, outage.artifact)
                                       : NULL;
    if (state != NULL)
        state->recorded = outage;
    return state != NULL;
}

struct outage_search *outage_search_new(struct view *view, struct attention_time *time, struct arena *arena)
{
    const struct store_key all = outage_key("");
    struct outage_search *self = arena_new(arena, sizeof *self);
    self->view = view;
    self->time = time;
    self->arena = arena;
    self->environments = environments_read(view_reader(view), arena);
    view_scan(view, &all, false, read_outage, self);
    return self;
}

/* --- findings --- */

static bool is_symptom(enum condition condition)
{
    return condition == RELEASE_ERRORS || condition == RELEASE_UNHEALTHY || condition == RELEASE_SUSPECT ||
           condition == RELEASE_FAILS || condition == RELEASE_REGRESSED;
}

static const char *say_harm(const struct finding *finding, struct arena *arena)
{
    const struct attention_row row = finding_row(finding, arena);
    const bool may_quote_worker = finding->condition == RELEASE_FAILS;
    return arena_printf(arena, "%s %s.%s%s", row.subject, row.text, may_quote_worker ? "" : " ",
                        may_quote_worker ? "" : row.detail);
}

static bool is_held_by_old_hosts(struct view *view, const char *plan_id)
{
    struct plan plan;
    SCOPED_ARENA(arena, PLAN_ARENA_BYTES);
    return plan_read_alone(view_reader(view), plan_id, &arena, &plan) &&
           plan.guard.score.detail.old_sick_ms != 0;
}

/* A release that the open outage hasn't named is news, unless everything is down anyway. */
static bool add_release(struct outage_search *self, struct artifact_state *state,
                        const struct finding *finding, const char *plan_id)
{
    const struct outage *open = state->recorded.hosts > 0 ? &state->recorded : NULL;
    state->is_unsettled |= finding->condition == RELEASE_WAS_BAD;
    if (open != NULL && !open->is_total && !version_same(open->plan_id, plan_id))
        return false;
    if (!is_symptom(finding->condition)) {
        state->is_unsettled |= open != NULL && version_same(open->plan_id, plan_id);
        return open != NULL &&
               (finding->condition == RELEASE_REVERTING || finding->condition == RELEASE_LEFT_SILENT ||
                finding->condition == RELEASE_WAS_BAD);
    }
    if (state->plan_id != NULL || finding->count == 0)
        return false;
    state->is_held = finding->condition == RELEASE_SUSPECT && is_held_by_old_hosts(self->view, plan_id);
    state->harmed = finding->count;
    state->plan_id = arena_printf(self->arena, "%s", plan_id);
    state->harm = state->harm_without_rate = say_harm(finding, self->arena);
    if (finding->condition == RELEASE_ERRORS || finding->condition == RELEASE_REGRESSED)
        state->harm_without_rate = finding_row(finding, self->arena).detail;
    return true;
}

bool outage_search_add(struct outage_search *self, const struct finding *finding)
{
    static const char release_head[] = "rollout/";
    if (finding->artifact == NULL || condition_rule(finding->condition)->rank != RANK_HARM)
        return false;
    struct artifact_state *state = find_state(
        self, environment_qualify(&self->environments, finding->environment, finding->artifact, self->arena));
    if (state == NULL)
        return false;
    if (strncmp(finding->id, release_head, strlen(release_head)) == 0)
        return add_release(self, state, finding, finding->id + strlen(release_head));
    count_hosts(self);
    return (finding->condition == HOSTS_CRASHING || finding->condition == HOSTS_UNWELL ||
            finding->condition == HOSTS_FAILING) &&
           count_sick(&state->counts) > 0 && !self->has_missed;
}

/* --- in words --- */

static const char *join_sentences(const char *first, const char *second, struct arena *arena)
{
    return first == NULL ? second : second == NULL ? first : arena_printf(arena, "%s %s", first, second);
}

/* The headline, the release and the host each have an error rate. Only the first of them is stated. */
static const char *say_cause(const struct service_survey *survey, const struct artifact_state *state)
{
    const struct sick_host *sick = &survey->sick[0];
    struct arena *arena = survey->arena;
    const char *suspect = survey->suspicion.is_shared
                              ? "No change is suspect, because hosts without it fail too."
                              : survey->suspicion.text;
    const char *harm = service_states_rate(survey) ? state->harm_without_rate : state->harm, *host = NULL;
    const bool has_rate = service_states_rate(survey) || state->harm != state->harm_without_rate;
    if (survey->sick_count > 0)
        host = has_rate && sick->state == SERVING_ERRORS
                   ? arena_printf(arena, "Requests fail on %s.", sick->host_id)
                   : words_line(arena_printf(arena, "%s: %s", sick->host_id, sick->reason), arena);
    return join_sentences(suspect, join_sentences(harm, host, arena), arena);
}

/* A command is useless in part, so one that is too long is left to `status`. */
static const char *say_remedy(const struct service_survey *survey, const char *name)
{
    const struct advice advice = service_advise(survey);
    const char *look = arena_printf(survey->arena, "See `autonomy status %s`.",
                                    environment_spell(view_reader(survey->view), name, survey->arena));
    const char *both = advice.command == NULL ? look
                                              : arena_printf(survey->arena, "%s To %s: `%s`.", look,
                                                             advice.purpose, advice.command);
    return strlen(both) <= NOTICE_TEXT_BYTES_MAX ? both : look;
}

static const char *keep_text(const struct outage_search *self, const char *text)
{
    return text == NULL ? NULL : arena_text(self->arena, text, utf8_fit(text, NOTICE_TEXT_BYTES_MAX));
}

static void describe_outage(const struct outage_search *self, const struct artifact_state *state,
                            const struct service_question *question, struct outage *outage)
{
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    const struct service_survey *survey = service_survey(self->view, question, &arena);
    outage->text =
        keep_text(self, arena_printf(&arena, "%s %s", outage->artifact, service_say_health(survey)));
    if (outage->is_worse) {
        outage->detail = keep_text(self, say_cause(survey, state));
        outage->remedy = keep_text(self, say_remedy(survey, outage->artifact));
        outage->host_id = keep_text(self, survey->sick[0].host_id);
        outage->plan_id =
            state->plan_id != NULL ? state->plan_id : keep_text(self, survey->suspicion.plan_id);
    }
}

/* --- differences --- */

/* Silence and a start that hasn't ended are no recovery. */
static bool is_recovery_known(const struct artifact_state *state)
{
    return !state->is_unsettled && !state->is_named_host_changing && state->counts.interrupted == 0 &&
           state->counts.lost <= state->counts.up;
}

/* If as many are sick as before, one may still have taken the place of another. */
static bool has_new_host(const struct artifact_state *state)
{
    const struct outage *before = &state->recorded;
    return count_sick(&state->counts) + (before->host_id != NULL && !state->has_named_host) > before->hosts ||
           (before->host_bits != 0 && (state->host_bits & ~before->host_bits) != 0);
}

/* An improvement is recorded without an alert, so that a relapse is news again. */
static bool find_change(const struct artifact_state *state, const char *artifact, struct outage *out)
{
    const struct outage *before = &state->recorded;
    const struct serving_counts *counts = &state->counts;
    const uint64_t sick = count_sick(counts);
    const bool has_only_errors = state->harmed == 0 && sick <= counts->hosts[SERVING_ERRORS] &&
                                 counts->hosts[SERVING_DOWN] + counts->hosts[SERVING_CRASHING] == 0;
    *out = (struct outage){.artifact = artifact,
                           .hosts = sick > state->harmed ? sick : state->harmed,
                           .is_total = sick > 0 && sick + counts->hosts[SERVING_SILENT] == counts->total &&
                                       counts->hosts[SERVING_ERRORS] == 0,
                           .plan_id = before->plan_id,
                           .host_id = state->host_id != NULL ? state->host_id : before->host_id};
    out->has_spread = !outage_is_worse(before, out) && has_new_host(state);
    out->is_worse = out->has_spread || outage_is_worse(before, out);
    out->host_bits = state->host_bits | (out->is_worse ? before->host_bits : 0);
    out->looks_min = !out->is_worse    ? OUTAGE_CALM_LOOKS
                     : has_only_errors ? OUTAGE_ERROR_LOOKS
                     : out->has_spread ? OUTAGE_GROWTH_LOOKS
                                       : 0;
    if (out->is_worse || before->hosts == 0 || state->is_held)
        return out->is_worse;
    if (out->hosts == 0 && counts->up == 0 && counts->total > 0)
        return false;
    if (out->hosts == 0 && !is_recovery_known(state))
        out->hosts = 1;
    out->awaits_rate = out->hosts == 0 && state->awaits_rate;
    return out->hosts < before->hosts || (before->is_total && !out->is_total);
}

struct outage_changes outage_search_finish(struct outage_search *self,
                                           const struct attention_cluster *cluster)
{
    struct outage_changes changes = {.items =
                                         arena_new(self->arena, OUTAGE_CHANGES_MAX * sizeof *changes.items)};
    if (self->artifacts.count > 0)
        count_hosts(self);
    for (uint32_t i = 0; i < 2 * NAME_SLOTS && changes.count < OUTAGE_CHANGES_MAX; i++) { /* bad news first */
        const struct artifact_state *state = &self->states[i % NAME_SLOTS];
        const char *artifact = self->artifacts.names[i % NAME_SLOTS];
        struct outage change;
        if (!find_change(state, artifact, &change) || change.is_worse != (i < NAME_SLOTS))
            continue;
        const struct environments *all = &self->environments;
        const char *suffix = environment_suffix(artifact);
        const struct field_pair label = {all->label,
                                         suffix != NULL || all->count == 0 ? suffix : all->names[PRODUCTION]};
        const struct service_question question = {.artifact = environment_strip(artifact, self->arena),
                                                  .labels = &label,
                                                  .label_count = all->count > 0,
                                                  .now_ms = self->time->now_ms,
                                                  .cluster = cluster};
        if (change.is_worse || (change.hosts == 0 && !change.awaits_rate))
            describe_outage(self, state, &question, &change);
        changes.items[changes.count++] = change;
    }
    return changes;
}
