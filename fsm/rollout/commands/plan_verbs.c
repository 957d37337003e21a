/* What operators do to a plan: each verb asks the table, acts, leaves its record, saves. */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/commands/flag_release.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/policy/enforce.h"
#include "fsm/rollout/progress/progress.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/aftercare_store.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/offers.h"
#include "fsm/rollout/wanted/pruned.h"
#include "fsm/rollout/wanted/seat.h"

bool plan_permit(struct apply *apply, const struct plan *plan, enum plan_event event)
{
    char why[PLAN_WHY_BYTES];
    const enum result_code code = plan_allows(plan, event, why);
    if (code != RESULT_OK)
        apply_refuse_with(apply, code, "phase", plan_phase_names[plan->phase], "%s", why);
    return code == RESULT_OK;
}

static void note_actor(struct apply *apply, struct plan *plan, const char *reason,
                       struct plan_verdict *verdict)
{
    *verdict = (struct plan_verdict){.previous_phase = plan->phase};
    plan->last_actor = apply->principal;
    plan->last_reason = reason;
}

static void record_phase(struct apply *apply, const struct plan *plan, enum plan_event event,
                         const char *action, const char *reason, enum plan_phase previous)
{
    plan_record(apply, plan, NULL, plan_event_info(event)->event_name, action, reason, "previous_phase",
                plan_phase_names[previous], "new_phase", plan_phase_names[plan->phase], "stage_id",
                plan_current_stage_id(plan), NULL);
}

bool plan_publish(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict)
{
    const bool later = plan->start_ms > apply_wall_ms(apply);
    const enum plan_event event = later ? PLAN_EVENT_PUBLISH_LATER : PLAN_EVENT_PUBLISH;
    if (!plan_permit(apply, plan, event) || !plan_history_permit(apply, apply_reader(apply), plan) ||
        !policy_permit_start(apply, apply_reader(apply), plan) ||
        !plan_freeze_permit(apply, apply_reader(apply), plan))
        return false;
    policy_record_start(apply, plan);
    note_actor(apply, plan, reason, verdict);
    plan_enter(apply, plan, event);
    plan_move(apply, plan);
    plan->published_ms = apply->time_ms;
    record_phase(apply, plan, event, "publish", reason, verdict->previous_phase);
    plan_enrol_listed(apply, plan);
    if (!later) {
        plan_open_first(apply, plan);
        verdict->promoted = plan_advance(apply, plan) > 0;
    }
    plan_save(apply, plan);
    return true;
}

/* One undo pauses and resumes as a whole. */
static void hold_other_plans(struct apply *apply, const struct plan *plan)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    const uint32_t count =
        plan_started(apply_reader(apply), plan->artifact.name, apply->arena, PLAN_STARTED_MAX, plan_ids);
    for (uint32_t i = 0; plan->budget.undo != 0 && i < count; i++) {
        struct apply_part part;
        struct plan other;
        apply_part_begin(apply, &part);
        if (plan_read(apply_reader(apply), plan_ids[i], apply->arena, &other) &&
            other.budget.undo == plan->budget.undo &&
            (other.revert.state == REVERT_RUNNING || other.revert.state == REVERT_DONE)) {
            other.budget.is_paused = plan->budget.is_paused;
            plan_move(apply, &other);
            plan_save(apply, &other);
        }
        apply_part_end(apply, &part);
    }
}

/* The plan keeps the name and the reason of its rollback. */
static bool hold_rollback(struct apply *apply, struct plan *plan, enum plan_event event, const char *reason,
                          struct plan_verdict *verdict)
{
    *verdict = (struct plan_verdict){.previous_phase = plan->phase};
    plan->budget.is_paused = event == PLAN_EVENT_PAUSE;
    plan_enter(apply, plan, event);
    plan_move(apply, plan);
    plan_begin_survey(apply, plan);
    record_phase(apply, plan, event, plan_event_info(event)->name, reason, plan->phase);
    plan_save(apply, plan);
    hold_other_plans(apply, plan);
    return true;
}

