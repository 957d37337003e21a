/* Reading plans: lists, one plan whole, its gates, what is stuck. */
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/renamed.h"
#include "base/schema/json_text.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/budget_view.h"
#include "fsm/rollout/view/pending.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/pruned.h"

#define VIEW_ARENA_BYTES (16u * 1024u * 1024u)
#define VIEW_NODES_MAX   1000u /* of one plan's description */
#define VIEW_STUCK_MAX   1000u
#define VIEW_SURVEYS_MAX 8u
#define VIEW_LOOKS_MAX   20000u /* at nodes of plans that are stuck: 0.2 s */

static json_t *json_count(uint64_t count)
{
    return json_integer((json_int_t)count);
}

static json_t *counts_json(const struct plan_counts *counts)
{
    json_t *object = json_object();
    uint64_t total = 0;
    for (size_t i = 0; i < NODE_STATE_COUNT; i++) {
        json_object_set_new(object, node_state_names[i], json_count(counts->state[i]));
        total += counts->state[i];
    }
    json_object_set_new(object, "total", json_count(total));
    return object;
}

/* --- gates --- */

static json_t *gates_json(struct view *view, const struct plan *plan, const struct plan_stage *stage,
                          uint64_t now_ms)
{
    json_t *gates = json_array();
    for (size_t i = 0; i < stage->spec.gate_count; i++) {
        const struct plan_gate *gate = &stage->spec.gates[i];
        char detail[GATE_DETAIL_BYTES];
        const bool passed = gate_passed(plan, stage, gate, now_ms, detail);
        json_t *one = json_pack("{s:s, s:b, s:s}", "kind", gate_kind_names[gate->kind], "passed", passed,
                                "detail", detail);
        if (view_shown(view, one, "a gate:", detail) == NULL)
            break;
        if (gate->kind == GATE_TIME_SOAK)
            json_object_set_new(one, "seconds", json_count(gate->seconds));
        if (gate->kind == GATE_SUCCESS_RATIO)
            json_object_set_new(one, "min_percent", json_count(gate->min_percent));
        if (gate->min_nodes != 0)
            json_object_set_new(one, "min_nodes", json_count(gate->min_nodes));
        json_array_append_new(gates, one);
    }
    return gates;
}

/* The open stage waits for a host. */
static bool has_nobody(const struct plan *plan)
{
    return plan->phase == PLAN_ACTIVE && !plan->unsettled && !plan_hosts_known(plan) &&
           !plan->stages[plan->current].met;
}

static json_t *stage_json(struct view *view, const struct plan *plan, const struct plan_stage *stage,
                          uint64_t now_ms, struct arena *arena)
{
    json_t *object =
        json_pack("{s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:b, s:b, s:o, s:o}", "stage_id", stage->spec.stage_id,
                  "stage_phase", stage_phase_names[stage->phase], "gates",
                  gates_json(view, plan, stage, now_ms), "nodes", counts_json(&stage->counts), "target",
                  schema_to_json(&plan_target_schema, &stage->spec.target), "opened_at",
                  json_of_time(stage->opened_ms), "closed_at", json_of_time(stage->closed_ms), "forced",
                  stage->forced, "manual_approved", stage->approved, "approved_by",
                  json_of_text(stage->approved_by), "approved_at", json_of_time(stage->approved_ms));
    if (view_shown(view, object, "stage", stage->spec.stage_id) == NULL)
        return NULL;
    if (stage->spec.deadline_seconds != 0)
        json_object_set_new(object, "deadline_seconds", json_count(stage->spec.deadline_seconds));
    if (stage->spec.on_deadline != DEADLINE_WAITS)
        json_object_set_new(object, "on_deadline", json_string(deadline_act_names[stage->spec.on_deadline]));
    if (stage->spec.max_parallel != 0)
        json_object_set_new(object, "max_parallel", json_count(stage->spec.max_parallel));
    if (stage->spec.healthy_seconds != 0)
        json_object_set_new(object, "healthy_seconds", json_count(stage->spec.healthy_seconds));
    if (stage->spec.healthy_seconds != 0 || stage->counts.unproven != 0)
        json_object_set_new(object, "unproven", json_count(stage->counts.unproven));
    if (has_nobody(plan) && stage == &plan->stages[plan->current])
        json_object_set_new(object, "no_host",
                            json_string(plan_nobody(view_reader(view), &stage->spec.target, arena)));
    return object;
}

