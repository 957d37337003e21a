/* Which condition holds for a plan, and which plans are looked at. A plan's counters decide; of its hosts one is read, for
 * the reason. */
#include <string.h>

#include "base/limits.h"
#include "base/renamed.h"
#include "base/shell.h"
#include "fsm/attention/conditions.h"
#include "fsm/attention/kept.h"
#include "fsm/attention/serving.h"
#include "fsm/fleet/host_leave.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/gates/gates.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/aftercare_store.h"
#include "fsm/rollout/view/plan_outlook.h"
#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/wanted.h"

#define RETURN_MS   600000u /* after a rollback, in which errors may be the same ones as before */
#define WAITS_BYTES 1024u
#define SAMPLE_MAX  64u   /* hosts that are looked at for one to quote, or one that still fails */
#define LOOKS_MAX   1024u /* hosts that are looked at for an unfinished switch */
#define STAGE_BYTES 2u    /* in the key of a host's state */

struct release {
    struct view *view;
    const struct plan *plan;
    struct attention_time *time;
    struct arena *arena;
    bool names_destination; /* it takes a look at hosts, and no row of the attention list needs it */
    struct finding found;
};

/* --- its hosts --- */

struct host_walk {
    struct view *view;
    const struct plan *plan;
    size_t head;
    release_host_fn *visit;
    void *context;
};

static bool visit_host_key(void *context, struct span key, struct span value)
{
    const struct host_walk *walk = context;
    struct plan_node node;
    (void)value;
    SCOPED_ARENA(one, NODE_ARENA_BYTES);
    const char *host_id = arena_text(&one, (const char *)key.data + walk->head, key.bytes - walk->head);
    return plan_node_read(view_reader(walk->view), walk->plan, host_id, &one, &node) &&
           walk->visit(walk->context, &node);
}

void release_hosts(struct view *view, const struct plan *plan, uint32_t state, release_host_fn *visit,
                   void *context)
{
    const struct store_key prefix = plan_state_prefix(plan->plan_id, state);
    struct host_walk walk = {view, plan, prefix.length + STAGE_BYTES, visit, context};
    if (plan_sum(plan, state) > 0)
        view_scan(view, &prefix, false, visit_host_key, &walk);
}

/* One host that speaks for those that have failed. */
struct sample {
    struct release *release;
    bool wants_exposed;
    uint32_t looks;
    bool has_tried; /* it wasn't late, nor changed by hand, nor passed over */
    const char *version;
};

/* A release's stage is also forced by acknowledging its monitor, which decides nothing about hosts that have failed. */
static bool is_skipped(const struct plan *plan, uint64_t stage)
{
    return stage < plan->stage_count && plan->stages[stage].forced &&
           (!plan_is_guarded(plan) || plan_stages_flags(plan) || plan->budget.excused_ms != 0);
}

static bool take_sample(void *context, const struct plan_node *node)
{
    struct sample *self = context;
    struct release *release = self->release;
    const bool fits = node->state == NODE_REVERT_FAILED ||
                      (self->wants_exposed ? node->exposed : !is_skipped(release->plan, node->stage));
    if (!fits && ++self->looks < SAMPLE_MAX)
        return true;
    release->found.why = words_quote_host(node->node_id, node->detail, release->arena);
    release->found.since_ms = node->updated_ms;
    self->has_tried = node->late_ms == 0 && !version_same(node->version, release->plan->artifact.version);
    self->version = text_given(node->version) ? arena_printf(release->arena, "%s", node->version) : NULL;
    return false;
}

static struct sample sample_hosts(struct release *self, enum node_state state, bool wants_exposed)
{
    struct sample sample = {.release = self, .wants_exposed = wants_exposed, .has_tried = true};
    release_hosts(self->view, self->plan, state, take_sample, &sample);
    return sample;
}

/* --- failures --- */

static uint64_t hosts_reached(const struct plan *plan)
{
    return plan_sum(plan, NODE_OFFERED) + plan_sum(plan, NODE_ACTIVATED) + plan_sum(plan, NODE_FAILED);
}

/* Hosts that had activated the version, still have it, and have failed since. */
static bool find_failing(struct release *self)
{
    const uint64_t exposed = plan_exposed(self->plan), activated = plan_sum(self->plan, NODE_ACTIVATED);
    if (exposed <= activated)
        return false;
    self->found.condition = RELEASE_FAILS;
    self->found.count = exposed - activated;
    self->found.total = hosts_reached(self->plan);
    (void)sample_hosts(self, NODE_FAILED, true);
    return true;
}

