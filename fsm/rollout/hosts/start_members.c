/* Which hosts a start plan has, in which stage, and which of those that failed get another turn. */
#include "base/revision.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/restart.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/gates/start_gate.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/turns/standing.h"

bool start_has_order(const struct seats *seats, const struct seat *seat)
{
    const struct order order = seat_read_order(seats, seat);
    return order.is_open && text_same(order.plan_id, seat->plan->plan_id);
}

bool start_host_is_silent(const struct host *host)
{
    return host->silent_ms != 0 || host->is_overdue;
}

bool start_is_in_scope(const struct slots *slots, const struct plan *plan)
{
    const struct host *host = &slots->seats->host;
    const struct restart_request request = restart_request_of(plan);
    return !plan->start.is_retired && restart_has_peer(apply_reader(slots->apply), &request, host) &&
           !text_same(slots->seats->is.on, HOST_NO_VERSION) &&
           (request.host_id == NULL || text_same(request.host_id, host->host_id));
}

/* A new revision needs half of all hosts, as a release does. Other plans only pass over those that are silent. */
static const char *find_obstacle(const struct slots *slots, const struct seat *seat)
{
    const struct host *host = &slots->seats->host;
    const struct plan *plan = seat->plan;
    const struct restart_request request = restart_request_of(plan);
    const bool is_proving = plan->start.is_new && !plan->start.is_undo && plan_is_under_way(plan);
    if (seat->node.start.is_skipped)
        return seat->node.detail != NULL ? seat->node.detail : "its agent has skipped it";
    if (standing_of(host, slots->seats->row) == STANDING_DRAINED)
        return restart_obstacle(host, slots->seats->row);
    if (start_host_is_silent(host) && seat->node.start.lost_ms != 0 &&
        seat->node.start.lost_ms < plan->start.resumed_ms)
        return "it fell silent, and its worker may be down";
    if (seat->node.state != NODE_PENDING)
        return NULL;
    if (restart_obstacle(host, slots->seats->row) != NULL && !(is_proving && start_host_is_silent(host)))
        return restart_obstacle(host, slots->seats->row);
    if (start_plan_leaves_unfinished(plan) && settings_have_failed(slots->seats->row, plan->start.revision) &&
        !revisions_are_same(slots->seats->row->told.revision, plan->start.way_back))
        return "they have failed there, so it keeps its earlier ones";
    if (plan->start.is_new && plan_is_under_way(plan) && !evidence_has_served(slots->seats->row))
        return "no version has served there, so its next worker gets them";

    return settings_hinder_turn(apply_reader(slots->apply), &request, host, slots->apply->arena);
}

static bool was_passed_by_person(const struct seat *seat)
{
    return seat->node.state == NODE_FAILED && seat->node.failed_ms < seat->plan->start.resumed_ms;
}

static bool was_too_sick(const struct seat *seat)
{
    const struct node_budget *own = &seat->node.budget;
    return seat->node.state == NODE_FAILED &&
           (own->failed_while_sick || own->passed_over_ms > seat->plan->retried_ms);
}

bool start_is_excused(const struct seat *seat)
{
    return plan_kind(seat->plan)->way_back == BACK_BY_RETURN && seat->plan->retried_ms != 0 &&
           was_too_sick(seat);
}

bool start_host_stays_sick(const struct seat *seat)
{
    return seat->node.start.failing == FAILS_NEARLY_ALL && was_too_sick(seat);
}

/* A host belongs to the stage in which it got its turn. */
void start_find_stage(const struct slots *slots, struct seat *seat)
{
    struct plan *plan = seat->plan;
    struct plan_node *node = &seat->node;
    const char *obstacle = find_obstacle(slots, seat);
    uint64_t stage = node->stage != PLAN_STAGE_NONE ? node->stage : plan->current;
    if (obstacle != NULL || was_passed_by_person(seat) || guard_has_passed_over(seat) ||
        (plan->phase == PLAN_COMPLETED && start_is_excused(seat)))
        stage = PLAN_STAGE_NONE;
    else if (node->state == NODE_PENDING && !node->called)
        stage = plan->stage_count - 1;
    if (node->state == NODE_PENDING && (obstacle != NULL || node->stage == PLAN_STAGE_NONE)) {
        seat->changed |= !text_same(node->detail, obstacle);
        node->detail = obstacle;
    }
    if (stage == node->stage)
        return;
    plan_node_restage(slots->apply, plan, node, stage);
    seat->changed = true;
}

