/* settings.set, .undo and .apply: each chooses a revision, and begins the plan that brings it. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/amount.h"
#include "base/hash.h"
#include "base/schema/shape.h"
#include "fsm/commands.h"
#include "fsm/flags/freeze.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/differences.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/hosts/watch.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/seat.h"

#define REQUEST_ROWS(prove_help)                                                                             \
    ROW(settings_request, artifact, FIELD_NAME, .required = true),                                           \
        ROW(settings_request, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),                \
        ROW(settings_request, labels, FIELD_MAP,                                                             \
            .count_offset = offsetof(struct settings_request, label_count), .max = 8,                        \
            .help = "the scope; all scopes of an artifact have the same keys"),                              \
        ROW(settings_request, prove_seconds, FIELD_U64, .min = 1, .max = RESTART_HEALTHY_SECONDS_MAX,        \
            .help = (prove_help)),                                                                           \
        ROW(settings_request, max_parallel, FIELD_U64, .min = 1, .max = RESTART_PARALLEL_MAX,                \
            .help = "after the first host; 1 by default"),                                                   \
        ROW(settings_request, despite, FIELD_TEXTS,                                                          \
            .count_offset = offsetof(struct settings_request, despite_count), .max = 8,                      \
            .help = "release, policy, one_per, adopted, plain, drain, window, withdrawn, shared, or the "    \
                    "name of a freeze")

static const struct field set_fields[] = {
    REQUEST_ROWS("how long the first host is watched; 300 by default"),
    ROW(settings_request, values, FIELD_LIST, .count_offset = offsetof(struct settings_request, value_count),
        .schema = &setting_schema, .max = REVISION_KEYS_MAX),
    ROW(settings_request, unset, FIELD_TEXTS, .count_offset = offsetof(struct settings_request, unset_count),
        .max = REVISION_KEYS_MAX),
    ROW(settings_request, shared, FIELD_STRUCT, .schema = &settings_share_schema, .omit_empty = true,
        .level = LEVEL_8, .help = "if other services get the same secrets, each in a request of its own"),
};
const struct schema settings_set_schema = SCHEMA("settings.set", struct settings_request, set_fields);
static const struct field undo_fields[] = {
    REQUEST_ROWS("how long each host is watched; 10 by default"),
    ROW_AS(settings_request, number, "revision", FIELD_U64,
           .help = "the one to take back; the newest by default"),
};
static const struct schema undo_schema = SCHEMA("settings.undo", struct settings_request, undo_fields);
static const struct field apply_fields[] = {REQUEST_ROWS("how long each host is watched; 60 by default")};
static const struct schema apply_schema = SCHEMA("settings.apply", struct settings_request, apply_fields);

static const struct field answer_fields[] = {
    SHAPE_TEXT("artifact"), SHAPE_TEXT("message"),
    SHAPE_TEXT("restart_id",
               .help = "follow it at /v1/restarts/{artifact}; empty if shared secrets are unchanged"),
    SHAPE_TEXT("scope", .help = "of that restart; empty without environments")};
static const struct schema answer_shape = SHAPE("settings changed", answer_fields);

struct change {
    struct apply *apply;
    const struct settings_request *request;
    struct settings_scope scope;
    struct settings_history history;
    struct restart_request restart;
    const char *changes; /* "sets POOL" */
    uint64_t number;     /* of the revision, and */
    const char *deed;    /* what completes "Revision 3 of the settings of shop ..." */
};

static bool overrides(const struct change *self, const char *check)
{
    return text_is_listed(self->request->despite, self->request->despite_count, check);
}

/* --- checks --- */

static bool check_labels(struct change *self)
{
    const struct settings_request *request = self->request;
    const struct candidate asked = {.labels = request->labels, .label_count = request->label_count};
    for (size_t i = 0; i < request->label_count; i++)
        if (request->labels[i].key[0] == '\0' ||
            strlen(request->labels[i].key) + strlen(request->labels[i].value) > NAME_BYTES_MAX)
            return apply_refuse_field(self->apply, "labels",
                                      "a label needs a key, and has at most 128 bytes");
    const struct restart_request reach =
        restart_narrow(apply_reader(self->apply), &self->restart, self->apply->arena);
    return ((self->scope.label_count == request->label_count || reach.label_count == request->label_count) &&
            candidate_has_labels(&asked, self->scope.labels, self->scope.label_count)) ||
           apply_refuse_field(self->apply, "labels",
                              "another scope has the same short id; choose other label values");
}

