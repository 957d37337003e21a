/* Shapes a new plan by its policies, and finds their objections to any plan. */
#include <string.h>

#include "fsm/fleet/host.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/policy/heritage.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"

/* --- settings --- */

/* @return NULL: the setting meets its minimum */
static const char *say_minimum(const struct policy_rules *rules, const struct policy_settings *settings,
                               enum policy_setting setting, struct arena *arena)
{
    const struct policy *least = rules->minimums[setting];
    if (least == NULL || !policy_setting_falls_short(settings, &least->settings, setting) ||
        (setting == POLICY_TENTH && settings->guard.max_parallel <= 1))
        return NULL;
    return arena_printf(arena, "policy %s requires %s: %s", (least->required ? least : rules->required)->name,
                        policy_setting_names[setting], policy_setting_say(&least->settings, setting, arena));
}

/* @return a note for the author; NULL: there is nothing to say */
static const char *shape_setting(const struct policy_rules *rules, const struct policy_settings *given,
                                 enum policy_setting setting, struct arena *arena,
                                 struct policy_settings *shaped)
{
    const struct policy *usual = rules->defaults[setting];
    if (usual != NULL && !policy_setting_is_given(given, setting) &&
        !policy_setting_is_dropped(&given->guard, setting)) {
        policy_setting_copy(&usual->settings, setting, arena, shaped);
        return usual == &policy_built_in
                   ? NULL
                   : arena_printf(arena, "policy %s sets %s: %s", usual->name, policy_setting_names[setting],
                                  policy_setting_say(shaped, setting, arena));
    }
    const char *minimum = say_minimum(rules, given, setting, arena);
    if (minimum != NULL)
        policy_setting_copy(&rules->minimums[setting]->settings, setting, arena, shaped);
    return minimum;
}

/* With --despite policy, a release gets only the one_per that it leaves out. */
static void shape_guard(const struct policy_rules *rules, struct plan *plan, struct plan_guard_spec *spec)
{
    struct policy_settings given = {*spec, plan->monitor.settings, plan->one_per}, shaped = given;
    const bool is_ignored = policy_is_ignored(spec);
    if (spec->prove_assumed)
        given.guard.prove_seconds = 0;
    for (enum policy_setting i = 0; i < POLICY_SETTINGS; i++) {
        if (!policy_fills_in(plan, i) ||
            (is_ignored && (rules->defaults[i] == NULL || policy_setting_is_given(&given, i))))
            continue;
        const char *note = shape_setting(rules, &given, i, plan->arena, &shaped);
        policy_add_note(plan, note);
        if (note != NULL && plan->level >= LEVEL_8)
            plan->policy.filled |= POLICY_BIT(i);
    }
    *spec = shaped.guard;
    if (spec->early_percent > spec->quarter_percent && !is_ignored) /* they may be two policies' */
        spec->early_percent = spec->quarter_percent;
    plan->monitor.settings = shaped.monitor;
    plan->one_per = shaped.one_per;
}

bool policy_shape_plan(struct apply *apply, struct reader reader, struct plan *plan)
{
    struct plan_guard_spec *spec = &plan->guard.spec;
    const bool inherits = plan->level >= LEVEL_8 && !plan_stages_flags(plan),
               names_none = inherits && text_same(plan->one_per, POLICY_NONE);
    struct policy_rules rules;
    policy_rules_init(&rules, reader, plan);
    const char *fault = inherits ? heritage_hand_down(reader, &rules, plan) : NULL;
    if (rules.first != NULL && plan_is_guarded(plan))
        shape_guard(&rules, plan, spec);
    policy_rules_done(&rules);
    plan->policy.drops_one_per = names_none && text_same(plan->one_per, POLICY_NONE);
    if (plan->policy.drops_one_per)
        plan->one_per = NULL;
    spec->prove_assumed = false;
    spec->without = NULL;
    spec->without_count = 0;
    if (fault != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "one_per", "%s", fault);
    return fault == NULL;
}

bool policy_bind_rollback(struct reader reader, struct plan *plan, struct arena *arena)
{
    struct policy_rules rules;
    if (reader_meta(reader)->level < LEVEL_8 || plan->one_per != NULL)
        return false;
    policy_rules_init(&rules, reader, plan);
    const struct policy *groups = rules.defaults[POLICY_ONE_PER];
    if (groups != NULL &&
        (!plan->policy.drops_one_per || (groups->required && !policy_is_ignored(&plan->guard.spec))))
        plan->one_per = arena_printf(arena, "%s", groups->settings.one_per);
    policy_rules_done(&rules);
    return plan->one_per != NULL;
}

static bool is_removal(const struct plan *plan)
{
    return strcmp(plan->artifact.version, HOST_NO_VERSION) == 0;
}

