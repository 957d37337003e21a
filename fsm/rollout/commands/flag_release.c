#include "fsm/rollout/commands/flag_release.h"

#include <inttypes.h>
#include <string.h>

#include "base/schema/shape.h"
#include "fsm/answers.h"
#include "fsm/environment.h"
#include "fsm/flags/flag_environment.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/fleet/host.h"
#include "fsm/permissions.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

#define LOOKS_MAX     1000u /* for a host that can take part; in a larger fleet, the plan finds out */
#define COUNT(member) .count_offset = offsetof(struct flags_release, member)

const char *const flag_release_outcome_names[FLAG_RELEASE_OUTCOME_COUNT] = {"starts", "runs", "unchanged"};

static const struct field release_fields[] = {
    ROW(flags_release, changes, FIELD_LIST, COUNT(change_count), .schema = &flag_change_schema,
        .max = FLAG_CHANGES_MAX),
    ROW(flags_release, flags, FIELD_LIST, COUNT(flag_count), .schema = &flag_imported_schema,
        .max = FLAG_CHANGES_MAX),
    ROW(flags_release, readers, FIELD_TEXTS, COUNT(reader_count), .max = AGENT_READERS_MAX),
    ROW(flags_release, labels, FIELD_MAP, COUNT(label_count), .max = PLAN_LABELS_MAX),
    ROW(flags_release, guard, FIELD_STRUCT, .schema = &plan_guard_spec_schema, .required = true),
    ROW(flags_release, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    SCOPE_ROW(flags_release),
};
static const struct schema release_schema = SCHEMA("flags.release", struct flags_release, release_fields);

static const struct field answer_fields[] = {
    SHAPE_WORD("outcome", flag_release_outcome_names, .help = "runs: a plan has this change already"),
    SHAPE_TEXT("plan_id", OR_NULL),
    SHAPE_TEXT("superseded_plan", OR_NULL),
};
static const struct schema answer_shape = SHAPE("flags released", answer_fields);

const char *flag_release_key(const struct flags_release *request, size_t position)
{
    if (position < request->change_count)
        return request->changes[position].key;
    return position < request->change_count + request->flag_count
               ? request->flags[position - request->change_count].key
               : NULL;
}

const char *flag_release_name(struct reader reader, const struct flags_release *request, size_t position,
                              struct arena *arena)
{
    return environment_name_in(reader, flag_release_key(request, position), request->scope,
                               request->scope_count, arena);
}

/* --- its flags --- */

static bool check_scope(struct apply *apply, struct reader reader, const struct flags_release *request)
{
    const struct environments all = environments_read(reader, apply->arena);
    const uint32_t meant = environment_of_labels(&all, request->scope, request->scope_count),
                   first = environment_of_labels(&all, request->labels, request->label_count);
    const char *fault = environment_find_fault(reader, request->scope, request->scope_count, apply->arena);
    if (fault != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "scope", "%s", fault);
    else if (first != meant && environment_is_named(&all, request->labels, request->label_count))
        apply_refuse_with(
            apply, RESULT_INVALID, "path", "labels",
            "labels only choose the first hosts, and this change would reach all of %s. To change %s, "
            "give --labels %s=%s to autonomy 0.7.0 or newer, or `scope` to the API",
            all.names[meant], all.names[first], all.label, all.names[first]);
    else if (meant != PRODUCTION && request->flag_count > 0 && reader_meta(reader)->level < LEVEL_8)
        apply_refuse_with(
            apply, RESULT_INVALID, "path", "scope",
            "all environments share a flag's definition, so %s can only have its own value: KEY=VALUE",
            all.names[meant]);
    return !apply_refused(apply);
}

static bool find_flag(struct apply *apply, struct reader reader, const struct flags_release *request,
                      size_t position, struct flag *out)
{
    const char *key = flag_release_key(request, position), *name;
    bool is_repeated = false;
    for (size_t i = 0; i < position; i++)
        is_repeated |= strcmp(flag_release_key(request, i), key) == 0;
    if (!flag_read(reader, flag_release_name(reader, request, position, apply->arena), apply->arena, out))
        apply_refuse(apply, RESULT_FLAG_NOT_FOUND,
                     "there is no flag \"%s\"; first import it with the value that programs use today", key);
    else if (is_repeated)
        apply_refuse(apply, RESULT_INVALID, "flag \"%s\" is named twice", key);
    else if (flag_is_read_by_cluster(key))
        apply_refuse(apply, RESULT_FLAG_BUILT_IN,
                     "the cluster itself reads %s, so it can't be staged; use autonomy flags set", key);
    else if (kill_switch_covering(reader, key, apply->arena, &name))
        apply_refuse(
            apply, RESULT_SWITCH_ACTIVE,
            "kill switch \"%s\" hides flag \"%s\", so a change would prove nothing; reset the switch first",
            name, key);
    return !apply_refused(apply);
}

static bool gather_changed(struct apply *apply, struct reader reader, const struct flags_release *request,
                           struct staged_flags *out)
{
    *out = (struct staged_flags){.flags = arena_new(apply->arena, FLAG_CHANGES_MAX * sizeof *out->flags)};
    if ((request->change_count == 0) == (request->flag_count == 0)) {
        apply_refuse(apply, RESULT_INVALID, "give either values or definitions");
        return false;
    }
    for (size_t i = 0; flag_release_key(request, i) != NULL; i++) {
        struct flag before, *flag = &out->flags[out->count];
        if (!find_flag(apply, reader, request, i, &before))
            return false;
        *flag = before;
        struct flag_define scoped = {0};
        if (request->flag_count > 0)
            scoped = request->flags[i];
        scoped.key = before.key;
        if (request->change_count > 0 ? !flag_foresee_set(apply, &request->changes[i], flag)
                                      : !flag_foresee_define(apply, reader, &scoped, flag))
            return false;
        out->count += request->change_count > 0 ? !flag_has_only_value(&before, flag->value)
                                                : !span_equal(before.definition, flag->definition) ||
                                                      flag_has_productions_value(&before);
    }
    return true;
}

/* --- its plan --- */

static bool add_reader(struct apply *apply, struct plan_flags *self, const char *name)
{
    for (size_t i = 0; i < self->reader_count; i++)
        if (strcmp(self->readers[i], name) == 0)
            return true;
    if (self->reader_count == AGENT_READERS_MAX || !name_valid(name)) {
        apply_refuse_with(apply, RESULT_INVALID, "path", "readers",
                          "readers: give at most %u names of artifacts, including those in `needs`",
                          AGENT_READERS_MAX);
        return false;
    }
    self->readers[self->reader_count++] = name;
    return true;
}

static bool describe_change(struct apply *apply, struct reader reader, const struct flags_release *request,
                            const struct staged_flags *changed, struct plan_flags *out)
{
    *out = (struct plan_flags){
        .keys = arena_new(apply->arena, changed->count * sizeof *out->keys),
        .digest = staging_digest(changed),
        .readers = arena_new(apply->arena, AGENT_READERS_MAX * sizeof *out->readers),
        .needs = arena_new(apply->arena, changed->count * AGENT_READERS_MAX * sizeof *out->needs),
        .labels = request->labels,
        .label_count = request->label_count,
        .environments = environments_read(reader, apply->arena)};
    bool fits = true;
    for (const struct flag *flag = changed->flags; flag < changed->flags + changed->count; flag++) {
        out->keys[out->key_count++] = flag->key;
        for (size_t i = 0; i < flag->need_count && fits; i++) {
            out->needs[out->need_count++] = (struct flag_need){flag->needs[i].key, flag->needs[i].value};
            fits = add_reader(apply, out, flag->needs[i].key);
        }
    }
    for (size_t i = 0; i < request->reader_count && fits; i++)
        fits = add_reader(apply, out, request->readers[i]);
    return fits;
}

static bool make_plan(struct apply *apply, struct reader reader, const struct flags_release *request,
                      struct flag_release *self)
{
    const char *first = self->changed.flags[0].key;
    struct plan_create create = {
        .plan_id = arena_printf(apply->arena, STAGED_PLAN_ID "%" PRIu64, apply->index),
        .artifact = {.name = arena_printf(apply->arena, STAGED_NAME "%" PRIx64 ".%" PRIx64, apply->index,
                                          apply->time_ms), /* a restore repeats indexes */
                     .version = self->changed.count == 1
                                    ? arena_printf(apply->arena, "flag %.100s", first)
                                    : arena_printf(apply->arena, "flags %.100s and %zu more", first,
                                                   self->changed.count - 1)},
        .stages = &(struct plan_stage_spec){0},
        .stage_count = 1,
        .reason = request->reason,
        .publish = true,
        .guard = request->guard};
    return describe_change(apply, reader, request, &self->changed, &create.flags) &&
           plan_make_over(apply, reader, &create, &self->plan);
}

struct search {
    struct reader reader;
    struct plan plan; /* a copy, which gets canaries */
    uint32_t looks;
};

static bool has_canaries(const struct plan *plan)
{
    return plan->flags.canary_count > 0 && plan_flags_find_missing(plan) == NULL;
}

static bool try_host(void *context, struct span key, struct span value)
{
    struct search *self = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, APPLY_PART_BYTES);
    if (reader_unpack(self->reader, &host_schema, value, &one, &host) &&
        plan_flags_can_show(&self->plan, &host) && plan_flags_admits(&self->plan, &host))
        plan_flags_add_canary(&self->plan, &host);
    return !has_canaries(&self->plan) && ++self->looks < LOOKS_MAX;
}

