/* The phase in which people see a start plan (record/plan_start.h), and the records that its changes leave in the trail. */
#include "base/output.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/storage/start_store.h"
#include "fsm/rollout/turns/turn.h"

void start_plan_record(struct apply *apply, const struct plan *plan, const char *event_name,
                       const char *action, enum audit_outcome outcome, const char *reason)
{
    const struct restart shown = restart_of_plan(apply_reader(apply), plan, false, apply->arena);
    restart_record_event(apply, &shown, event_name, action, outcome, output_remove(reason, apply->arena));
}

/* --- why a plan has stopped --- */

static const char *say_last_host(struct apply *apply, const struct plan *plan)
{
    struct host host;
    const struct witness witness = host_read(apply_reader(apply), plan->budget.spared, apply->arena, &host)
                                       ? turn_find_witness(apply_reader(apply), plan, &host, 1, apply->arena)
                                       : (struct witness){.verdict = WITNESS_MISSING};
    const char *other = witness.down.count > 0 ? witness.down.ids[0] : NULL,
               *trouble = other != NULL ? turn_say_trouble(apply, other, plan->artifact.name) : NULL;
    return arena_printf(
        apply->arena,
        "%s %s, and %s is the last host that serves. It continues when another host serves; resuming "
        "restarts %s now, so the service is down meanwhile",
        other != NULL ? other : "every other host", trouble != NULL ? trouble : "doesn't serve",
        plan->budget.spared, plan->budget.spared);
}

static const char *say_blocker(const struct plan *plan, enum plan_blocker blocker, struct arena *arena)
{
    switch (blocker) {
    case BLOCKER_FAILED_HOSTS:
        return plan->start.failure != NULL ? plan->start.failure : "a host has stayed down with it";
    case BLOCKER_WATCH_ENDED:
        return plan->start.suspicion;
    case BLOCKER_CANARY_SILENT:
        return "a host fell silent in its turn, and its worker may be down. It continues when that host is "
               "back";
    case BLOCKER_EMPTY_SCOPE:
    case BLOCKER_HOSTS_UNAVAILABLE:
        return "too few hosts can take it now, so it isn't proven. It continues when they can";
    case BLOCKER_UNDECIDED:
        return plan->start.is_undo ? "its first host still fails its requests, so the earlier "
                                     "settings may not work either. It continues when that host answers them"
               : plan->current == 0 && plan->start.marks[START_MARK_DOUBTFUL] > 0
                   ? "its first host still fails its requests, as it did before. It continues when "
                     "that host "
                     "answers them; if that host has a fault of its own, resume it"
                   : blocker_rule(blocker)->text;
    case BLOCKER_UNMEASURED:
        return "its requests can't be judged: a release or rollback has its hosts, or their counters can't "
               "be read";
    case BLOCKER_SIGN:
        return arena_printf(arena, "%s: %s", blocker_rule(blocker)->text,
                            signs_say(&plan->guard.score.detail.signs, arena));
    default:
        return blocker_rule(blocker)->text;
    }
}

static const char *say_stop(struct apply *apply, const struct plan *plan, struct start_stand stand)
{
    if (stand.stop == STOP_LAST_HOST)
        return say_last_host(apply, plan);
    if (stand.stop == STOP_PARTNER)
        return arena_printf(
            apply->arena,
            "the next host has a partner that is down or doesn't answer, and one_per allows only one host "
            "of each %s to be out. To continue anyway, repeat the command with --despite one_per",
            plan->one_per);
    if (stand.stop == STOP_HOSTS_DOWN)
        return "hosts are down after a change, and max_parallel allows no more; resuming continues past them";
    return say_blocker(plan, stand.blocker, apply->arena);
}

/* --- changes of phase --- */

static void show_phase(struct apply *apply, struct plan *plan, enum restart_phase phase,
                       enum restart_stop stop, const char *why)
{
    plan->start.has_continued =
        phase != RESTART_STOPPED && (plan->start.has_continued || plan->start.phase == RESTART_STOPPED);
    plan->start.phase = phase;
    plan->start.stop = stop;
    plan->start.why_stopped = why != NULL ? arena_printf(plan->arena, "%s", why) : NULL;
    plan->updated_ms = apply->time_ms;
}

void start_plan_end_for_good(struct apply *apply, struct plan *plan, const char *why)
{
    show_phase(apply, plan, RESTART_STOPPED, STOP_FOR_GOOD, why);
}

void start_plan_pause(struct apply *apply, struct plan *plan, enum restart_stop stop, const char *why)
{
    if (plan->phase == PLAN_ACTIVE)
        plan_enter(apply, plan, PLAN_EVENT_PAUSE);
    plan->halted = plan->phase == PLAN_COMPLETED;
    plan->revision++;
    show_phase(apply, plan, RESTART_STOPPED, stop, why);
    if (stop != STOP_BY_PERSON)
        start_plan_record(apply, plan, EVENT_FLEET_RESTART_FAILED, "stop", AUDIT_FAILURE, why);
}

const char *start_plan_find_freeze(struct reader reader, const struct plan *plan)
{
    const struct restart_request request = restart_request_of(plan);
    return plan_is_under_way(plan) ? settings_find_freeze(reader, &request, plan->created_ms, plan->arena)
                                   : NULL;
}

static void complete_revision(struct apply *apply, const struct plan *plan)
{
    const struct restart_request request = restart_request_of(plan);
    if (request.revision == NULL || plan->phase != PLAN_COMPLETED || plan->stored.phase == PLAN_COMPLETED)
        return;
    struct settings_scope scope = settings_read_scope_of(apply_reader(apply), &request, apply->arena);
    settings_complete(apply, &scope, request.revision, request.is_undo);
}

void start_plan_follow(struct apply *apply, struct plan *plan)
{
    const struct start_stand stand = start_plan_judge(plan, apply->time_ms);
    const enum restart_phase before = plan->start.phase;
    complete_revision(apply, plan);
    if (stand.phase == before && stand.stop == plan->start.stop)
        return;
    show_phase(apply, plan, stand.phase, stand.stop,
               stand.phase == RESTART_STOPPED ? say_stop(apply, plan, stand) : NULL);
    if (stand.phase == RESTART_STOPPED)
        start_plan_record(apply, plan, EVENT_FLEET_RESTART_FAILED, "stop", AUDIT_FAILURE,
                          plan->start.why_stopped);
    else if (stand.phase == RESTART_RUNNING)
        start_plan_record(apply, plan, EVENT_FLEET_RESTART_RESUMED, "resume", AUDIT_SUCCESS,
                          "what held it up is over");
    else if (!restart_plan_is_idle(plan))
        start_plan_record(apply, plan, EVENT_FLEET_RESTART_COMPLETED, "complete", AUDIT_SUCCESS, NULL);
}
