/* Whether a plan can still be rolled back, and the previous version that its record gets then. */
#include <string.h>

#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/wanted/offers.h"
#include "fsm/rollout/wanted/pruned.h"

/* What a version's plan brought its nodes back to. NULL: nothing, and the version is good */
static const char *taken_back(struct reader reader, const struct plan *plan, const char *version,
                              struct arena *arena)
{
    struct plan home;
    const char *before = NULL;
    SCOPED_ARENA(one, PLAN_ARENA_BYTES);
    const char *plan_id = plan_of_version(reader, plan->artifact.name, version, &one);
    if (plan_id != NULL && strcmp(plan_id, plan->plan_id) != 0 && plan_read(reader, plan_id, &one, &home) &&
        (home.phase == PLAN_ROLLED_BACK || home.phase == PLAN_CANCELLED) &&
        home.revert.state != REVERT_KEPT && home.artifact.previous_version != NULL)
        before = arena_text(arena, home.artifact.previous_version, strlen(home.artifact.previous_version));
    return before;
}

const char *plan_way_back(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const char *version = plan->artifact.previous_version;
    for (uint32_t i = 0; i < PLAN_WAY_BACK_MAX && version != NULL; i++) {
        const char *before = taken_back(reader, plan, version, arena);
        if (before == NULL)
            return version;
        version = before;
    }
    return plan->artifact.previous_version; /* plans that name each other's versions */
}

struct first_node {
    size_t head; /* of a key, before the name */
    char name[NAME_BYTES_MAX + 1];
};

static bool take_first_node(void *context, struct span key, struct span value)
{
    struct first_node *first = context;
    (void)value;
    if (key.bytes > first->head)
        text_print(first->name, sizeof first->name, "%.*s", (int)(key.bytes - first->head),
                   (const char *)key.data + first->head);
    return false;
}

/* The first of them stands for all. */
static bool exposed_lack_agent(struct reader reader, const struct plan *plan, struct arena *arena)
{
    const struct store_key first = plan_exposed_key(plan->plan_id, 0, ""),
                           last = plan_exposed_key(plan->plan_id, PLAN_STAGE_NONE, ""),
                           limit = store_key_after(&last);
    struct first_node node = {.head = first.length};
    struct host host;
    reader_scan_range(reader, &first, &limit, take_first_node, &node);
    return node.name[0] != '\0' && !host_read(reader, node.name, arena, &host);
}

bool rollback_is_too_old(struct reader reader, const struct plan *plan, struct arena *arena,
                         char why[PLAN_WHY_BYTES])
{
    const char *ids[PLAN_STARTED_MAX];
    if (pruned_at_ms(reader, plan) != 0) {
        text_print(why, PLAN_WHY_BYTES, PRUNED_RECOVERY_FORMAT, plan->plan_id);
        return true;
    }
    if (!plan->started || plan_stages_flags(plan) || !plan_phase_terminal(plan->phase) ||
        (plan->phase == PLAN_CANCELLED && plan_sum(plan, NODE_ACTIVATED) == 0) || !host_any(reader))
        return false;
    for (uint32_t i = plan_started(reader, plan->artifact.name, arena, PLAN_STARTED_MAX, ids); i > 0; i--)
        if (strcmp(ids[i - 1], plan->plan_id) == 0)
            return false;
    if (exposed_lack_agent(reader, plan, arena))
        return false;
    text_print(
        why, PLAN_WHY_BYTES,
        "plan \"%s\" is too old to be rolled back: hosts follow only the newest %u ended plans of %.64s, so "
        "none would move; publish a plan for the version that they should run",
        plan->plan_id, PLAN_SIBLINGS_MAX, plan->artifact.name);
    return true;
}
