/* The commands that start, stop and resume a restart. Changes of settings start, stop and resume in the same way. */
#include <string.h>

#include "base/revision.h"
#include "fsm/answers.h"
#include "fsm/commands.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/stored/conversion.h"
#include "fsm/rollout/commands/start_plans.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/stages/stages.h"

static void answer_with(struct apply *apply, const struct restart *self, struct bytes *answer)
{
    const struct environments all = environments_read(apply_reader(apply), apply->arena);
    value_map(answer, 3u + (all.count > 0));
    value_text(answer, "artifact", self->request.artifact);
    value_text(answer, "phase", restart_phase_names[self->phase]);
    value_text(answer, "restart_id", self->restart_id);
    if (all.count > 0)
        value_text(answer, "scope",
                   arena_printf(apply->arena, "%s=%s", all.label,
                                self->environment != NULL ? self->environment : all.names[PRODUCTION]));
}

static const char *labels_text(struct arena *arena, const struct restart_request *request)
{
    const char *text = request->label_count == 0 ? "any" : "";
    for (size_t i = 0; i < request->label_count; i++)
        text = arena_printf(arena, "%s%s%s=%s", text, i == 0 ? "" : ",", request->labels[i].key,
                            request->labels[i].value);
    return arena_text(arena, text, utf8_fit(text, REASON_BYTES_MAX));
}

/* --- starting one --- */

void restart_take_over(struct apply *apply, const char *artifact)
{
    if (apply->level >= LEVEL_8)
        older_convert(apply, artifact);
}

/* Since level 8, a change of settings replaces another, as a release does. It must not cancel an undo, unless it is the undo of that. */
static bool is_held_up_by(const struct apply *apply, const struct restart_request *request,
                          const struct restart *rival)
{
    if (rival->phase != RESTART_RUNNING || rival->is_automatic ||
        (request->is_undo && !rival->request.is_undo))
        return false;
    const bool gives_it_up =
        request->is_undo && !revisions_are_same(request->revision, rival->request.revision);
    return apply->level < LEVEL_8 || request->revision == NULL ||
           (rival->request.is_undo && rival->is_at_work && !gives_it_up);
}

static bool check_start(struct apply *apply, const struct restart_request *request,
                        const struct restarts *rivals)
{
    struct host host;
    if (!apply_named(apply, "restarting workers"))
        return false;
    for (const struct restart *rival = rivals->all; rival < rivals->all + rivals->count; rival++) {
        if (!is_held_up_by(apply, request, rival))
            continue;
        const char *name = restart_scoped_name(rival, apply->arena);
        apply_refuse(
            apply, RESULT_RESTART_PHASE,
            "%s of \"%s\" by %s is still running; wait for its end, or stop it%s",
            apply->level < LEVEL_8 || request->revision == NULL ? "a restart" : "an undo of the settings",
            name, rival->started_by,
            apply->level < LEVEL_8
                ? ""
                : arena_printf(apply->arena, ": autonomy fleet restarts stop %s --id %s --reason REASON",
                               request->artifact, rival->restart_id));
        return false;
    }
    if (request->host_id != NULL && !(host_read(apply_reader(apply), request->host_id, apply->arena, &host) &&
                                      restart_concerns(apply_reader(apply), request, &host))) {
        apply_refuse(apply, RESULT_HOST_NOT_FOUND, "no host \"%s\" has %s; see autonomy fleet list",
                     request->host_id, request->artifact);
        return false;
    }
    if (!request->is_undo &&
        start_read_ids(apply_reader(apply), start_busy_key(request->artifact), apply->arena).count >=
            START_BUSY_MAX) {
        apply_refuse(
            apply, RESULT_RESTART_PHASE,
            "%s has %u unfinished restarts and changes of settings, and takes no more; see autonomy status",
            request->artifact, START_BUSY_MAX);
        return false;
    }
    return policy_permit_restart(apply, request);
}

static void replace_plan(struct apply *apply, struct plan *plan, void *successor)
{
    start_plan_retire(apply, plan, successor);
}

