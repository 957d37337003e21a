/* The nodes of a plan as readers see them: one, a page of them, and those with trouble first. */
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/output.h"
#include "base/schema/json_text.h"
#include "fsm/fleet/adoption.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"
#include "fsm/rollout/view/pending.h"
#include "fsm/rollout/view/plan_view.h"
#include "fsm/rollout/wanted/pruned.h"
#include "fsm/rollout/wanted/wanted.h"

#define VIEW_ARENA_BYTES (16u * 1024u * 1024u)

/* Why a host waits with the plan's offer is in its own record only: the plan isn't written for it. */
static const char *detail_of(struct view *view, const struct plan *plan, const struct plan_node *node,
                             struct arena *arena)
{
    const bool is_late = node->state == NODE_FAILED && node->late_ms != 0;
    struct host host;
    if ((node->state != NODE_OFFERED && node->state != NODE_REVERT_OFFERED && !is_late) ||
        !host_read(view_reader(view), node->node_id, arena, &host))
        return node->detail;
    if (host.followed != NULL && adoption_read(view_reader(view), host.followed).is_adopted)
        return host.memory.flags_differ
                   ? "it is adopted, but its flags differ: autonomy fleet adopt --dry-run"
                   : "it is adopted, but still ahead of the cluster: autonomy fleet adopt --dry-run";
    if (host.followed != NULL)
        return arena_printf(
            arena, "it follows another cluster: autonomy fleet adopt %s --reason \"restored from a backup\"",
            host.followed);
    if (node->state == NODE_REVERT_OFFERED)
        return node->detail;
    const struct host_artifact *row = host_artifact(&host, plan->artifact.name);
    const char *waits = row != NULL && version_same(row->plan_id, plan->plan_id) ? host_waits(row) : NULL;
    return waits == NULL                 ? node->detail
           : node->state == NODE_OFFERED ? waits
                                         : arena_printf(arena, "%s; %s", node->detail, waits);
}

json_t *plan_node_json(struct view *view, const struct plan *plan, const struct plan_node *node)
{
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const char *stage_id = node->stage < plan->stage_count ? plan->stages[node->stage].spec.stage_id : NULL;
    json_t *object =
        json_pack("{s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:b, s:s*}", "node_id", node->node_id, "state",
                  node_state_names[node->state], "stage_id", json_of_text(stage_id), "version",
                  json_of_text(node->version), "detail", json_of_text(detail_of(view, plan, node, &arena)),
                  "activated_at", json_of_time(node->activated_ms), "updated_at",
                  json_of_time(node->updated_ms), "silent", plan_node_silent(plan, node), "output",
                  output_find(node->detail) != NULL ? output_take(node->detail) : node->output);
    return view_shown(view, object, "node", node->node_id);
}

/* --- in a plan's description --- */

static bool has_trouble(const struct plan_node *node)
{
    return node->state == NODE_FAILED || node->state == NODE_REVERT_FAILED ||
           node->state == NODE_REVERT_OFFERED;
}

struct node_walk {
    struct view *view;
    const struct plan *plan;
    json_t *nodes;
    size_t nodes_max, head;
    bool more;
};

static bool take_node(struct node_walk *walk, const struct plan_node *node)
{
    if (json_array_size(walk->nodes) >= walk->nodes_max) {
        walk->more = true;
        return false;
    }
    json_array_append_new(walk->nodes, plan_node_json(walk->view, walk->plan, node));
    return true;
}

static bool visit_node(void *context, struct span key, struct span value)
{
    struct node_walk *walk = context;
    struct plan_node node;
    (void)key;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    bool good = plan_node_unpack(view_reader(walk->view), walk->plan, value, &arena, &node);
    if (good && !has_trouble(&node)) /* those are listed first */
        good = take_node(walk, &node);
    return good;
}

static bool visit_state(void *context, struct span key, struct span value)
{
    struct node_walk *walk = context;
    struct plan_node node;
    (void)value;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const char *node_id = arena_text(&arena, (const char *)key.data + walk->head, key.bytes - walk->head);
    return plan_node_read(view_reader(walk->view), walk->plan, node_id, &arena, &node) &&
           take_node(walk, &node);
}

