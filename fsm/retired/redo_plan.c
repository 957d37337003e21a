/* Carries out what was recorded of a plan, where today's rules have judged otherwise. */
#include <stdlib.h>
#include <string.h>

#include "fsm/fleet/host.h"
#include "fsm/recovered.h"
#include "fsm/retired/change.h"
#include "fsm/retired/decisions.h"
#include "fsm/retired/retired.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/progress/progress.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

/* Not fuzzed. Input: numbers in audit records that match their hashes */

/* The resource is PLAN or PLAN/STAGE. @return false after a refusal */
static bool load_plan(struct apply *apply, const struct audit_record *record, struct plan *out)
{
    return plan_load(apply, arena_text(apply->arena, record->resource, strcspn(record->resource, "/")), out);
}

static bool is_taken_back(const struct plan *plan)
{
    return plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED;
}

/* Uses the staged pace, because the hosts that have yet to go back may be serving. */
static void roll_back(struct apply *apply, const struct plan *plan, const struct audit_record *record)
{
    const struct plan_recover request = {.plan_id = plan->plan_id,
                                         .strategy = RECOVER_ROLLBACK,
                                         .reason = record->reason,
                                         .pace = REVERT_STAGED};
    rollout_recover_command.handler(apply, &request);
}

static void pass_on_node(struct apply *apply, struct plan *plan, const char *node_id)
{
    const struct store_key host = host_key(node_id);
    struct plan_node node;
    if (reader_has(apply_reader(apply), &host) ||
        !plan_node_read(apply_reader(apply), plan, node_id, apply->arena, &node) || node.exposed ||
        plan_owner_newer(apply, plan, node_id) == NULL)
        return;
    plan_node_move(apply, plan, &node, NODE_SUPERSEDED);
    plan_node_save(apply, plan, &node);
}

static void pass_on_stage(struct apply *apply, struct plan *plan, uint64_t stage)
{
    const struct store_key all = plan_state_key(plan->plan_id, NODE_ACTIVATED, stage, ""),
                           limit = store_key_after(&all);
    struct store_key first = all;
    for (uint32_t count = 1; count > 0;) {
        struct apply_part part;
        const char *node_id;
        apply_part_begin(apply, &part);
        count = plan_node_ids(apply, &first, &limit, all.length, apply->arena, 1, &node_id);
        if (count > 0) {
            pass_on_node(apply, plan, node_id);
            first = plan_state_key(plan->plan_id, NODE_ACTIVATED, stage, node_id);
            store_key_append_u8(&first, 0);
        }
        apply_part_end(apply, &part);
    }
}

/* At level 1, a rollback also took back the hosts that ran a newer plan's version. Today they get no offer, as after the
 * migration to schema 2. They are marked as superseded, so that their reports of the revert still count. */
static void count_hosts_of_newer_plans(struct apply *apply, const struct audit_record *record)
{
    struct plan plan;
    const char *nodes = audit_field(record, "nodes");
    const uint64_t recorded = nodes != NULL ? strtoull(nodes, NULL, 10) : 0;
    if (!load_plan(apply, record, &plan) || recorded <= plan.revert.nodes ||
        (plan.revert.state != REVERT_RUNNING && plan.revert.state != REVERT_DONE))
        return;
    const uint64_t before = plan_sum(&plan, NODE_SUPERSEDED);
    for (uint64_t i = 0; i <= plan.stage_count; i++)
        pass_on_stage(apply, &plan, i < plan.stage_count ? i : PLAN_STAGE_NONE);
    if (plan_sum(&plan, NODE_SUPERSEDED) == before)
        return;
    plan.revert.nodes = recorded;
    plan_save(apply, &plan);
}

void retired_redo_rollback(struct apply *apply, const struct audit_record *record)
{
    struct plan plan;
    if (!load_plan(apply, record, &plan))
        return;
    if (!is_taken_back(&plan) && plan_is_guarded(&plan) && text_same(record->actor, "system")) {
        plan.guard.harm = record->reason; /* the mark of an automatic rollback */
        plan_save(apply, &plan);
    }
    if (!is_taken_back(&plan) || plan.superseded_by != NULL)
        roll_back(apply, &plan, record);
    if (!apply_refused(apply))
        count_hosts_of_newer_plans(apply, record);
}

