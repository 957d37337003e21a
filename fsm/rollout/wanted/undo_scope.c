/* Which plans `undo --labels` and `undo --to` select. A rollback always takes a whole plan. */
#include "base/archive/agent_copy.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/wanted/undo.h"
#include "fsm/rollout/wanted/wanted.h"

/* --- labels --- */

bool undo_has_host(const struct undo *self, const struct host *host)
{
    const struct candidate who = {.labels = host->labels, .label_count = host->label_count};
    return candidate_has_labels(&who, self->labels, self->label_count);
}

/* @return whether the targets alone decide it */
static bool judge_targets(const struct undo *self, struct undo_plan *plan)
{
    bool is_decided = true;
    for (size_t i = 0; i < plan->plan->stage_count; i++) {
        const struct plan_target *target = &plan->plan->stages[i].spec.target;
        const struct candidate who = {.labels = target->labels, .label_count = target->label_count};
        if (candidate_has_labels(&who, self->labels, self->label_count))
            plan->is_outside = false;
        else if (plan_target_contradicts(target, self->labels, self->label_count))
            plan->has_others = true;
        else
            is_decided = false;
    }
    return is_decided;
}

static bool judge_host(void *context, struct span key, struct span value)
{
    struct undo *self = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const bool is_whole = reader_unpack(self->reader, &host_schema, value, &one, &host);
    for (struct undo_plan *plan = self->all; is_whole && plan < self->all + self->count; plan++) {
        const struct candidate who = {
            .node_id = host.host_id, .labels = host.labels, .label_count = host.label_count};
        const struct host_artifact *row = host_artifact(&host, self->artifact);
        for (size_t i = 0; i < plan->plan->stage_count; i++)
            if (stage_may_have(plan->plan, i, &who)) {
                plan->is_outside &= !undo_has_host(self, &host);
                plan->has_others |= !undo_has_host(self, &host);
                plan->labelled += undo_has_host(self, &host) && row != NULL &&
                                  version_same(host_version_on(row), plan->version);
                break;
            }
    }
    return is_whole && ++self->looks < UNDO_LOOKS_MAX;
}

void undo_apply_labels(struct undo *self)
{
    const struct store_key hosts = host_key("");
    bool is_decided = true;
    for (uint32_t i = 0; i < self->count; i++) {
        self->all[i].is_outside = true;
        is_decided &= judge_targets(self, &self->all[i]);
    }
    self->looks = 0;
    if (!is_decided)
        reader_scan(self->reader, &hosts, false, judge_host, self);
    for (struct undo_plan *plan = self->all; plan < self->all + self->count; plan++) {
        if (self->looks >= UNDO_LOOKS_MAX &&
            !judge_targets(self, plan)) { /* the rest may be of either kind */
            plan->is_outside = false;
            plan->has_others = true;
        } else if (!is_decided && plan->has_others && plan->labelled < plan->hosts) {
            plan->hosts = plan->labelled; /* the others have no say in which version is meant */
        }
        if (plan->is_outside)
            *plan = (struct undo_plan){
                .plan = plan->plan, .version = plan->version, .ended = plan->ended, .is_outside = true};
    }
}

/* --- a destination --- */

/* No release has brought the installed agent, which came before them all. */
static bool follows_destination(const struct undo *self, const struct undo_plan *plan)
{
    if (reader_meta(self->reader)->level >= LEVEL_8 && text_same(self->artifact, AGENT_COPY_NAME) &&
        text_same(self->to, AGENT_COPY_INSTALLED))
        return true;
    for (const struct undo_plan *older = plan; older < self->all + self->count; older++)
        if ((version_same(older->version, self->to) ||
             version_same(older->plan->artifact.previous_version, self->to)) &&
            plans_overlap(older->plan, plan->plan))
            return true;
    return false;
}

static bool may_be_in_range(const struct undo *self, const struct undo_plan *plan)
{
    for (const struct undo_plan *newer = self->all; newer < plan; newer++)
        if (version_same(newer->version, self->to) && newer->plan->phase == PLAN_COMPLETED &&
            plan_covers(newer->plan, plan->plan))
            return false;
    return !plan->is_outside && !version_same(plan->version, self->to);
}

/* A version is taken back in every scope, also in one that never had the destination: the forecast then refuses. */
void undo_find_range(struct undo *self)
{
    for (const struct undo_plan *plan = self->all; plan < self->all + self->count; plan++) {
        if (!may_be_in_range(self, plan) || !follows_destination(self, plan))
            continue;
        for (struct undo_plan *same = self->all; same < self->all + self->count; same++)
            same->is_in_range |= version_same(same->version, plan->version) && may_be_in_range(self, same);
    }
}
