#include "fsm/cluster/migration.h"

#include <inttypes.h>
#include <string.h>

#include "base/amount.h"
#include "base/check.h"
#include "fsm/answers.h"
#include "fsm/cluster/backup.h"
#include "fsm/cluster/leadership.h"
#include "fsm/cluster/migration_internal.h"
#include "fsm/commands.h"
#include "fsm/fsm_internal.h"

#define STEP_RECORDS_MAX 1024u /* a tick; some milliseconds */
#define STEP_BYTES_MAX   (1024u * 1024u)

static const struct field run_fields[] = {
    ROW(migration_run, schema, FIELD_U64, .required = true, .help = "the schema after the migration"),
    ROW(migration_run, cursor, FIELD_BLOB, .max = sizeof(((struct store_key *)0)->data)),
    ROW(migration_run, records, FIELD_U64, .help = "that are done"),
    {.name = "started_at", .type = FIELD_TIME, .offset = offsetof(struct migration_run, started_ms)},
    ROW(migration_run, actor, FIELD_TEXT, .max = PRINCIPAL_BYTES_MAX),
    ROW(migration_run, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
};
/* Not fuzzed as "migration": only the state machine writes it; test_migration.c reads it */
const struct schema migration_run_schema = SCHEMA("migration", struct migration_run, run_fields);

static const struct field rehearsal_fields[] = {
    ROW(rehearsal, from, FIELD_U64, .required = true, .help = "schema"),
    ROW(rehearsal, to, FIELD_U64, .required = true, .help = "schema"),
    ROW(rehearsal, index, FIELD_U64, .required = true, .help = "of the state that was copied"),
    ROW(rehearsal, digest, FIELD_TEXT, .required = true, .max = 2 * DIGEST_BYTES,
        .help = "of that state, as hex"),
    ROW(rehearsal, records, FIELD_U64, .help = "that were migrated"),
    ROW(rehearsal, duration_ms, FIELD_U64),
    ROW(rehearsal, node, FIELD_NAME, .required = true, .help = "that did it"),
    ROW(rehearsal, version, FIELD_TEXT, .max = 64, .help = "of its build"),
    {.name = "rehearsed_at", .type = FIELD_TIME, .offset = offsetof(struct rehearsal, time_ms)},
    ROW(rehearsal, reason, FIELD_TEXT, .max = REASON_BYTES_MAX),
};
const struct schema rehearsal_schema = SCHEMA("rehearsal", struct rehearsal, rehearsal_fields);

struct migration_begin {
    uint64_t schema;
    const char *reason;
};
static const struct field begin_fields[] = {
    ROW(migration_begin, schema, FIELD_U64, .required = true, .min = 1, .max = UINT32_MAX,
        .help = "the next schema"),
    ROW(migration_begin, reason, FIELD_TEXT, .required = true, .max = REASON_BYTES_MAX),
};
static const struct schema begin_schema = SCHEMA("migration.begin", struct migration_begin, begin_fields);

static struct store_key run_key(void)
{
    return store_key1('m', span_text("migration"));
}

static struct store_key rehearsal_key(void)
{
    return store_key1('m', span_text("rehearsal"));
}

bool migration_run_get(struct reader reader, struct arena *arena, struct migration_run *out)
{
    const struct store_key key = run_key();
    return reader_get_record(reader, &key, &migration_run_schema, arena, out);
}

bool rehearsal_get(struct reader reader, struct arena *arena, struct rehearsal *out)
{
    const struct store_key key = rehearsal_key();
    return reader_get_record(reader, &key, &rehearsal_schema, arena, out);
}

const struct migration *migration_to(uint64_t schema, uint32_t level)
{
    for (uint32_t i = 0; i < fsm_build.migration_count; i++)
        if (fsm_build.migrations[i].schema == schema && fsm_build.migrations[i].level <= level)
            return &fsm_build.migrations[i];
    return NULL;
}

uint32_t migration_schema_at(uint32_t level)
{
    uint32_t schema = SCHEMA_FLOOR;
    for (uint32_t i = 0; i < fsm_build.migration_count; i++)
        if (fsm_build.migrations[i].level <= level)
            schema = fsm_build.migrations[i].schema;
    return schema;
}

/* --- beginning one --- */

/* Every build that understands the committed level has the same rows up to it, so all of them answer the
 * same. */
enum result_code migration_refusal(struct reader reader, struct arena *arena, uint64_t schema,
                                   const char **why)
{
    const struct store_meta *meta = reader_meta(reader);
    const uint64_t now_ms = store_wall_ms(meta, meta->time_ms);
    struct rehearsal rehearsal;
    struct backup backup;
    const struct migration *migration = migration_to(schema, meta->level);
    if (schema != meta->schema + 1ull || migration == NULL) {
        *why = arena_printf(arena, "at level %u no migration leads from schema %u to %" PRIu64, meta->level,
                            meta->schema, schema);
        return RESULT_LEVEL_NOT_REACHED;
    }
    if (migration->awaits_adoption != NULL && migration->awaits_adoption(reader)) {
        *why = "the cluster was restored, and hasn't adopted its hosts: autonomy fleet adopt";
        return RESULT_NOT_ADOPTED;
    }
    if (!rehearsal_get(reader, arena, &rehearsal) || rehearsal.from > meta->schema || rehearsal.to < schema ||
        rehearsal.time_ms + MIGRATION_FRESH_MS < now_ms) {
        *why = arena_printf(arena, "the migration to schema %" PRIu64 " was not rehearsed in the last 24 h",
                            schema);
        return RESULT_NOT_REHEARSED;
    }
    if (!backup_newest(reader, arena, &backup) || backup.created_ms + MIGRATION_FRESH_MS < now_ms) {
        *why = "no backup of the last 24 h is on record";
        return RESULT_NO_BACKUP;
    }
    return RESULT_OK;
}

static void begin_migration(struct apply *apply, const void *data)
{
    const struct migration_begin *body = data;
    const struct store_meta *meta = store_meta(apply->store);
    struct migration_run run;
    const char *why = "";
    apply_attempt(apply, AUDIT_SYSTEM, EVENT_SYSTEM_MIGRATION_STARTED, "migrate", "cluster", "schema",
                  body->reason);
    const bool running = migration_run_get(apply_reader(apply), apply->arena, &run);
    if (body->schema != meta->schema && !(running && run.schema == body->schema)) {
        const enum result_code code =
            migration_refusal(apply_reader(apply), apply->arena, body->schema, &why);
        if (code != RESULT_OK) {
            apply_refuse(apply, code, "%s", why);
            return;
        }
        migration_open(apply->store, &(struct migration_run){.schema = body->schema,
                                                             .started_ms = apply_wall_ms(apply),
                                                             .actor = apply->principal,
                                                             .reason = body->reason});
        struct field_pair fields[] = {{"from_schema", apply_number(apply, meta->schema)},
                                      {"to_schema", apply_number(apply, body->schema)}};
        apply_record_attempt(apply, fields, 2);
    }
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 2);
    value_u64(answer, "schema", meta->schema);
    value_u64(answer, "target", body->schema);
}

