/* Tries a plan: the code that makes plans makes it from a view, and it is described instead of stored.
 *
 * A stage is told by its rule ("5 % of the fleet, by hash") and by the nodes that it would hit, as far as
 * nodes are known to run the artifact. */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/limits.h"
#include "base/schema/shape.h"
#include "base/semver.h"
#include "fsm/flags/flag.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/commands/plan_share.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/budget_view.h"
#include "fsm/rollout/view/canary_view.h"
#include "fsm/rollout/view/cautions_view.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/view/policy_view.h"
#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/wanted.h"

#define TRIAL_ARENA_BYTES (16u * 1024u * 1024u)
#define NAMED_MAX         10u /* nodes in a sentence */
#define LABEL_SHOWN_MAX   128u

/* --- the answer --- */

static const struct field gate_fields[] = {
    SHAPE_WORD("kind", gate_kind_names),
    SHAPE_COUNT("seconds", .help = "time_soak only", OR_LEFT_OUT),
    SHAPE_COUNT("min_percent", .help = "success_ratio only", OR_LEFT_OUT),
    SHAPE_COUNT("min_nodes", .help = "health and success_ratio only", OR_LEFT_OUT),
};
static const struct schema gate_shape = SHAPE("trial gate", gate_fields);

static const struct field stage_fields[] = {
    SHAPE_TEXT("stage_id"),
    SHAPE_STRUCT("target", plan_target_schema),
    SHAPE_LIST("gates", gate_shape),
    SHAPE_COUNT("deadline_seconds", OR_LEFT_OUT),
    SHAPE_COUNT("max_parallel", OR_LEFT_OUT),
    SHAPE_COUNT("healthy_seconds", OR_LEFT_OUT),
    SHAPE_WORD("on_deadline", deadline_act_names, OR_LEFT_OUT),
    SHAPE_TEXT("covers", .help = "the nodes that the stage would have, in words"),
    SHAPE_COUNT("known_count",
                .help = "how many of them are known, of the first 10,000: hosts with an agent, and nodes "
                        "that run the artifact",
                OR_LEFT_OUT),
    SHAPE_TEXTS("known_nodes", .help = "the first ten of them", OR_LEFT_OUT),
    SHAPE_YES_NO("no_host",
                 .help = "of a guarded plan's last stage: it is certain that no host is in the scope",
                 OR_LEFT_OUT),
    SHAPE_TEXT("waits_for", .help = "what promotes the stage, in words"),
};
static const struct schema stage_shape = SHAPE("trial stage", stage_fields);

static const struct field trial_fields[] = {
    SHAPE_YES_NO("dry_run", .help = "true: nothing was changed"),
    SHAPE_TEXT("plan_id", .help = "null: one would be generated", OR_NULL),
    SHAPE_WORD("phase", plan_phase_names, .help = "the phase in which the plan would begin"),
    SHAPE_STRUCT("artifact", plan_artifact_schema),
    SHAPE_LIST("stages", stage_shape),
    SHAPE_TIME("start_at", OR_NULL),
    SHAPE_TEXT("created_by"),
    SHAPE_TEXT("reason", OR_NULL),
    SHAPE_STRUCT("policy", policy_trial_shape, .help = "only if one applies, or the plan inherits a setting",
                 OR_LEFT_OUT),
    BUDGET_LACKS_ROW,
    SHAPE_TEXTS("warnings", .help = "what is allowed, but probably a mistake"),
    SHAPE_LIST("cautions", caution_shape,
               .help = "of a guarded plan: where it is less careful than its history or the fleet suggests",
               OR_LEFT_OUT),
};
const struct schema plan_trial_shape = SHAPE("plan trial", trial_fields);

/* --- in words --- */

struct trial {
    struct view *view;
    struct arena *arena;
    const struct plan *plan;
    json_t *warnings;
    struct plan_known *known; /* of each stage; NULL: nobody can tell */
};

static void add_warning(struct trial *trial, const char *text)
{
    json_array_append_new(trial->warnings, json_string(text));
}

static bool takes_all(const struct plan_target *target)
{
    return !plan_target_given(target) || (target->percent == 100 && target->label_count == 0);
}

/* The earlier stage that leaves nothing for this one; NULL: none does. */
static const struct plan_stage_spec *covered_by(const struct plan *plan, size_t index)
{
    const uint64_t percent = plan->stages[index].spec.target.percent;
    for (size_t i = 0; i < index; i++) {
        const struct plan_stage_spec *earlier = &plan->stages[i].spec;
        if (takes_all(&earlier->target) ||
            (percent != 0 && earlier->target.percent >= percent && earlier->target.label_count == 0))
            return earlier;
    }
    return NULL;
}

