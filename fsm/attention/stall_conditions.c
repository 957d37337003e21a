/* Plans that wait for a host that is down, rollbacks after which hosts don't serve, and the commands that help. */
#include "fsm/attention/conditions.h"
#include "fsm/attention/search.h"
#include "fsm/attention/serving.h"
#include "fsm/fleet/evidence.h"
#include "fsm/fleet/host_guess.h"
#include "fsm/fleet/host_status.h"
#include "fsm/fleet/maintenance.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/gates/blockers.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/peers.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/view/budget_view.h"
#include "fsm/rollout/wanted/wanted.h"

#define LOST_LOOKS_MAX 64u /* hosts of a stage, for each state */
#define KEEP_PURPOSE   "give up, and keep this version, though its fault stays"

/* --- remedies --- */

/* The plans of one undo, which a remedy must treat alike. */
struct group {
    struct arena *arena;
    const char *with;                          /* " --with p2,p3" */
    struct field_pair labels[PLAN_LABELS_MAX]; /* that all of their stages ask for */
    size_t label_count;
};

static void keep_shared_labels(struct group *self, const struct plan *plan)
{
    for (size_t stage = 0; stage < plan->stage_count; stage++) {
        const struct plan_target *target = &plan->stages[stage].spec.target;
        const struct candidate who = {.labels = target->labels, .label_count = target->label_count};
        size_t kept = 0;
        for (size_t i = 0; i < self->label_count; i++)
            if (candidate_has_labels(&who, &self->labels[i], 1))
                self->labels[kept++] = self->labels[i];
        self->label_count = kept;
    }
}

static void add_sibling(void *context, const struct plan *sibling)
{
    struct group *self = context;
    self->with =
        arena_printf(self->arena, "%s%s%s", self->with, *self->with ? "," : " --with ", sibling->plan_id);
    keep_shared_labels(self, sibling);
}

/* A label that a shell would take apart is left for the operator to type. */
static const char *say_labels(const struct group *self)
{
    const char *text = "";
    for (const struct field_pair *label = self->labels; label < self->labels + self->label_count; label++)
        text = arena_printf(self->arena, "%s%s%s=%s", text, *text ? "," : " --labels ",
                            name_valid(label->key) ? label->key : "KEY",
                            name_valid(label->value) ? label->value : "VALUE");
    return text;
}

static void add_remedy(struct finding *found, const char *purpose, const char *command, const char *more,
                       struct arena *arena)
{
    found->remedies[found->remedy_count++] =
        arena_printf(arena, "%s: autonomy rollout %s%s --reason REASON", purpose, command, more);
}

static void add_undo(struct view *view, struct finding *found, const char *purpose, const struct plan *plan,
                     struct arena *arena)
{
    if (release_may_advise_undo(view, plan, 0, arena))
        add_remedy(found, purpose, release_spell_undo(plan, arena), "", arena);
}

static void add_removal(struct finding *found, const char *purpose, const struct plan *plan,
                        const char *host_id, struct arena *arena)
{
    const char *warning =
        plan->one_per != NULL ? " (replace it first, because its partners may then stop)" : "";
    found->remedies[found->remedy_count++] =
        arena_printf(arena, "%s%s: autonomy fleet remove %s --reason REASON", purpose, warning, host_id);
}

struct drained_search {
    struct reader reader;
    const struct plan *plan;
    struct arena *arena;
    const char *host_id;
    const char *stopped; /* the artifact whose stop is the cause; NULL: the host is drained */
};

static bool find_drained_host(void *context, struct span key, struct span value)
{
    struct drained_search *self = context;
    const size_t head = maintenance_key("").length;
    struct host host;
    (void)value;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (host_read(self->reader, arena_text(&one, (const char *)key.data + head, key.bytes - head), &one,
                  &host) &&
        standing_of(&host, host_artifact(&host, self->plan->artifact.name)) == STANDING_DRAINED &&
        plan_has_host(self->plan, &host)) {
        self->host_id = arena_printf(self->arena, "%s", host.host_id);
        if (standing_of(&host, NULL) != STANDING_DRAINED)
            self->stopped = arena_printf(
                self->arena, "%s",
                host_find_stopper(&host, host_artifact(&host, self->plan->artifact.name))->told.name);
    }
    return self->host_id == NULL;
}