/* Someone has decided about those of a stage that was skipped. */
static bool find_not_started(struct release *self)
{
    const struct plan *plan = self->plan;
    uint64_t failed = 0;
    for (size_t i = 0; i < plan->stage_count; i++)
        failed += is_skipped(plan, i) ? 0 : plan->stages[i].counts.state[NODE_FAILED];
    if (failed == 0)
        return false;
    const struct sample sample = sample_hosts(self, NODE_FAILED, false);
    self->found.condition = sample.has_tried ? RELEASE_NO_START : RELEASE_MISSING;
    self->found.count = failed;
    self->found.total = hosts_reached(plan);
    if (sample.version != NULL)
        self->found.kept = arena_printf(
            self->arena, "%s %s.", failed == 1 ? "It still runs" : "They still run",
            failed == 1 || version_same(sample.version, plan->artifact.previous_version) ? sample.version
                                                                                         : "what they had");
    return true;
}

/* --- a plan that goes forward --- */

static void blame_last_actor(struct release *self, enum condition condition, uint64_t since_ms)
{
    self->found.condition = condition;
    self->found.since_ms = since_ms;
    self->found.why = words_reason(self->plan->last_actor, self->plan->last_reason, self->arena);
}

static bool find_stopped(struct release *self)
{
    const struct plan *plan = self->plan;
    const struct plan_stage *stage = &plan->stages[plan->current];
    if (plan_halted(plan))
        blame_last_actor(self, RELEASE_HALTED, stage->phase == STAGE_HALTED ? stage->closed_ms : 0);
    else if (plan->phase == PLAN_PAUSED)
        blame_last_actor(self, RELEASE_PAUSED, plan->moved_ms);
    return plan_halted(plan) || plan->phase == PLAN_PAUSED;
}

static const char *say_what_holds(const struct release *self, uint64_t blockers)
{
    char waits[WAITS_BYTES];
    if (self->plan->unsettled && !plan_hosts_known(self->plan))
        return "Its hosts are being selected.";
    if (plan_is_guarded(self->plan) && guard_find_blocker(self->plan) == BLOCKER_NONE)
        return release_say_proof(self->view, self->plan, blockers,
                                 self->names_destination ? self->time : NULL, self->arena);
    return plan_waits_for(self->plan, self->time->now_ms, waits, sizeof waits)
               ? words_sentence(renamed_respell(waits, self->arena), self->arena)
               : NULL;
}

static enum condition name_wait(const struct plan *plan, enum plan_blocker wait)
{
    switch (wait) {
    case BLOCKER_NONE:
        return RELEASE_UNDER_WAY;
    case BLOCKER_FROZEN:
        return RELEASE_FROZEN;
    case BLOCKER_DOUBTED:
        return RELEASE_DOUBTED;
    case BLOCKER_APPROVAL:
        return RELEASE_APPROVAL;
    case BLOCKER_MONITOR_STOPPED:
        return RELEASE_UNWATCHED;
    case BLOCKER_FEW_REQUESTS:
        return RELEASE_FEW_REQUESTS;
    case BLOCKER_UNMEASURED:
        return plan_is_guarded(plan) ? RELEASE_STUCK : RELEASE_UNMEASURED;
    default:
        return RELEASE_STUCK;
    }
}

static void find_in_open_stage(struct release *self)
{
    const struct plan *plan = self->plan;
    struct finding *found = &self->found;
    const struct wall_time now = {self->time->now_ms};
    const uint64_t blockers = plan_read_blockers(view_reader(self->view), plan, now, self->arena);
    const enum plan_blocker wait = blockers_find_wait(plan, blockers);
    const uint64_t still_ms = plan_still_since_ms(plan);
    if (blockers & BLOCKED_BY(BLOCKER_APPROVAL)) /* then the end of a soak writes nothing */
        (void)time_is_before(self->time, stage_soak_end_ms(&plan->stages[plan->current], now.wall_ms));
    found->condition = name_wait(plan, wait);
    if (wait == BLOCKER_FROZEN) {
        found->by = plan->frozen_by;
    } else if (wait == BLOCKER_DOUBTED) {
        found->since_ms = 0;
    } else if (wait == BLOCKER_APPROVAL) {
        found->since_ms = still_ms < now.wall_ms ? still_ms : plan->moved_ms;
    } else if (wait == BLOCKER_NONE || found->condition == RELEASE_STUCK) {
        found->since_ms = wait == BLOCKER_NONE    ? plan->stages[0].opened_ms
                          : wait == BLOCKER_STUCK ? still_ms
                                                  : plan->moved_ms;
        found->why = say_what_holds(self, blockers);
        if (wait == BLOCKER_UNMEASURED)
            monitor_explain_wait(self->view, plan, self->arena, found);
    } else {
        monitor_explain_wait(self->view, plan, self->arena, found);
    }
}

