/* What `undo` would take back of an artifact, as readers see it. */
#include "fsm/rollout/view/undo_view.h"
#include "fsm/rollout/record/plan_target.h"

#include <jansson.h>
#include <string.h>

#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/answers.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/budget_view.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/wanted.h"

static json_t *plans_json(const struct undo *self)
{
    json_t *plans = json_array();
    for (uint32_t i = 0; i < self->count; i++)
        if (self->all[i].is_meant)
            json_array_append_new(plans, json_string(self->plans[i].plan_id));
    return plans;
}

static json_t *moves_json(const struct undo *self)
{
    json_t *moves = json_array();
    for (const struct undo_move *move = self->moves; move != NULL; move = move->next)
        json_array_append_new(moves, json_pack("{s:s, s:s, s:I}", "from", move->from, "to", move->to, "hosts",
                                               (json_int_t)move->hosts));
    return moves;
}

static json_t *choices_json(const struct undo *self)
{
    json_t *choices = json_array();
    for (int i = 1; i >= 0; i--)
        if (self->choices[i] != NULL)
            json_array_append_new(choices,
                                  json_pack("{s:s, s:s, s:I}", "version", self->choices[i]->version,
                                            "plan_id", self->choices[i]->plan->plan_id, "hosts",
                                            (json_int_t)undo_hosts_on(self, self->choices[i]->version)));
    return choices;
}

static const char *say_progress(const struct undo *self, const struct plan *plan)
{
    const struct destinations where =
        destinations_find(self->reader, plan, DESTINATIONS_ALL, DESTINATIONS_UNITS, self->arena);
    return destinations_message(self->reader, plan, &where, self->arena);
}

static json_t *taken_back_json(const struct undo *self, const char *asked)
{
    const bool is_named = asked != NULL || self->to != NULL;
    json_t *plans = json_array();
    for (uint32_t i = 0; i < self->count; i++) {
        const struct undo_plan *plan = &self->all[i];
        const uint64_t left = plan_exposed(plan->plan) + plan_sum(plan->plan, NODE_REVERT_OFFERED);
        if (plan->goes_on || plan == self->last || (plan->ended && is_named && plan->is_in_range))
            json_array_append_new(plans,
                                  json_pack("{s:s, s:s, s:s, s:o, s:b, s:I, s:s, s:b, s:b}", "plan_id",
                                            plan->plan->plan_id, "version", plan->version, "by",
                                            undo_actor(plan), "at", json_of_time(undo_taken_back_ms(plan)),
                                            "goes_on", (int)plan->goes_on, "hosts_left", (json_int_t)left,
                                            "message", say_progress(self, plan->plan), "can_hurry",
                                            plan->goes_on && plan->plan->revert.pace == REVERT_STAGED &&
                                                (!is_named || plan->is_in_range),
                                            "can_be_final",
                                            plan_is_withdrawn(plan->plan) && !plan->plan->budget.is_final &&
                                                (!is_named || plan->is_in_range)));
    }
    return plans;
}

static json_t *scopes_json(const struct undo *self)
{
    json_t *scopes = json_array(), *seen = json_object();
    for (uint32_t i = 0; i < self->count; i++) {
        const char *scope = self->all[i].is_meant ? undo_say_scope(&self->plans[i], self->arena) : NULL;
        if (scope == NULL || json_object_get(seen, scope) != NULL)
            continue;
        json_object_set_new(seen, scope, json_true());
        json_array_append_new(scopes, json_string(scope));
    }
    json_decref(seen);
    return scopes;
}

static json_t *missing_archives_json(const struct undo *self, const struct undo_request *request)
{
    json_t *list = json_array();
    for (const struct undo_archive *one = self->outlook.archives; one != NULL; one = one->next)
        if (one->lacking > 0 && request->has_archive != NULL &&
            !request->has_archive(request->context, self->artifact, one->sha256))
            json_array_append_new(list,
                                  json_pack("{s:s, s:I, s:I}", "version", one->version, "hosts",
                                            (json_int_t)one->hosts, "lacking", (json_int_t)one->lacking));
    return list;
}

static json_t *undo_json(struct undo *self, const struct undo_request *request)
{
    const char *asked = request->version, *refusal = undo_check_options(self, asked);
    if (refusal != NULL) /* no plan is named, so that a client can't act on it */
        *self = (struct undo){
            .reader = self->reader, .arena = self->arena, .artifact = self->artifact, .all = self->all};
    json_t *json =
        json_pack("{s:s, s:s?, s:o, s:o, s:s?, s:b, s:s?, s:s?, s:o, s:o}", "artifact", self->artifact,
                  "version", self->version, "plans", plans_json(self), "moves", moves_json(self), "effect",
                  self->version == NULL ? NULL : undo_effect(self), "complete", !self->is_cut, "refused",
                  refusal != NULL ? refusal : undo_refusal(self, asked), "question", undo_question(self),
                  "choices", choices_json(self), "taken_back", taken_back_json(self, asked));
    json_object_update_new(json,
                           json_pack("{s:o, s:s?, s:s?, s:n, s:s?, s:o, s:b}", "scopes", scopes_json(self),
                                     "if_staged", undo_say_pace(self, REVERT_STAGED), "if_immediate",
                                     undo_say_pace(self, REVERT_IMMEDIATE), "old_agents", "misreading",
                                     undo_say_misreading(self, asked), "missing_archives",
                                     missing_archives_json(self, request), "together", true));
    json_object_update_new(json, json_pack("{s:s*}", "lacks", budget_say_lacking(self->reader)));
    json_put(json, "if_not_final",
             json_string("A host on which the earlier version fails may return to this one, unless its "
                         "data was restored; --final forbids that."));
    self->despite_one_per = true;
    json_object_set_new(json, "if_despite_one_per", json_of_text(undo_say_pace(self, REVERT_STAGED)));
    if (undo_default_pace(self) == REVERT_STAGED)
        json_object_set_new(json, "pace", json_string(revert_pace_names[REVERT_STAGED]));
    return view_shown(self->reader.view, json, "what undo does to", self->artifact);
}