static const char *nodes_in_words(struct arena *arena, const struct plan_target *target)
{
    const size_t named = target->node_count < NAMED_MAX ? target->node_count : NAMED_MAX;
    const char *text =
        target->node_count == 1 ? "the host" : arena_printf(arena, "the %zu hosts", target->node_count);
    for (size_t i = 0; i < named; i++)
        text = arena_printf(arena, "%s%s %s", text, i == 0 ? "" : ",", target->nodes[i]);
    return named == target->node_count
               ? text
               : arena_printf(arena, "%s and %zu more", text, target->node_count - named);
}

static const char *shorten_label(struct arena *arena, const char *text)
{
    const size_t length = utf8_fit(text, LABEL_SHOWN_MAX);
    return arena_printf(arena, "%.*s%s", (int)length, text, text[length] == '\0' ? "" : "...");
}

static const char *labels_in_words(struct arena *arena, const struct plan_target *target)
{
    const char *text = "hosts with";
    for (size_t i = 0; i < target->label_count; i++) {
        const char *key = target->labels[i].key, *value = target->labels[i].value;
        if (!text_given(value))
            value = "\"\"";
        text = arena_printf(arena, "%s%s %s=%s", text, i == 0 ? "" : " and", shorten_label(arena, key),
                            shorten_label(arena, value));
    }
    return text;
}

static uint64_t count_live(const struct trial *trial)
{
    const struct plan_known *scope = &trial->known[GUARD_STAGES - 1];
    return budget_applies(trial->plan) && scope->silent < scope->count ? scope->count - scope->silent
                                                                       : scope->count;
}

static const char *covers_nodes(struct trial *trial, size_t index)
{
    const struct plan_stage_spec *stage = &trial->plan->stages[index].spec;
    const struct plan_stage_spec *before = covered_by(trial->plan, index);
    const struct plan_target *target = &stage->target;
    struct arena *arena = trial->arena;
    if (plan_is_guarded(trial->plan))
        return trial->known == NULL ? "a part of the scope"
                                    : guard_say_stage(trial->plan, index, count_live(trial), arena);
    if (before != NULL) {
        add_warning(trial,
                    arena_printf(arena, "stage %s would have no hosts: the earlier stage %s has all of them",
                                 stage->stage_id, before->stage_id));
        return arena_printf(arena, "no hosts: the earlier stage %s has all of them", before->stage_id);
    }
    if (takes_all(target))
        return index == 0 ? "every host" : "every other host";
    const char *text = target->node_count != 0    ? nodes_in_words(arena, target)
                       : target->label_count != 0 ? labels_in_words(arena, target)
                                                  : "the fleet";
    if (target->percent != 0)
        text = arena_printf(arena, "%" PRIu64 "%% of %s, by hash", target->percent, text);
    return index == 0 ? text : arena_printf(arena, "%s, without the hosts of earlier stages", text);
}

static const char *gate_in_words(struct arena *arena, const struct plan_gate *gate)
{
    char soak[DURATION_TEXT_BYTES];
    switch ((enum gate_kind)gate->kind) {
    case GATE_TIME_SOAK:
        duration_format(gate->seconds, soak);
        return arena_printf(arena, "%s of soaking", soak);
    case GATE_MANUAL:
        return "an approval";
    case GATE_HEALTH:
        return "good health";
    case GATE_SUCCESS_RATIO:
        return arena_printf(arena, "a success ratio of %" PRIu64 "%%", gate->min_percent);
    case GATE_KIND_COUNT:
        break;
    }
    CHECK(false, "gate kind %u", gate->kind);
}

/* The last stage mostly has no gates: the plan is done when none of its nodes is awaited. */
static const char *gates_in_words(struct trial *trial, size_t index)
{
    const struct plan_stage_spec *stage = &trial->plan->stages[index].spec;
    const bool last = index + 1 == trial->plan->stage_count;
    const char *text = "promoted after";
    if (stage->gate_count == 0 && last && index > 0)
        return "no gates: done when all of its hosts have answered";
    if (stage->gate_count == 0) {
        if (!last || index == 0)
            add_warning(trial, arena_printf(trial->arena,
                                            "stage %s has no gates, so it is promoted as soon as it opens",
                                            stage->stage_id));
        return "no gates: promoted as soon as it opens";
    }
    for (size_t i = 0; i < stage->gate_count; i++)
        text = arena_printf(trial->arena, "%s%s %s", text, i == 0 ? "" : " and",
                            gate_in_words(trial->arena, &stage->gates[i]));
    return text;
}