/* If a host in maintenance would let the plan continue, its return comes before any override. */
static void add_undrain(struct view *view, struct finding *found, const struct plan *plan,
                        struct arena *arena)
{
    struct drained_search search = {.reader = view_reader(view), .plan = plan, .arena = arena};
    const enum plan_blocker blocker = guard_find_blocker(plan);
    const char *partner = found->stall == STALL_PARTNER
                              ? budget_find_wait(search.reader, plan, STALL_PARTNER, arena).host_id
                              : NULL;
    const struct store_key key = maintenance_key(partner != NULL ? partner : "");
    if (partner != NULL)
        (void)find_drained_host(&search, store_key_span(&key), (struct span){0});
    else if (found->stall == STALL_LAST_HOST || blocker == BLOCKER_HOSTS_UNAVAILABLE ||
             blocker == BLOCKER_EMPTY_SCOPE)
        reader_scan(search.reader, &key, false, find_drained_host, &search);
    if (search.stopped != NULL)
        found->remedies[found->remedy_count++] = arena_printf(
            arena, "continue, once it may run again: autonomy start %s --host %s --reason REASON",
            search.stopped, search.host_id);
    else if (search.host_id != NULL)
        found->remedies[found->remedy_count++] = arena_printf(
            arena, "continue, once its maintenance is done: autonomy fleet undrain %s --reason REASON",
            search.host_id);
}

/* @return NULL: the host for which the last serving one waits answers, or is in maintenance */
static const char *find_absent_witness(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const char *host_id = budget_find_wait(reader, plan, STALL_LAST_HOST, arena).host_id;
    struct host host;
    return host_id != NULL && host_read(reader, host_id, arena, &host) &&
                   standing_of(&host, host_artifact(&host, plan->artifact.name)) != STANDING_DRAINED &&
                   evidence_is_overdue(&host, host_artifact(&host, plan->artifact.name),
                                       reader_meta(reader)->time_ms, BUDGET_ANSWER_MS)
               ? host_id
               : NULL;
}

static void add_override(struct view *view, struct finding *found, const struct plan *plan,
                         const char *command, struct arena *arena)
{
    const char *absent =
        found->stall == STALL_LAST_HOST ? find_absent_witness(view_reader(view), plan, arena) : NULL;
    if (absent != NULL)
        add_removal(found,
                    "continue, if that machine is gone for good, though the last serving host may stop", plan,
                    absent, arena);
    add_remedy(found,
               budget_has_one_host_left(view_reader(view), plan)
                   ? "continue, though the last serving host may stop"
                   : "continue, though another host stops",
               command, found->stall == STALL_PARTNER ? " --despite one_per" : " --despite down", arena);
}

/* The version to which the host should go back has never run with them. */
static bool take_first_host(void *context, const struct plan_node *node)
{
    (void)text_print(context, NAME_BYTES_MAX + 1, "%s", node->node_id);
    return false;
}

/* Would `settings undo` take back a change that the version before this plan's has never met? One that was made during the
 * rollback is more likely a repair. */
static bool has_changed_since(struct reader reader, const struct settings_scope *scope,
                              const struct plan *plan, struct arena *arena)
{
    const struct settings_history history = settings_read_history(reader, scope, arena);
    const struct revision_note *note = settings_find_note(&history, scope->completed);
    return scope->pending == NULL && !scope->is_unsettled && note != NULL && note->undoes == 0 &&
           note->made_ms > plan->created_ms && note->made_ms < plan->ended_ms &&
           (note == history.notes || history.notes[0].undoes == note->number);
}

