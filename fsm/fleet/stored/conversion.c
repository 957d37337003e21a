/* Makes plans of the restarts that a raise to level 8 has found, or that a restore has brought into it. No host moves until a person acts:
 * an unfinished change of settings becomes a paused plan, and all others are only kept to be looked at. */
#include "fsm/fleet/stored/conversion.h"

#include "fsm/apply.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/commands/start_plans.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"

#define TICK_RESTARTS_MAX 4u

void older_release_hosts(struct apply *apply, const struct older_restart *restart, const char **host_ids,
                         size_t count)
{
    const char *artifact = restart->request.artifact;
    if (count == 0)
        return;
    for (size_t i = 0; apply->errands != NULL && i < count; i++)
        plan_settle_ask(apply->errands, host_ids[i], artifact);
    if (apply->errands == NULL && plan_newest(apply_reader(apply), artifact, apply->arena) != NULL)
        plan_round_join(apply, artifact, host_ids, count);
}

void older_end_turns(struct apply *apply, const struct older_restart *restart)
{
    older_release_hosts(apply, restart, restart->turns, restart->turn_count);
    for (size_t i = 0; i < restart->turn_count; i++) {
        struct apply_part part;
        struct host host;
        apply_part_begin(apply, &part);
        struct host_artifact *row = host_read(apply_reader(apply), restart->turns[i], apply->arena, &host)
                                        ? host_artifact(&host, restart->request.artifact)
                                        : NULL;
        if (row != NULL) {
            row->restart_id = NULL;
            row->holds_restart = false;
            host_write(apply, &host);
        }
        apply_part_end(apply, &part);
    }
}

void older_drop(struct apply *apply, const struct older_restart *restart)
{
    const struct store_key key = older_key(older_scoped_name(restart, apply->arena));
    older_end_turns(apply, restart);
    store_delete(apply->store, &key);
}

static bool is_unfinished(struct apply *apply, const struct restart *shown)
{
    const struct restart_request *request = &shown->request;
    if (request->revision == NULL || shown->phase == RESTART_COMPLETED || shown->is_rolled_back)
        return false;
    const struct settings_scope scope = settings_read_scope_of(apply_reader(apply), request, apply->arena);
    return scope.pending != NULL ? text_same(scope.pending, request->revision) : scope.is_unsettled;
}

static void keep_ended(struct apply *apply, const struct restart *shown, struct plan *plan)
{
    start_plan_retire(apply, plan, plan->plan_id);
    if (shown->is_rolled_back) {
        plan->phase = PLAN_ROLLED_BACK;
        plan->superseded_by = NULL;
    }
    plan->start.phase = shown->phase == RESTART_COMPLETED ? RESTART_COMPLETED : RESTART_STOPPED;
    plan->start.stop = shown->phase == RESTART_COMPLETED ? STOP_NONE : STOP_FOR_GOOD;
    plan->start.why_stopped =
        shown->phase == RESTART_RUNNING ? "the cluster was restored" : shown->why_stopped;
    plan->start.restarted = shown->restarted;
    plan->start.failed = shown->failed;
    plan->start.skipped = shown->skipped;
    plan->updated_ms = shown->updated_ms;
}

static bool has_slot_in_release(struct apply *apply, const char *artifact, const char *host_id)
{
    const struct reader reader = apply_reader(apply);
    const char *plan_ids[PLAN_STARTED_MAX];
    const uint32_t count = plan_started(reader, artifact, apply->arena, PLAN_STARTED_MAX, plan_ids);
    bool has_slot = false;
    for (uint32_t i = 0; i < count && !has_slot; i++) {
        struct plan plan;
        struct plan_node node;
        SCOPED_ARENA(one, PLAN_ARENA_BYTES);
        has_slot = plan_read_alone(reader, plan_ids[i], &one, &plan) &&
                   plan_node_read(reader, &plan, host_id, &one, &node) && node.budget.slot != SLOT_NONE;
    }
    return has_slot;
}

/* The hosts that a stopped restart has left down keep counting against the budget, until they serve. */
static void keep_slots(struct apply *apply, const struct restart *shown, struct plan *plan)
{
    for (size_t i = 0; shown->phase == RESTART_STOPPED && i < shown->failed.named_count; i++) {
        struct host host;
        struct plan_node node;
        if (!host_read(apply_reader(apply), shown->failed.named[i].host_id, apply->arena, &host))
            continue;
        const struct host_artifact *row = host_artifact(&host, plan->artifact.name);
        const struct candidate who = candidate_host(plan, &host);
        if (standing_of(&host, row) != STANDING_DOWN || row->evidence.down_ms < shown->started_ms ||
            row->offered_ms > shown->updated_ms ||
            has_slot_in_release(apply, plan->artifact.name, host.host_id) ||
            !plan_node_meet(apply, plan, &who, &node))
            continue;
        slot_set(apply, plan, &node, SLOT_DOWN);
        plan_node_save(apply, plan, &node);
    }
}

static void convert_restart(struct apply *apply, const char *name)
{
    const struct store_key due = older_due_key(name);
    struct older_restart old;
    struct plan plan;
    if (!older_read(apply_reader(apply), name, apply->arena, &old))
        return;
    struct restart shown = older_summarize(&old);
    const bool continues = is_unfinished(apply, &shown);
    older_drop(apply, &old);
    store_delete(apply->store, &due);
    if (plan_read_any(apply_reader(apply), shown.restart_id, apply->arena, &plan))
        shown.restart_id = start_plan_choose_id(apply);
    start_plan_make(apply, &shown, &plan);
    plan.created_ms = shown.started_ms;
    if (continues)
        start_plan_pause(apply, &plan, STOP_PAUSED,
                         shown.why_stopped != NULL ? shown.why_stopped : "the cluster was restored");
    else
        keep_ended(apply, &shown, &plan);
    keep_slots(apply, &shown, &plan);
    restart_note_newest(apply, &shown);
    plan_save(apply, &plan);
}

struct name_list {
    struct arena *arena;
    const char *names[TICK_RESTARTS_MAX];
    uint32_t count;
};

static bool add_name(void *context, struct span key, struct span value)
{
    struct name_list *self = context;
    (void)value;
    self->names[self->count++] = arena_text(self->arena, (const char *)key.data + 1, key.bytes - 1);
    return self->count < TICK_RESTARTS_MAX;
}

void older_convert(struct apply *apply, const char *artifact)
{
    if (artifact != NULL) {
        const struct older_restarts found = older_read_all(apply_reader(apply), artifact, apply->arena);
        for (uint32_t i = 0; i < found.count; i++)
            convert_restart(apply, older_scoped_name(&found.all[i], apply->arena));
        return;
    }
    const struct store_key all = older_key("");
    struct name_list list = {.arena = apply->arena};
    reader_scan(apply_reader(apply), &all, false, add_name, &list);
    for (uint32_t i = 0; i < list.count; i++)
        convert_restart(apply, list.names[i]);
}
