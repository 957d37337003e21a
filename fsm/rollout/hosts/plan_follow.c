/* A host follows the plans: it is compared with what it should run (wanted.h), and its offer and its seats in the plans are
 * put right where they say something else. So nothing depends on which event was heard first, and comparing again does no
 * harm. */
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_guess.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/hosts/hosts.h"
#include "fsm/rollout/hosts/slots.h"
#include "fsm/rollout/hosts/starts.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/confined_store.h"
#include "fsm/rollout/storage/roster.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/seat.h"

#define OUTPUT_HOSTS_MAX 16u /* of one rollback that keep their last lines, beside those that have failed */

struct party {
    struct apply *apply;
    const char *artifact;
    uint64_t raised_ms; /* the host is compared for the first time since plan_take_over(); 0: it isn't */
    struct seats seats;
    struct wanted wanted;
    struct slots slots;
    bool is_behind_wave; /* its rollback has no turn for it yet */
    bool is_asked;       /* it has just got another offer */
};

static struct wanted_plan *plan_of(const struct party *self, const struct seat *seat)
{
    return &self->seats.plans[seat - self->seats.all];
}

static void decide(struct party *self)
{
    self->wanted = wanted_version(self->seats.plans, self->seats.count, &self->seats.is, false);
}

static const struct wanted_plan *decider(const struct party *self, const char *version)
{
    return wanted_decider(self->seats.plans, self->seats.count, version);
}

/* @return false: the plan is full */
static bool take_seat(struct party *self, struct seat *seat)
{
    const struct candidate who = candidate_host(seat->plan, &self->seats.host);
    if (seat->there)
        return true;
    seat->there = plan_node_meet(self->apply, seat->plan, &who, &seat->node);
    seat->changed = seat->there;
    return seat->there;
}

static void seat_move(struct party *self, struct seat *seat, enum node_state to)
{
    if (seat->node.state == to)
        return;
    plan_node_count(self->apply, seat->plan, &seat->node, to);
    seat->changed = true;
}

/* --- what it gave up --- */

static void note_failure(struct party *self, struct seat *seat, const char *detail)
{
    struct plan_node *node = &seat->node;
    if (!take_seat(self, seat))
        return;
    seat_move(self, seat, NODE_FAILED);
    node->ran = false;
    node->late_ms = 0;
    node->failed_ms = host_moment(self->apply);
    node->budget.failed_while_sick = false;
    node->detail = detail;
    seat->changed = true;
    seat_look(&self->seats, seat);
}

static bool gave_up(const struct host_artifact *row)
{
    return row != NULL && row->version != NULL && host_end_of(row, &row->told) == HOST_GAVE_UP;
}

static bool has_failed_to_revert(const struct party *self)
{
    return !self->is_asked && gave_up(self->seats.row) && self->seats.row->action == HOST_REVERT;
}

/* May any code of the failed version have run? Only then is the version itself to blame. */
static bool may_have_started(const struct host_artifact *row, const struct plan *plan)
{
    if (!host_has_facts(&row->told))
        return !host_guess_download_failed(&row->told, plan->artifact.url);
    const enum artifact_failure failure = host_last_status(row).failure;
    return failure != FAILURE_NONE && failure != FAILURE_DOWNLOAD && failure != FAILURE_VERIFICATION;
}

static void note_refusal(struct party *self)
{
    const struct host_artifact *row = self->seats.row;
    const bool stays_on_it = gave_up(row) && !row->told.by_hand && version_same(row->told.on, row->version);
    if (!gave_up(row) || stays_on_it || row->action == HOST_REVERT ||
        (self->seats.is.by_hand_ms != 0 && row->offered_ms <= self->seats.is.by_hand_ms))
        return;
    const struct wanted_plan *plan = decider(self, row->version);
    if (self->slots.applies && plan != NULL && plan->started_ms > row->offered_ms)
        plan = NULL; /* a later release of that version gets a try of its own */
    for (size_t i = 0; plan == NULL && i < self->seats.count; i++)
        if (version_same(self->seats.plans[i].plan_id, row->plan_id))
            plan = &self->seats.plans[i];
    struct seat *seat = seat_of(&self->seats, plan);
    const bool is_known =
        seat != NULL && seat->there && (seat->node.state == NODE_FAILED || self->slots.applies) &&
        seat->node.failed_ms != 0 &&
        row->offered_ms <= seat->node.failed_ms; /* else it was offered again, after a retry */
    if (seat != NULL && !is_known) {
        note_failure(self, seat, row->told.detail);
        seat->node.version = row->told.version;
        if (plan_is_guarded(seat->plan) && !plan_phase_terminal(seat->plan->phase))
            seat->plan->guard.has_started |= may_have_started(row, seat->plan);
    }
}