static const char *find_shortfall(const struct policy_rules *rules, const struct plan *plan)
{
    struct policy_settings settings = {plan->guard.spec, plan->monitor.settings, plan->one_per};
    const char *name = rules->required->name, *minimum = NULL;
    if (!plan_is_guarded(plan))
        return arena_printf(
            plan->arena, "policy %s allows only guarded releases, and this plan may reach its hosts", name);
    if (settings.guard.despite_count > 0 && !plan->policy.may_override)
        return arena_printf(plan->arena, "this plan's --despite is older than policy %s", name);
    if (policy_is_ignored(&settings.guard))
        return NULL;
    if (rules->conflict != NULL)
        return arena_printf(plan->arena, "%s, so their hosts need separate releases", rules->conflict);
    if (plan->artifact.sha256.bytes == 0 && !is_removal(plan))
        return arena_printf(plan->arena,
                            "policy %s requires a sha256, so that all hosts get the canary's file", name);
    settings.monitor.error_rate_bps = plan->guard.score.ceiling_bps;
    settings.guard.early_percent = guard_quota(&plan->guard.spec, 100, 1);
    settings.guard.quarter_percent = guard_quota(&plan->guard.spec, 100, 2);
    for (enum policy_setting i = 0; i < POLICY_SETTINGS && minimum == NULL; i++)
        minimum = say_minimum(rules, &settings, i, plan->arena);
    return minimum;
}

const char *policy_find_shortfall(struct reader reader, const struct plan *plan)
{
    struct policy_rules rules;
    policy_rules_init(&rules, reader, plan);
    const char *shortfall = rules.required != NULL ? find_shortfall(&rules, plan) : NULL;
    policy_rules_done(&rules);
    return shortfall;
}

/* --- the artifact's other plans --- */

static bool has_same_file(const struct plan *a, const struct plan *b)
{
    return a->artifact.sha256.bytes != 0 && span_equal(a->artifact.sha256, b->artifact.sha256);
}

/* @param count  of the artifact's other started plans, the newest first */
static const struct plan *read_siblings(struct reader reader, const struct plan *plan, struct arena *arena,
                                        size_t *count)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    const uint32_t started = plan_started(reader, plan->artifact.name, arena, PLAN_STARTED_MAX, plan_ids);
    struct plan *all = arena_new(arena, (started + 1) * sizeof *all), *next = all;
    for (uint32_t i = 0; i < started && plan_read_alone(reader, plan_ids[i], arena, next); i++)
        next += strcmp(next->plan_id, plan->plan_id) != 0;
    *count = (size_t)(next - all);
    return all;
}

/* @return what it has yet to pass; NULL: nothing */
static const char *find_open_trial(const struct plan *plan, const struct policy *policy)
{
    if (!plan_is_guarded(plan) || plan->guard.has_completed || plan->superseded_by != NULL)
        return NULL;
    if (plan->current == 0)
        return "its canary stage";
    for (uint32_t i = (uint32_t)plan->current; i < GUARD_STAGES && i < plan->stage_count; i++)
        if (policy_setting_is_given(&policy->settings, POLICY_APPROVAL + i) && !plan->stages[i].approved)
            return "its approvals";
    return NULL;
}

/* One that was rolled back with policy keep counts while hosts run it. */
static bool is_under_way(const struct plan *plan)
{
    return !plan_is_withdrawn(plan) &&
           (plan->phase == PLAN_ACTIVE || plan_exposed(plan) + plan_sum(plan, NODE_OFFERED) > 0);
}

static bool has_left_hosts(const struct policy *policy, const struct plan *plan)
{
    return policy->required && plan_is_withdrawn(plan) && plan_revert_stay(plan) > 0 &&
           find_open_trial(plan, policy) != NULL;
}

/* No fix can reach a silent or pinned host, so it must not hold one up. */
static bool awaits_fix(const struct policy *policy, const struct plan *plan, const struct host *host)
{
    const struct host_artifact *row = host_artifact(host, plan->artifact.name);
    const struct candidate who = candidate_host(plan, host);
    return row != NULL && row->pin == NULL && host->silent_ms == 0 &&
           version_same(host_version_on(row), plan->artifact.version) &&
           candidate_has_labels(&who, policy->labels, policy->label_count);
}

bool policy_is_stranded(struct reader reader, const struct plan *plan, const struct host *host)
{
    struct policy_rules rules;
    bool is_stranded = false;
    policy_rules_init(&rules, reader, plan);
    for (const struct policy *one = rules.first; one != NULL; one = one->next)
        is_stranded |= has_left_hosts(one, plan) && awaits_fix(one, plan, host);
    policy_rules_done(&rules);
    return is_stranded;
}

/* A release that includes a stranded host takes it as its canary (guard_hosts.c). Any other would risk a second host.
 * Of several, one is enough: no single release may be able to reach them all. */
static const char *find_stranded_canary(struct reader reader, const struct policy *policy,
                                        const struct plan *plan, const struct plan *siblings, size_t count)
{
    const char *objection = NULL;
    bool has_canary = guard_count_reached(plan) > 0;
    for (const struct plan *other = siblings; other < siblings + count && !has_canary; other++) {
        struct host host;
        if (!has_left_hosts(policy, other) || other->guard.canary == NULL)
            continue;
        SCOPED_ARENA(arena, APPLY_PART_BYTES);
        if (host_read(reader, other->guard.canary, &arena, &host) && awaits_fix(policy, other, &host)) {
            const struct candidate who = candidate_host(plan, &host);
            has_canary = stage_may_have(plan, 0, &who) && guard_allows_canary(plan, &host);
            if (!has_canary && objection == NULL)
                objection = arena_printf(plan->arena,
                                         "policy %s allows one canary at a time: %s stays on the withdrawn "
                                         "version %s, so the next release must include it%s",
                                         policy->name, host.host_id, other->artifact.version,
                                         plan->guard.spec.canary != NULL ? " as its canary" : "");
        }
    }
    return has_canary ? NULL : objection;
}

