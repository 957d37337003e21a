/* Creates guarded plans, and acts on what their rules (gates/guard.h) decide. */
#include <string.h>

#include "base/clock.h"
#include "base/output.h"
#include "fsm/access/roles.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/host.h"
#include "fsm/permissions.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/commands/start_plans.h"
#include "fsm/rollout/gates/compare_gate.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/aftercare_store.h"
#include "fsm/rollout/storage/storage.h"

/* A freeze is overridden only for its present activation. */
static bool take_override(struct reader reader, struct plan *plan, const char *name)
{
    struct kill_switch freeze;
    for (size_t i = 0; i < FINDING_COUNT; i++)
        if (strcmp(name, plan_finding_names[i]) == 0 && i < FINDING_SETTINGS)
            return i != FINDING_BYTES;
    const bool is_switch = name_valid(name) && kill_switch_read(reader, name, plan->arena, &freeze);
    bool *on_hosts = strcmp(name, "drain") == 0    ? &plan->budget.despite_drain
                     : strcmp(name, "window") == 0 ? &plan->budget.despite_window
                                                   : NULL;
    if (on_hosts != NULL && !plan_stages_flags(plan) && !(is_switch && freeze.active)) {
        *on_hosts = true;
        return true;
    }
    if (!is_switch)
        return !plan_stages_flags(plan) &&
               (strcmp(name, POLICY_DESPITE) == 0 ||
                strcmp(name, plan_finding_names[FINDING_SETTINGS]) == 0 ||
                (plan->level >= LEVEL_8 && (strcmp(name, plan_finding_names[FINDING_UNCHECKED]) == 0 ||
                                            strcmp(name, plan_finding_names[FINDING_SCOPE]) == 0 ||
                                            strcmp(name, COMPARE_DESPITE) == 0)));
    plan->despite_ms = freeze.activated_ms > plan->despite_ms ? freeze.activated_ms : plan->despite_ms;
    return true;
}

static size_t count_approvals(const struct plan_guard_spec *spec, size_t stage)
{
    size_t count = 0;
    for (size_t i = 0; i < spec->approve_after_count; i++)
        count += strcmp(spec->approve_after[i], guard_stage_ids[stage]) == 0;
    return count;
}

static const char *find_fault_in_stages(const struct plan_guard_spec *spec)
{
    size_t approvals = 0;
    for (size_t i = 0; i < GUARD_STAGES; i++)
        approvals += count_approvals(spec, i);
    if (approvals != spec->approve_after_count)
        return "approve_after takes canary, early, quarter and rest";
    return guard_quota(spec, 100, 1) > guard_quota(spec, 100, 2)
               ? "early_percent (5 by default) is above quarter_percent (25 by default)"
               : NULL;
}

static const char *find_fault_in_counters(const struct plan_guard_spec *spec, struct arena *arena)
{
    struct error error = {0};
    return spec->prometheus.errors != NULL && plan_prometheus_check(&spec->prometheus, &error) != ERROR_OK
               ? arena_printf(arena, "%s", error.message)
               : NULL;
}

const char *plan_guard_find_fault(const struct plan_guard_spec *spec, struct arena *arena)
{
    const char *fault = find_fault_in_counters(spec, arena);
    return fault != NULL ? fault : find_fault_in_stages(spec);
}

static const char *say_overrides(const struct plan *plan)
{
    return arena_printf(
        plan->arena,
        "despite takes withdrawn, newer, failures, %spolicy, drain, window, and the names of kill switches",
        plan->level >= LEVEL_8 ? "settings, unchecked, scope, compare, " : "");
}

static const char *find_fault_in_without(const struct plan_guard_spec *spec)
{
    size_t known = 0;
    for (enum policy_setting i = 0; i < POLICY_SETTINGS; i++)
        known += (i == POLICY_ERROR_RATE || i == POLICY_APPROVAL || i == POLICY_PROMETHEUS) &&
                 policy_setting_is_dropped(spec, i);
    return known != spec->without_count
               ? "without takes approve_after, prometheus and error_rate_bps, each once"
               : NULL;
}

