/* Which actions a plan allows now. Each is one that its handler would accept, and that would change something. Roles aren't looked at. */
#include "fsm/attention/conditions.h"
#include "fsm/flags/flag_undo.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/commands/flag_release.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/monitor/monitor.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/offers.h"
#include "fsm/rollout/wanted/undo.h"
#include <string.h>

bool release_would_stay(struct reader reader, const struct plan *plan, struct arena *arena)
{
    if (plan_exposed(plan) == 0 || plan_exposed(plan) > DESTINATIONS_UNITS)
        return false;
    /* The first host usually shows that there is one. */
    struct destinations where = destinations_find(reader, plan, DESTINATIONS_IF_NOW, 1, arena);
    if (where.staying > 0 && where.unchecked > 0)
        where = destinations_find(reader, plan, DESTINATIONS_IF_NOW, DESTINATIONS_UNITS, arena);
    return where.staying > 0 && where.leaving + where.unchecked == 0;
}

bool release_has_no_way_back(struct reader reader, const struct plan *plan, struct arena *arena)
{
    return plan->phase == PLAN_COMPLETED && release_would_stay(reader, plan, arena);
}

struct restart_search {
    struct view *view;
    const struct plan *plan;
    uint64_t since_ms; /* of the trouble */
    struct arena *arena;
    struct later_change found;
};

/* The restart of one host doesn't clear a release. */
static void consider_restart(struct restart_search *self, const struct restart *restart)
{
    const uint64_t started_ms = store_wall_ms(reader_meta(view_reader(self->view)), restart->started_ms);
    if (restart->request.host_id == NULL && self->plan->ended_ms < started_ms &&
        started_ms <= self->since_ms && self->since_ms <= started_ms + SUSPECT_BEFORE_MS &&
        budget_meets_labels(self->plan, restart->request.labels, restart->request.label_count)) {
        self->found.name = restart->request.revision != NULL ? "a change of its settings" : "a restart";
        self->found.restart_id = arena_printf(self->arena, "%s", restart->restart_id);
        self->found.has_met_trouble = restart->has_met_trouble;
    }
}

static bool consider_scope(void *context, struct span key, struct span value)
{
    struct restart_search *self = context;
    struct settings_scope scope;
    struct restart change;
    (void)key;
    SCOPED_ARENA(one, SETTINGS_ARENA_BYTES);
    if (view_unpack(self->view, &settings_scope_schema, value, &one, &scope) &&
        settings_find_restart(view_reader(self->view), &scope, &one, &change) && !change.is_rolled_back)
        consider_restart(self, &change);
    return self->found.name == NULL;
}

struct later_change release_find_later_change(struct view *view, const struct plan *plan, uint64_t since_ms,
                                              struct arena *arena)
{
    struct restart_search search = {.view = view, .plan = plan, .since_ms = since_ms, .arena = arena};
    if (plan->phase != PLAN_COMPLETED || since_ms <= plan->ended_ms)
        return search.found;
    const struct restarts found = restart_read_all(view_reader(view), plan->artifact.name, arena);
    const struct store_key scopes = settings_scope_key(plan->artifact.name, "");
    for (const struct restart *each = found.all; each < found.all + found.count; each++)
        if (!each->is_rolled_back)
            consider_restart(&search, each);
    view_scan(view, &scopes, false, consider_scope, &search);
    return search.found;
}

bool release_has_way_back(struct view *view, const struct plan *plan, struct arena *arena)
{
    return !plan_is_withdrawn(plan) && !release_would_stay(view_reader(view), plan, arena) &&
           !release_undo_uninstalls(view, plan, arena);
}

bool release_may_advise_undo(struct view *view, const struct plan *plan, uint64_t since_ms,
                             struct arena *arena)
{
    const struct reader reader = view_reader(view);
    return !release_has_no_way_back(reader, plan, arena) &&
           release_find_later_change(view, plan, since_ms, arena).name == NULL &&
           !release_undo_uninstalls(view, plan, arena) && undo_find_dependent(reader, plan, arena) == NULL;
}

/* A rollback that left hosts where they are, or takes them back slowly, may be followed by one that doesn't. */
static bool can_roll_back(struct reader reader, const struct plan *plan, struct arena *arena)
{
    char why[PLAN_WHY_BYTES];
    struct flag_undo step;
    if (!plan->started || rollback_is_too_old(reader, plan, arena, why) ||
        release_has_no_way_back(reader, plan, arena))
        return false;
    if (plan->phase == PLAN_ROLLED_BACK)
        return plan->revert.state == REVERT_KEPT ||
               (plan->revert.state == REVERT_RUNNING && plan->revert.pace == REVERT_STAGED);
    if (plan->phase == PLAN_COMPLETED && plan_stages_flags(plan))
        return flag_plan_find_undo(reader, plan, arena, &step);
    return plan->phase != PLAN_CANCELLED || plan_exposed(plan) > 0;
}

