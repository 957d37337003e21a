#include "fsm/rollout/view/retention_view.h"

#include <jansson.h>

#include "base/schema/json_text.h"
#include "base/schema/shape.h"
#include "fsm/rollout/commands/retention.h"

#define PLANS_MAX 20000u /* that one request reads */

struct census {
    struct reader reader;
    struct arena one;
    uint64_t keep_seconds, now_ms, seen;
    uint64_t plans[RETENTION_STATE_COUNT], records[RETENTION_STATE_COUNT];
};

static bool count_plan(void *context, struct span key, struct span value)
{
    struct census *self = context;
    struct plan plan;
    (void)key;
    arena_clear(&self->one);
    if (++self->seen > PLANS_MAX || !plan_unpack(self->reader, value, &self->one, &plan))
        return false;
    const enum retention_state state =
        retention_judge_plan(self->reader, &plan, self->keep_seconds, self->now_ms);
    self->plans[state]++;
    self->records[state] += plan.node_count;
    return true;
}

static json_t *count_json(const struct census *self, enum retention_state state)
{
    return json_pack("{s:I, s:I}", "rollouts", (json_int_t)self->plans[state], "host_records",
                     (json_int_t)self->records[state]);
}

enum error_code view_retention(struct view *view, uint64_t trial_seconds, uint64_t now_ms, json_t **out,
                               struct error *error)
{
    const struct store_key plans = plan_key("");
    SCOPED_ARENA(arena, NODE_ARENA_BYTES);
    struct retention_setting setting = {.keep_seconds = trial_seconds};
    if (trial_seconds == 0)
        setting = retention_read(view_reader(view), &arena);
    struct census census = {
        .reader = view_reader(view), .keep_seconds = setting.keep_seconds, .now_ms = now_ms};
    arena_init(&census.one, PLAN_ARENA_BYTES);
    view_scan(view, &plans, false, count_plan, &census);
    arena_done(&census.one);
    json_t *json =
        json_pack("{s:I, s:s, s:s?, s:o, s:s?, s:o, s:o, s:o, s:o, s:b}", "keep_seconds",
                  (json_int_t)setting.keep_seconds, "keep", retention_say_keep(setting.keep_seconds, &arena),
                  "changed_by", setting.changed_by, "changed_at", json_of_time(setting.changed_ms), "reason",
                  setting.reason, "followed", count_json(&census, RETENTION_FOLLOWED), "recent",
                  count_json(&census, RETENTION_RECENT), "expired", count_json(&census, RETENTION_EXPIRED),
                  "pruned", count_json(&census, RETENTION_PRUNED), "complete", census.seen <= PLANS_MAX);
    return view_answer(view, view_shown(view, json, "retention of", "rollouts"), out, error);
}

static const struct field count_fields[] = {SHAPE_COUNT("rollouts"), SHAPE_COUNT("host_records")};
static const struct schema count_shape = SHAPE("retention count", count_fields);

static const struct field retention_fields[] = {
    SHAPE_COUNT("keep_seconds", .help = "0: forever"),
    SHAPE_TEXT("keep", .help = "the same in words"),
    SHAPE_TEXT("changed_by", OR_NULL),
    SHAPE_TIME("changed_at", OR_NULL),
    SHAPE_TEXT("reason", OR_NULL),
    SHAPE_STRUCT("followed", count_shape, .help = "under way, or part of the way back: kept at any age"),
    SHAPE_STRUCT("recent", count_shape, .help = "within the retention"),
    SHAPE_STRUCT("expired", count_shape, .help = "to be deleted, unless a host still needs the rollout"),
    SHAPE_STRUCT("pruned", count_shape, .help = "deleted"),
    SHAPE_YES_NO("complete", .help = "false: only the first 20,000 rollouts were counted"),
};
const struct schema retention_shape = SHAPE("retention", retention_fields);