bool plan_pause(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict)
{
    if (!plan_permit(apply, plan, PLAN_EVENT_PAUSE))
        return false;
    if (plan->phase == PLAN_ROLLED_BACK)
        return hold_rollback(apply, plan, PLAN_EVENT_PAUSE, reason, verdict);
    note_actor(apply, plan, reason, verdict);
    plan_enter(apply, plan, PLAN_EVENT_PAUSE);
    plan_move(apply, plan);
    record_phase(apply, plan, PLAN_EVENT_PAUSE, "pause", reason, verdict->previous_phase);
    plan_save(apply, plan);
    return true;
}

bool plan_resume(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict)
{
    if (!plan_permit(apply, plan, PLAN_EVENT_RESUME))
        return false;
    if (plan->phase == PLAN_ROLLED_BACK)
        return hold_rollback(apply, plan, PLAN_EVENT_RESUME, reason, verdict);
    if (!policy_permit_progress(apply, plan, reason))
        return false;
    note_actor(apply, plan, reason, verdict);
    plan_enter(apply, plan, PLAN_EVENT_RESUME);
    plan_begin_survey(apply, plan);
    plan_move(apply, plan);
    record_phase(apply, plan, PLAN_EVENT_RESUME, "resume", reason, verdict->previous_phase);
    verdict->promoted = plan_advance(apply, plan) > 0; /* what came while it was paused counts now */
    plan_save(apply, plan);
    return true;
}

static void bind_partners(struct apply *apply, struct plan *plan)
{
    if (policy_bind_rollback(apply_reader(apply), plan, plan->arena))
        plan_begin_survey(apply, plan);
}

bool plan_cancel(struct apply *apply, struct plan *plan, const char *reason, struct plan_verdict *verdict)
{
    if (!plan_permit(apply, plan, PLAN_EVENT_CANCEL))
        return false;
    note_actor(apply, plan, reason, verdict);
    if (plan->stages[plan->current].phase == STAGE_OPEN)
        plan_close_stage(apply, plan, STAGE_HALTED);
    plan->halted = false;
    plan->budget.may_rescue |= budget_applies(plan);
    bind_partners(apply, plan);
    plan_enter(apply, plan, PLAN_EVENT_CANCEL);
    plan_tell_all_nodes(apply, plan);
    record_phase(apply, plan, PLAN_EVENT_CANCEL, "cancel", reason, verdict->previous_phase);
    plan_save(apply, plan);
    return true;
}

/* The stage that halt and approve are about. @return false after a refusal */
static bool find_stage(struct apply *apply, const struct plan *plan, const char *stage_id, size_t *out)
{
    *out = !text_given(stage_id) ? plan->current : plan_stage_find(plan, stage_id);
    if (*out != PLAN_STAGE_UNKNOWN)
        return true;
    apply_refuse(apply, RESULT_STAGE_NOT_FOUND, "plan \"%s\" has no stage \"%s\"", plan->plan_id, stage_id);
    return false;
}

bool plan_halt_stage(struct apply *apply, struct plan *plan, const char *stage_id, const char *reason,
                     struct plan_verdict *verdict)
{
    size_t index;
    if (!plan_permit(apply, plan, PLAN_EVENT_HALT) || !find_stage(apply, plan, stage_id, &index))
        return false;
    const struct plan_stage *stage = &plan->stages[index];
    const bool over = plan->phase == PLAN_COMPLETED && index == plan->current; /* late nodes still come */
    if (stage->phase != STAGE_OPEN && stage->phase != STAGE_HALTED && !over) {
        apply_refuse_with(apply, RESULT_STAGE_PHASE, "stage_phase", stage_phase_names[stage->phase],
                          "stage \"%s\" of plan \"%s\" is %s; only the open stage can be halted",
                          stage->spec.stage_id, plan->plan_id, stage_phase_names[stage->phase]);
        return false;
    }
    const bool already = over ? plan->halted : stage->phase == STAGE_HALTED;
    *verdict = (struct plan_verdict){
        .previous_phase = plan->phase, .already_halted = already, .stage_id = stage->spec.stage_id};
    if (!already) {
        note_actor(apply, plan, reason, verdict);
        verdict->stage_id = stage->spec.stage_id;
        if (over)
            plan->revision++;
        else
            plan_close_stage(apply, plan, STAGE_HALTED);
        plan->halted = true;
    }
    plan_record(apply, plan, verdict->stage_id, plan_event_info(PLAN_EVENT_HALT)->event_name, "halt", reason,
                "plan_id", plan->plan_id, "stage_id", verdict->stage_id, "phase",
                plan_phase_names[plan->phase], "already_halted", already ? "true" : "false", NULL);
    if (!already)
        plan_save(apply, plan);
    return true;
}

