#include "fsm/rollout/view/flag_release_view.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/schema/shape.h"
#include "fsm/apply.h"
#include "fsm/flags/flag_internal.h"
#include "fsm/fleet/host.h"
#include "fsm/fsm.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/view/plan_view.h"

#define NAMED_MAX 5u

struct census {
    struct view *view;
    struct arena *arena;
    struct staged_flags flags;
    struct plan *plan; /* NULL: only needs are looked at. It gets the canaries that it would have */
    json_t *readers;   /* by name: has it a canary? */
    uint64_t hosts, old_agents, unmet, taking_part, canaries;
    const char *names; /* of the first that don't meet the needs */
    uint64_t later;    /* hosts without the labels of the early stages, */
    const char *later_names;
};

static bool meets_needs(const struct census *self, const struct host *host)
{
    bool meets = true;
    for (const struct flag *flag = self->flags.flags; flag < self->flags.flags + self->flags.count; flag++)
        for (size_t i = 0; i < flag->need_count; i++)
            meets &= host_meets_need(host, flag->needs[i].key, flag->needs[i].value);
    return meets;
}

static void count_readers(struct census *self, const struct host *host)
{
    const bool is_canary = standing_of(host, NULL) < STANDING_SILENT && plan_flags_admits(self->plan, host);
    self->taking_part++;
    self->canaries += is_canary;
    if (is_canary)
        plan_flags_add_canary(self->plan, host);
    for (size_t i = 0; i < host->artifact_count && json_object_size(self->readers) < PLAN_CANARIES_MAX; i++) {
        const char *name = host->artifacts[i].told.name;
        if (plan_flags_is_reader(self->plan, host, i) && !json_is_true(json_object_get(self->readers, name)))
            json_object_set_new(self->readers, name, json_boolean(is_canary));
    }
}

static void count_later_host(struct census *self, const struct host *host)
{
    const struct candidate who = {.labels = host->labels, .label_count = host->label_count};
    if (!candidate_has_labels(&who, self->plan->flags.labels, self->plan->flags.label_count) &&
        self->later++ < NAMED_MAX)
        self->later_names = arena_printf(self->arena, "%s%s%s", self->later_names,
                                         self->later > 1 ? ", " : "", host->host_id);
}

static bool count_host(void *context, struct span key, struct span value)
{
    struct census *self = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, APPLY_PART_BYTES);
    if (view_unpack(self->view, &host_schema, value, &one, &host) &&
        (self->plan == NULL || plan_flags_has_environment(self->plan, &host))) {
        self->hosts++;
        if (self->plan != NULL)
            count_later_host(self, &host);
        self->old_agents += !host_composes_flags(&host);
        if (!meets_needs(self, &host) && self->unmet++ < NAMED_MAX)
            self->names =
                arena_printf(self->arena, "%s%s%s", self->names, self->unmet > 1 ? ", " : "", host.host_id);
        if (self->plan != NULL && plan_flags_can_show(self->plan, &host))
            count_readers(self, &host);
    }
    return true;
}

/* @return the hosts with unmet needs, in a sentence; NULL: there are none */
static json_t *count_hosts(struct census *self)
{
    const struct store_key all = host_key("");
    self->names = self->later_names = "";
    view_scan(self->view, &all, false, count_host, self);
    return self->unmet == 0 ? NULL
                            : json_sprintf("The safe value stays on %" PRIu64 " of %" PRIu64
                                           " hosts, where a need isn't met or the agent is too old: %s%s.",
                                           self->unmet, self->hosts, self->names,
                                           self->unmet > NAMED_MAX ? " and others" : "");
}

