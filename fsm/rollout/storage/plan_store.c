/* Reads and writes plans and their nodes, and keeps their index keys and the tally in step. */

#include "fsm/flags/freeze.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/invariants.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/storage/start_store.h"
#include "fsm/view_filter.h"

static struct plan_place place_of(const struct plan *plan)
{
    struct plan_place place = {.there = true,
                               .phase = plan->phase,
                               .due_ms = plan->due_ms,
                               .filed_ms = plan->filed_ms,
                               .scheduled = plan->scheduled,
                               .unmoved = plan->unmoved,
                               .stuck_recorded = plan->stuck_recorded,
                               .uncounted = plan_share_waits(plan),
                               .revision = plan->revision,
                               .revert_state = plan->revert.state};
    for (size_t i = 0; i < plan->stage_count; i++)
        place.stages[plan->stages[i].phase]++;
    return place;
}

/* --- how many there are --- */

static void count_place(uint64_t tally[TALLY_COUNT], const struct plan_place *place)
{
    tally[TALLY_PLANS + place->phase]++;
    tally[TALLY_ROLLBACKS + place->revert_state]++;
    tally[TALLY_PLANS_STUCK] += place->unmoved && place->stuck_recorded;
    for (size_t i = 0; i < STAGE_PHASE_COUNT; i++)
        tally[TALLY_STAGES + i] += place->stages[i];
}

void plan_uncount(struct apply *apply, const struct plan *plan)
{
    uint64_t was[TALLY_COUNT] = {0}, *tally = store_meta(apply->store)->tally;
    if (!plan->stored.there)
        return;
    count_place(was, &plan->stored);
    for (size_t i = 0; i < TALLY_COUNT; i++)
        tally[i] -= was[i];
}

struct plan_count {
    uint64_t *tally;
    struct arena arena;
};

static bool count_plan(void *context, struct span key, struct span value)
{
    struct plan_count *count = context;
    struct plan plan;
    struct error error = {0};
    (void)key;
    if (schema_unpack(&plan_schema, value, &count->arena, &plan, &error) == ERROR_OK &&
        plan_unsound(&plan) == NULL) { /* who needs a damaged one says so */
        const struct plan_place place = place_of(&plan);
        count_place(count->tally, &place);
    }
    arena_clear(&count->arena);
    return true;
}

static bool count_monitor(void *context, struct span key, struct span value)
{
    struct plan_count *count = context;
    struct monitor monitor;
    struct error error = {0};
    (void)key;
    if (schema_unpack(&monitor_schema, value, &count->arena, &monitor, &error) == ERROR_OK)
        count->tally[TALLY_MONITORS + monitor.watch.phase]++;
    arena_clear(&count->arena);
    return true;
}

static bool count_watched(void *context, struct span key, struct span value)
{
    struct plan_count *count = context;
    (void)key, (void)value;
    count->tally[TALLY_PLANS_WATCHED]++;
    return true;
}

void plan_count(struct reader reader, uint64_t tally[TALLY_COUNT])
{
    const struct store_key plans = plan_key(""), monitors = store_key1('w', span_of(NULL, 0)),
                           watched = monitor_plan_key("");
    struct plan_count count;
    count.tally = tally;
    arena_init(&count.arena, PLAN_ARENA_BYTES);
    reader_scan(reader, &plans, false, count_plan, &count);
    reader_scan(reader, &monitors, false, count_monitor, &count);
    reader_scan(reader, &watched, false, count_watched, &count);
    arena_done(&count.arena);
}

static void show_time(const struct store_meta *meta, uint64_t *time_ms)
{
    *time_ms = store_wall_ms(meta, *time_ms);
}

/* What a view reads is for people: by the wall clock, as it is set now. Who applies a command counts in the
 * state's time. */