/* --- the first comparison after a conversion --- */

/* A converted record may have no moment of a failure but its own. */
static void date_failures(struct party *self)
{
    for (size_t i = 0; self->raised_ms != 0 && i < self->seats.count; i++) {
        struct seat *seat = &self->seats.all[i];
        struct plan_node *node = &seat->node;
        if (!seat->there || node->state != NODE_FAILED || node->failed_ms != 0 ||
            node->updated_ms >= self->raised_ms)
            continue;
        node->failed_ms = node->updated_ms;
        seat->changed = true;
        seat_look(&self->seats, seat);
    }
}

/* A host at rest isn't moved by rules that are new to it, unless its version was taken back. Whoever wants to move it
 * retries the plan, or publishes another. */
static void stay(struct party *self)
{
    if (self->raised_ms == 0)
        return;
    const struct wanted wanted = wanted_version(self->seats.plans, self->seats.count, &self->seats.is, true);
    const struct host_artifact *row = self->seats.row;
    if (self->seats.is.on == NULL || wanted.version == NULL ||
        version_same(wanted.version, self->seats.is.on) ||
        wanted_adrift(self->seats.plans, self->seats.count, &self->seats.is) ||
        (row->version != NULL && host_end_of(row, &row->told) == HOST_UNDECIDED) ||
        wanted.by->spoke_ms >= self->raised_ms)
        return;
    note_failure(self, seat_of(&self->seats, wanted.by),
                 "the host has stayed on what it ran; a retry or a newer plan moves it");
}

/* --- since it was adopted --- */

/* The host follows the plans like any other once they agree with it anyway, or its adopted version is long gone. */
static void forget_adoption(struct party *self)
{
    struct seats *seats = &self->seats;
    const char *kept = seats->is.adopted.version;
    if (kept == NULL || seats->host.followed != NULL)
        return;
    const char *on = seats->is.on != NULL ? seats->is.on : HOST_NO_VERSION;
    const struct wanted planned = seats_find_planned(seats, self->apply->arena);
    size_t later_versions = 0;
    for (size_t i = 0; i < seats->is.ran_count; i++) {
        const struct wanted_plan *plan = decider(self, seats->is.ran[i]);
        later_versions +=
            plan != NULL && plan->ordered_ms > seats->is.adopted.since_ms && plan->phase == PLAN_COMPLETED;
    }
    const bool agrees = planned.why == WANTED_NO_PLAN
                            ? version_same(kept, HOST_NO_VERSION)
                            : planned.why == WANTED_RUNS_IT && planned.by->phase == PLAN_COMPLETED &&
                                  planned.by->ordered_ms <= seats->is.adopted.since_ms;
    if (later_versions < EVIDENCE_RAN_MAX && (!agrees || !version_same(on, kept)))
        return;
    seats->row->adopted = (struct host_adopted){0};
    seats->is.adopted.version = NULL;
    for (size_t i = 0; i < seats->count; i++)
        seats->plans[i].is_suspended = false;
    host_write(self->apply, &seats->host);
}

/* --- its turn --- */

static bool is_guarded(const struct seat *seat)
{
    return seat->there && seat->node.stage != PLAN_STAGE_NONE && plan_is_guarded(seat->plan) &&
           !plan_phase_terminal(seat->plan->phase);
}