/* The way that stops no host comes first. */
static void add_ways_past_failed_undo(struct finding *found, const struct plan *plan,
                                      const struct settings_scope *scope, const char *host_id,
                                      struct arena *arena)
{
    const char *name = settings_spell(scope, arena);
    found->remedies[found->remedy_count++] =
        arena_printf(arena,
                     "if the old version needs a setting that has changed since (see autonomy settings "
                     "history %s), set just that: "
                     "autonomy settings set %s --from-file FILE --reason REASON",
                     name, name);
    found->remedies[found->remedy_count++] =
        arena_printf(arena,
                     "if no settings suit both versions, leave %s down on the old version, and then undo the "
                     "settings again: "
                     "autonomy rollout %s --final --reason REASON",
                     host_id, release_spell_undo(plan, arena));
}

struct pair_search {
    const char *version, *revision;
    bool is_found;
};

static bool find_serving_pair(void *context, const struct host *host, const struct host_artifact *row)
{
    struct pair_search *self = context;
    self->is_found = text_same(row->told.version, self->version) &&
                     text_same(row->told.revision, self->revision) && !row->told.is_behind &&
                     standing_of(host, row) == STANDING_UP && standing_failing(host, row) == FAILS_FEW;
    return !self->is_found;
}

/* Then those settings aren't why the rollback has failed, and may be the only ones that work. */
static bool serves_elsewhere(struct reader reader, const struct plan *plan, const struct host *host,
                             const char *revision)
{
    const struct host_artifact *row = host_artifact(host, plan->artifact.name);
    struct pair_search search = {.version = row != NULL ? row->version : NULL, .revision = revision};
    if (revision != NULL && search.version != NULL)
        peers_visit(&(struct peers){.reader = reader, .host_id = host->host_id, .plan = plan},
                    find_serving_pair, &search);
    return search.is_found;
}

/* @return whether the host got the pending revision together with its version */
static bool offer_undo_of_pending(struct reader reader, const struct host *host,
                                  const struct host_artifact *row, const struct settings_scope *scope,
                                  struct arena *arena, struct finding *found)
{
    if (row == NULL || scope->pending == NULL || !text_same(row->told.revision, scope->pending) ||
        row->start.given_ms >= row->offered_ms)
        return false;
    found->remedies[found->remedy_count++] =
        arena_printf(arena, "%s has settings that aren't proven yet, so take those back first: %s",
                     host->host_id, settings_find_newest_undo(reader, scope, arena).command);
    return true;
}

void stall_blame_canarys_settings(struct view *view, const struct plan *plan, struct arena *arena,
                                  struct finding *found)
{
    const struct reader reader = view_reader(view);
    struct settings_scope scope;
    struct host host;
    if (plan->current > 0 || plan->guard.canary == NULL ||
        !host_read(reader, plan->guard.canary, arena, &host) ||
        !settings_find_scope(reader, plan->artifact.name, host.labels, host.label_count, arena, &scope))
        return;
    const struct host_artifact *row = host_artifact(&host, plan->artifact.name);
    if (standing_failing(&host, row) == FAILS_NEARLY_ALL)
        (void)offer_undo_of_pending(reader, &host, row, &scope, arena, found);
}

static void add_settings_undo(struct view *view, struct finding *found, const struct plan *plan,
                              struct arena *arena)
{
    const struct reader reader = view_reader(view);
    char failed[NAME_BYTES_MAX + 1] = "";
    struct settings_scope scope;
    struct host host;
    release_hosts(view, plan, NODE_REVERT_FAILED, take_first_host, failed);
    if (!host_read(reader, plan->budget.failed != NULL ? plan->budget.failed : failed, arena, &host) ||
        !settings_find_scope(reader, plan->artifact.name, host.labels, host.label_count, arena, &scope) ||
        serves_elsewhere(reader, plan, &host, scope.pending))
        return;
    const struct host_artifact *row = host_artifact(&host, plan->artifact.name);
    if (offer_undo_of_pending(reader, &host, row, &scope, arena, found))
        return;
    if (has_changed_since(reader, &scope, plan, arena) && row != NULL &&
        text_same(row->told.version, plan->artifact.version) &&
        settings_read_history(reader, &scope, arena).notes[0].outcome == REVISION_ROLLED_BACK)
        add_ways_past_failed_undo(found, plan, &scope, host.host_id, arena);
    else if (has_changed_since(reader, &scope, plan, arena))
        found->remedies[found->remedy_count++] = arena_printf(
            arena,
            "if the old version needs the settings from before the last change, take that back too: %s",
            settings_find_newest_undo(reader, &scope, arena).command);
}

