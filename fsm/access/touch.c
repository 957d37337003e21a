/* Checks what a command touches against the limits of its sender's role. `touches` in the command's row picks the check.
 * Something that doesn't exist passes, because the handler refuses it. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "fsm/access/limit.h"
#include "fsm/access/roles.h"
#include "fsm/commands.h"
#include "fsm/environment.h"
#include "fsm/flags/flag.h"
#include "fsm/flags/flag_undo.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/flags/staging.h"
#include "fsm/fleet/host.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/incident/incident.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/commands/flag_release.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/rollback/rollback.h"
#include "fsm/rollout/storage/storage.h"

#define NO_PART "this is neither a rollout nor a flag"

struct touch {
    struct reader reader;
    struct arena *arena;
    const struct limits *limits;
    const struct command_type *type;
    const void *body;
};
/** @return as touch_beyond() */
typedef const char *beyond_fn(const struct touch *self);

static const char *text_of(const struct touch *self, const char *name)
{
    const struct field *field = schema_field(self->type->schema, name);
    const char *text;
    CHECK(field != NULL, "%s has no %s", self->type->name, name);
    memcpy((void *)&text, (const char *)self->body + field->offset, sizeof text);
    return text != NULL ? text : "";
}

/* --- flags and kill switches --- */

static const char *flag_beyond(const struct touch *self, const char *key)
{
    if (strcmp(key, FLAG_DISABLE_NEW) == 0) /* the switch of that name */
        return limits_cover_prefix(self->limits, "") ? NULL : FLAG_DISABLE_NEW " covers all flags";
    return limits_cover_flag(self->limits, key) ? NULL
                                                : arena_printf(self->arena, "this changes the flag %s", key);
}

/* @param name  scoped */
static const char *value_beyond(const struct touch *self, const char *name)
{
    const struct environments all = environments_read(self->reader, self->arena);
    const char *key = environment_strip(name, self->arena), *suffix = environment_suffix(name);
    if (all.count == 0 || flag_is_read_by_cluster(key))
        return flag_beyond(self, key);
    const struct field_pair environment = {all.label, suffix != NULL ? suffix : all.names[PRODUCTION]};
    return limits_cover_value(self->limits, key, &environment)
               ? NULL
               : arena_printf(self->arena, "this changes the flag %s in %s", key, environment.value);
}

static const char *name_in_scope(const struct touch *self, const char *key)
{
    return environment_name_in_body(self->reader, key, self->type->schema, self->body, self->arena);
}

/* All environments share production's definition. */
static const char *definition_beyond(const struct touch *self, const char *key)
{
    const char *name = name_in_scope(self, key);
    return environment_suffix(name) != NULL && reader_meta(self->reader)->level >= LEVEL_8
               ? value_beyond(self, name)
               : flag_beyond(self, key);
}

static const char *one_flag(const struct touch *self)
{
    return value_beyond(self, name_in_scope(self, text_of(self, "key")));
}

static const char *one_definition(const struct touch *self)
{
    return definition_beyond(self, text_of(self, "key"));
}

static const char *set_flags(const struct touch *self)
{
    const struct flags_set *body = self->body;
    const char *beyond = NULL;
    for (size_t i = 0; i < body->change_count && beyond == NULL; i++)
        beyond = value_beyond(self, name_in_scope(self, body->changes[i].key));
    return beyond;
}

static const char *imported_flags(const struct touch *self)
{
    const struct flags_import *body = self->body;
    const char *beyond = NULL;
    for (size_t i = 0; i < body->flag_count && beyond == NULL; i++)
        beyond = definition_beyond(self, body->flags[i].key);
    return beyond;
}

static const char *flags_beyond(const struct touch *self, const char *const *keys, size_t count)
{
    const char *beyond = NULL;
    for (size_t i = 0; i < count && beyond == NULL; i++)
        beyond = value_beyond(self, keys[i]);
    return beyond;
}

