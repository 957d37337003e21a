#include "fsm/rollout/storage/slot_store.h"

#include <string.h>

#include "fsm/rollout/kinds/kinds.h"
#include "fsm/rollout/record/record.h"

/* Fuzzed by: state */

static struct store_key begin_key(const char *index, const char *name)
{
    struct store_key key = store_key1('m', span_text(index));
    store_key_append(&key, span_text(name));
    store_key_append_u8(&key, 0);
    return key;
}

static struct store_key add_byte(struct store_key key, uint32_t byte)
{
    store_key_append_u8(&key, (uint8_t)byte);
    return key;
}

static struct store_key add_number(struct store_key key, uint64_t number)
{
    store_key_append_u64(&key, number);
    return key;
}

static void file_host(struct apply *apply, struct store_key key, const char *host_id, bool is_there)
{
    store_key_append(&key, span_text(host_id));
    if (is_there)
        store_put(apply->store, &key, span_of(NULL, 0));
    else
        store_delete(apply->store, &key);
}

struct gathering {
    struct arena *arena;
    size_t head;
    struct slot_hosts hosts;
};

static bool gather_host(void *context, struct span key, struct span value)
{
    struct gathering *self = context;
    (void)value;
    if (key.bytes > self->head)
        self->hosts.ids[self->hosts.count++] =
            arena_text(self->arena, (const char *)key.data + self->head, key.bytes - self->head);
    return self->hosts.count < sizeof self->hosts.ids / sizeof self->hosts.ids[0];
}

static struct slot_hosts gather_hosts(struct reader reader, struct store_key prefix, size_t skipped_bytes,
                                      struct arena *arena)
{
    struct gathering self = {.arena = arena, .head = prefix.length + skipped_bytes};
    reader_scan(reader, &prefix, false, gather_host, &self);
    return self.hosts;
}

/* --- slots --- */

static struct store_key down_prefix(const struct plan *plan, enum slot slot)
{
    return add_byte(begin_key("down/", plan->plan_id), slot);
}

static void count_slot(struct apply *apply, struct plan *plan, const struct plan_node *node, bool is_there)
{
    const enum slot slot = node->budget.slot;
    const uint64_t step = is_there ? 1 : (uint64_t)-1;
    if (slot != SLOT_NONE)
        plan->budget.slots[slot] += step;
    if (slot == SLOT_DOWN || slot == SLOT_LOST || slot == SLOT_EXCUSED)
        file_host(apply, down_prefix(plan, slot), node->node_id, is_there);
}

void slot_set(struct apply *apply, struct plan *plan, struct plan_node *node, enum slot slot)
{
    /* A host that has been passed over keeps trying both revisions. That is no progress, and must not hide a stall. */
    const bool is_retry = plan_orders_starts(plan) && node->state == NODE_FAILED &&
                          node->stage == PLAN_STAGE_NONE && slot != SLOT_NONE;
    if (!is_retry && (slot != SLOT_AWAY || node->budget.slot != SLOT_NONE))
        plan->budget.changed_ms = apply->time_ms;
    count_slot(apply, plan, node, false);
    node->budget.slot = slot;
    node->budget.was_down &= slot != SLOT_NONE;
    node->budget.since_ms = slot > SLOT_SWITCHING ? host_moment(apply) : 0;
    count_slot(apply, plan, node, true);
}

struct slot_hosts slot_find_hosts(struct reader reader, const struct plan *plan, enum slot slot,
                                  struct arena *arena)
{
    if (plan->budget.slots[slot] == 0)
        return (struct slot_hosts){.count = 0};
    return gather_hosts(reader, down_prefix(plan, slot), 0, arena);
}

/* --- waiting lists --- */

static struct store_key list_prefix(const struct plan *plan, enum claim list)
{
    return add_byte(begin_key("list/", plan->plan_id), list < CLAIM_PARTNER ? list : CLAIM_PARTNER);
}

static void count_waiting(struct apply *apply, struct plan *plan, const struct plan_node *node, bool is_there)
{
    const struct node_budget *own = &node->budget;
    if (own->list == CLAIM_NONE)
        return;
    plan_counts_of(plan, own->list_stage)->waiting[own->list] += is_there ? 1 : (uint64_t)-1;
    file_host(
        apply,
        add_number(list_prefix(plan, own->list), own->list < CLAIM_PARTNER ? own->list_stage : own->group),
        node->node_id, is_there);
}