enum error_code view_undo(struct view *self, const char *artifact, const char *version, struct json_t **out,
                          struct error *error)
{
    return view_undo_with(self, artifact, &(struct undo_request){.version = version}, out, error);
}

enum error_code view_undo_with(struct view *self, const char *artifact, const struct undo_request *request,
                               struct json_t **out, struct error *error)
{
    if (request->version != NULL && request->to != NULL)
        return error_set(error, ERROR_INVALID, "to: give either this or version");
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    struct undo undo = {
        .reader = view_reader(self), .arena = &arena, .artifact = artifact, .to = request->to};
    if (request->labels != NULL &&
        !plan_labels_split(request->labels, undo.arena, &undo.labels, &undo.label_count))
        return error_set(error, ERROR_INVALID, "labels: give up to %u of KEY=VALUE, with commas between them",
                         PLAN_LABELS_MAX);
    if (name_valid(artifact))
        undo_look(&undo);
    enum error_code code = view_result(self, error);
    if (code == ERROR_OK && !undo.has_agents)
        code = error_set(error, ERROR_NOT_FOUND,
                         "no host with an agent has had a plan of artifact \"%.128s\" ", artifact);
    if (code == ERROR_OK) {
        undo_find(&undo, request->version);
        for (uint32_t i = 0; i < undo.count; i++)
            if (undo.all[i].is_meant)
                (void)policy_bind_rollback(undo.reader, &undo.plans[i], undo.arena);
        json_t *json = undo_json(&undo, request);
        code = view_result(self, error);
        if (code == ERROR_OK)
            *out = json;
        else
            json_decref(json);
    }
    return code;
}

static const struct field move_fields[] = {
    SHAPE_TEXT("from"),
    SHAPE_TEXT("to", .help = "the same version: they stay"),
    SHAPE_COUNT("hosts", .help = "and nodes without an agent"),
};
static const struct schema move_shape = SHAPE("undo move", move_fields);
static const struct field choice_fields[] = {
    SHAPE_TEXT("version"),
    SHAPE_TEXT("plan_id"),
    SHAPE_COUNT("hosts", .help = "that run it"),
};
static const struct schema choice_shape = SHAPE("undo choice", choice_fields);
static const struct field taken_back_fields[] = {
    SHAPE_TEXT("plan_id"),
    SHAPE_TEXT("version"),
    SHAPE_TEXT("by"),
    SHAPE_TIME("at", OR_NULL),
    SHAPE_YES_NO("goes_on", .help = "hosts that answer are on their way back"),
    SHAPE_COUNT("hosts_left", .help = "that aren't back yet"),
    SHAPE_TEXT("message", .help = "how far it is"),
    SHAPE_YES_NO("can_hurry", .help = "a staged rollback under way that this undo means"),
    SHAPE_YES_NO("can_be_final", .help = "this undo means it, and it isn't final yet"),
};
static const struct schema taken_back_shape = SHAPE("undo taken back", taken_back_fields);
static const struct field archive_fields[] = {
    SHAPE_TEXT("version"),
    SHAPE_COUNT("hosts", .help = "that would go there"),
    SHAPE_COUNT("lacking", .help = "those of them that would have to download it"),
};
static const struct schema archive_shape = SHAPE("undo archive", archive_fields);
static const struct field undo_fields[] = {
    SHAPE_TEXT("artifact"),
    SHAPE_TEXT("version",
               .help = "that would be taken back; null: none, or hosts are still on their way back", OR_NULL),
    SHAPE_TEXTS("plans", .help = "to roll back for that, the newest first"),
    SHAPE_WORD("pace", revert_pace_names, .help = "the default, if that is staged", OR_LEFT_OUT),
    SHAPE_LIST("moves", move_shape, .help = "where hosts would go"),
    SHAPE_TEXT("effect", .help = "the same in words", OR_NULL),
    SHAPE_YES_NO("complete", .help = "false: there are more hosts than were looked at for `moves`"),
    SHAPE_TEXT("refused", .help = "why it can't be taken back", OR_NULL),
    SHAPE_TEXT("question", .help = "to ask first, unless the version was given", OR_NULL),
    SHAPE_LIST("choices", choice_shape, .help = "the versions that may be meant"),
    SHAPE_LIST("taken_back", taken_back_shape, .help = "plans whose hosts go back, and the last rollback"),
    SHAPE_TEXTS("scopes", .help = "of the plans, in words"),
    SHAPE_TEXT("if_staged", .help = "the pace and the expected time, in words", OR_NULL),
    SHAPE_TEXT("if_despite_one_per", .help = "the same, if one_per is overridden", OR_NULL),
    SHAPE_TEXT("if_immediate", .help = "likewise", OR_NULL),
    SHAPE_TEXT("if_not_final", .help = "what a rollback without `final` allows", OR_LEFT_OUT),
    SHAPE_TEXT("old_agents", .help = "always null; see `lacks`", OR_NULL),
    BUDGET_LACKS_ROW,
    SHAPE_TEXT("misreading", .help = "why `version` is probably the one to return to", OR_NULL),
    SHAPE_LIST("missing_archives", archive_shape,
               .help = "uploads that hosts need, and that this node lacks"),
    SHAPE_YES_NO("together", .help = "one rollback can take all of the plans, in `with_plans`"),
};
const struct schema undo_shape = SHAPE("undo", undo_fields);