/* Each plan has a canary of its own, so a plan for each host would change them all at once. */
static const char *find_other_canary(const struct policy *policy, const struct plan *plan,
                                     const struct plan *siblings, size_t count)
{
    if (!policy->required || guard_count_reached(plan) > 0)
        return NULL;
    for (const struct plan *other = siblings; other < siblings + count; other++) {
        const char *trial = find_open_trial(other, policy);
        if (trial == NULL || !is_under_way(other) || !policy_reaches_plan(policy, other))
            continue;
        if (other->phase == PLAN_ROLLED_BACK)
            return arena_printf(
                plan->arena,
                "policy %s allows one canary at a time, and hosts have kept the unproven version %s. "
                "Withdraw it first: `autonomy rollout recover %s rollback`",
                policy->name, other->artifact.version, other->plan_id);
        return arena_printf(
            plan->arena,
            "policy %s allows one canary at a time: plan %s must first pass %s, or be rolled back",
            policy->name, other->plan_id, trial);
    }
    return NULL;
}

/* The plan's own scope with the labels of `after`: env=prod,role=web becomes env=staging,role=web. */
static struct plan_target find_earlier_scope(const struct policy *policy, const struct plan_target *scope,
                                             struct arena *arena)
{
    struct plan_target earlier = {.label_count = policy->after_count};
    earlier.labels = arena_new(arena, (policy->after_count + scope->label_count) * sizeof *earlier.labels);
    memcpy(earlier.labels, policy->after, policy->after_count * sizeof *earlier.labels);
    for (size_t i = 0; i < scope->label_count; i++)
        if (!plan_target_contradicts(&earlier, &scope->labels[i], 1))
            earlier.labels[earlier.label_count++] = scope->labels[i];
    return earlier;
}

/* A plan also completes if it has no gates, or if all its stages are skipped or omitted. */
static bool has_proven_itself(const struct plan *plan)
{
    for (size_t i = 0; plan_is_guarded(plan) && plan->phase == PLAN_COMPLETED && i < plan->stage_count; i++)
        if (plan->stages[i].phase == STAGE_PROMOTED && !plan->stages[i].forced && !plan->stages[i].is_omitted)
            return true;
    return false;
}

static const char *find_unmet_after(const struct policy *policy, const struct plan *plan,
                                    const struct plan *siblings, size_t count, struct arena *arena)
{
    const struct plan_target *scope = &plan->stages[0].spec.target;
    const struct candidate any_host = {.labels = scope->labels, .label_count = scope->label_count};
    if (is_removal(plan) || candidate_has_labels(&any_host, policy->after, policy->after_count))
        return NULL;
    struct plan_stage stage = {.spec.target = find_earlier_scope(policy, scope, arena)};
    const struct plan earlier = {.stages = &stage, .stage_count = 1};
    const char *rolled_back = NULL;
    for (const struct plan *other = siblings; other < siblings + count && rolled_back == NULL; other++) {
        if (!has_same_file(plan, other) || other->guard.spec.skip_promote || !plans_overlap(other, &earlier))
            continue;
        if (has_proven_itself(other) && plan_covers(other, &earlier))
            return NULL;
        if (other->phase == PLAN_ROLLED_BACK)
            rolled_back = arena_printf(arena, ", where plan %s was rolled back", other->plan_id);
    }
    return arena_printf(plan->arena, "policy %s requires that this file first completes a release to %s%s",
                        policy->name, policy_say_labels(policy->after, policy->after_count, arena),
                        rolled_back != NULL ? rolled_back : "");
}

static const char *compare_with_siblings(struct reader reader, const struct policy_rules *rules,
                                         const struct plan *plan)
{
    const char *objection = NULL;
    size_t count;
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    const struct plan *siblings = read_siblings(reader, plan, &arena, &count);
    for (const struct policy *one = rules->first; one != NULL && objection == NULL; one = one->next) {
        objection = find_unmet_after(one, plan, siblings, count, &arena);
        if (objection == NULL)
            objection = find_other_canary(one, plan, siblings, count);
        if (objection == NULL)
            objection = find_stranded_canary(reader, one, plan, siblings, count);
    }
    return objection;
}

const char *policy_find_objection(struct reader reader, const struct plan *plan)
{
    struct policy_rules rules;
    policy_rules_init(&rules, reader, plan);
    const char *objection = rules.required != NULL ? find_shortfall(&rules, plan) : NULL;
    if (objection == NULL && rules.first != NULL && plan_is_guarded(plan) &&
        !policy_is_ignored(&plan->guard.spec))
        objection = compare_with_siblings(reader, &rules, plan);
    policy_rules_done(&rules);
    return objection;
}
