#include "fsm/fleet/stored/restart_record.h"

#include "fsm/apply.h"
#include "fsm/fleet/host_status.h"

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
        SCOPED_ARENA(one, APPLY_PART_BYTES);
        const struct host_artifact *row =
            host_read_artifact(reader, self.turns[i], self.request.artifact, &one);
        const char *waits = row != NULL ? host_waits(row) : NULL;
        out->current.named[i] =
            (struct restart_named){self.turns[i], waits != NULL ? arena_printf(arena, "%s", waits) : NULL};
        out->is_at_work |= self.phase == RESTART_RUNNING && row != NULL && waits == NULL;
    }
    return true;
}