void restart_launch(struct apply *apply, const struct restart_request *request, restart_record_fn *record,
                    void *context)
{
    const struct reader reader = apply_reader(apply);
    const struct restarts rivals = restart_find_rivals(reader, request, apply->arena);
    struct plan plan;
    if (!check_start(apply, request, &rivals))
        return;
    const struct restart begun = {
        .request = *request,
        .restart_id = start_plan_choose_id(apply),
        .started_by = apply->principal,
        .environment = environment_suffix(environment_name_in(reader, request->artifact, request->labels,
                                                              request->label_count, apply->arena))};
    if (apply->level < LEVEL_8) {
        older_begin_restart(apply, &begun, &rivals, record, context);
        return;
    }
    record(context, &begun);
    for (uint32_t i = 0; i < rivals.count; i++)
        plan_with(apply, rivals.all[i].restart_id, replace_plan, (void *)(uintptr_t)begun.restart_id);
    start_plan_make(apply, &begun, &plan);
    restart_note_newest(apply, &begun);
    plan_save(apply, &plan);
}

static void record_start(void *context, const struct restart *begun)
{
    struct apply *apply = context;
    const struct restart_request *request = &begun->request;
    struct field_pair fields[] = {{"healthy_seconds", apply_number(apply, request->healthy_seconds)},
                                  {"labels", labels_text(apply->arena, request)},
                                  {"max_parallel", apply_number(apply, request->max_parallel)},
                                  {"restart_id", begun->restart_id},
                                  {"host", request->host_id}};
    apply_record_attempt(apply, fields, sizeof fields / sizeof fields[0] - (request->host_id == NULL));
    answer_with(apply, begun, apply_created(apply));
}

static void start_restart(struct apply *apply, const void *body)
{
    const struct reader reader = apply_reader(apply);
    const struct restart_request request = restart_complete(reader, body, apply->arena);
    restart_take_over(apply, request.artifact);
    apply_attempt(
        apply, AUDIT_ROLLOUT, EVENT_FLEET_RESTART_STARTED, "restart", "artifact",
        environment_name_in(reader, request.artifact, request.labels, request.label_count, apply->arena),
        request.reason);
    restart_launch(apply, &request, record_start, apply);
}

const struct command_type fleet_restart_command = {
    .number = 160,
    .name = "fleet.restart",
    .schema = &restart_request_schema,
    .handler = start_restart,
    .answer = &restart_changed_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_NEW_RESTART,
    .safety = COMMAND_TERMINAL,
};

/* --- stopping and resuming --- */