static bool approvable(struct apply *apply, const struct plan *plan, const struct plan_stage *stage)
{
    if (!apply_named(apply, "approving a gate"))
        return false;
    if (stage->phase == STAGE_HALTED)
        apply_refuse_with(apply, RESULT_STAGE_HALTED, "stage_phase", stage_phase_names[stage->phase],
                          "stage \"%s\" of plan \"%s\" is halted for good; its gates can't be approved",
                          stage->spec.stage_id, plan->plan_id);
    else if (stage->phase != STAGE_OPEN)
        apply_refuse_with(apply, RESULT_STAGE_PHASE, "stage_phase", stage_phase_names[stage->phase],
                          "stage \"%s\" of plan \"%s\" is %s; only the open stage's gates can be approved",
                          stage->spec.stage_id, plan->plan_id, stage_phase_names[stage->phase]);
    else if (stage_gate(stage, GATE_MANUAL) == NULL)
        apply_refuse(apply, RESULT_NO_MANUAL_GATE, "stage \"%s\" of plan \"%s\" has no manual gate",
                     stage->spec.stage_id, plan->plan_id);
    return !apply_refused(apply);
}

/* What an approval led to, in a sentence. */
static const char *approval_message(struct apply *apply, const struct plan *plan,
                                    const struct plan_stage *stage)
{
    const char *untested = plan->has_fleet && !stage->met ? "; it had no host, so no host has tested it" : "";
    if (stage->phase == STAGE_PROMOTED && plan->phase == PLAN_COMPLETED)
        return arena_printf(apply->arena, "approved; stage %s is promoted and the plan is completed%s",
                            stage->spec.stage_id, untested);
    if (stage->phase == STAGE_PROMOTED)
        return arena_printf(apply->arena, "approved; stage %s is promoted, stage %s is open%s",
                            stage->spec.stage_id, plan_current_stage_id(plan), untested);
    if (plan->phase == PLAN_PAUSED)
        return "approved; the plan is paused and goes on when it is resumed";
    char waits[1024];
    plan_waits_for(plan, apply->time_ms, waits, sizeof waits);
    return arena_printf(apply->arena, "approved; %s", waits);
}

bool plan_approve_gate(struct apply *apply, struct plan *plan, const char *stage_id, const char *reason,
                       struct plan_verdict *verdict)
{
    size_t index;
    if (!plan_permit(apply, plan, PLAN_EVENT_APPROVE) || !find_stage(apply, plan, stage_id, &index) ||
        !approvable(apply, plan, &plan->stages[index]) || !policy_permit_approval(apply, plan, reason))
        return false;
    struct plan_stage *stage = &plan->stages[index];
    note_actor(apply, plan, reason, verdict);
    if (!stage->approved) {
        stage->approved = true;
        stage->approved_by = apply->principal;
        stage->approve_reason = reason;
        stage->approved_ms = apply_wall_ms(apply);
        plan->revision++;
    }
    plan->updated_ms = apply->time_ms;
    plan_record(apply, plan, stage->spec.stage_id, plan_event_info(PLAN_EVENT_APPROVE)->event_name, "approve",
                reason, "plan_id", plan->plan_id, "stage_id", stage->spec.stage_id, "gate",
                gate_kind_names[GATE_MANUAL], "account", policy_find_account(apply, apply_reader(apply)),
                NULL);
    plan_advance(apply, plan);
    verdict->approved = true;
    verdict->promoted = stage->phase == STAGE_PROMOTED;
    verdict->message = approval_message(apply, plan, stage);
    verdict->stage_id = stage->spec.stage_id;
    plan_save(apply, plan);
    return true;
}

static enum plan_event recover_event(uint32_t strategy)
{
    return strategy == RECOVER_RETRY      ? PLAN_EVENT_RETRY
           : strategy == RECOVER_ROLLBACK ? PLAN_EVENT_ROLLBACK
                                          : PLAN_EVENT_SKIP_FAILED;
}