/* In a guarded plan, a host belongs to the stage in which it got the version. */
static uint64_t stage_of(const struct party *self, const struct seat *seat)
{
    const struct plan *plan = seat->plan;
    const struct plan_node *node = &seat->node;
    const struct candidate who = candidate_host(plan, &self->seats.host);
    const bool is_out =
        self->seats.is.is_pinned || guard_has_passed_over(seat) ||
        (plan_of(self, seat)->is_suspended && !version_same(self->seats.is.on, plan->artifact.version));
    const uint64_t stage = is_out ? PLAN_STAGE_NONE : plan_stage_of(plan, &who);
    const bool has_turn = node->called || node->ran ||
                          (node->state != NODE_PENDING && node->state != NODE_SUPERSEDED) ||
                          version_same(self->seats.is.on, plan->artifact.version);
    if (!plan_is_guarded(plan) || stage == PLAN_STAGE_NONE || !has_turn)
        return stage;
    return node->stage < plan->current ? node->stage : plan->current;
}

static void seat_stage(struct party *self, struct seat *seat)
{
    const uint64_t stage = stage_of(self, seat);
    if (seat->node.stage == stage || wanted_taken_back(plan_of(self, seat)))
        return;
    plan_node_restage(self->apply, seat->plan, &seat->node, stage);
    seat->changed = true;
}

/* The budget has its say at the offer if the plan has completed, or is only the destination of a rollback. */
static bool has_room(struct party *self, struct seat *seat)
{
    const struct wanted_plan *home = decider(self, self->seats.is.on);
    const bool has_place = plan_room(seat->plan, seat->node.stage) > 0;
    if (seat->plan->phase == PLAN_COMPLETED ||
        (home != NULL && wanted_taken_back(home) && plan_of(self, seat) > home))
        return has_place;
    return slots_admit(&self->slots, seat, has_place);
}

static void give_turn(struct party *self)
{
    struct seat *seat = seat_of(&self->seats, self->wanted.waits_for);
    if (seat == NULL || (self->seats.host.silent_ms != 0 && !is_guarded(seat)) || !take_seat(self, seat) ||
        seat_is_late(seat))
        return;
    seat_stage(self, seat);
    if (is_guarded(seat) ? !guard_call_host(&self->slots, seat)
                         : seat->node.stage == PLAN_STAGE_NONE || !has_room(self, seat))
        return;
    if (host_is_full(&self->seats.host, self->artifact)) {
        note_failure(self, seat,
                     arena_printf(self->apply->arena,
                                  "not offered: the host has %u artifacts already, and takes no more",
                                  AGENT_ARTIFACTS_MAX));
    } else {
        seat_move(self, seat, NODE_OFFERED);
        seat_look(&self->seats, seat);
    }
    decide(self);
}

/* --- its offer --- */

static bool is_serving(const struct party *self)
{
    return standing_of(&self->seats.host, self->seats.row) == STANDING_UP;
}

/* One that is on its way stays on it, and one that doesn't serve has nothing to lose. */
static bool skips_wave(const struct party *self, const struct seat *seat)
{
    return !plan_has_old_rules(seat->plan) &&
           (seat->node.state == NODE_REVERT_OFFERED ||
            (seat->node.state == NODE_REVERT_FAILED && !seat->node.exposed) || !is_serving(self));
}

/* The seat of the plan whose rollback moves the host. NULL: there is none, or a newer plan has the host */
static struct seat *find_rollback(const struct party *self)
{
    const struct wanted_plan *home = decider(self, self->seats.is.on);
    const struct wanted *wanted = &self->wanted;
    return home != NULL && wanted_taken_back(home) && (wanted->why == WANTED_TAKEN_BACK || wanted->by > home)
               ? seat_of(&self->seats, home)
               : NULL;
}

/* In a rollback stage by stage hosts wait for the wave. */
static bool waits_for_wave(const struct party *self)
{
    if (self->slots.applies)
        return self->is_behind_wave;
    const struct seat *seat = find_rollback(self);
    return seat != NULL && seat->there && !plan_wave_reaches(seat->plan, seat->node.stage) &&
           !skips_wave(self, seat);
}

/* A host that has nothing can't go back to a version by itself: some plan must say where its file is. */
static bool is_on_record(const struct party *self, const char *version)
{
    for (size_t i = 0; i < self->seats.count; i++)
        if (version_same(self->seats.plans[i].version, version))
            return true;
    return false;
}

static bool has_abandoned_cross_check(const struct party *self)
{
    const struct seat *seat = seat_of(&self->seats, self->wanted.by);
    return seat != NULL && is_guarded(seat) && seat->node.stage == 0 &&
           seat->plan->guard.score.detail.signs.cross_check == CROSS_ABANDONED;
}