/* --- one plan --- */

static json_t *destinations_json(const struct destinations *where)
{
    json_t *list = json_array();
    for (const struct undo_move *move = where->moves; move != NULL; move = move->next)
        json_array_append_new(list,
                              json_pack("{s:s, s:o}", "version", move->to, "hosts", json_count(move->hosts)));
    return list;
}

static json_t *revert_json(struct reader reader, const struct plan *plan, struct arena *arena)
{
    if ((plan->phase != PLAN_ROLLED_BACK && plan->phase != PLAN_CANCELLED) || plan->superseded_by != NULL)
        return json_null();
    const struct destinations where =
        destinations_find(reader, plan, DESTINATIONS_ALL, DESTINATIONS_UNITS, arena);
    const struct revert_progress progress = destinations_progress(reader, plan, &where);
    const uint64_t failed = plan_sum(plan, NODE_REVERT_FAILED);
    if (progress.state == REVERT_NONE)
        return json_null();
    const bool sends = progress.state == REVERT_RUNNING || progress.state == REVERT_DONE;
    return json_pack(
        "{s:s, s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:o, s:o, s:s}", "state",
        revert_state_names[progress.state], "policy", revert_policy_names[progress.policy], "pace",
        revert_pace_names[progress.pace], "version", json_of_text(sends ? where.version : NULL),
        "destinations", destinations_json(&where), "unchecked", json_count(where.unchecked), "nodes",
        json_count(progress.nodes), "waiting", json_count(progress.waiting), "offered",
        json_count(plan_sum(plan, NODE_REVERT_OFFERED)), "silent", json_count(plan->revert.silent),
        "reverted", json_count(plan_sum(plan, NODE_REVERTED)), "failed", json_count(failed), "converged",
        progress.state == REVERT_DONE && failed + progress.staying == 0, "started_at",
        json_of_time(plan->revert.started_ms), "ended_at", json_of_time(progress.ended_ms), "message",
        destinations_message(reader, plan, &where, arena));
}

/* @return NULL: a rollback wouldn't take all hosts to one version, or there are too many to check */
static const char *find_rollback_to(struct reader reader, const struct plan *plan, struct arena *arena)
{
    if (!plan->started || (plan_exposed(plan) > DESTINATIONS_UNITS && host_any(reader)))
        return NULL;
    const struct destinations where =
        destinations_find(reader, plan, DESTINATIONS_IF_NOW, DESTINATIONS_UNITS, arena);
    return where.staying + where.unchecked == 0 ? where.version : NULL;
}

static void put_sibling(void *object, const struct plan *sibling)
{
    if (json_object_get(object, "with_plans") == NULL)
        json_object_set_new(object, "with_plans", json_array());
    json_array_append_new(json_object_get(object, "with_plans"), json_string(sibling->plan_id));
}