void stall_add_remedies(struct view *view, const struct plan *plan, struct arena *arena,
                        struct finding *found)
{
    const struct plan_target *first = &plan->stages[0].spec.target;
    struct group group = {.arena = arena, .with = ""};
    for (; group.label_count < first->label_count && group.label_count < PLAN_LABELS_MAX; group.label_count++)
        group.labels[group.label_count] = first->labels[group.label_count];
    keep_shared_labels(&group, plan);
    budget_visit_siblings(view_reader(view), plan, add_sibling, &group);
    const char *recover = arena_printf(arena, "recover %s rollback%s", plan->plan_id, group.with),
               *staged = arena_printf(arena, "%s --pace staged", recover);
    add_settings_undo(view, found, plan, arena);
    if (plan_sum(plan, NODE_REVERT_FAILED) > 0 || found->stall == STALL_DESTINATION)
        add_remedy(found, "try again, once the cause is fixed", staged, "", arena);
    else if (found->remedy_count == 0)
        add_undrain(view, found, plan, arena);
    if (found->stall != STALL_NONE && found->stall != STALL_DESTINATION)
        add_override(view, found, plan, staged, arena);
    if (found->stall != STALL_PARTNER)
        add_remedy(found, "go further back, though every host switches again",
                   arena_printf(arena, "undo %s --to VERSION", plan->artifact.name), say_labels(&group),
                   arena);
    if (!plan->budget.is_final)
        add_remedy(found, KEEP_PURPOSE, recover, " --policy keep", arena);
}

/* --- stalls --- */

static enum stall find_stall(const struct plan *plan, struct attention_time *time)
{
    if (budget_find_stall(plan, UINT64_MAX) == STALL_NONE)
        return STALL_NONE;
    (void)time_is_before(time, plan->budget.changed_ms + BUDGET_ANSWER_MS);
    (void)time_is_before(time, plan->budget.changed_ms + BUDGET_ANSWER_MS + EVIDENCE_UNHEALTHY_MS);
    return budget_find_stall(plan, time->now_ms);
}

/* @return NULL: the host has given no reason */
static const char *quote_host(struct reader reader, const struct plan *plan, const char *host_id,
                              struct arena *arena)
{
    const struct host_artifact *row =
        host_id != NULL ? host_read_artifact(reader, host_id, plan->artifact.name, arena) : NULL;
    return row != NULL && text_given(row->told.detail) ? words_quote_host(host_id, row->told.detail, arena)
                                                       : NULL;
}

struct stall_search {
    struct view *view;
    struct attention_time *time;
    struct arena *arena;
    struct finding *found;
};

static void explain_rollback(const struct stall_search *self, const struct plan *plan, enum stall stall)
{
    const struct reader reader = view_reader(self->view);
    struct finding *found = self->found;
    if (found->stall != STALL_NONE || stall == STALL_NONE)
        return;
    found->stall = stall;
    found->condition = RELEASE_STALLED;
    found->since_ms = plan->budget.changed_ms;
    found->names = budget_say_stall(reader, plan, found->stall, self->arena);
    found->why = quote_host(reader, plan, budget_find_wait(reader, plan, found->stall, self->arena).host_id,
                            self->arena);
    stall_add_remedies(self->view, plan, self->arena, found);
}

