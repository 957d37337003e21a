/* rollback preview against the state: what would happen to this plan now. */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "fsm/fleet/host.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/rollback/rollback.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/offers.h"

#define VIEW_ARENA_BYTES (16u * 1024u * 1024u)

/* Is there a stage behind the current one at which the plan will stop? Nodes that wait in a halted stage go
 * on with it, and are waited for. */
static bool stops_later(const struct plan *plan, uint64_t now_ms)
{
    const uint64_t *current = plan->stages[plan->current].counts.state;
    const bool waits = plan->stages[plan->current].phase == STAGE_HALTED &&
                       current[NODE_PENDING] + current[NODE_OFFERED] > 0;
    for (size_t i = plan->current + 1; i < plan->stage_count; i++) {
        const uint64_t *state = plan->stages[i].counts.state;
        const bool last = i + 1 == plan->stage_count;
        if (waits || !stage_passed(plan, &plan->stages[i], now_ms) ||
            (last && state[NODE_PENDING] + state[NODE_OFFERED] > 0))
            return true;
    }
    return false;
}

/* The phase that the strategy leads to; skipping the last stage at which it would stop completes the plan. */
static enum plan_phase phase_after(const struct plan *plan, enum plan_event event, uint64_t now_ms)
{
    const struct plan_rule *rule = plan_rule_find(event, plan->phase);
    if (rule == NULL)
        return plan->phase;
    if (event == PLAN_EVENT_SKIP_FAILED && !stops_later(plan, now_ms))
        return PLAN_COMPLETED;
    return rule->to;
}

/* Those that run the version, also by hand after a rollback. */
static uint64_t nodes_to_revert(const struct plan *plan)
{
    return plan_exposed(plan) + plan_revert_stay(plan);
}

/* How many nodes the strategy reaches: those to bring back, or those that would be offered nothing more. */
static uint64_t nodes_affected(const struct plan *plan, enum plan_event event)
{
    const struct plan_counts *counts = &plan->stages[plan->current].counts;
    if (event == PLAN_EVENT_ROLLBACK)
        return nodes_to_revert(plan);
    if (event == PLAN_EVENT_HALT || event == PLAN_EVENT_CANCEL)
        return counts->state[NODE_PENDING] + counts->state[NODE_OFFERED];
    return 0;
}

static const char *say_rollback(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const struct destinations where =
        destinations_find(reader, plan, DESTINATIONS_IF_NOW, DESTINATIONS_UNITS_PREVIEW, arena);
    const char *detail = destinations_detail(&where, plan, arena);
    if (plan_stages_flags(plan))
        return plan_flags_say_rollback(plan);
    if (where.leaving + where.staying + where.unchecked == 0)
        return "no host has activated the artifact";
    if (where.leaving + where.unchecked == 0)
        return arena_printf(arena, "version %s would stay on %" PRIu64 " host%s: %s", plan->artifact.version,
                            PLAN_NODES(where.staying),
                            plan->artifact.previous_version == NULL
                                ? "the plan names no artifact.previous_version"
                                : "there is no version to go back to, or another plan has the same one");
    const char *flags = undo_say_flags(reader, plan->artifact.name, where.moves, arena);
    if (detail != NULL)
        return arena_printf(arena, "the destinations would be: %s%s", detail, flags);
    return arena_printf(arena, "version %s would be offered to %" PRIu64 " host%s%s", where.version,
                        PLAN_NODES(where.leaving), flags);
}

/* What every preview says of the choice, and after it what only this one does. Takes `more`. */
static json_t *preview_with(const struct rollback_choice *choice, json_t *more)
{
    const struct rollback_target *target = choice->target;
    const struct rollback_strategy *strategy = choice->strategy;
    json_t *object =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:b, s:b, s:b}", "target", target->target, "kind", target->kind,
                  "resource", choice->resource, "strategy", strategy->name, "safety_class",
                  safety_class_name(strategy->safety_class), "reversible", strategy->reversible, "repeatable",
                  strategy->repeatable, "orchestrated", target->orchestrated);
    const bool whole = json_object_update(object, more) == 0;
    json_decref(more);
    if (whole)
        return object;
    json_decref(object);
    return NULL;
}

static json_t *plan_json(struct view *view, const struct plan *plan, const struct rollback_choice *choice,
                         const struct rollback_resource *resource, struct arena *arena)
{
    char why[PLAN_WHY_BYTES] = "", token[ROLLBACK_TOKEN_BYTES];
    const enum plan_event event = rollback_event(choice->strategy);
    enum result_code code = rollback_allows(plan, resource, choice->strategy, why);
    const bool is_too_old = code == RESULT_OK && event == PLAN_EVENT_ROLLBACK &&
                            rollback_is_too_old(view_reader(view), plan, arena, why);
    if (is_too_old)
        code = RESULT_PLAN_TERMINAL;
    const bool allowed = code == RESULT_OK;
    rollback_token(plan, choice->target->target, choice->resource, choice->strategy->name, token);
    return json_pack(
        "{s:s, s:s, s:s, s:s?, s:s?, s:I, s:s?, s:b, s:s?, s:s?, s:s?}", "plan_id", plan->plan_id,
        "phase_before", plan_phase_names[plan->phase], "phase_after",
        plan_phase_names[allowed ? phase_after(plan, event, view_wall_ms(view)) : plan->phase],
        "current_stage_id", plan_current_stage_id(plan), "stage_id", resource->stage_id, "nodes_affected",
        (json_int_t)(allowed ? nodes_affected(plan, event) : 0), "message",
        is_too_old || event != PLAN_EVENT_ROLLBACK ? NULL : say_rollback(view_reader(view), plan, arena),
        "allowed", allowed, "code", allowed ? NULL : result_name(code), "refusal", allowed ? NULL : why,
        "preview_token", allowed ? token : NULL);
}

