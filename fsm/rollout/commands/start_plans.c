#include "fsm/rollout/commands/start_plans.h"

#include <inttypes.h>
#include <string.h>

#include "base/amount.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/start_store.h"

/* --- earlier plans --- */

void start_plan_retire(struct apply *apply, struct plan *plan, const char *successor)
{
    struct plan_start *start = &plan->start;
    if (start->is_retired)
        return;
    const struct start_census census = start_count_hosts(apply_reader(apply), plan, true, plan->arena);
    start->restarted = census.restarted;
    start->failed = census.failed;
    start->skipped = census.skipped;
    if (start->phase != RESTART_COMPLETED && start->stop != STOP_FOR_GOOD)
        start_plan_end_for_good(apply, plan, "a later one has replaced it");
    if (plan_is_under_way(plan))
        plan_supersede(apply, plan, arena_printf(plan->arena, "%s", successor));
    start->is_retired = true;
    plan->hosts_after = NULL;
    monitor_delete(apply, plan->plan_id);
}

static void retire(struct apply *apply, struct plan *plan, void *successor)
{
    start_plan_retire(apply, plan, successor);
}

static void forget(struct apply *apply, struct plan *plan, void *context)
{
    (void)apply, (void)context;
    plan->start.is_forgotten = true;
}

/* The restart of one host replaces no unfinished restart of others. */
static bool is_replaced(const struct plan *earlier, const struct plan *plan)
{
    return plan->start.host_id == NULL || earlier->start.phase == RESTART_COMPLETED ||
           text_same(earlier->start.host_id, plan->start.host_id);
}

static void join_group(struct apply *apply, const struct plan *plan)
{
    const struct store_key key = start_group_key(plan->start.group);
    const struct start_ids before = start_read_ids(apply_reader(apply), key, apply->arena);
    struct start_ids after = {.ids = arena_new(apply->arena, (before.count + 1) * sizeof *after.ids),
                              .count = 1};
    after.ids[0] = plan->plan_id;
    for (size_t i = 0; i < before.count; i++) {
        struct apply_part part;
        struct plan earlier;
        apply_part_begin(apply, &part);
        const bool is_read = plan_read_any(apply_reader(apply), before.ids[i], apply->arena, &earlier);
        const bool ends = is_read && (earlier.start.is_retired || is_replaced(&earlier, plan));
        if (ends && !earlier.start.is_retired)
            plan_with(apply, before.ids[i], retire, (void *)(uintptr_t)plan->plan_id);
        if (ends && after.count >= START_KEPT_MAX)
            plan_with(apply, before.ids[i], forget, NULL);
        else if (is_read)
            after.ids[after.count++] = before.ids[i];
        apply_part_end(apply, &part);
    }
    start_write_ids(apply, key, &after);
}

void start_plan_sweep(struct apply *apply, struct plan *plan, uint32_t *budget)
{
    if (!plan->start.is_retired || plan->start.is_swept || *budget == 0)
        return;
    const struct store_key all = plan_node_key(plan->plan_id, ""), limit = store_key_after(&all);
    struct store_key first = plan_node_key(plan->plan_id, plan->hosts_after != NULL ? plan->hosts_after : "");
    const uint32_t count_max = *budget;
    const char **host_ids = arena_new(apply->arena, count_max * sizeof *host_ids);
    store_key_append_u8(&first, 0);
    const uint32_t count =
        plan_node_ids(apply, &first, &limit, all.length, apply->arena, count_max, host_ids);
    uint32_t done = 0;
    while (done < count && *budget > 0)
        plan_lineup_settle_for(apply, apply->lineup, host_ids[done++], budget);
    plan->start.is_swept = done == count && count < count_max;
    plan->hosts_after = done > 0 ? arena_printf(plan->arena, "%s", host_ids[done - 1]) : NULL;
}

/* --- a new plan --- */

const char *start_plan_choose_id(struct apply *apply)
{
    struct plan other;
    const char *id = arena_printf(apply->arena, "%" PRIu64 ".%" PRIu64, apply->index, apply->time_ms);
    for (uint32_t i = 2;
         apply->level >= LEVEL_8 && plan_read_any(apply_reader(apply), id, apply->arena, &other); i++)
        id = arena_printf(apply->arena, "%" PRIu64 ".%" PRIu64 ".%u", apply->index, apply->time_ms, i);
    return id;
}

/* Returns the one_per label of the newest release for these hosts, unless a later release has dropped it. */
static const char *find_one_per(struct apply *apply, const struct restart_request *request)
{
    const char *plan_ids[PLAN_STARTED_MAX], *label = NULL;
    const struct plan_target scope = {.labels = request->labels, .label_count = request->label_count};
    const uint32_t count =
        plan_started(apply_reader(apply), request->artifact, apply->arena, PLAN_STARTED_MAX, plan_ids);
    bool is_dropped = false;
    for (uint32_t i = 0; i < count && label == NULL && !is_dropped; i++) {
        struct plan plan;
        SCOPED_ARENA(one, PLAN_ARENA_BYTES);
        if (plan_read_alone(apply_reader(apply), plan_ids[i], &one, &plan) &&
            budget_meets_labels(&plan, request->labels, request->label_count)) {
            label = plan.one_per != NULL ? arena_printf(apply->arena, "%s", plan.one_per) : NULL;
            is_dropped = plan.policy.drops_one_per && plan.phase == PLAN_COMPLETED &&
                         plan_covers_target(&plan, &scope);
        }
    }
    return label;
}