/* The host goes on with what it runs. Nobody is to see it as lacking a version that isn't offered any more, or that it has left
 * and that was taken back since. */
static void renew_offer(struct party *self)
{
    const struct host_artifact *row = self->seats.row;
    const struct wanted *wanted = &self->wanted;
    const bool is_well = wanted->version != NULL && version_same(row->told.version, wanted->version);
    const struct wanted_plan *plan = decider(self, row->version);
    if (host_end_of(row, &row->told) == HOST_UNDECIDED || (is_well && has_abandoned_cross_check(self)) ||
        (plan != NULL && wanted_taken_back(plan) && (is_well || wanted->version == NULL))) {
        (void)host_offer(self->apply, self->seats.host.host_id, self->artifact,
                         is_well ? wanted->version : NULL, is_well ? wanted->by->plan_id : NULL,
                         seats_action(&self->seats, wanted));
        slots_recall(&self->slots, ORDER_OF_VERSION);
    }
}

static void send_offer(struct party *self)
{
    const struct wanted *wanted = &self->wanted;
    self->is_asked = host_offer(self->apply, self->seats.host.host_id, self->artifact, wanted->version,
                                wanted->by->plan_id, seats_action(&self->seats, wanted));
    self->slots.holds_offer = false;
}

/* Only once the undo has passed its first host do the others get its settings with the rollback (settings_deliver()). */
static bool has_left_settings_since_offer(const struct seats *seats)
{
    const struct host_artifact *row = seats->row;
    const struct host_start *start = &row->start;
    for (const struct seat *seat = seats->all + seats->count; seat < seats->all + seats->total; seat++)
        if (seat->plan->start.is_undo && seat->plan->start.is_new &&
            seat->plan->start.phase == RESTART_RUNNING && seat->plan->current == 0)
            return false;
    return (start->is_urgent || start_host_is_hopeless(seats)) && start->revision != NULL &&
           start->has_ended && start->outcome == HOST_RESTARTED && start->given_ms > row->offered_ms;
}

static bool would_get_other_settings(const struct seats *seats)
{
    for (const struct seat *seat = seats->all + seats->count; seat < seats->all + seats->total; seat++)
        if (seat->there && start_plan_joins_rollback(seat->plan) &&
            seats->row->offered_ms < seat->plan->start.needed_ms)
            return true;
    return false;
}

/* A host that had to return from its destination tries once more when another has arrived there, when its settings were taken back,
 * or when others come with the offer. Any other settings are enough if it has nothing to lose. */
static bool may_try_again(const struct party *self, const struct seat *home)
{
    const struct host_artifact *row = self->seats.row;
    return home != NULL && has_failed_to_revert(self) && row->offered_ms > home->plan->budget.excused_ms &&
           (row->offered_ms < home->plan->budget.arrived_ms || has_left_settings_since_offer(&self->seats) ||
            would_get_other_settings(&self->seats));
}

/* An agent that couldn't store its refusal takes the offer again after a restart, which needs a new turn. */
static bool has_forgotten_refusal(const struct party *self, const struct seat *home)
{
    return home != NULL && home->node.state == NODE_REVERT_FAILED && self->slots.holder == NULL &&
           host_row_has_offer(self->seats.row);
}

static bool is_admitted(struct party *self, struct seat *seat, bool joins_wave)
{
    struct plan *plan = seat->plan;
    if (!joins_wave)
        return slots_admit(&self->slots, seat, plan_has_place_again(plan, seat->node.stage));
    if (plan->revert.state == REVERT_NO_TARGET)
        plan_revert_open_wave(plan, 0);
    self->is_behind_wave =
        !slots_admit(&self->slots, seat,
                     slots_find_claim(&self->slots, seat) != CLAIM_SERVING || slots_is_away(&self->slots) ||
                         plan_wave_has_come(plan, seat->node.stage));
    return !self->is_behind_wave;
}

