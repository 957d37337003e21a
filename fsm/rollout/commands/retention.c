#include "fsm/rollout/commands/retention.h"

#include <inttypes.h>

#include "base/schema/shape.h"
#include "fsm/fleet/host.h"
#include "fsm/rollout/record/plan_table.h"
#include "fsm/rollout/record/record.h"
#include "fsm/rollout/stages/stages.h"
#include "fsm/rollout/storage/slot_store.h"
#include "fsm/rollout/wanted/pruned.h"
#include "fsm/rollout/wanted/wanted.h"

#define SWEEP_EVERY_MS 3600000u
#define PLAN_UNITS     4u /* for reading and judging a plan */

/* --- the setting --- */

#define KEEP_ROW                                                                                             \
    ROW(retention_setting, keep_seconds, FIELD_U64, .max = RETENTION_SECONDS_MAX,                            \
        .help = "after an ended plan's last change; 0: forever")
#define REASON_ROW ROW(retention_setting, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX)

static const struct field set_fields[] = {KEEP_ROW, REASON_ROW};
static const struct schema set_schema = SCHEMA("retention.set", struct retention_setting, set_fields);

static const struct field setting_fields[] = {
    KEEP_ROW,
    REASON_ROW,
    ROW(retention_setting, changed_by, FIELD_TEXT),
    ROW(retention_setting, changed_ms, FIELD_TIME),
    ROW(retention_setting, sweep_ms, FIELD_U64),
    ROW(retention_setting, last_plan, FIELD_NAME),
    ROW(retention_setting, open_plan, FIELD_NAME),
    ROW(retention_setting, last_host, FIELD_NAME),
    ROW(retention_setting, is_deleting, FIELD_BOOL),
};
static const struct schema setting_schema =
    SCHEMA("retention setting", struct retention_setting, setting_fields);

static const struct field changed_fields[] = {
    SHAPE_COUNT("keep_seconds", .help = "0: forever"),
    SHAPE_TEXT("message"),
};
static const struct schema changed_shape = SHAPE("retention changed", changed_fields);

static struct store_key setting_key(void)
{
    return store_key1('m', span_text("retention"));
}

struct retention_setting retention_read(struct reader reader, struct arena *arena)
{
    const struct store_key key = setting_key();
    struct retention_setting self;
    return reader_get_record(reader, &key, &setting_schema, arena, &self) ? self
                                                                          : (struct retention_setting){0};
}

static void write_setting(struct apply *apply, const struct retention_setting *self)
{
    const struct store_key key = setting_key();
    store_put_record(apply->store, &key, &setting_schema, self);
}

static void close_plan(struct retention_setting *self)
{
    self->open_plan = self->last_host = NULL;
    self->is_deleting = false;
}

const char *retention_say_keep(uint64_t keep_seconds, struct arena *arena)
{
    static const uint64_t units[] = {86400, 3600, 60, 1};
    size_t i = 0;
    while (keep_seconds % units[i] != 0)
        i++;
    return keep_seconds == 0 ? "forever"
                             : arena_printf(arena, "for %" PRIu64 "%c", keep_seconds / units[i], "dhms"[i]);
}

static void set_retention(struct apply *apply, const void *body)
{
    const struct retention_setting *request = body;
    apply_attempt(apply, AUDIT_ROLLOUT, EVENT_RETENTION_SET, "set", "retention", "rollouts", request->reason);
    if (!apply_named(apply, "changing the retention"))
        return;
    struct retention_setting self = retention_read(apply_reader(apply), apply->arena);
    const char *keep = retention_say_keep(request->keep_seconds, apply->arena),
               *previous = retention_say_keep(self.keep_seconds, apply->arena);
    self.keep_seconds = request->keep_seconds;
    self.reason = request->reason;
    self.changed_by = apply->principal;
    self.changed_ms = apply_wall_ms(apply);
    self.sweep_ms = apply->time_ms;
    self.last_plan = NULL;
    if (!self.is_deleting) /* no plan is left half deleted */
        close_plan(&self);
    write_setting(apply, &self);
    apply_record_attempt(apply, (struct field_pair[]){{"keep", keep}, {"previous", previous}}, 2);
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 2);
    value_u64(answer, "keep_seconds", self.keep_seconds);
    value_text(
        answer, "message",
        arena_printf(apply->arena, "Ended rollouts keep their host records %s. Before: %s.", keep, previous));
}