/* Taking a definition back needs the right to define. Stopping a change that is still staged doesn't, since nothing shared has changed. */
static const char *restored_beyond(const struct touch *self, const char *const *keys, size_t count)
{
    const char *beyond = flags_beyond(self, keys, count);
    if (reader_meta(self->reader)->level < LEVEL_8)
        return beyond;
    const struct staging staging = staging_read(self->reader, self->arena);
    for (size_t i = 0; i < count && beyond == NULL; i++)
        if (staging_find_flag(&staging, keys[i]) == NULL &&
            flag_undo_redefines(self->reader, keys[i], self->arena) && flag_beyond(self, keys[i]) != NULL)
            beyond = arena_printf(
                self->arena, "this takes back the definition of the flag %s, which all environments share",
                keys[i]);
    return beyond;
}

static const char *released_flags(const struct touch *self)
{
    const struct flags_release *body = self->body;
    const char *beyond = NULL, *key;
    for (size_t i = 0; (key = flag_release_key(body, i)) != NULL && beyond == NULL; i++)
        beyond = i < body->change_count ? value_beyond(self, name_in_scope(self, key))
                                        : definition_beyond(self, key);
    return beyond;
}

static const char *undone_flags(const struct touch *self)
{
    const char **keys = NULL;
    const size_t count =
        flag_undo_find_keys(self->reader, name_in_scope(self, text_of(self, "key")), self->arena, &keys);
    return count > 0 ? restored_beyond(self, keys, count) : one_flag(self);
}

static const char *scope_beyond(const struct touch *self, const struct kill_switch *scope)
{
    const char *covered = NULL;
    if (scope->all && !limits_cover_prefix(self->limits, ""))
        covered = "all flags";
    else if (scope->prefix != NULL && !limits_cover_prefix(self->limits, scope->prefix))
        covered = arena_printf(self->arena, "%s*", scope->prefix);
    for (size_t i = 0; i < scope->flag_count && covered == NULL; i++)
        if (!limits_cover_flag(self->limits, scope->flags[i]))
            covered = scope->flags[i];
    for (size_t i = 0; i < scope->artifact_count && covered == NULL; i++)
        if (!limits_cover_rollout(self->limits, scope->artifacts[i], NULL, 0))
            covered = arena_printf(self->arena, "releases of %s", scope->artifacts[i]);
    return covered ? arena_printf(self->arena, "the kill switch %s covers %s", scope->name, covered) : NULL;
}

static const char *switch_beyond(const struct touch *self, const char *name)
{
    struct kill_switch found;
    return kill_switch_read(self->reader, name, self->arena, &found) ? scope_beyond(self, &found) : NULL;
}

static const char *one_switch(const struct touch *self)
{
    return switch_beyond(self, text_of(self, "name"));
}

static const char *defined_switch(const struct touch *self)
{
    const struct switch_define *body = self->body;
    const struct kill_switch scope = {.name = body->name,
                                      .flags = body->flags,
                                      .flag_count = body->flag_count,
                                      .prefix = body->prefix,
                                      .all = body->all,
                                      .artifacts = body->artifacts,
                                      .artifact_count = body->artifact_count};
    const char *before = switch_beyond(self, body->name);
    if (!limits_cover_prefix(self->limits, "") && !limits_name_artifact(self->limits, body->name) &&
        plan_newest(self->reader, body->name, self->arena) != NULL)
        return arena_printf(self->arena, "monitors of the artifact %s activate the switch of that name",
                            body->name);
    return before != NULL ? before : scope_beyond(self, &scope);
}

static const char *deleted_switch(const struct touch *self)
{
    return limits_cover_prefix(self->limits, "")
               ? NULL
               : "a monitor whose kill switch is deleted activates " FLAG_DISABLE_NEW;
}

/* --- plans and restarts --- */

static const char *hosts_in_words(struct arena *arena, const struct plan_target *target)
{
    const char *labels = "";
    if (target->node_count > 0)
        return "hosts by name";
    for (size_t i = 0; i < target->label_count; i++)
        labels = arena_printf(arena, "%s%s%.64s=%.64s", labels, i > 0 ? "," : "", target->labels[i].key,
                              target->labels[i].value);
    if (target->label_count > 0)
        return arena_printf(arena, "hosts with %.*s", (int)utf8_fit(labels, NAME_BYTES_MAX), labels);
    return target->percent % 100 != 0 ? arena_printf(arena, "%" PRIu64 "%% of all hosts", target->percent)
                                      : "all hosts";
}