/* Every switch that a plan orders passes here. */
static void offer_within_budget(struct party *self)
{
    const struct host_artifact *row = self->seats.row;
    struct seat *home = find_rollback(self),
                *seat = home != NULL ? home : seat_of(&self->seats, self->wanted.by);
    const bool is_new = !seats_offered(&self->seats, &self->wanted) || may_try_again(self, home) ||
                        has_forgotten_refusal(self, home);
    if (!is_new && !slots_must_reenter(&self->slots))
        return;
    if (may_try_again(self, home) && version_same(home->plan->budget.failed, self->seats.host.host_id))
        home->plan->budget.failed = NULL; /* its failure no longer stalls the rollback */
    const bool has_returned = home == NULL && is_new &&
                              standing_last(&self->seats.host, row) != STANDING_UP &&
                              seats_action(&self->seats, &self->wanted) == HOST_REVERT;
    if (has_returned ||
        !take_seat(self, seat)) { /* its agent is on the way back already, or the plan is full */
        send_offer(self);
        return;
    }
    if (home == NULL && self->slots.admitted != seat)
        seat_stage(self, seat);
    if (is_admitted(self, seat, home != NULL && is_new)) {
        if (is_new)
            send_offer(self);
        slots_take(&self->slots, seat);
    } else if (is_new && row != NULL && host_row_has_offer(row)) {
        (void)host_offer(self->apply, self->seats.host.host_id, self->artifact, NULL, NULL, HOST_ACTIVATE);
        slots_recall(&self->slots, ORDER_OF_VERSION);
    }
}

/* A release of the version that the host runs already isn't judged by trouble from before it. The offer stops no worker. */
static void renew_trial(struct party *self)
{
    struct host_artifact *row = self->seats.row;
    const struct wanted_plan *by = self->wanted.by;
    if (!self->slots.applies || self->wanted.why != WANTED_RUNS_IT || !by->is_on_trial ||
        by->phase != PLAN_ACTIVE || version_same(row->plan_id, by->plan_id) ||
        row->offered_ms > by->started_ms || row->told.by_hand || host_row_is_changing(row) ||
        !(gave_up(row) || row->evidence.crashes > 0))
        return;
    send_offer(self);
    const struct host_artifact *renewed = host_read_artifact(
        apply_reader(self->apply), self->seats.host.host_id, self->artifact, self->apply->arena);
    if (renewed != NULL)
        *row = *renewed;
}

static void offer(struct party *self)
{
    const struct wanted *wanted = &self->wanted;
    const struct host_artifact *row = self->seats.row;
    if (wanted->version == NULL || version_same(wanted->version, self->seats.is.on)) {
        if (row != NULL && row->version != NULL && !version_same(row->version, self->seats.is.on))
            renew_offer(self);
        else if (row != NULL && row->version != NULL)
            renew_trial(self);
        return;
    }
    if (waits_for_wave(self) || (self->seats.is.on == NULL && !is_on_record(self, wanted->version)))
        return;
    if (self->slots.applies)
        offer_within_budget(self);
    else if (!seats_offered(&self->seats, wanted))
        send_offer(self);
}

/* --- its rows --- */

static bool is_proven_by_reports(const struct party *self, const struct seat *seat)
{
    return plan_is_guarded(seat->plan) || (!plan_has_old_rules(seat->plan) && self->seats.host.answers);
}

static void note_health(struct party *self, struct seat *seat)
{
    struct plan_node *node = &seat->node;
    const uint64_t proven_ms = node->proven_ms;
    const bool was_unproven = node->unproven;
    if (seat->plan->phase == PLAN_COMPLETED && !seats_have_no_later_order(&self->seats, seat))
        return; /* the worker is on another plan's trial */
    if (is_proven_by_reports(self, seat)) {
        seat->changed |= plan_proof_weigh(self->apply, seat->plan, node, &self->seats.row->evidence);
        return;
    }
    if (!node->unproven)
        return;
    if (!version_same(self->seats.row->told.version, self->seats.is.on)) /* it isn't well */
        plan_proof_stop(self->apply, seat->plan, node);
    else
        plan_proof_begin_host(self->apply, seat->plan, node, self->seats.row->since_ms);
    seat->changed |= was_unproven != node->unproven || node->proven_ms != proven_ms;
}

static void note_restarts(const struct party *self, struct seat *seat)
{
    const char *detail = host_restarts_text(&self->seats.row->told, self->apply->arena);
    if (detail == NULL)
        detail = evidence_say_trouble(self->seats.row, self->apply->arena);
    seat->changed |= seat->node.detail != NULL || detail != NULL;
    seat->node.detail = detail;
}