static void plan_show(struct reader reader, struct plan *plan)
{
    const struct store_meta *meta = reader_meta(reader);
    uint64_t *const times[] = {&plan->created_ms,        &plan->updated_ms,         &plan->published_ms,
                               &plan->ended_ms,          &plan->moved_ms,           &plan->due_ms,
                               &plan->filed_ms,          &plan->revert.started_ms,  &plan->revert.ended_ms,
                               &plan->revert.offered_ms, &plan->revert.given_up_ms, &plan->monitor.until_ms,
                               &plan->retried_ms,        &plan->repeated_ms,        &plan->budget.changed_ms};
    if (reader.view == NULL || meta->ahead_ms == 0)
        return;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++)
        show_time(meta, times[i]);
    for (size_t i = 0; i < plan->stage_count; i++) {
        show_time(meta, &plan->stages[i].opened_ms);
        show_time(meta, &plan->stages[i].closed_ms);
        show_time(meta, &plan->stages[i].clock_since_ms);
        show_time(meta, &plan->stages[i].proven_ms);
        show_time(meta, &plan->stages[i].asked_ms);
    }
}

static void plan_node_show(struct reader reader, struct plan_node *node)
{
    const struct store_meta *meta = reader_meta(reader);
    if (reader.view == NULL)
        return;
    show_time(meta, &node->enrolled_ms);
    show_time(meta, &node->updated_ms);
    show_time(meta, &node->activated_ms);
    show_time(meta, &node->proven_ms);
    show_time(meta, &node->late_ms);
    show_time(meta, &node->failed_ms);
}

/* What a plan's gates depend on beside itself. */
static void plan_see_others(struct reader reader, struct plan *plan)
{
    plan->unsettled = plan_round_waits(reader, plan->artifact.name);
    plan->doubted = plan_kind(plan)->keeps_history && plan_version_doubted(reader, plan);
}

/* Its parts contradict each other: what follows counts on them. */
static bool plan_take(struct reader reader, struct arena *arena, bool alone, struct plan *plan)
{
    plan->level = reader_meta(reader)->level;
    const char *why = plan_unsound(plan);
    if (why != NULL) {
        reader_damaged(reader, arena_printf(arena, "plan %s: %s", plan->plan_id, why));
        return false;
    }
    plan->stored = place_of(plan);
    plan->arena = arena;
    plan->frozen_by = plan_find_freeze(reader, plan, 0);
    plan->has_fleet = !alone && !plan_phase_terminal(plan->phase) && host_any(reader);
    if (!alone && plan->phase == PLAN_ACTIVE)
        plan_see_others(reader, plan);
    plan_show(reader, plan);
    return true;
}

bool plan_unpack(struct reader reader, struct span value, struct arena *arena, struct plan *out)
{
    return reader_unpack(reader, &plan_schema, value, arena, out) && plan_take(reader, arena, false, out);
}

bool plan_read(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out)
{
    const struct store_key key = plan_key(plan_id);
    return reader_get_record(reader, &key, &plan_schema, arena, out) && plan_take(reader, arena, false, out);
}

bool plan_read_alone(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out)
{
    const struct store_key key = plan_key(plan_id);
    return reader_get_record(reader, &key, &plan_schema, arena, out) && plan_take(reader, arena, true, out);
}

static bool read_start(struct reader reader, const char *plan_id, struct arena *arena, bool alone,
                       struct plan *out)
{
    const struct store_key key = start_key(plan_id);
    return reader_meta(reader)->level >= LEVEL_8 &&
           reader_get_record(reader, &key, &plan_schema, arena, out) && plan_take(reader, arena, alone, out);
}

bool start_plan_read(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out)
{
    return read_start(reader, plan_id, arena, true, out);
}

bool plan_read_any(struct reader reader, const char *plan_id, struct arena *arena, struct plan *out)
{
    return plan_read(reader, plan_id, arena, out) || read_start(reader, plan_id, arena, false, out);
}

