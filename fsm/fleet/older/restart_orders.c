/* What other parts of the state machine read of the engine's orders, and the few changes that they make to them. */
#include <inttypes.h>

#include "fsm/apply.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/plan.h"

bool older_read_turn(struct reader reader, const struct host_artifact *row, struct arena *arena,
                     struct older_restart *out)
{
    const struct older_restarts found = older_read_all(reader, row->told.name, arena);
    for (uint32_t i = 0; i < found.count; i++)
        if (text_same(found.all[i].restart_id, row->restart_id)) {
            *out = found.all[i];
            return true;
        }
    return false;
}

struct older_order older_read_order(struct reader reader, const struct host_artifact *row,
                                    struct arena *arena)
{
    struct older_restart self;
    if (row->restart_id == NULL || reader_meta(reader)->level >= LEVEL_8 ||
        !older_read_turn(reader, row, arena, &self))
        return (struct older_order){.is_due = false};
    const struct restart_request *request = &self.request;
    const bool is_later =
        request->revision != NULL && self.restarted > 0 && request->healthy_seconds > SETTINGS_LATER_SECONDS;
    return (struct older_order){.is_due = self.phase == RESTART_RUNNING,
                                .revision = request->revision,
                                .healthy_seconds =
                                    is_later ? SETTINGS_LATER_SECONDS : request->healthy_seconds,
                                .awaits_rate = self.restarted == 0,
                                .is_urgent = request->is_undo};
}

void older_wake(struct apply *apply, const char *artifact)
{
    struct apply_part part;
    apply_part_begin(apply, &part);
    const struct older_restarts found = older_read_all(apply_reader(apply), artifact, apply->arena);
    for (const struct older_restart *each = found.all; each < found.all + found.count; each++) {
        const struct store_key due = older_due_key(older_scoped_name(each, apply->arena));
        if (each->is_blocked && each->phase == RESTART_RUNNING)
            store_put(apply->store, &due, span_of(NULL, 0));
    }
    apply_part_end(apply, &part);
}

static bool stop_restored_change(void *batch, struct span key, struct span value)
{
    struct older_restart self = {0};
    struct error damaged = {0}; /* reported when the record is next read */
    SCOPED_ARENA(arena, APPLY_PART_BYTES);
    SCOPED_BYTES(packed, 0);
    if (schema_unpack(&older_schema, value, &arena, &self, &damaged) == ERROR_OK &&
        self.phase == RESTART_RUNNING && self.request.revision != NULL && !self.request.is_undo) {
        const struct store_key due = older_due_key(older_scoped_name(&self, &arena));
        self.phase = RESTART_STOPPED;
        self.why_stopped = "the cluster was restored from a backup, and it may have been taken back since";
        schema_pack(&older_schema, &self, &packed);
        kv_batch_put(batch, key, bytes_span(&packed));
        kv_batch_delete(batch, store_key_span(&due));
    }
    return true;
}

void older_prepare_restore(struct view *view, struct kv_batch *batch)
{
    const struct store_key all = older_key("");
    view_scan(view, &all, false, stop_restored_change, batch);
}

/* A restart whose only turn is given already. It is held until a tick finds it a slot in the reader's budget. */
void older_restart_reader(struct apply *apply, const struct plan *plan, const struct host *host,
                          struct host_artifact *row)
{
    const struct environments all = environments_read(apply_reader(apply), apply->arena);
    const char *name = environment_name_in(apply_reader(apply), row->told.name, host->labels,
                                           host->label_count, apply->arena),
               *host_id = host->host_id;
    const struct store_key key = older_key(name);
    struct field_pair label = {all.label, all.count > 0 ? all.names[environment_of_name(&all, name)] : NULL};
    const struct older_restart restart = {
        .environment = environment_suffix(name),
        .request = {.artifact = row->told.name,
                    .labels = &label,
                    .label_count = environment_is_named(&all, host->labels, host->label_count),
                    .reason = arena_printf(apply->arena, "the cross-check of plan %s on %s", plan->plan_id,
                                           host_id),
                    .max_parallel = 1,
                    .healthy_seconds = 1},
        .restart_id = arena_printf(apply->arena, "%" PRIu64 ".%" PRIu64, apply->index, apply->time_ms),
        .started_by = "system",
        .started_ms = apply->time_ms,
        .updated_ms = apply->time_ms,
        .all_seen = true,
        .turns = &host_id,
        .turn_count = 1,
        .is_blocked = true};
    row->restart_id = restart.restart_id;
    row->holds_restart = true;
    store_put_record(apply->store, &key, &older_schema, &restart);
    older_wake(apply, row->told.name);
}
