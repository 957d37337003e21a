/* Lifts a stored state to the floor: its level, and then each finished migration that it lacks. */
#include "fsm/cluster/leadership.h"
#include "fsm/cluster/migration_internal.h"
#include "fsm/commands.h"
#include "fsm/fsm_internal.h"
#include "fsm/retired/change.h"
#include "fsm/retired/plan_migrate.h"
#include "fsm/retired/retired.h"

/* Not fuzzed. Input: the node's own log, read by the decoder of commands */

#define COMMAND_ARENA_BYTES (16u << 20)

/* In the order of their schemas. The last one leads to SCHEMA_FLOOR. */
static const struct migration migrations[] = {
    {.schema = 2, .prefixes = "pn", .step = 64, .move = retired_file_plan_record},
};

bool retired_is_state(struct fsm *fsm)
{
    const struct store_meta *meta = store_meta(fsm_store(fsm));
    return meta->audit_seq != 0 && (meta->level < LEVEL_FLOOR || meta->schema < SCHEMA_FLOOR);
}

bool retired_is_founding(struct fsm *fsm, const struct entry *entry)
{
    struct command command;
    if (store_meta(fsm_store(fsm))->audit_seq != 0 || entry->type != ENTRY_COMMAND)
        return false;
    SCOPED_ARENA(arena, COMMAND_ARENA_BYTES);
    return command_decode(entry->data, &arena, &command, NULL) == ERROR_OK &&
           command.type == &leader_elected_command &&
           ((const struct leader_elected *)command.body)->level < LEVEL_FLOOR;
}

/* The earlier release may have begun this migration. Moving a record twice does no harm, so its progress is dropped. */
static void finish_migration(struct apply *apply, const struct migration *migration)
{
    const struct store_key progress = store_key1('m', span_text("migration"));
    store_delete(apply->store, &progress);
    store_meta(apply->store)->schema = migration->schema;
}

/* Each step is written on its own, so memory doesn't grow with the state. */
static enum error_code run_migration(struct fsm *fsm, const struct migration *migration, struct error *error)
{
    struct store_key cursor = {0};
    enum error_code code = ERROR_OK;
    for (bool continues = true; continues && code == ERROR_OK;) {
        struct retired_change change;
        struct migration_rows rows;
        retired_change_begin(&change, fsm);
        migration_gather(apply_reader(&change.apply), &change.arena, migration, store_key_span(&cursor),
                         &rows);
        for (uint32_t i = 0; i < rows.count; i++)
            migration->move(&change.apply, rows.keys[i], rows.values[i]);
        continues = migration_goes_on(migration, &rows, &cursor);
        if (!continues)
            finish_migration(&change.apply, migration);
        code = retired_change_end(&change, error);
    }
    return code;
}

enum error_code retired_lift(struct fsm *fsm, struct error *error)
{
    struct store_meta *meta = store_meta(fsm_store(fsm));
    if (!retired_is_state(fsm))
        return ERROR_OK;
    meta->level = LEVEL_FLOOR;
    enum error_code code = store_meta_write(fsm_store(fsm), error);
    for (size_t i = 0; i < sizeof migrations / sizeof migrations[0] && code == ERROR_OK; i++)
        if (meta->schema < migrations[i].schema)
            code = run_migration(fsm, &migrations[i], error);
    return code;
}