static json_t *plan_json(struct view *view, const struct plan *plan, uint64_t now_ms, bool with_nodes,
                         struct arena *arena)
{
    const uint64_t coming = pending_count_hosts(view_reader(view), plan);
    const uint64_t pruned_ms = pruned_at_ms(view_reader(view), plan);
    bool more = pruned_ms != 0;
    json_t *nodes =
        pruned_ms != 0 ? json_array() : plan_nodes_json(view, plan, with_nodes ? VIEW_NODES_MAX : 0, &more);
    json_t *stages = json_array();
    for (size_t i = 0; i < plan->stage_count; i++)
        json_array_append_new(stages, stage_json(view, plan, &plan->stages[i], now_ms, arena));
    json_t *object = json_pack(
        "{s:s, s:s, s:b, s:o, s:o, s:o, s:o, s:o, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, "
        "s:o}",
        "plan_id", plan->plan_id, "phase", plan_phase_names[plan->phase], "halted", plan_halted(plan),
        "current_stage_id", json_of_text(plan_current_stage_id(plan)), "artifact",
        schema_to_json(&plan_artifact_schema, &plan->artifact), "stages", stages, "nodes", nodes,
        "nodes_total", json_count(plan->node_count + coming), "nodes_cut", more || coming > 0, "revert",
        revert_json(view_reader(view), plan, arena), "created_at", json_of_time(plan->created_ms),
        "created_by", json_of_text(plan->created_by), "updated_at", json_of_time(plan->updated_ms),
        "published_at", json_of_time(plan->published_ms), "start_at", json_of_time(plan->start_ms),
        "ended_at", json_of_time(plan->ended_ms), "reason", json_of_text(plan->reason), "last_actor",
        json_of_text(plan->last_actor), "last_reason", json_of_text(plan->last_reason), "revision",
        json_count(plan->revision));
    if (view_shown(view, object, "plan", plan->plan_id) == NULL)
        return NULL;
    json_object_set_new(object, "pending", json_boolean(pending_in_plan(view_reader(view), plan)));
    json_object_set_new(
        object, "rollback_to",
        json_of_text(pruned_ms != 0 ? NULL : find_rollback_to(view_reader(view), plan, arena)));
    if (pruned_ms != 0)
        json_object_set_new(object, "pruned_at", json_of_time(pruned_ms));
    if (plan->superseded_by != NULL)
        json_object_set_new(object, "superseded_by", json_string(plan->superseded_by));
    if (plan->one_per != NULL)
        json_object_set_new(object, "one_per", json_string(plan->one_per));
    budget_visit_siblings(view_reader(view), plan, put_sibling, object);
    if (plan_is_guarded(plan))
        json_object_set_new(object, "guard", guard_json(view_reader(view), plan, now_ms, arena));
    if (plan_stages_flags(plan))
        json_object_set_new(object, "flags", json_array());
    for (size_t i = 0; i < plan->flags.key_count; i++)
        json_array_append_new(json_object_get(object, "flags"), json_string(plan->flags.keys[i]));
    json_object_set_new(object, "monitor", monitor_summary(view, plan, arena));
    return object;
}

enum error_code plan_find(struct view *self, const char *plan_id, struct arena *arena, struct plan *out,
                          struct error *error)
{
    if (name_valid(plan_id) && plan_read(view_reader(self), plan_id, arena, out))
        return ERROR_OK;
    const enum error_code code = view_result(self, error);
    return code != ERROR_OK ? code
                            : error_set(error, ERROR_NOT_FOUND, "there is no plan \"%.128s\"", plan_id);
}

enum error_code view_plan_with(struct view *self, const char *plan_id, uint64_t now_ms, bool with_nodes,
                               struct json_t **out, struct error *error)
{
    struct plan plan;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    enum error_code code = plan_find(self, plan_id, &arena, &plan, error);
    if (code == ERROR_OK) {
        json_t *json = plan_json(self, &plan, amount_max(now_ms, view_wall_ms(self)), with_nodes, &arena);
        code = view_result(self, error);
        if (code == ERROR_OK)
            *out = json;
        else
            json_decref(json);
    }
    return code;
}

enum error_code view_plan_at(struct view *self, const char *plan_id, uint64_t now_ms, struct json_t **out,
                             struct error *error)
{
    return view_plan_with(self, plan_id, now_ms, true, out, error);
}

enum error_code view_plan(struct view *self, const char *plan_id, struct json_t **out, struct error *error)
{
    return view_plan_at(self, plan_id, 0, out, error);
}