/* All hosts have the completed settings until their undo has passed its first host. */
const struct plan *starts_find_odd_settings(const struct seats *seats)
{
    const struct plan *change = seats_find_unproven_settings(seats);
    const bool are_common = change != NULL && change->start.is_undo && change->start.is_new &&
                            change->current == 0 &&
                            !revisions_are_same(change->start.revision, seats->row->told.revision);
    return are_common ? NULL : change;
}

bool start_holds_replaced_failure(const struct seats *seats, const struct plan *plan)
{
    const struct host_artifact *row = seats->row;
    return plan->start.replaced != NULL && text_same(row->told.revision, plan->start.replaced) &&
           text_same(row->start.revision, plan->start.replaced) &&
           (row->start.has_ended ? row->start.outcome != HOST_RESTARTED
                                 : standing_is_down(&seats->host, row));
}

/* A host may have returned from the completed revision, or may still have production's revision before its
 * environment gets its first. A late host holds the new revision before its turn, so the plan also notes
 * the way back when it first meets the host. */
void start_note_way_back(const struct slots *slots, struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct plan_start *start = &seat->plan->start;
    struct node_start *own = &seat->node.start;
    struct settings_scope shared;
    const char *held = seats->row->told.revision;
    if (own->has_way_back && revisions_are_same(held, start->revision))
        return;
    const bool is_older = start->way_back != NULL && settings_have_failed(seats->row, start->way_back);
    const bool keeps_held =
        start->is_new && held != NULL &&
        (is_older || (text_same(held, start->replaced) && !start_holds_replaced_failure(seats, seat->plan)) ||
         settings_find_shared(apply_reader(slots->apply), &seats->host, slots->artifact, held,
                              slots->apply->arena, &shared));
    own->way_back = keeps_held ? held : NULL;
    own->has_way_back =
        keeps_held ||
        (start->way_back != NULL &&
         (revisions_are_same(held, start->way_back) ||
          (!start_plan_leaves_unfinished(seat->plan) && revisions_share_scope(held, start->revision))));
}

/* No host can prove the revision then, and the next release must not start with the settings that it corrects. */
static bool was_last_to_uninstall(const struct seats *seats, const struct seat *seat)
{
    return seat->there && seat->plan->node_count == 1 &&
           (seats->is.on == NULL || text_same(seats->is.on, HOST_NO_VERSION));
}

/* A host that has the revision already could prove nothing. @return whether the plan has the host */
bool start_take_seat(const struct slots *slots, struct seat *seat)
{
    const struct seats *seats = slots->seats;
    struct plan *plan = seat->plan;
    if (!start_is_in_scope(slots, plan)) {
        /* the host may hold a revision that this plan drops */
        if (plan->start.is_new && plan_is_under_way(plan))
            settings_note_exposure(slots->apply, &seats->host, plan->artifact.name);
        plan->start.has_users &= !was_last_to_uninstall(seats, seat);
        return false;
    }
    if (!seat->there && !seat_has_arrived(seats, seat) &&
        (plan_is_under_way(plan) || plan_kind(plan)->serves_late_hosts)) {
        const struct candidate who = candidate_host(plan, &seats->host);
        seat->there = seat->changed = plan_node_meet(slots->apply, plan, &who, &seat->node);
        if (seat->there && evidence_has_served(seats->row))
            start_note_way_back(slots, seat);
    }
    plan->start.has_users |= seat->there && evidence_has_served(seats->row);
    return seat->there;
}

/* The host is up again without the revision. Its next try counts, so it gets only one. */
static bool is_up_again(const struct slots *slots, const struct seat *seat)
{
    const struct seats *seats = slots->seats;
    const struct host_artifact *row = seats->row;
    return plan_kind(seat->plan)->way_back == BACK_BY_RETURN && row->restart_id == NULL &&
           !seat_has_arrived(seats, seat) && standing_last(&seats->host, row) == STANDING_UP &&
           !standing_keeps_crashing(row, slots->apply->time_ms) &&
           (!start_host_stays_sick(seat) || evidence_has_good_rate(row, slots->apply->time_ms));
}

/* A host that was too sick to tell gets another try: once the first host shows that the change is sound, and once it is up again. */
void start_retry_sick_host(const struct slots *slots, struct seat *seat)
{
    struct plan_node *node = &seat->node;
    if (!was_too_sick(seat) || was_passed_by_person(seat) ||
        (node->failed_ms >= seat->plan->retried_ms && !is_up_again(slots, seat)))
        return;
    node->budget.passed_over_ms = 0;
    start_move_seat(slots->apply, seat, NODE_PENDING);
}