const struct command_type migration_begin_command = {
    .number = 112,
    .name = "migration.begin",
    .schema = &begin_schema,
    .handler = begin_migration,
    .answer = &migration_begun_shape,
    .permission = PERMISSION_WRITE_CLUSTER,
    .safety = COMMAND_TERMINAL,
};

void migration_open(struct store *store, const struct migration_run *run)
{
    const struct store_key key = run_key();
    store_put_record(store, &key, &migration_run_schema, run);
}

/* --- carrying it on --- */

struct gather {
    uint32_t count_max;
    struct arena *arena;
    struct migration_rows *out;
    size_t bytes;
};

static struct span copy_span(struct arena *arena, struct span span)
{
    uint8_t *bytes = arena_new(arena, span.bytes + 1);
    if (span.bytes > 0)
        memcpy(bytes, span.data, span.bytes);
    return span_of(bytes, span.bytes);
}

static bool gather_visit(void *context, struct span key, struct span value)
{
    struct gather *gather = context;
    struct migration_rows *rows = gather->out;
    rows->more = rows->count == gather->count_max || gather->bytes >= STEP_BYTES_MAX;
    if (rows->more)
        return false;
    rows->keys[rows->count] = copy_span(gather->arena, key);
    rows->values[rows->count++] = copy_span(gather->arena, value);
    gather->bytes += value.bytes;
    return true;
}

void migration_gather(struct reader reader, struct arena *arena, const struct migration *migration,
                      struct span cursor, struct migration_rows *out)
{
    struct gather gather = {
        .count_max = migration->step == 0 ? STEP_RECORDS_MAX : migration->step, .arena = arena, .out = out};
    const char prefix = cursor.bytes > 0 ? *(const char *)cursor.data : migration->prefixes[0];
    *out = (struct migration_rows){.prefix = prefix,
                                   .keys = arena_new(arena, STEP_RECORDS_MAX * sizeof *out->keys),
                                   .values = arena_new(arena, STEP_RECORDS_MAX * sizeof *out->values)};
    const struct store_key all = store_key1(prefix, span_of(NULL, 0)), limit = store_key_after(&all);
    struct store_key first = all;
    if (cursor.bytes > 0) {
        first.length = 0;
        store_key_append(&first, cursor);
        store_key_append_u8(&first, 0);
    }
    if (reader.store)
        store_scan_range(reader.store, &first, &limit, false, gather_visit, &gather);
    else
        view_scan_range(reader.view, &first, &limit, false, gather_visit, &gather);
}