/* A plan whose only host has failed isn't stalled itself, but it holds the others of its undo. */
static void explain_sibling(void *context, const struct plan *sibling)
{
    const struct stall_search *self = context;
    const struct plan_budget *budget = &sibling->budget;
    const bool holds =
        budget->failed != NULL && budget_count_switching(sibling) == 0 &&
        (budget->has_given_up || !time_is_before(self->time, budget->changed_ms + BUDGET_ANSWER_MS));
    explain_rollback(self, sibling, holds ? STALL_FIRST_FAILED : find_stall(sibling, self->time));
}

bool stall_find_in_rollback(struct view *view, const struct plan *plan, struct attention_time *time,
                            struct arena *arena, struct finding *found)
{
    struct stall_search search = {view, time, arena, found};
    if (plan->budget.is_paused && plan->revert.state == REVERT_RUNNING) {
        found->condition = RELEASE_REVERT_PAUSED;
        found->since_ms = plan->moved_ms;
        add_remedy(found, "continue, once the cause is fixed", "resume ", plan->plan_id, arena);
        return true;
    }
    found->version = plan->artifact.version;
    explain_rollback(&search, plan, find_stall(plan, time));
    if (plan->budget.others.goes_later && budget_has_waiting(plan) && budget_count_switching(plan) == 0)
        budget_visit_siblings(view_reader(view), plan, explain_sibling, &search);
    found->may_recover = found->stall == STALL_FIRST_FAILED && plan->guard.harm == NULL &&
                         time_is_before(time, plan->budget.wary_ms + BUDGET_ANSWER_MS);
    return found->stall != STALL_NONE;
}

static void add_ways_past_failures(struct view *view, const struct plan *plan, struct arena *arena,
                                   struct finding *found)
{
    const char *recover = arena_printf(arena, "recover %s", plan->plan_id);
    add_remedy(found, "try again, once the cause is fixed", "retry ", plan->plan_id, arena);
    add_undo(view, found, "take it back", plan, arena);
    const uint64_t available = plan_is_guarded(plan) ? plan->stages[plan->stage_count - 1].counts.queued
                                                     : plan_sum(plan, NODE_PENDING);
    if (available + plan_sum(plan, NODE_ACTIVATED) > 0 && plan_may_skip(plan))
        add_remedy(found, "continue without those hosts, though the next ones may fail too", recover,
                   " skip_failed", arena);
}

struct lost_hosts {
    struct reader reader;
    const struct plan *plan;
    struct arena *arena;
    size_t head;
    uint64_t looks, count;
    const char *host_id; /* one of them */
};

static bool count_lost_host(void *context, struct span key, struct span value)
{
    struct lost_hosts *self = context;
    const char *host_id =
        arena_text(self->arena, (const char *)key.data + self->head, key.bytes - self->head);
    struct plan_node node;
    (void)value;
    if (plan_node_read(self->reader, self->plan, host_id, self->arena, &node) && node.budget.is_silent &&
        (node.state == NODE_OFFERED || node.unproven)) {
        self->host_id = host_id;
        self->count++;
    }
    return ++self->looks % LOST_LOOKS_MAX != 0;
}

/* A host that went silent after it got the version, and without which the stage can't pass; NULL: none. */
static const char *find_lost_host(struct reader reader, const struct plan *plan, struct arena *arena)
{
    static const uint32_t states[] = {NODE_OFFERED, NODE_ACTIVATED};
    struct lost_hosts lost = {.reader = reader, .plan = plan, .arena = arena};
    if (guard_find_blocker(plan) == BLOCKER_CANARY_SILENT)
        return plan->guard.canary;
    if (!plan_is_guarded(plan) || plan->phase != PLAN_ACTIVE || plan->current == 0 ||
        plan->budget.silent == 0 ||
        budget_count_switching(plan) + plan->stages[plan->current].counts.called > 0)
        return NULL;
    uint64_t reached = 0;
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        const struct store_key prefix = plan_state_key(plan->plan_id, states[i], plan->current, "");
        lost.head = prefix.length;
        reader_scan(reader, &prefix, false, count_lost_host, &lost);
        reached += plan->stages[plan->current].counts.state[states[i]];
    }
    return lost.count * 100 > (100 - GUARD_PROVEN_PERCENT) * reached ? lost.host_id : NULL;
}

