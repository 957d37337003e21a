#include "fsm/attention/plan_status.h"

#include <inttypes.h>
#include <string.h>

#include "fsm/attention/confirmation.h"
#include "fsm/attention/kept.h"
#include "fsm/attention/search.h"
#include "fsm/attention/serving.h"
#include "fsm/fleet/unheard.h"
#include "fsm/recovered.h"
#include "fsm/rollout/gates/budget.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/view/pending.h"
#include "fsm/rollout/view/plan_outlook.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/wanted/wanted.h"

#define NO_HOST_TEXT "no host runs its version, so check which hosts its stages select"
#define DROP_MS      60000u /* in which a host that is there drops a flag change */

const char *const release_outcome_names[RELEASE_OUTCOME_COUNT] = {"completed", "rolled_back", "kept",
                                                                  "failed", "superseded"};

static bool find_host(void *context, const struct plan_node *node)
{
    return note_match(context, search_has_named(context, node->node_id) ? NULL : node->node_id);
}

/* A pin or a new label can take a host out of the stages in the middle of its switch. */
static bool find_superseded_host(void *context, const struct plan_node *node)
{
    struct search *self = context;
    if (node->stage != PLAN_STAGE_NONE)
        return note_host(self, node->node_id, "a later release has it");
    return note_host(self, node->node_id, node->budget.slot == SLOT_RECALLED ? "may be switching" : NULL);
}

/* A completed plan no longer watches its hosts, not even those that get the version later, as after a retry.
 * @return NULL: nothing speaks against the host */
static const char *name_doubt(const struct search *self, const struct plan_node *node, struct arena *arena)
{
    const uint64_t seconds =
        node->stage == PLAN_STAGE_NONE ? 0 : self->plan->stages[node->stage].spec.healthy_seconds;
    struct host host;
    const struct host_artifact *row = host_read(view_reader(self->view), node->node_id, arena, &host)
                                          ? host_artifact(&host, self->plan->artifact.name)
                                          : NULL;
    const bool has_shut_down = row != NULL && row->restart_id == NULL &&
                               host_last_status(row).activity == ACTIVITY_RESTARTING &&
                               !host_row_has_offer(row) && serving_silent_ms(self->view, &host) != 0;
    if (row != NULL && host_row_is_changing(row) && !has_shut_down)
        return serving_silent_ms(self->view, &host) != 0 ? "silent, and may have changed its version"
                                                         : "changing";
    if (seconds != 0 && node->activated_ms > self->plan->ended_ms &&
        self->now.wall_ms < node->activated_ms + seconds * 1000)
        return arena_printf(arena, "not yet healthy for %" PRIu64 " s", seconds);
    return NULL;
}

static bool find_unproven_host(void *context, const struct plan_node *node)
{
    struct search *self = context;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    return note_host(self, node->node_id, name_doubt(self, node, &one));
}

static bool owes_answer(const struct search *self, const char *host_id)
{
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read_artifact(view_reader(self->view), host_id, self->plan->artifact.name, &one);
    return row != NULL && row->evidence.asked != 0;
}

static void name_unserved(struct search *self)
{
    for (enum slot slot = SLOT_DOWN; slot <= SLOT_EXCUSED && budget_count_unserved(self->plan) > 0; slot++) {
        const struct slot_hosts hosts =
            slot_find_hosts(view_reader(self->view), self->plan, slot, self->arena);
        for (uint32_t i = 0; i < hosts.count; i++)
            (void)note_host(self, hosts.ids[i], slot == SLOT_LOST ? "silent" : "down");
    }
}

/* Only its state and its time remain valid. */
static struct verdict read_verdict(const struct search *self, const char *host_id, const char *artifact)
{
    struct attention_time time = {self->now.wall_ms, UINT64_MAX};
    struct verdict verdict = {.state = SERVING_ABSENT};
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (host_read(view_reader(self->view), host_id, &one, &host))
        verdict = serving_judge(self->view, &host, host_artifact(&host, artifact), &time);
    return (struct verdict){.state = verdict.state, .since_ms = verdict.since_ms};
}