static const char *waits_for(struct trial *trial, size_t index)
{
    const struct plan *plan = trial->plan;
    const struct plan_stage_spec *stage = &plan->stages[index].spec;
    if (plan->monitor.gate == PLAN_UNWATCHED)
        return gates_in_words(trial, index);
    const char *name = plan_switch(view_reader(trial->view), plan, &plan->monitor.settings, trial->arena);
    return arena_printf(
        trial->arena, "%s its health monitor, which %s%s if it rolls back",
        stage->gate_count == 0 ? "promoted after"
                               : arena_printf(trial->arena, "%s and", gates_in_words(trial, index)),
        name == NULL ? "activates no kill switch" : "activates kill switch ", name == NULL ? "" : name);
}

/* --- as JSON --- */

static void put_count(json_t *object, const char *key, uint64_t count)
{
    if (count != 0)
        json_object_set_new(object, key, json_integer((json_int_t)count));
}

static json_t *gates_json(const struct plan_stage_spec *stage)
{
    json_t *gates = json_array();
    for (size_t i = 0; i < stage->gate_count; i++) {
        const struct plan_gate *gate = &stage->gates[i];
        json_t *one = json_pack("{s:s}", "kind", gate_kind_names[gate->kind]);
        put_count(one, "seconds", gate->seconds);
        put_count(one, "min_percent", gate->min_percent);
        put_count(one, "min_nodes", gate->min_nodes);
        json_array_append_new(gates, one);
    }
    return gates;
}

static void put_known(json_t *json, const struct plan_known *known)
{
    json_t *nodes = json_array();
    for (size_t i = 0; i < known->count && i < PLAN_KNOWN_NAMED_MAX; i++)
        json_array_append_new(nodes, json_string(known->node_ids[i]));
    json_object_set_new(json, "known_count", json_integer((json_int_t)known->count));
    json_object_set_new(json, "known_nodes", nodes);
}

static uint64_t count_fleet(struct view *view)
{
    uint64_t hosts = 0;
    for (size_t i = TALLY_HOSTS; i < TALLY_HOSTS_CHANGING; i++)
        hosts += reader_meta(view_reader(view))->tally[i];
    return hosts;
}

static json_t *stage_json(struct trial *trial, size_t index)
{
    const struct plan_stage_spec *stage = &trial->plan->stages[index].spec;
    const char *nodes = covers_nodes(trial, index), *gates = waits_for(trial, index);
    json_t *json = json_pack("{s:s, s:o, s:o, s:s, s:s}", "stage_id", stage->stage_id, "target",
                             schema_to_json(&plan_target_schema, &stage->target), "gates", gates_json(stage),
                             "covers", nodes, "waits_for", gates);
    if (view_shown(trial->view, json, "stage", stage->stage_id) == NULL)
        return NULL;
    put_count(json, "deadline_seconds", stage->deadline_seconds);
    put_count(json, "max_parallel", stage->max_parallel);
    put_count(json, "healthy_seconds", stage->healthy_seconds);
    if (stage->on_deadline != DEADLINE_WAITS)
        json_object_set_new(json, "on_deadline", json_string(deadline_act_names[stage->on_deadline]));
    if (plan_is_guarded(trial->plan) && index + 1 < GUARD_STAGES) /* the last stage stands for the scope */
        return json;
    if (plan_is_guarded(trial->plan) && trial->known != NULL)
        json_object_set_new(
            json, "no_host",
            json_boolean(trial->known[index].count == 0 && count_fleet(trial->view) <= PLAN_KNOWN_MAX));
    if (trial->known != NULL)
        put_known(json, &trial->known[index]);
    if (trial->known != NULL && trial->known[index].count == 0 && stage->target.label_count != 0)
        add_warning(trial, arena_printf(trial->arena, "stage %s would have no host: %s", stage->stage_id,
                                        plan_nobody(view_reader(trial->view), &stage->target, trial->arena)));
    return json;
}

static enum plan_phase first_phase(const struct plan *plan, bool publish)
{
    if (!publish)
        return PLAN_DRAFT;
    return plan->start_ms > plan->created_ms ? PLAN_PUBLISHED : PLAN_ACTIVE;
}

static bool follows_no_rollback(const struct trial *trial)
{
    bool found = false;
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    struct undo lineup = {
        .reader = view_reader(trial->view), .arena = &arena, .artifact = trial->plan->artifact.name};
    undo_read_plans(&lineup);
    for (uint32_t i = 0; i < lineup.count; i++)
        found |= lineup.plans[i].artifact.no_rollback;
    return found;
}