/** @param what  "this plan" @param part  "the stage canary" */
static const char *target_beyond(const struct touch *self, const char *artifact,
                                 const struct plan_target *target, const char *what, const char *part)
{
    if (limits_cover_rollout(self->limits, artifact, target->labels, target->label_count))
        return NULL;
    if (!limits_name_artifact(self->limits, artifact))
        return arena_printf(self->arena, "%s is for %s", what, artifact);
    return arena_printf(self->arena, "%s goes to %s", part, hosts_in_words(self->arena, target));
}

static const char *stage_beyond(const struct touch *self, const char *artifact,
                                const struct plan_stage_spec *stage)
{
    return target_beyond(
        self, artifact, &stage->target, "this plan",
        text_given(stage->stage_id) ? arena_printf(self->arena, "the stage %s", stage->stage_id) : "a stage");
}

static const char *plan_beyond(const struct touch *self, const char *plan_id)
{
    struct plan plan;
    const char *beyond = NULL;
    if (!plan_read_alone(self->reader, plan_id, self->arena, &plan))
        return NULL;
    if (plan_stages_flags(&plan))
        return (plan.phase == PLAN_COMPLETED ? restored_beyond : flags_beyond)(self, plan.flags.keys,
                                                                               plan.flags.key_count);
    for (size_t i = 0; i < plan.stage_count && beyond == NULL; i++)
        beyond = stage_beyond(self, plan.artifact.name, &plan.stages[i].spec);
    return beyond;
}

/** @param undo  only plans of this undo count; 0: all do */
static const char *others_beyond(const struct touch *self, const char *const *plan_ids, size_t count,
                                 uint64_t undo)
{
    const char *beyond = NULL;
    for (size_t i = 0; i < count && beyond == NULL; i++) {
        struct plan plan;
        struct touch other = *self;
        SCOPED_ARENA(one, 2 * PLAN_ARENA_BYTES);
        other.arena = &one;
        if (name_valid(plan_ids[i]) && plan_read_alone(self->reader, plan_ids[i], &one, &plan) &&
            (undo == 0 || plan.budget.undo == undo))
            beyond = plan_beyond(&other, plan_ids[i]);
        if (beyond != NULL)
            beyond = arena_printf(self->arena, "%s (plan %s)", beyond, plan_ids[i]);
    }
    return beyond;
}

/** The plans of one undo are rolled back, paused and resumed together. */
static const char *one_plan(const struct touch *self)
{
    const char *beyond = plan_beyond(self, text_of(self, "plan_id")), *plan_ids[PLAN_STARTED_MAX];
    struct plan plan;
    if (beyond != NULL)
        return beyond;
    if (self->type == &rollout_recover_command) {
        const struct plan_recover *body = self->body;
        return others_beyond(self, body->with_plans, body->with_plan_count, 0);
    }
    if ((self->type != &rollout_pause_command && self->type != &rollout_resume_command) ||
        !plan_read_alone(self->reader, text_of(self, "plan_id"), self->arena, &plan) || plan.budget.undo == 0)
        return NULL;
    const uint32_t count =
        plan_started(self->reader, plan.artifact.name, self->arena, PLAN_STARTED_MAX, plan_ids);
    return others_beyond(self, plan_ids, count, plan.budget.undo);
}

static bool is_outside_production(const struct touch *self, const struct plan_create *body)
{
    struct plan plan = {.stages = arena_new(self->arena, (body->stage_count + 1) * sizeof *plan.stages),
                        .stage_count = body->stage_count};
    const struct environments all = environments_read(self->reader, self->arena);
    for (size_t i = 0; i < body->stage_count; i++)
        plan.stages[i].spec = body->stages[i];
    return plan_environment(&all, &plan) != PRODUCTION;
}