/* Without its labels, `undo` would reach other environments. Words that a shell could misread are avoided. */
const char *release_spell_undo(const struct plan *plan, struct arena *arena)
{
    const struct plan_target *scope = &plan->stages[0].spec.target;
    const char *command =
        arena_printf(arena, "undo %s --version %s", plan->artifact.name, plan->artifact.version);
    bool is_plain = name_valid(plan->artifact.version);
    for (size_t i = 0; i < scope->label_count; i++) {
        is_plain &= name_valid(scope->labels[i].key) && name_valid(scope->labels[i].value);
        command = arena_printf(arena, "%s%s%s=%s", command, i == 0 ? " --labels " : ",", scope->labels[i].key,
                               scope->labels[i].value);
    }
    return is_plain ? command
                    : arena_printf(arena, "recover %s --strategy rollback --pace staged", plan->plan_id);
}

void release_offer_undo(struct view *view, const struct plan *plan, struct arena *arena,
                        struct finding *found)
{
    if (plan_stages_flags(plan))
        found->remedies[found->remedy_count++] =
            arena_printf(arena, "take it back: autonomy flags undo %s --reason REASON",
                         environment_spell(view_reader(view), plan->flags.keys[0], arena));
    else if (release_may_advise_undo(view, plan, found->since_ms, arena))
        found->remedies[found->remedy_count++] = arena_printf(
            arena, "take it back: autonomy rollout %s --reason REASON", release_spell_undo(plan, arena));
}

static void find_live(struct release *self)
{
    if (!monitor_find_harm(self->view, self->plan, self->time, self->arena, &self->found) &&
        !find_failing(self) && !find_stopped(self) && !find_not_started(self))
        find_in_open_stage(self);
    if (self->found.condition != RELEASE_SUSPECT)
        return;
    release_offer_undo(self->view, self->plan, self->arena, &self->found);
    self->found.remedies[self->found.remedy_count++] =
        arena_printf(self->arena, PASS_PURPOSE ": autonomy rollout monitor acknowledge %s --reason REASON",
                     self->plan->plan_id);
}

/* Did its errors show just after a rollback to it? Another undo would go back one version further. */
static bool follows_rollback(const struct release *self)
{
    const struct reader reader = view_reader(self->view);
    const uint64_t since_ms = self->plan->guard.regression.wall_ms;
    const char *plan_id = plan_newest(reader, self->plan->artifact.name, self->arena);
    struct plan newest;
    return plan_id != NULL && plan_read_alone(reader, plan_id, self->arena, &newest) &&
           plan_is_withdrawn(&newest) && newest.current > 0 && plans_overlap(&newest, self->plan) &&
           since_ms >= newest.ended_ms && since_ms < newest.ended_ms + RETURN_MS;
}

struct recovery {
    const struct release *release;
    uint32_t serving;
    bool is_doubted;
};

static bool check_recovery(void *context, const struct plan_node *node)
{
    struct recovery *self = context;
    const struct release *release = self->release;
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (!host_read(view_reader(release->view), node->node_id, &one, &host))
        return true;
    const struct verdict verdict = serving_judge(
        release->view, &host, host_artifact(&host, release->plan->artifact.name), release->time);
    self->is_doubted = !verdict_is_usable(&verdict) || verdict.is_unrated;
    return !self->is_doubted && ++self->serving < SAMPLE_MAX;
}

