#include "fsm/rollout/older/old_rules.h"

#include <inttypes.h>
#include <stdio.h>

#include "fsm/fleet/host_status.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

bool level_1_health_passed(const struct plan_stage *stage, char *detail)
{
    const uint64_t good = stage->counts.state[NODE_ACTIVATED], bad = stage->counts.state[NODE_FAILED];
    if (good + bad == 0)
        snprintf(detail, GATE_DETAIL_BYTES, "no node has reported yet");
    else if (bad == 0)
        snprintf(detail, GATE_DETAIL_BYTES, "%" PRIu64 " node%s activated, none failed", PLAN_NODES(good));
    else
        snprintf(detail, GATE_DETAIL_BYTES, "%" PRIu64 " of %" PRIu64 " nodes failed", bad, good + bad);
    return good > 0 && bad == 0;
}

bool level_1_ratio_passed(const struct plan_stage *stage, const struct plan_gate *gate, char *detail)
{
    const uint64_t good = stage->counts.state[NODE_ACTIVATED], all = good + stage->counts.state[NODE_FAILED];
    if (all == 0)
        snprintf(detail, GATE_DETAIL_BYTES, "no node has reported yet; %" PRIu64 " %% must succeed",
                 gate->min_percent);
    else
        snprintf(detail, GATE_DETAIL_BYTES, "%" PRIu64 " of %" PRIu64 " nodes succeeded; %" PRIu64 " %% must",
                 good, all, gate->min_percent);
    return all > 0 && good * 100 >= gate->min_percent * all;
}

uint64_t level_1_due_ms(const struct plan *plan, bool wave_is_ready, uint64_t now_ms)
{
    if (plan->phase == PLAN_PUBLISHED)
        return plan->start_ms;
    if (plan->phase == PLAN_ACTIVE && plan->stages[plan->current].phase == STAGE_OPEN)
        return stage_soak_end_ms(&plan->stages[plan->current], now_ms);
    if (plan->phase == PLAN_ROLLED_BACK && wave_is_ready)
        return now_ms == 0 ? 1 : now_ms; /* 0 would mean never */
    return 0;
}

bool plan_hosts_ready(const struct plan *plan)
{
    return plan->level >= LEVEL_2 && plan->level < LEVEL_3 && plan->phase == PLAN_ACTIVE &&
           !plan_halted(plan) && plan->hosts_seen <= plan->current;
}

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