static void explain_lost_host(struct view *view, const struct plan *plan, struct arena *arena,
                              struct finding *found)
{
    const bool is_unexplained = condition_rule(found->condition)->rank == RANK_NONE;
    const char *host_id = is_unexplained || found->condition == RELEASE_STUCK
                              ? find_lost_host(view_reader(view), plan, arena)
                              : NULL;
    if (host_id == NULL)
        return;
    if (is_unexplained) {
        found->condition = RELEASE_STUCK;
        found->why =
            words_line(arena_printf(arena, "%s has gone silent since it got this version", host_id), arena);
    }
    add_undo(view, found, "take it back, in case it has brought that host down", plan, arena);
    add_removal(found, "continue, if that machine is gone for another reason", plan, host_id, arena);
}

static bool awaits_window(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const char *host_id = budget_find_wait(reader, plan, STALL_LAST_HOST, arena).host_id;
    struct plan_node node;
    return host_id != NULL && !plan->budget.despite_window &&
           plan_node_read(reader, plan, host_id, arena, &node) &&
           ((node.state == NODE_PENDING && node.deferred_ms != 0) || node.parked);
}

static void add_ways_past_choice(struct view *view, const struct plan *plan, struct arena *arena,
                                 struct finding *found)
{
    add_remedy(found, "let another host be the canary", "retry ", plan->plan_id, arena);
    add_undo(view, found, "take it back", plan, arena);
}

void stall_explain_release(struct view *view, const struct plan *plan, struct attention_time *time,
                           struct arena *arena, struct finding *found)
{
    /* Each retry starts the stall's clock again, so advice to retry would hide the stall for good. */
    const enum stall stall = found->condition == RELEASE_NO_START && plan->phase == PLAN_COMPLETED
                                 ? budget_find_stall(plan, UINT64_MAX)
                                 : find_stall(plan, time);
    if (found->condition == RELEASE_UNDER_WAY || found->condition == RELEASE_STUCK)
        found->turn = budget_say_turn(view_reader(view), plan, arena);
    if (found->turn != NULL && guard_find_blocker(plan) == BLOCKER_NONE)
        found->why = arena_printf(arena, "Stage %s waits: %s.", found->stage, found->turn);
    if (found->remedy_count == 0 && !plan_stages_flags(plan) &&
        guard_find_blocker(plan) == BLOCKER_FAILED_HOSTS)
        add_ways_past_failures(view, plan, arena, found);
    const char *retry = arena_printf(arena, "retry %s", plan->plan_id);
    if (found->remedy_count == 0 && !plan_stages_flags(plan) && !plan->budget.despite_window &&
        guard_find_blocker(plan) == BLOCKER_HOSTS_UNAVAILABLE &&
        release_defers_sick_host(view, plan, time, arena))
        add_remedy(found, "let the hosts that don't serve switch outside their window", retry,
                   " --despite window", arena);
    if (found->remedy_count == 0 && guard_awaits_chosen_canary(plan) &&
        (found->condition == RELEASE_STUCK || stall != STALL_NONE))
        add_ways_past_choice(view, plan, arena, found);
    if (found->remedy_count == 0 && !plan_stages_flags(plan) && stall == STALL_NONE)
        explain_lost_host(view, plan, arena, found);
    if (found->remedy_count == 0 && stall == STALL_NONE)
        add_undrain(view, found, plan, arena);
    if (stall == STALL_NONE || (plan->phase == PLAN_ACTIVE &&
                                !(plan_blockers(plan, time->now_ms) &
                                  (BLOCKED_BY(BLOCKER_HOSTS_DOWN) | BLOCKED_BY(BLOCKER_PARTNER_DOWN)))))
        return;
    found->stall = stall;
    if (found->condition == RELEASE_STUCK || condition_rule(found->condition)->rank == RANK_NONE) {
        found->condition = RELEASE_STUCK;
        found->why = words_line(budget_say_stall(view_reader(view), plan, stall, arena), arena);
    }
    if (guard_awaits_chosen_canary(plan))
        return; /* another canary needs no override */
    if (stall == STALL_LAST_HOST && found->remedy_count == 0 && awaits_window(view_reader(view), plan, arena))
        add_remedy(found, "let the host that doesn't serve switch outside its window", retry,
                   " --despite window", arena);
    if (found->remedy_count == 0 && plan->phase == PLAN_ACTIVE && plan->current == 0 &&
        plan->budget.sick_tries > 0)
        add_undo(view, found, "take it back, since it has worked on no host", plan, arena);
    add_undrain(view, found, plan, arena);
    add_override(view, found, plan, retry, arena);
}