/* The watch over an ended plan takes a minute to see that an outage has ended. At such a rate, its hosts couldn't all serve. */
static bool has_outage_ended(const struct release *self)
{
    const struct plan *plan = self->plan;
    const struct rate_counts rate = {.errors = plan->guard.regression.error_rate_bps,
                                     .requests = MONITOR_BPS};
    struct recovery recovery = {.release = self};
    if (plan_stages_flags(plan) || plan->guard.spec.prometheus.errors != NULL || !rate_fails_most(rate) ||
        view_pulses(self->view) == NULL)
        return false;
    release_hosts(self->view, plan, aftercare_follows_rollback(plan) ? NODE_REVERTED : NODE_ACTIVATED,
                  check_recovery, &recovery);
    return recovery.serving > 0 && !recovery.is_doubted;
}

static bool find_regression(struct release *self)
{
    const struct plan *plan = self->plan;
    const struct plan_regression *regression = &plan->guard.regression;
    struct finding *found = &self->found;
    const bool is_released = !aftercare_follows_rollback(plan);
    if (regression->failing == 0 || has_outage_ended(self) ||
        (is_released && !plan_stages_flags(plan) && plan_exposed(plan) == 0))
        return false;
    const struct later_change later =
        release_find_later_change(self->view, plan, regression->wall_ms, self->arena);
    if (later.name != NULL && (later.has_met_trouble || serving_is_calm(self->view)))
        return false; /* its monitor has the errors of earlier workers */
    found->condition = is_released ? RELEASE_REGRESSED : RELEASE_OUTLASTED;
    found->count = regression->failing;
    found->total = regression->hosts;
    found->rate = words_percent(regression->error_rate_bps, self->arena);
    found->since_ms = regression->wall_ms;
    found->names = later.name != NULL ? later.name : "its release";
    if (is_released && regression->wall_ms < plan->ended_ms + SUSPECT_BEFORE_MS && !follows_rollback(self))
        release_offer_undo(self->view, self->plan, self->arena, &self->found);
    settings_offer_undo(self->view,
                        &(struct suspicion){.restart = plan->artifact.name, .restart_id = later.restart_id},
                        self->arena, found);
    return true;
}

/* What went wrong in a release that newer ones have replaced everywhere needs nobody. */
static void find_completed(struct release *self)
{
    const struct plan *plan = self->plan;
    self->found.condition =
        plan_sum(plan, NODE_OFFERED) > 0 && !plan_is_guarded(plan) ? RELEASE_UNDER_WAY : RELEASE_COMPLETED;
    self->found.since_ms = plan->ended_ms;
    if (find_regression(self) || (!plan_halted(plan) && plan_sum(plan, NODE_FAILED) == 0))
        return;
    if (plan_exposed(plan) == 0 &&
        !version_same(plan_newest(view_reader(self->view), plan->artifact.name, self->arena), plan->plan_id))
        return;
    if (!find_failing(self) && !find_stopped(self))
        (void)find_not_started(self);
}

/* The attention list has these hosts in a row of their own. */
static void find_workers_down(struct release *self)
{
    struct finding *found = &self->found;
    if (found->condition == RELEASE_COMPLETED && self->names_destination &&
        (found->names = release_name_sick(self->view, self->plan, self->time, self->arena)) != NULL) {
        found->condition = RELEASE_DOWN;
        found->since_ms = 0;
    }
}

/* --- a plan that was taken back --- */

static const char *say_by_whom(const struct release *self)
{
    const struct plan *plan = self->plan;
    struct monitor monitor;
    if (plan->last_actor != NULL && strcmp(plan->last_actor, "system") != 0)
        return arena_printf(self->arena, "by %s", plan->last_actor);
    return monitor_read(view_reader(self->view), plan->plan_id, self->arena, &monitor) &&
                   monitor.watch.phase == MONITOR_ROLLED_BACK
               ? "by its monitor"
               : "automatically";
}

/* @return NULL: hosts didn't go back, or nobody asks where */
static const char *say_destination(const struct release *self)
{
    if (!self->names_destination)
        return NULL;
    const struct destinations where = destinations_find(view_reader(self->view), self->plan, DESTINATIONS_ALL,
                                                        DESTINATIONS_UNITS, self->arena);
    return where.goes_forward || version_same(where.version, HOST_NO_VERSION)
               ? NULL
               : destinations_versions(&where, self->arena);
}