/** A monitor that rolls back activates a kill switch. The one that is named like the artifact is there for that. */
static const char *monitor_beyond(const struct touch *self, const struct plan_create *body)
{
    struct monitor_settings settings = {0};
    struct error error = {0};
    if (!monitor_is_given(body->monitor) || is_outside_production(self, body) ||
        monitor_settings_read(body->monitor, self->arena, &settings, &error) != ERROR_OK ||
        (body->guard.prove_seconds != 0 && settings.kill_switch == NULL))
        return NULL;
    const char *name = monitor_switch(self->reader, &settings, body->artifact.name, self->arena);
    if (name == NULL || (strcmp(name, body->artifact.name) == 0 && strcmp(name, FLAG_DISABLE_NEW) != 0) ||
        switch_beyond(self, name) == NULL)
        return NULL;
    return arena_printf(
        self->arena,
        "this plan's monitor would activate the kill switch %s. Give the monitor `switch: none`, or "
        "have a switch with the name %s defined",
        name, body->artifact.name);
}

static const char *new_plan(const struct touch *self)
{
    const struct plan_create *body = self->body;
    const char *beyond = NULL;
    for (size_t i = 0; i < body->stage_count && beyond == NULL; i++)
        beyond = stage_beyond(self, body->artifact.name, &body->stages[i]);
    return beyond != NULL ? beyond : monitor_beyond(self, body);
}

static const char *rolled_back(const struct touch *self)
{
    const struct rollback_target *target = rollback_target_find(text_of(self, "target"));
    struct rollback_resource resource;
    if (target == NULL || (target->object != ROLLBACK_PLAN && target->object != ROLLBACK_STAGE))
        return NO_PART;
    return rollback_resource_parse(target, text_of(self, "resource"), self->arena, &resource)
               ? plan_beyond(self, resource.plan_id)
               : NULL;
}

static const char *restart_beyond(const struct touch *self, const struct restart_request *request)
{
    const struct restart_request reach = restart_narrow(self->reader, request, self->arena);
    struct host host = {.labels = reach.labels, .label_count = reach.label_count};
    if (request->host_id != NULL)
        (void)host_read(self->reader, request->host_id, self->arena, &host);
    const struct plan_target target = {.labels = host.labels, .label_count = host.label_count};
    return target_beyond(self, request->artifact, &target, "this restart", "this restart");
}

static const char *one_restart(const struct touch *self)
{
    struct restart_verb which = *(const struct restart_verb *)self->body;
    struct restart found;
    which.wants_stopped = self->type == &fleet_restart_resume_command;
    return restart_find(self->reader, &which, self->arena, &found) ? restart_beyond(self, &found.request)
                                                                   : NULL;
}

static const char *one_artifact(const struct touch *self)
{
    const char *name = self->body;
    return limits_name_artifact(self->limits, name) ? NULL
                                                    : arena_printf(self->arena, "this is for %s", name);
}

static const char *host_and_artifact(const struct touch *self)
{
    struct host host;
    const char *artifact = text_of(self, "artifact"), *host_id = text_of(self, "host_id");
    if (!host_read(self->reader, host_id, self->arena, &host))
        host = (struct host){0};
    return limits_cover_rollout(self->limits, artifact, host.labels, host.label_count)
               ? NULL
               : arena_printf(self->arena, "this is for %s on %s", artifact, host_id);
}

static const char *start_beyond(const struct touch *self, const struct restart_request *body)
{
    const char *beyond = restart_beyond(self, body);
    const struct restart_request request = restart_complete(self->reader, body, self->arena);
    const struct restarts before = restart_find_rivals(self->reader, &request, self->arena);
    for (uint32_t i = 0; i < before.count && beyond == NULL; i++)
        if ((before.all[i].phase == RESTART_STOPPED ||
             (body->is_undo && before.all[i].phase == RESTART_RUNNING)) &&
            before.all[i].stop != STOP_FOR_GOOD && restart_beyond(self, &before.all[i].request) != NULL)
            return arena_printf(self->arena, "this would replace a %s restart of other hosts",
                                restart_phase_names[before.all[i].phase]);
    return beyond;
}