/* --- after a rollback --- */

static bool find_silent_host(void *context, const struct plan_node *node)
{
    struct search *search = context;
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool is_silent =
        host_read(view_reader(search->view), node->node_id, &one, &host) && host.silent_ms != 0;
    return is_silent && note_match(search, node->node_id);
}

void stall_offer_removal(struct view *view, const struct plan *plan, struct arena *arena,
                         struct finding *found)
{
    struct search silent = {.view = view, .arena = arena, .plan = plan};
    release_hosts(view, plan, NODE_REVERT_OFFERED, find_silent_host, &silent);
    if (silent.has_more || silent.count == found->count)
        add_removal(found, "stop waiting, if that machine is gone for good", plan, silent.names[0], arena);
}

static bool find_silent_turn(void *context, const struct plan_node *node)
{
    struct search *search = context;
    struct host host;
    const bool is_silent = (node->budget.slot == SLOT_SWITCHING || node->budget.slot == SLOT_LOST) &&
                           host_read(view_reader(search->view), node->node_id, search->arena, &host) &&
                           (host.silent_ms != 0 || host.is_overdue);
    return note_match(search, is_silent ? node->node_id : NULL) && !is_silent &&
           search->looks < LOST_LOOKS_MAX;
}

void stall_name_silent_turn(struct view *view, const struct plan *plan, struct arena *arena,
                            struct finding *found)
{
    struct search silent = {.view = view, .arena = arena, .plan = plan};
    if (budget_has_waiting(plan))
        release_hosts(view, plan, NODE_REVERT_OFFERED, find_silent_turn, &silent);
    if (silent.count > 0)
        found->why =
            arena_printf(arena, "It waits for %s, which has gone silent in its turn.", silent.names[0]);
}

static bool find_host_without_its_fix(void *context, const struct plan_node *node)
{
    struct search *search = context;
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const struct host_artifact *row = host_read(view_reader(search->view), node->node_id, &one, &host)
                                          ? host_artifact(&host, search->plan->artifact.name)
                                          : NULL;
    struct attention_time time = {search->now.wall_ms, UINT64_MAX};
    const bool is_stuck = row != NULL && host_retry_text(row) != NULL && host_row_has_offer(row) &&
                          row->action == HOST_ACTIVATE &&
                          serving_judge(search->view, &host, row, &time).state == SERVING_DOWN;
    return note_match(search, is_stuck ? node->node_id : NULL) && !is_stuck && search->looks < LOST_LOOKS_MAX;
}

