/* Stages: opening, promoting, ending; and the records that tell of it. */
#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/plan_internal.h"
#include "fsm/rollout/record/plan_target.h"

#define RECORD_FIELDS_MAX 16u

size_t plan_stage_find(const struct plan *plan, const char *stage_id)
{
    for (size_t i = 0; i < plan->stage_count; i++)
        if (strcmp(plan->stages[i].spec.stage_id, stage_id) == 0)
            return i;
    return PLAN_STAGE_UNKNOWN;
}

const char *plan_current_stage_id(const struct plan *plan)
{
    return plan->started ? plan->stages[plan->current].spec.stage_id : NULL;
}

struct plan_counts *plan_counts_of(struct plan *plan, uint64_t stage)
{
    CHECK(stage == PLAN_STAGE_NONE || stage < plan->stage_count, "stage %" PRIu64 " of %zu", stage,
          plan->stage_count);
    return stage == PLAN_STAGE_NONE ? &plan->outside : &plan->stages[stage].counts;
}

uint64_t plan_sum(const struct plan *plan, enum node_state state)
{
    uint64_t sum = plan->outside.state[state];
    for (size_t i = 0; i < plan->stage_count; i++)
        sum += plan->stages[i].counts.state[state];
    return sum;
}

uint64_t plan_exposed(const struct plan *plan)
{
    uint64_t sum = plan->outside.exposed;
    for (size_t i = 0; i < plan->stage_count; i++)
        sum += plan->stages[i].counts.exposed;
    return sum;
}

/* --- records --- */

void plan_record(struct apply *apply, const struct plan *plan, const char *stage_id, const char *event_name,
                 const char *action, const char *reason, ...)
{
    struct field_pair *fields = arena_new(apply->arena, RECORD_FIELDS_MAX * sizeof *fields);
    size_t count = 0;
    bool names_failed_hosts = false;
    va_list pairs;
    va_start(pairs, reason);
    for (const char *key = va_arg(pairs, const char *); key != NULL; key = va_arg(pairs, const char *)) {
        const char *value = va_arg(pairs, const char *);
        if (value == NULL)
            continue;
        CHECK(count < RECORD_FIELDS_MAX, "%s has more than %u fields", event_name, RECORD_FIELDS_MAX);
        fields[count++] = (struct field_pair){key, value};
        names_failed_hosts |= strcmp(key, "failed_ids") == 0;
    }
    va_end(pairs);
    const struct audit_record record = {
        .category = AUDIT_ROLLOUT,
        .outcome = names_failed_hosts && apply->level >= LEVEL_4 ? AUDIT_FAILURE : AUDIT_SUCCESS,
        .event_name = event_name,
        .action = action,
        .reason = reason,
        .resource_type = stage_id == NULL ? "rollout_plan" : "rollout_stage",
        .resource =
            stage_id == NULL ? plan->plan_id : arena_printf(apply->arena, "%s/%s", plan->plan_id, stage_id),
        .fields = fields,
        .field_count = count,
    };
    apply_record(apply, &record);
}

#define NODES_NAMED_MAX 20u /* in one record */

struct named {
    struct bytes text;
    size_t head;
    uint32_t count;
};

static bool append_name(void *context, struct span key, struct span value)
{
    struct named *named = context;
    (void)value;
    bytes_append_text(&named->text, named->count == 0 ? "" : ", ");
    bytes_append(&named->text, (const char *)key.data + named->head, key.bytes - named->head);
    return ++named->count < NODES_NAMED_MAX;
}

/* "edge-3, edge-7 and 12 more": names the nodes for a person who reads the record in the middle of the
 * night. */
static const char *node_names(struct apply *apply, const struct plan *plan, uint64_t stage, uint32_t state,
                              uint64_t count)
{
    const struct store_key prefix = plan_state_key(plan->plan_id, state, stage, "");
    struct named named = {.head = prefix.length};
    bytes_init(&named.text, 0);
    store_scan(apply->store, &prefix, false, append_name, &named);
    if (count > named.count)
        bytes_printf(&named.text, "%s%" PRIu64 " more", named.count == 0 ? "" : " and ", count - named.count);
    const char *text = arena_text(apply->arena, (const char *)named.text.data, named.text.length);
    bytes_done(&named.text);
    return text;
}

void plan_record_nodes(struct apply *apply, const struct plan *plan, uint64_t stage, const char *event_name,
                       const char *action, uint32_t state)
{
    const bool outside = stage == PLAN_STAGE_NONE;
    const struct plan_counts *counts = outside ? &plan->outside : &plan->stages[stage].counts;
    const char *stage_id = outside ? NULL : plan->stages[stage].spec.stage_id;
    const uint64_t count = counts->state[state];
    if (count == 0)
        return;
    plan_record(apply, plan, stage_id, event_name, action, NULL, "plan_id", plan->plan_id, "stage_id",
                stage_id, "nodes", apply_number(apply, count), "node_ids",
                node_names(apply, plan, stage, state, count), NULL);
}