enum error_code view_flag_hosts(struct view *self, const char *key, struct json_t **out, struct error *error)
{
    SCOPED_ARENA(arena, APPLY_PART_BYTES);
    struct flag flag;
    struct census census = {.view = self, .arena = &arena, .flags = {&flag, 1}};
    const bool exists = wide_name_valid(key) && flag_read(view_reader(self), key, &arena, &flag);
    json_t *message = exists ? count_hosts(&census) : NULL;
    if (!exists && view_result(self, NULL) == ERROR_OK)
        return error_set(error, ERROR_NOT_FOUND, "there is no flag \"%.128s\"", key);
    return view_answer(self,
                       json_pack("{s:I, s:I, s:o?}", "hosts", (json_int_t)census.hosts, "unmet",
                                 (json_int_t)census.unmet, "message", message),
                       out, error);
}

/* --- the dry run --- */

static void note_readers(const struct census *census, json_t *notes)
{
    const char *names = "", *name;
    json_t *has_canary;
    json_object_foreach(census->readers, name, has_canary)
    {
        names = arena_printf(census->arena, "%s%s%s%s", names, *names ? ", " : "", name,
                             json_is_true(has_canary) ? "" : " (no host is available as its canary)");
    }
    json_array_append_new(notes, json_sprintf("It is judged by %s.%s", names,
                                              json_object_size(census->readers) > 1
                                                  ? " Their requests are added up, so a busy one can hide "
                                                    "errors in a quiet one; --readers narrows them."
                                                  : ""));
    if (census->taking_part < census->hosts)
        json_array_append_new(notes, json_sprintf("%" PRIu64 " of %" PRIu64
                                                  " hosts can't show it, and take part in no stage.",
                                                  census->hosts - census->taking_part, census->hosts));
    if (census->old_agents > 0)
        json_array_append_new(
            notes, json_sprintf("The agent is too old on %" PRIu64 " of them.", census->old_agents));
    json_array_append_new(
        notes,
        json_string("Programs that ask a node without naming their host get it all at once, at the end."));
}

static void note_scope(const struct census *census, json_t *notes)
{
    const struct plan_flags *flags = &census->plan->flags;
    const struct environments *all = &flags->environments;
    const uint32_t environment = environment_of_name(all, flags->keys[0]);
    if (all->count > 0)
        json_array_append_new(
            notes, json_sprintf("It changes %s%s.", all->names[environment],
                                environment != PRODUCTION
                                    ? " only"
                                    : ", and in the end the environments that have no value of their own"));
    if (census->later > 0)
        json_array_append_new(
            notes,
            json_sprintf(
                "%she labels only choose the first hosts. In the end, %" PRIu64 " more get it too: %s%s.%s",
                all->count > 0 ? "T" : "warning: t", census->later, census->later_names,
                census->later > NAMED_MAX ? " and others" : "",
                all->count > 0 ? ""
                               : " If you mean that, write --first. To keep a flag to some hosts, declare "
                                 "environments: autonomy cluster set --environments env=prod,staging"));
}

/* What happens to one flag of the request, and what a person might not expect. */
static void note_flag(struct apply *apply, struct view *view, const struct flags_release *request,
                      const struct flag_release *release, const char *key, json_t *notes)
{
    const struct staging staging = staging_read(view_reader(view), apply->arena);
    const struct staged_change *running = staging_find_flag(&staging, key);
    const struct flag *after = NULL;
    struct flag now;
    if (!flag_read(view_reader(view), key, apply->arena, &now))
        return;
    for (size_t i = 0; i < release->changed.count; i++)
        after = strcmp(release->changed.flags[i].key, key) == 0 ? &release->changed.flags[i] : after;
    const char *value = flag_value_describe(apply, now.value.bytes > 0 ? now.value : now.fallback);
    if (after != NULL && request->change_count > 0)
        json_array_append_new(notes, json_sprintf("%s goes from %s to %s, for every context.", key, value,
                                                  flag_value_describe(apply, after->value)));
    else if (after != NULL)
        json_array_append_new(notes, json_sprintf("%s gets a new definition, whose default is %s.", key,
                                                  flag_value_describe(apply, after->fallback)));
    if (request->flag_count > 0 && now.value.bytes > 0)
        json_array_append_new(notes, json_sprintf("warning: %s was set to %s. %s", key, value,
                                                  after != NULL ? "This drops that value."
                                                                : "That stays, and hides its definition."));
    if (running != NULL)
        json_array_append_new(
            notes, json_sprintf("warning: this ends plan %s, which is changing %s.", running->plan_id, key));
}