/* It holds against what was done by hand meanwhile, and not against what older plans have offered since. */
static void repeat_rollback(struct apply *apply, struct plan *plan, const struct plan_recover *request)
{
    struct plan_recover again = *request;
    plan->revision++;
    if (request->policy != REVERT_KEEP) {
        if (plan_ends_anew(plan))
            plan->ended_ms = plan_moment(apply);
        plan->repeated_ms = plan_moment(apply);
    }
    if (plan->superseded_by != NULL) /* only now is its version withdrawn */
        plan->phase = PLAN_ROLLED_BACK;
    plan->superseded_by = NULL;
    if (plan->phase == PLAN_CANCELLED)
        return;
    if (again.wave_seconds == 0)
        again.wave_seconds = plan->revert.wave_seconds;
    plan_revert_start(apply, plan, &again);
}

/* @return false after a refusal */
static bool recover_permit(struct apply *apply, const struct plan *plan, const struct plan_recover *request)
{
    const bool rollback = request->strategy == RECOVER_ROLLBACK;
    if (pruned_at_ms(apply_reader(apply), plan) != 0) {
        apply_refuse_with(apply, RESULT_PLAN_TERMINAL, "phase", plan_phase_names[plan->phase],
                          PRUNED_RECOVERY_FORMAT, plan->plan_id);
        return false;
    }
    const bool keeps = request->policy == REVERT_KEEP;
    if ((request->is_final && (!rollback || keeps)) || (keeps && plan->budget.is_final)) {
        apply_refuse_field(
            apply, "final",
            "a final rollback takes the version from every host, so it can't be kept or retried");
        return false;
    }
    if (request->strategy == RECOVER_SKIP_FAILED &&
        (!plan_freeze_permit(apply, apply_reader(apply), plan) || !plan_skip_permit(apply, plan)))
        return false;
    if (rollback && plan->phase == PLAN_CANCELLED && request->policy == REVERT_KEEP) {
        apply_refuse_with(apply, RESULT_PLAN_TERMINAL, "phase", plan_phase_names[plan->phase],
                          "plan \"%s\" is cancelled; policy keep is for a plan that is rolled back",
                          plan->plan_id);
        return false;
    }
    char why[PLAN_WHY_BYTES];
    if (rollback && request->policy != REVERT_KEEP &&
        rollback_is_too_old(apply_reader(apply), plan, apply->arena, why)) {
        apply_refuse_with(apply, RESULT_PLAN_TERMINAL, "phase", plan_phase_names[plan->phase], "%s", why);
        return false;
    }
    return plan_permit(apply, plan, recover_event(request->strategy));
}

static bool policy_permits_recovery(struct apply *apply, const struct plan *plan,
                                    const struct plan_recover *request)
{
    const bool skips = request->strategy == RECOVER_SKIP_FAILED;
    if (request->strategy == RECOVER_ROLLBACK)
        return true;
    if ((request->despite_one_per && !policy_permit_override(apply, plan, "one_per", request->reason)) ||
        (request->despite_window && !policy_permit_override(apply, plan, "the window", request->reason)) ||
        (request->despite_down &&
         !policy_permit_override(apply, plan, "the wait for hosts that are down", request->reason)))
        return false;
    return skips ? policy_permit_skip(apply, plan, request->reason)
                 : policy_permit_progress(apply, plan, request->reason);
}

/* An override given to a release doesn't extend to its rollback. */
static void take_overrides(struct apply *apply, struct plan *plan, const struct plan_recover *request)
{
    struct plan_budget *budget = &plan->budget;
    if (!budget_applies(plan))
        return;
    if (request->strategy == RECOVER_ROLLBACK && !plan_is_withdrawn(plan)) {
        budget->despite_one_per = false;
        budget->despite_down_ms = 0;
    }
    if (request->strategy == RECOVER_RETRY && budget->sick_tries > 0)
        budget->sick_tries = plan->guard.searches = 0;
    if (request->strategy == RECOVER_RETRY && guard_awaits_chosen_canary(plan) &&
        !(request->despite_window || request->despite_one_per || request->despite_down)) {
        plan->guard.spec.canary = NULL;
        plan->guard.searches = 0;
    }
    budget->despite_window |= request->despite_window;
    budget->despite_one_per |= request->despite_one_per;
    budget->changed_ms = apply->time_ms;
    if (request->with_plan_count > 0)
        budget->undo = apply->index;
    if (!request->despite_down)
        return;
    budget->excused_ms = plan_moment(apply);
    budget->despite_down_ms = budget->excused_ms;
    budget->failed = budget->spared = NULL;
    budget->doubted_ms = 0;
}