static const char *new_restart(const struct touch *self)
{
    return start_beyond(self, self->body);
}

static const char *changed_settings(const struct touch *self)
{
    const struct settings_request *body = self->body;
    return start_beyond(self, &(struct restart_request){.artifact = body->artifact,
                                                        .labels = body->labels,
                                                        .label_count = body->label_count,
                                                        .revision = REVISION_NONE,
                                                        .is_undo = self->type == &settings_undo_command});
}

/* --- incidents: anyone with the role may write down what they see, but closes only what is theirs --- */

static const char *nothing(const struct touch *self)
{
    (void)self;
    return NULL;
}

static bool covers_attachment(const struct touch *self, const struct attachment *attachment)
{
    const char *name;
    if ((name = attachment_thing(attachment, THING_PLAN)) != NULL)
        return plan_beyond(self, name) == NULL;
    if ((name = attachment_thing(attachment, THING_SWITCH)) != NULL)
        return switch_beyond(self, name) == NULL;
    return (name = attachment_thing(attachment, THING_FLAG)) == NULL || flag_beyond(self, name) == NULL;
}

bool touch_covers_attachment(struct apply *apply, const struct attachment *attachment)
{
    struct apply_part part;
    struct rights rights;
    struct limits limits;
    apply_part_begin(apply, &part);
    const struct touch self = {.reader = apply_reader(apply), .arena = apply->arena, .limits = &limits};
    (void)rights_read(self.reader, self.arena, apply->principal, apply->credential, &rights);
    const bool covers = !rights_limit(self.arena, &rights, PERMISSION_INCIDENTS, &limits) ||
                        covers_attachment(&self, attachment);
    apply_part_end(apply, &part);
    return covers;
}

static const char *closed_incident(const struct touch *self)
{
    struct incident found;
    if (!incident_find(self->reader, text_of(self, "incident_id"), self->arena, &found))
        return NULL;
    for (size_t i = 0; i < found.attached_count; i++)
        if (!found.attached[i].is_context && !covers_attachment(self, &found.attached[i]))
            return arena_printf(self->arena, "this incident is also about %s", found.attached[i].name);
    return NULL;
}

static const char *no_part(const struct touch *self)
{
    (void)self;
    return NO_PART;
}

/* --- the table --- */

static beyond_fn *const checks[] = {
    [TOUCHES_UNSTATED] = no_part,
    [TOUCHES_CLUSTER] = no_part,
    [TOUCHES_NOTHING] = nothing,
    [TOUCHES_FLAG] = one_flag,
    [TOUCHES_FLAG_DEFINITION] = one_definition,
    [TOUCHES_FLAGS] = set_flags,
    [TOUCHES_IMPORTED_FLAGS] = imported_flags,
    [TOUCHES_RELEASED_FLAGS] = released_flags,
    [TOUCHES_UNDONE_FLAGS] = undone_flags,
    [TOUCHES_SWITCH] = one_switch,
    [TOUCHES_DEFINED_SWITCH] = defined_switch,
    [TOUCHES_DELETED_SWITCH] = deleted_switch,
    [TOUCHES_PLAN] = one_plan,
    [TOUCHES_NEW_PLAN] = new_plan,
    [TOUCHES_ROLLBACK_TARGET] = rolled_back,
    [TOUCHES_RESTART] = one_restart,
    [TOUCHES_ARTIFACT] = one_artifact,
    [TOUCHES_HOST_ARTIFACT] = host_and_artifact,
    [TOUCHES_NEW_RESTART] = new_restart,
    [TOUCHES_SETTINGS] = changed_settings,
    [TOUCHES_ATTACHMENTS] = closed_incident,
};
static_assert(sizeof checks / sizeof checks[0] == TOUCHES_COUNT, "each kind has a check");

const char *touch_beyond(struct reader reader, struct arena *arena, const struct limits *limits,
                         const struct command_type *type, const void *body)
{
    const struct touch self = {
        .reader = reader, .arena = arena, .limits = limits, .type = type, .body = body};
    return checks[type->touches](&self);
}
