/* One plan for people: its sentence, and why hosts have failed. A thousand hosts usually fail for one reason. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/attention/conditions.h"
#include "fsm/attention/plan_status.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

const char *release_name(const struct plan *plan, struct arena *arena)
{
    struct field_pair *labels;
    const size_t count = plan_find_scope(plan, arena, &labels);
    const char *name =
        text_same(plan->artifact.version, HOST_NO_VERSION)
            ? arena_printf(arena, "The removal of %s", plan->artifact.name)
            : arena_printf(arena, "%s %s", plan_stages_flags(plan) ? "The change of" : plan->artifact.name,
                           plan->artifact.version);
    return count == 0 || (plan_stages_flags(plan) && environment_suffix(plan->flags.keys[0]) != NULL)
               ? name
               : arena_printf(arena, "%s for %s", name, plan_labels_join(labels, count, arena));
}

static void put_scope(const struct plan *plan, struct arena *arena, json_t *object)
{
    struct field_pair *labels;
    const size_t count = plan_find_scope(plan, arena, &labels);
    json_object_update_new(object, json_pack("{s:s*}", "scope", plan_labels_join(labels, count, arena)));
}

#define REASONS_MAX 20u
#define NAMED_MAX   10u    /* hosts of one reason */
#define LOOKS_MAX   10000u /* at hosts that have failed: 0.1 s */

struct reason {
    const char *detail, *output; /* the output of its first host that has any */
    uint64_t hosts;
    const char *names[NAMED_MAX];
};

struct reasons {
    struct arena *arena;
    struct reason all[REASONS_MAX];
    uint32_t count, looks;
};

/* @return NULL: there is no room for another */
static struct reason *reason_of(struct reasons *self, const char *detail)
{
    for (uint32_t i = 0; i < self->count; i++)
        if (strcmp(self->all[i].detail, detail) == 0)
            return &self->all[i];
    if (self->count == REASONS_MAX)
        return NULL;
    self->all[self->count].detail = arena_printf(self->arena, "%s", detail);
    return &self->all[self->count++];
}

static bool count_failure(void *context, const struct plan_node *node)
{
    struct reasons *self = context;
    const char *output;
    SCOPED_ARENA(one, NODE_ARENA_BYTES);
    struct reason *reason = reason_of(self, words_failure(node->detail, &one, &output));
    if (reason != NULL && reason->output == NULL && output != NULL)
        reason->output = arena_printf(self->arena, "%s", output);
    if (reason != NULL && reason->hosts++ < NAMED_MAX)
        reason->names[reason->hosts - 1] = arena_printf(self->arena, "%s", node->node_id);
    return ++self->looks < LOOKS_MAX;
}

static int compare_reasons(const void *a, const void *b)
{
    const struct reason *x = a, *y = b;
    return x->hosts != y->hosts ? (x->hosts > y->hosts ? -1 : 1) : strcmp(x->detail, y->detail);
}

static json_t *reason_json(const struct reason *reason)
{
    json_t *names = json_array();
    for (uint32_t i = 0; i < NAMED_MAX && reason->names[i] != NULL; i++)
        json_array_append_new(names, json_string(reason->names[i]));
    return json_pack("{s:s, s:o, s:I, s:o}", "detail", reason->detail, "output", json_of_text(reason->output),
                     "hosts", (json_int_t)reason->hosts, "names", names);
}

/* The most frequent first. Its numbers add up to all hosts that have failed. */
static json_t *failures_json(struct view *view, const struct plan *plan, struct arena *arena)
{
    struct reasons reasons = {.arena = arena};
    struct reason rest = {.hosts = plan_sum(plan, NODE_REVERT_FAILED) + plan_sum(plan, NODE_FAILED)};
    json_t *failures = json_array();
    release_hosts(view, plan, NODE_REVERT_FAILED, count_failure, &reasons);
    release_hosts(view, plan, NODE_FAILED, count_failure, &reasons);
    qsort(reasons.all, reasons.count, sizeof reasons.all[0], compare_reasons);
    for (uint32_t i = 0; i < reasons.count; i++) {
        json_array_append_new(failures, reason_json(&reasons.all[i]));
        rest.hosts -= reasons.all[i].hosts < rest.hosts ? reasons.all[i].hosts : rest.hosts;
    }
    rest.detail = "not grouped: see the release's hosts";
    if (rest.hosts > 0)
        json_array_append_new(failures, reason_json(&rest));
    return failures;
}

struct output_search {
    json_t *shown;
    uint64_t rank;
    uint32_t looks;
};

/* A host that has failed tells the most, and then one of the stage in which the trouble showed. */
static bool choose_output(void *context, const struct plan_node *node)
{
    struct output_search *self = context;
    const uint64_t rank = node->has_failed                 ? UINT64_MAX
                          : node->stage == PLAN_STAGE_NONE ? 1
                                                           : node->stage + 2;
    if (node->output != NULL && rank > self->rank) {
        self->rank = rank;
        json_object_update_new(self->shown,
                               json_pack("{s:s, s:s}", "output", node->output, "output_host", node->node_id));
    }
    return ++self->looks < LOOKS_MAX;
}

static void put_output(struct view *view, const struct plan *plan, json_t *shown)
{
    static const enum node_state states[] = {NODE_FAILED, NODE_REVERT_FAILED, NODE_REVERTED};
    struct output_search search = {.shown = shown};
    for (size_t i = 0; i < sizeof states / sizeof states[0] && plan->phase == PLAN_ROLLED_BACK; i++)
        release_hosts(view, plan, states[i], choose_output, &search);
}