static bool check_overrides(const struct change *self)
{
    static const char *const checks[] = {"release", "policy", "one_per", "adopted",   "plain",
                                         "drain",   "window", "empty",   "withdrawn", "shared"};
    struct apply *apply = self->apply;
    for (size_t i = 0; i < self->request->despite_count && apply->level >= LEVEL_8; i++) {
        const char *name = self->request->despite[i];
        struct kill_switch freeze;
        if (!text_is_listed(checks, sizeof checks / sizeof checks[0], name) &&
            !(name_valid(name) && kill_switch_read(apply_reader(apply), name, apply->arena, &freeze)))
            return apply_refuse_field(
                apply, "despite",
                arena_printf(apply->arena, "%.100s is no check of a change of settings, and no freeze",
                             name));
    }
    return true;
}

/* @return false after a refusal */
static bool begin_change(struct change *self, struct apply *apply, const struct settings_request *request,
                         const char *action, uint64_t prove_seconds)
{
    const struct reader reader = apply_reader(apply);
    *self = (struct change){.apply = apply, .request = request};
    restart_take_over(apply, request->artifact);
    self->scope =
        settings_read_scope(reader, request->artifact, request->labels, request->label_count, apply->arena);
    self->history = settings_read_history(reader, &self->scope, apply->arena);
    self->restart = (struct restart_request){
        .artifact = request->artifact,
        .reason = request->reason,
        .labels = self->scope.labels,
        .label_count = self->scope.label_count,
        .revision = REVISION_NONE, /* until one is chosen */
        .max_parallel = request->max_parallel != 0 ? request->max_parallel : 1,
        .healthy_seconds = request->prove_seconds != 0 ? request->prove_seconds : prove_seconds,
        .despite_one_per = overrides(self, "one_per"),
        .despite_adopted = overrides(self, "adopted"),
        .despite_drain = overrides(self, "drain"),
        .despite_window = overrides(self, "window")};
    apply_attempt(
        apply, AUDIT_ROLLOUT, EVENT_SETTINGS_CHANGED, action, "artifact",
        environment_name_in(reader, request->artifact, request->labels, request->label_count, apply->arena),
        request->reason);
    return apply_named(apply, "changing settings") && check_labels(self) && check_overrides(self);
}

struct scope_survey {
    struct apply *apply;
    const char *used; /* the spelling of one that has values, or may soon */
    uint32_t count;
};

static bool survey_scope(void *context, struct span key, struct span value)
{
    struct scope_survey *self = context;
    struct apply *apply = self->apply;
    struct settings_scope scope;
    (void)key;
    self->count++;
    if (self->used == NULL &&
        reader_unpack(apply_reader(apply), &settings_scope_schema, value, apply->arena, &scope) &&
        (scope.pending != NULL || scope.is_unsettled || scope.has_values))
        self->used = settings_spell(&scope, apply->arena);
    return true;
}

/* @param is_added  the scope also has the label of its environment */
static bool match_keys(const struct change *self, bool *is_added)
{
    const struct reader reader = apply_reader(self->apply);
    const struct settings_scope *scope = &self->scope;
    struct settings_keys keys;
    size_t listed = 0;
    *is_added = false;
    if (!settings_read_keys(reader, scope->artifact, self->apply->arena, &keys))
        return false;
    for (size_t i = 0; i < scope->label_count; i++) {
        listed += text_is_listed(keys.keys, keys.count, scope->labels[i].key);
        *is_added |= settings_is_added_label(reader, &keys, &scope->labels[i], self->apply->arena);
    }
    return listed == keys.count && listed + *is_added == scope->label_count;
}

