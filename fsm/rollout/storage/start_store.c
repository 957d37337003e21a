#include "fsm/rollout/storage/start_store.h"

#include <string.h>

#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"

#define SEARCH_HOSTS_MAX 256u /* how many hosts are read to name ten of them */

static const struct field ids_fields[] = {
    ROW(start_ids, ids, FIELD_TEXTS, .count_offset = offsetof(struct start_ids, count),
        .max = 4 * START_BUSY_MAX),
};
static const struct schema ids_schema = SCHEMA("start plans", struct start_ids, ids_fields);

struct store_key start_key(const char *plan_id)
{
    return store_key_named("start/", plan_id);
}

struct store_key start_busy_key(const char *artifact)
{
    return store_key_named("starting/", artifact);
}

struct store_key start_newest_key(const char *scoped_name)
{
    return store_key_named("started/", scoped_name);
}

struct store_key start_group_key(const char *group)
{
    return store_key_named("starts/", group);
}

struct start_ids start_read_ids(struct reader reader, struct store_key key, struct arena *arena)
{
    struct start_ids found;
    return reader_meta(reader)->level >= LEVEL_8 &&
                   reader_get_record(reader, &key, &ids_schema, arena, &found)
               ? found
               : (struct start_ids){.count = 0};
}

void start_write_ids(struct apply *apply, struct store_key key, const struct start_ids *ids)
{
    if (ids->count > 0)
        store_put_record(apply->store, &key, &ids_schema, ids);
    else
        store_delete(apply->store, &key);
}

static bool is_busy(const struct plan *plan)
{
    uint64_t work = plan->due_ms;
    for (enum slot slot = SLOT_SWITCHING; slot < SLOT_COUNT; slot++)
        work |= plan->budget.slots[slot];
    for (size_t i = 0; i < plan->stage_count; i++)
        for (enum claim list = CLAIM_SERVING; list < CLAIM_COUNT; list++)
            work |= plan->stages[i].counts.waiting[list];
    if (plan->start.is_retired)
        return plan->node_count > 0;
    return work != 0 || plan->start.phase != RESTART_COMPLETED || plan->start.marks[START_MARK_WAITS] > 0;
}

void start_file(struct apply *apply, const struct plan *plan)
{
    const struct store_key key = start_busy_key(plan->artifact.name);
    const struct start_ids before = start_read_ids(apply_reader(apply), key, apply->arena);
    const bool belongs = is_busy(plan);
    if (belongs == text_is_listed(before.ids, before.count, plan->plan_id))
        return;
    struct start_ids after = {.ids = arena_new(apply->arena, (before.count + 1) * sizeof *after.ids)};
    if (belongs)
        after.ids[after.count++] = plan->plan_id;
    for (size_t i = 0; i < before.count; i++)
        if (strcmp(before.ids[i], plan->plan_id) != 0)
            after.ids[after.count++] = before.ids[i];
    start_write_ids(apply, key, &after);
}

void start_delete_node(struct apply *apply, struct plan *plan, const struct plan_node *node)
{
    const struct store_key record = plan_node_key(plan->plan_id, node->node_id),
                           index = plan_state_key(plan->plan_id, node->stored_state, node->stored_stage,
                                                  node->node_id);
    store_delete(apply->store, &record);
    store_delete(apply->store, &index);
    plan_counts_of(plan, node->stage)->state[node->state]--;
    plan->node_count--;
}

/* --- a plan's hosts, for display --- */

static void add_name(struct restart_hosts *hosts, const char *host_id, const char *detail,
                     struct arena *arena)
{
    if (hosts->named_count == RESTART_NAMED_MAX)
        return;
    struct restart_named *named = arena_new(arena, (hosts->named_count + 1) * sizeof *named);
    if (hosts->named_count > 0)
        memcpy(named, hosts->named, hosts->named_count * sizeof *named);
    named[hosts->named_count++] = (struct restart_named){arena_printf(arena, "%s", host_id), detail};
    hosts->named = named;
}

void restart_name(struct restart_hosts *hosts, const char *host_id, const char *detail, struct arena *arena)
{
    hosts->count++;
    add_name(hosts, host_id, detail, arena);
}

struct naming {
    struct reader reader;
    const struct plan *plan;
    struct arena *arena;
    struct start_census *census;
    size_t head;
    uint32_t seen;
};

/* @return NULL: the host is done, or its turn is yet to come */
static struct restart_hosts *choose_list(const struct naming *self, const struct plan_node *node)
{
    if (node->state == NODE_FAILED)
        return node->start.mark == START_MARK_EXCUSED ? &self->census->skipped : &self->census->failed;
    if (node->state == NODE_OFFERED || node->unproven || node->start.mark == START_MARK_WAITS)
        return &self->census->current;
    const bool is_left = node->stage == PLAN_STAGE_NONE || self->plan->phase == PLAN_COMPLETED;
    return node->state == NODE_PENDING && is_left ? &self->census->skipped : NULL;
}

static bool name_host(void *context, struct span key, struct span value)
{
    struct naming *self = context;
    struct plan_node node;
    (void)value;
    SCOPED_ARENA(one, NODE_ARENA_BYTES);
    const char *host_id = arena_text(&one, (const char *)key.data + self->head, key.bytes - self->head);
    struct restart_hosts *list =
        plan_node_read(self->reader, self->plan, host_id, &one, &node) ? choose_list(self, &node) : NULL;
    if (list != NULL && list->named_count < RESTART_NAMED_MAX)
        add_name(list, host_id,
                 node.detail == NULL ? NULL
                                     : arena_text(self->arena, node.detail,
                                                  utf8_fit(node.detail, HOST_RESTART_DETAIL_BYTES_MAX)),
                 self->arena);
    return ++self->seen < SEARCH_HOSTS_MAX;
}

static void name_hosts(struct naming *self, uint64_t stage)
{
    static const enum node_state states[] = {NODE_FAILED, NODE_OFFERED, NODE_ACTIVATED, NODE_PENDING};
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        const struct store_key prefix = plan_state_key(self->plan->plan_id, states[i], stage, "");
        self->head = prefix.length;
        self->seen = 0;
        reader_scan(self->reader, &prefix, false, name_host, self);
    }
}

struct start_census start_count_hosts(struct reader reader, const struct plan *plan, bool names,
                                      struct arena *arena)
{
    const struct plan_start *start = &plan->start;
    if (start->is_retired)
        return (struct start_census){
            .restarted = start->restarted, .failed = start->failed, .skipped = start->skipped};
    uint64_t unproven = 0;
    for (size_t i = 0; i < plan->stage_count; i++)
        unproven += plan->stages[i].counts.unproven;
    struct start_census census = {
        .restarted = plan_sum(plan, NODE_ACTIVATED) - unproven,
        .current.count = plan_sum(plan, NODE_OFFERED) + unproven + start->marks[START_MARK_WAITS],
        .failed.count = plan_sum(plan, NODE_FAILED) - start->marks[START_MARK_EXCUSED],
        .skipped.count = plan->phase == PLAN_COMPLETED
                             ? plan_sum(plan, NODE_PENDING) - start->marks[START_MARK_WAITS]
                             : plan->outside.state[NODE_PENDING]};
    census.skipped.count += start->marks[START_MARK_EXCUSED];
    struct naming naming = {.reader = reader, .plan = plan, .arena = arena, .census = &census};
    for (size_t i = 0; names && i <= plan->stage_count; i++)
        name_hosts(&naming, i < plan->stage_count ? i : PLAN_STAGE_NONE);
    return census;
}
