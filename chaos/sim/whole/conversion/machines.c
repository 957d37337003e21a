/* What an operator does on the machines of a cluster that is converted. */
#include <string.h>

#include "base/check.h"
#include "base/disk/disk.h"
#include "chaos/sim/fake_kv.h"
#include "chaos/sim/whole/conversion/conversion.h"
#include "chaos/sim/whole/fakes.h"
#include "chaos/sim/whole/wrap.h"
#include "fsm/fsm_internal.h"
#include "fsm/retired/retired.h"
#include "node/node_internal.h"
#include "node/retired/order.h"

#define STATE_PREFIX "state."

/* For each node, the member to give up; kept until the node reads the order. */
static const struct process *orders[WORLD_NODES_MAX];

WRAP(retired_is_founding, bool, struct fsm *fsm, const struct entry *entry)
{
    const struct process *node = process_with(fake_kv_folder(store_kv(fsm_store(fsm))));
    return !node->runs_old_release && REAL(retired_is_founding)(fsm, entry);
}

WRAP(order_take, bool, const char *data_dir, char names[ORDER_BYTES])
{
    const struct process **without = &orders[process_with(data_dir)->number];
    if (*without == NULL)
        return false;
    (void)text_print(names, ORDER_BYTES, "%s", (*without)->config.wire_advertise);
    *without = NULL;
    return true;
}

void machines_order_conversion(const struct process *node, const struct process *without)
{
    world_note("order", node->number, without->number, 0);
    orders[node->number] = without;
    world_run(SECOND_MS);
    orders[node->number] = NULL;
}

static void flush_state(struct state *state)
{
    struct error error = {0};
    struct state_hold *hold = state_hold(state);
    CHECK(fsm_flush(state_held(hold), &error) == ERROR_OK, "%s", error.message);
    state_release(state, hold);
}

void machines_stop(struct process *node)
{
    const uint32_t how = world_draw(0, 2);
    if (node->node == NULL)
        return;
    if (how == 0)
        flush_state(node->node->service.state);
    process_crash(node);
    if (how == 2)
        fake_audit_cut(node, world_draw(0, 40));
}

static void set_stored_level(void *context, const char *name)
{
    const struct process *node = context;
    struct error error = {0};
    struct fsm *fsm = NULL;
    if (strncmp(name, STATE_PREFIX, strlen(STATE_PREFIX)) != 0 ||
        fsm_open(text_of("%s/%s", node->data_dir, name), false, &fsm, &error) != ERROR_OK)
        return;
    struct store_meta *meta = store_meta(fsm_store(fsm));
    if (meta->level != 0) {
        meta->level = node->runs_old_release ? LEVEL_FLOOR : OLD_LEVEL;
        CHECK(store_meta_write(fsm_store(fsm), &error) == ERROR_OK && fsm_flush(fsm, &error) == ERROR_OK,
              "%s", error.message);
    }
    fsm_close(fsm);
}

void machines_install(struct process *node, bool is_old)
{
    struct error error = {0};
    world_note("install", node->number, is_old, 0);
    node->runs_old_release = is_old;
    CHECK(disk_list(node->data_dir, set_stored_level, node, &error) == ERROR_OK, "%s", error.message);
}
