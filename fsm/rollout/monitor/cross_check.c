#include "fsm/rollout/monitor/cross_check.h"

#include <inttypes.h>

#include "fsm/fleet/evidence.h"
#include "fsm/fleet/older/older.h"
#include "fsm/rollout/commands/start_plans.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

/* --- the readers of flags and files --- */

/* Signs come only from those that count requests. */
static bool is_measured_reader(const struct plan *plan, const struct host *host,
                               const struct host_artifact *row)
{
    const struct host_artifact *files = host_artifact(host, plan->artifact.name);
    return files != NULL && evidence_has_readers(files) && evidence_has_active_worker(row) &&
           row->evidence.counts && row->on != NULL && evidence_is_reader(&files->told, row->told.name);
}

static bool has_open_restart(struct apply *apply, const char *artifact)
{
    struct restart restart;
    return restart_find(apply_reader(apply), &(struct restart_verb){.artifact = artifact}, apply->arena,
                        &restart) &&
           restart.phase != RESTART_COMPLETED && (apply->level < LEVEL_8 || restart.stop != STOP_FOR_GOOD);
}

/* Another host runs the artifact, and none of its plans is moving hosts or would hold a restart up. */
static bool can_spare_host(struct apply *apply, const char *artifact)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    const uint32_t count =
        plan_started(apply_reader(apply), artifact, apply->arena, PLAN_STARTED_MAX, plan_ids);
    uint64_t hosts = 0;
    bool is_calm = true;
    for (uint32_t i = 0; i < count && is_calm; i++) {
        struct plan plan;
        SCOPED_ARENA(one, PLAN_ARENA_BYTES);
        is_calm = plan_read_alone(apply_reader(apply), plan_ids[i], &one, &plan) &&
                  plan_phase_terminal(plan.phase) && plan.one_per == NULL &&
                  budget_count_switching(&plan) + plan.budget.slots[SLOT_DOWN] == 0;
        hosts += is_calm ? plan_exposed(&plan) : 0;
    }
    return is_calm && hosts > 1;
}

static void survey_readers(struct apply *apply, const struct plan *plan, const struct host *host,
                           struct signs_setting *setting)
{
    bool has_reader = false, may_restart = setting->may_cross_check && plan_is_offering(plan);
    for (const struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count;
         row++) {
        if (!is_measured_reader(plan, host, row))
            continue;
        const bool is_restarting = has_open_restart(apply, row->told.name);
        setting->is_disturbed |= is_restarting && plan->guard.score.detail.signs.has_restarted;
        may_restart = may_restart && !is_restarting && row->pin == NULL &&
                      row->evidence.recent.is_reversible && can_spare_host(apply, row->told.name);
        has_reader = true;
    }
    setting->may_restart = has_reader && may_restart;
}

static void restart_readers(struct apply *apply, const struct plan *plan, struct host *host)
{
    const char *reason =
        arena_printf(apply->arena, "the cross-check of plan %s on %s", plan->plan_id, host->host_id);
    for (struct host_artifact *row = host->artifacts; row < host->artifacts + host->artifact_count; row++)
        if (is_measured_reader(plan, host, row) && apply->level < LEVEL_8)
            older_restart_reader(apply, plan, host, row);
        else if (is_measured_reader(plan, host, row))
            start_plan_restart_worker(apply, host, row->told.name, reason);
    if (apply->level < LEVEL_8)
        host_write(apply, host);
}

/* --- one check --- */

void cross_check_take(struct apply *apply, struct plan *plan, const struct monitor_watch *watch,
                      const struct monitor_check *sums)
{
    struct signs *signs = &plan->guard.score.detail.signs;
    const bool was_back = guard_sends_back(plan, signs->host), had_restarted = signs->has_restarted;
    struct signs_setting setting =
        release_score_setting(&plan->guard.score, watch, sums, apply->time_ms, guard_may_cross_check(plan));
    struct host host = {0};
    if (was_back && signs->has_readers && host_read(apply_reader(apply), signs->host, apply->arena, &host))
        survey_readers(apply, plan, &host, &setting);
    const struct canary_check check = plan->guard.spec.prometheus.errors != NULL
                                          ? signs_add_window(signs, &sums->canary, &sums->window)
                                          : sums->canary;
    signs_take(signs, &check, setting);
    const bool is_back = guard_sends_back(plan, signs->host);
    if (signs->has_restarted != had_restarted)
        restart_readers(apply, plan, &host);
    else if (is_back == was_back || signs_judge(signs) == SIGNS_ROLL_BACK)
        return;
    else if (plan_stages_flags(plan))
        host_wake(apply, signs->host); /* its node chooses the definitions */
    plan_record(apply, plan, plan_current_stage_id(plan), EVENT_MONITOR_CROSS_CHECK, "watch",
                signs_say(signs, apply->arena), "plan_id", plan->plan_id, "host_id", signs->host,
                "to_version", is_back ? signs->old_version : signs->new_version, NULL);
    plan->revision++; /* its hosts are compared again */
    plan_move(apply, plan);
}