/* The first scope chooses the label keys. Once no scope has values, the next one chooses again. */
static bool admit_scope(struct change *self)
{
    struct apply *apply = self->apply;
    const struct settings_scope *scope = &self->scope;
    const struct environments all = environments_read(apply_reader(apply), apply->arena);
    const struct store_key prefix = settings_scope_key(scope->artifact, "");
    struct scope_survey survey = {.apply = apply};
    bool is_added;
    const bool has_keys = match_keys(self, &is_added);
    for (size_t i = 0; i < scope->label_count; i++)
        if (text_same(scope->labels[i].key, all.label) &&
            !environment_check_scope(apply, &scope->labels[i], 1))
            return false;
    reader_scan(apply_reader(apply), &prefix, false, survey_scope, &survey);
    if (self->history.count == 0 && survey.count >= SETTINGS_SCOPES_MAX)
        return apply_refuse_field(
            apply, "labels",
            "an artifact has at most 256 scopes; put values for single hosts into `values` in edged.yaml");
    if (!has_keys && survey.used != NULL)
        return apply_refuse_field(
            apply, "labels",
            arena_printf(apply->arena,
                         "scopes can't overlap, so all of an artifact use the same label keys, as in: %s",
                         survey.used));
    if (!has_keys && all.count > 0 && !environment_is_named(&all, scope->labels, scope->label_count))
        return apply_refuse_field(
            apply, "labels",
            arena_printf(apply->arena, "name an environment, such as --labels %s=%s%s", all.label,
                         all.names[PRODUCTION],
                         apply->level < LEVEL_8 ? ", or all of them would share these settings" : ""));
    if (!has_keys || !is_added)
        settings_write_keys(apply, scope);
    return true;
}

/** @return 0 for a plan that is of no interest */
typedef uint64_t plan_measure_fn(const struct apply *apply, const struct plan *plan);

static uint64_t is_releasing(const struct apply *apply, const struct plan *plan)
{
    return plan->phase == PLAN_ACTIVE ||
           (apply->level >= LEVEL_8 && plan->phase == PLAN_PAUSED && plan_exposed(plan) > 0);
}

static uint64_t count_watch_seconds(const struct apply *apply, const struct plan *plan)
{
    return apply->level >= LEVEL_8 && watch_has_first_host(plan) && plan_exposed(plan) > 0
               ? watch_longest_ms(apply, plan) / 1000
               : 0;
}

struct measured_plan {
    const char *plan_id; /* NULL: none */
    uint64_t measure;
};

/* The newest release on the change's hosts that has a measure. */
static struct measured_plan find_plan(const struct change *self, plan_measure_fn *measure)
{
    struct apply *apply = self->apply;
    const char *plan_ids[PLAN_STARTED_MAX];
    struct measured_plan found = {};
    const struct restart_request reach = restart_narrow(apply_reader(apply), &self->restart, apply->arena);
    const uint32_t count =
        plan_started(apply_reader(apply), self->scope.artifact, apply->arena, PLAN_STARTED_MAX, plan_ids);
    for (uint32_t i = 0; i < count && found.plan_id == NULL; i++) {
        struct apply_part part;
        struct plan plan;
        apply_part_begin(apply, &part);
        if (plan_read_alone(apply_reader(apply), plan_ids[i], apply->arena, &plan) &&
            budget_meets_labels(&plan, reach.labels, reach.label_count))
            found.measure = measure(apply, &plan);
        found.plan_id = found.measure != 0 ? plan_ids[i] : NULL;
        apply_part_end(apply, &part);
    }
    return found;
}

static bool permit_set(struct change *self)
{
    struct apply *apply = self->apply;
    const struct freeze_question question = {.artifact = self->scope.artifact,
                                             .is_guarded = true,
                                             .despite = self->request->despite,
                                             .despite_count = self->request->despite_count,
                                             .despite_ms = UINT64_MAX};
    const char *freeze = freeze_find(apply_reader(apply), &question, apply->arena),
               *release = overrides(self, "release") ? NULL : find_plan(self, is_releasing).plan_id;
    if (freeze != NULL)
        apply_refuse_with(apply, RESULT_SWITCH_ACTIVE, "kill_switch", freeze,
                          "%s is frozen by kill switch %s. For an urgent fix, add --despite %s",
                          self->scope.artifact, freeze, freeze);
    else if (release != NULL)
        apply_refuse(apply, RESULT_NEEDS_OVERRIDE,
                     "release %s is under way there, and a failure couldn't be told from its. Wait for its "
                     "end, or add --despite release",
                     release);
    return !apply_refused(apply) &&
           policy_permit_settings(apply, self->request->despite, self->request->despite_count,
                                  self->request->prove_seconds != 0, &self->restart);
}

/* --- a new revision --- */

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct setting *)a)->name, ((const struct setting *)b)->name);
}