void finding_put_remedies(const struct finding *finding, json_t *object)
{
    if (finding->remedy_count > 0)
        json_object_set_new(object, "remedies", json_array());
    for (uint32_t i = 0; i < finding->remedy_count; i++)
        json_array_append_new(json_object_get(object, "remedies"), json_string(finding->remedies[i]));
}

json_t *release_verdict_json(struct view *view, const struct plan *plan, const struct finding *finding,
                             struct arena *arena)
{
    const struct attention_row row = finding_row(finding, arena);
    const struct condition_rule *rule = condition_rule(row.condition);
    const char *names[RELEASE_ACTIONS_MAX];
    const uint32_t count = release_list_actions(view, plan, finding, arena, names);
    json_t *actions = json_array();
    for (uint32_t i = 0; i < count; i++)
        json_array_append_new(actions, json_string(names[i]));
    json_t *json = json_pack(
        "{s:s, s:s, s:s?, s:s, s:s, s:o, s:b, s:o}", "subject", row.subject, "condition", rule->name, "rank",
        rule->rank == RANK_NONE ? NULL : attention_rank_names[rule->rank], "text", row.text, "detail",
        row.detail, "since", json_of_time(row.since_ms), "undo", finding->undo, "actions", actions);
    if (rule->rank != RANK_NONE && !plan_phase_terminal(plan->phase) &&
        release_undo_uninstalls(view, plan, arena))
        json_object_set_new(json, "undo_uninstalls", json_true());
    put_scope(plan, arena, json);
    return view_shown(view, json, "plan", plan->plan_id);
}

static json_t *blockers_json(uint64_t blockers)
{
    json_t *list = json_array();
    if (blockers & BLOCKED_BY(BLOCKER_ENDED))
        return list;
    for (enum plan_blocker blocker = 0; blocker < BLOCKER_COUNT; blocker++) {
        const struct blocker_rule *rule = blocker_rule(blocker);
        if (blockers & BLOCKED_BY(blocker))
            json_array_append_new(list, json_pack("{s:s, s:b, s:s}", "name", rule->name, "needs_person",
                                                  rule->needs_person, "text", rule->text));
    }
    return list;
}

static const char *const course_names[COURSE_COUNT] = {"none", "start", "continue", "wait", "rollback"};

static json_t *automatic_json(const struct plan_status *status)
{
    const struct monitor_signal *errors = &status->on_errors;
    return json_pack(
        "{s:s, s:s, s:o, s:s?, s:o}", "next", course_names[status->course], "on_errors",
        signal_action_names[errors->action], "error_limit_bps",
        errors->action == SIGNAL_NO_ACTION ? json_null() : json_integer((json_int_t)errors->limit),
        "on_deadline", status->deadline.wall_ms == 0 ? NULL : deadline_act_names[status->on_deadline],
        "deadline_at", json_of_time(status->deadline.wall_ms));
}

void attention_describe_plan(struct view *view, uint64_t now_ms, const struct host_answers *answers,
                             json_t *shown)
{
    struct plan plan;
    SCOPED_ARENA(arena, 2 * PLAN_ARENA_BYTES);
    if (plan_read(view_reader(view), json_string_value(json_object_get(shown, "plan_id")), &arena, &plan)) {
        const struct plan_status status =
            plan_status(view, &plan, (struct wall_time){now_ms}, answers, &arena);
        json_object_update_new(shown, release_verdict_json(view, &plan, &status.finding, &arena));
        finding_put_remedies(&status.finding, shown);
        json_object_set_new(shown, "failures", failures_json(view, &plan, &arena));
        put_output(view, &plan, shown);
        json_object_set_new(shown, "outcome",
                            json_of_text(status.outcome == RELEASE_OUTCOME_NONE
                                             ? NULL
                                             : release_outcome_names[status.outcome]));
        json_object_set_new(shown, "awaited", json_of_text(status.awaited));
        json_object_set_new(shown, "blockers", blockers_json(status.blockers));
        json_object_set_new(shown, "may_run", json_integer((json_int_t)status.may_run));
        json_object_set_new(shown, "automatic", automatic_json(&status));
    }
}

static const struct field blocker_fields[] = {
    SHAPE_TEXT("name", .help = "as in docs/reference/waits.md"),
    SHAPE_YES_NO("needs_person"),
    SHAPE_TEXT("text"),
};
const struct schema plan_blocker_shape = SHAPE("plan blocker", blocker_fields);

static const struct field automatic_fields[] = {
    SHAPE_WORD("next", course_names),
    SHAPE_WORD("on_errors", signal_action_names, .help = "the monitor's action, as of its last check"),
    SHAPE_COUNT("error_limit_bps", .help = "the error rate above which it acts", OR_NULL),
    SHAPE_WORD("on_deadline", deadline_act_names, .help = "if the stage's gates fail at its deadline",
               OR_NULL),
    SHAPE_TIME("deadline_at", OR_NULL),
};
const struct schema plan_automatic_shape = SHAPE("plan automatic", automatic_fields);

static const struct field failure_fields[] = {
    SHAPE_TEXT("detail", .help = "the reason, as hosts give it"),
    SHAPE_TEXT("output", .help = "the last lines of one of their workers", OR_NULL),
    SHAPE_COUNT("hosts"),
    SHAPE_TEXTS("names", .help = "the first ten"),
};
const struct schema plan_failure_shape = SHAPE("plan failure", failure_fields);