const struct command_type retention_set_command = {
    .number = 202,
    .name = "retention.set",
    .schema = &set_schema,
    .handler = set_retention,
    .answer = &changed_shape,
    .permission = PERMISSION_PRUNE_AUDIT,
    .previews = PREVIEWS_MESSAGE,
    .safety = COMMAND_TERMINAL,
};

/* --- what may go --- */

static bool is_followed(struct reader reader, const struct plan *plan)
{
    const char *plan_ids[PLAN_STARTED_MAX];
    if (plan_is_under_way(plan) || plan->due_ms != 0)
        return true;
    for (uint32_t i = plan_started(reader, plan->artifact.name, plan->arena, PLAN_STARTED_MAX, plan_ids);
         i > 0; i--)
        if (version_same(plan_ids[i - 1], plan->plan_id))
            return true;
    return false;
}

enum retention_state retention_judge_plan(struct reader reader, const struct plan *plan,
                                          uint64_t keep_seconds, uint64_t now_ms)
{
    if (plan->node_count == 0 || plan_stages_flags(plan)) /* a flag plan deletes its own */
        return RETENTION_EMPTY;
    if (pruned_at_ms(reader, plan) != 0)
        return RETENTION_PRUNED;
    if (is_followed(reader, plan))
        return RETENTION_FOLLOWED;
    return keep_seconds == 0 || plan->updated_ms + keep_seconds * 1000 > now_ms ? RETENTION_RECENT
                                                                                : RETENTION_EXPIRED;
}

enum row_use { ROW_UNUSED, ROW_HAS_VERSION, ROW_WITHOUT_AGENT };

static enum row_use find_use(struct apply *apply, const struct plan *plan, const struct plan_node *node)
{
    struct host host;
    if (node->state == NODE_SUPERSEDED)
        return ROW_UNUSED;
    if (!host_read(apply_reader(apply), node->node_id, apply->arena, &host))
        return node->ran || node->failed_ms != 0 ? ROW_UNUSED /* it had an agent, and was removed */
                                                 : ROW_WITHOUT_AGENT;
    const struct host_artifact *row = host_artifact(&host, plan->artifact.name);
    return row != NULL && (version_same(row->plan_id, plan->plan_id) ||
                           version_same(host_version_on(row), plan->artifact.version))
               ? ROW_HAS_VERSION
               : ROW_UNUSED;
}

/* --- the sweep --- */

static void spend_units(struct apply *apply, uint32_t units, uint32_t *budget)
{
    plan_spend(apply, units, store_entry_bytes(apply->store), budget);
}

/* The counts by state stay: they are the plan's outcome. */
static void delete_row(struct apply *apply, struct plan *plan, struct plan_node *node)
{
    const struct store_key key = plan_node_key(plan->plan_id, node->node_id),
                           by_state = plan_state_key(plan->plan_id, node->state, node->stage, node->node_id);
    plan_proof_stop(apply, plan, node);
    plan_node_expose(apply, plan, node, false);
    if (node->budget.slot != SLOT_NONE)
        slot_set(apply, plan, node, SLOT_NONE);
    (void)slot_set_list(apply, plan, node, CLAIM_NONE, 0);
    store_delete(apply->store, &key);
    store_delete(apply->store, &by_state);
}

/* @return false: the host needs the plan, which keeps all of its records */
static bool sweep_row(struct apply *apply, struct plan *plan, const char *host_id, bool is_deleting,
                      uint32_t *budget)
{
    struct apply_part part;
    struct plan_node node;
    enum row_use use = ROW_UNUSED;
    apply_part_begin(apply, &part);
    if (plan_node_read(apply_reader(apply), plan, host_id, apply->arena, &node)) {
        use = find_use(apply, plan, &node);
        if (is_deleting && use != ROW_WITHOUT_AGENT) /* such a host may have returned since the check */
            delete_row(apply, plan, &node);
        spend_units(apply, plan_node_cost(&node), budget);
    }
    apply_part_end(apply, &part);
    return is_deleting || use == ROW_UNUSED;
}