static const struct field verb_fields[] = {
    ROW(restart_verb, artifact, FIELD_NAME, .required = true),
    ROW(restart_verb, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
    SCOPE_ROW(restart_verb),
    ROW(restart_verb, restart_id, FIELD_NAME, .omit_empty = true, .level = LEVEL_8,
        .help = "which one; by default the one that runs, or the newest that has stopped"),
};
static const struct schema verb_schema = SCHEMA("fleet.restart verb", struct restart_verb, verb_fields);

/* @return false after a refusal */
static bool find_for_verb(struct apply *apply, const struct restart_verb *verb, bool stops,
                          struct restart *out)
{
    const enum restart_phase from = stops ? RESTART_RUNNING : RESTART_STOPPED;
    struct restart_verb which = *verb;
    which.wants_stopped = !stops;
    if (!environment_check_scope(apply, verb->scope, verb->scope_count))
        return false;
    if (!restart_find(apply_reader(apply), &which, apply->arena, out))
        apply_refuse(apply, RESULT_RESTART_NOT_FOUND, "there is no restart of \"%s\"%s", verb->artifact,
                     verb->restart_id != NULL ? " with that id" : "");
    else if (out->phase != from && !out->may_continue && (stops || !out->has_continued))
        apply_refuse(apply, RESULT_RESTART_PHASE, "the restart of \"%s\" is %s; only one that is %s can %s",
                     verb->artifact, restart_phase_names[out->phase], restart_phase_names[from],
                     stops ? "stop" : "resume");
    else if (out->is_rolled_back)
        apply_refuse(
            apply, RESULT_RESTART_PHASE,
            "that change of settings was rolled back; to try it again, repeat autonomy settings set");
    else if (out->stop == STOP_FOR_GOOD)
        apply_refuse(apply, RESULT_RESTART_PHASE, "that restart has ended for good; start a new one");
    return !apply_refused(apply) && (stops || policy_permit_restart(apply, &out->request));
}

static void change_phase(struct apply *apply, const struct restart_verb *verb, bool stops)
{
    const char *event_name = stops ? EVENT_FLEET_RESTART_STOPPED : EVENT_FLEET_RESTART_RESUMED,
               *action = stops ? "stop" : "resume";
    struct restart restart;
    struct plan plan;
    restart_take_over(apply, verb->artifact);
    apply_attempt(apply, AUDIT_ROLLOUT, event_name, action, "artifact", verb->artifact, verb->reason);
    if (!find_for_verb(apply, verb, stops, &restart))
        return;
    if (apply->level < LEVEL_8) {
        older_change_phase(apply, &restart, verb, stops);
    } else if ((stops || !restart.has_continued) &&
               plan_read_any(apply_reader(apply), restart.restart_id, apply->arena, &plan)) {
        if (stops)
            start_plan_pause(apply, &plan, STOP_BY_PERSON,
                             arena_printf(apply->arena, "%s stopped it: %s", apply->principal, verb->reason));
        else if (!start_plan_resume(apply, &plan, verb->reason))
            return;
        restart.phase = plan.start.phase;
        restart_record_event(apply, &restart, event_name, action, AUDIT_SUCCESS, verb->reason);
        plan_save(apply, &plan);
    }
    answer_with(apply, &restart, apply_answer(apply));
}

static void stop_restart(struct apply *apply, const void *body)
{
    change_phase(apply, body, true);
}

const struct command_type fleet_restart_stop_command = {
    .number = 161,
    .name = "fleet.restart.stop",
    .schema = &verb_schema,
    .handler = stop_restart,
    .answer = &restart_changed_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_RESTART,
    .safety = COMMAND_REVERSIBLE,
};

static void resume_restart(struct apply *apply, const void *body)
{
    change_phase(apply, body, false);
}

const struct command_type fleet_restart_resume_command = {
    .number = 162,
    .name = "fleet.restart.resume",
    .schema = &verb_schema,
    .handler = resume_restart,
    .answer = &restart_changed_shape,
    .permission = PERMISSION_WRITE_PLANS,
    .touches = TOUCHES_RESTART,
    .safety = COMMAND_REVERSIBLE,
};

/* --- changes of the cluster that a running restart holds up --- */

struct search {
    struct apply *apply;
    const struct environments *before, *after; /* NULL: restarts in all environments are meant */
    struct search_hit {
        struct search_hit *next;
        const char *name, *restart_id;
    } *hits;
    const char *running; /* the scoped name of one */
};

static void note_restart(void *context, const struct restart *restart, struct arena *arena)
{
    struct search *self = context;
    const char *name = restart_scoped_name(restart, arena);
    const uint32_t environment = self->before != NULL ? environment_of_name(self->before, name) : PRODUCTION;
    if (self->before != NULL && (environment == PRODUCTION || environment >= self->before->count ||
                                 environments_keep(self->before, self->after, environment)))
        return;
    struct search_hit *hit = arena_new(self->apply->arena, sizeof *hit);
    *hit = (struct search_hit){self->hits, arena_printf(self->apply->arena, "%s", name),
                               arena_printf(self->apply->arena, "%s", restart->restart_id)};
    self->hits = hit;
    self->running = restart->phase == RESTART_RUNNING ? hit->name : self->running;
}

bool restart_follow_environments(struct apply *apply, const struct environments *before,
                                 const struct environments *after)
{
    struct search search = {.apply = apply, .before = before, .after = after};
    if (apply->level < LEVEL_8)
        return older_follow_environments(apply, before, after);
    restart_visit_all(apply_reader(apply), note_restart, &search);
    if (search.running != NULL)
        apply_refuse(apply, RESULT_RESTART_PHASE,
                     "a restart of \"%s\" is still running; wait for its end, or stop it", search.running);
    for (const struct search_hit *hit = search.hits; hit != NULL && search.running == NULL; hit = hit->next) {
        plan_with(apply, hit->restart_id, replace_plan, (void *)(uintptr_t)hit->restart_id);
        start_write_ids(apply, start_newest_key(hit->name), &(struct start_ids){.count = 0});
    }
    return search.running == NULL;
}

bool restart_permit_raise(struct apply *apply)
{
    struct search search = {.apply = apply};
    restart_visit_all(apply_reader(apply), note_restart, &search);
    if (search.running != NULL)
        apply_refuse(apply, RESULT_RESTART_PHASE,
                     "a restart or change of settings of \"%s\" is still running; wait for its end, or stop "
                     "it: autonomy fleet restarts stop %s --reason REASON",
                     search.running, environment_spell(apply_reader(apply), search.running, apply->arena));
    return search.running == NULL;
}