static bool patch_revision(struct change *self, const struct revision *base, struct revision *out)
{
    struct apply *apply = self->apply;
    const struct settings_request *request = self->request;
    const struct revision pending =
        settings_read_revision(apply_reader(apply), self->scope.artifact,
                               apply->level >= LEVEL_8 ? self->scope.pending : NULL, apply->arena);
    *out = (struct revision){
        .values = arena_new(apply->arena, (base->count + request->value_count + 1) * sizeof *out->values)};
    for (size_t i = 0; i < request->unset_count; i++) {
        const char *name = request->unset[i], *fault = setting_find_name_fault(name, apply->arena);
        if (fault == NULL && settings_find_value(request->values, request->value_count, name) != NULL)
            fault = arena_printf(apply->arena, "%s is both set and removed", name);
        if (fault == NULL && request->shared.service_count == 0 &&
            settings_find_value(base->values, base->count, name) == NULL &&
            settings_find_value(pending.values, pending.count, name) == NULL)
            fault = arena_printf(apply->arena, "there is no setting %s", name);
        if (fault != NULL)
            return apply_refuse_field(apply, "unset", fault);
    }
    for (size_t i = 0; i < request->value_count; i++) {
        const struct setting *one = &request->values[i],
                             *old = settings_find_value(base->values, base->count, one->name);
        if (one->is_secret ? one->value != NULL : one->sealed.bytes > 0)
            return apply_refuse_field(apply, "values", "a secret must be encrypted, and nothing else may be");
        if (old != NULL && old->is_secret && !one->is_secret)
            return apply_refuse_field(
                apply, "values",
                arena_printf(apply->arena,
                             "%s is a secret; give it with --secret, or first remove it with --unset",
                             old->name));
        out->values[out->count++] = *one;
    }
    for (const struct setting *old = base->values; old < base->values + base->count; old++)
        if (settings_find_value(request->values, request->value_count, old->name) == NULL &&
            !text_is_listed(request->unset, request->unset_count, old->name))
            out->values[out->count++] = *old;
    qsort(out->values, out->count, sizeof *out->values, compare_names);
    const char *fault = revision_find_fault(out->values, out->count, apply->arena);
    return fault == NULL || apply_refuse_field(apply, "values", fault);
}

static bool differs_unnamed(const struct change *self, const struct revision *these,
                            const struct revision *those)
{
    for (const struct setting *one = these->values; one < these->values + these->count; one++)
        if (!settings_are_same(one, settings_find_value(those->values, those->count, one->name)) &&
            !settings_is_patched(self->request, one->name))
            return true;
    return false;
}

/* A change starts from the completed revision, so it may replace an unfinished one only if it names all that that one changes. */
static bool drops_pending(const struct change *self, const struct revision *base)
{
    if (self->scope.pending == NULL)
        return false;
    const struct revision pending = settings_read_revision(apply_reader(self->apply), self->scope.artifact,
                                                           self->scope.pending, self->apply->arena);
    return differs_unnamed(self, &pending, base) || differs_unnamed(self, base, &pending);
}

static bool repeats_pending(const struct change *self, const struct revision *next)
{
    const struct revision pending = settings_read_revision(apply_reader(self->apply), self->scope.artifact,
                                                           self->scope.pending, self->apply->arena);
    return self->scope.pending != NULL &&
           settings_describe_changes(&pending, next, self->apply->arena) == NULL;
}

/* Two secrets are the same only if they have the same ciphertext. @return 0: below level 8, or it is no settings.set */
static uint64_t digest_request(const struct change *self)
{
    const struct settings_request *request = self->request;
    SCOPED_BYTES(packed, 0);
    for (size_t i = 0; i < request->value_count; i++)
        schema_pack(&setting_schema, &request->values[i], &packed);
    for (size_t i = 0; i < request->unset_count; i++)
        bytes_append(&packed, request->unset[i], strlen(request->unset[i]) + 1);
    if (self->apply->level < LEVEL_8 || packed.length == 0)
        return 0;
    uint8_t sum[DIGEST_BYTES];
    uint64_t digest = 1;
    hash_once(packed.data, packed.length, sum);
    for (size_t i = 0; i < 6; i++) /* a stored number has 53 bits */
        digest = digest << 8 | sum[i];
    return digest;
}

/* A job that is repeated must neither bring back what a person has undone, nor replace the correction of its own failure. */
static bool permit_repeat(const struct change *self)
{
    const uint64_t digest = digest_request(self);
    const struct revision_note *note = self->history.notes, *end = note + self->history.count;
    while (note < end && note->digest != digest)
        note++;
    if (note == end || digest == 0 || overrides(self, "withdrawn") ||
        !(note->outcome == REVISION_UNDONE ||
          (note->outcome == REVISION_ROLLED_BACK && note > self->history.notes)))
        return true;
    apply_refuse(self->apply, RESULT_NEEDS_OVERRIDE,
                 "these values were %s as revision %" PRIu64 ". To set them again, add --despite withdrawn",
                 note->outcome == REVISION_UNDONE ? "undone" : "rolled back", note->number);
    return false;
}