/* Without a budget, a serving host takes one of the places of a staged rollback until it is back, has failed, or is silent. */
static void seat_leave(struct party *self, struct seat *seat, bool has_failed)
{
    struct plan_node *node = &seat->node;
    const bool begins = node->state != NODE_REVERT_OFFERED;
    const bool takes_place = !self->slots.applies && !has_failed &&
                             plan_wave_is_paced(seat->plan, node->stage) &&
                             (begins ? is_serving(self) : node->reverting && self->seats.host.silent_ms == 0);
    seat_move(self, seat, has_failed ? NODE_REVERT_FAILED : NODE_REVERT_OFFERED);
    seat->changed |= node->reverting != takes_place;
    plan_node_set_reverting(seat->plan, node, takes_place);
    if (begins && takes_place)
        seat->plan->revert.offered_ms = self->apply->time_ms;
}

/* It runs the plan's version; after a rollback it is on its way back, or stays. */
static void seat_running(struct party *self, struct seat *seat)
{
    const struct host_artifact *row = self->seats.row;
    struct plan_node *node = &seat->node;
    const bool ended = wanted_taken_back(plan_of(self, seat));
    const bool leaves =
        ended && self->wanted.version != NULL && !version_same(self->wanted.version, self->seats.is.on);
    const bool waits = leaves && waits_for_wave(self);
    const bool is_first = !node->ran && node->state != NODE_ACTIVATED, stays = has_failed_to_revert(self);
    if (is_first)
        confined_note_run(self->apply, seat->plan, &self->seats.host, row);
    if (leaves && !waits) {
        seat_leave(self, seat, stays);
        node->detail = stays ? row->told.detail : NULL;
    } else {
        seat_move(self, seat, NODE_ACTIVATED);
        note_restarts(self, seat);
        if (is_first && !ended) {
            if (!is_proven_by_reports(self, seat))
                plan_proof_begin_host(self->apply, seat->plan, node, row->since_ms);
            plan_move(self->apply, seat->plan);
        }
    }
    seat->changed |= !node->ran || node->failed_ms != 0 || node->late_ms != 0;
    node->ran = true;
    node->late_ms = 0;
    node->failed_ms = 0;
    node->version = seat->plan->artifact.version;
    const bool exposed = node->exposed;
    plan_node_expose(self->apply, seat->plan, node, !ended || waits);
    seat->changed |= exposed != node->exposed;
    note_health(self, seat);
}

/* A newer plan has the host, and doesn't bring it back to this one's version. */
static bool goes_past(const struct wanted *wanted, const struct wanted_plan *plan)
{
    return wanted->by != NULL && wanted->by < plan &&
           (wanted->why != WANTED_TAKEN_BACK || !version_same(wanted->version, plan->version));
}

/* It has left a withdrawn version, and is back only once it serves. */
static enum node_state find_state_after_leaving(const struct party *self, struct seat *seat)
{
    const struct plan_node *node = &seat->node;
    if (!node->ran) /* the guard's evidence stays visible */
        return node->has_failed && node->state == NODE_FAILED ? NODE_FAILED : NODE_SUPERSEDED;
    if (node->budget.slot == SLOT_NONE || node->state == NODE_REVERTED)
        return NODE_REVERTED;
    if (!has_failed_to_revert(self))
        return NODE_REVERT_OFFERED;
    seat->node.detail = self->seats.row->told.detail;
    return NODE_REVERT_FAILED;
}

static bool has_left_in_lost_history(const struct party *self, const struct seat *seat)
{
    return seat->node.state == NODE_ACTIVATED && plan_of(self, seat)->is_suspended &&
           !version_same(self->seats.is.on, seat->plan->artifact.version);
}

/* A version that was withdrawn for its errors has failed on no host, so no `detail` quotes it. */
static void keep_output(const struct host_artifact *row, struct seat *seat)
{
    struct plan_node *node = &seat->node;
    if (row == NULL || node->output != NULL || !text_given(row->told.left_output) ||
        !version_same(row->told.left_version, seat->plan->artifact.version) ||
        !(node->has_failed || (node->ran && plan_sum(seat->plan, NODE_REVERTED) < OUTPUT_HOSTS_MAX)))
        return;
    node->output = row->told.left_output;
    seat->changed = true;
}