/* Only a person can tell whether the way back is better than waiting for the download. */
void stall_offer_way_past_fix(struct view *view, const struct plan *plan, struct arena *arena,
                              struct finding *found)
{
    const struct reader reader = view_reader(view);
    struct search stuck = {.view = view, .arena = arena, .plan = plan, .now = {view_wall_ms(view)}};
    struct plan fix;
    if (plan->budget.failed == NULL) /* else the fix may be the only version that starts */
        release_hosts(view, plan, NODE_REVERT_OFFERED, find_host_without_its_fix, &stuck);
    const struct host_artifact *row =
        stuck.count > 0 ? host_read_artifact(reader, stuck.ids[0], plan->artifact.name, arena) : NULL;
    if (row == NULL || !plan_read_alone(reader, row->plan_id, arena, &fix) || plan_phase_terminal(fix.phase))
        return;
    found->why = quote_host(reader, plan, stuck.ids[0], arena);
    add_undo(view, found,
             arena_printf(arena, "let %s go back, since it is down and can't download %s", stuck.ids[0],
                          fix.artifact.version),
             &fix, arena);
}

bool stall_awaits_only_recovery(const struct plan *plan)
{
    const uint64_t offered = plan->budget.slots[SLOT_PARKED] + plan->budget.slots[SLOT_PREPARING];
    return budget_count_unserved(plan) > 0 && !budget_has_waiting(plan) &&
           plan_exposed(plan) + budget_count_switching(plan) + offered == 0;
}

struct arrivals {
    struct search search;
    bool is_newest; /* else a later plan may have moved a host since */
};

static bool find_failed_arrival(void *context, const struct plan_node *node)
{
    struct arrivals *self = context;
    const struct reader reader = view_reader(self->search.view);
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read_artifact(reader, node->node_id, self->search.plan->artifact.name, &one);
    const bool is_ours =
        row != NULL &&
        (self->is_newest || store_wall_ms(reader_meta(reader), row->offered_ms) <= node->updated_ms);
    const bool has_failed =
        is_ours && (host_last_status(row).borrowed_hook_failed ||
                    (node->state == NODE_REVERTED && host_arrival(row) == ARRIVAL_NOT_STARTING));
    return note_match(&self->search, has_failed ? node->node_id : NULL);
}

/* A host that has just come up again keeps its slot until a later tick trusts it. */
static uint64_t find_patience_end(struct reader reader, const struct plan *plan, const char *host_id,
                                  struct arena *arena)
{
    const uint64_t state_ms = reader_meta(reader)->time_ms;
    return standing_is_shaky(host_read_artifact(reader, host_id, plan->artifact.name, arena), state_ms)
               ? store_wall_ms(reader_meta(reader), state_ms) + 2 * (uint64_t)BUDGET_ANSWER_MS
               : plan->budget.changed_ms + BUDGET_ANSWER_MS;
}

void stall_find_unserved(struct view *view, const struct plan *plan, struct attention_time *time,
                         struct arena *arena, struct finding *found)
{
    static const enum node_state states[] = {NODE_FAILED, NODE_REVERTED, NODE_SUPERSEDED};
    const struct reader reader = view_reader(view);
    struct arrivals arrivals = {{.view = view, .arena = arena, .plan = plan},
                                version_same(plan_newest(reader, plan->artifact.name, arena), plan->plan_id)};
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++)
        release_hosts(view, plan, states[i], find_failed_arrival, &arrivals);
    const char *host_id = arrivals.search.names[0];
    const uint64_t unserved = budget_count_unserved(plan);
    for (enum slot slot = SLOT_DOWN; slot <= SLOT_EXCUSED && unserved > 0 && host_id == NULL; slot++)
        host_id = slot_find_hosts(reader, plan, slot, arena).ids[0];
    if (arrivals.search.count == 0)
        readers_find_unserved(view, plan, time, arena, found);
    if (host_id == NULL || found->condition == RELEASE_UNSERVED)
        return;
    found->condition = RELEASE_UNSERVED;
    found->count = unserved > arrivals.search.count ? unserved : arrivals.search.count;
    found->names = budget_say_host(reader, plan, host_id, arena);
    found->why = quote_host(reader, plan, host_id, arena);
    found->kept = found->count > 1 ? "Other hosts have failed, too." : NULL;
    found->may_recover =
        arrivals.search.count == 0 && time_is_before(time, find_patience_end(reader, plan, host_id, arena));
}
