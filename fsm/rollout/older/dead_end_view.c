/* What stands in for the budget up to level 4. */
#include "fsm/fleet/host_status.h"
#include "fsm/rollout/older/older.h"
#include "fsm/rollout/storage/storage.h"

#define FIRST_HOSTS_MAX 8u /* that speak for a destination */

struct first_hosts {
    struct reader reader;
    const struct plan *plan;
    struct arena *arena;
    size_t head;
    uint32_t count;
    const char *stranded;
};

static bool visit_reverted_host(void *context, struct span key, struct span value)
{
    struct first_hosts *self = context;
    (void)value;
    const char *host_id =
        arena_text(self->arena, (const char *)key.data + self->head, key.bytes - self->head);
    const enum host_arrival arrival =
        host_arrival(host_read_artifact(self->reader, host_id, self->plan->artifact.name, self->arena));
    if (arrival == ARRIVAL_NOT_STARTING || arrival == ARRIVAL_ARRIVED)
        self->stranded = arrival == ARRIVAL_ARRIVED ? NULL : host_id;
    return arrival != ARRIVAL_ARRIVED && ++self->count < FIRST_HOSTS_MAX;
}

const char *level_4_find_dead_end(struct reader reader, const struct plan *plan, struct arena *arena)
{
    if (plan->level >= LEVEL_5 || plan->revert.state != REVERT_RUNNING || plan->revert.pace != REVERT_STAGED)
        return NULL;
    const struct store_key prefix = plan_state_prefix(plan->plan_id, NODE_REVERTED);
    struct first_hosts first = {reader, plan, arena,
                                .head = prefix.length + sizeof(uint16_t) /* the stage */};
    reader_scan(reader, &prefix, false, visit_reverted_host, &first);
    return first.stranded;
}
