/* What users were told of a state, as a JSON object of texts. Two states are compared by it. */
#pragma once

#include "support/fsm_fixture.h"

#include "fsm/flags/flag.h"
#include "fsm/flags/kill_switch.h"
#include "fsm/fleet/restart.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/storage/storage.h"

struct facts {
    struct reader reader;
    struct arena arena;
    json_t *all;
};

static inline void facts_add(struct facts *self, const char *kind, const char *name, const char *value)
{
    json_object_set_new(self->all, arena_printf(&self->arena, "%s %s", kind, name), json_string(value));
}

static inline const char *facts_hex(struct facts *self, struct span bytes)
{
    char *text = arena_new(&self->arena, 2 * bytes.bytes + 1);
    hex_encode(bytes.data, bytes.bytes, text);
    return text;
}

static inline void facts_add_plan(struct facts *self, const char *plan_id)
{
    struct plan plan;
    assert_true(plan_read_alone(self->reader, plan_id, &self->arena, &plan));
    facts_add(self, "plan", plan_id,
              arena_printf(&self->arena, "%s%s%s%s", plan_phase_names[plan.phase],
                           plan_halted(&plan) ? ", halted" : "", plan.budget.is_paused ? ", paused" : "",
                           plan.revert.state == REVERT_KEPT ? ", kept" : ""));
    facts_add(self, "stage", plan_id, plan.started ? plan_current_stage_id(&plan) : "");
}

/* An agent reports again whatever its record lacks. Any other host has reported once. */
static inline void facts_add_node(struct facts *self, const char *plan_id, const char *node_id)
{
    const struct store_key host = host_key(node_id);
    struct plan plan;
    struct plan_node node;
    if (reader_has(self->reader, &host) || !plan_read_alone(self->reader, plan_id, &self->arena, &plan))
        return;
    assert_true(plan_node_read(self->reader, &plan, node_id, &self->arena, &node));
    if (node.state == NODE_REVERTED || node.state == NODE_REVERT_FAILED)
        facts_add(self, "revert", arena_printf(&self->arena, "%s/%s", plan_id, node_id),
                  node_state_names[node.state]);
}

/* The releases that a host is told to switch to now. */
static inline void facts_add_host(struct facts *self, const char *name)
{
    struct host host;
    assert_true(host_read(self->reader, name, &self->arena, &host));
    for (const struct host_artifact *row = host.artifacts; row < host.artifacts + host.artifact_count; row++)
        if (row->version != NULL && row->action == HOST_ACTIVATE && !row->holds_offer &&
            !text_same(row->version, host_version_on(row)) && host_end_of(row, &row->told) == HOST_UNDECIDED)
            facts_add(self, "offer", arena_printf(&self->arena, "%s/%s", name, row->told.name), row->version);
}

static inline bool facts_visit(void *context, struct span key, struct span value)
{
    struct facts *self = context;
    struct flag flag;
    struct kill_switch kill_switch;
    struct restart restart;
    arena_clear(&self->arena);
    const char *name = arena_text(&self->arena, (const char *)key.data + 1, key.bytes - 1);
    switch (*(const char *)key.data) {
    case 'p':
        facts_add_plan(self, name);
        break;
    case 'n':
        facts_add_node(self, name, name + strlen(name) + 1);
        break;
    case 'h':
        facts_add_host(self, name);
        break;
    case 'f':
        assert_true(flag_read(self->reader, name, &self->arena, &flag));
        facts_add(self, "flag", name, facts_hex(self, flag.value.bytes > 0 ? flag.value : flag.fallback));
        break;
    case 'k':
        assert_true(kill_switch_read(self->reader, name, &self->arena, &kill_switch));
        facts_add(self, "switch", name, kill_switch.active ? "active" : "inactive");
        break;
    case 'Z':
        assert_true(restart_read(self->reader, name, &self->arena, &restart));
        facts_add(self, "restart", name, restart_phase_names[restart.phase]);
        break;
    case 'g':
        facts_add(self, "roles", name, facts_hex(self, value));
        break;
    default:
        facts_add(self, "credential", facts_hex(self, key), "valid");
    }
    return true;
}

/** A new reference. */
static inline json_t *facts_of(struct fsm *fsm)
{
    struct facts self = {.reader = {.store = fsm_store(fsm)}, .all = json_object()};
    arena_init(&self.arena, 64u << 20);
    for (const char *prefix = "pnhfkZgC"; *prefix != '\0'; prefix++) {
        const struct store_key all = store_key1(*prefix, span_of(NULL, 0));
        reader_scan(self.reader, &all, false, facts_visit, &self);
    }
    facts_add(&self, "trail", "hash",
              facts_hex(&self, span_of(reader_meta(self.reader)->audit_hash, DIGEST_BYTES)));
    arena_done(&self.arena);
    return self.all;
}