static void warn_about_rollback(struct trial *trial)
{
    const char *named = trial->plan->artifact.previous_version;
    const struct destinations where =
        destinations_find(view_reader(trial->view), trial->plan, DESTINATIONS_IF_LATER,
                          DESTINATIONS_UNITS_PREVIEW, trial->arena);
    const char *versions = destinations_versions(&where, trial->arena);
    const bool some_stay = plan_is_guarded(trial->plan) && where.staying > 0;
    if (trial->plan->artifact.no_rollback || (some_stay && follows_no_rollback(trial))) {
        add_warning(trial, "because this version or an earlier one has no_rollback, a rollback would only "
                           "stop the offers, and hosts would "
                           "keep this version");
        return;
    }
    if (some_stay)
        add_warning(
            trial,
            "some hosts have no earlier version that works, so a rollback would leave them on this one");
    for (const struct undo_move *move = where.moves; move != NULL; move = move->next)
        if (version_same(move->to, HOST_NO_VERSION))
            add_warning(trial, "some hosts have no earlier version, so a rollback would uninstall it there");
    if (!plan_is_guarded(trial->plan) && (versions == NULL || where.staying > 0))
        add_warning(trial,
                    arena_printf(trial->arena,
                                 "a rollback couldn't bring %shosts back: artifact.previous_version %s",
                                 versions == NULL ? "" : "all ",
                                 named == NULL ? "is missing"
                                               : "was withdrawn, has failed on them, or never reached them"));
    else if (named != NULL && !version_same(where.version, named))
        add_warning(trial,
                    arena_printf(trial->arena,
                                 "a rollback would lead to %s, although artifact.previous_version is %s",
                                 versions, named));
}

static void warn_about_prometheus(struct trial *trial)
{
    const struct reader reader = view_reader(trial->view);
    const char *plan_id = plan_newest(reader, trial->plan->artifact.name, trial->arena);
    struct plan last;
    if (trial->plan->guard.spec.prometheus.errors == NULL && plan_id != NULL &&
        plan_read_alone(reader, plan_id, trial->arena, &last) && last.guard.spec.prometheus.errors != NULL)
        add_warning(trial, arena_printf(trial->arena, CAUTION_NO_PROMETHEUS, plan_id));
}

static void warn_about_hosts(struct trial *trial)
{
    const struct plan *plan = trial->plan;
    struct plan_known sum = {0};
    for (size_t i = 0; trial->known != NULL && i < plan->stage_count; i++) {
        sum.count += trial->known[i].count;
        sum.down += trial->known[i].down;
        sum.ungrouped += trial->known[i].ungrouped;
        sum.first_down = sum.first_down != NULL ? sum.first_down : trial->known[i].first_down;
    }
    if (sum.down > 0)
        add_warning(trial, arena_printf(trial->arena,
                                        "%" PRIu64 " of %" PRIu64 " host%s %s down already, or silent: %s%s",
                                        sum.down, PLAN_NODES(sum.count), sum.down == 1 ? "is" : "are",
                                        sum.first_down, sum.down == 1 ? "" : " and others"));
    if (sum.ungrouped > 0)
        add_warning(trial, arena_printf(trial->arena,
                                        "one_per doesn't protect %" PRIu64 " host%s without the label %s",
                                        PLAN_NODES(sum.ungrouped), plan->one_per));
}

static void warn_about_one_per(struct trial *trial)
{
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    struct undo lineup = {
        .reader = view_reader(trial->view), .arena = &arena, .artifact = trial->plan->artifact.name};
    undo_read_plans(&lineup);
    const struct plan *last = lineup.plans, *end = lineup.plans + lineup.count;
    while (last < end && !plans_overlap(last, trial->plan))
        last++;
    if (last < end && last->one_per != NULL)
        add_warning(trial, arena_printf(trial->arena, "plan %s had one_per: %s, and this one doesn't",
                                        last->plan_id, last->one_per));
}

struct needy_flags {
    const struct trial *trial;
    const char *first;
    uint32_t count;
};

static void count_needy_flag(void *context, const struct flag *flag)
{
    struct needy_flags *self = context;
    for (size_t i = 0; i < flag->need_count; i++)
        if (strcmp(flag->needs[i].key, self->trial->plan->artifact.name) == 0 && self->count++ == 0)
            self->first = arena_printf(self->trial->arena, "%s", flag->key);
}

