#include "fsm/attention/confirmation.h"

#include <string.h>

#include "fsm/attention/serving.h"
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/wanted.h"

/* What one host means for a wait. */
enum bearing { BEARING_NONE, BEARING_GOOD, BEARING_OPEN, BEARING_BAD, BEARING_COUNT };

struct confirmation {
    struct search *search;
    const struct host_answers *answers;
    struct host_answers chosen;
    uint32_t looks, awaited, unhealthy;
    uint32_t hosts[BEARING_COUNT], moved[BEARING_COUNT]; /* all that count; those that a rollback has moved */
};

/* A host that has come up since the others were chosen has yet to be asked. */
static bool owes_answer(const struct host_answers *answers, const char *host_id)
{
    for (uint32_t i = 0; i < answers->count; i++)
        if (strcmp(answers->hosts[i], host_id) == 0)
            return !answers->has_answered[i];
    return true;
}

/* A host is asked only once it is usable, which may be long after the wait began. */
static bool is_newly_asked(const struct search *search, const struct verdict *verdict)
{
    if (!verdict_is_usable(verdict))
        return false;
    const uint64_t reported_ms =
        store_wall_ms(reader_meta(view_reader(search->view)), verdict->row->since_ms);
    return search->now.wall_ms < reported_ms + verdict_recovery_ms(verdict) + CONFIRM_PATIENCE_MS;
}

/* Without a question, only a sick host speaks against an outcome. Errors may outlast the host's last move for a while. */
static enum bearing weigh_host(const struct confirmation *self, const struct plan_node *node,
                               const struct verdict *verdict, bool is_unheard)
{
    const uint64_t now_ms = self->search->now.wall_ms;
    if (is_unheard && self->answers != NULL)
        return self->answers->waited_ms <
                           (self->answers->has_hung_node ? CONFIRM_MOVE_MS : CONFIRM_PATIENCE_MS) ||
                       is_newly_asked(self->search, verdict)
                   ? BEARING_OPEN
                   : BEARING_BAD;
    if (verdict_is_usable(verdict))
        return verdict->is_unrated && self->answers != NULL ? BEARING_OPEN : BEARING_GOOD;
    if (!verdict_is_sick(verdict))
        return verdict->state == SERVING_CHANGING && self->answers != NULL ? BEARING_OPEN : BEARING_NONE;
    const bool may_recover = verdict->is_starting ||
                             (verdict->state == SERVING_CRASHING && verdict->is_just_up) ||
                             now_ms < verdict->since_ms + CONFIRM_PATIENCE_MS ||
                             (verdict_fails_most(verdict) && now_ms < node->updated_ms + SERVING_RATE_MS);
    return may_recover ? BEARING_OPEN : BEARING_BAD;
}

/* A first installation holds no slot, so nothing tells whether the host had begun when it lost the offer. */
static bool may_be_installing(const struct search *search, const struct plan_node *node,
                              const struct host_artifact *row)
{
    return row != NULL && !node->ran && node->failed_ms == 0 && row->offer_id != NULL &&
           !version_same(row->offer_id, row->told.offer_id) &&
           search->now.wall_ms < search->plan->ended_ms + plan_wave_ms(search->plan);
}

/* That includes a host on which the version failed, unless it was sick before, and a sick one that a later release has taken over.
 * A row without facts names a version only once it runs well, so it may have come and gone unseen. */
static bool may_have_moved(const struct plan *plan, const struct plan_node *node,
                           const struct host_artifact *row, const struct verdict *verdict)
{
    const bool is_taken_over = plan->phase == PLAN_ROLLED_BACK && node->state == NODE_SUPERSEDED && node->ran;
    if (node->state == NODE_REVERTED || (is_taken_over && verdict_is_sick(verdict)))
        return true;
    if (!plan_is_withdrawn(plan) || row == NULL || node->state == NODE_ACTIVATED)
        return false;
    return (node->failed_ms != 0 && node->budget.passed_over_ms == 0) ||
           (node->stage <= plan->current && !host_has_facts(&row->told));
}

/* @return NULL: nothing is wrong with the host */
static const char *say_trouble(const struct search *search, const struct plan_node *node,
                               const struct host_artifact *row, const struct verdict *verdict)
{
    static const char *const remarks[SERVING_COUNT] = {[SERVING_DOWN] = "not serving",
                                                       [SERVING_CRASHING] = "keeps crashing",
                                                       [SERVING_ERRORS] = "fails requests",
                                                       [SERVING_UNKNOWN] = "can't be probed",
                                                       [SERVING_CHANGING] = "not serving"};
    const struct plan *plan = search->plan;
    if (verdict->state != SERVING_ABSENT)
        return remarks[verdict_fails_most(verdict) ? SERVING_ERRORS : verdict->state];
    const bool should_have_it = plan->phase == PLAN_COMPLETED &&
                                !version_same(plan->artifact.version, HOST_NO_VERSION) &&
                                node->stage != PLAN_STAGE_NONE;
    return should_have_it || may_be_installing(search, node, row) ? remarks[SERVING_DOWN] : NULL;
}

