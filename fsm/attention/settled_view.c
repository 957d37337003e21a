/* Counters decide whether work is finished. A bounded number of hosts is read, mostly to name them. */
#include <inttypes.h>
#include <jansson.h>

#include "fsm/attention/settled.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/gates/guard.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/pending.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/wanted/wanted.h"

#define LOOKS_MAX 1024u /* at hosts, for one answer */

#define DROP_MS 60000u /* in which a host that is there drops a flag change */

const char *const release_outcome_names[RELEASE_OUTCOME_COUNT] = {"completed", "rolled_back", "kept",
                                                                  "failed", "superseded"};

struct search {
    struct view *view;
    struct arena *arena;
    const struct plan *plan;
    uint64_t now_ms;
    const char *names[NAMES_SHOWN];
    uint32_t count, looks;
};

/* @param name  NULL: this one doesn't match  @return whether the search continues */
static bool note_match(struct search *self, const char *name)
{
    if (name != NULL && self->count < NAMES_SHOWN)
        self->names[self->count++] = arena_printf(self->arena, "%s", name);
    return self->count < NAMES_SHOWN && ++self->looks < LOOKS_MAX;
}

static uint64_t count_changing(struct view *view)
{
    return reader_meta(view_reader(view))->tally[TALLY_HOSTS_CHANGING];
}

/* --- one plan --- */

static bool find_host(void *context, const struct plan_node *node)
{
    return note_match(context, node->node_id);
}

static bool find_superseded_host(void *context, const struct plan_node *node)
{
    struct search *self = context;
    return note_match(self, node->stage != PLAN_STAGE_NONE
                                ? arena_printf(self->arena, "%s (a later plan has it)", node->node_id)
                                : NULL);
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
    if (row != NULL && host_row_is_unhealthy(row))
        return "unhealthy";
    if (row != NULL && host_row_is_changing(row))
        return host.silent_ms != 0 ? "silent, and may have changed its version" : "changing";
    if (seconds != 0 && node->activated_ms > self->plan->ended_ms &&
        self->now_ms < node->activated_ms + seconds * 1000)
        return arena_printf(arena, "not yet healthy for %" PRIu64 " s", seconds);
    return NULL;
}

static bool find_unproven_host(void *context, const struct plan_node *node)
{
    struct search *self = context;
    struct arena one;
    arena_init(&one, PLAN_ARENA_BYTES);
    const char *doubt = name_doubt(self, node, &one);
    const bool continues =
        note_match(self, doubt != NULL ? arena_printf(&one, "%s (%s)", node->node_id, doubt) : NULL);
    arena_done(&one);
    return continues;
}

static bool owes_answer(const struct search *self, const char *host_id)
{
    struct arena one;
    arena_init(&one, PLAN_ARENA_BYTES);
    const struct host_artifact *row =
        host_read_artifact(view_reader(self->view), host_id, self->plan->artifact.name, &one);
    const bool owes = row != NULL && row->evidence.asked != 0;
    arena_done(&one);
    return owes;
}