/* A host that fails a new revision returns to the completed revision. If it fails an undo, it returns to
 * the unfinished revision that is being undone. If it fails the completed revision, it returns to that
 * revision's predecessor. */
static void join_scope(struct apply *apply, const struct restart_request *request, struct plan *plan)
{
    struct settings_scope scope = settings_read_scope_of(apply_reader(apply), request, apply->arena);
    plan->start.group = arena_printf(apply->arena, "%s/%s", scope.artifact, scope.id);
    plan->start.is_new = text_same(scope.pending, request->revision);
    plan->start.way_back = plan->start.is_new ? revision_or_none(scope.completed)
                           : request->is_undo ? scope.withdrawn
                                              : revision_or_none(scope.before);
    plan->start.replaced = plan->start.is_new ? scope.withdrawn : NULL;
    scope.is_unsettled |= plan->start.is_new;
    scope.plan_id = plan->plan_id;
    settings_write_scope(apply, &scope);
}

void start_plan_make(struct apply *apply, const struct restart *begun, struct plan *out)
{
    const struct restart_request *request = &begun->request;
    *out = (struct plan){
        .plan_id = begun->restart_id,
        .artifact.name = request->artifact,
        .reason = request->reason,
        .created_by = begun->started_by,
        .phase = PLAN_DRAFT,
        .revision = 1,
        .created_ms = apply->time_ms,
        .published_ms = apply->time_ms,
        .guard.spec = {.prove_seconds = request->healthy_seconds, .max_parallel = request->max_parallel},
        .one_per = find_one_per(apply, request),
        .budget = {.despite_one_per = request->despite_one_per,
                   .despite_drain = request->despite_drain,
                   .despite_window = request->despite_window},
        .start = {.group = restart_scoped_name(begun, apply->arena),
                  .environment = begun->environment,
                  .host_id = request->host_id,
                  .is_undo = request->is_undo,
                  .despite_adopted = request->despite_adopted},
        .rules = LEVEL_8,
        .arena = apply->arena,
        .level = apply->level};
    plan_take_start_kind(out, request->revision);
    if (request->revision != NULL)
        join_scope(apply, request, out);
    plan_guard_add_stages(
        out, (struct plan_target){.labels = request->labels, .label_count = request->label_count});
    if (!request->is_undo) /* like a rollback, an undo doesn't have to beat what it replaces */
        plan_guard_add_monitor(out, &(struct monitor_settings){.kill_switch = NULL});
    out->guard.score.detail.old_name = plan_kind(out)->old_name;
    join_group(apply, out);
    plan_enter(apply, out, PLAN_EVENT_PUBLISH);
    plan_open_first(apply, out);
}

static struct restart begin_for_system(struct apply *apply, const struct restart_request *request)
{
    const char *name = environment_name_in(apply_reader(apply), request->artifact, request->labels,
                                           request->label_count, apply->arena);
    return (struct restart){.request = *request,
                            .restart_id = start_plan_choose_id(apply),
                            .started_by = "system",
                            .environment = environment_suffix(name)};
}

void start_plan_restart_worker(struct apply *apply, const struct host *host, const char *artifact,
                               const char *reason)
{
    const struct restart_request request = restart_complete(
        apply_reader(apply),
        &(struct restart_request){
            .artifact = artifact, .reason = reason, .healthy_seconds = 1, .host_id = host->host_id},
        apply->arena);
    const struct restart begun = begin_for_system(apply, &request);
    struct plan plan;
    start_plan_make(apply, &begun, &plan);
    plan.monitor.gate = PLAN_UNWATCHED;
    restart_note_newest(apply, &begun);
    plan_save(apply, &plan);
}

/* --- the end of a plan --- */

/* An undo follows, even if no other host has the revision: the scope's newest plan is the one that serves late hosts.
 * Nothing speaks against an unfinished revision that the plan has replaced, so the undo waits for a person before it takes that away. */