static void add_revision(struct change *self, struct revision *revision, uint64_t undoes)
{
    struct apply *apply = self->apply;
    struct settings_scope *scope = &self->scope;
    const struct revision_note newest =
        self->history.count > 0 ? self->history.notes[0] : (struct revision_note){0};
    const uint64_t time_ms =
        apply->time_ms > revision_time_ms(newest.id) ? apply->time_ms : revision_time_ms(newest.id) + 1;
    struct settings_history history = {arena_new(apply->arena, SETTINGS_HISTORY_MAX * sizeof *history.notes),
                                       1};
    revision->artifact = scope->artifact;
    revision->id = arena_printf(apply->arena, "%s.%" PRIu64, scope->id, time_ms);
    history.notes[0] = (struct revision_note){revision->id,         apply->principal,  self->request->reason,
                                              self->changes,        newest.number + 1, undoes,
                                              apply_wall_ms(apply), REVISION_PENDING,  digest_request(self)};
    for (size_t i = 0; i < self->history.count && history.count < SETTINGS_HISTORY_MAX; i++) {
        struct revision_note note = self->history.notes[i];
        note.outcome = note.outcome == REVISION_PENDING ? REVISION_SUPERSEDED : note.outcome;
        history.notes[history.count++] = note;
    }
    self->history = history;
    if (apply->level >= LEVEL_8 && scope->pending != NULL)
        scope->withdrawn = scope->pending;
    self->restart.revision = scope->pending = revision->id;
    scope->pends_secrets = false;
    for (size_t i = 0; i < revision->count; i++)
        scope->pends_secrets |= revision->values[i].is_secret;
    settings_write_revision(apply, revision);
    settings_write_history(apply, scope, &history);
}

/* --- its plan --- */

static void answer_with(const struct change *self, const struct restart *begun)
{
    struct apply *apply = self->apply;
    const struct environments all = environments_read(apply_reader(apply), apply->arena);
    struct bytes *answer = apply_created(apply);
    value_map(answer, 4);
    value_text(answer, "artifact", self->scope.artifact);
    value_text(answer, "message",
               arena_printf(apply->arena, "Revision %" PRIu64 " of the settings of %s %s", self->number,
                            settings_name(&self->scope, apply->arena), self->deed));
    value_text(answer, "restart_id", begun->restart_id);
    value_text(answer, "scope",
               all.count == 0
                   ? ""
                   : arena_printf(apply->arena, "%s=%s", all.label,
                                  begun->environment != NULL ? begun->environment : all.names[PRODUCTION]));
}

static void record_change(void *context, const struct restart *begun)
{
    const struct change *self = context;
    struct apply *apply = self->apply;
    const char *labels = plan_labels_join(self->scope.labels, self->scope.label_count, apply->arena);
    struct field_pair fields[] = {
        {"changes", audit_value_text(apply->arena, span_text(self->deed))},
        {"labels", labels != NULL ? audit_value_text(apply->arena, span_text(labels)) : "any"},
        {"restart_id", begun->restart_id},
        {"revision", apply_number(apply, self->number)}};
    apply_record_attempt(apply, fields, sizeof fields / sizeof fields[0]);
    answer_with(self, begun);
}

/* Beginning again would stop one more serving host, for settings that lack proof or have failed on a later host. If the first host
 * has failed, it goes first again, and a new try costs nothing. */
static bool is_worth_following(const struct restart *running, bool is_undo)
{
    const bool has_failed_later = running->stop == STOP_FAILURE && running->restarted > 0;
    return running->phase == RESTART_RUNNING || running->stop == STOP_UNPROVEN ||
           (!is_undo && (running->stop == STOP_BY_PERSON || has_failed_later));
}

static bool overrides_more(const struct restart_request *request, const struct restart_request *running)
{
    return request->despite_window > running->despite_window ||
           request->despite_drain > running->despite_drain;
}

/* A job that is repeated, or a second responder, follows the plan that does it already. It overrides no person's stop.
 * @return whether there is one */