static const char *find_fault(struct reader reader, const struct plan_guard_spec *spec, struct plan *plan)
{
    const struct plan_stage_spec *scope = &plan->stages[0].spec;
    if (plan->stage_count != 1 || scope->target.percent + scope->target.node_count + scope->gate_count +
                                          scope->deadline_seconds + scope->max_parallel +
                                          scope->healthy_seconds !=
                                      0)
        return "give one stage with nothing but target.labels; the guard makes the stages";
    struct monitor_settings others = plan->monitor.settings;
    others.error_rate_bps = 0;
    if (monitor_settings_have_rule(&others))
        return "its monitor takes only switch and error_rate_bps; the rest follows from prove_seconds";
    if (spec->skip_promote && plan->artifact.no_rollback)
        return "--skip-promote has to put the old version back, which this version's no_rollback forbids";
    if ((spec->skip_promote || spec->has_compare) &&
        (plan_stages_flags(plan) || strcmp(plan->artifact.version, HOST_NO_VERSION) == 0))
        return "skip_promote and has_compare are for a new version, not for flags or a removal";
    if (spec->canary != NULL && plan_stages_flags(plan))
        return "a flag change chooses its canaries by its readers; leave out canary";
    if (spec->canary != NULL && !name_valid(spec->canary) &&
        (spec->canary[0] == '=' || strchr(spec->canary, '=') == NULL))
        return "canary takes a host's name, or LABEL=VALUE";
    if (plan->artifact.previous_version != NULL)
        return "leave out previous_version; each host returns to what it ran";
    for (size_t i = 0; i < spec->despite_count; i++)
        if (!take_override(reader, plan, spec->despite[i]))
            return say_overrides(plan);
    const char *fault = find_fault_in_counters(spec, plan->arena);
    if (fault == NULL)
        fault = find_fault_in_without(spec);
    if (fault != NULL)
        return fault;
    if (spec->despite_count > 0 && !text_given(plan->reason))
        return "despite needs a reason";
    return host_any(reader) ? find_fault_in_stages(spec)
                            : "no host has enrolled; a release needs hosts that run edged";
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

void plan_guard_add_stages(struct plan *plan, struct plan_target scope)
{
    const struct plan_kind *kind = plan_kind(plan);
    const struct plan_guard_spec *spec = &plan->guard.spec;
    const uint64_t later_seconds = plan_earlier(spec->prove_seconds, kind->later_seconds);
    struct plan_gate *gates = arena_new(plan->arena, 2 * sizeof *gates);
    gates[0] = (struct plan_gate){.kind = GATE_SUCCESS_RATIO, .min_percent = kind->proven_percent};
    gates[1] = (struct plan_gate){.kind = GATE_MANUAL};
    plan->stage_count = kind->stage_count;
    plan->stages = arena_new(plan->arena, kind->stage_count * sizeof *plan->stages);
    for (size_t i = 0; i < kind->stage_count; i++)
        plan->stages[i].spec =
            (struct plan_stage_spec){.stage_id = kind->stage_ids[i],
                                     .target = scope,
                                     .gates = gates,
                                     .gate_count = count_approvals(spec, i) > 0 ? 2 : 1,
                                     .healthy_seconds = i == 0 ? spec->prove_seconds : later_seconds};
}

void plan_guard_add_monitor(struct plan *plan, const struct monitor_settings *given)
{
    plan->guard.score.ceiling_bps = given->error_rate_bps;
    plan->guard.score.detail.applies = true;
    plan->guard.score.counts = plan->guard.spec.prometheus.errors != NULL;
    plan->monitor.gate = PLAN_WATCHED;
    plan->monitor.settings = release_score_settings(plan->guard.spec.prove_seconds);
    plan->monitor.settings.kill_switch = given->kill_switch != NULL ? given->kill_switch : MONITOR_NO_SWITCH;
}

bool plan_guard_make(struct apply *apply, struct reader reader, const struct plan_guard_spec *spec,
                     struct plan *plan)
{
    const char *fault = find_fault(reader, spec, plan);
    if (fault != NULL)
        apply_refuse_with(apply, RESULT_INVALID, "path", "guard", "guard: %s", fault);
    if (fault != NULL ||
        (spec->despite_count > 0 && !plan_stages_flags(plan) && !may_override(apply, reader)))
        return false;
    const struct plan_target scope = plan->stages[0].spec.target;
    plan->guard.spec = *spec;
    if (!policy_shape_plan(apply, reader, plan))
        return false;
    const struct monitor_settings given = plan->monitor.settings;
    plan_guard_add_stages(plan, scope);
    plan_guard_add_monitor(plan, &given);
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

static void activate_named_switch(struct apply *apply, const struct plan *plan, const char *reason)
{
    struct kill_switch found;
    const char *name = plan_switch(apply_reader(apply), plan, &plan->monitor.settings, apply->arena);
    if (name != NULL && kill_switch_read(apply_reader(apply), name, apply->arena, &found) && !found.active)
        (void)kill_switch_activate(
            apply, name, arena_printf(apply->arena, "plan %s was rolled back: %s", plan->plan_id, reason));
}

static bool end_rehearsal(struct apply *apply, struct plan *plan)
{
    const char *end = rehearsal_find_end(plan);
    if (end == NULL)
        return false;
    const struct plan_recover request = {
        .plan_id = plan->plan_id,
        .strategy = RECOVER_ROLLBACK,
        .reason = arena_printf(plan->arena, "it was a rehearsal (--skip-promote), and %s", end),
        .pace = REVERT_STAGED};
    return plan_recover_with(apply, plan, &request, &(struct plan_verdict){0});
}

void plan_guard_run(struct apply *apply, struct plan *plan)
{
    struct plan_verdict verdict;
    if (!plan_is_guarded(plan) || plan_phase_terminal(plan->phase))
        return;
    guard_watch_canary(apply, plan);
    if (end_rehearsal(apply, plan))
        return;
    record_wait(apply, plan);
    const char *cause = output_remove(plan->guard.harm, plan->arena);
    const struct plan_recover request = {
        .plan_id = plan->plan_id, .strategy = RECOVER_ROLLBACK, .reason = cause, .pace = REVERT_STAGED};
    if (plan->guard.harm == NULL)
        return;
    if (plan_kind(plan)->way_back == BACK_BY_RETURN) {
        start_plan_roll_back(apply, plan, plan->guard.harm);
        return;
    }
    if (plan->guard.has_started)
        activate_named_switch(apply, plan, cause);
    const char *stage_id = plan_current_stage_id(plan);
    if (!plan_recover_with(apply, plan, &request, &verdict))
        return;
    /* The record that pages, as for a rollback by error rates. */
    plan_record(apply, plan, stage_id, EVENT_MONITOR_DECISION, "decide", request.reason, "plan_id",
                plan->plan_id, "stage_id", stage_id, "decision", "rollback", NULL);
    if (plan->guard.has_failed_requests) /* they may outlast the rollback */
        aftercare_file(apply, plan);
}
