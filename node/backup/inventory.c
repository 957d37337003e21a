#include "node/backup/inventory.h"

#include <jansson.h>
#include <string.h>

#include "base/disk/disk.h"
#include "base/disk/path.h"
#include "base/logger.h"
#include "node/backup/files.h"

static const json_t *row_with(const json_t *rows, const char *backup_id)
{
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        if (strcmp(json_string_value(json_object_get(row, "backup_id")), backup_id) == 0)
            return row;
    }
    return NULL;
}

struct looking {
    const char *folder, *node;
    const json_t *rows;
    json_t *found;
};

static void look_at(void *context, const char *backup_id)
{
    const struct looking *looking = context;
    char path[PATH_TEXT_BYTES];
    struct error error = {0};
    json_t *manifest = NULL;
    if (row_with(looking->rows, backup_id))
        return;
    path_join(path, looking->folder, backup_id);
    if (backup_read(path, &manifest, &error) != ERROR_OK)
        log_warn("backup", "not recorded, and damaged", "path=%s error=\"%s\"", path, error.message);
    else if (backup_is_renamed(manifest, backup_id))
        log_info("backup", "renamed, and not put on record", "path=%s", path);
    else if (strcmp(json_string_value(json_object_get(manifest, "node")), looking->node) == 0)
        json_array_append(looking->found, manifest);
    json_decref(manifest);
}

/** If all backups are gone at once, an unmounted disk is likelier than a deletion, so they stay on record. */
static void look_for_lost(const struct looking *looking, json_t *lost)
{
    size_t i, there = 0;
    json_t *row;
    json_array_foreach(looking->rows, i, row)
    {
        if (strcmp(json_string_value(json_object_get(row, "node")), looking->node) != 0)
            continue;
        if (disk_exists(json_string_value(json_object_get(row, "path"))))
            there++;
        else
            json_array_append(lost, json_object_get(row, "backup_id"));
    }
    if (there > 0 || json_array_size(lost) == 0)
        return;
    log_warn("backup", "all of this node's backups are gone: is their disk mounted? They stay on record",
             "count=%zu folder=%s", json_array_size(lost), looking->folder);
    (void)json_array_clear(lost);
}

enum error_code inventory_compare(const char *folder, const char *node, const json_t *rows, json_t *found,
                                  json_t *lost, struct error *error)
{
    struct looking looking = {.folder = folder, .node = node, .rows = rows, .found = found};
    if (backup_sweep(folder, node, error) != ERROR_OK ||
        backup_list(folder, look_at, &looking, error) != ERROR_OK)
        return error->code;
    look_for_lost(&looking, lost);
    return ERROR_OK;
}