static bool check_hosts(struct apply *apply, struct reader reader, const struct plan *plan)
{
    const struct store_key all = host_key("");
    struct search search = {.reader = reader, .plan = *plan};
    reader_scan(reader, &all, false, try_host, &search);
    if (has_canaries(&search.plan) || search.looks == LOOKS_MAX)
        return true;
    const char *missing = plan_flags_find_missing(&search.plan);
    apply_refuse(apply, RESULT_INVALID,
                 "no host%s runs %s%s, with an agent of 0.4.0 or newer. Check the names with autonomy fleet "
                 "list. If no host is meant to, flags set changes it everywhere at once",
                 plan->flags.label_count + plan->flags.environments.count > 0 ? " with these labels" : "",
                 missing != NULL ? missing : "a worker or a probe",
                 plan->flags.need_count > 0 ? ", in the versions that the flags need" : "");
    return false;
}

static bool check_history(struct apply *apply, struct reader reader, const struct flags_release *request,
                          const struct staged_flags *changed)
{
    const struct staging staging = staging_read(reader, apply->arena);
    const bool is_withdrawn = staging_is_withdrawn(reader, changed) &&
                              !plan_guard_overrides(&request->guard, plan_finding_names[FINDING_WITHDRAWN]);
    bool has_room = staging.count < STAGED_CHANGES_MAX;
    for (size_t i = 0; flag_release_key(request, i) != NULL; i++)
        has_room |= staging_find_flag(&staging, flag_release_name(reader, request, i, apply->arena)) != NULL;
    if (is_withdrawn)
        apply_refuse_with(
            apply, RESULT_INVALID, "path", "guard.despite",
            "this change was rolled back before. To release it anyway, add --despite withdrawn");
    else if (!has_room)
        apply_refuse(apply, RESULT_TOO_MANY, "%u flag changes are under way; wait for one, or undo one",
                     STAGED_CHANGES_MAX);
    return !apply_refused(apply);
}