bool plan_load(struct apply *apply, const char *plan_id, struct plan *out)
{
    if (plan_read(apply_reader(apply), plan_id, apply->arena, out))
        return true;
    apply_refuse(apply, RESULT_PLAN_NOT_FOUND, "there is no plan \"%s\"", plan_id);
    return false;
}

static void put_key(struct apply *apply, struct store_key key)
{
    store_put(apply->store, &key, span_of(NULL, 0));
}

static void delete_key(struct apply *apply, struct store_key key)
{
    store_delete(apply->store, &key);
}

static void move_phase_key(struct apply *apply, const struct plan *plan)
{
    const struct plan_place *was = &plan->stored;
    if (was->there && was->phase == plan->phase)
        return;
    plan_file(apply, plan);
    if (was->there)
        delete_key(apply, plan_phase_key(was->phase, plan->plan_id));
    put_key(apply, plan_phase_key(plan->phase, plan->plan_id));
}

static void move_due_key(struct apply *apply, const struct plan *plan)
{
    const struct plan_place *was = &plan->stored;
    if (was->due_ms == plan->due_ms)
        return;
    if (was->due_ms != 0)
        delete_key(apply, plan_due_key(was->due_ms, plan->plan_id));
    if (plan->due_ms != 0)
        put_key(apply, plan_due_key(plan->due_ms, plan->plan_id));
}

static void move_start_key(struct apply *apply, struct plan *plan)
{
    const struct store_key key = plan_start_key(plan->start_ms, plan->plan_id); /* a start never changes */
    plan->scheduled = plan->phase == PLAN_PUBLISHED;
    if (plan->scheduled && !plan->stored.scheduled)
        put_key(apply, key);
    else if (!plan->scheduled && plan->stored.scheduled)
        delete_key(apply, key);
}

/* A plan that moves is not filed anew each time: that would leave a deleted key behind for every activation,
 * and the search for the oldest would walk over them. The tick that meets it at its old time files it under
 * the new one. */
static void move_unmoved_key(struct apply *apply, struct plan *plan)
{
    const struct plan_place *was = &plan->stored;
    const uint64_t since_ms = plan_still_since_ms(plan);
    plan->unmoved = (plan->phase == PLAN_ACTIVE && !plan->was_frozen) ||
                    (plan->revert.state == REVERT_RUNNING && !plan->budget.is_paused);
    if (!was->unmoved || was->stuck_recorded != plan->stuck_recorded || plan->filed_ms > since_ms)
        plan->filed_ms = since_ms;
    if (was->unmoved == plan->unmoved && was->filed_ms == plan->filed_ms &&
        was->stuck_recorded == plan->stuck_recorded)
        return;
    if (was->unmoved)
        delete_key(apply, plan_unmoved_key(was->stuck_recorded, was->filed_ms, plan->plan_id));
    if (plan->unmoved)
        put_key(apply, plan_unmoved_key(plan->stuck_recorded, plan->filed_ms, plan->plan_id));
}

static void move_share_key(struct apply *apply, const struct plan *plan)
{
    const bool waits = plan_share_waits(plan);
    if (waits && !plan->stored.uncounted)
        put_key(apply, plan_share_key(plan->plan_id));
    else if (!waits && plan->stored.uncounted)
        delete_key(apply, plan_share_key(plan->plan_id));
}

static void write_start_plan(struct apply *apply, struct plan *plan)
{
    const struct store_key key = start_key(plan->plan_id);
    const bool is_gone = plan->start.is_forgotten && plan->node_count == 0;
    plan->due_ms = plan->start.is_retired && plan->node_count == 0 ? 0 : plan->due_ms;
    move_due_key(apply, plan);
    move_unmoved_key(apply, plan);
    monitor_file(apply, plan);
    start_file(apply, plan);
    plan_check(plan);
    invariants_check_plan(plan);
    if (is_gone)
        store_delete(apply->store, &key);
    else
        store_put_changed(apply->store, &key, &plan_schema, plan);
    plan->stored = place_of(plan);
}

