/* Which nodes a plan would have in each stage: hosts with an agent, and other nodes that run its artifact. */
#include <string.h>

#include "base/check.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_target.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/turns/standing.h"
#include "fsm/rollout/view/view.h"

#define HOST_ARENA_BYTES (1024u * 1024u)

struct walk {
    struct reader reader;
    const struct plan *plan;
    struct plan_known *stages;
    struct arena *arena;
    size_t head;
    uint32_t looked;
};

/* Labels come with a node's reports: the plan that it belongs to has them. */
static uint64_t stage_of(const struct walk *walk, const char *node_id, struct span owner)
{
    struct plan_node node = {0};
    const char *plan_id;
    SCOPED_ARENA(one, NODE_ARENA_BYTES);
    if (plan_owner_unpack(walk->reader, owner, &one, &plan_id)) {
        const struct store_key key = plan_node_key(plan_id, node_id);
        if (!reader_get_record(walk->reader, &key, &plan_node_schema, &one, &node))
            node = (struct plan_node){0};
    }
    const struct candidate who = candidate_node(walk->plan, node_id, node.labels, node.label_count);
    return plan_stage_of(walk->plan, &who);
}

static bool add_node(struct walk *walk, const char *node_id, uint64_t stage)
{
    if (stage != PLAN_STAGE_NONE) {
        struct plan_known *known = &walk->stages[stage];
        if (known->count < PLAN_KNOWN_NAMED_MAX)
            known->node_ids[known->count] = arena_text(walk->arena, node_id, strlen(node_id));
        known->count++;
    }
    return ++walk->looked < PLAN_KNOWN_MAX;
}

static void note_health(struct walk *walk, const struct host *host, struct plan_known *known)
{
    const struct plan *plan = walk->plan;
    known->silent += host->silent_ms != 0;
    known->ungrouped += plan->one_per != NULL && group_of(host, plan->one_per) == 0;
    if (standing_is_down(host, host_artifact(host, plan->artifact.name)) && known->down++ == 0)
        known->first_down = arena_printf(walk->arena, "%s", host->host_id);
}

static bool visit_host(void *context, struct span key, struct span value)
{
    struct walk *walk = context;
    struct host host;
    (void)key;
    SCOPED_ARENA(one, HOST_ARENA_BYTES);
    bool goes_on = true;
    if (reader_unpack(walk->reader, &host_schema, value, &one, &host)) {
        const struct candidate who = candidate_host(walk->plan, &host);
        const uint64_t stage = plan_stage_of(walk->plan, &who);
        if (stage != PLAN_STAGE_NONE)
            note_health(walk, &host, &walk->stages[stage]);
        goes_on = add_node(walk, host.host_id, stage);
    }
    return goes_on;
}

static bool visit_owned(void *context, struct span key, struct span value)
{
    struct walk *walk = context;
    struct host host;
    SCOPED_ARENA(one, HOST_ARENA_BYTES);
    const char *node_id = arena_text(&one, (const char *)key.data + walk->head, key.bytes - walk->head);
    return host_read(walk->reader, node_id, &one, &host) || /* it is there already */
           add_node(walk, node_id, stage_of(walk, node_id, value));
}

void plan_known(struct reader reader, const struct plan *plan, struct arena *arena, struct plan_known *stages)
{
    const struct store_key prefix = plan_owner_prefix(plan->artifact.name);
    struct walk walk = {
        .reader = reader, .plan = plan, .stages = stages, .arena = arena, .head = prefix.length};
    const struct store_key hosts = store_key1('h', span_of(NULL, 0));
    reader_scan(reader, &hosts, false, visit_host, &walk);
    if (walk.looked < PLAN_KNOWN_MAX)
        reader_scan(reader, &prefix, false, visit_owned, &walk);
}