static enum release_outcome judge_rollback(struct search *self, const struct finding *finding)
{
    const struct plan *plan = self->plan;
    const enum condition condition = finding->condition;
    const bool is_unfinished = condition == RELEASE_REVERTING || condition == RELEASE_REVERT_FAILED;
    if (plan_stages_flags(plan)) {
        release_hosts(self->view, plan, NODE_OFFERED, find_host, self);
        release_hosts(self->view, plan, NODE_ACTIVATED, find_host, self);
        if (plan_flags_count_holders(plan) == 0)
            return RELEASE_OUTCOME_ROLLED_BACK;
        return plan->guard.lost_canary || self->now_ms > plan->ended_ms + DROP_MS ? RELEASE_OUTCOME_FAILED
                                                                                  : RELEASE_OUTCOME_NONE;
    }
    if (plan->guard.lost_canary && owes_answer(self, plan->guard.canary)) {
        (void)note_match(self, plan->guard.canary);
        return RELEASE_OUTCOME_FAILED;
    }
    if (is_unfinished && (plan_sum(plan, NODE_REVERT_OFFERED) > plan->revert.silent + finding->stranded ||
                          (plan->revert.state == REVERT_RUNNING && plan_exposed(plan) > 0)))
        return RELEASE_OUTCOME_NONE;
    if (is_unfinished || condition == RELEASE_NO_WAY_BACK)
        return RELEASE_OUTCOME_FAILED;
    if (condition == RELEASE_KEPT)
        return RELEASE_OUTCOME_KEPT;
    if (condition != RELEASE_UNCONFIRMED)
        return RELEASE_OUTCOME_ROLLED_BACK;
    (void)note_match(self, finding->names);
    return self->now_ms > plan->ended_ms + plan_wave_ms(plan) ? RELEASE_OUTCOME_FAILED : RELEASE_OUTCOME_NONE;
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

/* Hosts that a guarded plan has left out are named, and not waited for. */
static enum release_outcome judge_release(struct search *self)
{
    const struct plan *plan = self->plan;
    if (plan->phase != PLAN_COMPLETED)
        return RELEASE_OUTCOME_NONE;
    if (2 * plan_sum(plan, NODE_SUPERSEDED) >
        guard_count_scope(plan) + 2 * plan->outside.state[NODE_SUPERSEDED])
        return RELEASE_OUTCOME_SUPERSEDED;
    release_hosts(self->view, plan, NODE_FAILED, find_host, self);
    release_hosts(self->view, plan, NODE_OFFERED, find_host, self);
    release_hosts(self->view, plan, NODE_PENDING, find_host, self);
    release_hosts(self->view, plan, NODE_SUPERSEDED, find_superseded_host, self);
    return RELEASE_OUTCOME_COMPLETED;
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
    if (plan_sum(plan, NODE_FAILED) > 0)
        return RELEASE_OUTCOME_FAILED;
    if (plan_exposed(plan) == 0)
        (void)note_match(self, "no host runs its version, so check which hosts its stages select");
    release_hosts(self->view, plan, NODE_ACTIVATED, find_unproven_host, self);
    return self->count == 0 ? RELEASE_OUTCOME_COMPLETED : RELEASE_OUTCOME_NONE;
}

struct release_end settled_judge_plan(struct view *view, const struct plan *plan,
                                      const struct finding *finding, uint64_t now_ms, struct arena *arena)
{
    struct search search = {.view = view, .arena = arena, .plan = plan, .now_ms = now_ms};
    struct release_end end = {.outcome = RELEASE_OUTCOME_NONE};
    uint32_t looks = LOOKS_MAX;
    if (pending_in_plan(view_reader(view), plan))
        return end;
    if (plan->superseded_by != NULL)
        return (struct release_end){.outcome = RELEASE_OUTCOME_SUPERSEDED};
    const bool is_taken_back = plan->phase == PLAN_ROLLED_BACK || plan->phase == PLAN_CANCELLED;
    end.outcome = is_taken_back           ? judge_rollback(&search, finding)
                  : plan_is_guarded(plan) ? judge_release(&search)
                                          : judge_rollout(&search);
    end.awaited = plan_awaited_names(view, plan, &looks, arena);
    if (end.awaited == NULL && search.count > 0)
        end.awaited = words_names(search.names, search.count, arena);
    return end;
}

/* --- the whole state --- */

static bool find_changing_host(void *context, struct span key, struct span value)
{
    struct search *self = context;
    struct host host;
    struct arena one;
    (void)key;
    arena_init(&one, PLAN_ARENA_BYTES);
    const bool matches = view_unpack(self->view, &host_schema, value, &one, &host) && host_is_changing(&host);
    const bool continues = note_match(self, matches ? host.host_id : NULL);
    arena_done(&one);
    return continues;
}

static void list_changing_hosts(struct view *view, struct arena *arena, json_t *sentences)
{
    const struct store_key hosts = store_key1('h', span_of(NULL, 0));
    const uint64_t count = count_changing(view);
    struct search search = {.view = view, .arena = arena};
    if (count == 0)
        return;
    view_scan(view, &hosts, false, find_changing_host, &search);
    const char *joint = search.count == count ? ": " : search.count > 0 ? ", including " : "";
    json_array_append_new(
        sentences,
        json_sprintf("%s %s changing%s%s", words_count(count, "host", arena), count == 1 ? "is" : "are",
                     joint, search.count > 0 ? words_names(search.names, search.count, arena) : ""));
}

static bool is_restarting(struct view *view, const struct restart *restart)
{
    bool found = false;
    for (size_t i = 0; restart->phase == RESTART_RUNNING && i < restart->turn_count && !found; i++) {
        struct arena one;
        arena_init(&one, PLAN_ARENA_BYTES);
        const struct host_artifact *row =
            host_read_artifact(view_reader(view), restart->turns[i], restart->request.artifact, &one);
        found = row != NULL && host_waits(row) == NULL;
        arena_done(&one);
    }
    return found;
}

static bool find_restart(void *context, struct span key, struct span value)
{
    struct search *self = context;
    struct restart restart;
    (void)key;
    arena_clear(self->arena);
    if (view_unpack(self->view, &restart_schema, value, self->arena, &restart) &&
        is_restarting(self->view, &restart))
        (void)note_match(self, restart.request.artifact);
    return self->count == 0;
}

/* Clears the arena. @return NULL: no host is restarting anything */
static const char *find_restarting_artifact(struct view *view, struct arena *arena)
{
    const struct store_key restarts = restart_key("");
    struct search search = {.view = view, .arena = arena};
    view_scan(view, &restarts, false, find_restart, &search);
    return search.names[0];
}

bool settled_hosts_are_busy(struct view *view)
{
    struct arena arena;
    arena_init(&arena, PLAN_ARENA_BYTES);
    const bool are_busy = count_changing(view) > 0 || pending_in_any_plan(view) || restart_wants_tick(view) ||
                          find_restarting_artifact(view, &arena) != NULL;
    arena_done(&arena);
    return are_busy;
}

void settled_list_work(struct view *view, json_t *sentences)
{
    struct arena arena;
    arena_init(&arena, PLAN_ARENA_BYTES);
    if (pending_in_any_plan(view) || restart_wants_tick(view))
        json_array_append_new(sentences,
                              json_string("the cluster is working out which hosts a change affects"));
    else if (view_next_deadline_ms(view, 0) == FSM_DEADLINE_SWEEP)
        json_array_append_new(sentences, json_string("the cluster is pruning or migrating its records"));
    list_changing_hosts(view, &arena, sentences);
    const char *artifact = find_restarting_artifact(view, &arena);
    if (artifact != NULL)
        json_array_append_new(sentences, json_sprintf("hosts are restarting %s", artifact));
    arena_done(&arena);
}