enum error_code view_gates(struct view *self, const char *plan_id, const char *stage_id, uint64_t now_ms,
                           struct json_t **out, struct error *error)
{
    struct plan plan;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    enum error_code code = plan_find(self, plan_id, &arena, &plan, error);
    if (code == ERROR_OK) {
        const size_t index = plan_stage_find(&plan, stage_id);
        const uint64_t at_ms = amount_max(now_ms, view_wall_ms(self));
        if (index == PLAN_STAGE_UNKNOWN) {
            code =
                error_set(error, ERROR_NOT_FOUND, "plan \"%s\" has no stage \"%.128s\"", plan_id, stage_id);
        } else {
            const struct plan_stage *stage = &plan.stages[index];
            *out = json_pack("{s:s, s:s, s:s, s:o, s:b, s:b}", "plan_id", plan.plan_id, "stage_id",
                             stage->spec.stage_id, "stage_phase", stage_phase_names[stage->phase], "gates",
                             gates_json(self, &plan, stage, at_ms), "manual_approved", stage->approved,
                             "all_passed",
                             stage->phase != STAGE_PENDING && stage_passed(&plan, stage, at_ms) &&
                                 !(stage->phase == STAGE_OPEN && monitor_awaited(&plan)));
        }
    }
    return code;
}

/* --- lists --- */

static json_t *row_json(const struct plan *plan)
{
    return json_pack("{s:s, s:s, s:b, s:o, s:o, s:o, s:s, s:s}", "plan_id", plan->plan_id, "phase",
                     plan_phase_names[plan->phase], "halted", plan_halted(plan), "current_stage_id",
                     json_of_text(plan_current_stage_id(plan)), "created_at", json_of_time(plan->created_ms),
                     "updated_at", json_of_time(plan->updated_ms), "artifact", plan->artifact.name, "version",
                     plan->artifact.version);
}

static json_t *plan_item(void *context, struct view *view, struct span key, struct span value,
                         struct arena *arena)
{
    struct plan plan;
    (void)context;
    (void)key;
    return plan_unpack(view_reader(view), value, arena, &plan) ? row_json(&plan) : NULL;
}

static json_t *phase_item(void *context, struct view *view, struct span key, struct span value,
                          struct arena *arena)
{
    struct plan plan;
    (void)context;
    (void)value;
    const char *plan_id =
        arena_text(arena, (const char *)key.data + 2, key.bytes - 2); /* behind 'P' and the phase */
    return plan_read(view_reader(view), plan_id, arena, &plan) ? row_json(&plan) : NULL;
}

/* In the order of plan ids. */
enum error_code view_plans(struct view *self, const char *phase, const struct page *page, struct json_t **out,
                           struct error *error)
{
    if (!text_given(phase)) {
        const struct store_key all = plan_key("");
        return view_page(self, &all, page, plan_item, NULL, out, error);
    }
    for (size_t i = 0; i < PLAN_PHASE_COUNT; i++) {
        if (strcmp(plan_phase_names[i], phase) != 0)
            continue;
        const struct store_key prefix = plan_phase_key((enum plan_phase)i, "");
        return view_page(self, &prefix, page, phase_item, NULL, out, error);
    }
    return error_set(
        error, ERROR_INVALID,
        "phase: \"%.64s\" isn't one of draft, published, active, paused, completed, cancelled, rolled_back",
        phase);
}

/* --- stuck --- */

struct stuck_plan {
    uint64_t moved_ms;
    json_t *row;
};

struct stuck_walk {
    struct view *view;
    size_t head;
    uint64_t until_ms, now_ms; /* stuck is what has not moved since until_ms */
    struct stuck_plan *found;
    uint32_t rows, count;
    bool more;         /* than were looked at */
    uint32_t surveyed; /* plans for which all hosts were asked */
    uint32_t looks;    /* at nodes, that are left */
};