static bool follow_running(struct change *self, bool is_undo, const char *deed)
{
    struct apply *apply = self->apply;
    struct restart running;
    if (apply->level < LEVEL_8 ||
        !settings_find_restart(apply_reader(apply), &self->scope, apply->arena, &running) ||
        !running.is_open || !is_worth_following(&running, is_undo) || running.request.is_undo != is_undo ||
        (!is_undo && overrides_more(&self->restart, &running.request)))
        return false;
    self->number = self->history.notes[0].number;
    self->deed =
        running.phase == RESTART_STOPPED
            ? arena_printf(apply->arena,
                           "%s. Its change has stopped, and repeating the command doesn't resume it", deed)
            : deed;
    answer_with(self, &running);
    return true;
}

static void start_change(struct change *self, uint64_t number, const char *deed)
{
    struct apply *apply = self->apply;
    struct restart last;
    self->number = number;
    self->deed = deed;
    if (apply->level < LEVEL_8 &&
        settings_find_restart(apply_reader(apply), &self->scope, apply->arena, &last) &&
        last.current.count > 0)
        self->scope.is_unsettled = true; /* those hosts finish their turns */
    settings_write_scope(apply, &self->scope);
    restart_launch(apply, &self->restart, record_change, self);
}

/* An environment's first revision starts from what its hosts hold of production's. The plain values stay, and are the way back for an
 * undo. A secret is never copied into another scope, so the change must name each. @return false after a refusal */
static bool take_over(struct change *self, const struct revision *inherited)
{
    struct apply *apply = self->apply;
    struct revision plain = {.artifact = self->scope.artifact,
                             .id = arena_printf(apply->arena, "%s.1", self->scope.id),
                             .values = arena_new(apply->arena, inherited->count * sizeof *plain.values)};
    struct revision unnamed = {.values = arena_new(apply->arena, inherited->count * sizeof *plain.values)};
    for (const struct setting *one = inherited->values; one < inherited->values + inherited->count; one++)
        if (!one->is_secret)
            plain.values[plain.count++] = *one;
        else if (!settings_is_patched(self->request, one->name))
            unnamed.values[unnamed.count++] = *one;
    if (unnamed.count > 0)
        return apply_refuse_field(
            apply, "values",
            arena_printf(apply->arena,
                         "hosts there still use production's %s. Give each its own "
                         "value with --secret, or remove it with --unset",
                         settings_name_differences(&unnamed, &plain, false, apply->arena)));
    self->scope.before = plain.id;
    settings_write_revision(apply, &plain);
    return true;
}

/* Only the notes change, so that a command that is repeated after a failure finishes its work. */
static void share_unchanged(struct change *self)
{
    struct apply *apply = self->apply;
    struct field_pair fields[] = {{"changes", "shares the values that it has"}};
    settings_note_shares(apply, &self->scope, self->request, self->scope.completed);
    apply_record_attempt(apply, fields, 1);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 4);
    value_text(answer, "artifact", self->scope.artifact);
    value_text(answer, "message",
               arena_printf(apply->arena, "The settings of %s have these values already",
                            settings_name(&self->scope, apply->arena)));
    value_text(answer, "restart_id", "");
    value_text(answer, "scope", "");
}

static void set_settings(struct apply *apply, const void *body)
{
    struct change self;
    struct revision next;
    if (!begin_change(&self, apply, body, "set", SETTINGS_PROVE_SECONDS) ||
        !settings_permit_shared(apply, &self.scope, self.request))
        return;
    const struct revision base = self.scope.completed != NULL
                                     ? settings_read_revision(apply_reader(apply), self.scope.artifact,
                                                              self.scope.completed, apply->arena)
                                     : settings_read_inherited(apply, &self.scope);
    const bool inherits = self.scope.completed == NULL && base.count > 0;
    if (!patch_revision(&self, &base, &next) || !admit_scope(&self) || (inherits && !take_over(&self, &base)))
        return;
    self.changes = settings_describe_changes(&base, &next, apply->arena);
    if (self.changes == NULL && inherits)
        self.changes = "keeps the values that it shared with production";
    if ((self.changes == NULL && (self.scope.pending != NULL || self.scope.is_unsettled)) ||
        drops_pending(&self, &base)) {
        apply_refuse(
            apply, RESULT_RESTART_PHASE,
            "revision %" PRIu64 " is unfinished, and this would drop it unseen: it %s. %s",
            self.history.notes[0].number, self.history.notes[0].changes,
            apply->level < LEVEL_8 || self.changes == NULL
                ? "Let it complete, or see autonomy status for how to end it"
                : "To replace it now, name those settings too, with their new values or their old ones");
        return;
    }
    if (self.changes == NULL && self.scope.completed != NULL &&
        (self.request->shared.service_count > 0 || overrides(&self, "shared"))) {
        share_unchanged(&self);
        return;
    }
    if (self.changes == NULL) {
        apply_refuse(apply, RESULT_SETTINGS_UNCHANGED, "the settings of %s have these values already",
                     settings_name(&self.scope, apply->arena));
        return;
    }
    const bool is_running = repeats_pending(&self, &next) && follow_running(&self, false, "exists already");
    if (!is_running && (!permit_repeat(&self) || !permit_set(&self)))
        return;
    if (!is_running)
        add_revision(&self, &next, 0);
    settings_note_shares(apply, &self.scope, self.request, self.scope.pending);
    if (!is_running)
        start_change(&self, self.history.notes[0].number, self.changes);
}