bool migration_goes_on(const struct migration *migration, const struct migration_rows *rows,
                       struct store_key *cursor)
{
    const char *prefix = strchr(migration->prefixes, rows->prefix);
    CHECK(prefix != NULL, "records of prefix %c, which is none of %s", rows->prefix, migration->prefixes);
    cursor->length = 0;
    if (rows->more)
        store_key_append(cursor, rows->keys[rows->count - 1]);
    else if (prefix[1] != '\0')
        store_key_append_u8(cursor, (uint8_t)prefix[1]);
    return cursor->length > 0;
}

bool migration_has_passed(struct reader reader, struct arena *arena, uint32_t schema,
                          const struct store_key *key)
{
    const struct store_meta *meta = reader_meta(reader);
    const struct migration *migration = migration_to(schema, meta->level);
    struct migration_run run;
    if (migration == NULL || !migration_run_get(reader, arena, &run) || run.schema != schema ||
        run.cursor.bytes == 0)
        return false;
    const char *its = strchr(migration->prefixes, key->data[0]),
               *reached = strchr(migration->prefixes, *(const char *)run.cursor.data);
    if (its != reached)
        return its < reached;
    const int order = memcmp(key->data, run.cursor.data, amount_min(key->length, run.cursor.bytes));
    return order != 0 ? order < 0 : key->length <= run.cursor.bytes;
}

static void finish_migration(struct apply *apply, const struct migration_run *run)
{
    const struct store_key key = run_key();
    store_delete(apply->store, &key);
    struct field_pair fields[] = {{"records", apply_number(apply, run->records)},
                                  {"schema", apply_number(apply, run->schema)}};
    apply_record(apply, &(struct audit_record){.category = AUDIT_SYSTEM,
                                               .event_name = EVENT_SYSTEM_SCHEMA_MIGRATED,
                                               .action = "migrate",
                                               .actor = run->actor,
                                               .reason = run->reason,
                                               .resource_type = "cluster",
                                               .resource = "schema",
                                               .fields = fields,
                                               .field_count = 2});
    store_meta(apply->store)->schema = (uint32_t)run->schema;
}

void migration_sweep(struct apply *apply)
{
    struct migration_run run;
    struct migration_rows rows;
    if (!migration_run_get(apply_reader(apply), apply->arena, &run))
        return;
    const struct migration *migration = migration_to(run.schema, apply->level);
    if (!migration) {
        apply_damaged(apply, "a migration to schema %" PRIu64 " is under way, which level %u doesn't have",
                      run.schema, apply->level);
        return;
    }
    migration_gather(apply_reader(apply), apply->arena, migration, run.cursor, &rows);
    for (uint32_t i = 0; i < rows.count; i++)
        migration->move(apply, rows.keys[i], rows.values[i]);
    run.records += rows.count;
    struct store_key cursor;
    if (!migration_goes_on(migration, &rows, &cursor)) { /* what is written from now on has its new form */
        finish_migration(apply, &run);
        return;
    }
    run.cursor = store_key_span(&cursor);
    migration_open(apply->store, &run);
}

uint64_t migration_next_deadline_ms(struct view *view)
{
    struct migration_run run;
    SCOPED_ARENA(arena, 64u * 1024u);
    const bool running = migration_run_get(view_reader(view), &arena, &run);
    return running ? FSM_DEADLINE_SWEEP : 0;
}

/* --- the receipt --- */

static void record_rehearsal(struct apply *apply, const void *data)
{
    struct rehearsal rehearsal = *(const struct rehearsal *)data;
    rehearsal.time_ms = apply_wall_ms(apply);
    const struct store_key key = rehearsal_key();
    store_put_record(apply->store, &key, &rehearsal_schema, &rehearsal);
    struct field_pair fields[] = {
        {"digest", rehearsal.digest},
        {"duration_ms", apply_number(apply, rehearsal.duration_ms)},
        {"from_schema", apply_number(apply, rehearsal.from)},
        {"node", rehearsal.node},
        {"records", apply_number(apply, rehearsal.records)},
        {"state_index", apply_number(apply, rehearsal.index)},
        {"to_schema", apply_number(apply, rehearsal.to)},
    };
    apply_record(apply, &(struct audit_record){.category = AUDIT_SYSTEM,
                                               .event_name = EVENT_SYSTEM_MIGRATION_REHEARSED,
                                               .action = "rehearse",
                                               .reason = rehearsal.reason,
                                               .resource_type = "cluster",
                                               .resource = "schema",
                                               .fields = fields,
                                               .field_count = sizeof fields / sizeof fields[0]});
    struct bytes *answer = apply_answer(apply);
    value_map(answer, 1);
    value_u64(answer, "to", rehearsal.to);
}

const struct command_type migration_rehearsed_command = {
    .number = 111,
    .name = "migration.rehearsed",
    .schema = &rehearsal_schema,
    .handler = record_rehearsal,
    .permission = PERMISSION_SYSTEM,
};