void start_plan_roll_back(struct apply *apply, struct plan *plan, const char *reason)
{
    struct restart_request request = restart_request_of(plan);
    struct settings_scope scope = settings_read_scope_of(apply_reader(apply), &request, apply->arena);
    struct plan undo;
    const bool keeps_replaced = plan->start.replaced != NULL && plan->current == 0;
    settings_withdraw(apply, &scope, REVISION_ROLLED_BACK);
    scope.withdrawn = keeps_replaced ? plan->start.replaced : scope.withdrawn;
    settings_write_scope(apply, &scope);
    plan_close_stage(apply, plan, STAGE_ROLLED_BACK);
    plan_enter(apply, plan, PLAN_EVENT_ROLLBACK);
    plan_revert_start(apply, plan, &(struct plan_recover){.policy = REVERT_KEEP});
    start_plan_end_for_good(apply, plan, reason);
    start_plan_record(apply, plan, EVENT_SETTINGS_ROLLED_BACK, "stop", AUDIT_FAILURE, reason);
    request.revision = revision_or_none(scope.completed);
    request.is_undo = true;
    request.healthy_seconds = amount_min(request.healthy_seconds, SETTINGS_UNDO_SECONDS);
    request.reason = arena_printf(apply->arena, RETURN_REASON, plan->plan_id);
    const struct restart begun = begin_for_system(apply, &request);
    start_plan_make(apply, &begun, &undo);
    undo.start.is_automatic = true;
    if (keeps_replaced)
        start_plan_pause(
            apply, &undo, STOP_PAUSED,
            "a change was rolled back, and hosts may still have the unfinished one before it. To keep that "
            "one, set its values again; resuming returns them to the last completed settings");
    else if (plan->current > 0 && scope.completed == NULL && scope.before != NULL)
        start_plan_pause(
            apply, &undo, STOP_PAUSED,
            "these were its environment's first settings, so resuming leaves their hosts with none");
    plan_save(apply, &undo);
}

/* --- pauses --- */

static bool skip_stage(struct apply *apply, struct plan *plan, const char *reason)
{
    if (!policy_permit_skip(apply, plan, reason))
        return false;
    plan_skip(apply, plan);
    return true;
}

bool start_plan_resume(struct apply *apply, struct plan *plan, const char *reason)
{
    const enum restart_stop stop = plan->start.stop;
    const char *freeze = start_plan_find_freeze(apply_reader(apply), plan);
    if (freeze != NULL) {
        apply_refuse_with(apply, RESULT_SWITCH_ACTIVE, "kill_switch", freeze,
                          "%s is frozen by kill switch %s; resume it once that is off", plan->artifact.name,
                          freeze);
        return false;
    }
    if (start_plan_has_failed_everywhere(plan)) {
        apply_refuse(
            apply, RESULT_RESTART_PHASE,
            "these settings have failed on every host that can try them, so none is left. Correct them with "
            "autonomy settings set, or take them back with autonomy settings undo");
        return false;
    }
    if (stop == STOP_UNPROVEN && start_plan_awaits_first_host(plan)) {
        apply_refuse(
            apply, RESULT_RESTART_PHASE,
            "no host has tried these settings, so all would start with them at once. They continue when a "
            "host is started or undrained; autonomy status says which are out");
        return false;
    }
    if (plan->phase == PLAN_PAUSED)
        plan_enter(apply, plan, PLAN_EVENT_RESUME);
    if (stop == STOP_UNPROVEN && !skip_stage(apply, plan, reason))
        return false;
    plan->halted = false;
    plan->start.resumed_ms = plan_moment(apply);
    if (stop == STOP_FAILURE || stop == STOP_HOSTS_DOWN || stop == STOP_LAST_HOST)
        plan->budget.excused_ms = plan->start.resumed_ms;
    if (stop == STOP_LAST_HOST) {
        plan->budget.despite_down_ms = plan->start.resumed_ms;
        plan->budget.spared = NULL;
    }
    if (stop == STOP_FAILURE)
        plan_renew_watch(apply, plan);
    plan->guard.misses = plan->guard.searches = 0;
    plan->budget.changed_ms = apply->time_ms;
    plan->revision++;
    plan->start.phase = RESTART_RUNNING;
    plan->start.stop = STOP_NONE;
    plan->start.why_stopped = NULL;
    plan_begin_survey(apply, plan);
    plan_move(apply, plan);
    return true;
}

static void pause_unless_undo(struct apply *apply, struct plan *plan, void *why)
{
    if (plan->phase == PLAN_ACTIVE && !plan->start.is_undo)
        start_plan_pause(apply, plan, STOP_PAUSED, why);
}

struct artifact_search {
    struct arena *arena;
    size_t head;
    const char *found;
};

static bool take_artifact(void *context, struct span key, struct span value)
{
    struct artifact_search *self = context;
    (void)value;
    self->found = arena_text(self->arena, (const char *)key.data + self->head, key.bytes - self->head);
    return false;
}

void start_plans_pause_all(struct apply *apply, const char *why)
{
    const struct store_key all = start_busy_key(""), limit = store_key_after(&all);
    struct artifact_search search = {.arena = apply->arena, .head = all.length, .found = ""};
    while (apply->level >= LEVEL_8 && search.found != NULL) {
        struct store_key first = start_busy_key(search.found);
        store_key_append_u8(&first, 0);
        search.found = NULL;
        reader_scan_range(apply_reader(apply), &first, &limit, take_artifact, &search);
        const struct start_ids busy =
            search.found != NULL
                ? start_read_ids(apply_reader(apply), start_busy_key(search.found), apply->arena)
                : (struct start_ids){.count = 0};
        for (size_t i = 0; i < busy.count; i++)
            plan_with(apply, busy.ids[i], pause_unless_undo, (void *)(uintptr_t)why);
    }
}
