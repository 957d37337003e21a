/* What a plan makes of a host's record, above all which hosts take part in a flag plan. The command line links the rest of this folder. */
#include "base/semver.h"
#include "fsm/fleet/evidence.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/plan_target.h"

bool plan_flags_is_reader(const struct plan *plan, const struct host *host, size_t row)
{
    const struct host_artifact *worker = &host->artifacts[row];
    const struct host_told change = {.readers = plan->flags.readers,
                                     .reader_count = plan->flags.reader_count};
    return evidence_has_active_worker(worker) && worker->on != NULL &&
           evidence_is_reader(&change, worker->told.name);
}

const char *plan_flags_find_harmed(const struct plan *plan, const struct host *host)
{
    const struct host_artifact *change = host_artifact(host, plan->artifact.name);
    for (size_t i = 0; change != NULL && i < host->artifact_count; i++) {
        const struct host_told *worker = &host->artifacts[i].told;
        if (plan_flags_is_reader(plan, host, i) && !text_given(worker->version) &&
            !evidence_was_failing(change, worker->name))
            return worker->name;
    }
    return NULL;
}

bool plan_flags_has_environment(const struct plan *plan, const struct host *host)
{
    const struct environments *all = &plan->flags.environments;
    return environment_of_labels(all, host->labels, host->label_count) ==
           environment_of_name(all, plan->flags.keys[0]);
}

bool plan_flags_can_show(const struct plan *plan, const struct host *host)
{
    bool can_show = false;
    for (size_t i = 0; i < host->artifact_count; i++)
        can_show |= plan_flags_is_reader(plan, host, i);
    for (size_t i = 0; i < plan->flags.need_count; i++)
        can_show &= host_meets_need(host, plan->flags.needs[i].artifact, plan->flags.needs[i].need);
    return can_show && !host->lacks_flag_port && host_composes_flags(host) &&
           plan_flags_has_environment(plan, host);
}

bool plan_flags_admits(const struct plan *plan, const struct host *host)
{
    const struct candidate who = candidate_host(plan, host);
    bool is_useful = plan->current > 0;
    for (size_t i = 0; i < host->artifact_count; i++)
        is_useful |= plan_flags_is_reader(plan, host, i) &&
                     plan_flags_lacks_canary(&plan->flags, host->artifacts[i].told.name);
    return is_useful && (plan->current + 1 == plan->stage_count ||
                         candidate_has_labels(&who, plan->flags.labels, plan->flags.label_count));
}

void plan_flags_add_canary(struct plan *plan, const struct host *host)
{
    struct plan_flags *self = &plan->flags;
    struct plan_canary *all = arena_new(plan->arena, PLAN_CANARIES_MAX * sizeof *all);
    for (size_t i = 0; i < self->canary_count; i++)
        all[i] = self->canaries[i];
    self->canaries = all;
    for (size_t i = 0; i < host->artifact_count; i++)
        if (plan_flags_is_reader(plan, host, i) &&
            plan_flags_lacks_canary(self, host->artifacts[i].told.name))
            all[self->canary_count++] =
                (struct plan_canary){arena_printf(plan->arena, "%s", host->artifacts[i].told.name),
                                     arena_printf(plan->arena, "%s", host->host_id)};
}

struct candidate candidate_host(const struct plan *plan, const struct host *host)
{
    struct candidate who = candidate_node(plan, host->host_id, host->labels, host->label_count);
    who.enrolled_ms = host->enrolled_ms;
    who.shows_flags = plan_stages_flags(plan) && plan_flags_can_show(plan, host);
    return who;
}

bool plan_has_host(const struct plan *plan, const struct host *host)
{
    const struct candidate who = candidate_host(plan, host);
    return plan_stage_of(plan, &who) != PLAN_STAGE_NONE;
}

static bool is_in_all_stages(const struct plan *plan, const struct field_pair *label)
{
    for (size_t i = 0; i < plan->stage_count; i++) {
        const struct plan_target *target = &plan->stages[i].spec.target;
        const struct candidate stage = {.labels = target->labels, .label_count = target->label_count};
        if (!candidate_has_labels(&stage, label, 1))
            return false;
    }
    return plan->stage_count > 0;
}

size_t plan_find_scope(const struct plan *plan, struct arena *arena, struct field_pair **labels)
{
    const struct environments *all = &plan->flags.environments;
    const struct plan_target *first = &plan->stages[0].spec.target;
    size_t count = 0;
    *labels = arena_new(arena, (first->label_count + 1) * sizeof **labels);
    if (all->count > 0)
        (*labels)[count++] = (struct field_pair){all->label, all->names[plan_environment(all, plan)]};
    for (size_t i = 0; i < first->label_count; i++)
        if (is_in_all_stages(plan, &first->labels[i]))
            (*labels)[count++] = first->labels[i];
    return count;
}

uint32_t plan_environment(const struct environments *all, const struct plan *plan)
{
    if (plan_stages_flags(plan) && environment_of_name(all, plan->flags.keys[0]) < all->count)
        return environment_of_name(all, plan->flags.keys[0]);
    for (uint32_t i = PRODUCTION + 1; i < all->count; i++)
        if (is_in_all_stages(plan, &(struct field_pair){all->label, all->names[i]}))
            return i;
    return PRODUCTION;
}
