/* The backups that are on record, as readers see them. */
#include <jansson.h>
#include <string.h>

#include "fsm/cluster/backup.h"
#include "fsm/request.h"
#include "fsm/view.h"

#define VIEW_ARENA_BYTES (16u * 1024u * 1024u)

struct backup_rows {
    struct view *view;
    struct arena *arena;
    json_t *rows;
};

/** Whatever is on record was verified when it was made, if not since. */
static json_t *backup_json(const struct backup *backup)
{
    json_t *json = schema_to_json(&backup_schema, backup);
    (void)json_object_del(json, "damaged");
    json_object_set_new(json, "status", json_string(backup->damaged ? "damaged" : "verified"));
    return json;
}

static bool backup_rows_visit(void *context, struct span key, struct span value)
{
    struct backup_rows *rows = context;
    struct backup backup;
    (void)key;
    if (!view_unpack(rows->view, &backup_schema, value, rows->arena, &backup))
        return false;
    json_array_append_new(rows->rows, backup_json(&backup));
    return true;
}

enum error_code view_backups(struct view *self, struct json_t **out, struct error *error)
{
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    struct backup_rows rows = {.view = self, .arena = &arena, .rows = json_array()};
    const struct store_key prefix = store_key1('B', span_of(NULL, 0));
    view_scan(self, &prefix, true, backup_rows_visit, &rows);
    const enum error_code code = view_result(self, error);
    if (code == ERROR_OK)
        *out = rows.rows;
    else
        json_decref(rows.rows);
    return code;
}

struct newest {
    struct view *view;
    struct arena *arena;
    uint64_t wall_ms, created_ms;
};

static bool newest_visit(void *context, struct span key, struct span value)
{
    struct newest *newest = context;
    struct backup backup;
    (void)key;
    if (!view_unpack(newest->view, &backup_schema, value, newest->arena, &backup))
        return false;
    if (backup.created_ms <= newest->wall_ms && !backup.damaged)
        newest->created_ms = backup.created_ms;
    return newest->created_ms == 0;
}

uint64_t view_backup_newest_ms(struct view *self, uint64_t wall_ms)
{
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    struct newest newest = {.view = self, .arena = &arena, .wall_ms = wall_ms};
    const struct store_key prefix = store_key1('B', span_of(NULL, 0));
    view_scan(self, &prefix, true, newest_visit, &newest);
    return newest.created_ms;
}

struct asked {
    struct view *view;
    struct arena *arena;
    const char *principal, *request_id;
    uint64_t wall_ms;
    json_t *found;
};

static bool is_text(const char *text, const char *wanted)
{
    return text && strcmp(text, wanted) == 0;
}

static bool asked_visit(void *context, struct span key, struct span value)
{
    struct asked *asked = context;
    struct backup backup;
    (void)key;
    if (!view_unpack(asked->view, &backup_schema, value, asked->arena, &backup))
        return false;
    if (is_text(backup.principal, asked->principal) && is_text(backup.request_id, asked->request_id) &&
        backup.created_ms + REQUEST_KEEP_MS > asked->wall_ms)
        asked->found = backup_json(&backup);
    return !asked->found;
}

struct json_t *view_backup_asked(struct view *self, const char *principal, const char *request_id,
                                 uint64_t wall_ms)
{
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    struct asked asked = {
        .view = self, .arena = &arena, .principal = principal, .request_id = request_id, .wall_ms = wall_ms};
    const struct store_key prefix = store_key1('B', span_of(NULL, 0));
    view_scan(self, &prefix, true, asked_visit, &asked);
    return asked.found;
}

enum error_code view_backup(struct view *self, const char *backup_id, struct json_t **out,
                            struct error *error)
{
    struct backup backup;
    SCOPED_ARENA(arena, VIEW_ARENA_BYTES);
    const struct store_key key = store_key1('B', span_text(backup_id));
    const bool found = view_get_record(self, &key, &backup_schema, &arena, &backup);
    json_t *json = found ? backup_json(&backup) : NULL;
    enum error_code code = view_result(self, error);
    if (code == ERROR_OK && !found)
        code = error_set(error, ERROR_NOT_FOUND, "no backup has the id %s", backup_id);
    if (code == ERROR_OK)
        *out = json;
    else
        json_decref(json);
    return code;
}