void plan_write(struct apply *apply, struct plan *plan)
{
    if (plan_orders_starts(plan)) {
        write_start_plan(apply, plan);
        return;
    }
    move_phase_key(apply, plan);
    move_due_key(apply, plan);
    move_start_key(apply, plan);
    move_unmoved_key(apply, plan);
    monitor_file(apply, plan);
    move_share_key(apply, plan);
    if (store_failed(apply->store))
        return; /* nothing of this will be written */
    plan_check(plan);
    invariants_check_plan(plan);
    const struct store_key key = plan_key(plan->plan_id);
    store_put_changed(apply->store, &key, &plan_schema, plan);
    roster_file(apply, plan);
    plan_uncount(apply, plan);
    plan->stored = place_of(plan);
    count_place(store_meta(apply->store)->tally, &plan->stored);
}

static bool plan_node_take(struct reader reader, const struct plan *plan, struct arena *arena,
                           struct plan_node *node)
{
    if (!plan_node_fits(plan, node)) {
        reader_damaged(reader, "a node of a plan belongs to none of its stages");
        return false;
    }
    node->there = true;
    node->stored_state = node->state;
    node->stored_stage = node->stage;
    plan_node_show(reader, node);
    if (view_filter(reader.view) != NULL)
        view_filter(reader.view)->apply(reader.view, &plan_node_schema, node, plan->artifact.name, arena);
    return true;
}

bool plan_node_unpack(struct reader reader, const struct plan *plan, struct span value, struct arena *arena,
                      struct plan_node *out)
{
    return reader_unpack(reader, &plan_node_schema, value, arena, out) &&
           plan_node_take(reader, plan, arena, out);
}

bool plan_node_read(struct reader reader, const struct plan *plan, const char *node_id, struct arena *arena,
                    struct plan_node *out)
{
    const struct store_key key = plan_node_key(plan->plan_id, node_id);
    return reader_get_record(reader, &key, &plan_node_schema, arena, out) &&
           plan_node_take(reader, plan, arena, out);
}

bool plan_node_state(struct apply *apply, const char *plan_id, const char *node_id, uint32_t *out)
{
    const struct store_key key = plan_node_key(plan_id, node_id);
    struct plan_node node;
    SCOPED_ARENA(one, NODE_ARENA_BYTES);
    const bool there = store_get_record(apply->store, &key, &plan_node_schema, &one, &node);
    if (there)
        *out = node.state;
    return there;
}

static void move_state_key(struct apply *apply, const struct plan *plan, struct plan_node *node)
{
    const bool moved = node->stored_state != node->state || node->stored_stage != node->stage;
    if (node->there && moved)
        delete_key(apply,
                   plan_state_key(plan->plan_id, node->stored_state, node->stored_stage, node->node_id));
    if (!node->there || moved)
        put_key(apply, plan_state_key(plan->plan_id, node->state, node->stage, node->node_id));
    node->there = true;
    node->stored_state = node->state;
    node->stored_stage = node->stage;
}

void plan_node_save(struct apply *apply, const struct plan *plan, struct plan_node *node)
{
    invariants_check_seat(plan, node);
    move_state_key(apply, plan, node);
    const struct store_key key = plan_node_key(plan->plan_id, node->node_id);
    store_put_record(apply->store, &key, &plan_node_schema, node);
}

const char *plan_find_freeze(struct reader reader, const struct plan *plan, uint64_t start_ms)
{
    const struct freeze_question question = {.artifact = plan->artifact.name,
                                             .is_guarded = plan_is_guarded(plan),
                                             .despite = plan->guard.spec.despite,
                                             .despite_count = plan->guard.spec.despite_count,
                                             .despite_ms = plan->despite_ms,
                                             .start_ms = start_ms};
    /* A freeze pauses a change of settings at its next turn instead, and holds no restart. */
    return plan_phase_terminal(plan->phase) || plan_orders_starts(plan)
               ? NULL
               : freeze_find(reader, &question, plan->arena);
}