/* All hosts are named. A completed plan's outcome rests on those that have its version. */
static void check_host(struct confirmation *self, const struct plan_node *node, const struct host *host)
{
    struct search *search = self->search;
    const struct host_artifact *row = host_artifact(host, search->plan->artifact.name);
    const struct verdict verdict =
        serving_judge(search->view, host, row, &(struct attention_time){search->now.wall_ms, UINT64_MAX});
    /* Until its workers have stopped, it may serve a withdrawn version, or fail and come back. */
    self->awaited += host_maintenance_of(host, row)->state == MAINTENANCE_DRAINING &&
                     plan_is_withdrawn(search->plan) && node->ran &&
                     serving_silent_ms(search->view, host) == 0;
    if (verdict.is_in_maintenance) { /* it fails a wait only if no other host serves */
        if (!search_has_named(search, host->host_id))
            (void)note_host(search, host->host_id, verdict.is_stopped ? "stopped" : "in maintenance");
        self->hosts[BEARING_BAD] += !verdict.is_stopped;
        self->hosts[BEARING_OPEN] +=
            verdict.is_stopped && plan_is_withdrawn(search->plan); /* until a start */
        return;
    }
    const bool counts = search->plan->phase != PLAN_COMPLETED || node->state == NODE_ACTIVATED;
    const bool is_silent = serving_silent_ms(search->view, host) != 0,
               is_absent = verdict.state == SERVING_ABSENT;
    const bool may_have_begun = is_absent && plan_is_withdrawn(search->plan) &&
                                text_given(host->incarnation) && may_be_installing(search, node, row);
    const bool needs_answer = (counts || node->stage != PLAN_STAGE_NONE) &&
                              (host->answers || may_have_begun) && host->silent_ms == 0 &&
                              (verdict_is_usable(&verdict) || is_absent || is_silent);
    const bool is_chosen = needs_answer && self->chosen.count < CONFIRM_HOSTS_MAX;
    const bool owes = is_chosen && self->answers != NULL && owes_answer(self->answers, host->host_id);
    const enum bearing bearing = weigh_host(self, node, &verdict, owes || is_silent);
    if (is_chosen)
        self->chosen.hosts[self->chosen.count++] = arena_printf(search->arena, "%s", host->host_id);
    if (!search_has_named(search, host->host_id))
        (void)note_host(search, host->host_id,
                        is_silent ? "silent"
                        : owes    ? "doesn't answer"
                        : verdict.is_unrated && self->answers != NULL
                            ? "has no error rate yet"
                            : say_trouble(search, node, row, &verdict));
    self->awaited += owes && bearing == BEARING_OPEN;
    if (!counts || (bearing == BEARING_GOOD && needs_answer && !is_chosen))
        return; /* beyond the sample, a good record proves nothing */
    self->hosts[bearing] += !is_absent;
    self->moved[bearing] += may_have_moved(search->plan, node, row, &verdict) || may_have_begun;
    self->unhealthy += (verdict_is_sick(&verdict) || (verdict.is_unrated && bearing == BEARING_OPEN)) &&
                       bearing != BEARING_GOOD;
}

/* A host without an agent has no record, and no verdict. */
static bool read_host(void *context, const struct plan_node *node)
{
    struct confirmation *self = context;
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (host_read(view_reader(self->search->view), node->node_id, &one, &host))
        check_host(self, node, &host);
    return ++self->looks < LOOKS_MAX;
}

static void check_hosts(struct confirmation *self)
{
    static const enum node_state states[] = {NODE_ACTIVATED, NODE_REVERTED, NODE_FAILED, NODE_SUPERSEDED};
    for (size_t i = 0; i < sizeof states / sizeof states[0] && !plan_stages_flags(self->search->plan); i++)
        release_hosts(self->search->view, self->search->plan, states[i], read_host, self);
}

void confirmation_choose_hosts(struct view *view, const char *plan_id, struct wall_time now,
                               struct arena *arena, struct host_answers *out)
{
    struct plan plan;
    struct confirmation self = {
        .search = &(struct search){.view = view, .arena = arena, .plan = &plan, .now = now}};
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (name_valid(plan_id) && plan_read(view_reader(view), plan_id, &one, &plan) &&
        plan_phase_terminal(plan.phase))
        check_hosts(&self);
    *out = self.chosen;
}

enum release_outcome confirmation_judge(struct search *search, enum release_outcome outcome,
                                        const struct host_answers *answers)
{
    struct confirmation self = {.search = search, .answers = answers};
    check_hosts(&self);
    if (outcome != RELEASE_OUTCOME_COMPLETED && answers == NULL)
        return outcome; /* a wait asks the hosts before it believes this */
    const bool none_serves = self.hosts[BEARING_GOOD] == 0;
    if (self.awaited + self.moved[BEARING_OPEN] > 0 || (none_serves && self.hosts[BEARING_OPEN] > 0))
        return RELEASE_OUTCOME_NONE;
    if (self.moved[BEARING_BAD] > 0 || (none_serves && self.hosts[BEARING_BAD] > 0))
        return RELEASE_OUTCOME_FAILED;
    const bool needs_all = outcome == RELEASE_OUTCOME_COMPLETED && !plan_is_guarded(search->plan);
    return needs_all && self.unhealthy > 0 ? RELEASE_OUTCOME_NONE : outcome;
}
