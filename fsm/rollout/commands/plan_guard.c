/* Creates guarded plans, and acts on what their rules (gates/guard.h) decide. */
#include <string.h>

#include "base/clock.h"
#include "fsm/access/roles.h"
#include "fsm/fleet/host.h"
#include "fsm/permissions.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/storage.h"

static bool can_override(const char *finding)
{
    for (size_t i = 0; i < FINDING_COUNT; i++)
        if (strcmp(finding, plan_finding_names[i]) == 0)
            return i != FINDING_BYTES;
    return false;
}

static const char *find_fault(struct reader reader, const struct plan_guard_spec *spec,
                              const struct plan *plan)
{
    const struct plan_stage_spec *scope = &plan->stages[0].spec;
    if (plan->stage_count != 1 || scope->target.percent + scope->target.node_count + scope->gate_count +
                                          scope->deadline_seconds + scope->max_parallel +
                                          scope->healthy_seconds !=
                                      0)
        return "give one stage with nothing but target.labels; the guard makes the stages";
    if (plan->monitor.gate != PLAN_UNWATCHED || plan->artifact.previous_version != NULL)
        return "leave out monitor and previous_version; the guard watches, and each host returns to what it "
               "ran";
    for (size_t i = 0; i < spec->despite_count; i++)
        if (!can_override(spec->despite[i]))
            return "despite takes withdrawn, newer and failures";
    if (spec->despite_count > 0 && !text_given(plan->reason))
        return "despite needs a reason";
    return host_any(reader) ? NULL : "no host has enrolled; a release needs hosts that run edged";
}

static bool may_override(struct apply *apply, struct reader reader)
{
    struct rights rights;
    const char *why = NULL;
    if (!rights_read(reader, apply->arena, apply->principal, apply->credential, &rights) ||
        rights_permit(reader, apply->arena, &rights, PERMISSION_RECOVER_PLANS, &why))
        return true;
    apply_refuse(apply, RESULT_FORBIDDEN, "%s", why);
    return false;
}

bool plan_guard_make(struct apply *apply, struct reader reader, const struct plan_guard_spec *spec,
                     struct plan *plan)
{
    const char *fault = find_fault(reader, spec, plan);
    if (fault != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "guard", "guard: %s", fault);
    if (fault != NULL || (spec->despite_count > 0 && !may_override(apply, reader)))
        return false;
    const struct plan_target scope = plan->stages[0].spec.target;

    struct plan_gate *gate = arena_new(plan->arena, sizeof *gate);
    *gate = (struct plan_gate){.kind = GATE_SUCCESS_RATIO, .min_percent = GUARD_PROVEN_PERCENT};
    plan->guard.spec = *spec;
    plan->stage_count = GUARD_STAGES;
    plan->stages = arena_new(plan->arena, GUARD_STAGES * sizeof *plan->stages);
    for (size_t i = 0; i < GUARD_STAGES; i++)
        plan->stages[i].spec = (struct plan_stage_spec){.stage_id = guard_stages[i].stage_id,
                                                        .target = scope,
                                                        .gates = gate,
                                                        .gate_count = 1,
                                                        .healthy_seconds = spec->prove_seconds};
    plan->monitor.gate = PLAN_WATCHED;
    plan->monitor.settings = release_score_settings(spec->prove_seconds);
    plan->monitor.settings.kill_switch = MONITOR_NO_SWITCH;
    return true;
}

/* Under the event of a stuck plan, which alert targets already receive. */
static void record_wait(struct apply *apply, struct plan *plan)
{
    const char *wait = guard_find_wait(plan);
    char since[TIME_TEXT_BYTES];
    time_format(apply_wall_ms(apply), since);
    if (wait != NULL && !plan->guard.wait_recorded)
        plan_record(apply, plan, NULL, EVENT_ROLLOUT_STUCK_DETECTED, "detect", NULL, "phase",
                    plan_phase_names[plan->phase], "stage_id", plan_current_stage_id(plan), "stuck_since",
                    since, "stuck_reason", wait, NULL);
    plan->guard.wait_recorded |= wait != NULL;
}

void plan_guard_run(struct apply *apply, struct plan *plan)
{
    struct plan_verdict verdict;
    if (!plan_is_guarded(plan) || plan_phase_terminal(plan->phase))
        return;
    guard_watch_canary(apply, plan);
    record_wait(apply, plan);
    const struct plan_recover request = {.plan_id = plan->plan_id,
                                         .strategy = RECOVER_ROLLBACK,
                                         .reason = plan->guard.harm,
                                         .pace = REVERT_STAGED};
    if (plan->guard.harm != NULL)
        (void)plan_recover_with(apply, plan, &request, &verdict);
}
