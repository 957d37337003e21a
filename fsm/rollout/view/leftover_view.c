/* Services that a host keeps after its labels have changed, although no release covers it any more. */
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/view.h"

/* @return the place of a label of the host that keeps it out of all stages; label_count: there is none */
static size_t find_barring_label(const struct plan *plan, const struct host *host)
{
    for (size_t i = 0; i < host->label_count; i++) {
        bool bars = true;
        for (size_t j = 0; j < plan->stage_count; j++)
            bars &= plan_target_contradicts(&plan->stages[j].spec.target, &host->labels[i], 1);
        if (bars)
            return i;
    }
    return host->label_count;
}

bool plan_leaves_host(struct reader reader, const struct host *host, const char *artifact,
                      const char **labels, struct arena *arena)
{
    const struct host_artifact *row = host_artifact(host, artifact);
    if (row != NULL && host_row_is_agent(host, row)) /* each host has one, released or not */
        return false;
    const char *plan_ids[PLAN_STARTED_MAX];
    const uint32_t count = plan_started(reader, artifact, arena, PLAN_STARTED_MAX, plan_ids);
    bool is_barring[PLAN_LABELS_MAX + 1] = {false}, is_covered = false;
    for (uint32_t i = 0; i < count && !is_covered; i++) {
        struct plan plan;
        SCOPED_ARENA(one, PLAN_ARENA_BYTES);
        if (plan_read_alone(reader, plan_ids[i], &one, &plan)) {
            is_covered = plan_has_host(&plan, host);
            is_barring[find_barring_label(&plan, host)] = true;
        }
    }
    struct field_pair barring[PLAN_LABELS_MAX];
    size_t barring_count = 0;
    for (size_t i = 0; i < host->label_count && !is_barring[host->label_count]; i++)
        if (is_barring[i])
            barring[barring_count++] = host->labels[i];
    if (labels != NULL)
        *labels = plan_labels_join(barring, barring_count, arena);
    return count > 0 && !is_covered;
}