static bool can_acknowledge(struct reader reader, const struct plan *plan, struct arena *arena)
{
    struct monitor monitor;
    return plan_may_skip(plan) && monitor_read(reader, plan->plan_id, arena, &monitor) &&
           monitor_awaits_person(reader, plan, &monitor, reader_meta(reader)->time_ms) &&
           !(plan_is_guarded(plan) && (guard_lacks_approval(plan) || plan->frozen_by != NULL));
}

uint32_t release_list_actions(struct view *view, const struct plan *plan, const struct finding *finding,
                              struct arena *arena, const char *out[RELEASE_ACTIONS_MAX])
{
    const struct reader reader = view_reader(view);
    const enum condition condition = finding->condition;
    const bool goes_back = budget_applies(plan) && plan->revert.state == REVERT_RUNNING;
    const bool can_repeat = budget_applies(plan) && plan->phase == PLAN_ROLLED_BACK &&
                            plan_is_withdrawn(plan) && plan_sum(plan, NODE_REVERT_FAILED) > 0;
    const enum plan_event continues = plan_is_withdrawn(plan) ? PLAN_EVENT_ROLLBACK : PLAN_EVENT_RETRY;
    const bool is_open = plan->stages[plan->current].phase == STAGE_OPEN;
    const bool has_failed = plan_sum(plan, NODE_FAILED) > 0;
    const bool is_blocked =
        has_failed || plan_halted(plan) || condition == RELEASE_STUCK || condition == RELEASE_UNWATCHED;
    const struct {
        const char *name;
        enum plan_event event;
        bool helps;
    } actions[RELEASE_ACTIONS_MAX] = {
        {"rollback", PLAN_EVENT_ROLLBACK, can_roll_back(reader, plan, arena)},
        {"pause", PLAN_EVENT_PAUSE, is_open || goes_back},
        {"halt", PLAN_EVENT_HALT, is_open},
        {"cancel", PLAN_EVENT_CANCEL, true},
        {"approve", PLAN_EVENT_APPROVE, is_open && guard_lacks_approval(plan)},
        {"acknowledge", PLAN_EVENT_EVALUATE, can_acknowledge(reader, plan, arena)},
        {"resume", PLAN_EVENT_RESUME, plan->phase == PLAN_PAUSED || plan->budget.is_paused},
        {"retry", PLAN_EVENT_RETRY, has_failed || condition == RELEASE_DOUBTED},
        {"skip_failed", PLAN_EVENT_SKIP_FAILED, is_blocked && plan->frozen_by == NULL && plan_may_skip(plan)},
        {"repeat", PLAN_EVENT_ROLLBACK, can_repeat},
        {"despite_down", continues, finding->stall != STALL_NONE && finding->stall != STALL_PARTNER},
        {"despite_one_per", continues, finding->stall == STALL_PARTNER},
        {"give_up", PLAN_EVENT_ROLLBACK,
         can_repeat || condition == RELEASE_STALLED || condition == RELEASE_REVERT_PAUSED},
    };
    char why[PLAN_WHY_BYTES];
    uint32_t count = 0;
    for (size_t i = 0; i < RELEASE_ACTIONS_MAX; i++)
        if (actions[i].helps && plan_allows(plan, actions[i].event, why) == RESULT_OK)
            out[count++] = actions[i].name;
    return count;
}

void release_add_way_on(struct view *view, const struct plan *plan, struct arena *arena,
                        struct finding *finding)
{
    static const struct {
        const char *action, *words, *more; /* before and after the plan; NULL: its stage */
    } ways[] = {{"resume", "continue, once the cause is fixed: autonomy rollout resume", ""},
                {"approve", "continue: autonomy rollout approve", NULL},
                {"acknowledge", PASS_PURPOSE ": autonomy rollout monitor acknowledge", ""},
                {"retry", "try again, once the cause is fixed: autonomy rollout retry", ""}};
    const char *actions[RELEASE_ACTIONS_MAX];
    /* Another retry would put the host that has just failed before those that still wait for their turn. */
    const bool is_retrying =
        plan->phase == PLAN_COMPLETED && plan->retried_ms > plan->ended_ms && budget_has_waiting(plan);
    if (finding->remedy_count > 0 || condition_rule(finding->condition)->rank != RANK_WAITS || is_retrying)
        return;
    const uint32_t count = release_list_actions(view, plan, finding, arena, actions);
    for (size_t way = 0; way < sizeof ways / sizeof ways[0]; way++)
        for (uint32_t i = 0; i < count; i++) {
            if (strcmp(actions[i], ways[way].action) != 0 ||
                (ways[way].more == NULL && finding->condition != RELEASE_APPROVAL))
                continue;
            if (strcmp(actions[i], "acknowledge") == 0 && plan->guard.score.doubt != DOUBT_NONE) {
                stall_blame_canarys_settings(view, plan, arena, finding);
                release_offer_undo(view, plan, arena, finding);
            }
            const char *more = ways[way].more != NULL ? ways[way].more : plan_current_stage_id(plan);
            finding->remedies[finding->remedy_count++] = arena_printf(
                arena, "%s %s%s%s --reason REASON", ways[way].words, plan->plan_id, *more ? " " : "", more);
            return;
        }
}