/* Like the destination, it is looked up only for a view of this one plan. @return NULL: no later plan brings its version */
static const char *find_repeating_plan(const struct release *self)
{
    const struct plan *plan = self->plan;
    const struct reader reader = view_reader(self->view);
    const char *plan_ids[PLAN_STARTED_MAX], *found = NULL;
    struct plan other;
    if (!self->names_destination)
        return NULL;
    const uint32_t count = plan_started(reader, plan->artifact.name, self->arena, PLAN_STARTED_MAX, plan_ids);
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    for (uint32_t i = 0; i < count && found == NULL && strcmp(plan_ids[i], plan->plan_id) != 0; i++) {
        if (plan_read_alone(reader, plan_ids[i], &one, &other) && !plan_is_withdrawn(&other) &&
            version_same(other.artifact.version, plan->artifact.version))
            found = plan_ids[i];
        arena_clear(&one);
    }
    return found;
}

static void find_at_rest(struct release *self)
{
    const struct plan *plan = self->plan;
    struct finding *found = &self->found;
    if (plan->phase == PLAN_CANCELLED) {
        found->condition = RELEASE_CANCELLED;
        return;
    }
    if (aftercare_follows_rollback(plan) && find_regression(self))
        return;
    if (plan->guard.is_cause_uncertain)
        found->why = arena_printf(
            self->arena, "%s The errors outlasted the rollback, so their cause is uncertain.", found->why);
    const bool is_kept = plan->revert.state == REVERT_KEPT;
    found->by = say_by_whom(self);
    found->version = say_destination(self);
    found->count = is_kept ? plan_exposed(plan) : plan_sum(plan, NODE_REVERTED);
    found->condition = found->count == 0            ? RELEASE_WITHDRAWN
                       : is_kept                    ? RELEASE_KEPT
                       : text_given(found->version) ? RELEASE_REVERTED
                                                    : RELEASE_WITHDRAWN;
    if (found->condition == RELEASE_WITHDRAWN && (found->names = find_repeating_plan(self)) != NULL)
        found->condition = RELEASE_REPEATED;
}

struct switchers {
    struct release *release;
    const char *names[NAMES_SHOWN];
    uint32_t count, looks;
};

/* Without facts, only times tell which version a switch is to. One that began before the plan, or after a later plan's offer, is to
 * another. An agent reports a failed start before it stops that worker, so the switch lasts until it names a version again. */
static bool guess_switch_for(const struct release *self, const struct host_artifact *row)
{
    const struct plan *plan = self->plan;
    const struct host_status status = host_last_status(row);
    const struct wall_time since =
        state_time_to_wall(reader_meta(view_reader(self->view)), (struct state_time){row->since_ms});
    if (since.wall_ms < plan->published_ms)
        return false;
    if (host_row_is_interrupted(row) &&
        (version_same(row->plan_id, plan->plan_id) || row->since_ms < row->offered_ms))
        return true;
    const bool has_not_returned = host_activity_is_switch(status.activity) || serving_was_left_down(row);
    return row->version == NULL && status.failure != FAILURE_NONE && has_not_returned &&
           since.wall_ms <= plan->ended_ms + plan_wave_ms(plan);
}

static bool may_run_uncounted(const struct release *self, const struct host_artifact *row)
{
    const char *version = self->plan->artifact.version;
    if (!host_has_facts(&row->told))
        return guess_switch_for(self, row);
    const struct host_status status = host_last_status(row);
    const bool is_counted_elsewhere =
        version_same(row->on, version) ||
        (version_same(row->version, version) && !version_same(row->plan_id, self->plan->plan_id));
    return !is_counted_elsewhere &&
           (version_same(status.version, version) || version_same(status.next, version));
}

static bool add_switcher(void *context, const struct plan_node *node)
{
    struct switchers *self = context;
    const struct release *release = self->release;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read_artifact(view_reader(release->view), node->node_id, release->plan->artifact.name, &one);
    if (row != NULL && may_run_uncounted(release, row) && self->count++ < NAMES_SHOWN)
        self->names[self->count - 1] = arena_printf(release->arena, "%s", node->node_id);
    return ++self->looks < LOOKS_MAX;
}

/* A plan stops counting a host that has failed, or whose offer it withdraws. But the worker lives until the agent has
 * finished its switch. */