static bool find_earlier_switch(void *context, const struct plan_node *node)
{
    struct search *self = context;
    if (node->budget.slot != SLOT_RECALLED)
        return note_match(self, NULL);
    const struct verdict verdict = read_verdict(self, node->node_id, self->plan->artifact.name);
    const bool is_earlier = !verdict_is_up(&verdict) && verdict.since_ms != 0 &&
                            verdict.since_ms < self->plan->stages[0].opened_ms;
    return note_match(self, is_earlier ? node->node_id : NULL);
}

/* A host that has been in one switch since before the plan began is only named: an earlier plan waits for it. */
static bool awaits_switch(const struct search *self)
{
    struct search earlier = {.view = self->view, .arena = self->arena, .plan = self->plan, .now = self->now};
    if (self->plan->budget.slots[SLOT_RECALLED] > 0)
        release_hosts(self->view, self->plan, NODE_SUPERSEDED, find_earlier_switch, &earlier);
    return budget_count_switching(self->plan) > earlier.count;
}

/* Of the hosts whose readers aren't awaited, an ended plan knows only its canaries. */
static void name_down_canaries(struct search *self)
{
    const struct plan_flags *flags = &self->plan->flags;
    for (size_t i = 0; i < flags->canary_count; i++) {
        const struct plan_canary *canary = &flags->canaries[i];
        const struct verdict verdict = read_verdict(self, canary->host_id, canary->reader);
        if (verdict_is_sick(&verdict))
            (void)note_host(self, canary->host_id,
                            arena_printf(self->arena, "%s is unhealthy", canary->reader));
    }
}

static enum release_outcome judge_flag_rollback(struct search *self, const struct finding *finding)
{
    const struct plan *plan = self->plan;
    release_hosts(self->view, plan, NODE_OFFERED, find_host, self);
    release_hosts(self->view, plan, NODE_ACTIVATED, find_host, self);
    if (plan_flags_count_holders(plan) > 0)
        return plan->guard.lost_canary || self->now.wall_ms > plan->ended_ms + DROP_MS
                   ? RELEASE_OUTCOME_FAILED
                   : RELEASE_OUTCOME_NONE;
    if (finding->condition == RELEASE_UNSERVED) {
        release_hosts(self->view, plan, NODE_REVERTED, find_host, self);
        return finding->may_recover ? RELEASE_OUTCOME_NONE : RELEASE_OUTCOME_FAILED;
    }
    name_down_canaries(self);
    return RELEASE_OUTCOME_ROLLED_BACK;
}

static enum release_outcome judge_rollback(struct search *self, const struct finding *finding)
{
    const struct plan *plan = self->plan;
    const enum condition condition = finding->condition;
    const bool is_unfinished = condition == RELEASE_REVERTING || condition == RELEASE_LEFT_SILENT ||
                               condition == RELEASE_REVERT_FAILED;
    if (plan_stages_flags(plan))
        return judge_flag_rollback(self, finding);
    if (plan->guard.lost_canary && owes_answer(self, plan->guard.canary)) {
        (void)note_match(self, plan->guard.canary);
        return RELEASE_OUTCOME_FAILED;
    }
    if ((condition == RELEASE_STALLED && !finding->may_recover) ||
        (condition == RELEASE_REVERT_FAILED && stall_awaits_only_recovery(plan)))
        return RELEASE_OUTCOME_FAILED;
    if (condition == RELEASE_REVERT_PAUSED || finding->may_recover)
        return RELEASE_OUTCOME_NONE;
    if (is_unfinished && (plan_sum(plan, NODE_REVERT_OFFERED) > plan->revert.silent + finding->stranded ||
                          (plan->revert.state == REVERT_RUNNING && plan_exposed(plan) > 0)))
        return RELEASE_OUTCOME_NONE;
    if (is_unfinished || condition == RELEASE_NO_WAY_BACK)
        return RELEASE_OUTCOME_FAILED;
    if (condition == RELEASE_KEPT || (plan->revert.state == REVERT_KEPT && budget_count_unserved(plan) > 0)) {
        name_unserved(self);
        return RELEASE_OUTCOME_KEPT;
    }
    if (condition != RELEASE_UNCONFIRMED)
        return awaits_switch(self)             ? RELEASE_OUTCOME_NONE
               : condition == RELEASE_UNSERVED ? RELEASE_OUTCOME_FAILED
                                               : RELEASE_OUTCOME_ROLLED_BACK;
    (void)note_match(self, finding->names);
    return self->now.wall_ms > plan->ended_ms + plan_wave_ms(plan) ? RELEASE_OUTCOME_FAILED
                                                                   : RELEASE_OUTCOME_NONE;
}