bool flag_release_prepare(struct apply *apply, struct reader reader, const struct flags_release *request,
                          struct flag_release *out)
{
    *out = (struct flag_release){.outcome = FLAG_RELEASE_UNCHANGED};
    if (!check_scope(apply, reader, request) || !gather_changed(apply, reader, request, &out->changed) ||
        out->changed.count == 0)
        return !apply_refused(apply);
    const struct staging staging = staging_read(reader, apply->arena);
    const struct staged_change *running = staging_find_flag(&staging, out->changed.flags[0].key);
    if (running != NULL && running->digest == staging_digest(&out->changed)) {
        out->outcome = FLAG_RELEASE_RUNS;
        out->plan.plan_id = running->plan_id;
        return true;
    }
    out->outcome = FLAG_RELEASE_STARTS;
    return check_history(apply, reader, request, &out->changed) && make_plan(apply, reader, request, out) &&
           check_hosts(apply, reader, &out->plan);
}

/* --- the command --- */

static bool start_plan(struct apply *apply, struct flag_release *self)
{
    struct plan *plan = &self->plan;
    struct plan_verdict verdict;
    staging_begin(apply,
                  &(struct staged_change){.plan_id = plan->plan_id,
                                          .keys = plan->flags.keys,
                                          .key_count = plan->flags.key_count,
                                          .digest = plan->flags.digest},
                  &self->changed);
    plan_save(apply, plan);
    for (const struct flag *flag = self->changed.flags; flag < self->changed.flags + self->changed.count;
         flag++)
        plan_record(apply, plan, NULL, EVENT_ROLLOUT_FLAG_STAGED, "stage", plan->reason, "flag", flag->key,
                    "value",
                    flag_value_describe(apply, flag->value.bytes > 0 ? flag->value : flag->definition), NULL);
    apply->code = RESULT_CREATED;
    return plan_publish(apply, plan, plan->reason, &verdict);
}

static void release_flags(struct apply *apply, const void *body)
{
    const struct flags_release *request = body;
    struct flag_release self;
    if (!flag_release_prepare(apply, apply_reader(apply), request, &self))
        return;
    for (size_t i = 0; self.outcome != FLAG_RELEASE_RUNS && flag_release_key(request, i) != NULL; i++)
        staging_supersede(apply, flag_release_name(apply_reader(apply), request, i, apply->arena),
                          self.plan.plan_id != NULL ? self.plan.plan_id : STAGING_DIRECT);
    const char *superseded = flag_plans_end_marked(apply);
    if (self.outcome == FLAG_RELEASE_STARTS && !start_plan(apply, &self))
        return;
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 3);
    value_text(answer, "outcome", flag_release_outcome_names[self.outcome]);
    value_text(answer, "plan_id", self.plan.plan_id);
    value_text(answer, "superseded_plan", superseded);
}

const struct command_type flags_release_command = {
    .number = 46,
    .name = "flags.release",
    .schema = &release_schema,
    .handler = release_flags,
    .answer = &answer_shape,
    .permission = PERMISSION_WRITE_FLAGS,
    .touches = TOUCHES_RELEASED_FLAGS,
    .safety = COMMAND_REVERSIBLE,
};