/* The failed ones, by name; those that a record before this one named stand here again while they are failed.
 */
static const char *failed_names(struct apply *apply, const struct plan *plan, uint64_t stage, uint32_t state,
                                uint64_t untold)
{
    const struct plan_counts *counts =
        stage == PLAN_STAGE_NONE ? &plan->outside : &plan->stages[stage].counts;
    return plan->level < LEVEL_2 || untold == 0 || counts->state[state] == 0
               ? NULL
               : node_names(apply, plan, stage, state, counts->state[state]);
}

static void tell_count(struct apply *apply, struct plan *plan, uint64_t stage, const char *event_name,
                       const char *action, uint64_t *count, uint64_t *failed, const char *failed_ids)
{
    if (*count == 0 && (failed == NULL || *failed == 0))
        return;
    const char *stage_id = stage == PLAN_STAGE_NONE ? NULL : plan->stages[stage].spec.stage_id;
    plan_record(apply, plan, stage_id, event_name, action, NULL, "plan_id", plan->plan_id, "stage_id",
                stage_id, "nodes", apply_number(apply, *count), "version", plan->artifact.version, "failed",
                failed == NULL ? NULL : apply_number(apply, *failed), "failed_ids", failed_ids, NULL);
    *count = 0;
    if (failed != NULL)
        *failed = 0;
}

void plan_tell_nodes(struct apply *apply, struct plan *plan, uint64_t stage, bool closing)
{
    struct plan_counts *counts = plan_counts_of(plan, stage);
    if (closing || counts->state[NODE_OFFERED] == 0) {
        tell_count(apply, plan, stage, EVENT_ROLLOUT_NODE_ACTIVATED, "activate", &counts->activated_untold,
                   NULL, NULL);
        tell_count(apply, plan, stage, EVENT_ROLLOUT_NODE_FAILED, "activate", &counts->failed_untold, NULL,
                   failed_names(apply, plan, stage, NODE_FAILED, counts->failed_untold));
    }
    if (closing || counts->state[NODE_REVERT_OFFERED] == 0)
        tell_count(apply, plan, stage, EVENT_ROLLOUT_NODE_REVERTED, "revert", &counts->reverted_untold,
                   &counts->revert_failed_untold,
                   failed_names(apply, plan, stage, NODE_REVERT_FAILED, counts->revert_failed_untold));
}

void plan_tell_all_nodes(struct apply *apply, struct plan *plan)
{
    for (size_t i = 0; i < plan->stage_count; i++)
        plan_tell_nodes(apply, plan, i, true);
    plan_tell_nodes(apply, plan, PLAN_STAGE_NONE, true);
}

/* --- phases and clocks --- */

static void clock_start(const struct apply *apply, struct plan_stage *stage)
{
    if (stage->phase != STAGE_OPEN || stage->clock_running)
        return;
    stage->clock_running = true;
    stage->clock_since_ms = apply->time_ms;
}

static void clock_stop(const struct apply *apply, struct plan_stage *stage)
{
    stage->clock_ms = stage_open_ms(stage, apply->time_ms);
    stage->clock_running = false;
    stage->clock_since_ms = 0;
}

void plan_enter(struct apply *apply, struct plan *plan, enum plan_event event)
{
    const struct plan_rule *rule = plan_rule_find(event, plan->phase, plan->level);
    CHECK(rule != NULL, "event %d in phase %s", (int)event, plan_phase_names[plan->phase]);
    const bool ends = plan_phase_terminal(rule->to) && plan->phase != rule->to;
    plan->phase = rule->to;
    plan->revision++;
    plan->updated_ms = apply->time_ms;
    if (plan->phase == PLAN_ACTIVE)
        clock_start(apply, &plan->stages[plan->current]);
    else
        clock_stop(apply, &plan->stages[plan->current]);
    if (!ends)
        return;
    plan->ended_ms = plan->level < LEVEL_3 ? apply->time_ms : plan_moment(apply);
    if (plan->level >= LEVEL_3 && plan->phase != PLAN_COMPLETED)
        plan->repeated_ms = plan_moment(apply);
}

void plan_move(const struct apply *apply, struct plan *plan)
{
    plan->moved_ms = apply->time_ms;
    plan->updated_ms = apply->time_ms;
    plan->stuck_recorded = false;
}