/* Repeating it would send the host that has failed once more. */
static bool only_amends(const struct plan *plan, const struct plan_recover *request)
{
    return (request->despite_down || request->despite_one_per) && request->policy != REVERT_KEEP &&
           (plan->revert.state == REVERT_RUNNING || plan->revert.state == REVERT_DONE);
}

static void roll_back(struct apply *apply, struct plan *plan, const struct plan_recover *request)
{
    plan->budget.may_rescue |=
        budget_applies(plan) && (!plan_is_withdrawn(plan) || request->policy == REVERT_KEEP);
    plan->budget.is_final |= request->is_final;
    plan->despite_no_rollback |= request->despite_no_rollback;
    bind_partners(apply, plan);
    if (only_amends(plan, request)) {
        plan->revision++;
        return;
    }
    if (plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED) {
        repeat_rollback(apply, plan, request);
        return;
    }
    if (plan->stages[plan->current].phase == STAGE_OPEN)
        plan_close_stage(apply, plan, STAGE_ROLLED_BACK);
    for (size_t i = 0; i < plan->stage_count; i++)
        if (plan->stages[i].phase == STAGE_PROMOTED)
            plan->stages[i].phase = STAGE_ROLLED_BACK; /* a halted stage stays halted */
    plan->halted = false;                              /* what it says is about offers */
    plan_enter(apply, plan, PLAN_EVENT_ROLLBACK);
    if (request->policy == REVERT_KEEP)
        plan->repeated_ms = 0;
    plan_tell_all_nodes(apply, plan);
    plan_revert_start(apply, plan, request);
}

/* Finds the destinations once for the record and the answer. Older plans may supply them where previous_version is missing. */
static void find_destinations(struct apply *apply, struct plan *plan, uint64_t wave_seconds,
                              struct plan_verdict *verdict)
{
    struct destinations *where = arena_new(apply->arena, sizeof *where);
    *where = destinations_find(apply_reader(apply), plan, DESTINATIONS_ALL, DESTINATIONS_UNITS, apply->arena);
    verdict->destinations = where;
    if (plan->revert.state == REVERT_NO_TARGET && where->leaving > 0)
        plan_revert_open_wave(plan, wave_seconds);
}

static void record_recovery(struct apply *apply, struct plan *plan, const struct plan_recover *request,
                            const struct plan_verdict *verdict, const char *stage_id)
{
    const bool rollback = request->strategy == RECOVER_ROLLBACK && !plan_stages_flags(plan);
    const bool sends = plan->revert.state == REVERT_RUNNING || plan->revert.state == REVERT_DONE;
    const struct destinations *where = verdict->destinations;
    const char *version = rollback && sends ? plan->artifact.previous_version : NULL, *detail = NULL;
    if (where != NULL && plan->revert.state != REVERT_KEPT) {
        version = where->goes_forward ? NULL : where->version;
        detail = destinations_detail(where, plan, apply->arena);
    }
    plan_record(apply, plan, NULL, plan_event_info(PLAN_EVENT_ROLLBACK)->event_name, "recover",
                request->reason, "strategy", recover_strategy_names[request->strategy], "previous_phase",
                plan_phase_names[verdict->previous_phase], "new_phase", plan_phase_names[plan->phase],
                "stage_id", stage_id, "nodes", rollback ? apply_number(apply, plan->revert.nodes) : NULL,
                "policy", rollback ? revert_policy_names[plan->revert.policy] : NULL, "pace",
                rollback && sends ? revert_pace_names[plan->revert.pace] : NULL, "previous_version", version,
                "destinations", detail, NULL);
}

static const char *cancelled_message(struct apply *apply, const struct plan *plan)
{
    const uint64_t count = plan_sum(plan, NODE_ACTIVATED);
    return count == 0 ? "no node runs the artifact by this plan"
                      : arena_printf(apply->arena,
                                     "%" PRIu64 " node%s version %s by hand, and %s to what other plans have",
                                     count, count == 1 ? " runs" : "s run", plan->artifact.version,
                                     count == 1 ? "goes" : "go");
}