json_t *plan_nodes_json(struct view *view, const struct plan *plan, size_t nodes_max, bool *more)
{
    static const uint32_t troubles[] = {NODE_REVERT_FAILED, NODE_FAILED, NODE_REVERT_OFFERED};
    struct node_walk walk = {.view = view, .plan = plan, .nodes = json_array(), .nodes_max = nodes_max};
    const struct store_key all = plan_node_key(plan->plan_id, "");
    for (size_t i = 0; !walk.more && i < sizeof troubles / sizeof troubles[0]; i++) {
        const struct store_key prefix = plan_state_prefix(plan->plan_id, troubles[i]);
        walk.head = prefix.length + 2; /* behind the stage */
        view_scan(view, &prefix, false, visit_state, &walk);
    }
    if (!walk.more)
        view_scan(view, &all, false, visit_node, &walk);
    *more = walk.more;
    return walk.nodes;
}

/* --- whom a plan waits for --- */

#define NAMED_MAX 5u

struct naming {
    struct view *view;
    const struct plan *plan;
    struct arena *arena;
    size_t head;
    uint32_t count, looks;
    const char *names;
};

static bool name_awaited(void *context, struct span key, struct span value)
{
    struct naming *self = context;
    struct plan_node node;
    (void)value;
    SCOPED_ARENA(one, NODE_ARENA_BYTES);
    const char *node_id = arena_text(&one, (const char *)key.data + self->head, key.bytes - self->head);
    if (plan_node_read(view_reader(self->view), self->plan, node_id, &one, &node) &&
        (node.state != NODE_ACTIVATED || node.unproven)) {
        const char *detail = detail_of(self->view, self->plan, &node, &one),
                   *why = text_given(detail) ? arena_printf(&one, " (%s)", detail) : "";
        self->names =
            arena_printf(self->arena, "%s%s%s%s", self->names, self->count++ == 0 ? "" : ", ", node_id, why);
    }
    return self->count < NAMED_MAX && --self->looks > 0;
}

static void name_nodes(struct naming *self, const struct store_key *prefix, size_t head)
{
    self->head = head;
    if (self->count < NAMED_MAX && self->looks > 0)
        view_scan(self->view, prefix, false, name_awaited, self);
}

/* @return how many there are in all */
static uint64_t name_unanswered(struct naming *self, uint64_t stage)
{
    static const uint32_t states[] = {NODE_OFFERED, NODE_PENDING, NODE_ACTIVATED};
    const struct plan_counts *counts = &self->plan->stages[stage].counts;
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
        const struct store_key prefix = plan_state_key(self->plan->plan_id, states[i], stage, "");
        if (states[i] != NODE_ACTIVATED || counts->unproven > 0)
            name_nodes(self, &prefix, prefix.length);
    }
    return counts->state[NODE_OFFERED] + counts->state[NODE_PENDING] + counts->unproven;
}

const char *plan_awaited_names(struct view *view, const struct plan *plan, uint32_t *looks,
                               struct arena *arena)
{
    struct naming naming = {.view = view, .plan = plan, .arena = arena, .looks = *looks, .names = ""};
    const struct plan_stage *stage = &plan->stages[plan->current];
    uint64_t all = 0;
    if (plan->revert.state == REVERT_RUNNING) {
        const struct store_key prefix = plan_state_prefix(plan->plan_id, NODE_REVERT_OFFERED);
        name_nodes(&naming, &prefix, prefix.length + 2); /* behind the stage */
        all = plan_sum(plan, NODE_REVERT_OFFERED);
    } else if (stage->phase == STAGE_OPEN &&
               (plan->current + 1 == plan->stage_count || stage_gate(stage, GATE_HEALTH) != NULL ||
                stage_gate(stage, GATE_SUCCESS_RATIO) != NULL)) {
        all = name_unanswered(&naming, plan->current);
    }
    *looks = naming.looks;
    return naming.count == 0 ? NULL
           : naming.count < all
               ? arena_printf(arena, "%s and %" PRIu64 " more", naming.names, all - naming.count)
               : naming.names;
}

/* --- by themselves --- */

struct listed {
    const struct plan *plan;
    size_t head; /* of a state's key; 0: the value is the node */
};

