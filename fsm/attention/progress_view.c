/* One rollout for its charts: its checks over time, its gates as numbers, and its hosts by stage. */
#include <jansson.h>
#include <string.h>

#include "base/schema/shape.h"
#include "fsm/attention/charts.h"
#include "fsm/attention/serving.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/health/monitor_signal.h"
#include "fsm/rollout/storage/series.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/wanted/pruned.h"

struct tiling {
    struct reader reader;
    const struct plan *plan;
    struct attention_time *time;
    bool is_calm;
    struct arena one;
    json_t *groups;
};

static enum tile choose_tile(struct tiling *self, const struct plan_node *node)
{
    struct view *view = self->reader.view;
    struct verdict verdict = {.state = SERVING_ABSENT};
    struct host host;
    if (!self->is_calm && host_read(self->reader, node->node_id, &self->one, &host)) {
        if (serving_silent_ms(view, &host) != 0)
            return TILE_SILENT;
        verdict = serving_judge(view, &host, host_artifact(&host, self->plan->artifact.name), self->time);
    }
    if (node->state == NODE_FAILED || node->state == NODE_REVERT_FAILED || node->harmed ||
        verdict_is_sick(&verdict))
        return TILE_FAILING;
    if (node->state == NODE_ACTIVATED)
        return TILE_TRYING;
    return node->state == NODE_OFFERED || node->state == NODE_REVERT_OFFERED ? TILE_CHANGING : TILE_SETTLED;
}

static bool add_tile(void *context, struct span key, struct span value)
{
    struct tiling *self = context;
    struct plan_node node;
    (void)key;
    arena_clear(&self->one);
    if (!plan_node_unpack(self->reader, self->plan, value, &self->one, &node))
        return false;
    if (node.stage < self->plan->stage_count)
        host_group_add(json_array_get(self->groups, node.stage),
                       self->plan->node_count <= TILES_MAX ? node.node_id : NULL, choose_tile(self, &node));
    return true;
}

/* The names of a pruned plan's hosts are gone, but not their number. */
static void count_pruned_tiles(json_t *group, const struct plan_counts *counts)
{
    for (size_t state = 0; state < NODE_STATE_COUNT; state++)
        for (uint64_t i = 0; i < counts->state[state]; i++)
            host_group_add(group, NULL,
                           state == NODE_FAILED || state == NODE_REVERT_FAILED ? TILE_FAILING : TILE_SETTLED);
}

static json_t *groups_json(struct view *view, const struct plan *plan, struct attention_time *time)
{
    const struct store_key all = plan_node_key(plan->plan_id, "");
    struct tiling self = {.reader = view_reader(view),
                          .plan = plan,
                          .time = time,
                          .is_calm = serving_is_calm(view),
                          .groups = json_array()};
    for (size_t i = 0; i < plan->stage_count; i++)
        json_array_append_new(self.groups, host_group_new(plan->stages[i].spec.stage_id));
    if (pruned_at_ms(self.reader, plan) != 0) {
        for (size_t i = 0; i < plan->stage_count; i++)
            count_pruned_tiles(json_array_get(self.groups, i), &plan->stages[i].counts);
        return self.groups;
    }
    arena_init(&self.one, APPLY_PART_BYTES);
    view_scan(view, &all, false, add_tile, &self);
    arena_done(&self.one);
    return self.groups;
}

static json_t *gates_json(const struct plan *plan, uint64_t now_ms)
{
    const struct plan_stage *stage = &plan->stages[plan->current];
    json_t *gates = json_array();
    for (size_t i = 0; stage->phase == STAGE_OPEN && i < stage->spec.gate_count; i++) {
        const struct plan_gate *gate = &stage->spec.gates[i];
        const struct gate_progress progress = gate_measure(plan, stage, gate, now_ms);
        json_array_append_new(gates, json_pack("{s:s, s:I, s:I}", "kind", gate_kind_names[gate->kind], "have",
                                               (json_int_t)progress.have, "need", (json_int_t)progress.need));
    }
    return gates;
}

static const char *const cross_check_names[] = {"not_begun", "back",      "forward",
                                                "confirmed", "abandoned", "cured"};
static_assert(SIGNAL_REFUSED_RATE + SIGN_KINDS == SIGNAL_MEMORY, "each sign has a signal, in the same order");