const char *plan_rollback_message(struct apply *apply, const struct plan *plan,
                                  const struct plan_verdict *verdict)
{
    const struct destinations *where = verdict->destinations;
    const bool is_cancelled = plan->phase == PLAN_CANCELLED;
    if (plan_stages_flags(plan))
        return plan_flags_say_rollback(plan);
    if (where == NULL)
        return is_cancelled ? cancelled_message(apply, plan) : plan_revert_message(plan, apply->arena);
    if (is_cancelled && where->leaving == 0)
        return plan_revert_say_wave(plan, NULL, 0, where->staying, apply->arena);
    return destinations_message(apply_reader(apply), plan, where, apply->arena);
}

/* A person may have seen errors that no monitor has, so the hosts that go back are watched if they had requests before.
 * A monitor starts that watch itself, and a repeated rollback keeps it. */
static void roll_back_and_watch(struct apply *apply, struct plan *plan, const struct plan_recover *request)
{
    struct plan_guard *guard = &plan->guard;
    bool is_watched = false;
    if (plan->phase == PLAN_ROLLED_BACK) {
        is_watched = aftercare_follows_rollback(plan) && aftercare_drop_watch(apply, plan);
    } else if (plan_is_guarded(plan) && !plan_stages_flags(plan)) {
        (void)aftercare_drop_watch(apply, plan);
        guard->regression = (struct plan_regression){0};
        aftercare_file_regression(apply, plan);
        is_watched = guard->harm == NULL && guard->score.before.requests > 0 && plan_exposed(plan) > 0;
    }
    roll_back(apply, plan, request);
    if (is_watched)
        aftercare_file(apply, plan);
}

bool plan_recover_with(struct apply *apply, struct plan *plan, const struct plan_recover *request,
                       struct plan_verdict *verdict)
{
    const enum plan_event event = recover_event(request->strategy);
    if (!recover_permit(apply, plan, request) || !policy_permits_recovery(apply, plan, request) ||
        (event == PLAN_EVENT_ROLLBACK && plan_stages_flags(plan) && !flag_plan_restore(apply, plan, request)))
        return false;
    note_actor(apply, plan, request->reason, verdict);
    const char *stage_id = plan_current_stage_id(plan);
    const uint64_t wave_seconds =
        request->wave_seconds != 0 ? request->wave_seconds : plan->revert.wave_seconds;
    take_overrides(apply, plan, request);
    if (request->strategy == RECOVER_ROLLBACK)
        roll_back_and_watch(apply, plan, request);
    else
        plan_enter(apply, plan, event);
    if (request->strategy == RECOVER_ROLLBACK)
        find_destinations(apply, plan, wave_seconds, verdict);
    plan_move(apply, plan);
    record_recovery(apply, plan, request, verdict, stage_id);
    if (request->strategy == RECOVER_RETRY) {
        plan->retried_ms = plan_moment(apply);
        verdict->promoted = plan_advance(apply, plan) > 0;
    } else if (request->strategy == RECOVER_SKIP_FAILED) {
        if (budget_applies(plan) && apply->level >= LEVEL_8)
            plan->budget.excused_ms = plan_moment(apply);
        plan_skip(apply, plan);
    } else {
        uint32_t budget = PLAN_WAVE_NODES_MAX;
        plan_wave_run(apply, plan, &budget);
        verdict->message = plan_rollback_message(apply, plan, verdict);
    }
    plan_save(apply, plan);
    return true;
}

struct bytes *plan_answer(struct apply *apply, const struct plan *plan, const struct plan_verdict *verdict,
                          uint32_t more)
{
    const struct store_meta *meta = store_meta(apply->store);
    struct bytes *body = apply_answer(apply);
    value_map(body, 7 + more);
    value_text(body, "plan_id", plan->plan_id);
    value_text(body, "phase", plan_phase_names[plan->phase]);
    value_text(body, "previous_phase", plan_phase_names[verdict->previous_phase]);
    value_text(body, "new_phase", plan_phase_names[plan->phase]);
    value_text(body, "current_stage_id", plan_current_stage_id(plan));
    value_time(body, "created_at", store_wall_ms(meta, plan->created_ms));
    value_time(body, "updated_at", store_wall_ms(meta, plan->updated_ms));
    return body;
}
