#include "fsm/rollout/view/policy_view.h"

#include <jansson.h>

#include "base/schema/shape.h"
#include "fsm/access/roles.h"
#include "fsm/rollout/policy/policy.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/view/policy_coverage.h"

#define LABELS_ARENA_BYTES (64u * 1024u)
#define PAGE_ARENA_BYTES   (POLICIES_MAX * 32u * 1024u)

static const struct field coverage_fields[] = {
    SHAPE_COUNT("hosts", .help = "that have the labels"),
    SHAPE_COUNT("artifacts", .help = "that match the pattern, on those hosts"),
    SHAPE_TEXT("gap", .help = "why nothing is covered", OR_NULL),
};
static const struct schema coverage_shape = SHAPE("policy coverage", coverage_fields);

static json_t *coverage_json(const struct policy_coverage *coverage, struct arena *arena)
{
    return json_pack("{s:I, s:I, s:s?}", "hosts", (json_int_t)coverage->hosts, "artifacts",
                     (json_int_t)coverage->artifacts, "gap", policy_say_gap(coverage, arena));
}

static const struct field item_fields[] = {
    SHAPE_TEXT("name"),
    SHAPE_TEXT("summary", .help = "its settings in words"),
    SHAPE_STRUCT("policy", policy_schema),
    SHAPE_STRUCT("coverage", coverage_shape, .help = "only in the list of all policies", OR_LEFT_OUT),
};
static const struct schema item_shape = SHAPE("policy item", item_fields);
static const struct field page_fields[] = SHAPE_PAGE(item_shape);
const struct schema policy_page_shape = SHAPE("policy page", page_fields);

static json_t *item_json(const struct policy *policy, struct arena *arena)
{
    return json_pack("{s:s, s:s, s:o}", "name", policy->name, "summary", policy_say(policy, arena), "policy",
                     schema_to_json(&policy_schema, policy));
}

struct listing {
    struct arena arena;
    struct policy_coverage *rows;
    size_t count;
};

static json_t *list_policy(void *context, struct view *view, struct span key, struct span value,
                           struct arena *arena)
{
    struct listing *self = context;
    struct policy *policy = arena_new(&self->arena, sizeof *policy);
    (void)key;
    json_t *item =
        policy_unpack(view_reader(view), value, &self->arena, policy) ? item_json(policy, arena) : NULL;
    if (item != NULL)
        self->rows[self->count++].policy = policy;
    return item;
}

enum error_code view_policies(struct view *self, const struct page *page, json_t **out, struct error *error)
{
    const struct store_key prefix = policy_key("");
    struct listing list = {.count = 0};
    json_t *json = NULL;
    arena_init(&list.arena, PAGE_ARENA_BYTES);
    list.rows = arena_new(&list.arena, PAGE_LIMIT_MAX * sizeof *list.rows);
    const enum error_code code = view_page(self, &prefix, page, list_policy, &list, &json, error);
    policy_count_coverage(self, list.rows, list.count, true, &list.arena);
    for (size_t i = 0; code == ERROR_OK && i < list.count; i++)
        json_object_set_new(json_array_get(json_object_get(json, "items"), i), "coverage",
                            coverage_json(&list.rows[i], &list.arena));
    arena_done(&list.arena);
    return code == ERROR_OK ? view_answer(self, json, out, error) : code;
}

static const struct field setting_fields[] = {
    SHAPE_TEXT("setting"),
    SHAPE_TEXT("value", .help = "in words"),
    SHAPE_TEXT("kind", .help = "default or required; a setting may have a row of each"),
    SHAPE_TEXT("from", .help = "a policy's name, or (built in)"),
};
static const struct schema setting_shape = SHAPE("policy setting", setting_fields);
static const struct field rules_fields[] = {
    SHAPE_TEXT("required_by", .help = "one of the required policies", OR_NULL),
    SHAPE_TEXT("conflict", .help = "why no release to this scope can meet them all", OR_NULL),
    SHAPE_LIST("settings", setting_shape),
    SHAPE_LIST("policies", item_shape, .help = "all that apply"),
    SHAPE_STRUCT("coverage", coverage_shape,
                 .help = "of a policy with this name as its pattern, and these labels", OR_LEFT_OUT),
    SHAPE_YES_NO("lacks_responder", .help = "the cluster has roles, and no responder was ever named",
                 OR_LEFT_OUT),
};
const struct schema policy_rules_shape = SHAPE("policy rules", rules_fields);