static bool has_begun_switch(const struct party *self, const struct seat *seat)
{
    const struct host_artifact *row = self->seats.row;
    return row != NULL && version_same(row->told.facts.next, seat->plan->artifact.version) &&
           row->told.facts.activity == ACTIVITY_SWITCHING;
}

static void seat_idle(struct party *self, struct seat *seat)
{
    const struct wanted *wanted = &self->wanted;
    const struct wanted_plan *plan = plan_of(self, seat);
    const struct wanted_plan *by = wanted->why == WANTED_TAKEN_BACK ? NULL : wanted->by;
    struct plan_node *node = &seat->node;
    const bool exposed = node->exposed;
    plan_node_expose(self->apply, seat->plan, node, false);
    seat->changed |= exposed;
    if (node->answers && node->state == NODE_ACTIVATED &&
        !goes_past(wanted, plan)) /* it has lost the version */
        seat->changed |= plan_proof_weigh(self->apply, seat->plan, node, &(struct evidence){.healthy_ms = 0});
    if (plan->ran && !node->ran) /* an old record says so only by the state that it leaves now */
        node->ran = seat->changed = true;
    if (wanted_taken_back(plan) || node->state == NODE_REVERT_OFFERED) { /* also if hosts may stay since */
        if (node->ran && node->state != NODE_REVERTED)
            node->version = self->seats.is.on; /* where the rollback has led */
        if (self->apply->level >= LEVEL_8 && node->state == NODE_OFFERED) {
            node->had_offer = true;
            node->was_cut_short |= has_begun_switch(self, seat);
        }
        keep_output(self->seats.row, seat);
        seat_move(self, seat, find_state_after_leaving(self, seat));
        if (self->slots.applies && node->state == NODE_REVERTED)
            node->detail = NULL;
    } else if (wanted->why == WANTED_BY_HAND && by == plan) {
        seat_move(self, seat, NODE_FAILED);
        seat->changed |= node->ran;
        node->ran = false; /* but it didn't give the version up */
        node->failed_ms = 0;
        node->detail = "it was changed on the host";
    } else if (wanted->waits_for == plan) {
        const bool queued = node->queued, late = seat_is_late(seat);
        seat_move(self, seat, late ? NODE_FAILED : NODE_PENDING);
        plan_node_queue(seat->plan, node,
                        is_guarded(seat)
                            ? !node->called && guard_host_is_available(self->apply, &self->seats, seat)
                            : !late && self->seats.host.silent_ms == 0);
        seat->changed |= queued != node->queued;
    } else if (by != NULL && by == plan && version_same(wanted->version, by->version)) {
        const bool stays_away = has_failed_to_revert(self) && seats_offered(&self->seats, wanted);
        seat_move(self, seat, seat_is_late(seat) ? NODE_FAILED : stays_away ? NODE_SUPERSEDED : NODE_OFFERED);
    } else if (node->state == NODE_PENDING || node->state == NODE_OFFERED || seat_is_late(seat) ||
               goes_past(wanted, plan) || has_left_in_lost_history(self, seat)) {
        seat_move(self, seat, NODE_SUPERSEDED);
    }
}

static void place(struct party *self, size_t i)
{
    struct seat *seat = &self->seats.all[i];
    const struct wanted_plan *plan = &self->seats.plans[i];
    const struct wanted *wanted = &self->wanted;
    const bool brings = wanted->why == WANTED_RUNS_IT && wanted->by == plan;
    const bool decides = brings || decider(self, self->seats.is.on) == plan;
    const bool is_meant = wanted->why != WANTED_TAKEN_BACK && wanted->why != WANTED_NO_ROLLBACK &&
                          wanted->why != WANTED_WAY_BACK_FAILED && wanted->by == plan;
    if (!seat->there && !decides && !is_meant && wanted->waits_for != plan)
        return;
    if (!take_seat(self, seat))
        return;
    seat_stage(self, seat);
    if (decides)
        seat_running(self, seat);
    else
        seat_idle(self, seat);
    if (is_guarded(seat))
        guard_judge_host(self->apply, &self->seats, seat);
    if (seat->plan->current == 0 && (seat->node.stage != 0 || seat->node.state == NODE_PENDING))
        plan_flags_drop_canary(seat->plan, seat->node.node_id);
    slots_place(&self->slots, seat);
    seat->changed |= plan_node_set_overdue(seat->plan, &seat->node, self->seats.host.is_overdue);
    if (seat->changed)
        plan_node_save(self->apply, seat->plan, &seat->node);
}