static void find_unconfirmed(struct release *self)
{
    const uint64_t *tally = reader_meta(view_reader(self->view))->tally;
    struct finding *found = &self->found;
    struct switchers switchers = {.release = self};
    if (!self->names_destination || found->condition == RELEASE_KEPT || plan_stages_flags(self->plan) ||
        tally[TALLY_HOSTS_CHANGING] + tally[TALLY_HOSTS + HEALTH_UNWELL] +
                tally[TALLY_HOSTS + HEALTH_SILENT] ==
            0)
        return;
    release_hosts(self->view, self->plan, NODE_FAILED, add_switcher, &switchers);
    release_hosts(self->view, self->plan, NODE_SUPERSEDED, add_switcher, &switchers);
    if (switchers.count == 0)
        return;
    found->by = found->condition == RELEASE_CANCELLED
                    ? "cancelled"
                    : arena_printf(self->arena, "rolled back %s", found->by);
    found->condition = RELEASE_UNCONFIRMED;
    found->count = found->unconfirmed = switchers.count;
    found->names = words_names(switchers.names, switchers.count, self->arena);
}

static bool add_forgotten(void *context, const struct plan_node *node)
{
    struct switchers *self = context;
    const struct release *release = self->release;
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read_forgotten(view_reader(release->view), node->node_id, &one, &host)
            ? host_artifact(&host, release->plan->artifact.name)
            : NULL;
    if (row != NULL && version_same(row->on, release->plan->artifact.version) && self->count++ < NAMES_SHOWN)
        self->names[self->count - 1] = arena_printf(release->arena, "%s", node->node_id);
    return ++self->looks < LOOKS_MAX;
}

/* No rollback waits for them, but they may only be cut off. */
static void name_forgotten(struct release *self)
{
    struct finding *found = &self->found;
    struct switchers forgotten = {.release = self};
    if (self->names_destination &&
        (found->condition == RELEASE_REVERTED || found->condition == RELEASE_WITHDRAWN) &&
        host_any_forgotten(view_reader(self->view)))
        release_hosts(self->view, self->plan, NODE_SUPERSEDED, add_forgotten, &forgotten);
    if (forgotten.count > 0)
        found->why = arena_printf(self->arena, "%s It may still run on forgotten hosts: %s.", found->why,
                                  words_names(forgotten.names, forgotten.count, self->arena));
}

struct stranded {
    struct release *release;
    uint32_t count, looks;
};

static bool add_stranded(void *context, const struct plan_node *node)
{
    struct stranded *self = context;
    struct release *release = self->release;
    const struct reader reader = view_reader(release->view);
    const char *artifact = release->plan->artifact.name;
    struct plan_wish wish;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const struct host_artifact *row = host_read_artifact(reader, node->node_id, artifact, &one);
    if (row != NULL && (row->told.failed || host_row_is_removal(row)) &&
        plan_wanted(reader, node->node_id, artifact, &one, &wish) &&
        (wish.way_back_has_failed || (wish.has_no_way_back && node->state == NODE_REVERT_OFFERED)) &&
        self->count++ == 0)
        release->found.why = arena_printf(release->arena, "%s: %s.", node->node_id, wish.why);
    return ++self->looks < SAMPLE_MAX;
}

/* In converted data, a host whose destination has failed may not count as failed. It has an offer that the nodes withhold
 * (rule 5 of wanted.h), or it stays. */
static uint32_t count_stranded(struct release *self, enum node_state state)
{
    struct stranded stranded = {.release = self};
    release_hosts(self->view, self->plan, state, add_stranded, &stranded);
    return stranded.count;
}

static bool explain_kept(void *context, const struct plan_node *node)
{
    struct stranded *self = context;
    struct release *release = self->release;
    struct version_difference difference;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool is_kept = kept_find_difference(view_reader(release->view), node->node_id,
                                              release->plan->artifact.name, &one, &difference);
    if (is_kept)
        release->found.why =
            arena_printf(release->arena, "%s has kept it since the recovery. To move that host, %s.",
                         node->node_id, kept_say_remedy(&difference, &one));
    return !is_kept && ++self->looks < SAMPLE_MAX;
}

static void explain_staying(struct release *self, bool sends)
{
    const struct plan *plan = self->plan;
    const char *why = plan->artifact.no_rollback ? "It has no_rollback, which `rollout recover PLAN rollback "
                                                   "--pace staged --despite no_rollback` overrides."
                      : plan_is_guarded(plan)
                          ? "No earlier version can be used there; `fleet describe` says why."
                      : sends ? "It was put there by hand, or no other version is known for them."
                              : "Its release names no previous version.";
    self->found.why = arena_printf(self->arena, "%s Publish a version that works.", why);
    release_hosts(self->view, plan, NODE_ACTIVATED, explain_kept, &(struct stranded){.release = self});
}

