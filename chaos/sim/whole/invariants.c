/* The numbered invariants of a turn, as fsm/rollout/README.md lists them. They hold after every entry. */
#include <inttypes.h>
#include <string.h>

#include "base/arena.h"
#include "chaos/sim/whole/world.h"
#include "fsm/fleet/stored/restart_record.h"
#include "fsm/rollout/storage/start_store.h"

#define HOLDERS_MAX 1024u

struct census {
    struct reader reader;
    struct arena *arena;
    const struct plan *plan;
    uint64_t slots[SLOT_COUNT], waiting;
    const char *holders[HOLDERS_MAX]; /* of a slot, in the plans so far */
    size_t holder_count;
    struct start_ids busy;
};

static bool count_node(void *context, struct span key, struct span value)
{
    struct census *self = context;
    struct plan_node node;
    (void)key;
    REQUIRE(plan_node_unpack(self->reader, self->plan, value, self->arena, &node), "invariant",
            "a host's record in %s can't be read", self->plan->plan_id);
    self->waiting += node.budget.list != CLAIM_NONE;
    if (node.budget.slot == SLOT_NONE)
        return true;
    REQUIRE(!text_is_listed(self->holders, self->holder_count, node.node_id), "invariant",
            "(1) %s has a slot in %s, and one in another plan", node.node_id, self->plan->plan_id);
    self->slots[node.budget.slot]++;
    if (self->holder_count < HOLDERS_MAX)
        self->holders[self->holder_count++] = node.node_id;
    return true;
}

static uint64_t sum_waiting(const struct plan *plan)
{
    uint64_t sum = 0;
    for (enum claim list = CLAIM_SERVING; list < CLAIM_COUNT; list++) {
        sum += plan->outside.waiting[list];
        for (size_t i = 0; i < plan->stage_count; i++)
            sum += plan->stages[i].counts.waiting[list];
    }
    return sum;
}

static void check_plan(struct census *self, const struct plan *plan)
{
    const struct store_key prefix = plan_node_key(plan->plan_id, "");
    self->plan = plan;
    self->waiting = 0;
    memset(self->slots, 0, sizeof self->slots);
    reader_scan(self->reader, &prefix, false, count_node, self);
    REQUIRE(memcmp(self->slots, plan->budget.slots, sizeof self->slots) == 0, "invariant",
            "(2) %s counts other slots than its hosts have", plan->plan_id);
    REQUIRE(self->waiting == sum_waiting(plan), "invariant",
            "(2) %s counts %" PRIu64 " hosts in its lists, and %" PRIu64 " are there", plan->plan_id,
            sum_waiting(plan), self->waiting);
}

/* A host's lineup has only the start plans that are listed as busy, so nothing would count or free a slot in another. */
static bool check_start_plan(void *context, struct span key, struct span value)
{
    struct census *self = context;
    struct plan plan;
    const size_t head = start_key("").length, holders = self->holder_count;
    const char *plan_id = arena_text(self->arena, (const char *)key.data + head, key.bytes - head);
    (void)value;
    REQUIRE(start_plan_read(self->reader, plan_id, self->arena, &plan), "invariant", "%s can't be read",
            plan_id);
    if (!text_same(plan.artifact.name, "web"))
        return true;
    check_plan(self, &plan);
    REQUIRE((self->holder_count == holders && self->waiting == 0) ||
                text_is_listed(self->busy.ids, self->busy.count, plan_id),
            "invariant", "(3) %s has a host with a slot or in a list, and isn't listed as busy", plan_id);
    return true;
}

static void check_older_restart(struct reader reader, struct arena *arena)
{
    struct older_restart restart;
    if (!older_read(reader, "web", arena, &restart))
        return;
    for (size_t i = 0; i < restart.out_count; i++)
        REQUIRE(text_is_listed(restart.turns, restart.turn_count, restart.out[i]), "invariant",
                "(4) %s has a slot of a restart, and no turn", restart.out[i]);
}

void invariants_check(struct view *view)
{
    SCOPED_ARENA(arena, PLAN_LINEUP_BYTES);
    struct plan plan;
    struct census census = {.reader = view_reader(view), .arena = &arena};
    const char *plan_ids[PLAN_STARTED_MAX];
    const uint32_t count = plan_started(census.reader, "web", &arena, PLAN_STARTED_MAX, plan_ids);
    for (uint32_t i = 0; i < count; i++)
        if (plan_read_alone(census.reader, plan_ids[i], &arena, &plan))
            check_plan(&census, &plan);
    const struct store_key starts = start_key("");
    census.busy = start_read_ids(census.reader, start_busy_key("web"), &arena);
    reader_scan(census.reader, &starts, false, check_start_plan, &census);
    check_older_restart(census.reader, &arena);
}