static void warn_about_needs(struct trial *trial)
{
    const char *version = trial->plan->artifact.version;
    struct needy_flags found = {.trial = trial};
    if (semver_is_comparable(version) || strcmp(version, HOST_NO_VERSION) == 0)
        return;
    flag_each_with_needs(view_reader(trial->view), count_needy_flag, &found);
    if (found.count > 0)
        add_warning(trial, arena_printf(trial->arena,
                                        "version %s can't be compared with the needs of flag %s%s, so its "
                                        "hosts get the safe value. Use a version like 1.2.3",
                                        version, found.first, found.count > 1 ? " and others" : ""));
}

static json_t *trial_json(struct trial *trial, const struct plan_create *request)
{
    const struct plan *plan = trial->plan;
    char start[TIME_TEXT_BYTES] = "";
    json_t *stages = json_array();
    for (size_t i = 0; i < plan->stage_count; i++)
        json_array_append_new(stages, stage_json(trial, i));
    warn_about_rollback(trial);
    warn_about_prometheus(trial);
    warn_about_needs(trial);
    warn_about_hosts(trial);
    if (budget_applies(plan) && plan->one_per == NULL && !plan_is_guarded(plan)) /* else a caution */
        warn_about_one_per(trial);
    const struct plan_findings found = plan_findings(view_reader(trial->view), plan);
    for (size_t i = 0; i < FINDING_COUNT; i++)
        if (found.texts[i] != NULL)
            add_warning(trial, found.texts[i]);
    if (plan->start_ms != 0)
        time_format(plan->start_ms, start);
    json_t *json =
        json_pack("{s:b, s:s?, s:s, s:o, s:o, s:s?, s:s, s:s?, s:O}", "dry_run", 1, "plan_id",
                  text_given(request->plan_id) ? request->plan_id : NULL, "phase",
                  plan_phase_names[first_phase(plan, request->publish)], "artifact",
                  schema_to_json(&plan_artifact_schema, &plan->artifact), "stages", stages, "start_at",
                  start[0] != '\0' ? start : NULL, "created_by", plan->created_by, "reason",
                  text_given(plan->reason) ? plan->reason : NULL, "warnings", trial->warnings);
    json_object_update_new(json, json_pack("{s:s*}", "lacks", budget_say_lacking(view_reader(trial->view))));
    json_object_set_new(json, "policy", policy_trial_json(plan));
    if (plan_is_guarded(plan))
        json_object_set_new(
            json, "cautions",
            cautions_list(view_reader(trial->view), plan, trial->known != NULL ? count_live(trial) : 0));
    return view_shown(trial->view, json, "the trial of plan",
                      text_given(request->plan_id) ? request->plan_id : "");
}

static bool permit_canary(struct apply *apply, struct reader reader, const struct plan *plan)
{
    const char *obstacle = canary_find_obstacle(reader, plan, apply->arena);
    if (obstacle != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "guard.canary", "%s", obstacle);
    return obstacle == NULL;
}

enum error_code view_plan_trial(struct view *self, const struct plan_create *request, const char *principal,
                                const char *credential, uint64_t now_ms, struct plan_refusal *refusal,
                                struct json_t **out, struct error *error)
{
    const struct reader reader = view_reader(self);
    const uint64_t time_ms = view_wall_ms(self);
    struct plan plan;
    SCOPED_ARENA(arena, TRIAL_ARENA_BYTES);
    struct apply apply = {.arena = &arena,
                          .index = view_index(self) + 1,
                          .time_ms = now_ms > time_ms ? now_ms : time_ms,
                          .level = reader_meta(reader)->level,
                          .principal = principal,
                          .credential = credential,
                          .request_id = "",
                          .body = refusal->body};
    const bool made = plan_make_over(&apply, reader, request, &plan) && permit_canary(&apply, reader, &plan);
    refusal->code = apply.code;
    refusal->body = apply.body;
    enum error_code code = view_result(self, error);
    if (code == ERROR_OK && made) {
        struct trial trial = {.view = self, .arena = &arena, .plan = &plan, .warnings = json_array()};
        /* a percentage is drawn by the plan's id */
        if (text_given(request->plan_id)) {
            plan_share_foresee(reader, &plan, PLAN_KNOWN_MAX);
            trial.known = arena_new(&arena, plan.stage_count * sizeof *trial.known);
            plan_known(reader, &plan, &arena, trial.known);
        }
        json_t *json = trial_json(&trial, request);
        code = view_result(self, error); /* a part of the hosts is no answer */
        if (code == ERROR_OK)
            *out = json;
        else
            json_decref(json);
        json_decref(trial.warnings);
    }
    return code;
}
