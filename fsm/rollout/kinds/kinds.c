#include "fsm/rollout/kinds/kinds.h"

#include "base/revision.h"

/* --- when a host has arrived --- */

static bool runs_version(const struct plan *plan, const struct plan_node *node,
                         const struct host_artifact *row, const char *on)
{
    (void)node, (void)row;
    return on != NULL && text_same(on, plan->artifact.version);
}

static bool runs_revision(const struct plan *plan, const struct plan_node *node,
                          const struct host_artifact *row, const char *on)
{
    (void)node, (void)on;
    return row != NULL && !row->told.is_behind &&
           revisions_are_same(row->told.revision, plan->start.revision);
}

static bool has_restarted(const struct plan *plan, const struct plan_node *node,
                          const struct host_artifact *row, const char *on)
{
    (void)plan, (void)row, (void)on;
    return node->ran;
}

/* --- the table --- */

const char *const guard_stage_ids[GUARD_STAGES] = {"canary", "early", "quarter", "rest"};
static const char *const two_stages[] = {"canary", "rest"};

static const struct plan_kind kinds[PLAN_KIND_COUNT] = {
    [PLAN_KIND_RELEASE] = {.order = ORDER_OF_VERSION,
                           .has_arrived = runs_version,
                           .way_back = BACK_BY_ROLLBACK,
                           .stage_ids = guard_stage_ids,
                           .stage_count = GUARD_STAGES,
                           .proven_percent = GUARD_PROVEN_PERCENT,
                           .has_signs = true,
                           .serves_late_hosts = true,
                           .keeps_history = true},
    [PLAN_KIND_SETTINGS] = {.order = ORDER_OF_START,
                            .has_arrived = runs_revision,
                            .way_back = BACK_BY_RETURN,
                            .stage_ids = two_stages,
                            .stage_count = 2,
                            .later_seconds = 60,
                            .waits_for_proof = true,
                            .proven_percent = 100,
                            .has_signs = true,
                            .serves_late_hosts = true,
                            .hurries_repairs = true,
                            .old_name = "the earlier settings",
                            .new_name = "the new settings"},
    [PLAN_KIND_RESTART] = {.order = ORDER_OF_START,
                           .has_arrived = has_restarted,
                           .way_back = BACK_NEVER,
                           .stage_ids = two_stages,
                           .stage_count = 2,
                           .waits_for_proof = true,
                           .proven_percent = 100,
                           .hurries_repairs = true,
                           .old_name = "the old worker",
                           .new_name = "the new worker"},
};

const struct plan_kind *plan_kind(const struct plan *plan)
{
    return &kinds[plan->kind];
}

void plan_take_start_kind(struct plan *plan, const char *revision)
{
    plan->kind = revision != NULL ? PLAN_KIND_SETTINGS : PLAN_KIND_RESTART;
    plan->start.revision = revision;
}

bool plans_are_of_one_kind(const struct plan *a, const struct plan *b)
{
    return a->kind == b->kind;
}

bool plan_orders_starts(const struct plan *plan)
{
    return plan_kind(plan)->order == ORDER_OF_START;
}