void retired_redo_halt(struct apply *apply, const struct audit_record *record)
{
    struct plan plan;
    if (text_same(audit_field(record, "already_halted"), "true")) /* the plan may have left that stage */
        return;
    if (load_plan(apply, record, &plan) && !is_taken_back(&plan) && !plan_halted(&plan))
        (void)plan_halt_stage(apply, &plan, NULL, record->reason, &(struct plan_verdict){0});
}

void retired_redo_pause(struct apply *apply, const struct audit_record *record)
{
    struct plan plan;
    char why[PLAN_WHY_BYTES];
    if (!load_plan(apply, record, &plan))
        return;
    if (plan_allows(&plan, PLAN_EVENT_PAUSE, why) == RESULT_OK)
        (void)plan_pause(apply, &plan, record->reason, &(struct plan_verdict){0});
    else if (plan.phase == PLAN_COMPLETED) /* only a halt stops a completed plan's offers */
        retired_redo_halt(apply, record);
}

void retired_redo_cancel(struct apply *apply, const struct audit_record *record)
{
    struct plan plan;
    char why[PLAN_WHY_BYTES];
    const char *successor = audit_field(record, "superseded_by");
    if (!load_plan(apply, record, &plan) || is_taken_back(&plan))
        return;
    if (successor != NULL && plan.started && !plan_phase_terminal(plan.phase)) {
        plan_supersede(apply, &plan, successor);
        plan_save(apply, &plan);
    } else if (successor != NULL || plan_allows(&plan, PLAN_EVENT_CANCEL, why) == RESULT_OK) {
        (void)plan_cancel(apply, &plan, record->reason, &(struct plan_verdict){0});
    } else { /* a host runs the plan's version, which a cancelled plan would take back as well */
        roll_back(apply, &plan, record);
    }
}

/* A skip passes the gates. No operator asked for this skip, so it excuses no host that is down. */
void retired_redo_promotion(struct apply *apply, const struct audit_record *record)
{
    struct plan plan;
    if (!load_plan(apply, record, &plan) || plan.phase != PLAN_ACTIVE ||
        plan.stages[plan.current].phase != STAGE_OPEN ||
        !text_same(plan_current_stage_id(&plan), audit_field(record, "stage_id")))
        return;
    struct plan_stage *stage = &plan.stages[plan.current];
    const uint64_t excused_ms = plan.budget.excused_ms;
    plan_skip(apply, &plan);
    plan.budget.excused_ms = excused_ms;
    stage->forced = text_same(audit_field(record, "forced"), "true");
    plan_save(apply, &plan);
}

/* --- what may have been recorded --- */

struct active_plan {
    struct arena *arena;
    size_t head;
    const char *plan_id;
};

static bool take_plan_id(void *context, struct span key, struct span value)
{
    struct active_plan *self = context;
    (void)value;
    self->plan_id = arena_text(self->arena, (const char *)key.data + self->head, key.bytes - self->head);
    return false;
}

/* @param after the previous plan's id, or "" for the first plan @return NULL: there are no more */
static const char *find_active_plan(struct apply *apply, const char *after)
{
    const struct store_key all = plan_phase_key(PLAN_ACTIVE, ""), limit = store_key_after(&all);
    struct store_key first = plan_phase_key(PLAN_ACTIVE, after);
    struct active_plan next = {.arena = apply->arena, .head = all.length};
    store_key_append_u8(&first, 0);
    reader_scan_range(apply_reader(apply), &first, &limit, take_plan_id, &next);
    return next.plan_id;
}

enum error_code retired_pause_releases(struct fsm *fsm, struct error *error)
{
    struct retired_change change;
    struct apply *apply = &change.apply;
    retired_change_begin(&change, fsm);
    for (const char *plan_id = ""; (plan_id = find_active_plan(apply, plan_id)) != NULL;) {
        struct apply_part part;
        struct plan plan;
        char why[PLAN_WHY_BYTES];
        apply_part_begin(apply, &part);
        if (plan_read(apply_reader(apply), plan_id, apply->arena, &plan) &&
            plan_allows(&plan, PLAN_EVENT_PAUSE, why) == RESULT_OK)
            (void)plan_pause(apply, &plan, RECOVERED_PAUSE, &(struct plan_verdict){0});
        apply_part_end(apply, &part);
        (void)retired_change_settle(&change);
    }
    return retired_change_end(&change, error);
}