static json_t *listed_item(void *context, struct view *view, struct span key, struct span value,
                           struct arena *arena)
{
    const struct listed *listed = context;
    struct plan_node node;
    if (listed->head == 0)
        return plan_node_unpack(view_reader(view), listed->plan, value, arena, &node)
                   ? plan_node_json(view, listed->plan, &node)
                   : NULL;
    const char *node_id = arena_text(arena, (const char *)key.data + listed->head, key.bytes - listed->head);
    return plan_node_read(view_reader(view), listed->plan, node_id, arena, &node)
               ? plan_node_json(view, listed->plan, &node)
               : NULL;
}

static enum error_code check_unpruned(struct view *self, const struct plan *plan, struct error *error)
{
    return pruned_at_ms(view_reader(self), plan) == 0
               ? view_result(self, error)
               : error_set(error, ERROR_NOT_FOUND,
                           PRUNED_FORMAT "; its counts remain: autonomy rollout status %s", plan->plan_id,
                           plan->plan_id);
}

static enum error_code list_nodes(struct view *self, const struct plan *plan, uint32_t state,
                                  const struct page *page, struct json_t **out, struct error *error)
{
    struct listed listed = {.plan = plan};
    struct store_key prefix = plan_node_key(plan->plan_id, "");
    if (state != NODE_STATE_COUNT) {
        prefix = plan_state_prefix(plan->plan_id, state);
        listed.head = prefix.length + 2; /* behind the stage */
    }
    const bool is_pending = pending_in_plan(view_reader(self), plan);
    const enum error_code code = view_page(self, &prefix, page, listed_item, &listed, out, error);
    if (code == ERROR_OK)
        json_object_set_new(*out, "pending", json_boolean(is_pending));
    return code;
}

/* @param out  NODE_STATE_COUNT: any */
static enum error_code parse_state(const char *text, uint32_t *out, struct error *error)
{
    *out = NODE_STATE_COUNT;
    if (!text_given(text))
        return ERROR_OK;
    for (uint32_t i = 0; i < NODE_STATE_COUNT; i++)
        if (strcmp(node_state_names[i], text) == 0)
            *out = i;
    return *out != NODE_STATE_COUNT
               ? ERROR_OK
               : error_set(error, ERROR_INVALID, "state: \"%.64s\" isn't a state of a host", text);
}

enum error_code view_plan_nodes(struct view *self, const char *plan_id, const char *state,
                                const struct page *page, struct json_t **out, struct error *error)
{
    struct plan plan;
    uint32_t wanted;
    enum error_code code = parse_state(state, &wanted, error);
    if (code != ERROR_OK)
        return code;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    code = plan_find(self, plan_id, &arena, &plan, error);
    if (code == ERROR_OK)
        code = check_unpruned(self, &plan, error);
    if (code == ERROR_OK)
        code = list_nodes(self, &plan, wanted, page, out, error);
    return code;
}

enum error_code view_plan_node(struct view *self, const char *plan_id, const char *node_id,
                               struct json_t **out, struct error *error)
{
    struct plan plan;
    struct plan_node node;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    enum error_code code = plan_find(self, plan_id, &arena, &plan, error);
    if (code == ERROR_OK && name_valid(node_id) &&
        plan_node_read(view_reader(self), &plan, node_id, &arena, &node))
        *out = plan_node_json(self, &plan, &node);
    else if (code == ERROR_OK && (code = check_unpruned(self, &plan, error)) == ERROR_OK)
        code = error_set(error, ERROR_NOT_FOUND, "plan \"%s\" has no host \"%.128s\"", plan_id, node_id);
    return code;
}

enum error_code view_artifact_plan(struct view *self, const char *artifact, uint64_t now_ms,
                                   struct json_t **out, struct error *error)
{
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const char *plan_id = name_valid(artifact) ? plan_newest(view_reader(self), artifact, &arena) : NULL;
    enum error_code code = view_result(self, error);
    if (code == ERROR_OK && plan_id == NULL)
        code = error_set(error, ERROR_NOT_FOUND, "no plan of artifact \"%.128s\" has started", artifact);
    if (code == ERROR_OK)
        code = view_plan_at(self, plan_id, now_ms, out, error);
    return code;
}