/* --- undo and apply --- */

static uint64_t number_of(const struct change *self, const char *id)
{
    const struct revision_note *note = settings_find_note(&self->history, id);
    return note != NULL ? note->number : 0;
}

/* A second responder may not know that the newest change is the fix. @return false after a refusal */
static bool permit_blind_undo(const struct change *self)
{
    struct apply *apply = self->apply;
    struct restart newest;
    if (self->request->number != 0 || self->history.count == 0 ||
        !settings_find_restart(apply_reader(apply), &self->scope, apply->arena, &newest) ||
        !newest.is_repair || newest.request.is_undo ||
        revision_time_ms(newest.request.revision) < newest.started_ms) /* it only applies an earlier change */
        return true;
    const uint64_t number = self->history.notes[0].number;
    apply_refuse(
        apply, RESULT_NEEDS_OVERRIDE,
        "revision %" PRIu64
        " has repaired a host that was failing: it %s. To take it back all the same, add --revision %" PRIu64,
        number, self->history.notes[0].changes, number);
    return false;
}

/* The hosts that took it return to the completed revision. Until each has had its turn, it keeps what it has. */
static void undo_unfinished(struct change *self)
{
    struct settings_scope *scope = &self->scope;
    const uint64_t completed = number_of(self, scope->completed);
    settings_withdraw(self->apply, scope, REVISION_UNDONE);
    self->restart.revision = revision_or_none(scope->completed);
    start_change(self, self->history.notes[0].number,
                 completed == 0
                     ? "is taken back"
                     : arena_printf(self->apply->arena,
                                    "is taken back: its hosts return to revision %" PRIu64, completed));
}

static void undo_completed(struct change *self, uint64_t number)
{
    struct apply *apply = self->apply;
    const struct revision now = settings_read_revision(apply_reader(apply), self->scope.artifact,
                                                       self->scope.completed, apply->arena);
    struct revision before =
        settings_read_revision(apply_reader(apply), self->scope.artifact, self->scope.before, apply->arena);
    const char *changes = settings_describe_changes(&now, &before, apply->arena);
    self->changes = arena_printf(apply->arena, "takes back revision %" PRIu64 ": it %s", number,
                                 changes != NULL ? changes : "changes nothing");
    const struct settings_shares shares =
        settings_read_shares(apply_reader(apply), self->scope.artifact, self->scope.before, apply->arena);
    add_revision(self, &before, number);
    settings_write_shares(apply, self->scope.artifact, before.id, &shares);
    start_change(self, self->history.notes[0].number, self->changes);
}

static void continue_undo(struct change *self)
{
    self->restart.revision = self->scope.pending;
    start_change(self, self->history.notes[0].number,
                 arena_printf(self->apply->arena, "continues, and %s", self->history.notes[0].changes));
}

static void refuse_empty_scope(const struct change *self)
{
    struct apply *apply = self->apply;
    apply_refuse(
        apply, RESULT_SETTINGS_NOT_FOUND, "%s has no settings%s", settings_name(&self->scope, apply->arena),
        apply->level < LEVEL_8
            ? ""
            : arena_printf(apply->arena, "%s; see its scopes: autonomy settings show %s",
                           self->scope.label_count > 0 ? " with exactly these labels" : " without --labels",
                           self->scope.artifact));
}