/* A completed plan still makes offers: after a retry, and to hosts that were away. */
static uint64_t count_unanswered(const struct plan *plan)
{
    uint64_t count = plan_sum(plan, NODE_OFFERED);
    for (size_t i = 0; i < plan->stage_count; i++)
        if (!plan->stages[i].forced && plan->stages[i].phase != STAGE_HALTED)
            count += plan->stages[i].counts.state[NODE_PENDING];
    return count;
}

static bool is_superseded(const struct search *self)
{
    const struct plan *plan = self->plan;
    return plan->current + 1 == plan->stage_count && plan_exposed(plan) == 0 &&
           plan_sum(plan, NODE_SUPERSEDED) > 0 &&
           !version_same(plan_newest(view_reader(self->view), plan->artifact.name, self->arena),
                         plan->plan_id);
}

static bool find_kept_host(void *context, const struct plan_node *node)
{
    struct search *self = context;
    struct version_difference difference;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool is_kept = kept_find_difference(view_reader(self->view), node->node_id,
                                              self->plan->artifact.name, &one, &difference) &&
                         version_same(difference.plan_id, self->plan->plan_id);
    return note_host(self, node->node_id,
                     is_kept ? arena_printf(&one, "has kept %s since the recovery", difference.has) : NULL);
}

/* @return whether there are any */
static bool name_kept_hosts(struct search *self)
{
    const uint32_t before = self->count;
    if (!plan_stages_flags(self->plan) && adoption_has_kept_versions(view_reader(self->view)))
        release_hosts(self->view, self->plan, NODE_SUPERSEDED, find_kept_host, self);
    return self->count > before;
}

static bool find_available_host(void *context, const struct plan_node *node)
{
    struct search *self = context;
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool answers = host_read(view_reader(self->view), node->node_id, &one, &host) &&
                         serving_silent_ms(self->view, &host) == 0;
    const struct host_artifact *row = answers ? host_artifact(&host, self->plan->artifact.name) : NULL;
    const bool is_available = answers && (row == NULL || host_waits(row) == NULL);
    return note_match(self, is_available ? node->node_id : NULL);
}

/* No gate judges the offers of a plan that has completed, so the outcome has to wait for their answers. */
static enum release_outcome judge_late_offers(struct search *self, bool has_kept_hosts)
{
    const struct plan *plan = self->plan;
    struct search available = {.view = self->view, .arena = self->arena, .plan = plan};
    if (budget_find_stall(plan, self->now.wall_ms) != STALL_NONE)
        return RELEASE_OUTCOME_FAILED;
    release_hosts(self->view, plan, NODE_OFFERED, find_available_host, &available);
    release_hosts(self->view, plan, NODE_PENDING, find_available_host, &available);
    if (available.count > 0 || available.looks >= LOOKS_MAX || awaits_switch(self))
        return RELEASE_OUTCOME_NONE;
    if (has_kept_hosts || plan_sum(plan, NODE_FAILED) + budget_count_unserved(plan) > 0)
        return RELEASE_OUTCOME_FAILED;
    if (plan_exposed(plan) > 0)
        return RELEASE_OUTCOME_COMPLETED;
    if (count_unanswered(plan) > 0)
        return RELEASE_OUTCOME_NONE;
    (void)note_match(self, NO_HOST_TEXT);
    return RELEASE_OUTCOME_FAILED;
}

/* Hosts that a guarded plan has left out are named, and not waited for, unless it was retried since or no host runs it. */
static enum release_outcome judge_release(struct search *self)
{
    const struct plan *plan = self->plan;
    if (plan->phase != PLAN_COMPLETED)
        return RELEASE_OUTCOME_NONE;
    if (2 * plan_sum(plan, NODE_SUPERSEDED) >
        guard_count_scope(plan) + 2 * plan->outside.state[NODE_SUPERSEDED])
        return RELEASE_OUTCOME_SUPERSEDED;
    const bool has_kept_hosts = name_kept_hosts(self);
    name_unserved(self);
    release_hosts(self->view, plan, NODE_FAILED, find_host, self);
    release_hosts(self->view, plan, NODE_OFFERED, find_host, self);
    release_hosts(self->view, plan, NODE_PENDING, find_host, self);
    release_hosts(self->view, plan, NODE_SUPERSEDED, find_superseded_host, self);
    const bool is_reopened = plan->retried_ms > plan->ended_ms || plan_exposed(plan) == 0;
    return is_reopened && !plan_stages_flags(plan) ? judge_late_offers(self, has_kept_hosts)
                                                   : RELEASE_OUTCOME_COMPLETED;
}

