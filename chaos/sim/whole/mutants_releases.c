/* Plants the bugs of guarded releases that mutants.c lists. */
#include "chaos/sim/mutants.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/flags/freeze.h"
#include "fsm/fleet/evidence.h"
#include "fsm/rollout/commands/commands.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/wanted/seat.h"

WRAP(plan_proof_weigh, bool, struct apply *apply, struct plan *plan, struct plan_node *node,
     const struct evidence *evidence)
{
    struct evidence seen = *evidence;
    seen.answered_ms = mutant_is("timer-proves") ? apply->time_ms : seen.answered_ms;
    return REAL(plan_proof_weigh)(apply, plan, node, &seen);
}

WRAP(plan_must_ask_again, bool, const struct plan *plan, uint64_t now_ms)
{
    return !mutant_is("asked-once") && REAL(plan_must_ask_again)(plan, now_ms);
}

WRAP(guard_room, uint64_t, const struct plan *plan)
{
    if (mutant_is("later-failure-ignored") && plan->guard.failures > 0)
        return 1;
    return mutant_is("quota-forgotten") ? UINT64_MAX : REAL(guard_room)(plan);
}

WRAP(guard_stage_is_filled, bool, const struct plan *plan)
{
    return REAL(guard_stage_is_filled)(plan) &&
           !(mutant_is("offline-awaited") && plan->stages[plan->current].counts.state[NODE_PENDING] > 0);
}

WRAP(release_score_take, bool, struct release_score *self, struct monitor_watch *watch, uint64_t number,
     uint64_t now_ms, const struct monitor_check *check, struct arena *arena)
{
    struct monitor_check seen = *check;
    seen.errors = mutant_is("errors-ignored") ? 0 : seen.errors;
    if (mutant_is("quiet-blocks") && seen.requests == 0)
        seen.unmeasured = seen.counting;
    return REAL(release_score_take)(self, watch, number, now_ms, &seen, arena);
}

WRAP(plan_wave_is_paced, bool, const struct plan *plan, uint64_t stage)
{
    return !mutant_is("pace-forgotten") && REAL(plan_wave_is_paced)(plan, stage);
}

WRAP(plan_supersede, void, struct apply *apply, struct plan *plan, const char *by)
{
    if (!mutant_is("never-superseded"))
        REAL(plan_supersede)(apply, plan, by);
}

WRAP(guard_watch_canary, void, struct apply *apply, struct plan *plan)
{
    if (mutant_is("outage-blamed") && plan->guard.look_ms != 0 &&
        apply->time_ms > plan->guard.look_ms + EVIDENCE_UNHEALTHY_MS)
        plan->guard.harm = "its canary was silent";
    if (mutant_is("canary-forgotten") && plan->current > 0)
        plan->guard.look_ms = 0;
    REAL(guard_watch_canary)(apply, plan);
}

WRAP(guard_defer_host, void, const struct slots *slots, struct seat *seat)
{
    if (!mutant_is("window-awaited"))
        REAL(guard_defer_host)(slots, seat);
}

static bool is_wrongly_blamed(const struct seats *seats, const struct plan_node *node, uint64_t now_ms)
{
    const struct host_artifact *other = host_artifact(&seats->host, "app");
    if (mutant_is("slow-switch-blamed"))
        return node->state == NODE_OFFERED && evidence_is_switching(seats->row) &&
               now_ms > seats->row->offered_ms + EVIDENCE_UNHEALTHY_MS;
    if (mutant_is("neighbour-blamed"))
        return node->exposed && other != NULL && evidence_is_failing(other, now_ms);
    return mutant_is("successor-blamed") && node->state == NODE_SUPERSEDED;
}

WRAP(guard_judge_host, void, struct apply *apply, const struct seats *seats, struct seat *seat)
{
    if (is_wrongly_blamed(seats, &seat->node, apply->time_ms))
        seat->plan->guard.harm = "it failed on a host";
    REAL(guard_judge_host)(apply, seats, seat);
}

WRAP(evidence_begin_trial, void, struct apply *apply, const struct host *host, struct host_artifact *row)
{
    REAL(evidence_begin_trial)(apply, host, row);
    if (mutant_is("bystander-blamed"))
        row->evidence.excused_count = 0;
}

WRAP(evidence_unrated_until_ms, uint64_t, const struct evidence *self)
{
    return mutant_is("unrated-counts") ? 0 : REAL(evidence_unrated_until_ms)(self);
}

WRAP(rate_is_overwhelming, bool, struct rate_counts totals, uint64_t up_ms)
{
    totals.ms += mutant_is("bad-start-blamed") ? 10000 : 0;
    return !mutant_is("overwhelming-ignored") && REAL(rate_is_overwhelming)(totals, up_ms);
}

WRAP(evidence_of_harm, const char *, const struct host_artifact *row, const struct peers *peers,
     uint64_t now_ms, uint64_t excused_ms, struct arena *arena)
{
    if (mutant_is("peers-unheard") && row->evidence.overwhelmed_ms != 0)
        return "it fails its requests, after its warm_up";
    return REAL(evidence_of_harm)(row, peers, now_ms, excused_ms, arena);
}

WRAP(plan_switch, const char *, struct reader reader, const struct plan *plan,
     const struct monitor_settings *settings, struct arena *arena)
{
    return mutant_is("switch-assumed") ? "DISABLE_NEW" : REAL(plan_switch)(reader, plan, settings, arena);
}

WRAP(plan_history_permit, bool, struct apply *apply, struct reader reader, const struct plan *plan)
{
    return (mutant_is("dry-run-lenient") && reader.view != NULL) ||
           REAL(plan_history_permit)(apply, reader, plan);
}

WRAP(freeze_find, const char *, struct reader reader, const struct freeze_question *question,
     struct arena *arena)
{
    return mutant_is("freeze-ignored") ? NULL : REAL(freeze_find)(reader, question, arena);
}