static enum error_code wrong_form(const struct rollback_choice *choice, struct error *error)
{
    return error_set(error, ERROR_INVALID, "resource: \"%.128s\" is not of the form %s", choice->resource,
                     choice->target->resource);
}

static enum error_code preview_plan(struct view *view, const struct rollback_choice *choice,
                                    struct arena *arena, struct json_t **out, struct error *error)
{
    struct rollback_resource resource;
    struct plan plan;
    if (!rollback_resource_parse(choice->target, choice->resource, arena, &resource))
        return wrong_form(choice, error);
    const enum error_code code = plan_find(view, resource.plan_id, arena, &plan, error);
    if (code != ERROR_OK)
        return code;
    if (resource.stage_id != NULL && plan_stage_find(&plan, resource.stage_id) == PLAN_STAGE_UNKNOWN)
        return error_set(error, ERROR_NOT_FOUND, "plan \"%s\" has no stage \"%s\"", plan.plan_id,
                         resource.stage_id);
    json_t *json = preview_with(choice, plan_json(view, &plan, choice, &resource, arena));
    *out = view_shown(view, json, "the preview of", choice->resource);
    return ERROR_OK;
}

static enum error_code preview_resignation(struct view *view, const struct rollback_choice *choice,
                                           struct arena *arena, struct json_t **out, struct error *error)
{
    (void)view, (void)arena, (void)error;
    *out = preview_with(choice, json_pack("{s:b, s:n, s:s}", "allowed", 1, "preview_token", "message",
                                          choice->strategy->effect));
    return ERROR_OK;
}

static const char *describe_many(const struct host *host, const struct host_relay_target *target,
                                 const struct rollback_choice *choice, struct arena *arena)
{
    return arena_printf(arena, "for %s of the host's %llu dead letters%s%s%s%s: %s",
                        target->stream || target->peer_id ? "those" : "each",
                        (unsigned long long)host->relay.deadletters, target->stream ? " in the stream " : "",
                        target->stream ? target->stream : "", target->peer_id ? " for the peer " : "",
                        target->peer_id ? target->peer_id : "", choice->strategy->effect);
}

/* The entry as the host last reported it. */
static enum error_code preview_deadletter(struct view *view, const struct rollback_choice *choice,
                                          struct arena *arena, struct json_t **out, struct error *error)
{
    struct host_relay_target parsed;
    struct host host;
    if (strchr(choice->resource, '/') == NULL) /* a segment alone: its host isn't known */
        return rollback_targets(choice->target->target, out, error);
    if (!host_relay_parse(choice->resource, arena, &parsed))
        return wrong_form(choice, error);
    if (!host_read(view_reader(view), parsed.host_id, arena, &host)) {
        const enum error_code code = view_result(view, error);
        return code != ERROR_OK
                   ? code
                   : error_set(error, ERROR_NOT_FOUND, "there is no host \"%s\"", parsed.host_id);
    }
    if (parsed.segment_id == NULL && strcmp(choice->strategy->name, "force") == 0)
        return error_set(error, ERROR_INVALID,
                         "strategy: force takes one segment; only retry and purge take many");
    const struct host_letter *letter = host_letter(&host, &parsed);
    const char *message =
        parsed.segment_id == NULL ? describe_many(&host, &parsed, choice, arena)
        : letter != NULL          ? choice->strategy->effect
        : host.relay.deadletters > host.relay.letter_count
            ? "the host has more dead letters than it names; this one may be among them"
            : "the host names no such dead letter; force is for segments that are still being delivered";
    json_t *more = json_pack(
        "{s:b, s:n, s:s, s:s, s:s?, s:s?, s:I, s:s?}", "allowed", 1, "preview_token", "message", message,
        "host_id", host.host_id, "segment_id", letter == NULL ? NULL : letter->segment_id, "stream",
        letter == NULL ? NULL : letter->stream, "attempts",
        (json_int_t)(letter == NULL ? 0 : letter->attempts), "why", letter == NULL ? NULL : letter->why);
    *out = view_shown(view, preview_with(choice, more), "the preview of", choice->resource);
    return view_result(view, error);
}

static rollback_preview_fn *const previews[] = {
    [ROLLBACK_PLAN] = preview_plan,
    [ROLLBACK_STAGE] = preview_plan,
    [ROLLBACK_LEADER] = preview_resignation,
    [ROLLBACK_DEADLETTER] = preview_deadletter,
};
static_assert(sizeof previews / sizeof previews[0] == ROLLBACK_OBJECT_COUNT, "each target has a preview");

enum error_code view_preview(struct view *self, const char *target_name, const char *resource,
                             const char *strategy_name, struct json_t **out, struct error *error)
{
    struct rollback_choice choice = {.target = rollback_target_find(target_name), .resource = resource};
    if (choice.target == NULL || !text_given(resource))
        return rollback_targets(target_name, out, error);
    choice.strategy = rollback_strategy_find(choice.target, strategy_name);
    if (choice.strategy == NULL)
        return error_set(error, ERROR_INVALID, "strategy: %s has no strategy \"%.64s\"; its default is %s",
                         target_name, strategy_name, choice.target->strategies[0].name);
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    return previews[choice.target->object](self, &choice, &arena, out, error);
}