static enum release_outcome judge_rollout(struct search *self)
{
    const struct plan *plan = self->plan;
    if (count_unanswered(plan) > 0) {
        release_hosts(self->view, plan, NODE_OFFERED, find_host, self);
        if (plan->phase == PLAN_COMPLETED)
            release_hosts(self->view, plan, NODE_PENDING, find_host, self);
        return RELEASE_OUTCOME_NONE;
    }
    if (is_superseded(self))
        return RELEASE_OUTCOME_SUPERSEDED;
    if (plan->phase != PLAN_COMPLETED || plan_halted(plan))
        return RELEASE_OUTCOME_NONE;
    if (plan_sum(plan, NODE_FAILED) > 0 || name_kept_hosts(self))
        return RELEASE_OUTCOME_FAILED;
    if (plan_exposed(plan) == 0)
        (void)note_match(self, NO_HOST_TEXT);
    release_hosts(self->view, plan, NODE_ACTIVATED, find_unproven_host, self);
    return self->count == 0 ? RELEASE_OUTCOME_COMPLETED : RELEASE_OUTCOME_NONE;
}

struct unheard_search {
    struct search *search;
    uint64_t recovered_ms;
    uint32_t looks;
    bool may_come, is_lost; /* some host that may run the plan's version is expected; or has gone silent */
};

/* A host that was silent before the recovery, or has been forgotten since, is only named. */
static bool find_unheard_host(void *context, const struct host *host)
{
    struct unheard_search *self = context;
    struct search *search = self->search;
    const struct candidate who = candidate_host(search->plan, host);
    const struct store_key key = host_key(host->host_id);
    const bool is_reached = plan_stage_of(search->plan, &who) != PLAN_STAGE_NONE;
    if (is_reached && reader_has(view_reader(search->view), &key)) {
        const bool is_silent = serving_silent_ms(search->view, host) != 0;
        self->may_come |= !is_silent;
        self->is_lost |= is_silent && (host->silent_ms == 0 || host->silent_ms > self->recovered_ms);
    }
    const bool is_news = is_reached && !search_has_named(search, host->host_id);
    (void)note_host(search, host->host_id, is_news ? "hasn't reported since the recovery" : NULL);
    return !(self->may_come && search->has_more) && ++self->looks < LOOKS_MAX;
}

/* Whatever its record says, such a host may run the version that a rollback takes back. So no wait succeeds without it. */
static enum release_outcome weigh_unheard_hosts(struct search *search, enum release_outcome outcome,
                                                bool is_wait)
{
    const struct reader reader = view_reader(search->view);
    struct unheard_search self = {.search = search,
                                  .recovered_ms = recovered_read(reader, search->arena).time_ms};
    struct restored restored;
    if (restored_read(reader, search->arena, &restored) && restored.moment_ms > self.recovered_ms)
        self.recovered_ms = restored.moment_ms;
    unheard_each(search->view, find_unheard_host, &self);
    const bool is_cut = self.looks >= LOOKS_MAX;
    if (is_cut)
        (void)note_match(search,
                         "perhaps hosts that haven't reported since the recovery (too many to check)");
    if (!is_wait || outcome != RELEASE_OUTCOME_ROLLED_BACK)
        return outcome;
    return self.may_come || is_cut ? RELEASE_OUTCOME_NONE : self.is_lost ? RELEASE_OUTCOME_FAILED : outcome;
}

