/* Runs a migration on a copy of the state. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "fsm/cluster/migration_internal.h"
#include "fsm/fsm_internal.h"

#define ARENA_BYTES (16u * 1024u * 1024u)

/* The level is raised, too: a rehearsal comes before the raise, while everything can still be taken back. */
static void rehearse_begin(struct fsm *copy, struct rehearsing *self)
{
    struct store_meta *meta = store_meta(fsm_store(copy));
    self->begun = true;
    self->from = meta->schema;
    self->to = FSM_SCHEMA;
    while (self->checking < fsm_build.migration_count &&
           fsm_build.migrations[self->checking].schema <= self->from)
        self->checking++; /* it was done before */
    self->index = meta->index;
    hex_encode(meta->digest, DIGEST_BYTES, self->digest);
    meta->level = FSM_LEVEL;
}

static enum error_code open_next(struct store *store, struct error *error)
{
    store_begin(store);
    store_entry_begin(store);
    migration_open(store, &(struct migration_run){.schema = store_meta(store)->schema + 1ull});
    (void)store_entry_end(store);
    store_meta(store)->index++; /* as if an entry had said so */
    return store_commit(store, error);
}

static enum error_code apply_tick(struct fsm *copy, struct error *error)
{
    static const uint64_t no_plan_is_stuck = 0; /* the one field of its body */
    const struct store_meta *meta = store_meta(fsm_store(copy));
    struct result result;
    SCOPED_BYTES(command, 0);
    enum error_code code =
        command_encode(&tick_command, "", "rehearsal", meta->time_ms, &no_plan_is_stuck, &command, error);
    if (code == ERROR_OK) {
        const struct entry entry = {.index = meta->index + 1,
                                    .term = meta->term,
                                    .type = ENTRY_COMMAND,
                                    .data = bytes_span(&command)};
        code = fsm_apply(copy, &entry, 1, &result, error);
    }
    return code;
}

static enum error_code migrate_step(struct fsm *copy, struct arena *arena, struct error *error)
{
    struct store *store = fsm_store(copy);
    struct migration_run run;
    const struct reader reader = {.store = store};
    return migration_run_get(reader, arena, &run) ? apply_tick(copy, error) : open_next(store, error);
}

/* The next records of the migration that is looked at. */
static enum error_code check_rows(struct view *view, struct rehearsing *self, struct arena *arena,
                                  struct error *error)
{
    const struct migration *migration = &fsm_build.migrations[self->checking];
    const struct reader reader = view_reader(view);
    struct migration_rows rows;
    migration_gather(reader, arena, migration, store_key_span(&self->cursor), &rows);
    for (uint32_t i = 0; i < rows.count; i++)
        if (!migration->holds(reader, arena, rows.keys[i], rows.values[i]))
            return error_set(error, ERROR_CORRUPT, "schema %u: the record %.*s is not in its new form",
                             migration->schema, (int)rows.keys[i].bytes, (const char *)rows.keys[i].data);
    self->records += rows.count;
    if (!migration_goes_on(migration, &rows, &self->cursor))
        self->checking++;
    return view_result(view, error);
}

enum error_code rehearse_step(struct fsm *copy, struct rehearsing *self, struct error *error)
{
    enum error_code code = ERROR_OK;
    if (!self->begun)
        rehearse_begin(copy, self);
    SCOPED_ARENA(arena, ARENA_BYTES);
    if (store_meta(fsm_store(copy))->schema < self->to) {
        code = migrate_step(copy, &arena, error);
    } else if (self->checking < fsm_build.migration_count && self->from < self->to) {
        struct view *view = view_open(copy);
        code = check_rows(view, self, &arena, error);
        view_close(view);
    } else {
        self->done = true;
    }
    self->stalled = code == ERROR_BUSY;
    if (self->stalled) {
        *error = (struct error){0};
        code = ERROR_OK;
    }
    return code;
}
