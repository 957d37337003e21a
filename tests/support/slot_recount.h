/* Checks the budget's counts, which plans update one host at a time, against the hosts' rows. Only tests do this, because a failed
 * check in an entry would stop every node. */
#pragma once

#include "support/fsm_fixture.h"

#include <inttypes.h>

#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

struct slot_recount {
    struct reader reader;
    struct arena arena;
    uint64_t slots[SLOT_COUNT]; /* of the current plan */
    uint64_t held;              /* in all plans */
};

FIXTURE_FN bool recount_host(void *context, struct span key, struct span value)
{
    struct slot_recount *self = context;
    struct plan_node node;
    (void)key;
    assert_true(reader_unpack(self->reader, &plan_node_schema, value, &self->arena, &node));
    self->slots[node.budget.slot]++;
    return true;
}

FIXTURE_FN bool recount_plan(void *context, struct span key, struct span value)
{
    struct slot_recount *self = context;
    struct plan plan;
    (void)key;
    assert_true(reader_unpack(self->reader, &plan_schema, value, &self->arena, &plan));
    const struct store_key hosts = plan_node_key(plan.plan_id, "");
    memset(self->slots, 0, sizeof self->slots);
    reader_scan(self->reader, &hosts, false, recount_host, self);
    for (uint32_t slot = SLOT_NONE + 1; slot < SLOT_COUNT; slot++) {
        if (plan.budget.slots[slot] != self->slots[slot])
            fail_msg("plan %s counts %" PRIu64 " hosts in slot %u, but its rows have %" PRIu64, plan.plan_id,
                     plan.budget.slots[slot], slot, self->slots[slot]);
        self->held += self->slots[slot];
    }
    arena_clear(&self->arena);
    return true;
}

/** Fails the test if any plan's counts differ from its rows. @return how many slots are held */
FIXTURE_FN uint64_t recount_slots(struct fixture *fixture)
{
    struct view *view = view_open(fixture->fsm);
    struct slot_recount self = {.reader = view_reader(view)};
    const struct store_key plans = plan_key("");
    arena_init(&self.arena, PLAN_LINEUP_BYTES);
    reader_scan(self.reader, &plans, false, recount_plan, &self);
    arena_done(&self.arena);
    view_close(view);
    return self.held;
}
