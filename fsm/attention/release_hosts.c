/* What the hosts' own records add to the sentence of one plan. Each function reads a bounded number of them. */
#include "base/clock.h"
#include "fsm/attention/search.h"
#include "fsm/attention/serving.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/view/plan_outlook.h"
#include "fsm/rollout/view/view.h"
#include "fsm/rollout/wanted/destinations.h"
#include "fsm/rollout/wanted/wanted.h"

#define SAMPLE_MAX 64u

struct host_sample {
    struct search search;
    struct attention_time *time;
    void (*visit)(struct host_sample *self, const struct host *host, const struct host_artifact *row);
    uint64_t matches, end_ms;
};

static bool read_host(void *context, const char *host_id)
{
    struct host_sample *self = context;
    const struct plan_artifact *artifact = &self->search.plan->artifact;
    struct host host;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    if (host_read(view_reader(self->search.view), host_id, &one, &host) &&
        serving_silent_ms(self->search.view, &host) == 0 && host_artifact(&host, artifact->name) != NULL)
        self->visit(self, &host, host_artifact(&host, artifact->name));
    return ++self->search.looks < SAMPLE_MAX;
}

static void add_match(struct host_sample *self, const char *host_id)
{
    if (self->matches++ < NAMES_SHOWN)
        self->search.names[self->matches - 1] = arena_printf(self->search.arena, "%s", host_id);
}

/* @return the hosts that match, in words; NULL: none */
static const char *sample_stage(struct host_sample *self, uint64_t stage)
{
    struct search *search = &self->search;
    view_monitor_hosts(search->view, &(struct monitor_task){.plan_id = search->plan->plan_id, .stage = stage},
                       read_host, self);
    if (self->matches > NAMES_SHOWN && search->looks == SAMPLE_MAX)
        return arena_printf(search->arena, "%s and others",
                            words_names(search->names, NAMES_SHOWN, search->arena));
    return self->matches == 0 ? NULL : words_names(search->names, self->matches, search->arena);
}

static void match_first_version(struct host_sample *self, const struct host *host,
                                const struct host_artifact *row)
{
    const struct verdict verdict = serving_judge(self->search.view, host, row, self->time);
    if (row->evidence.ran_count <= 1 && version_same(verdict.version, self->search.plan->artifact.version) &&
        verdict_is_usable(&verdict))
        add_match(self, host->host_id);
}

bool release_undo_uninstalls(struct view *view, const struct plan *plan, struct arena *arena)
{
    struct attention_time time = {view_wall_ms(view), UINT64_MAX};
    struct host_sample serving = {
        .search = {.view = view, .arena = arena, .plan = plan}, .time = &time, .visit = match_first_version};
    if (plan_stages_flags(plan) || sample_stage(&serving, PLAN_STAGE_NONE) == NULL)
        return false;
    const struct destinations where =
        destinations_find(view_reader(view), plan, DESTINATIONS_IF_NOW, DESTINATIONS_UNITS_STUCK, arena);
    for (const struct undo_move *move = where.moves; move != NULL; move = move->next)
        if (version_same(move->to, HOST_NO_VERSION))
            return true;
    return false;
}

/* --- after completion --- */

static void match_sick(struct host_sample *self, const struct host *host, const struct host_artifact *row)
{
    const struct verdict verdict = serving_judge(self->search.view, host, row, self->time);
    if (version_same(verdict.version, self->search.plan->artifact.version) && verdict_is_sick(&verdict) &&
        !verdict_is_usable(&verdict) && verdict.state != SERVING_UNKNOWN)
        add_match(self, host->host_id);
}

const char *release_name_sick(struct view *view, const struct plan *plan, struct attention_time *time,
                              struct arena *arena)
{
    struct host_sample sample = {
        .search = {.view = view, .arena = arena, .plan = plan}, .time = time, .visit = match_sick};
    return plan_stages_flags(plan) ? NULL : sample_stage(&sample, PLAN_STAGE_NONE);
}

/* --- in an open stage --- */

static bool match_deferred_sick(void *context, const struct plan_node *node)
{
    struct host_sample *self = context;
    return (node->deferred_ms != 0 ? read_host(self, node->node_id) : ++self->search.looks < SAMPLE_MAX) &&
           self->matches == 0;
}

static void match_not_serving(struct host_sample *self, const struct host *host,
                              const struct host_artifact *row)
{
    const struct verdict verdict = serving_judge(self->search.view, host, row, self->time);
    self->matches += verdict_is_sick(&verdict) && !verdict_is_usable(&verdict);
}

bool release_defers_sick_host(struct view *view, const struct plan *plan, struct attention_time *time,
                              struct arena *arena)
{
    struct host_sample sample = {
        .search = {.view = view, .arena = arena, .plan = plan}, .time = time, .visit = match_not_serving};
    release_hosts(view, plan, NODE_PENDING, match_deferred_sick, &sample);
    return sample.matches > 0;
}

static void match_on_trial(struct host_sample *self, const struct host *host, const struct host_artifact *row)
{
    const uint64_t healthy_ms =
                       store_wall_ms(reader_meta(view_reader(self->search.view)), row->evidence.healthy_ms),
                   end_ms = healthy_ms + self->search.plan->guard.spec.prove_seconds * 1000;
    if (row->evidence.healthy_ms == 0 || end_ms <= self->time->now_ms)
        return;
    add_match(self, host->host_id);
    self->end_ms = end_ms > self->end_ms ? end_ms : self->end_ms;
}

static const char *say_blockers(const struct plan *plan, uint64_t blockers, struct arena *arena)
{
    const char *text = NULL;
    for (enum plan_blocker blocker = 0; blocker < BLOCKER_STUCK; blocker++)
        if (blockers & BLOCKED_BY(blocker))
            text = text == NULL ? blocker_rule(blocker)->text
                                : arena_printf(arena, "%s, and %s", text, blocker_rule(blocker)->text);
    return text == NULL ? NULL
                        : arena_printf(arena, "Stage %s waits: %s.", plan_current_stage_id(plan), text);
}

const char *release_say_proof(struct view *view, const struct plan *plan, uint64_t blockers,
                              struct attention_time *time, struct arena *arena)
{
    const uint64_t switching = plan->stages[plan->current].counts.state[NODE_OFFERED];
    const char *hold = release_score_say_hold(&plan->guard.score, arena);
    struct host_sample sample = {
        .search = {.view = view, .arena = arena, .plan = plan}, .time = time, .visit = match_on_trial};
    char left[DURATION_TEXT_BYTES];
    if (hold != NULL)
        return arena_printf(arena, "Stage %s waits: %s.", plan_current_stage_id(plan), hold);
    if (switching > 0)
        return arena_printf(arena, "Stage %s waits for %s to switch.", plan_current_stage_id(plan),
                            words_count(switching, "host", arena));
    const char *names = time != NULL && (blockers & BLOCKED_BY(BLOCKER_HOST_GATE))
                            ? sample_stage(&sample, plan->current)
                            : NULL;
    if (names == NULL)
        return say_blockers(plan, blockers, arena);
    const uint64_t left_ms = sample.end_ms - time->now_ms, step_ms = left_ms > 60000 ? 60000 : 10000,
                   steps = (left_ms + step_ms - 1) / step_ms; /* a watch prints each change */
    (void)time_is_before(time, sample.end_ms - (steps - 1) * step_ms);
    duration_format(steps * step_ms / 1000, left);
    return arena_printf(arena, "%s must stay healthy for up to %s more.", names, left);
}