/* From this entry on, views say that the records are gone. */
static void begin_deleting(struct apply *apply, struct retention_setting *self, const struct plan *plan,
                           uint32_t *budget)
{
    struct destinations where = {0};
    if (plan->phase != PLAN_COMPLETED) {
        where =
            destinations_find(apply_reader(apply), plan, DESTINATIONS_ALL, DESTINATIONS_UNITS, apply->arena);
        spend_units(apply, DESTINATIONS_UNITS, budget);
    }
    pruned_write(apply, plan, &where);
    plan_record(apply, plan, NULL, EVENT_ROLLOUT_PLAN_PRUNED, "prune", NULL, "hosts",
                apply_number(apply, plan->node_count), "artifact", plan->artifact.name, "version",
                plan->artifact.version, NULL);
    self->is_deleting = true;
    self->last_host = NULL;
}

/* Searching behind the last name skips the keys that were deleted. @param last  NULL: from the first */
static uint32_t find_names_after(struct apply *apply, struct store_key prefix, const char *last,
                                 uint32_t count_max, const char **names)
{
    const struct store_key limit = store_key_after(&prefix);
    struct store_key first = prefix;
    store_key_append(&first, span_text(last != NULL ? last : ""));
    store_key_append_u8(&first, 0);
    return plan_node_ids(apply, &first, &limit, prefix.length, apply->arena, count_max, names);
}

static void sweep_rows(struct apply *apply, struct retention_setting *self, struct plan *plan,
                       uint32_t *budget)
{
    const char *host_ids[64];
    const uint32_t count = find_names_after(apply, plan_node_key(plan->plan_id, ""), self->last_host,
                                            sizeof host_ids / sizeof host_ids[0], host_ids);
    if (count == 0 && self->is_deleting)
        close_plan(self);
    else if (count == 0)
        begin_deleting(apply, self, plan, budget);
    for (uint32_t i = 0; self->open_plan != NULL && *budget != 0 && i < count; i++) {
        self->last_host = host_ids[i];
        if (!sweep_row(apply, plan, host_ids[i], self->is_deleting, budget))
            close_plan(self);
    }
    if (self->is_deleting)
        plan_write(apply, plan);
}

/* Ages count from the sweep's beginning, so a plan that changes while its hosts are checked is recent again. */
static void sweep_plan(struct apply *apply, struct retention_setting *self, uint32_t *budget)
{
    const struct reader reader = apply_reader(apply);
    struct apply_part part;
    struct plan plan;
    apply_part_begin(apply, &part);
    if (plan_read_alone(reader, self->open_plan, apply->arena, &plan) &&
        (self->is_deleting ||
         retention_judge_plan(reader, &plan, self->keep_seconds, self->sweep_ms) == RETENTION_EXPIRED))
        sweep_rows(apply, self, &plan, budget);
    else
        close_plan(self);
    if (self->last_host != NULL)
        self->last_host = arena_printf(part.outer, "%s", self->last_host);
    apply_part_end(apply, &part);
    spend_units(apply, PLAN_UNITS, budget);
}

static bool is_sweeping(const struct apply *apply, const struct retention_setting *self)
{
    return self->sweep_ms != 0 && self->sweep_ms <= apply->time_ms;
}

void retention_tick(struct apply *apply)
{
    struct retention_setting self = retention_read(apply_reader(apply), apply->arena);
    uint32_t budget = RETENTION_TICK_UNITS;
    if (!is_sweeping(apply, &self))
        return;
    if (self.last_plan == NULL) /* it may begin later than planned */
        self.sweep_ms = apply->time_ms;
    while (budget > 0 && is_sweeping(apply, &self) && !store_failed(apply->store)) {
        if (self.open_plan != NULL) {
            sweep_plan(apply, &self, &budget);
        } else if (self.keep_seconds == 0) {
            self.sweep_ms = 0;
        } else {
            if (find_names_after(apply, plan_key(""), self.last_plan, 1, &self.open_plan) == 0)
                self.sweep_ms = apply->time_ms + SWEEP_EVERY_MS;
            self.last_plan = self.open_plan;
        }
    }
    write_setting(apply, &self);
}

uint64_t retention_next_deadline_ms(struct view *view)
{
    SCOPED_ARENA(arena, NODE_ARENA_BYTES);
    const uint64_t sweep_ms = retention_read(view_reader(view), &arena).sweep_ms;
    return sweep_ms;
}