static json_t *trial_json(struct apply *apply, struct view *view, const struct flags_release *request,
                          struct flag_release *release)
{
    struct arena *arena = apply->arena;
    struct census census = {.view = view,
                            .arena = arena,
                            .flags = release->changed,
                            .plan = &release->plan,
                            .readers = json_object()};
    json_t *stages = json_array(), *notes = json_array();
    for (size_t i = 0; release->outcome != FLAG_RELEASE_RUNS && flag_release_key(request, i) != NULL; i++)
        note_flag(apply, view, request, release, flag_release_name(view_reader(view), request, i, arena),
                  notes);
    if (release->outcome == FLAG_RELEASE_STARTS) {
        json_array_append_new(notes, count_hosts(&census));
        note_scope(&census, notes);
        note_readers(&census, notes);
        release->plan.stages[0].counts.state[NODE_OFFERED] = census.canaries;
        for (size_t i = 0; i < GUARD_STAGES; i++)
            json_array_append_new(stages,
                                  json_pack("{s:s, s:s}", "stage_id", guard_stage_ids[i], "covers",
                                            guard_say_stage(&release->plan, i, census.taking_part, arena)));
    }
    json_decref(census.readers);
    return json_pack("{s:b, s:s, s:s?, s:o, s:o}", "dry_run", 1, "outcome",
                     flag_release_outcome_names[release->outcome], "plan_id",
                     release->outcome == FLAG_RELEASE_RUNS ? release->plan.plan_id : NULL, "stages", stages,
                     "notes", notes);
}

enum error_code view_flag_release_trial(struct view *self, const struct flags_release *request,
                                        const char *principal, struct plan_refusal *refusal,
                                        struct json_t **out, struct error *error)
{
    SCOPED_ARENA(arena, 4 * APPLY_PART_BYTES);
    struct flag_release release;
    struct apply apply = {.arena = &arena,
                          .index = view_index(self) + 1,
                          .time_ms = view_wall_ms(self),
                          .level = reader_meta(view_reader(self))->level,
                          .principal = principal,
                          .credential = "",
                          .request_id = "",
                          .body = refusal->body};
    json_t *json = flag_release_prepare(&apply, view_reader(self), request, &release)
                       ? trial_json(&apply, self, request, &release)
                       : NULL;
    refusal->code = apply.code;
    refusal->body = apply.body;
    return view_answer(self, json, out, error);
}

static const struct field stage_fields[] = {SHAPE_TEXT("stage_id"), SHAPE_TEXT("covers")};
static const struct schema stage_shape = SHAPE("flag release stage", stage_fields);
static const struct field trial_fields[] = {
    SHAPE_YES_NO("dry_run"),
    SHAPE_WORD("outcome", flag_release_outcome_names),
    SHAPE_TEXT("plan_id", .help = "that has this change already", OR_NULL),
    SHAPE_LIST("stages", stage_shape),
    SHAPE_TEXTS("notes", .help = "its readers, and what staging can't protect"),
};
const struct schema flag_release_trial_shape = SHAPE("flag release trial", trial_fields);

static const struct field hosts_fields[] = {
    SHAPE_COUNT("hosts"),
    SHAPE_COUNT("unmet", .help = "hosts on which the flag has its safe value because of `needs`"),
    SHAPE_TEXT("message", .help = "names the first of them", OR_NULL),
};
const struct schema flag_hosts_shape = SHAPE("flag hosts", hosts_fields);