/* A wait after skip_failed goes by the condition, since the skipped hosts have failed. So that needs the hosts' word too. */
static void confirm_outcome(struct search *search, const struct host_answers *answers,
                            struct plan_status *status)
{
    const bool looks_complete = status->finding.condition == RELEASE_COMPLETED;
    const bool has_skipped = looks_complete && status->outcome == RELEASE_OUTCOME_FAILED && answers != NULL;
    const enum release_outcome claimed = has_skipped ? RELEASE_OUTCOME_COMPLETED : status->outcome;
    const enum release_outcome found =
        claimed <= RELEASE_OUTCOME_KEPT ? confirmation_judge(search, claimed, answers) : claimed;
    if (found == claimed)
        return;
    status->outcome = found;
    if (found == RELEASE_OUTCOME_FAILED && looks_complete) {
        status->finding.condition = RELEASE_DOWN;
        status->finding.names = "any that answers";
    }
}

static void find_outcome(struct search *search, const struct host_answers *answers,
                         struct plan_status *status)
{
    const struct plan *plan = search->plan;
    uint32_t looks = LOOKS_MAX;
    if (pending_in_plan(view_reader(search->view), plan))
        return;
    if (plan->superseded_by != NULL) {
        status->outcome = RELEASE_OUTCOME_SUPERSEDED;
        return;
    }
    const bool is_taken_back = plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED;
    status->outcome = is_taken_back           ? judge_rollback(search, &status->finding)
                      : plan_is_guarded(plan) ? judge_release(search)
                                              : judge_rollout(search);
    if (status->outcome <= RELEASE_OUTCOME_KEPT)
        status->outcome = weigh_unheard_hosts(search, status->outcome, answers != NULL);
    confirm_outcome(search, answers, status);
    status->awaited = plan_awaited_names(search->view, plan, &looks, search->arena);
    if (status->awaited == NULL && search->count > 0)
        status->awaited =
            arena_printf(search->arena, "%s%s", words_names(search->names, search->count, search->arena),
                         search->has_more ? " and others" : "");
}

static uint64_t count_may_run(const struct plan *plan, const struct finding *finding)
{
    if (plan_stages_flags(plan) && plan_is_withdrawn(plan))
        return plan_flags_count_holders(plan);
    return plan_exposed(plan) + (plan_is_withdrawn(plan) ? plan_revert_stay(plan) : 0) +
           plan_sum(plan, NODE_OFFERED) + plan_sum(plan, NODE_REVERT_OFFERED) +
           plan_sum(plan, NODE_REVERT_FAILED) + finding->unconfirmed;
}

static enum plan_course find_course(const struct plan *plan, const struct plan_status *status)
{
    if (status->finding.condition == RELEASE_STALLED || status->finding.condition == RELEASE_REVERT_PAUSED)
        return COURSE_WAIT;
    if (plan_is_withdrawn(plan))
        return status->outcome == RELEASE_OUTCOME_NONE ? COURSE_ROLL_BACK : COURSE_NONE;
    if (plan_phase_terminal(plan->phase))
        return COURSE_NONE;
    if (plan->guard.harm != NULL)
        return COURSE_ROLL_BACK;
    const enum plan_blocker wait = blockers_find_wait(plan, status->blockers);
    return wait == BLOCKER_NONE ? COURSE_CONTINUE : wait == BLOCKER_SCHEDULED ? COURSE_START : COURSE_WAIT;
}

struct plan_status plan_status(struct view *view, const struct plan *plan, struct wall_time now,
                               const struct host_answers *answers, struct arena *arena)
{
    const struct reader reader = view_reader(view);
    struct attention_time time = {now.wall_ms, UINT64_MAX};
    struct search search = {.view = view, .arena = arena, .plan = plan, .now = now};
    struct plan_status status = {.finding = release_find(view, plan, &time, arena),
                                 .blockers = plan_read_blockers(reader, plan, now, arena),
                                 .outcome = RELEASE_OUTCOME_NONE};
    struct monitor monitor;
    find_outcome(&search, answers, &status);
    status.may_run = count_may_run(plan, &status.finding);
    status.course = find_course(plan, &status);
    if (plan->phase == PLAN_ACTIVE && monitor_read(reader, plan->plan_id, arena, &monitor))
        status.on_errors = plan_find_error_limit(reader, plan, &monitor);
    const uint64_t deadline_ms = plan_deadline_ms(plan, now.wall_ms);
    status.deadline.wall_ms = deadline_ms != 0 && deadline_ms < now.wall_ms ? now.wall_ms : deadline_ms;
    status.on_deadline = plan->stages[plan->current].spec.on_deadline;
    return status;
}