/* --- all of it --- */

/* The host was removed, or is in maintenance, or has the artifact stopped: nobody waits for it, and no rollback looks for it. */
static void release(struct apply *apply, struct plan *plan, const char *host_id)
{
    struct plan_node node;
    if (plan_stages_flags(plan)) { /* no round would find its seat any more */
        plan_flags_sweep_host(apply, plan, host_id);
        return;
    }
    if (!plan_node_read(apply_reader(apply), plan, host_id, apply->arena, &node) ||
        (!node.exposed && node.state == NODE_SUPERSEDED && !plan_is_guarded(plan)))
        return;
    plan_node_expose(apply, plan, &node, false);
    const bool keeps_state = /* a rollback would count it among the hosts that stay on the version */
        node.state == NODE_ACTIVATED && !plan_phase_terminal(plan->phase) && !node.answers;
    if (!keeps_state && node.state != NODE_REVERTED && node.state != NODE_SUPERSEDED)
        plan_node_count(apply, plan, &node, NODE_SUPERSEDED);
    if (plan_is_guarded(plan))
        plan_node_restage(apply, plan, &node, PLAN_STAGE_NONE);
    (void)plan_node_set_overdue(plan, &node, false);
    plan_node_save(apply, plan, &node);
}

/* The open stage has met a host. One that was open before a conversion continues its soak. */
static void meet(struct party *self, struct plan *plan)
{
    struct plan_stage *open = &plan->stages[plan->current];
    const struct candidate who = candidate_host(plan, &self->seats.host);
    if (open->phase != STAGE_OPEN || open->met || !stage_may_have(plan, plan->current, &who))
        return;
    open->met = true;
    if (open->opened_ms >= self->raised_ms)
        plan_stage_begin(self->apply, plan);
}

void plan_lineup_settle(struct apply *apply, struct lineup *lineup, const char *host_id)
{
    const struct roster *roster = plan_lineup_roster(lineup);
    struct plan *plans = roster->plans;
    uint32_t count = roster->count;
    struct party party = {
        .apply = apply, .artifact = roster->artifact, .raised_ms = plan_lineup_raised_ms(lineup)};
    if (count > 0 && plan_stages_flags(plans) && plan_phase_terminal(plans->phase)) {
        plan_flags_sweep_host(apply, plans, host_id);
        return;
    }
    const bool is_host = plan_lineup_read_seats(apply, lineup, host_id, &party.seats);
    if (!is_host || standing_of(&party.seats.host, party.seats.row) == STANDING_DRAINED) {
        plans = plan_lineup_plans(lineup, &count);
        slots_release(apply, plans, count, host_id, is_host ? &party.seats : NULL);
        for (uint32_t i = 0; i < count; i++)
            release(apply, &plans[i], host_id);
        plan_lineup_release_starts(apply, lineup, host_id, is_host ? &party.seats : NULL);
        return;
    }
    count = roster->count;
    plan_lineup_add_starts(apply, lineup, &party.seats);
    for (size_t i = 0; i < party.seats.total; i++)
        meet(&party, party.seats.all[i].plan);
    forget_adoption(&party);
    party.slots = slots_begin(apply, &party.seats, party.artifact);
    note_refusal(&party);
    starts_recall(&party.slots);
    slots_judge_lease(&party.slots);
    starts_recall(&party.slots);
    date_failures(&party);
    stay(&party);
    for (uint32_t i = 0; i < count; i++) {
        guard_excuse_agent(&party.slots, &party.seats.all[i]);
        guard_pass_over_host(&party.slots, &party.seats.all[i]);
        if (is_guarded(&party.seats.all[i])) {
            guard_defer_host(&party.slots, &party.seats.all[i]);
            guard_check_way_back(&party.seats, &party.seats.all[i]);
        }
    }
    decide(&party);
    give_turn(&party);
    offer(&party);
    starts_give_order(&party.slots);
    for (uint32_t i = 0; i < count; i++)
        place(&party, i);
    starts_place(&party.slots);
    slots_end(&party.slots);
}