static void find_taken_back(struct release *self)
{
    const struct plan *plan = self->plan;
    struct finding *found = &self->found;
    const bool is_undecided = plan->revert.state == REVERT_NO_TARGET && plan_exposed(plan) > 0 &&
                              plan_round_waits(view_reader(self->view), plan->artifact.name);
    const bool sends =
        plan->revert.state == REVERT_RUNNING || plan->revert.state == REVERT_DONE || is_undecided;
    const bool must_leave = sends || plan->revert.state == REVERT_NO_TARGET;
    const uint64_t failed = plan_sum(plan, NODE_REVERT_FAILED);
    const uint64_t leaving = plan_sum(plan, NODE_REVERT_OFFERED) + (sends ? plan_exposed(plan) : 0) +
                             (plan_stages_flags(plan) ? plan_flags_count_holders(plan) : 0);
    const uint64_t staying = must_leave ? plan_revert_stay(plan) + (sends ? 0 : plan_exposed(plan)) : 0;
    blame_last_actor(self, RELEASE_REVERTING, plan->ended_ms);
    found->total = failed + leaving + staying + plan_sum(plan, NODE_REVERTED);
    found->stranded = count_stranded(self, NODE_REVERT_OFFERED);
    const uint64_t stranded = found->stranded + (staying > 0 ? count_stranded(self, NODE_ACTIVATED) : 0);
    if (plan->revert.state == REVERT_KEPT || failed + leaving + staying == 0) {
        find_at_rest(self);
        find_unconfirmed(self);
        if (self->names_destination && plan_is_withdrawn(plan) && found->condition != RELEASE_UNCONFIRMED &&
            found->condition != RELEASE_REPEATED)
            stall_find_unserved(self->view, plan, self->time, self->arena, found);
        name_forgotten(self);
    } else if (stall_find_in_rollback(self->view, plan, self->time, self->arena, found)) {
        found->count = failed + leaving + staying;
    } else if (failed + stranded > 0) {
        found->condition = RELEASE_REVERT_FAILED;
        found->count = failed + stranded;
        (void)sample_hosts(self, NODE_REVERT_FAILED, false);
        if (plan->phase == PLAN_ROLLED_BACK)
            stall_add_remedies(self->view, plan, self->arena, found);
        if (failed > 0)
            found->why = arena_printf(self->arena, "%s Repeat the rollback to try again.", found->why);
    } else if (leaving > 0) {
        found->count = leaving + staying;
        if (plan->revert.state == REVERT_DONE && found->count == plan_sum(plan, NODE_REVERT_OFFERED) &&
            found->count <= plan->budget.silent)
            found->condition = RELEASE_LEFT_SILENT;
        stall_name_silent_turn(self->view, plan, self->arena, found);
        stall_offer_removal(self->view, plan, self->arena, found);
        stall_offer_way_past_fix(self->view, plan, self->arena, found);
        if (stall_awaits_only_recovery(plan))
            stall_find_unserved(self->view, plan, self->time, self->arena, found);
    } else {
        found->condition = RELEASE_NO_WAY_BACK;
        found->count = staying;
        explain_staying(self, sends);
    }
}

static struct finding find_condition(struct view *view, const struct plan *plan, struct attention_time *time,
                                     struct arena *arena, bool names_destination)
{
    struct release self = {view, plan, time, arena, names_destination, {.condition = RELEASE_DRAFT}};
    self.found.id = arena_printf(arena, "rollout/%s", plan->plan_id);
    self.found.subject = release_name(plan, arena);
    const struct environments all = environments_read(view_reader(view), arena);
    self.found.environment = plan_environment(&all, plan);
    self.found.artifact = plan_stages_flags(plan) ? NULL : plan->artifact.name;
    self.found.since_ms = plan->created_ms;
    self.found.count = plan_exposed(plan);
    self.found.stage = plan_current_stage_id(plan);
    self.found.why = words_reason(plan->created_by, plan->reason, arena);
    if (plan->phase == PLAN_PUBLISHED) {
        self.found.condition = RELEASE_SCHEDULED;
        self.found.since_ms = plan->published_ms;
        self.found.time = words_time(plan->start_ms, 0, arena);
    } else if (plan->phase == PLAN_ACTIVE || plan->phase == PLAN_PAUSED) {
        find_live(&self);
    } else if (plan->phase == PLAN_COMPLETED) {
        find_completed(&self);
        find_workers_down(&self);
    } else if (plan->phase != PLAN_DRAFT) {
        find_taken_back(&self);
    }
    if (plan_is_offering(plan))
        stall_explain_release(view, plan, time, arena, &self.found);
    self.found.undo = condition_rule(self.found.condition)->undo &&
                      (self.found.condition != RELEASE_REGRESSED || self.found.remedy_count > 0) &&
                      release_may_advise_undo(view, plan, self.found.since_ms, arena);
    return self.found;
}

