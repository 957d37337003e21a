#include "fsm/fleet/older/restart_record.h"

#include "fsm/apply.h"
#include "fsm/fleet/older/older.h"
#include "fsm/fleet/settings/settings.h"
#include "fsm/rollout/record/plan.h"
#include "fsm/rollout/record/plan_target.h"
#include <inttypes.h>
#include <string.h>

#define WHY_BYTES_MAX                                                                                        \
    (REASON_BYTES_MAX + PRINCIPAL_BYTES_MAX + NAME_BYTES_MAX + HOST_RESTART_DETAIL_BYTES_MAX)

static const struct field restart_fields[] = {
    ROW(older_restart, request, FIELD_STRUCT, .schema = &restart_request_schema, .required = true),
    ROW(older_restart, restart_id, FIELD_TEXT, .required = true, .max = HOST_OFFER_BYTES),
    ROW(older_restart, started_by, FIELD_TEXT, .required = true, .max = PRINCIPAL_BYTES_MAX),
    ROW(older_restart, phase, FIELD_ENUM, .names = restart_phase_names, .names_count = RESTART_PHASE_COUNT),
    ROW(older_restart, why_stopped, FIELD_TEXT, .max = WHY_BYTES_MAX),
    ROW(older_restart, started_ms, FIELD_TIME),
    ROW(older_restart, updated_ms, FIELD_TIME),
    ROW(older_restart, after, FIELD_NAME),
    ROW(older_restart, all_seen, FIELD_BOOL),
    ROW(older_restart, turns, FIELD_TEXTS, .count_offset = offsetof(struct older_restart, turn_count),
        .max = RESTART_PARALLEL_MAX),
    ROW(older_restart, restarted, FIELD_U64),
    ROW(older_restart, failed, FIELD_STRUCT, .schema = &restart_hosts_schema),
    ROW(older_restart, skipped, FIELD_STRUCT, .schema = &restart_hosts_schema),
    ROW(older_restart, out, FIELD_TEXTS, .count_offset = offsetof(struct older_restart, out_count),
        .max = RESTART_PARALLEL_MAX, .level = ADDED_LATER),
    ROW(older_restart, early, FIELD_TEXTS, .count_offset = offsetof(struct older_restart, early_count),
        .max = RESTART_PARALLEL_MAX, .level = ADDED_LATER),
    ROW(older_restart, is_blocked, FIELD_BOOL, .level = ADDED_LATER),
    ROW(older_restart, excused, FIELD_U64, .level = ADDED_LATER),
    ROW(older_restart, despite_down_ms, FIELD_U64, .level = ADDED_LATER),
    ROW(older_restart, has_stopped_itself, FIELD_BOOL, .level = ADDED_LATER),
    ROW(older_restart, awaits_partner, FIELD_BOOL, .level = ADDED_LATER),
    ROW(older_restart, spared, FIELD_NAME, .level = ADDED_LATER),
    ROW(older_restart, environment, FIELD_NAME, .level = ADDED_LATER),
    ROW(older_restart, is_rolled_back, FIELD_BOOL, .level = ADDED_LATER),
};
const struct schema older_schema = SCHEMA("restart record", struct older_restart, restart_fields);

const char *older_scoped_name(const struct older_restart *self, struct arena *arena)
{
    return self->environment == NULL
               ? self->request.artifact
               : arena_printf(arena, "%s@%s", self->request.artifact, self->environment);
}

struct store_key older_key(const char *name)
{
    return store_key1('Z', span_text(name));
}

struct store_key older_due_key(const char *name)
{
    return store_key1('Q', span_text(name));
}

bool older_read(struct reader reader, const char *name, struct arena *arena, struct older_restart *out)
{
    const struct store_key key = older_key(name);
    return reader_get_record(reader, &key, &older_schema, arena, out);
}

struct older_restarts older_read_all(struct reader reader, const char *artifact, struct arena *arena)
{
    const struct environments environments = environments_read(reader, arena);
    struct older_restarts found = {.all = arena_new(arena, (environments.count + 1) * sizeof *found.all)};
    for (uint32_t i = PRODUCTION; i == PRODUCTION || i < environments.count; i++)
        found.count += older_read(reader, environment_qualify(&environments, i, artifact, arena), arena,
                                  &found.all[found.count]);
    return found;
}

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

static enum restart_stop find_stop(const struct older_restart *self)
{
    return self->phase != RESTART_STOPPED ? STOP_NONE
           : self->is_rolled_back         ? STOP_FOR_GOOD
           : !self->has_stopped_itself    ? STOP_BY_PERSON
           : self->awaits_partner         ? STOP_PARTNER
           : self->despite_down_ms != 0   ? STOP_LAST_HOST
           : self->failed.count > 0       ? STOP_FAILURE
           : self->excused > 0            ? STOP_HOSTS_DOWN
                                          : STOP_PAUSED;
}

struct restart older_summarize(const struct older_restart *self)
{
    return (struct restart){.request = self->request,
                            .restart_id = self->restart_id,
                            .started_by = self->started_by,
                            .environment = self->environment,
                            .phase = self->phase,
                            .stop = find_stop(self),
                            .why_stopped = self->why_stopped,
                            .is_rolled_back = self->is_rolled_back,
                            .may_continue = self->spared != NULL,
                            .started_ms = self->started_ms,
                            .updated_ms = self->updated_ms,
                            .restarted = self->restarted,
                            .failed = self->failed,
                            .skipped = self->skipped};
}

bool older_describe(struct reader reader, const char *name, struct arena *arena, struct restart *out)
{
    struct older_restart self;
    if (!older_read(reader, name, arena, &self))
        return false;
    *out = older_summarize(&self);
    out->current = (struct restart_hosts){
        self.turn_count, arena_new(arena, (self.turn_count + 1) * sizeof *out->current.named),
        self.turn_count};
    for (size_t i = 0; i < self.turn_count; i++) {
        struct arena one;
        arena_init(&one, APPLY_PART_BYTES);
        const struct host_artifact *row =
            host_read_artifact(reader, self.turns[i], self.request.artifact, &one);
        const char *waits = row != NULL ? host_waits(row) : NULL;
        out->current.named[i] =
            (struct restart_named){self.turns[i], waits != NULL ? arena_printf(arena, "%s", waits) : NULL};
        out->is_at_work |= self.phase == RESTART_RUNNING && row != NULL && waits == NULL;
        arena_done(&one);
    }
    return true;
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
    struct arena arena;
    struct bytes packed;
    arena_init(&arena, APPLY_PART_BYTES);
    bytes_init(&packed, 0);
    if (schema_unpack(&older_schema, value, &arena, &self, &damaged) == ERROR_OK &&
        self.phase == RESTART_RUNNING && self.request.revision != NULL && !self.request.is_undo) {
        const struct store_key due = older_due_key(older_scoped_name(&self, &arena));
        self.phase = RESTART_STOPPED;
        self.why_stopped = "the cluster was restored from a backup, and it may have been taken back since";
        schema_pack(&older_schema, &self, &packed);
        kv_batch_put(batch, key, bytes_span(&packed));
        kv_batch_delete(batch, store_key_span(&due));
    }
    bytes_done(&packed);
    arena_done(&arena);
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