static void refuse_other_revision(const struct change *self, bool is_completed)
{
    struct apply *apply = self->apply;
    const char *scope = settings_spell(&self->scope, apply->arena);
    if (is_completed && apply->level >= LEVEL_8)
        apply_refuse(apply, RESULT_RESTART_PHASE,
                     "a later change is under way, and may be the fix; see: autonomy settings history %s. To "
                     "drop it too, first stop it with autonomy fleet restarts stop",
                     scope);
    else
        apply_refuse(apply, RESULT_SETTINGS_UNCHANGED,
                     "revision %" PRIu64 " isn't the one in force; see: autonomy settings history %s",
                     self->request->number, scope);
}

/* Without a number, a second undo would bring back what the first has removed, and one after a rollback would go a step too far. */
static void undo_settings(struct apply *apply, const void *body)
{
    struct change self;
    if (!begin_change(&self, apply, body, "undo", SETTINGS_UNDO_SECONDS) || !permit_blind_undo(&self))
        return;
    const uint64_t asked = self.request->number, completed = number_of(&self, self.scope.completed);
    const struct revision_note *newest = self.history.notes,
                               *in_force = settings_find_note(&self.history, self.scope.completed);
    const bool is_unfinished = self.scope.pending != NULL || self.scope.is_unsettled;
    self.restart.is_undo = true;
    /* Hosts get the undo together with their rollback, so it must not cut that one's watch short. */
    if (self.request->prove_seconds == 0)
        self.restart.healthy_seconds =
            amount_max(self.restart.healthy_seconds, find_plan(&self, count_watch_seconds).measure);
    if (self.history.count > 0 &&
        (asked == 0 || asked == (newest->undoes != 0 ? newest->undoes : newest->number)) &&
        follow_running(&self, true,
                       newest->undoes != 0 ? "is on its way already" : "is being taken back already"))
        return;
    if (self.history.count == 0)
        refuse_empty_scope(&self);
    else if (settings_is_undoing(&self.scope, &self.history) && (asked == 0 || asked == newest->undoes))
        continue_undo(&self);
    else if (is_unfinished && (asked == 0 || asked == newest->number))
        undo_unfinished(&self);
    else if (completed != 0 && settings_can_undo_completed(apply_reader(apply), &self.scope, apply->arena) &&
             (asked != 0 ? asked == completed
                         : (newest->undoes != 0 ? newest->undoes : newest->number) == completed))
        undo_completed(&self, completed);
    else if (asked != 0)
        refuse_other_revision(&self, asked == completed);
    else if (apply->level >= LEVEL_8 && in_force != NULL && in_force->undoes != 0)
        apply_refuse(apply, RESULT_SETTINGS_UNCHANGED,
                     "the last change has been taken back already. To go further back, set the earlier "
                     "values again; see: "
                     "autonomy settings history %s. To bring revision %" PRIu64
                     " back instead, add --revision %" PRIu64,
                     settings_spell(&self.scope, apply->arena), in_force->undoes, completed);
    else
        apply_refuse(apply, RESULT_SETTINGS_UNCHANGED, "the last change has been taken back already%s",
                     completed == 0
                         ? ""
                         : arena_printf(apply->arena,
                                        ". To take back revision %" PRIu64 " too, add --revision %" PRIu64,
                                        completed, completed));
}

static void apply_settings(struct apply *apply, const void *body)
{
    struct change self;
    if (!begin_change(&self, apply, body, "apply", SETTINGS_LATER_SECONDS))
        return;
    self.restart.revision = revision_or_none(self.scope.completed);
    if (self.history.count == 0)
        refuse_empty_scope(&self);
    else if (self.scope.pending != NULL || self.scope.is_unsettled)
        apply_refuse(
            apply, RESULT_RESTART_PHASE,
            "a change of these settings is unfinished; let it complete, or: autonomy settings undo %s",
            settings_spell(&self.scope, apply->arena));
    else
        start_change(&self, number_of(&self, self.scope.completed), "goes to the workers that are behind");
}

const struct command_type settings_set_command = {
    .number = 163,
    .name = "settings.set",
    .schema = &settings_set_schema,
    .handler = set_settings,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_SETTINGS,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_REVERSIBLE,
};

const struct command_type settings_undo_command = {
    .number = 164,
    .name = "settings.undo",
    .schema = &undo_schema,
    .handler = undo_settings,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_SETTINGS,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_REVERSIBLE,
    .urgent = true,
};

const struct command_type settings_apply_command = {
    .number = 165,
    .name = "settings.apply",
    .schema = &apply_schema,
    .handler = apply_settings,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_SETTINGS,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_TERMINAL,
};