static json_t *stuck_row(struct stuck_walk *walk, const struct plan *plan, struct arena *arena)
{
    const char *waits =
        renamed_respell(destinations_stuck_reason(view_reader(walk->view), plan, walk->now_ms, arena), arena);
    const char *turn = budget_say_turn(view_reader(walk->view), plan, arena);
    if (turn != NULL)
        waits = arena_printf(arena, "%s; %s", waits, turn);
    const char *reason = waits, *names = plan_awaited_names(walk->view, plan, &walk->looks, arena);
    if (names != NULL)
        reason = arena_printf(arena, "%s; no answer yet from %s", waits, names);
    else if (has_nobody(plan) && walk->surveyed++ < VIEW_SURVEYS_MAX)
        reason = arena_printf(
            arena, "%s; %s", waits,
            plan_nobody(view_reader(walk->view), &plan->stages[plan->current].spec.target, arena));
    return json_pack("{s:s, s:s, s:o, s:o, s:s}", "plan_id", plan->plan_id, "phase",
                     plan_phase_names[plan->phase], "current_stage_id",
                     json_of_text(plan_current_stage_id(plan)), "stuck_since",
                     json_of_time(plan_still_since_ms(plan)), "stuck_reason", reason);
}

/* A plan may be filed under an earlier time than it last moved at, never under a later one. */
static bool visit_stuck(void *context, struct span key, struct span value)
{
    struct stuck_walk *walk = context;
    struct plan plan;
    uint64_t filed_ms;
    const char *plan_id;
    (void)value;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    plan_time_key_read(key, walk->head, &arena, &filed_ms, &plan_id);
    filed_ms = store_wall_ms(reader_meta(view_reader(walk->view)), filed_ms);
    const bool goes_on = filed_ms <= walk->until_ms && walk->rows < VIEW_PAGE_ROWS_MAX;
    if (goes_on && plan_read(view_reader(walk->view), plan_id, &arena, &plan) &&
        plan_still_since_ms(&plan) <= walk->until_ms)
        walk->found[walk->count++] =
            (struct stuck_plan){plan_still_since_ms(&plan), stuck_row(walk, &plan, &arena)};
    walk->more = walk->more || (filed_ms <= walk->until_ms && !goes_on);
    walk->rows++;
    return goes_on;
}

static void list_stuck(struct stuck_walk *walk, bool recorded)
{
    struct store_key prefix = plan_unmoved_key(recorded, 0, "");
    prefix.length -= sizeof(uint64_t); /* without the time */
    walk->head = prefix.length;
    walk->rows = 0;
    view_scan(walk->view, &prefix, false, visit_stuck, walk);
}

static int stuck_compare(const void *a, const void *b)
{
    const struct stuck_plan *x = a, *y = b;
    if (x->moved_ms != y->moved_ms)
        return x->moved_ms < y->moved_ms ? -1 : 1;
    return strcmp(json_string_value(json_object_get(x->row, "plan_id")),
                  json_string_value(json_object_get(y->row, "plan_id")));
}

/* The rows, longest stall first. */
static json_t *stuck_rows(struct stuck_walk *walk)
{
    json_t *rows = json_array();
    qsort(walk->found, walk->count, sizeof *walk->found, stuck_compare);
    for (uint32_t i = 0; i < walk->count; i++) {
        if (i < VIEW_STUCK_MAX)
            json_array_append(rows, walk->found[i].row);
        json_decref(walk->found[i].row);
    }
    return rows;
}

enum error_code view_stuck(struct view *self, uint64_t threshold_ms, uint64_t now_ms, struct json_t **out,
                           struct error *error)
{
    const uint64_t at_ms = amount_max(now_ms, view_wall_ms(self));
    struct stuck_walk walk = {.view = self, .now_ms = at_ms, .looks = VIEW_LOOKS_MAX};
    walk.found = memory_zero(2 * VIEW_PAGE_ROWS_MAX, sizeof *walk.found);
    if (at_ms >= threshold_ms) {
        walk.until_ms = at_ms - threshold_ms;
        list_stuck(&walk, true);
        list_stuck(&walk, false);
    }
    const bool more = walk.more || walk.count > VIEW_STUCK_MAX;
    json_t *rows = stuck_rows(&walk);
    free(walk.found);
    const enum error_code code = view_result(self, error);
    if (code == ERROR_OK)
        *out = json_pack("{s:o, s:b}", "stuck_plans", rows, "more", more);
    else
        json_decref(rows);
    return code;
}