static json_t *sign_json(const struct signs *signs, size_t kind)
{
    const struct sign *sign = &signs->all[kind];
    const bool has_returned =
        signs->cross_check == CROSS_CONFIRMED || (signs->cross_check == CROSS_FORWARD && signs->steps > 0);
    return json_pack(
        "{s:s, s:I, s:o?, s:o?}", "name", signal_kind_names[SIGNAL_REFUSED_RATE + kind], "first",
        (json_int_t)sign->first, "back",
        sign->back_steps > 0
            ? json_integer((json_int_t)((sign->back_sum + sign->back_steps / 2) / sign->back_steps))
            : NULL,
        "again", has_returned && sign->is_measured ? json_integer((json_int_t)sign->value) : NULL);
}

static json_t *cross_check_json(const struct signs *signs, struct arena *arena)
{
    if (signs->cross_check == CROSS_NOT_BEGUN || signs->host == NULL)
        return json_null();
    json_t *list = json_array();
    for (size_t kind = 0; kind < SIGN_KINDS; kind++)
        if (signs->all[kind].has_caused_check)
            json_array_append_new(list, sign_json(signs, kind));
    return json_pack("{s:s, s:s, s:s?, s:o}", "host_id", signs->host, "state",
                     cross_check_names[signs->cross_check], "text", signs_say(signs, arena), "signs", list);
}

static json_t *progress_json(struct view *view, const struct plan *plan, struct attention_time *time,
                             struct arena *arena)
{
    const struct series series = series_read(view_reader(view), plan->plan_id, arena);
    json_t *points = json_array(), *worst = json_array();
    for (size_t i = 0; i < series.count; i++) {
        struct series_point point = series.points[i];
        point.from_ms = store_wall_ms(reader_meta(view_reader(view)), point.from_ms);
        point.to_ms = store_wall_ms(reader_meta(view_reader(view)), point.to_ms);
        json_array_append_new(points, schema_to_json(&series_point_schema, &point));
    }
    for (size_t i = 0; i < series.worst_count; i++)
        json_array_append_new(worst, json_string(series.worst[i]));
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "summary",
                     release_summary_json(view, plan, time, arena), "gates", gates_json(plan, time->now_ms),
                     "groups", groups_json(view, plan, time), "points", points, "worst", worst, "cross_check",
                     cross_check_json(&plan->guard.score.detail.signs, arena));
}

enum error_code view_progress(struct view *view, const char *plan_id, struct attention_time *time,
                              json_t **out, struct error *error)
{
    struct plan plan;
    SCOPED_ARENA(arena, 2 * PLAN_ARENA_BYTES);
    enum error_code code = plan_find(view, plan_id, &arena, &plan, error);
    if (code == ERROR_OK)
        code = view_answer(view, progress_json(view, &plan, time, &arena), out, error);
    return code;
}

static const struct field gate_fields[] = {
    SHAPE_WORD("kind", gate_kind_names),
    SHAPE_COUNT("have", .help = "seconds, approvals or hosts"),
    SHAPE_COUNT("need"),
};
static const struct schema gate_shape = SHAPE("gate progress", gate_fields);

static const struct field sign_fields[] = {
    SHAPE_WORD("name", signal_kind_names),
    SHAPE_COUNT("first", .help = "with the change"),
    SHAPE_COUNT("back", .help = "without it again", OR_NULL),
    SHAPE_COUNT("again", .help = "with it again", OR_NULL),
};
static const struct schema sign_shape = SHAPE("cross-checked sign", sign_fields);
static const struct field cross_check_fields[] = {
    SHAPE_TEXT("host_id"),
    SHAPE_WORD("state", cross_check_names),
    SHAPE_TEXT("text", .help = "what holds the stage or has rolled it back", OR_NULL),
    SHAPE_LIST("signs", sign_shape, .help = "that have caused it"),
};
static const struct schema cross_check_shape = SHAPE("cross-check", cross_check_fields);

static const struct field progress_fields[] = {
    SHAPE_STRUCT("summary", release_summary_shape),
    SHAPE_LIST("gates", gate_shape, .help = "of the open stage"),
    SHAPE_LIST("groups", host_group_shape,
               .help = "its hosts by stage; those that are `trying` run its version"),
    SHAPE_LIST("points", series_point_schema, .help = "its monitor's checks, the oldest first; at most 240"),
    SHAPE_TEXTS("worst", .help = "up to five hosts of the last check, each with its problem"),
    SHAPE_STRUCT("cross_check", cross_check_shape, OR_NULL),
};
const struct schema progress_shape = SHAPE("release progress", progress_fields);