static void add_row(json_t *rows, const char *setting, const char *value, bool is_required,
                    const struct policy *from)
{
    json_array_append_new(rows, json_pack("{s:s, s:s, s:s, s:s}", "setting", setting, "value", value, "kind",
                                          is_required ? "required" : "default", "from", from->name));
}

static json_t *rules_json(struct policy_rules *rules)
{
    json_t *rows = json_array(), *policies = json_array();
    struct arena *arena = &rules->arena;
    for (enum policy_setting i = 0; i < POLICY_SETTINGS; i++) {
        const struct policy *usual = rules->defaults[i], *least = rules->minimums[i];
        if (least != NULL)
            add_row(rows, policy_setting_names[i], policy_setting_say(&least->settings, i, arena), true,
                    least);
        if (usual != NULL &&
            (least == NULL || policy_setting_falls_short(&least->settings, &usual->settings, i)))
            add_row(rows, policy_setting_names[i], policy_setting_say(&usual->settings, i, arena), false,
                    usual);
    }
    for (const struct policy *one = rules->first; one != NULL; one = one->next) {
        json_array_insert_new(policies, 0, item_json(one, arena));
        if (one->after_count > 0)
            add_row(rows, "after", policy_say_labels(one->after, one->after_count, arena),
                    rules->required != NULL, one);
    }
    return json_pack("{s:s?, s:s?, s:o, s:o}", "required_by",
                     rules->required != NULL ? rules->required->name : NULL, "conflict", rules->conflict,
                     "settings", rows, "policies", policies);
}

enum error_code view_policy_rules(struct view *self, const char *artifact, const char *labels, json_t **out,
                                  struct error *error)
{
    struct plan_target scope = {0};
    struct policy_rules rules;
    SCOPED_ARENA(arena, LABELS_ARENA_BYTES);
    if (labels != NULL && !plan_labels_split(labels, &arena, &scope.labels, &scope.label_count))
        return error_set(error, ERROR_INVALID, "labels: give KEY=VALUE,...");
    policy_rules_init_scope(&rules, view_reader(self), artifact, &scope);
    const struct policy asked = {
        .pattern = artifact, .labels = scope.labels, .label_count = scope.label_count};
    struct policy_coverage coverage = {.policy = &asked};
    policy_count_coverage(self, &coverage, 1, true, &rules.arena);
    json_t *json = rules_json(&rules);
    json_object_set_new(json, "coverage", coverage_json(&coverage, &rules.arena));
    json_object_set_new(json, "lacks_responder",
                        json_boolean(reader_meta(view_reader(self))->role_holder_count > 0 &&
                                     !responders_are_named(view_reader(self))));
    policy_rules_done(&rules);
    return view_answer(self, json, out, error);
}

static const struct field trial_fields[] = {
    SHAPE_TEXTS(
        "notes",
        .help = "a sentence for each setting that is inherited, or that a policy has filled in or tightened"),
    SHAPE_STRUCT("prometheus", plan_prometheus_schema, .help = "the counters that will judge the release",
                 OR_LEFT_OUT),
};
const struct schema policy_trial_shape = SHAPE("policy trial", trial_fields);

json_t *policy_trial_json(const struct plan *plan)
{
    const struct plan_prometheus *counters = &plan->guard.spec.prometheus;
    if (plan->policy.notes == NULL)
        return NULL;
    json_t *notes = json_array();
    for (size_t i = 0; i < plan->policy.note_count; i++)
        json_array_append_new(notes, json_string(plan->policy.notes[i]));
    return json_pack("{s:o, s:o*}", "notes", notes, "prometheus",
                     counters->errors != NULL ? schema_to_json(&plan_prometheus_schema, counters) : NULL);
}