bool slot_set_list(struct apply *apply, struct plan *plan, struct plan_node *node, enum claim list,
                   uint64_t group)
{
    struct node_budget *own = &node->budget;
    const uint64_t stage = list == CLAIM_NONE ? 0 : node->stage;
    if (own->list == list && own->list_stage == stage && own->group == group)
        return false;
    count_waiting(apply, plan, node, false);
    own->list = list;
    own->list_stage = stage;
    own->group = group;
    count_waiting(apply, plan, node, true);
    return true;
}

struct slot_hosts slot_find_waiting(struct reader reader, const struct plan *plan, enum claim list,
                                    uint64_t number, struct arena *arena)
{
    if (list >= CLAIM_PARTNER && number == 0)
        return gather_hosts(reader, list_prefix(plan, list), sizeof number, arena);
    const struct store_key prefix = add_number(list_prefix(plan, list), number),
                           limit = store_key_after(&prefix);
    struct gathering next = {.arena = arena, .head = prefix.length};
    if (list < CLAIM_PARTNER && plan->budget.served != NULL) {
        struct store_key first = prefix;
        store_key_append(&first, span_text(plan->budget.served));
        reader_scan_range(reader, &first, &limit, gather_host, &next);
    }
    return next.hosts.count > 0 ? next.hosts : gather_hosts(reader, prefix, 0, arena);
}

/* --- groups --- */

uint64_t group_of(const struct host *host, const char *label)
{
    for (size_t i = 0; label != NULL && i < host->label_count; i++)
        if (strcmp(host->labels[i].key, label) == 0) /* a record takes numbers of 53 bits */
            return 1 + ((span_hash(span_text(label)) >> 1 ^ span_hash(span_text(host->labels[i].value))) &
                        ((UINT64_C(1) << 52) - 1));
    return 0;
}

/* @return the group that it has left; 0: none */
static uint64_t regroup_host(struct apply *apply, struct store_key by_group, struct store_key by_label,
                             const char *label, const char *host_id, uint64_t group)
{
    struct store_key key = add_number(by_label, span_hash(span_text(label)));
    uint8_t packed[sizeof group];
    struct span value;
    store_key_append(&key, span_text(host_id));
    const uint64_t before =
        store_peek(apply->store, &key, &value) && value.bytes == sizeof packed ? get_u64(value.data) : 0;
    if (before == group)
        return 0;
    if (before != 0)
        file_host(apply, add_number(by_group, before), host_id, false);
    if (group == 0) {
        store_delete(apply->store, &key);
        return before;
    }
    put_u64(packed, group);
    store_put(apply->store, &key, span_of(packed, sizeof packed));
    file_host(apply, add_number(by_group, group), host_id, true);
    return before;
}

uint64_t group_set_busy(struct apply *apply, const char *artifact, const char *label, const char *host_id,
                        uint64_t group)
{
    return regroup_host(apply, begin_key("busy/", artifact), begin_key("group/", artifact), label, host_id,
                        group);
}

void group_set_member(struct apply *apply, const char *artifact, const char *label, const char *host_id,
                      uint64_t group)
{
    (void)regroup_host(apply, begin_key("member/", artifact), begin_key("joined/", artifact), label, host_id,
                       group);
}

struct slot_hosts group_find_members(struct reader reader, const char *artifact, uint64_t group,
                                     struct arena *arena)
{
    return gather_hosts(reader, add_number(begin_key("member/", artifact), group), 0, arena);
}

/* A host may have been removed while no plan had this label. */
const char *group_find_busy(struct reader reader, const char *artifact, uint64_t group, const char *host_id,
                            struct arena *arena)
{
    if (group == 0)
        return NULL;
    const struct slot_hosts busy =
        gather_hosts(reader, add_number(begin_key("busy/", artifact), group), 0, arena);
    for (uint32_t i = 0; i < busy.count; i++) {
        const struct store_key key = host_key(busy.ids[i]);
        if (strcmp(busy.ids[i], host_id) != 0 && reader_has(reader, &key))
            return busy.ids[i];
    }
    return NULL;
}