static void open_stage(struct apply *apply, struct plan *plan, size_t index)
{
    struct plan_stage *stage = &plan->stages[index];
    CHECK(stage->phase == STAGE_PENDING && plan->phase == PLAN_ACTIVE, "stage %zu of %s opens in phase %s",
          index, plan->plan_id, plan_phase_names[plan->phase]);
    plan->current = index;
    plan->started = true;
    monitor_stage_opened(plan);
    stage->phase = STAGE_OPEN;
    stage->opened_ms = plan->level < LEVEL_3 ? apply->time_ms : plan_moment(apply);
    clock_start(apply, stage);
    if (plan->level >= LEVEL_3) { /* they are compared first: plan_save() begins the round */
        plan->unsettled = plan->has_fleet = host_any(apply_reader(apply));
        stage->met = stage->spec.target.node_count != 0; /* gates wait for those that it names */
        stage->counted_ms = stage_is_share(stage) ? NEVER_COUNTED : 0;
    } else if (plan->level >= LEVEL_2 && !host_any(apply_reader(apply)))
        plan->hosts_seen = index + 1;
    plan->revision++;
    plan_move(apply, plan);
    plan_record(apply, plan, stage->spec.stage_id, EVENT_ROLLOUT_STAGE_OPENED, "open", NULL, "plan_id",
                plan->plan_id, "stage_id", stage->spec.stage_id, "stage", apply_number(apply, index + 1),
                "stages", apply_number(apply, plan->stage_count), NULL);
}

void plan_stage_begin(const struct apply *apply, struct plan *plan)
{
    struct plan_stage *stage = &plan->stages[plan->current];
    if (stage->met && !stage_uncounted(stage))
        stage->idle_ms = stage_open_ms(stage, apply->time_ms);
}

void plan_open_first(struct apply *apply, struct plan *plan)
{
    if (plan->level >= LEVEL_2)
        plan->order = plan_order_next(apply, plan->artifact.name);
    open_stage(apply, plan, 0);
}

void plan_close_stage(struct apply *apply, struct plan *plan, enum stage_phase phase)
{
    struct plan_stage *stage = &plan->stages[plan->current];
    CHECK(stage->phase == STAGE_OPEN, "stage %s is %s", stage->spec.stage_id,
          stage_phase_names[stage->phase]);
    CHECK(phase != STAGE_OPEN && phase != STAGE_PENDING, "stage %s closes as %s", stage->spec.stage_id,
          stage_phase_names[phase]);
    clock_stop(apply, stage);
    if (stage_uncounted(stage))
        stage->counted_ms = plan_moment(apply); /* there was nobody: who comes later is in it by proportion */
    stage->phase = phase;
    stage->closed_ms = apply->time_ms;
    plan->revision++;
    plan_move(apply, plan);
    plan_tell_nodes(apply, plan, plan->current, true);
}

static void promote_stage(struct apply *apply, struct plan *plan, bool forced)
{
    struct plan_stage *stage = &plan->stages[plan->current];
    stage->forced = forced;
    plan_close_stage(apply, plan, STAGE_PROMOTED);
    plan_record(apply, plan, stage->spec.stage_id, EVENT_ROLLOUT_STAGE_PROMOTED, "promote", NULL, "plan_id",
                plan->plan_id, "stage_id", stage->spec.stage_id, "forced", forced ? "true" : "false", NULL);
}

static void leave_stage(struct apply *apply, struct plan *plan)
{
    CHECK(plan->stages[plan->current].phase != STAGE_OPEN, "(1) plan %s leaves stage %" PRIu64 " open",
          plan->plan_id, plan->current);
    if (plan->current + 1 < plan->stage_count) {
        open_stage(apply, plan, plan->current + 1);
        return;
    }
    plan_enter(apply, plan, PLAN_EVENT_COMPLETE);
    plan_move(apply, plan);
    plan_tell_all_nodes(apply, plan);
    plan_record(apply, plan, NULL, plan_event_info(PLAN_EVENT_COMPLETE)->event_name, "complete", NULL,
                "previous_phase", plan_phase_names[PLAN_ACTIVE], "new_phase", plan_phase_names[plan->phase],
                NULL);
}

uint32_t plan_advance(struct apply *apply, struct plan *plan)
{
    uint32_t promoted = 0;
    while (plan_stage_done(plan, apply->time_ms)) {
        promote_stage(apply, plan, false);
        leave_stage(apply, plan);
        promoted++;
    }
    CHECK(promoted <= PLAN_STAGES_MAX, "%u promotions", promoted);
    return promoted;
}

void plan_skip(struct apply *apply, struct plan *plan)
{
    plan->halted = false;
    if (plan->phase == PLAN_COMPLETED)
        return; /* there is no stage to skip: late nodes are offered the artifact again */
    const bool halted = plan->stages[plan->current].phase == STAGE_HALTED;
    uint32_t budget = PLAN_WAVE_NODES_MAX;
    if (plan->stages[plan->current].phase == STAGE_OPEN)
        promote_stage(apply, plan, true);
    leave_stage(apply, plan);
    if (plan->level >= LEVEL_2 && halted && plan->phase == PLAN_ACTIVE)
        plan->leaving = plan->current; /* the stage before it, counted from 1 */
    plan_leaving_run(apply, plan, &budget);
    plan_advance(apply, plan);
}