struct finding release_find(struct view *view, const struct plan *plan, struct attention_time *time,
                            struct arena *arena)
{
    return find_condition(view, plan, time, arena, true);
}

/* --- all plans --- */

struct plan_walk {
    struct view *view;
    struct attention_time *time;
    finding_fn *found;
    void *context;
    struct arena arena; /* of one plan */
    uint64_t under_way;
};

static void report_plan(struct plan_walk *walk, const struct plan *plan)
{
    struct finding finding = find_condition(walk->view, plan, walk->time, &walk->arena, false);
    release_add_way_on(walk->view, plan, &walk->arena, &finding);
    walk->under_way += plan->phase == PLAN_ACTIVE && !plan_halted(plan);
    walk->found(walk->context, &finding);
}

static bool visit_phase_key(void *context, struct span key, struct span value)
{
    struct plan_walk *walk = context;
    struct plan plan;
    (void)value;
    arena_clear(&walk->arena);
    const char *plan_id = arena_text(&walk->arena, (const char *)key.data + 2, key.bytes - 2);
    if (plan_read(view_reader(walk->view), plan_id, &walk->arena, &plan))
        report_plan(walk, &plan);
    return true;
}

static void walk_phase(struct plan_walk *walk, enum plan_phase phase)
{
    const struct store_key prefix = plan_phase_key(phase, "");
    view_scan(walk->view, &prefix, false, visit_phase_key, walk);
}

/* Of plans that have ended, only those that hosts still follow: the others are history, and their counters stand still. */
static void walk_ended(struct plan_walk *walk, const char *artifact)
{
    const struct reader reader = view_reader(walk->view);
    const char *plan_ids[PLAN_STARTED_MAX];
    SCOPED_ARENA(names, PLAN_ARENA_BYTES);
    const uint32_t count = plan_started(reader, artifact, &names, PLAN_STARTED_MAX, plan_ids);
    for (uint32_t i = 0; i < count; i++) {
        struct plan plan;
        arena_clear(&walk->arena);
        if (plan_read_alone(reader, plan_ids[i], &walk->arena, &plan) && plan_phase_terminal(plan.phase))
            report_plan(walk, &plan);
    }
}

/* A flag change leaves the index of started plans soon after its end. */
static void walk_failing_flags(struct plan_walk *walk)
{
    const struct reader reader = view_reader(walk->view);
    struct store_key after = {.length = 0};
    const char *plan_id;
    struct plan plan;
    while ((plan_id = aftercare_find_next(walk->view, AFTERCARE_FAILING, &after, &walk->arena)) != NULL) {
        if (plan_read_alone(reader, plan_id, &walk->arena, &plan) && plan_stages_flags(&plan) &&
            plan_newest(reader, plan.artifact.name, &walk->arena) == NULL)
            report_plan(walk, &plan);
        arena_clear(&walk->arena);
    }
}

uint64_t releases_find(struct view *view, struct attention_time *time, finding_fn *found, void *context)
{
    struct plan_walk walk = {.view = view, .time = time, .found = found, .context = context};
    char artifact[NAME_BYTES_MAX + 1] = "";
    arena_init(&walk.arena, 2 * PLAN_ARENA_BYTES);
    walk_phase(&walk, PLAN_ACTIVE);
    walk_phase(&walk, PLAN_PAUSED);
    while (plan_artifact_after(view_reader(view), artifact, artifact))
        walk_ended(&walk, artifact);
    walk_failing_flags(&walk);
    arena_done(&walk.arena);
    return walk.under_way;
}
